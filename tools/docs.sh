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

# The flags of every command are listed once, under "Overview". Boilerplate and examples without arguments are dropped.
own_help() { # program, command
    if [ "$2" = shell ]; then
        "$bin/$1" help "$2" | sed '/^Flags:$/,$c Flags: those of all other commands'
        return
    fi
    "$bin/$1" help "$2" | grep -vxF -f <("$bin/$1" --help | sed -n '/^Flags:$/,$p' | tail -n +2 | grep .) | grep -v -- '--help  ' |
        sed -E -e '${/^Flags:$/d}' -e 's/ \[flags\]$//' -e '/^Writes \(-w\): simple json$/d' |
        sed -zE "s/\n[Ee]xamples?:\n  $1 $2\n(\n|$)/\n/; s/\n+$/\n/"
}

# Each command has its own section, so the overview only names them.
overview() { # program
    "$bin/$1" --help | awk '
        /^  [a-z]/ { names = names " " ($1 == "keelson" ? $2 : $1); next }
        names != "" { print " " names; names = "" }
        { print }
        END { if (names != "") print " " names }'
}

# A flag's most frequent line, if it is repeated, moves to a last section. The other sections then only name that flag.
share_flags() {
    awk 'function flag(line) { return match(line, /^  (-., |    )--[a-z0-9-]+/) ? substr(line, 7, RLENGTH - 6) : "" }
        { lines[NR] = $0; name = flag($0) }
        name != "" && ++count[$0] > 1 && count[$0] > count[shared[name]] { shared[name] = $0 }
        END {
            for (i = 1; i <= NR; i++) {
                name = flag(lines[i])
                if (name != "" && shared[name] == lines[i]) {
                    names = names " " name
                    if (!listed[name]++) section = section lines[i] "\n"
                } else if (lines[i] == "Flags:") {
                    title = lines[i] "\n"
                } else {
                    if (lines[i] == "```" && names != "") print "Shared flags:" names
                    if (lines[i] == "```") names = title = ""
                    print title lines[i]
                    title = ""
                }
            }
            printf "\n## Shared flags\n\n```text\n%s```\n", section
        }'
}

commands_page() { # program
    local command
    heading "$1"
    echo "[Shared flags](#shared-flags) are described at its end."
    [ "$1" != rsctl ] || echo 'The formats of `-w` are `simple` and `json`, unless a command lists its own.'
    block Overview overview "$1"
    for command in $("$bin/$1" --help | sed -nE 's/^  (keelson )?([a-z][a-z-]*)( .*)?$/\2/p'); do
        block "$1 $command" own_help "$1" "$command"
    done | share_flags
}

flags_page() {
    local program
    heading "Flags of the components"
    echo "[Configuration](../configuration.md) says where to set them. A name in brackets is an environment variable."
    for program in raftstore apiserver controllers scheduler nodeagent netproxy ingress; do
        block "$program" "$bin/$program" --help
    done | grep -v -- '--help  ' | share_flags
}

# In such a file, a comment after an empty line is a heading, and the indented lines below some patterns are their reason.
# The page only links to the sections whose heading ends with "(not in the manual)".
accepted() { # name of the file
    awk '
        function flush() { if (reason != "" && !omitted && !seen[reason]++) print "- " reason; reason = "" }
        /^ / { sub(/^ +/, ""); reason = reason (reason == "" ? "" : " ") $0; next }
        { flush() }
        /^# / && blank && !(omitted = $0 ~ /\(not in the manual\)$/) { printf "%s### %s\n\n", (headings++ ? "\n" : ""), substr($0, 3) }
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
update docs/reference/kubernetes-flags.md tools/flag_table.py
update docs/compatibility.md compatibility_page
