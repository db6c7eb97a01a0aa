#!/bin/sh
# Installs keelson @VERSION@ into /usr/local from the unpacked tarball, or removes it. Installing restarts no running process, and
# removing keeps all data.
#   ./install.sh
#   /usr/local/lib/keelson/install.sh --uninstall
set -eu
PATH=$PATH:/usr/sbin:/usr/bin:/sbin:/bin
prefix=/usr/local list=lib/keelson/files glibc_min=@GLIBC@ systemd_min=245
die() { echo "install.sh: $*" >&2 && exit 1; }
is_booted() { [ -d /run/systemd/system ]; }
is_older() { [ "$(printf '%s\n' "$1" "$2" | sort -V | head -n 1)" != "$2" ]; } # version, minimum

check_host() {
    [ "$(uname -m)" = @MACHINE@ ] || die "this tarball is for @MACHINE@, but this host is $(uname -m): use the tarball for it"
    glibc=$(getconf GNU_LIBC_VERSION 2>/dev/null) || die "this host has no glibc: keelson needs $glibc_min or later"
    ! is_older "${glibc#glibc }" "$glibc_min" || die "this host has $glibc: keelson needs $glibc_min or later"
    for program in systemctl systemd-sysusers nsenter gzip; do
        command -v "$program" >/dev/null || die "$program is missing: keelson needs systemd, util-linux and gzip"
    done
    systemd=$(systemctl --version | sed -n '1s/^systemd \([0-9]*\).*/\1/p')
    ! is_older "$systemd" "$systemd_min" || die "this host has systemd $systemd: keelson needs $systemd_min or later"
    [ ! -e /usr/lib/keelson/keelson ] || die "keelson's package is installed in /usr/lib/keelson: upgrade that package instead"
}

remove_files() { # their names on standard input
    while read -r file; do rm -f "$prefix/$file"; done
    for directory in "$prefix/lib/keelson" "$prefix/share/doc/keelson" "$prefix"/lib/systemd/system/keelson-*.d; do
        [ ! -d "$directory" ] || find "$directory" -depth -type d -empty -delete
    done
}

# A running program cannot be overwritten, but it can be replaced. The list's order puts libraries before programs, and an image's
# blobs before its index.
install_files() {
    while read -r file; do
        if [ -L "$file" ]; then
            mkdir -p "$prefix/${file%/*}"
            ln -sfn "$(readlink "$file")" "$prefix/$file.new"
        elif [ -x "$file" ]; then
            install -D -m 755 "$file" "$prefix/$file.new"
        else
            install -D -m 644 "$file" "$prefix/$file.new"
        fi
        mv -fT "$prefix/$file.new" "$prefix/$file"
    done <"$list"
}

# An uninstallation has stopped them.
start_enabled_units() {
    for link in /etc/systemd/system/multi-user.target.wants/keelson-*.service; do
        [ ! -e "$link" ] || systemctl --no-block start "${link##*/}" || true # it may be masked
    done
}

install_all() {
    cd "$(dirname "$0")"
    [ -f "$list" ] || die "$PWD is not an unpacked tarball of keelson: run the install.sh at the tarball's top"
    check_host
    while read -r file; do
        [ -e "$file" ] || die "$file is missing: unpack the tarball again"
    done <"$list"
    obsolete=$(grep -svxFf "$list" "$prefix/$list" || true)
    umask 022
    install_files
    [ -z "$obsolete" ] || echo "$obsolete" | remove_files
    systemd-sysusers "$prefix/lib/sysusers.d/keelson.conf"
    ! is_booted || systemctl daemon-reload
    ! is_booted || start_enabled_units
    echo "keelson @VERSION@ is installed in $prefix"
    [ "$(cat /sys/fs/selinux/enforce 2>/dev/null)" != 1 ] || echo "SELinux is enforcing, and keelson has no policy for it: see keelson doctor"
    if [ -e /var/lib/keelson/cluster.json ]; then
        echo "next: keelson upgrade"
    else
        echo "next: keelson init, or the keelson join command that it has printed on another host"
    fi
}

uninstall() {
    [ -f "$prefix/$list" ] || die "no tarball of keelson is installed in $prefix"
    [ ! -e /var/lib/keelson/data/node/run ] ||
        echo "containers and HAProxy keep running; to remove them, install keelson again and run keelson down" >&2
    ! is_booted || systemctl stop 'keelson-*.service'
    # These two go last, so that an interrupted run can be repeated.
    grep -vxF -e "$list" -e lib/keelson/install.sh "$prefix/$list" | remove_files
    printf '%s\n' lib/keelson/install.sh "$list" | remove_files
    ! is_booted || systemctl daemon-reload
    echo "keelson was removed from $prefix"
    [ ! -e /var/lib/keelson ] || echo "/var/lib/keelson holds this host's cluster data and was not removed"
}

case "$*" in
"") action=install_all ;;
--uninstall) action=uninstall ;;
*) echo "usage: install.sh [--uninstall]" >&2 && exit 2 ;;
esac
[ "$(id -u)" = 0 ] || die "this needs root"
"$action"
