# Bare roots of Debian, each booted in namespaces of its own, for those who install the package. Sourced after lib.sh; needs root and a
# Debian mirror. A root is booted under a name, which is also that of its network namespace and of its control groups.
needs containers
command -v debootstrap >/dev/null || fail "debootstrap is missing: run make deps"
mirror=$(tools/debian_mirror.sh url)
[ -n "$mirror" ] || { echo "apt knows no Debian mirror here" && exit 1; }
v2=$([ "$(stat -f -c %T /sys/fs/cgroup)" = cgroup2fs ] && echo yes)

groups() { if [ "$v2" = yes ]; then echo /sys/fs/cgroup; else find /sys/fs/cgroup -mindepth 1 -maxdepth 1 -type d; fi; }
processes() { groups | while read -r group; do find "$group/$1" -name cgroup.procs -exec cat {} + 2>/dev/null; done; }
is_off() { [ ! -e "/proc/$1" ] && [ -z "$(processes "$2")" ]; }
halt() {                                # its first process, name
    [ ! -e "/proc/$1" ] || kill -9 "$1" # and with it all others of its namespace
    until_true 20 "the host is off" is_off "$1" "$2"
    groups | while read -r group; do find "$group/$2" -depth -type d -exec rmdir {} + 2>/dev/null; done
}
apt_in() { # root, arguments
    chroot "$1" env -u TMPDIR DEBIAN_FRONTEND=noninteractive \
        apt-get -q -y --no-install-recommends "${@:2}" >"$work/log" 2>&1 ||
        fail "apt-get ${*:2}: $(tail -n 20 "$work/log")"
}
install_with() { apt_in "$1" install "${@:2}"; } # root, packages

# Fills a directory with a minimal Debian. build/roots keeps a copy, which serves for a day: its package lists age.
debian_root() { # directory, suite, further packages in the syntax of a Depends field
    local copy
    copy=build/roots/$2-$(cksum <<<"${*:3}" | cut -d ' ' -f 1).tar
    if [ -n "$(find "$copy" -mtime 0 2>/dev/null)" ]; then
        tar -C "$1" --numeric-owner -xf "$copy" || fail "unpack $copy"
        return
    fi

    if [ $# = 2 ]; then
        debootstrap --variant=minbase "$2" "$1" "$mirror" >"$work/log" 2>&1 ||
            fail "debootstrap: $(tail -n 5 "$work/log")"
    else
        debian_root "$1" "$2"
        apt_in "$1" satisfy "${@:3}"
    fi

    apt_in "$1" clean
    mkdir -p build/roots && tar -C "$1" --numeric-owner -cf "$work/root.tar" . &&
        mv "$work/root.tar" "$copy.$$" && mv "$copy.$$" "$copy" || fail "write $copy"
}

# Namespaces, mounts and rights as a container manager gives them to a system: it may change its own network, and nothing of this machine.
cat >"$work/boot" <<'BOOT'
set -e
root=$1 pure=$2
shift 2
mount --bind "$root" "$root"
cd "$root"
mount -t proc proc proc
mount -t sysfs sysfs sys
if [ "$pure" = yes ]; then
    mount -t cgroup2 cgroup2 sys/fs/cgroup
else
    mount -t tmpfs -o mode=755 tmpfs sys/fs/cgroup
    for group in $(cd /sys/fs/cgroup && ls); do
        mkdir "sys/fs/cgroup/$group"
        case $group in
        unified) mount -t cgroup2 cgroup2 "sys/fs/cgroup/$group" ;;
        systemd) mount -t cgroup -o none,name=systemd cgroup "sys/fs/cgroup/$group" ;;
        *) mount -t cgroup -o "$group" cgroup "sys/fs/cgroup/$group" ;;
        esac
    done
fi
mount -o remount,bind,ro sys
mount --bind proc/sys proc/sys
mount --bind proc/sys/net proc/sys/net
mount -o remount,bind,ro proc/sys
mount -t tmpfs tmpfs run
cat /proc/sys/kernel/random/uuid >run/boot_id
mount --bind run/boot_id proc/sys/kernel/random/boot_id
mount -t tmpfs tmpfs tmp
mount -t tmpfs -o mode=755 tmpfs dev
for device in null zero full random urandom tty; do touch dev/$device && mount --bind /dev/$device dev/$device; done
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
hostname "$(cat etc/hostname)"
pivot_root . mnt
umount -l /mnt
exec env -i container=test PATH=/usr/sbin:/usr/bin:/sbin:/bin setpriv --bounding-set=-sys_module,-sys_time,-syslog,-sys_boot "$@"
BOOT

boot() { # root, name, yes: with cgroup v2 alone; program…: sets `first`, the host's first process as this machine numbers it
    local root=$1 name=$2 pure=$3 outer
    shift 3
    (
        if [ "$pure" = yes ] && [ "$v2" != yes ]; then echo /sys/fs/cgroup/unified; else groups; fi >"$work/groups"
        while read -r group; do
            mkdir -p "$group/$name"
            [[ $group != */cpuset ]] || { cat "$group/cpuset.cpus" >"$group/$name/cpuset.cpus" && cat "$group/cpuset.mems" >"$group/$name/cpuset.mems"; }
            echo "$BASHPID" >"$group/$name/cgroup.procs" || exit
        done <"$work/groups"
        exec nsenter --net="/run/netns/$name" unshare --cgroup --mount --uts --ipc --pid --fork --kill-child --propagation private \
            bash "$work/boot" "$root" "$pure" "$@" >"$work/boot.log" 2>&1 </dev/null
    ) &
    outer=$!
    until_true 20 "the host is on" is_on "$outer" "$*"
}
is_on() { first=$(pgrep -P "$1") && [ "$(tr '\0' ' ' <"/proc/$first/cmdline")" = "$2 " ]; }
