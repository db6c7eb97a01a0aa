#!/usr/bin/env bash
# The part of tools/deps.sh that needs root: updates apt's indices and installs packages. No service is started or enabled.
#   deps_apt.sh [PACKAGE...]
#
# On Debian 12, three libraries and kubectl come from newer suites of the machine's own mirror. They are pinned by name, so apt takes
# nothing else from there.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. /etc/os-release
sources=/etc/apt/sources.list.d/keelson.sources policy=/usr/sbin/policy-rc.d

update() { # an unrelated repository that fails must not stop us; a missing package is reported by the installation
    apt-get -q -o APT::Get::List-Cleanup=0 update || echo "deps: apt-get update failed for some repositories; continuing" >&2
}

add_suites() {
    local uri suite suites=""
    rm -f "$sources" # an earlier release may have written another vendor's repository there
    update
    uri=$("$here/debian_mirror.sh") || { echo "deps: apt has no Debian mirror for $VERSION_CODENAME: add one to its sources" >&2 && exit 1; }
    # apt refuses a suite that is listed twice with different keys, and Debian's cloud images list the backports.
    for suite in bookworm-backports trixie; do
        [ -n "$(
            apt-get indextargets 'Identifier: Packages' 'Origin: Debian' "Codename: $suite" 'Component: main'
            apt-get indextargets 'Identifier: Packages' 'Origin: Debian Backports' "Codename: $suite" 'Component: main'
        )" ] || suites+=" $suite"
    done
    cat >/etc/apt/preferences.d/keelson <<PINS
Package: *
Pin: release n=trixie
Pin-Priority: 50

Package: libyyjson0 libyyjson-dev libllhttp* kubernetes-client
Pin: release n=trixie
Pin-Priority: 900

Package: libraft-dev libraft0
Pin: release n=bookworm-backports
Pin-Priority: 900
PINS
    [ -z "$suites" ] || cat >"$sources" <<SOURCES
Types: deb
URIs: $uri
Suites:$suites
Components: main
Signed-By: /usr/share/keyrings/debian-archive-keyring.gpg
SOURCES
}

enabled() { # the links that make systemd or SysV init start something
    find /etc/systemd/system /etc/rc[S2-5].d -type l \( -path '*.wants/*' -o -path '*.requires/*' -o -name 'S[0-9][0-9]*' \) 2>/dev/null | sort || true
}

# Debian's packages enable their services whatever policy-rc.d says.
disable_new() {
    local link
    while read -r link; do
        if [[ $link == /etc/systemd/* ]]; then rm -f "$link"; else mv "$link" "${link%/*}/K${link##*/S}"; fi
    done < <(comm -13 <(echo "$before") <(enabled))
    [ ! -d /run/systemd/system ] || systemctl daemon-reload
}

[ "$VERSION_ID" = 13 ] || add_suites
update
[ $# -gt 0 ] || exit 0

before=$(enabled)
saved=$(mktemp -d "$policy.keelson-XXXXXX")
finish() {
    rm -f "$policy"
    find "$saved" -mindepth 1 -exec mv {} "$policy" \;
    rmdir "$saved"
    disable_new
}
[ ! -e "$policy" ] && [ ! -L "$policy" ] || mv "$policy" "$saved/"
trap finish EXIT
trap 'exit 130' INT TERM HUP
printf '#!/bin/sh\n# Written by keelson'\''s tools/deps_apt.sh for the duration of one installation.\nexit 101\n' >"$policy"
chmod 755 "$policy"
DEBIAN_FRONTEND=noninteractive apt-get -q -y --no-install-recommends -o DPkg::Lock::Timeout=600 install "$@"
