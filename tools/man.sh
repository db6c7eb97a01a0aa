#!/usr/bin/env bash
# Writes the manual page of a program from what it says of itself: --help, and "PROGRAM help COMMAND" for each command.
#   tools/man.sh PROGRAM PAGE SECTION
set -euo pipefail
[ $# = 3 ] || {
    echo "usage: tools/man.sh PROGRAM PAGE SECTION" >&2
    exit 2
}
. "$(dirname "$0")/target.bash"
$emulator "$1" --help | awk -v program="$emulator $1" -v page="$2" -v section="$3" '
    function plain(text) { gsub(/\\/, "\\e", text); gsub(/-/, "\\-", text); sub(/^ +/, "", text); return "\\&" text "\n" }
    function bold(text) { sub(/\n$/, "", text); return "\\fB" text "\\fR\n" }
    function row(line,   at) { # "  --flag TEXT     what it does"
        sub(/^ +/, "", line)
        at = match(line, /  +[^ ]/)
        return ".TP\n" (at > 0 ? bold(plain(substr(line, 1, at - 1))) plain(substr(line, at)) : bold(plain(line)))
    }
    # What it takes and does, its flags beside those of the program, its examples.
    function command(verb,   ask, line, part, text, flags, examples) {
        ask = program " help " verb
        while ((ask | getline line) > 0) {
            if (sub(/^[Uu]sage: /, "", line)) { sub(/ \[flags\]$/, "", line); text = ".TP\n" bold(plain(line)) }
            else if (line ~ /^([Ee]xamples?|Flags):$/) part = tolower(line)
            else if (part == "flags:") flags = flags (line in common || line ~ /--help  / ? "" : row(line))
            else if (part != "" && line != "") examples = examples plain(line)
            else if (line != "") text = text plain(line) ".br\n"
        }
        if (close(ask) != 0 || examples == "") { print "man.sh: " ask ": the help text has no example" >"/dev/stderr"; exit 1 }
        return text ".RS\n" flags ".PP\nFor example:\n.PP\n.nf\n" examples ".fi\n.RE\n"
    }
    { lines[NR] = $0 }
    /^Flags:$/ { options = NR }
    options { common[$0] }
    END {
        sub(/^[a-z]+: /, "", lines[1])
        printf ".TH %s %s \"\" keelson\n.SH NAME\n%s \\- %s", toupper(page), section, page, plain(lines[1])
        for (i = 2; i < (options ? options : NR + 1); i++) {
            if (sub(/^usage: /, "", lines[i])) printf ".SH SYNOPSIS\n%s", plain(lines[i])
            if (lines[i] ~ /^(Commands;|[A-Z]).*:$/ && !commands++) print ".SH COMMANDS"
            if (lines[i] ~ /^[A-Z][^;]*:$/) { sub(/:$/, "", lines[i]); printf ".SS %s", plain(lines[i]) }
            if (match(lines[i], /^  (keelson )?[a-z-]+/)) { verb = substr(lines[i], 1, RLENGTH); sub(/.* /, "", verb); printf "%s", command(verb) }
        }
        if (options) print ".SH OPTIONS"
        for (i = options + 1; options && i <= NR; i++) printf "%s", row(lines[i])
    }'
