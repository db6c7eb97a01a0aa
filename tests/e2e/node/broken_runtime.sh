#!/usr/bin/env bash
# A node that cannot start containers is not Ready, says why, and recovers. keelson up fails with that reason. The
# node's running pod is unharmed, and a full disk is no such reason.
. tests/e2e/lib/lib.sh
needs containers
! on_containerd || { echo "skipped: containerd reports its own state" && exit 77; }

mkdir "$work/path"
cat >"$work/path/crun" <<END
#!/bin/sh
case "\$*" in *" create "*) echo >>"$work/creates" && ! cat "$work/refusal" >&2 2>/dev/null || exit 1 ;; esac
exec $(command -v crun) "\$@"
END
chmod +x "$work/path/crun"
PATH=$work/path:$PATH node=$CLUSTER_DIR/data/node-1
ready() {
    kubectl get node node-1 -o 'jsonpath={range .status.conditions[?(@.type=="Ready")]}{.status} {.message}{end}'
}
in_node() { nsenter -t "$(<"$node/mounts.pid")" -m "$@" || fail "$*"; }
pod() { kubectl run "$1" --image keelson/demo:1 --overrides '{"spec": {"nodeName": "node-1"}}' >/dev/null; }

step "a lack of memory or processes is a shortage"
chmod 755 "$work" && install -d -o nobody "$work/reserves" && cp "$bin/nodeagent" "$work/" || fail "a user's directory"
has_reserves() { setpriv --reuid nobody prlimit "$@" "$work/nodeagent" trial "$work/reserves"; } # limits
has_reserves --nproc=1000 || fail "this machine has no reserves"
for limit in --nproc=16 --data=$((15 << 20)); do
    has_reserves "$limit"
    expect "the exit code with $limit" '^1$' "$?"
done

step "keelson up names the runtime's error"
echo "out of order" >"$work/refusal"
out=$(keelson up --masters 1 --nodes 1 2>&1) && fail "keelson up succeeded: $out"
expect "the reason" "node-1 is not Ready: .*crun create: out of order" "$out"
rm "$work/refusal"
out=$(keelson up 2>&1) || fail "keelson up: $out"
pod bystander
until_true 60 "a pod runs" running run=bystander 1

step "the cgroups become read-only"
cgroups=/sys/fs/cgroup
[ ! -d "$cgroups/pids" ] || cgroups+=/pids
in_node mount -o remount,bind,ro "$cgroups"
pod late
until_output 90 "not Ready" "^False .*$cgroups/.*Read-only file system" ready
in_node mount -o remount,bind,rw "$cgroups"
until_output 60 "Ready" "^True" ready
until_true 60 "the waiting pod runs" running run=late 1

step "pods use another runtime than the broken one"
echo "out of order: No space left on device" >"$work/refusal"
kill_agent
until_output 90 "not Ready" "^False .*out of order" ready
KEELSON_DEFAULT_RUNTIME_HANDLER=runc kill_agent
until_output 60 "Ready" "^True" ready
pod other
until_true 60 "a pod runs" running run=other 1
rm "$work/refusal"

step "the writable layer cannot be mounted"
mkdir -p "$work"/{lower,upper,scratch}
expect "the bystander" " Running +0 " "$(kubectl get pod bystander)"
kubectl delete pod bystander late other --grace-period 1 >/dev/null || fail "delete"
in_node mount -t overlay -o "lowerdir=$work/lower,upperdir=$work/upper,workdir=$work/scratch" overlay "$node/run"
kill_agent
until_output 90 "not Ready" "^False .*mount an overlayfs.*Invalid argument" ready

step "a full disk"
in_node mount -t tmpfs -o nr_inodes=1 full "$node/run"
kill_agent
until_output 60 "Ready" "^True" ready

step "a disk that is full only for the runtime"
in_node mount -t tmpfs -o size=64k small "$node/run"
echo "out of order" >"$work/refusal"
before=$(wc -l <"$work/creates")
kill_agent
has_tried() { [ "$(wc -l <"$work/creates")" -gt "$before" ]; }
until_true 60 "the test container has failed" has_tried
sleep 4 # three failures would take two seconds
expect "Ready" "^True" "$(ready)"
rm "$work/refusal"

step "a restart does not count the Ready condition of the last run"
in_node umount "$node/run" "$node/run" "$node/run"
out=$(keelson down 2>&1 && keelson up --masters 1 --nodes 1 --keep=false 2>&1) || fail "a new cluster: $out"
for member in node-1 master-1 balance; do keelson kill "$member" >/dev/null || fail "kill $member"; done
stopped=$EPOCHSECONDS
is_later() { [ "$EPOCHSECONDS" -gt "$stopped" ]; } # a condition's time has whole seconds
until_true 10 "the next second" is_later
echo "out of order" >"$work/refusal"
out=$(keelson up 2>&1) && fail "keelson up succeeded: $out"
expect "the reason" "node-1 is not Ready: .*out of order" "$out"
