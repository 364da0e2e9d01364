# Sourced by run: how each language's clients are installed, how each suite runs, and how its runner's output is read.
# A suite's function finds the broker in AMQP_URL; the words before the first dash of its name say which runner it is.

# A suite that takes longer has hung; it gets an interrupt, so that it can still stop what it started.
suite_seconds_max=300

bounded() {
	timeout --signal=INT --kill-after=30 "$suite_seconds_max" "$@"
}

# installed NAME FILE... is true when the folder NAME was installed from these very files.
installed() {
	local name=$1
	shift
	[[ -f $clients/$name.from ]] && cat "$@" | cmp -s - "$clients/$name.from"
}

needs_management() {
	[[ -n $COMPAT_HTTP_URL ]] || { echo 'this suite needs COMPAT_HTTP_URL'; return 1; }
}

# rewrite PATTERN TEXT FILE... replaces an address in fetched code. It fails without a match: the tests would connect elsewhere.
rewrite() {
	grep -qE "$1" "${@:3}" || { echo "no $1 in ${*:3}"; return 1; }
	sed -i -E "s#$1#$2#g" "${@:3}"
}

# --- Go

amqp091=github.com/rabbitmq/amqp091-go

install_go() {
	(cd "$here/go" && go mod download)
}

run_go_tutorials() {
	cd "$here/go" && bounded go test -count=1 -v -parallel 16 ./tutorials
}

run_go_behaviour() {
	cd "$here/go" && bounded go test -count=1 -v -parallel 16 .
}

run_go_watermill() {
	cd "$here/go" && bounded go test -count=1 -v -short ./watermill
}

# client_tests prints the names of amqp091-go's tests that exist with the tag integration alone.
client_tests() {
	comm -23 <(go test -tags integration -list '^Test' "$1" | grep '^Test' | sort) <(go test -list '^Test' "$1" | grep '^Test' | sort)
}

management_tests() {
	grep -v '^#' "$here/go/client-tests-with-management"
}

one_of() {
	echo "^($(paste -sd'|'))\$"
}

# With recovery on, a call of amqp091-go 1.17.0 picks the place where it waits only after it has sent its request. If the refusal
# comes before that, it waits on the reopened channel, takes its open-ok or nothing, and the client hangs. This test has such a call.
racy_client_test=TestConnectionRecoverySkipAndContinueNoInfiniteLoop

run_go_client() {
	cd "$here/go" || return
	bounded go test -tags integration -count=1 -v -timeout 5m \
		-run "$(client_tests $amqp091 | one_of)" -skip "$({ management_tests; echo $racy_client_test; } | one_of)" $amqp091
}

# enter_module MODULE[@VERSION] changes to a copy of a module, which the suite may edit. The default version is that of go/go.mod.
enter_module() {
	local folder
	folder=$(cd "$here/go" && go mod download -json "$1" | sed -n 's/.*"Dir": "\(.*\)",/\1/p') || { echo "$1 could not be fetched"; return 1; }
	cd "$(mktemp -d "$tmp/module.XXXXXX")" && cp -r "${folder:?}/." . && chmod -R u+w .
}

# The tests that drop connections through the management API expect it at localhost:15672: they run from a copy of the
# module that looks at COMPAT_HTTP_URL.
run_go_recovery() {
	needs_management && enter_module $amqp091 &&
		rewrite 'http://localhost:(15672|"\+port\+")' "$COMPAT_HTTP_URL" internal/utils/http.go || return
	bounded go test -tags integration -count=1 -v -run "$(management_tests | one_of)" .
}

count_go() {
	echo "$(grep -c '^--- PASS' "$1") $(grep -c '^--- FAIL' "$1") $(grep -c '^--- SKIP' "$1")"
}

closing_go() {
	grep -A 3 '^--- SKIP' "$1"
	grep -E '^(PASS|ok)' "$1"
}

failures_go() {
	grep -vE '^ *(=== (RUN|PAUSE|CONT|NAME)|--- PASS)' "$1"
}

# --- Python

older_requirements=$here/python/requirements-older.txt

# python_environment NAME REQUIREMENTS [COMMAND...] installs a virtual environment, unless it is there. The command completes it.
python_environment() {
	local folder=$clients/$1 from=("$python_version_file" "$2" "$older_requirements")
	local install=("$folder/bin/pip" install --quiet --disable-pip-version-check --no-deps)
	require_python || return
	installed "$1" "${from[@]}" && return
	rm -rf "$folder" "$folder.from"
	python3 -m venv "$folder" && "${install[@]}" -r "$2" && "${install[@]}" --target "$folder/older" -r "$older_requirements" &&
		"${@:3}" && cat "${from[@]}" >"$folder.from"
}

install_python() { python_environment python "$here/python/requirements.txt"; }

pytest() {
	cd "$here/python" && bounded "$clients/python/bin/python" -B -m pytest "$@"
}

run_python_tutorials() { pytest test_tutorials_blocking.py test_tutorials_select.py test_threads.py; }

run_python_management() { PYTHONPATH=$clients/python/older pytest test_management.py; }

run_python_aio_pika() { pytest test_aio_pika.py; }

run_celery() { pytest test_kombu.py test_celery.py; }

