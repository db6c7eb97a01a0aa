#!/usr/bin/env bash
# A machine of its own with the package: Debian's user-mode Linux boots a bare Debian with systemd as first process and cgroup v2
# alone, becomes a cluster, runs a pod and powers off; it boots again, and all comes back by itself. That kernel has no nftables for
# IPv4, so that netproxy never gets ready: Services are not tried here.
# Needs root and a Debian mirror.
#   tests/machines/boot.sh [bookworm|trixie]
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
. tests/support/script.bash
need_programs long linux.uml debootstrap mkfs.ext4 depmod kubectl
need_root
mirror=$(tools/debian_mirror.sh url)
[ -n "$mirror" ] || {
    echo "apt knows no Debian mirror here"
    exit 1
}
make_work /var/tmp/keelson-boot
root=$work/root
net=kboot-$$
at_exit 'ip netns del "$net" 2>/dev/null; mountpoint -q "$work/disk.d" && umount "$work/disk.d"'
explain_failure() {
    [ -e "$work/log" ] || return
    grep -aE "^(its|answer|units|groups)" "$work/log"
    tail -n 60 "$work/log"
}
refuse() { ! grep -qE -- "$2" "$work/log" || fail "$1: did not want /$2/"; }
expect() { grep -qE -- "$2" "$work/log" || fail "$1: wanted /$2/"; }

