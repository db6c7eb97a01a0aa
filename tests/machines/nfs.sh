#!/usr/bin/env bash
# An nfs volume, mounted by the agent's own step from a real server: most kernels that this is developed on have no NFS, so
# the step runs in Debian's user-mode Linux. Needs root.
#   tests/machines/nfs.sh
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
. tests/support/script.bash
need_programs long linux.uml ganesha.nfsd mount.nfs insmod
need_root
make_work /var/tmp/keelson-nfs
net=knfs-$$
server=""
at_exit '[ -z "$server" ] || kill "$server" 2>/dev/null; ip netns del "$net" 2>/dev/null'
explain_failure() { [ ! -e "$work/log" ] || tail -n 20 "$work/log"; }

mkdir "$work/export" "$work/recovery" && echo "from the server" >"$work/export/there" || fail "folders"
cat >"$work/ganesha.conf" <<CONF
NFS_CORE_PARAM { Protocols = 4; Enable_NLM = false; Enable_RQUOTA = false; Bind_addr = 10.77.0.1; }
NFSv4 { Graceless = true; RecoveryRoot = $work/recovery; }
EXPORT { Export_Id = 1; Path = $work/export; Pseudo = /export; Access_Type = RW; Squash = No_Root_Squash; SecType = sys; Protocols = 4; Transports = TCP; FSAL { Name = VFS; } }
CONF
{ ip netns add "$net" && ip -n "$net" link set lo up && ip -n "$net" tuntap add tap0 mode tap &&
    ip -n "$net" addr add 10.77.0.1/24 dev tap0 && ip -n "$net" link set tap0 up; } || fail "network"
nsenter --net="/run/netns/$net" ganesha.nfsd -F -f "$work/ganesha.conf" -L "$work/ganesha.log" -p "$work/ganesha.pid" >/dev/null 2>&1 &
server=$!
for ((i = 0; i < 100; i++)); do
    nsenter --net="/run/netns/$net" ss -ltn | grep -q :2049 && break
    read -rt 0.1 <> <(:) || true
done
[ "$i" -lt 100 ] || fail "the NFS server does not listen: $(tail -n 5 "$work/ganesha.log")"

# The first process of that machine. Its root is this one's; what it mounts is its own.
cat >"$work/init" <<INIT
#!/bin/bash
export PATH=/usr/sbin:/usr/bin:/sbin:/bin
mount -t proc proc /proc && mount -t sysfs sys /sys && mount -t tmpfs tmp /run
ip link set lo up && ip addr add 10.77.0.2/24 dev eth0 && ip link set eth0 up
modules=/usr/lib/uml/modules/\$(uname -r)/kernel
for m in net/dns_resolver/dns_resolver net/sunrpc/sunrpc fs/netfs/netfs fs/fscache/fscache fs/nfs_common/grace fs/nfs_common/nfs_acl fs/lockd/lockd fs/nfs/nfs fs/nfs/nfsv4; do
    insmod \$modules/\$m.ko
done
unshare -m sleep 300 & # a pod's sandbox
until pod=\$(pgrep -x sleep); do :; done
mkdir /run/volume
"$PWD/build/release/bin/nodeagent" mount "\$pod" nfs 10.77.0.1:/export rw,retry=0 /run/volume && echo "mounted"
nsenter -t "\$pod" -m sh -c 'cat /run/volume/there && echo "from the pod" >/run/volume/back'
[ -e /run/volume/there ] && echo "seen outside of the pod"
mount -t tmpfs none /var/lib && mkdir -p /var/lib/kubelet/pods /run/node/{run/u,kubelet/pods/u/volumes} &&
    mount --bind /run/node/kubelet/pods /var/lib/kubelet/pods && mount --make-shared /var/lib/kubelet/pods
echo '[{"name": "v", "source": "/run/volume", "target": "kubernetes.io~nfs/v"}]' >/run/node/run/u/exposed.json
"$PWD/build/release/bin/nodeagent" expose /run/node/run/u "\$pod" && echo "a backup reads \$(cat /var/lib/kubelet/pods/u/volumes/kubernetes.io~nfs/v/back)"
"$PWD/build/release/bin/nodeagent" remove --kubelet-pod /run/node u && ! grep " nfs4 " /proc/mounts && [ ! -e /var/lib/kubelet/pods/u ] && echo "withdrawn"
sync
echo o >/proc/sysrq-trigger
sleep 10
INIT
chmod +x "$work/init"
timeout --foreground 120 nsenter --net="/run/netns/$net" linux.uml mem=512M root=/dev/root rootfstype=hostfs rootflags=/ rw eth0=tuntap,tap0 init="$work/init" \
    con=null con0=null,fd:1 </dev/null >"$work/log" 2>&1 || true # its end is a power-off
grep -q "^mounted" "$work/log" || fail "the volume was not mounted"
grep -q "from the server" "$work/log" || fail "what the server has is not there"
! grep -q "seen outside" "$work/log" || fail "the mount is not the pod's alone"
[ "$(cat "$work/export/back")" = "from the pod" ] || fail "what the pod wrote did not reach the server"
grep -q "^a backup reads from the pod" "$work/log" || fail "the volume is not in the pod's directory below /var/lib/kubelet"
grep -q "^withdrawn" "$work/log" || fail "the pod's directory or its mount is left"
echo "an nfs volume is mounted, read and written"
