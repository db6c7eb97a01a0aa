#!/usr/bin/env bash
# Runs a command in Debian's own kernel, for what the machine's kernel may lack: ipvs, SCTP, AppArmor.
# Its files are this one's, and what it writes is gone with it. Ends as the command did. Needs root and, the first time, a Debian mirror.
#   tests/machines/kernel.sh env TEST_FILTER=ipvs build/san/unit/netproxy_listing_test
# With SYSTEMD=1 systemd is the first process, and the command is its only service. QEMU_ARGUMENTS adds devices.
# TMP_DISK names the one whose ext4 becomes /tmp.
# ROOT_DISK names an ext4 image of a system with systemd. The machine boots that instead, and then runs the command.
# QEMU uses KVM if the kernel boots with it. Otherwise it emulates the machine, slowly.
# With VIRTUAL_TIME=1 an emulated one has one processor instead of two, and a clock that counts instructions, so that no timeout
# depends on the speed of the emulation. SHARE names a directory of this machine that the command can write to, at the same path.
# With ARM64=1 it emulates that architecture. Its files are then the repository and those of `tools/deps.sh arm64-machine`.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
. tests/support/script.bash
[ $# -gt 0 ] || {
    sed -n '2,4s/^# //p' "$0" >&2
    exit 2
}
. tests/machines/qemu.bash
root="" console=ttyS0 busybox=busybox deps=long
if [ -n "${ARM64:-}" ]; then
    deps=arm64-machine
    root=$(realpath -m "$(tools/deps_sysroot.sh "$deps")")
    qemu=(qemu-system-aarch64 -machine virt) console=ttyAMA0 busybox=$root/bin/busybox
fi
need_programs "$deps" "${qemu[0]}" cpio depmod "$busybox"
need_root
[ "$(uname -m)" = x86_64 ] || {
    echo "this is for x86_64"
    exit 1
}
make_work /var/tmp/keelson-kernel

kernel=${root:-$PWD/build/kernel}
package=$(apt-cache depends linux-image-amd64 | awk '/Depends: linux-image/ {print $2; exit}')
if [ -z "$root" ] && [ ! -e "$kernel/$package" ]; then
    (cd "$work" && apt-get download -o APT::Sandbox::User=root "$package" >"$work/log" 2>&1) || {
        tail -n 3 "$work/log"
        exit 1
    }
    rm -rf "$kernel" && mkdir -p "$kernel" && dpkg-deb -x "$work"/linux-image-*.deb "$kernel" && touch "$kernel/$package" || exit 1
