#!/bin/sh
# Prints the container engine that responds: ENGINE if it is set, otherwise docker or podman.
# Exit code 1: none does, and standard error has the reason of each that is installed.
reasons=""
for engine in ${ENGINE:-docker podman}; do
    [ -n "${ENGINE:-}" ] || command -v "$engine" >/dev/null || continue
    reason=$("$engine" ps -q 2>&1) && echo "$engine" && exit 0
    reasons="$reasons$engine does not work: $reason
"
done
printf %s "$reasons" >&2
exit 1
