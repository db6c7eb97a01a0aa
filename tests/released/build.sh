#!/usr/bin/env bash
# Builds the programs of the released version from the history, once, into the user's cache, and prints their directory.
# A shallow clone fetches the history first.
#   tests/released/build.sh [COMMIT]            by default the first release
#   tests/released/build.sh COMMIT PROGRAM      one further program, such as ingress, in a directory of its own
set -uo pipefail
commit=${1:-eeaf75a}
programs=(raftstore apiserver controllers scheduler nodeagent netproxy rsctl keelson)
[ -z "${2:-}" ] || programs=("$2")
cd "$(dirname "$0")/../.." || exit 1
git cat-file -e "$commit^{commit}" 2>/dev/null || git fetch -q --unshallow >&2
full=$(git rev-parse -q --verify "$commit^{commit}" 2>/dev/null) || {
    echo "the history does not have the released commit $commit" >&2
    exit 1
}
cache=${XDG_CACHE_HOME:-$HOME/.cache}/keelson old=$cache/released-$full${2:+-$2}
mkdir -p "$cache" && exec 8>"$old.lock" && flock 8 || exit 1 # another one may be at it
if [ ! -x "$old/${programs[-1]}" ]; then
    tree=$(mktemp -d "$cache/build-XXXXXX") || exit 1
    trap 'rm -rf "$tree"' EXIT
    trap 'exit 130' INT TERM
    mkdir -p "$old" "$tree/source"
    git archive "$full" | tar -x -C "$tree/source" && make -C "$tree/source" -j"$(nproc)" WARN=-w "${programs[@]/#/build/release/bin/}" >"$tree/log" 2>&1 8>&- &&
        (cd "$tree/source/build/release/bin" && cp "${programs[@]}" "$old/") # keelson last
    [ -x "$old/${programs[-1]}" ] || {
        tail -n 20 "$tree/log" >&2
        echo "the programs of $commit cannot be built" >&2
        exit 1
    }
fi
echo "$old"