make deb VERSION=0.0.1 >"$work/log" 2>&1 || fail "make deb"
debootstrap --variant=minbase --include=systemd,systemd-sysv,kmod,dbus,apparmor "${1:-trixie}" "$root" "$mirror" >"$work/log" 2>&1 || fail "debootstrap"
cp "build/keelson_0.0.1_$(dpkg --print-architecture).deb" "$root/root/keelson.deb"
chroot "$root" env DEBIAN_FRONTEND=noninteractive apt-get -q -y --no-install-recommends install /root/keelson.deb >"$work/log" 2>&1 || fail "apt-get install"
release=$(basename /usr/lib/uml/modules/*)
{ mkdir -p "$root/usr/lib/modules" && cp -r "/usr/lib/uml/modules/$release" "$root/usr/lib/modules/" && depmod -b "$root" "$release" &&
    cp -L "$(command -v kubectl)" "$root/usr/local/bin/kubectl" && echo host-1 >"$root/etc/hostname"; } || fail "what the machine has"

# What its owner does. Each line that the test looks for says what was seen.
cat >"$root/root/owner" <<'OWNER'
#!/bin/bash
export PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin KUBECONFIG=/var/lib/keelson/admin.kubeconfig
answers() { # "answer: HTTP/1.0 200 OK"
    local address
    address=$(kubectl get pod web -o 'jsonpath={.status.podIP}') && [ -n "$address" ] &&
        exec 3<>"/dev/tcp/$address/8080" && printf 'GET / HTTP/1.0\r\n\r\n' >&3 && echo "answer${1:-}: $(head -n 1 <&3)"
} 2>/dev/null
if [ -e /var/lib/keelson/cluster.json ]; then
    for ((i = 0; i < 300; i++)); do
        answers " after the second boot" && break
        sleep 1
    done
    kubectl get pod web -o 'jsonpath=its container was started again: {.status.containerStatuses[0].restartCount}{"\n"}'
    kubectl get nodes
    echo "units after the second boot: $(systemctl is-active keelson-{raftstore,apiserver,controllers,scheduler,balance,nodeagent} | sort | uniq -c | xargs)"
    journalctl -q --no-pager -o cat -b -n 40 -u keelson-nodeagent
    mkdir -p /var/log/journal /etc/systemd/system/keelson-nodeagent.service.d
    printf '[Service]\nEnvironment=KEELSON_SHUTDOWN_GRACE_PERIOD=30s\n' >/etc/systemd/system/keelson-nodeagent.service.d/own.conf
    systemctl daemon-reload && journalctl --flush && systemctl restart keelson-nodeagent
    for ((i = 0; i < 60; i++)); do systemd-inhibit --list --no-legend | grep "graceful shutdown of pods" && break; sleep 1; done
    systemctl poweroff
    exit
fi
echo "groups: $(stat -f -c %T /sys/fs/cgroup), first process: $(cat /proc/1/comm)"
echo 'arguments: {nodeagent: ["--netproxy-address="]}' >/root/settings.yaml # or the Node would not be Ready
for ((i = 0; i < 3; i++)); do keelson init --pods --config /root/settings.yaml && break; done # on a busy machine it may have waited too long: then it goes on
kubectl run web --image=keelson/demo:1 --overrides='{"spec": {"containers": [{"name": "web", "image": "keelson/demo:1", "resources": {"limits": {"memory": "64Mi", "cpu": "1"}}}]}}'
kubectl wait --for=condition=Ready pod/web --timeout=180s || kubectl describe pod web
answers
kubectl create -f - <<'PODS'
apiVersion: v1
kind: List
items:
- apiVersion: v1
  kind: Pod
  metadata: {name: guarded}
  spec:
    restartPolicy: Never
    securityContext: {appArmorProfile: {type: RuntimeDefault}}
    containers:
    - name: main
      image: keelson/demo:1
      securityContext: {capabilities: {add: [SYS_ADMIN]}}
      command: [sh, -c, "cat /proc/self/attr/current; mount -t tmpfs none /tmp || echo no mounts; echo written >/tmp/file && cat /tmp/file"]
- apiVersion: v1
  kind: Pod
  metadata: {name: unknown}
  spec:
    containers: [{name: main, image: "keelson/demo:1", securityContext: {appArmorProfile: {type: Localhost, localhostProfile: not-there}}}]
PODS
kubectl wait --for=jsonpath='{.status.phase}'=Succeeded pod/guarded --timeout=60s || kubectl describe pod guarded
echo "its profile: $(kubectl logs guarded | xargs)"
for ((i = 0; i < 60; i++)); do kubectl describe pod unknown | grep "Failed.*AppArmor profile" && break; sleep 1; done
kubectl delete pod guarded unknown --now
echo "its limit: $(find /sys/fs/cgroup/keelson -name memory.max -exec cat {} + | grep -x 67108864 | head -n 1)"
echo "units: $(systemctl is-active keelson-{raftstore,apiserver,controllers,scheduler,balance,nodeagent} | sort | uniq -c | xargs)"
echo "started again: $(systemctl show -p NRestarts --value keelson-{raftstore,apiserver,controllers,scheduler,balance,nodeagent} | sort -u | xargs)"
echo "the boot waits for a proxy for $(systemctl show -p JobRunningTimeoutUSec --value keelson-netproxy)"
# Doctor must find the proxy running.
systemctl stop keelson-netproxy && systemctl start --no-block keelson-netproxy
for ((i = 0; i < 100 && $(systemctl show -p MainPID --value keelson-netproxy) == 0; i++)); do sleep 0.2; done
keelson doctor 2>&1 | sed 's/^/its doctor: /'
echo "bridge filtering: $(cat /proc/sys/net/bridge/bridge-nf-call-iptables)"
journalctl -q --no-pager -o cat -n 40 -u keelson-nodeagent
systemctl disable keelson-netproxy # the next boot would wait for it
systemctl poweroff
OWNER
chmod +x "$root/root/owner"
cat >"$root/etc/systemd/system/owner.service" <<'UNIT'
[Unit]
Wants=network-online.target
After=multi-user.target network-online.target
[Service]
Type=oneshot
ExecStart=/root/owner
StandardOutput=tty
StandardError=tty
TTYPath=/dev/console
UNIT
# Its address is there before anything that needs the network.
cat >"$root/etc/systemd/system/address.service" <<'UNIT'
[Unit]
Before=network-online.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/sbin/ip addr add 10.78.0.2/24 dev eth0
ExecStart=/usr/sbin/ip link set eth0 up
ExecStart=/usr/sbin/ip route add default via 10.78.0.1
UNIT
mkdir -p "$root/etc/systemd/system/network-online.target.wants" && ln -s ../address.service "$root/etc/systemd/system/network-online.target.wants/"
mkdir -p "$root/etc/systemd/system/multi-user.target.wants" && ln -s ../owner.service "$root/etc/systemd/system/multi-user.target.wants/"
{ truncate -s 3G "$work/disk" && mkfs.ext4 -q -d "$root" "$work/disk"; } >"$work/log" 2>&1 || fail "the disk"

{ ip netns add "$net" && ip -n "$net" link set lo up && ip -n "$net" tuntap add tap0 mode tap &&
    ip -n "$net" addr add 10.78.0.1/24 dev tap0 && ip -n "$net" link set tap0 up; } || fail "network"
boot() { # until it is powered off
    timeout --foreground 900 nsenter --net="/run/netns/$net" linux.uml mem=2G root=/dev/ubda ubd0="$work/disk" rw eth0=tuntap,tap0 con=null con0=null,fd:1 \
        apparmor=1 security=apparmor systemd.unit=multi-user.target systemd.show_status=0 </dev/null >"$work/log" 2>&1 || true # its end is a power-off
    expect "the power-off" "(Power down|System halted)"
    ! grep -q "Waiting for process" "$work/log" || fail "the power-off had to wait for a process"
}
boot
expect "the machine" "groups: cgroup2fs, first process: systemd"
expect "keelson init" "ready: https://10.78.0.2:6443"
expect "the pod" "pod/web condition met"
expect "the pod" "answer: HTTP/1.[01] 200"
expect "the pod's cgroup" "its limit: 67108864"
expect "an AppArmor profile" "its profile: keelson-default .enforce. .*written"
expect "what it refuses" "its profile: .*mount: .*Permission denied"
expect "an AppArmor profile that the node has not loaded" "Failed.*the AppArmor profile not-there is not loaded"
expect "units" "units: 6 active"
expect "units" "started again: 0.?$"
expect "a proxy that never gets ready" "the boot waits for a proxy for 1min 35s.?$"
expect "keelson doctor" "its doctor: netproxy of host-1 is not ready.*: "
expect "the module for Services" "bridge filtering: 1"
echo "a pod runs under systemd and cgroup v2"
boot
expect "the pod comes back" "answer after the second boot: HTTP/1.[01] 200"
expect "units come back" "units after the second boot: 6 active"
expect "its node" "host-1 +Ready"
expect "its container" "its container was started again: 1"
echo "the machine boots again, and its pod is back"
expect "the lock" "shutdown +graceful shutdown of pods +delay"
{ mkdir "$work/disk.d" && mount -o loop,ro,noload "$work/disk" "$work/disk.d"; } || fail "the disk is not to be read"
journalctl -q --no-pager -o cat -D "$work/disk.d/var/log/journal" >"$work/log" 2>&1
umount "$work/disk.d"
expect "pods that end first" "terminating pods\" priority=0 pods=1"
expect "the power-off waits for them" "shutdown may continue"
refuse "it ran out of time" "pods did not terminate within"
echo "the power-off waits until its pod has ended"