# number WORD FILE prints the number before the word in pytest's closing line.
number() {
	tail -n 1 "$2" | grep -oE "[0-9]+ $1" | grep -oE '[0-9]+' || echo 0
}

count_python() {
	echo "$(number passed "$1") $(($(number failed "$1") + $(number error "$1"))) $(number skipped "$1")"
}

closing_python() {
	grep '^SKIPPED' "$1"
	tail -n 1 "$1"
}

failures_python() { cat "$1"; }

count_celery() { count_python "$1"; }
closing_celery() { closing_python "$1"; }
failures_celery() { failures_python "$1"; }

# --- JavaScript

install_javascript() {
	require_node || return
	installed javascript "$here"/javascript/package*.json && return
	rm -rf "$clients/javascript"
	mkdir -p "$clients/javascript" && cp "$here"/javascript/package*.json "$clients/javascript" &&
		(cd "$clients/javascript" && npm ci --silent --no-audit --no-fund) &&
		cat "$here"/javascript/package*.json >"$clients/javascript.from"
}

run_javascript_tutorials() {
	cd "$here/javascript" &&
		NODE_PATH="$clients/javascript/node_modules" bounded node --test --test-reporter=spec ./*.test.js
}

count_javascript() {
	grep -q '^ℹ pass' "$1" || { echo 0 0 0; return; }
	sed -n 's/^ℹ pass //p; s/^ℹ fail //p; s/^ℹ skipped //p' "$1" | paste -sd' '
}

closing_javascript() { grep '^ℹ' "$1"; }

failures_javascript() { cat "$1"; }

# --- Java

# maven sets the command line that Java's functions share.
maven() {
	mvn=(mvn -B -Dstyle.color=never -Dmaven.repo.local="$clients/maven" -Dcompat.build="$clients/java" -f "$here/java/pom.xml")
}

# plain takes the escape sequences out that Maven prints in any case.
plain() {
	sed 's/\x1b\[[0-9;]*m//g'
}

# A run that selects no test fetches all that a run needs, the test runner's parts too.
install_java() {
	require_java || return
	installed java "$here/java/pom.xml" && return
	maven
	"${mvn[@]}" -q test -Dtest='No*Such*Test' -Dsurefire.failIfNoSpecifiedTests=false | plain && cp "$here/java/pom.xml" "$clients/java.from"
}

run_java_tutorials() {
	maven
	bounded "${mvn[@]}" --offline test -Dtest='!SpringTest' | plain
}

run_java_spring() {
	maven
	bounded "${mvn[@]}" --offline test -Dtest=SpringTest | plain
}

count_java() {
	local line run=0 failures=0 errors=0 skipped=0
	line=$(grep -oE 'Tests run: [0-9]+, Failures: [0-9]+, Errors: [0-9]+, Skipped: [0-9]+$' "$1" | tail -n 1)
	[[ -n $line ]] && read -r run failures errors skipped < <(grep -oE '[0-9]+' <<<"$line" | paste -sd' ')
	echo "$((run - failures - errors - skipped)) $((failures + errors)) $skipped"
}

closing_java() { grep 'Tests run:' "$1"; }

failures_java() { grep -vE '^\[INFO\] *(-*|Scanning.*)$' "$1"; }

# --- Ruby and PHP: Debian's packages have the clients

# packaged says which of Debian's packages to install when the command that follows them fails.
packaged() {
	local packages=$1
	shift
	"$@" >/dev/null 2>&1 || { echo "install Debian's packages $packages" >&2; return 1; }
}

install_ruby() {
	packaged 'ruby ruby-bunny' ruby -e 'require "bunny"; require "minitest"'
}

run_ruby_bunny() {
	bounded ruby "$here/ruby/bunny_test.rb" --verbose
}

count_ruby() {
	local runs=0 assertions failures=0 errors=0 skips=0
	read -r runs assertions failures errors skips < <(grep -E '^[0-9]+ runs, ' "$1" | grep -oE '[0-9]+' | paste -sd' ')
	echo "$((runs - failures - errors - skips)) $((failures + errors)) $skips"
}

closing_ruby() { grep -E '^[0-9]+ runs, ' "$1"; }

failures_ruby() { cat "$1"; }

install_php() {
	packaged 'php-cli php-amqplib phpunit' php -r 'require "PhpAmqpLib/autoload.php"; require "PHPUnit/Autoload.php";'
}

run_php_amqplib() {
	bounded phpunit --do-not-cache-result --testdox "$here/php"
}

# phpunit_number WORD FILE prints the number behind the word in the closing line of a run that was not all right.
phpunit_number() {
	grep -E '^Tests: ' "$2" | grep -oE "$1: [0-9]+" | grep -oE '[0-9]+' || echo 0
}

count_php() {
	local passed failed skipped
	passed=$(sed -nE 's/^OK \(([0-9]+) tests?, .*/\1/p' "$1")
	failed=$(($(phpunit_number Failures "$1") + $(phpunit_number Errors "$1")))
	skipped=$(phpunit_number Skipped "$1")
	echo "${passed:-$(($(phpunit_number Tests "$1") - failed - skipped))} $failed $skipped"
}

closing_php() { grep -E '^(OK|Tests:)' "$1"; }

failures_php() { cat "$1"; }
