#!/usr/bin/env bash
# Prints the Debian mirror that apt uses for this machine's release. Exit code 1: apt has no index of that release.
#   debian_mirror.sh         as apt's sources name it, which may be a list of mirrors (mirror+file:...)
#   debian_mirror.sh url     as one URL, for debootstrap
set -euo pipefail
. /etc/os-release
# Other vendors' repositories have the same path and code name. Only the signed Release file identifies Debian's.
# shellcheck disable=SC2016 # apt expands the field
uri=$(apt-get indextargets --format '$(REPO_URI)' 'Identifier: Packages' 'Origin: Debian' 'Label: Debian' \
    "Codename: $VERSION_CODENAME" 'Component: main' | sed -n '1s,/$,,p')
if [ "${1:-}" = url ] && [[ $uri == mirror+file:* ]]; then
    uri=$(awk '/^[a-z]/ {print $1; exit}' "${uri#mirror+file:}")
fi
[ -n "$uri" ] && echo "$uri"
