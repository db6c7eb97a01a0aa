# Shared by the end-to-end stories: one cluster in a temporary folder, kubectl with a home of its own, assertions that
# say what they saw. Sourced from the root of the repository; cleans up on any exit.
set -uo pipefail
. tests/support/permissions.bash
. tests/support/script.bash
# E2E_NEWEST=1 takes the newest crun, runc and containerd that Debian has. It can also name a directory of others.
[ "${E2E_NEWEST:-}" != 1 ] || E2E_NEWEST=$(tools/deps_runtimes.sh) || exit
[ -z "${E2E_NEWEST:-}" ] || PATH=$E2E_NEWEST:$PATH
# The test starts again in a network namespace without a way out. One that downloads packages sets `online` first.
[ -n "${KEELSON_ISOLATED:-}${online:-}" ] || exec tests/isolated bash "$0" "$@"
# A test that covers files of the machine, such as /etc/hosts, sets `own_mounts` first. Its named network namespaces would look broken to others.
if [ -n "${own_mounts:-}" ]; then
    needs mounts
    [ -n "${KEELSON_OWN_MOUNTS:-}" ] || KEELSON_OWN_MOUNTS=1 exec unshare --mount --propagation slave bash "$0" "$@"
    mkdir -p /run/netns && mount -t tmpfs netns /run/netns || exit
fi
bin=${KEELSON_BIN:-$PWD/build/release/bin} # or another configuration's
work=$(mktemp -d "${TMPDIR:-/tmp}/keelson-e2e-XXXXXX")
export KEELSON_CACHE=${KEELSON_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/keelson} # the downloads stay in the real home
export HOME=$work/home CLUSTER_DIR=$work/cluster KUBECONFIG=$work/cluster/admin.kubeconfig
mkdir -p "$HOME"

found=$(command -v kubectl) || { echo "FAILED: kubectl is missing: run make deps"; exit 1; }
kubectl_program=$(dirname "$(readlink -f "$found")")/kubectl.1.32
[ -x "$kubectl_program" ] || kubectl_program=$found
# Starting kubectl is half of a test's CPU time, and a quarter of a start is the parsing of its English message catalog.
# The French one has only seven lines of help, so all output stays English.
kubectl_language=fr_FR.UTF-8
quickly() { LANG=$kubectl_language GOMAXPROCS=1 GOGC=800 "$@"; } # a command that runs kubectl
kubectl() { quickly "$kubectl_program" "$@"; }
[ -n "${online:-}" ] || unset NODE_EXTRA_CA_CERTS # loading them is two thirds of a start of node
# kubectl before 1.34 starts to read a WebSocket before it has created its streams, and on a busy machine loses a quick command's output.
export KUBECTL_REMOTE_COMMAND_WEBSOCKETS=false
patience=${E2E_PATIENCE:-1} # 20: the stories wait twenty times as long, on a machine that is emulated
keelson() { # what a story kills stays dead until it starts it again
    local verb=$1 tries=$patience status
    shift
    [[ $verb != up || " $* " == *" --nodes 0 "* ]] || need_space_for_nodes
    [ "$verb" = up ] && set -- "$@" --keep=false || tries=1
    until "$bin/keelson" "$verb" "$@" --dir "$CLUSTER_DIR"; do # one that is up already is waited for
        status=$?
        [ $((tries -= 1)) -gt 0 ] || return "$status"
    done
}
rsctl() { "$bin/rsctl" "$@"; }

