#!/usr/bin/env bash
# Generates the command reference from the programs' help, and the lists in docs/compatibility.md from the tables that the tests use.
#   tools/docs.sh            rewrites the pages
#   tools/docs.sh --check    fails if a page is out of date
set -euo pipefail
cd "$(dirname "$0")/.."
bin=${KEELSON_BIN:-build/release/bin}
[ "$*" = "" ] || [ "$*" = --check ] || { echo "usage: tools/docs.sh [--check]" >&2 && exit 2; }
check=${1:-}

heading() { printf '# %s\n\nThis page is generated from the help texts.\n' "$1"; }
block() { # title, command…
    printf '\n## %s\n\n```text\n' "$1"
    "${@:2}" | cat -s
    echo '```'
}

# The flags of every command are listed once, under "Overview".
own_help() { # program, command
    "$bin/$1" help "$2" | grep -vxF -f <("$bin/$1" --help | sed -n '/^Flags:$/,$p' | tail -n +2 | grep .) | grep -v -- '--help  ' |
        sed -e '${/^Flags:$/d}' | sed -e '${/^$/d}'
}

commands_page() { # program
    local command
    heading "$1"
    block Overview "$bin/$1" --help
    for command in $("$bin/$1" --help | sed -nE 's/^  (keelson )?([a-z][a-z-]*)( .*)?$/\2/p'); do
        block "$1 $command" own_help "$1" "$command"
    done
}

flags_page() {
    local program
    heading "Flags of the components"
    echo "[Configuration](../configuration.md) says where to set them. A name in brackets is an environment variable."
    for program in raftstore apiserver controllers scheduler nodeagent netproxy ingress; do block "$program" "$bin/$program" --help; done
}

# In such a file, a comment after an empty line is a heading, and the indented lines below some patterns are their reason.
accepted() { # name of the file
    awk 'function flush() { if (reason != "" && !seen[reason]++) print "- " reason; reason = "" }
        /^ / { sub(/^ +/, ""); reason = reason (reason == "" ? "" : " ") $0; next }
        { flush() }
        /^# / && blank { printf "%s### %s\n\n", (headings++ ? "\n" : ""), substr($0, 3) }
        { blank = $0 == "" }
        END { flush() }' "tests/differential/$1.txt"
}

unsupported_fields() {
    local rows
    rows=$(sed -n '/^static const struct row rows\[\] = {$/,/^};$/p' apiserver/verbs/admission/unsupported_fields.c | tr -s ' \n' ' ' | sed 's/" "//g' |
        grep -oP '\{(&kind_\w+|NULL), "[^"]*", \w+, "[^"]*"\}')
    printf '| kind | field | effect |\n|---|---|---|\n'
    sed -E 's/^\{NULL, "/{\&kind_pod, "spec./; s/^\{&kind_(\w+), "([^"]*)", \w+, "(.*)"\}$/| \1 | `\2` | \3 |/; s/``/the whole object/' <<<"$rows"
}

compatibility_page() {
    local line generated=""
    while IFS= read -r line; do
        [ "$line" != "<!-- end -->" ] || generated=""
        [ -n "$generated" ] || printf '%s\n' "$line"
        [[ $line =~ ^'<!-- generated: '([a-z_-]+)' -->'$ ]] || continue
        generated=${BASH_REMATCH[1]}
        if [ "$generated" = unsupported-fields ]; then unsupported_fields; else accepted "$generated"; fi
    done <docs/compatibility.md
}

page=$(mktemp)
trap 'rm -f "$page"' EXIT
update() { # file, command that prints it…
    "${@:2}" >"$page"
    if [ -z "$check" ]; then
        cat "$page" >"$1"
    elif ! diff -u "$1" "$page"; then
        echo "$1 is out of date: run tools/docs.sh" >&2
        exit 1
    fi
}
update docs/reference/keelson.md commands_page keelson
update docs/reference/rsctl.md commands_page rsctl
update docs/reference/flags.md flags_page
update docs/compatibility.md compatibility_page
