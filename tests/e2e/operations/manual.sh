#!/usr/bin/env bash
# The manual: each program's page renders without a warning and has every command and flag that the program takes, and each command's
# help has an example, of flags that it takes. Generated pages are current, and links resolve. No cluster.
set -uo pipefail
cd "$(dirname "$0")/../../.." || exit 1
bin=${KEELSON_BIN:-$PWD/build/release/bin}
. tests/support/script.bash
command -v man >/dev/null || fail "man is missing: run make deps"
export LC_ALL=C.UTF-8 MANWIDTH=1000
dir=$(mktemp -d)
at_exit 'rm -rf "$dir"'

page() { # file: what a person reads
    man --warnings -l "$1" >"$dir/page" 2>"$dir/said" && [ ! -s "$dir/said" ] || fail "$1: $(cat "$dir/said")"
}
has() { # words…: each stands in the part of the page that is looked at, as a word of its own
    local word
    for word in "$@"; do grep -qE -- "(^|[ |])$word( |\$)" "$dir/part" || fail "the page does not have $word: $(head -n 5 "$dir/part")"; done
}
part() { # a command, to the next one, and the options of all
    awk -v name="$1" '/^[A-Z]/ {on = /^OPTIONS/} /^(   |       )[^ -]/ {on = $1 " " $2 == name} on' "$dir/page" >"$dir/part"
}
flags_in() { grep -oE -- '(^| |\[)--[a-z0-9-]+' | grep -oE -- '--[a-z0-9-]+' | sort -u; } # text on standard input
table() { sed -n '/^Flags:$/,$s/^ *\(-., \)\?\(--[a-z0-9-]*\).*/\2/p' | sort -u; }        # of flags, in help

commands() { # program: those of its table, as completion gets them
    "$bin/$1" completion bash >"$dir/completion"
    bash --norc -c '. "$1"; COMP_WORDS=("$2" "") COMP_CWORD=1; "_$2"; echo "${COMPREPLY[@]}"' - "$dir/completion" "$1" | tr ' ' '\n' | grep -vx help
}

count=0
for program in raftstore apiserver controllers scheduler nodeagent netproxy ingress; do
    page "$bin/../man/man8/keelson-$program.8"
    mapfile -t flags < <("$bin/$program" --help | table)
    [ "${#flags[@]}" -gt 5 ] || fail "$program --help has no flags"
    cp "$dir/page" "$dir/part"
    has "${flags[@]}"
    count=$((count + ${#flags[@]}))
done
for program in keelson rsctl; do
    page "$bin/../man/man1/$program.1"
    for command in $(commands $program); do
        help=$("$bin/$program" help "$command") || fail "$program help $command"
        cmp -s <("$bin/$program" "$command" --help) - <<<"$help" || fail "$program $command --help says something else"
        mapfile -t flags < <(table <<<"$help")
        part "$program $command"
        has "$program $command" "${flags[@]/#--help/$program}" # which goes without saying
        count=$((count + ${#flags[@]} + 1))
        example=$(sed -n '/^[Ee]xamples\?:$/,/^$/s/^  //p' <<<"$help")
        grep -qE "(^|[ |(])$program $command( |\)|\$)" <<<"$example" || fail "$program help $command has no example"
        [[ $command =~ ^(envtest|lock)$ ]] && continue # the rest is another program's
        unknown=$({
            echo "$example"
            grep -i '^usage: ' <<<"$help"
        } | flags_in | comm -23 - <(printf '%s\n' "${flags[@]}" | sort -u))
        [ -z "$unknown" ] || fail "$program $command does not take $unknown, and its help says so"
    done
done
[ "$count" -gt 300 ] || fail "only $count commands and flags were looked for"
echo "the manual has all $count commands and flags"

KEELSON_BIN=$bin tools/docs.sh --check || fail "a generated page is out of date"

anchors() { sed -n '/^```/,/^```/!s/^#\+ //p' "$1" | tr 'A-Z ' 'a-z-' | tr -cd 'a-z0-9_\n-'; } # page
for file in *.md $(find docs jepsen tests -name '*.md'); do
    while IFS='#' read -r target anchor; do
        if [ -n "$target" ]; then target=$(dirname "$file")/$target; else target=$file; fi
        [ -e "$target" ] || fail "$file links to $target, which does not exist"
        [ -z "$anchor" ] || grep -qxF -- "$anchor" <(anchors "$target") || fail "$file links to $target#$anchor, which has no such heading"
    done < <(grep -oP '\]\(\K(?!https?:)[^) ]+(?=\))' "$file")
done
for page in $(git grep -ohE '\bdocs/[a-z/-]+\.md' -- . ':!*.md' | sort -u); do [ -e "$page" ] || fail "a comment or message names $page, which does not exist"; done
! grep -nE '\b[a-z_0-9]+\.[ch]\b' README.md docs/*.md || fail "a users' page names a source file"
