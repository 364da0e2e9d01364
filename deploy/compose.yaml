# Three nodes with etcd inside, on one machine, with certificates of their own:
#
#     docker compose -f deploy/compose.yaml up --build
#
# Clients connect to 127.0.0.1:5672, :5673 or :5674 as guest; the HTTP API is on 15672 to 15674. `down --volumes` forgets all
# of it. The service authority runs once, and makes what the nodes' certificates are signed with.
name: warren

x-node: &node
  image: warren-cluster
  depends_on:
    authority:
      condition: service_completed_successfully
  restart: unless-stopped
  stop_grace_period: 60s
  command: ["sh", "-c", "warren cluster init --authority /authority/cluster/authority.pem && exec rabbitmq-server"]
  healthcheck:
    test: ["CMD", "rabbitmq-diagnostics", "-q", "check_running"]
    interval: 10s
    timeout: 10s
    start_period: 60s
  ulimits:
    nofile: 1048576
  user: rabbitmq # root without capabilities could neither read the authority nor become this user
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-environment: &environment
  WARREN_DATA_DIR: /var/lib/rabbitmq/data
  WARREN_CLUSTER_NAME: compose
  WARREN_CLUSTER_LISTEN: 0.0.0.0:25672
  WARREN_ETCD_EMBED: "true"
  WARREN_ETCD_LISTEN: 0.0.0.0:2379
  WARREN_ETCD_PEER_LISTEN: 0.0.0.0:2380
  WARREN_ETCD_MEMBERS: n1=https://n1:2380,n2=https://n2:2380,n3=https://n3:2380

services:
  authority:
    image: warren-cluster
    build:
      context: ..
      dockerfile: deploy/Containerfile
      args:
        TAGS: none # with etcd
    command: ["warren", "cluster", "init", "--data-dir", "/var/lib/rabbitmq", "--cluster-address", "authority:25672"]
    volumes: ["authority:/var/lib/rabbitmq"]

  n1:
    <<: *node
    hostname: n1
    environment:
      <<: *environment
      WARREN_NODE_NAME: n1
      WARREN_CLUSTER_ADDRESS: n1:25672
      WARREN_ETCD_ADDRESS: n1:2379
      WARREN_ETCD_PEER_ADDRESS: n1:2380
    volumes: ["authority:/authority:ro", "n1:/var/lib/rabbitmq"]
    ports: ["127.0.0.1:5672:5672", "127.0.0.1:15672:15672"]

  n2:
    <<: *node
    hostname: n2
    environment:
      <<: *environment
      WARREN_NODE_NAME: n2
      WARREN_CLUSTER_ADDRESS: n2:25672
      WARREN_ETCD_ADDRESS: n2:2379
      WARREN_ETCD_PEER_ADDRESS: n2:2380
    volumes: ["authority:/authority:ro", "n2:/var/lib/rabbitmq"]
    ports: ["127.0.0.1:5673:5672", "127.0.0.1:15673:15672"]

  n3:
    <<: *node
    hostname: n3
    environment:
      <<: *environment
      WARREN_NODE_NAME: n3
      WARREN_CLUSTER_ADDRESS: n3:25672
      WARREN_ETCD_ADDRESS: n3:2379
      WARREN_ETCD_PEER_ADDRESS: n3:2380
    volumes: ["authority:/authority:ro", "n3:/var/lib/rabbitmq"]
    ports: ["127.0.0.1:5674:5672", "127.0.0.1:15674:15672"]

volumes:
  authority:
  n1:
  n2:
  n3:
