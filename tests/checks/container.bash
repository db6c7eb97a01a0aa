# Gives the tests in a privileged container what a machine has. Sourced by tests/run.
scratch=""

# A container's /dev has only the loop devices that existed at its start. The new nodes stay, for other runs.
make_loop_nodes() {
    local number partitions
    [ "$(findmnt -no FSTYPE /dev | tail -n 1)" != devtmpfs ] || return 0
    partitions=$(cat /sys/module/loop/parameters/max_part 2>/dev/null)
    for number in {0..255}; do
        [ -e "/dev/loop$number" ] || mknod -m 660 "/dev/loop$number" b 7 $((number * (partitions + 1)))
    done
}

# Tests mount overlays, whose upper directory cannot be on overlayfs.
mount_scratch_disk() {
    local directory=${TMPDIR:-/tmp} image
    [ "$(stat -f -c %T "$directory")" = overlayfs ] || return 0
    scratch=$(mktemp -d "$directory/keelson-XXXXXX") && image=$(mktemp -p "$directory") || exit
    truncate -s 32G "$image" && mkfs.ext4 -q -m 0 "$image" && mount -o loop,noinit_itable,discard "$image" "$scratch"
    rm "$image"
    if mountpoint -q "$scratch"; then
        chmod 1777 "$scratch" && export TMPDIR=$scratch
    else
        echo "warning: $directory is on overlayfs, so tests that mount overlays will fail: set TMPDIR" >&2
    fi
}

prepare_container() { ! has_full_privileges || { make_loop_nodes && mount_scratch_disk; }; }

restore_container() {
    [ -z "$scratch" ] || {
        umount -ql "$scratch"
        rmdir "$scratch"
    }
}
