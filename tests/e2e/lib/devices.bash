# A cluster of one node for the driver of tests/devices/driver.c, whose devices a, b and c are loop devices that contain their names.
# With E2E_AGENT=kubelet the node is Kubernetes' own kubelet, which shows that the expected values are right. Sourced instead of lib.sh.
# shellcheck shell=bash disable=SC2154,SC2034 # the variables are shared with lib.sh and the tests
on_kubelet() { [ "${E2E_AGENT:-}" = kubelet ]; }
if on_kubelet; then
    KUBELET=${KUBELET:-$(tools/deps_kube.sh folder)/kubelet-1.34.3} # before the home becomes another
    export KUBELET
    [ -x "$KUBELET" ] || { echo "FAILED: $KUBELET is missing: tools/deps.sh long loads it" && exit 1; }
fi
driver_program=${KEELSON_BIN:-$PWD/build/release/bin}/../device-driver
own_mounts=1
. tests/e2e/lib/lib.sh
needs containers loop-devices
mount -t tmpfs run /run && mkdir /run/cdi || fail "a private /run/cdi"
mount --mkdir -t tmpfs -o ro,noexec,nosuid inert /run/inert || fail "a mount with options, which the node inherits"
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
if on_kubelet; then
    . tests/e2e/lib/containerd.bash
    containerd_bin "$work/bin" tests/support/kubelet_node.sh
    bin=$work/bin
fi

# A loop device that is detached while it is open goes with its last descriptor, also if the test is killed.
declare -A disk
disks_make() {
    local name fd
    for name in a b c; do
        echo "disk $name" >"$work/$name.img" && truncate -s 64K "$work/$name.img" && disk[$name]=$(losetup --find --show "$work/$name.img") &&
            exec {fd}<"${disk[$name]}" && losetup --detach "${disk[$name]}" || fail "a loop device"
    done
}
up() {
    step "up"
    out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
    until_true 20 "the default ServiceAccount" kubectl get serviceaccount default
}
apply() {
    out=$(kubectl apply -f - 2>&1 <<<"---"$'\n'"$1") || fail "apply: $out"
    refuse "the response" Warning "$out"
}
get() { kubectl get "$1" -o "jsonpath={$2}"; }
events() { kubectl get events --field-selector "involvedObject.name=$1" -o 'jsonpath={range .items[*]}{.reason} {.message}{"\n"}{end}'; }
runs() { kubectl wait --for condition=Ready "pod/$1" --timeout "$((60 * patience))s" >/dev/null || fail "$1 does not run: $(events "$1")"; }
remove() { kubectl delete pod "$@" --timeout "$((60 * patience))s" >/dev/null || fail "delete $*: $(events "$1")"; }
container() { echo "{name: $1, image: 'keelson/demo:1', command: [sh, -c, '${3:-until rm /tmp/exit 2>/dev/null; do sleep 0.2; done}'], ${2:-}}"; } # name, more fields, script
pod() { apply "{apiVersion: v1, kind: Pod, metadata: {name: $1}, spec: {terminationGracePeriodSeconds: 1, containers: [$2], ${3:-}}}"; }           # name, containers, more fields
inside() { kubectl exec "${1%/*}" -c "${1#*/}" -- sh -c "$2" 2>&1; }                                                                               # pod/container, script
cannot_open() {                                                                                                                                    # pod/container, device: not even through a node that the container creates
    expect "$1 and device $2" "Operation not permitted" "$(inside "$1" "mknod /dev/own-$2 b $(stat -c '%Hr %Lr' "${disk[$2]}") && head -n 1 /dev/own-$2 | cat")"
}

# Files in $work/NAME control the driver.
put() { mkdir -p "$work/${1%/*}" && echo "$2" >"$work/new" && mv "$work/new" "$work/$1" || fail "write $1"; } # NAME/FILE, content
calls() { grep -h "/$2 " "$work/$1/calls"; }                                                                  # NAME, method
driver() {                                                                                                    # NAME, mode, resource or driver name
    local volumes='' mounts='' i=0 pair
    for pair in "/var/lib/kubelet/device-plugins:/var/lib/kubelet/device-plugins" \
        "/var/lib/kubelet/plugins_registry${subdirectory:-}:/var/lib/kubelet/plugins_registry" \
        "/var/lib/kubelet/pod-resources:/var/lib/kubelet/pod-resources" "$work/$1:/data" "$driver_program:/driver" /lib:/lib /lib64:/lib64; do
        volumes+="{name: v$((i += 1)), hostPath: {path: $(realpath -ms "${pair%:*}")}}, " mounts+="{name: v$i, mountPath: ${pair#*:}}, "
    done
    pod "$1" "$(container main "volumeMounts: [$mounts]" "exec /driver $2 $3 /data")" "restartPolicy: Never, volumes: [$volumes]"
}
pod_resources() { kubectl exec "$1" -- /driver "${@:2}"; } # the driver's pod, method, pod
