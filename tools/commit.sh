#!/usr/bin/env bash
# Prints the commit of these sources, or "unknown". `git archive` writes it into this file (.gitattributes).
# shellcheck disable=SC2016 # it is git's placeholder
commit='$Format:%H$'
cd "$(dirname "$0")/.." || exit
[[ $commit != \$* ]] || { [ -e .git ] && commit=$(git rev-parse HEAD 2>/dev/null); } || commit=unknown
echo "${commit:0:12}"
