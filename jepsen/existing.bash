# What a test owes a cluster that it did not create: it asks first, keeps its load apart from the users' data, and removes it.
# Sourced by jepsen/run and jepsen/chaos after nemesis/lib.sh.
#
# The namespace is created first and deleted last. It therefore also keeps a second run out, and tells `keelson chaos heal` that a
# run has left something behind. Without its label, neither it nor the keys are touched.
. "$nemesis/api.bash"
scope=keelson-chaos # the namespace, and the first segment of the store's keys
namespace_path=/api/v1/namespaces/$scope
timer_grace=15 # seconds by which a host's timer waits longer than the controlling machine

# Replaces that of lib.sh: bash 5.2 crashes when a trap that interrupts `read -t` uses it again, as cleaning up does.
pause() { sleep "${1:-0.05}"; }
hurried=''
rest_for() { # seconds, in steps between which traps run; setting $hurried ends it early
    local end_us=$((${EPOCHREALTIME/./} + $1 * 1000000))
    while [ -z "$hurried" ] && [ "${EPOCHREALTIME/./}" -lt $end_us ]; do pause 0.25; done
}

confirm() { # yes to skip the question, exit code for a refusal
    local answer
    [ -z "$1" ] || return 0
    [ -t 0 ] || die "$2" "nothing was done: there is no terminal to confirm this on; add --yes"
    read -rp "Continue? [y/N] " answer
    [[ $answer == [yY] || $answer == [yY]es ]] || die "$2" "nothing was done"
}

check_host() { # host: exits unless it runs commands as root, and has what timers and $programs need
    local said
    said=$(on "$1" id -u 2>&1 | tr -d '\r' | tail -n 1)
    [[ ! $said =~ ^[1-9][0-9]*$ ]] || said="the user's ID is $said"
    [ "$said" = 0 ] || [ -z "${via[$1]}" ] ||
        die 4 "cannot run commands as root on $1 (${address[$1]}): $said
This host must know its host key, and log in there without a prompt. See --ssh-user and --ssh-options."
    [ -z "$loopback" ] || local programs=() # its libraries replace nft and strace
    requires "$1" flock setsid curl "${programs[@]}"
}

describe_hosts() { # host…
    local name
    for name in "$@"; do printf '%s (%s, %s)\n' "$name" "${role[$name]/,/ and }" "${address[$name]}"; done | paste -sd';' | sed 's/;/, /g'
}

api_create() { api POST "$1" -H 'Content-Type: application/yaml' --data-binary "$2"; } # collection, YAML
api_writes() { api PATCH $namespace_path -H 'Content-Type: application/merge-patch+json' -d "{\"metadata\":{\"annotations\":{\"keelson.io/probe\":\"$EPOCHREALTIME\"}}}"; }

await() { # seconds, command…
    local limit=$((SECONDS + $1))
    shift
    until "$@"; do
        [ $SECONDS -lt $limit ] || return 1
        pause "${await_pause:-0.1}"
    done
}

load_create() { # ID of the run, yes if it writes keys; prints why it fails
    local keys
    [ "$2" != yes ] || keys=$(rs get --prefix --keys-only --limit 1 $scope/ 2>&1) || { echo "cannot read the store: $keys" && return 1; }
    if [ -n "${keys:-}" ] && ! api GET $namespace_path; then
        echo "the store already has keys below $scope/, which a run would delete: move them, or use --workload api"
        return 1
    fi
    api_create /api/v1/namespaces "{apiVersion: v1, kind: Namespace, metadata: {name: $scope, labels: {keelson.io/chaos-run: r$1, keelson.io/chaos-keys: \"$2\"}}}" && return
    if [ "$api_status" = 409 ]; then
        echo "the namespace $scope exists: another run is in progress, or one was cut short. keelson chaos heal removes what it left"
    else
        echo "cannot create the namespace $scope: $api_status $api_body"
    fi
    return 1
}

# One step towards removing the load. Succeeds when nothing is left.
load_removed() { # ID of the run; none: any run
    api GET $namespace_path || { [ "$api_status" = 404 ] && return 0 || return 1; }
    # shellcheck disable=SC2053 # a pattern
    [[ $(api_values keelson.io/chaos-run) == r${1:-*} ]] || return 0
    [ "$(api_values keelson.io/chaos-keys)" != yes ] || rs del --prefix $scope/ >/dev/null 2>&1 || return 1
    [ "$(api_values phase)" = Terminating ] || api DELETE $namespace_path
    return 1
}
load_remove() { # seconds, ID of the run
    await_pause=0.5 await "$1" load_removed "${2:-}" ||
        { echo "$fault: the namespace $scope could not be removed within $1 s: run keelson chaos heal once the cluster is healthy" >&2 && false; }
}

# Creates the StatefulSet and waits until it serves. Sets $service_urls, and $pod_nodes to the nodes that run its pods.
statefulset_create() { # prints why it fails
    local port name
    api_create "/apis/apps/v1/namespaces/$scope/statefulsets" "@$repository/jepsen/load/statefulset.yaml" &&
        api_create "$namespace_path/services" "{apiVersion: v1, kind: Service, metadata: {name: volume},
            spec: {type: NodePort, selector: {app: volume}, ports: [{port: 8080}]}}" ||
        { echo "cannot create the StatefulSet and its Service: $api_status $api_body" && return 1; }
    port=$(api_values nodePort | head -n 1)
    await_pause=0.5 await 120 statefulset_ready || {
        api GET "$namespace_path/events?fieldSelector=type%3DWarning"
        echo "the StatefulSet's pods are not ready after 120 s. Their last warning: $(grep -oP '"message": ?"\K([^"\\]|\\.)*' <<<"$api_body" | tail -n 1)"
        return 1
    }
    api GET "$namespace_path/pods"
    pod_nodes=$(api_values nodeName | sort -u) service_urls=''
    for name in $pod_nodes; do
        [ -n "${address[$name]:-}" ] || { echo "a pod runs on $name, which the inventory does not list" && return 1; }
        service_urls+=${service_urls:+,}http://$(host_port "$name" "$port")
        await_pause=0.5 await 30 curl -fsg --noproxy '*' -m 2 -o /dev/null "${service_urls##*,}/cgi-bin/volume" ||
            { echo "the Service does not respond at ${service_urls##*,}, its node port on $name" && return 1; }
    done
}
statefulset_ready() { api GET "/apis/apps/v1/namespaces/$scope/statefulsets/volume" && [ "$(api_values readyReplicas)" = 2 ]; }
