#!/usr/bin/env bash
# Runs make, and prints its progress in place of a line for each file: a line for each tenth, or one changing line on a
# terminal. Other output and the exit code pass through.
#   tools/progress.sh make -j2 runnable
set -uo pipefail
[ $# -gt 0 ] || { echo "usage: tools/progress.sh make ARGUMENT..." >&2 && exit 2; }
total=$("$@" --dry-run | grep -cE '^echo "  (CC|CXX|LD) ')
[ "$total" -gt 0 ] || exec "$@"

show() {
    local line begun=0 tenth=-1
    while IFS= read -r line; do
        [[ $line =~ ^\ \ (CC|CXX|LD)\  ]] || { printf '%s\n' "$line" && continue; }
        begun=$((begun + 1))
        line="building: file $begun of $total, $SECONDS s"
        if [ -t 1 ] && [ "$begun" -lt "$total" ]; then
            printf '%s\r' "$line"
        elif [ $((10 * begun / total)) -gt "$tenth" ]; then
            tenth=$((10 * begun / total))
            echo "$line"
        fi
    done
}

"$@" | show
