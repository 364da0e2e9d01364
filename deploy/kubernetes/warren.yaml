# Three nodes with etcd inside. First the authority, made where you are, and a user of your own:
#
#   warren cluster init --data-dir warren-authority --cluster-address authority:25672
#   kubectl create secret generic warren-authority --from-file=warren-authority/cluster/authority.pem
#   kubectl create secret generic warren-user --from-literal=name=admin --from-literal=password="$(openssl rand -base64 24)"
#   kubectl apply -f deploy/kubernetes/warren.yaml
#
# The image is that of deploy/Containerfile, built with TAGS=none: put its name where it says "warren-cluster". Every node holds
# the authority's key, in that secret: there are no tokens here. Keep warren-authority somewhere safe, or remove it.
# docs/containers.md says how to add, remove and replace nodes.
apiVersion: v1
kind: Service
metadata:
  name: warren
  labels: {app.kubernetes.io/name: warren}
spec: # for clients
  selector: {app.kubernetes.io/name: warren}
  ports:
    - {name: amqp, port: 5672, targetPort: amqp}
    - {name: management, port: 15672, targetPort: management}
---
apiVersion: v1
kind: Service
metadata:
  name: warren-nodes
  labels: {app.kubernetes.io/name: warren}
spec: # for the nodes, which find each other before they are ready
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: warren}
  ports:
    - {name: nodes, port: 25672, targetPort: nodes}
    - {name: etcd, port: 2379, targetPort: etcd}
    - {name: etcd-peers, port: 2380, targetPort: etcd-peers}
    - {name: prometheus, port: 15692, targetPort: prometheus}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: warren
  labels: {app.kubernetes.io/name: warren}
spec: # of three members of a group two must be there
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: warren}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: warren
  labels: {app.kubernetes.io/name: warren}
spec:
  serviceName: warren-nodes
  replicas: 3
  podManagementPolicy: Parallel # etcd needs two to begin
  selector:
    matchLabels: {app.kubernetes.io/name: warren}
  template:
    metadata:
      labels: {app.kubernetes.io/name: warren}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "15692"}
    spec:
      terminationGracePeriodSeconds: 120
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 100
        runAsGroup: 101
        fsGroup: 101
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: warren}}
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: warren}}
      containers:
        - name: warren
          image: warren-cluster
          imagePullPolicy: IfNotPresent # also an image that was loaded into the node by hand
          command: ["sh", "-c", "warren cluster init --authority /authority/authority.pem && exec rabbitmq-server"]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: WARREN_NODE_NAME, value: $(POD_NAME)}
            - {name: WARREN_CLUSTER_NAME, value: warren}
            - {name: WARREN_DATA_DIR, value: /var/lib/rabbitmq/data}
            - {name: WARREN_CLUSTER_LISTEN, value: "0.0.0.0:25672"}
            - {name: WARREN_CLUSTER_ADDRESS, value: "$(POD_NAME).warren-nodes:25672"}
            - {name: WARREN_ETCD_EMBED, value: "true"}
            - {name: WARREN_ETCD_LISTEN, value: "0.0.0.0:2379"}
            - {name: WARREN_ETCD_ADDRESS, value: "$(POD_NAME).warren-nodes:2379"}
            - {name: WARREN_ETCD_PEER_LISTEN, value: "0.0.0.0:2380"}
            - {name: WARREN_ETCD_PEER_ADDRESS, value: "$(POD_NAME).warren-nodes:2380"}
            - name: WARREN_ETCD_MEMBERS # those that begin the cluster; further pods join them
              value: "warren-0=https://warren-0.warren-nodes:2380,warren-1=https://warren-1.warren-nodes:2380,warren-2=https://warren-2.warren-nodes:2380"
            - name: WARREN_DEFAULT_USER
              valueFrom: {secretKeyRef: {name: warren-user, key: name}}
            - name: WARREN_DEFAULT_PASS
              valueFrom: {secretKeyRef: {name: warren-user, key: password}}
          ports:
            - {name: amqp, containerPort: 5672}
            - {name: management, containerPort: 15672}
            - {name: prometheus, containerPort: 15692}
            - {name: nodes, containerPort: 25672}
            - {name: etcd, containerPort: 2379}
            - {name: etcd-peers, containerPort: 2380}
          startupProbe: # a large store is read first
            httpGet: {path: /api/health/checks/is-in-service, port: management}
            periodSeconds: 5
            failureThreshold: 180
          readinessProbe:
            httpGet: {path: /api/health/checks/ready-to-serve-clients, port: management}
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe: # a process that does not answer at all; a node without its peers is not restarted for it
            exec: {command: [rabbitmq-diagnostics, -q, ping]} # not a client port: a drained node closes those
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 6
          lifecycle:
            preStop: # a ready pod may still be catching up. With large backlogs raise this, and the grace period
              exec: {command: [rabbitmq-upgrade, await_online_quorum_plus_one, -t, "90"]}
          resources:
            requests: {cpu: 500m, memory: 1Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/rabbitmq}
            - {name: authority, mountPath: /authority, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: authority
          secret: {secretName: warren-authority, defaultMode: 0440}
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
