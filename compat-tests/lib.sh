# What the scripts here and .ci/run share: starting a broker on loopback, stopping it, and the versions of the languages.

# free_ports N prints N different TCP ports of 127.0.0.1 that nobody listens on. They are tried by connecting, not by
# listening: a port that was listened on a moment ago may still be taken for whoever wants it next. They lie below the
# range that outgoing connections take theirs from.
free_ports() {
	python3 - "$1" <<-'EOF'
		import random, socket, sys
		ports = set()
		while len(ports) < int(sys.argv[1]):
		    port = random.randrange(10000, 32000)
		    with socket.socket() as probe:
		        if probe.connect_ex(("127.0.0.1", port)) != 0:
		            ports.add(port)
		print(*ports)
	EOF
}

# wait_for SECONDS PID COMMAND... polls until the command succeeds; fails when time is up or the process is gone.
wait_for() {
	local deadline=$((SECONDS + $1)) pid=$2
	shift 2
	until "$@" >/dev/null 2>&1; do
		kill -0 "$pid" 2>/dev/null || return 1
		((SECONDS < deadline)) || return 1
		sleep 0.05
	done
}

# stop PID SECONDS ends a process of ours: TERM first, KILL when it does not go.
stop() {
	local deadline=$((SECONDS + $2))
	kill -TERM "$1" 2>/dev/null || return 0
	while kill -0 "$1" 2>/dev/null; do
		((SECONDS < deadline)) || { kill -KILL "$1" 2>/dev/null; return 0; }
		sleep 0.05
	done
}

# require NAME VERSION COMMAND... says what to install, and fails, unless the command prints that version or a later one.
require() {
	local found
	found=$("${@:3}" 2>/dev/null | sed -nE '1s/^(v|.*[a-z] )([0-9][0-9.]*).*/\2/p') || true
	printf '%s\n' "$2" "$found" | sort -CV && return
	echo "install $1 $2 or newer, and put it first in PATH: found ${found:-none}" >&2
	return 1
}

python_version_file=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../.python-version")

require_python() { require Python "$(<"$python_version_file")" python3 --version; }

require_node() { require Node.js 26 node --version; }

require_java() { require JDK 25 javac --version && require Maven 3.10 mvn --batch-mode --version; }
