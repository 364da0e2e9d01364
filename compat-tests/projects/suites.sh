# Sourced by run: the tests that clients' own projects have. They are fetched at run time, and pointed at the broker under test.
# Before a version is raised, read its tests for addresses: none may connect to anything but that broker.

# rabbit-hole comes last: it closes every connection and deletes every runtime parameter of the broker.
projects=(project-amqp project-kombu project-aio-pika project-aiormq project-amqpstorm project-rabbitpy go-recovery go-cloud ginkgo-rabbit-hole)

# Their suite_seconds_max: they pause a lot, and the first run compiles their dependencies.
project_seconds_max=1800

# broker_address sets host and port from AMQP_URL.
broker_address() {
	local authority=${AMQP_URL#*@}
	authority=${authority%%/*}
	host=${authority%:*} port=${authority##*:}
}

# --- Python: source packages of PyPI, at the versions of projects/requirements.txt

# source_of NAME fetches what a project publishes beside its package, its tests among it, into a folder of that name.
source_of() {
	local folder=$clients/project/$1
	PATH=$clients/project/bin:$PATH pip download --quiet --disable-pip-version-check --no-deps --no-build-isolation --no-binary :all: \
		--dest "$folder" "$(grep "^$1==" "$here/projects/requirements.txt")" && tar -C "$folder" --strip-components 1 -xzf "$folder"/*.tar.gz
}

project_sources() {
	local name
	for name in amqp kombu aio-pika aiormq amqpstorm rabbitpy; do source_of "$name" || return; done
}

install_project() { python_environment project "$here/projects/requirements.txt" project_sources; }

# enter_project NAME changes to a copy of a project's source, which the suite may edit, and sets host and port.
enter_project() {
	broker_address
	cp -r "$clients/project/$1" "$tmp/$1" && cd "$tmp/$1"
}

# project_tests ARGUMENTS... runs pytest, without the tests whose name, class or file matches an entry of the caller's left_out.
project_tests() {
	local entry selection=''
	for entry in "${left_out[@]}"; do selection+=" and not ($entry)"; done
	RABBITMQ_HOST=$host RABBITMQ_5672_TCP=$port PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 bounded "$clients/project/bin/python" -B -m pytest \
		-q -rfEs --tb=short --show-capture=no -o log_cli=false -W ignore -p no:cacheprovider -p rerunfailures -k "${selection# and }" "$@"
}

run_project_amqp() {
	local left_out=(
		tls # want the project's own certificates at the broker, or a server on the internet
	)
	enter_project amqp && project_tests t/integration/test_rmq.py
}

run_project_kombu() {
	local left_out=(
		test_failed Failover # connect to port 12345, where somebody else may listen
	)
	enter_project kombu && project_tests t/integration/test_py_amqp.py
}

run_project_aio_pika() {
	local left_out=(
		test_amqps.py           # want the project's own certificates at the broker
		test_robust_recovery.py # start, stop and kill brokers with Docker
		test_connection_refused # connects to port 9999
		test_big_message        # sends 22 MB; RabbitMQ 4 and Warren take 16 MiB by default
		# A race in the client when close-ok comes at once. They often fail on RabbitMQ 4.3.6 too.
		test_leak_unclosed_channel test_create_channels_during_reconnect
	)
	enter_project aio-pika && cp "$here/projects/aio_pika_docker_client.py" tests/docker_client.py &&
		project_tests -p aiomisc_pytest tests
}

run_project_aiormq() {
	local left_out=(
		amqps test_ssl_        # want the project's own certificates
		test_conncetion_reject # connects to port 59999
		test_big_message       # sends 20 MiB; RabbitMQ 4 and Warren take 16 MiB by default
		# A race in the client, which loses the cause of its close when close-ok comes at once. They often fail on RabbitMQ 4.3.6 too.
		'test_closing_waiter_cancellation and connection-True' test_connection_close_during_publish_drain
	)
	enter_project aiormq && cp "$here/projects/aiormq_conftest.py" conftest.py && project_tests -p aiomisc_pytest tests
}

# The tests take a host but no port, so the client's default port is changed. A variable that is not set names its author's server.
run_project_amqpstorm() {
	local left_out=(
		ssl                        # want the project's own certificates at the broker, and port 5671
		test_api_with_inaccessible # connects to 192.168.1.50
		test_api_cluster_name      # expects the name of its author's cluster
	)
	needs_management && enter_project amqpstorm && rewrite 'port: int = 5672' "port: int = $port" amqpstorm/connection.py || return
	AMQP_HOST=$host AMQP_USERNAME=guest AMQP_PASSWORD=guest AMQP_URI=$AMQP_URL AMQP_HTTP_URL=$COMPAT_HTTP_URL \
		AMQP_SSL_HOST=$host AMQP_SSL_URI=$AMQP_URL PYTHONPATH=$clients/project/older project_tests amqpstorm/tests/functional
}

run_project_rabbitpy() {
	local left_out=()
	enter_project rabbitpy && RABBITMQ_URL=$AMQP_URL PYTHONPATH=$clients/project/older project_tests tests/test_integration.py tests/integration
}

count_project() { count_python "$1"; }
closing_project() { closing_python "$1"; }
failures_project() { failures_python "$1"; }

# --- Go: modules, with the dependencies that their own go.mod pins

# The module's go.sum lacks gocloud.dev, hence -mod=mod. With another RUNNER_OS the tests would use their imitation of a broker.
run_go_cloud() {
	enter_module gocloud.dev/pubsub/rabbitpubsub@v0.49.0 &&
		rewrite 'amqp://guest:guest@localhost:5672/' "$AMQP_URL" rabbit_test.go &&
		RUNNER_OS=Linux bounded go test -mod=mod -trimpath -vet=off -count=1 -v -run '^Test' .
}

install_ginkgo() { :; } # go test fetches it

# management_put PATH JSON sends one request to the management API, as guest.
management_put() {
	curl --silent --show-error --fail --user guest:guest --request PUT --header 'content-type: application/json' --data "$2" "$COMPAT_HTTP_URL/api/$1"
}

# prepare_rabbit_hole creates what the tests expect to find.
prepare_rabbit_hole() {
	local all='{"configure": ".*", "write": ".*", "read": ".*"}'
	management_put vhosts/rabbit%2Fhole '{}' &&
		management_put permissions/rabbit%2Fhole/guest "$all" &&
		management_put users/policymaker '{"password": "policymaker", "tags": "policymaker"}' &&
		management_put permissions/%2F/policymaker "$all" &&
		management_put cluster-name '{"name": "rabbitmq@localhost"}'
}

# The addresses of shovels and upstreams are rewritten too, because the broker would connect to them.
run_ginkgo_rabbit_hole() {
	local files=(rabbithole_test.go health_checks_test.go)
	local left_out=(
		# These create shovels or federation upstreams. Warren has neither, and refuses them as RabbitMQ without the plugins does.
		'declares a shovel' 'status of Shovels' 'when there are (upstreams|links|runtime parameters)' 'when the upstream exists'
		'creates the upstream' 'PUT /api/parameters/.component.* creates the parameter'
	)
	broker_address
	needs_management && enter_module github.com/michaelklishin/rabbit-hole/v3@v3.6.0 &&
		rewrite 'http://127.0.0.1:15672' "$COMPAT_HTTP_URL" "${files[@]}" &&
		rewrite '@localhost:5672' "@$host:$port" "${files[@]}" &&
		rewrite '\(5672\)' "($port)" "${files[@]}" &&
		rewrite 'amqp://[a-z0-9.-]+' "amqp://$host:$port" "${files[@]}" &&
		prepare_rabbit_hole || return
	bounded go test -trimpath -vet=off -count=1 -v . -ginkgo.no-color -ginkgo.seed=1 "${left_out[@]/#/-ginkgo.skip=}"
}

count_ginkgo() {
	sed -nE 's/.* ([0-9]+) Passed \| ([0-9]+) Failed .* ([0-9]+) Skipped.*/\1 \2 \3/p' "$1" | grep . || echo 0 0 0
}

closing_ginkgo() { grep ' Passed | ' "$1"; }
failures_ginkgo() { cat "$1"; }