helpers=() # processes of the story's own, ended with it
# A helper may have ended long ago, and another test may have its PID by now.
is_own_process() { # PID
    grep -qsx "PPid:.$$" "/proc/$1/status" || grep -qszxF "HOME=$work/home" "/proc/$1/environ" ||
        { [ "${KEELSON_ISOLATED:-}" != denied ] && [ "/proc/$1/ns/net" -ef "/proc/$$/ns/net" ]; }
}
end_helpers() {
    local pid
    for pid in "${helpers[@]}"; do
        ! is_own_process "$pid" || kill "$pid" 2>/dev/null
    done
}
cleanup() { # in place of that of script.bash; it exits with the status before it
    local status=$?
    local CLUSTER_DIR=${CLUSTER_DIR:-$work/cluster} # the tutorial unsets it
    trap '' INT TERM PIPE # timeout sends its signal twice, and the output's reader may be gone
    end_helpers
    if [ "$status" != 0 ] && [ "$status" != 77 ]; then # a skipped test ends with its reason
        [ -z "${E2E_KEEP:-}" ] || [ ! -d "$CLUSTER_DIR/logs" ] || { mkdir -p "$E2E_KEEP" && cp -r "$CLUSTER_DIR/logs" "$(mktemp -d "$E2E_KEEP/$(basename "$0" .sh)-XXXXXX")"; }
        echo "--- last log lines"
        for log in "$CLUSTER_DIR"/logs/* "$work"/*.log; do
            [ ! -f "$log" ] || { echo "== $(basename "$log")" && tail -n 5 "$log" | cut -c -500; }
        done
    fi
    [ -e "$work/cluster/cluster.json" ] && keelson down >/dev/null # one that is shared ends after its last story
    rm -rf "$work"
    exit "$status"
}
trap cleanup EXIT
trap 'trap "" INT TERM; exit 130' INT TERM

step() { echo "• $*"; }
# Below 12 % a node removes the data of deleted volumes, and below 10 % it evicts pods.
need_space_for_nodes() {
    local free size
    read -r free size < <(stat -f -c '%a %b' "$work")
    [ $((100 * free)) -ge $((12 * size)) ] ||
        fail "this test needs 12 % of the disk of $work free, and has $((100 * free / size)) %: free some space, or set TMPDIR" >&2
}
expect() { # what, wanted extended regular expression, text
    grep -qE -- "$2" <<<"$3" || fail "$1: wanted /$2/, got: $3"
}
refuse() { # what, unwanted extended regular expression, text
    if grep -qE -- "$2" <<<"$3"; then fail "$1: did not want /$2/, got: $3"; fi
}
# A command that fails prints nothing unwanted either, so its status counts.
refuse_output() { # what, unwanted extended regular expression, command…
    local output
    output=$("${@:3}") || fail "$1: ${*:3} failed"
    refuse "$1" "$2" "$output"
}
is_gone() { # the arguments of kubectl get
    local found
    found=$(kubectl get --ignore-not-found -o name "$@") && [ -z "$found" ]
}
own_null_device() { # for a test with `own_mounts` that may change the owner of /dev/null
    mount -t tmpfs none /mnt && mknod -m 666 /mnt/null c 1 3 && mount --bind /mnt/null /dev/null || fail "a null device"
}
cover() { # directories, in a mount namespace of the test: what is written there stays in $work
    local directory layers
    for directory in "$@"; do
        layers=$(mktemp -d "$work/cover-XXXXXX") && mkdir "$layers"/{upper,work} &&
            mount -t overlay -o "lowerdir=$directory,upperdir=$layers/upper,workdir=$layers/work" overlay "$directory" || fail "cover $directory"
    done
}
# AddressSanitizer holds freed memory back, so a limit on memory applies only without it.
is_sanitized() { grep -q __asan_init "$bin/rsctl"; }
# Pods run on the node agent's own runtime, or with E2E_RUNTIME=containerd on one for each node.
on_containerd() { [ "${E2E_RUNTIME:-own}" = containerd ]; }
if on_containerd; then
    . tests/e2e/lib/containerd.bash
    containerd_bin "$work/bin"
    bin=$work/bin
fi
# A control plane of one master without nodes, and in it a namespace of the story's own, $ns, where kubectl works by default.
# Under tests/run all stories that call this share one cluster, in the folder KEELSON_SHARED, and run beside each other: what has
# no namespace they name after themselves, they count only what is theirs, and leave members as they are. Who has the store
# forget versions, or needs older ones, locks $CLUSTER_DIR/cluster.json meanwhile.
one_master() {
    local out
    ns=$(basename "$0" .sh)
    ns=${ns//_/-}
    CLUSTER_DIR=${KEELSON_SHARED:-$CLUSTER_DIR}
    # Who comes first starts it, the others wait and find it running.
    out=$(flock -o "$CLUSTER_DIR.lock" "$bin/keelson" up --masters 1 --nodes 0 --keep=false --dir "$CLUSTER_DIR" 2>&1) || fail "keelson up: $out"
    cp "$CLUSTER_DIR/admin.kubeconfig" "$work/kubeconfig"
    KUBECONFIG=$work/kubeconfig
    # shellcheck disable=SC1091 # written by keelson up
    . "$CLUSTER_DIR/rsctl.env"
    until_true 20 "the api" kubectl get namespace default
    kubectl config set-context --current --namespace="$ns" >/dev/null && kubectl create namespace "$ns" >/dev/null || fail "namespace $ns"
    until_true 20 "the default account" kubectl get serviceaccount default
}
# An API server may have several processes. keelson starts each component in a process group of its own.
signal_all() { kill "-$1" -- "-$2"; } # signal, the ID in the component's pid file
kill_agent() { # of node-1, $agent; the next one begins when it has ended
    read -r agent _ <"$CLUSTER_DIR/pids/node-1.nodeagent"
    kill -9 "$agent" || fail "no agent"
    while grep -qsE '^State:.[RSD]' "/proc/$agent/status"; do :; done
    keelson start node-1 >/dev/null || fail "start node-1"
}
# For a subshell, such as a background job, whose process then is the command's.
exec_beside() { # a process in the wanted network namespace, command…
    [ ! "/proc/$1/ns/net" -ef /proc/self/ns/net ] || exec "${@:2}"
    exec nsenter -t "$1" -n "${@:2}"
}
api_address() { # number of a master; prints HOST:PORT of its API server, also in a loopback cluster
    jq -r ".members[$1 - 1]"' | if .portBase > 0 then "127.0.0.1:\(.portBase)" else "\(.address):6443" end' \
        "$CLUSTER_DIR/cluster.json"
}
restart_with() { # process of master-1, more arguments
    local pid apiserver command
    read -r pid _ <"$CLUSTER_DIR/pids/master-1.$1"
    read -r apiserver _ <"$CLUSTER_DIR/pids/master-1.apiserver"
    mapfile -d '' -t command <"/proc/$pid/cmdline"
    kill "$pid"
    until_true 10 "the end of the first $1" test ! -e "/proc/$pid"
    exec_beside "$apiserver" "${command[@]}" "${@:2}" 2>"$work/$1.log" &
    helpers+=("$!")
}
# The command's condition is awaited, at most so long; prints how long it took. A second counts as one only if it had room for three
# tries: a machine that stood still or hardly moved says nothing about the product. What takes longer is asked less often: kubectl costs
# most of what a story does, and another story is waiting for the processor.
until_true() { # seconds, what, command…
    local limit=$(($1 * patience)) what=$2 begin=$EPOCHREALTIME now tries=0 pause=0.1
    shift 2
    until "$@" >/dev/null 2>&1; do
        now=$EPOCHREALTIME
        if [ $((tries += 1)) -gt $((3 * limit)) ] && [ "$(awk "BEGIN{print ($now - $begin > $limit)}")" = 1 ]; then
            "$@"
            fail "$what: not within $limit s"
        fi
        [ "$tries" != 3 ] || pause=0.3
        sleep "$pause"
    done
    awk "BEGIN{printf \"  %s after %.1f s\n\", \"$what\", $EPOCHREALTIME - $begin}"
}
output_matches() { # extended regular expression, command…
    local output
    output=$("${@:2}" 2>&1)
    grep -E -- "$1" <<<"$output" || { echo "wanted /$1/, got: $output" && false; }
}
# Like expect, for state that is written asynchronously, such as Events and status.
until_output() { until_true "$1" "$2" output_matches "${@:3}"; } # seconds, what, extended regular expression, command…
running() { # label, count: exactly so many pods, all Running and ready
    local lines
    lines=$(kubectl get pods -l "$1" --no-headers 2>/dev/null) || return 1
    [ "$(grep -c . <<<"$lines")" = "$2" ] && [ "$(grep -cE ' 1/1 +Running ' <<<"$lines")" = "$2" ]
}
# kn123456, the prefix of this cluster's devices and namespaces: other clusters may run beside it.
tag() {
    local network
    network=$(grep -oE '172\.30\.[0-9]+' "$KUBECONFIG" | head -n 1)
    ip -o -4 addr | grep -F " $network.254/" | grep -oE 'kn[0-9a-f]{6}' | head -n 1
}

# A server by HTTPS at $host that the story wrote as $work/NAME.py, with the certificate NAME.crt: $port is where it listens, $server its process.
serve_https() { # NAME, port; 0: any
    rm -f "$work/port"
    PYTHONPATH=$PWD/tests/support PYTHONDONTWRITEBYTECODE=1 python3 "$work/$1.py" "$host" "$2" "$work/port" &
    server=$!
    helpers+=("$server")
    until_true 10 "$1 listens" test -s "$work/port"
    port=$(cat "$work/port")
}
