#!/usr/bin/env bash
# Formats all files that are not in tools/older_files.txt, as tools/lint.sh expects them.
#   tools/format.sh [FILE...]
set -euo pipefail
cd "$(dirname "$0")/.."
cache=$(tools/deps_clients.sh folder)
new=$(git ls-files -co --exclude-standard -- "$@" | grep -vxFf <(cat tools/older_files.txt && git ls-files -d)) || exit 0
format() { { grep -E "$1" <<<"$new" || true; } | xargs -r "${@:2}"; } # pattern of names, command…
format '\.(c|cc|h)$' clang-format-22 -i
format '\.m?js$' "$cache/node/node_modules/.bin/biome" format --write
format '\.lua$' node tools/format_lua.mjs "$cache/node" --write
format '\.py$' black --quiet --line-length 120
format '\.go$' "$cache/go/goroot/bin/gofmt" -w
{
    grep '\.bash$' <<<"$new" || true
    grep -E '^(tests|tools|jepsen)/' <<<"$new" | xargs -r grep -lE '^#!.*\b(ba)?sh$' || true
} | sort -u | xargs -r shfmt -ln bash -i 4 -w