fi
release=$(basename "$kernel"/lib/modules/*)
[ -e "$kernel/lib/modules/$release/modules.dep.bin" ] || depmod -b "$kernel" "$release"

# The first program finds the files of this machine, over which others can be written.
mkdir -p "$work"/{bin,disk,modules,proc,dev,lower,upper,new} && cp "$(command -v "$busybox")" "$work/bin/busybox"
for module in virtio_pci 9p 9pnet_virtio overlay ${ROOT_DISK:+virtio_blk crc32c_generic ext4}; do
    modprobe -d "$kernel" -S "$release" --show-depends "$module"
done | awk '$1 == "insmod" && !seen[$2]++ {print $2}' | while read -r file; do
    cp "$file" "$work/modules/" && basename "$file" >>"$work/order"
done
printf '%s\n' "$root" "$PWD" >"$work/disk/paths"
cat >"$work/init" <<'INIT'
#!/bin/busybox sh
b=/bin/busybox
{ read -r root && read -r repository; } </disk/paths
overlay() { # a directory of the host, where it appears, a name
    $b mkdir -p "$2" "/upper/$3/files" "/upper/$3/work"
    $b mount -t overlay -o "lowerdir=/lower$1,upperdir=/upper/$3/files,workdir=/upper/$3/work" over "$2"
}
$b mount -t proc proc /proc
$b mount -t devtmpfs dev /dev
while read -r module; do $b insmod "/modules/$module"; done </order
$b mount -t 9p -o trans=virtio,version=9p2000.L,msize=262144,cache=loose,ro root /lower
[ ! -e /disk/boot ] || . /disk/boot
$b mount -t tmpfs -o size=90% files /upper
overlay "$root" /new root
[ -z "$root" ] || overlay "$repository" "/new$repository" repository
$b cp /begin /new/.begin
$b mount --move /dev /new/dev
$b umount /proc
exec $b switch_root /new /bin/bash /.begin
INIT
modules=/.repository/build/kernel
[ -z "$root" ] || modules=/
printf -v command '%q ' "$@"
cat >"$work/begin" <<BEGIN
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root TERM=dumb
mount -t proc proc /proc && mount -t sysfs sys /sys && mount -t securityfs security /sys/kernel/security && mount -t cgroup2 groups /sys/fs/cgroup
mkdir /.repository && mount --bind "$PWD" /.repository || exit # the next mounts may hide it
for folder in /run /tmp /var/tmp /root; do mount -t tmpfs files "\$folder"; done
[ -z "${TMP_DISK:-}" ] || { modprobe -d $modules -a virtio_blk crc32c_generic ext4 && mount -o nobarrier "${TMP_DISK:-}" /tmp; } || exit
chmod 1777 /tmp && mkdir -p "$PWD" && mount --move /.repository "$PWD" || exit
mkdir -p /dev/pts /dev/shm /lib/modules && mount -t devpts pts /dev/pts && mount -t tmpfs shm /dev/shm
[ -n "$root" ] || ln -s "$kernel/lib/modules/$release" /lib/modules/
ln -s /proc/self/fd /dev/fd # for <(…)
[ -z "${SHARE:-}" ] || { mkdir -p "${SHARE:-}" && mount -t 9p -o trans=virtio,version=9p2000.L,msize=262144 share "${SHARE:-}"; } || exit
ip link set lo up
ulimit -n 20000
sed '1,/^# the command/d' /.begin >/run/command
[ -n "${SYSTEMD:-}" ] || exec bash /run/command
mkdir -p /run/systemd/system && rm -f /.dockerenv # else systemd takes the machine for a container
printf '%s\n' [Unit] DefaultDependencies=no [Service] 'ExecStart=/bin/bash /run/command' "Environment=PATH=\$PATH HOME=/root TERM=dumb" \\
    StandardOutput=tty TasksMax=infinity LimitNOFILE=20000 OOMPolicy=continue >/run/systemd/system/command.service
exec /lib/systemd/systemd --unit=command.service --show-status=no
# the command
cd "$PWD" && $command
echo "ended: \$?"
sync
echo o >/proc/sysrq-trigger
until false; do :; done
BEGIN

read -ra devices <<<"${QEMU_ARGUMENTS:-}"
if [ -n "${ROOT_DISK:-}" ]; then
    devices+=(-drive "file=$ROOT_DISK,if=virtio,format=raw,cache=unsafe")
    sed '1,/^# the command/d' "$work/begin" >"$work/disk/command"
    cat >"$work/disk/command.service" <<UNIT
[Unit]
Wants=multi-user.target network-online.target
After=multi-user.target network-online.target
FailureAction=poweroff-immediate
[Service]
ExecStart=/bin/bash /.command
StandardOutput=tty
OOMScoreAdjust=-1000
UNIT
    cat >"$work/disk/boot" <<BOOT
\$b mount -t ext4 /dev/vda /new && \$b mkdir -p /new/usr/lib/modules "/new$PWD" || exit
\$b mount --bind "/lower$kernel/lib/modules" /new/usr/lib/modules
\$b cp /disk/command /new/.command
\$b cp /disk/command.service /new/etc/systemd/system/
\$b ln -sf /dev/null /new/etc/systemd/system/serial-getty@.service # it would take the console from the command
exec \$b switch_root /new /sbin/init --unit=command.service --show-status=no
BOOT
fi

chmod +x "$work/init"
(cd "$work" && find init begin order bin disk modules proc dev lower upper new | cpio -o -H newc --quiet | gzip -1 >"$work/initrd") || exit 1
[ -z "${SHARE:-}" ] || devices+=(-fsdev "local,id=share,path=$SHARE,security_model=none" -device "virtio-9p-pci,fsdev=share,mount_tag=share")

if [ -n "${ARM64:-}" ]; then
    processor=(-accel tcg -cpu cortex-a72 -smp 1 -icount shift=0)
elif kvm_boots "$kernel"/boot/vmlinuz-*; then
    processor=("${kvm[@]}" -smp 2)
elif [ -n "${VIRTUAL_TIME:-}" ]; then
    processor=("${emulated[@]}" -smp 1 -icount shift=0)
else
    processor=("${emulated[@]}" -smp 2)
fi
echo "Linux $release in QEMU with ${processor[*]}"

# In a process group of its own, the machine would miss the signal that interrupts this script.
timeout --foreground "${AT_MOST:-3000}" "${qemu[@]}" "${processor[@]}" -m "${MEMORY:-6G}" -nodefaults -display none -serial stdio -no-reboot \
    -kernel "$kernel"/boot/vmlinuz-* -initrd "$work/initrd" -append "console=$console quiet panic=-1 $fast" -nic none -device virtio-rng-pci "${devices[@]}" \
    -fsdev local,id=root,path=/,security_model=none,readonly=on,multidevs=remap -device virtio-9p-pci,fsdev=root,mount_tag=root </dev/null 2>&1 |
    stdbuf -oL tr -d '\r' | tee "$work/said" | grep -av --line-buffered '^ended: '
status=$(sed -n 's/^ended: //p' "$work/said")
exit "${status:-1}"
