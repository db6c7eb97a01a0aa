#!/usr/bin/env bash
# Builds the programs of the released version from the history, once, into the user's cache, and prints their directory.
# A shallow clone fetches the history first.
#   tests/released/build.sh [COMMIT]    by default the first release
set -uo pipefail
commit=${1:-eeaf75a}
programs=(raftstore apiserver controllers scheduler nodeagent netproxy rsctl keelson)
cd "$(dirname "$0")/../.." || exit 1
git cat-file -e "$commit^{commit}" 2>/dev/null || git fetch -q --unshallow >&2
full=$(git rev-parse -q --verify "$commit^{commit}" 2>/dev/null) || {
    echo "the history does not have the released commit $commit" >&2
    exit 1
}
[[ $full == eeaf75a* ]] || programs+=(ingress)
cache=$(tools/deps_clients.sh folder)
old=$cache/released-$full
mkdir -p "$cache" && exec 8>"$old.lock" && flock 8 || exit 1 # another one may be at it
missing=()
for program in "${programs[@]}"; do [ -x "$old/$program" ] || missing+=("$program"); done
if [ "${#missing[@]}" != 0 ]; then
    tree=$(mktemp -d "$cache/build-XXXXXX") || exit 1
    trap 'rm -rf "$tree"' EXIT
    trap 'exit 130' INT TERM
    mkdir -p "$old" "$tree/source"
    # Debian's compiler built the releases. They rely on {0} zeroing a whole union, which ended with gcc 15.
    git archive "$full" | tar -x -C "$tree/source" &&
        make -C "$tree/source" -j"$(nproc)" CC=/usr/bin/gcc WARN=-w "${missing[@]/#/build/release/bin/}" >"$tree/log" 2>&1 8>&- &&
        (cd "$tree/source/build/release/bin" && mv "${missing[@]}" "$old/")
    [ -x "$old/${missing[-1]}" ] || {
        tail -n 20 "$tree/log" >&2
        echo "the programs of $commit cannot be built" >&2
        exit 1
    }
fi
echo "$old"
