#!/usr/bin/env bash
# Completion of keelson and rsctl in bash and in zsh: what both offer for the same words, and what a person sees who presses the tabulator. No cluster.
set -uo pipefail
cd "$(dirname "$0")/../../.."
bin=${KEELSON_BIN:-$PWD/build/release/bin}
. tests/support/script.bash
dir=$(mktemp -d)
export LC_ALL=C
at_exit 'rm -rf "$dir"'
command -v zsh >/dev/null || fail "zsh is missing: run make deps"
for shell in bash zsh; do
    for program in keelson rsctl; do "$bin/$program" completion $shell >"$dir/$program.$shell" || fail "$program completion $shell"; done
    cat "$dir"/*.$shell >"$dir/$shell"
    $shell -n "$dir/$shell" || fail "the script for $shell does not parse"
done

# What is offered for lines of words, the last one to be completed: "words -> offers", sorted. NONE stands for an empty word.
cat >"$dir/ask" <<'END'
while read -r line; do
    read_words "$line"
    COMP_CWORD=$((${#COMP_WORDS[@]} - 1)) COMPREPLY=()
    [[ ${COMP_WORDS[COMP_CWORD]} != NONE ]] || COMP_WORDS[COMP_CWORD]=''
    "_${COMP_WORDS[0]}"
    begins=${COMP_WORDS[COMP_CWORD]} # zsh leaves it to its own matching what does not begin with the word
    [[ $begins != = ]] || begins=''
    offered=$(for one in "${COMPREPLY[@]}"; do [[ $one != "$begins"* ]] || printf '%s\n' "$one"; done | sort | tr '\n' ' ')
    printf '%s -> %s\n' "$line" "$offered"
done
END
in_bash() { bash --norc -c 'read_words() { COMP_WORDS=($1); }; complete() { [ "$*" = "-o default -F _$5 $5" ] || echo "complete $*"; }; . "$1"; . "$2"' - "$dir/bash" "$dir/ask"; }
# As zsh's bashcompinit calls it.
in_zsh() {
    zsh -f -c 'autoload -U compinit; compinit -D; . "$1"; read_words() { COMP_WORDS=($(echo $1)); }
        run() { emulate -L sh; setopt kshglob noshglob braceexpand ksharrays; . "$1"; }; run "$2"' - "$dir/zsh" "$dir/ask"
}
offers() { # what is offered, words
    local wanted=$1 i line=
    shift
    for i in "$@"; do line+="${line:+ }${i:-NONE}"; done
    echo "$line" >>"$dir/lines"
    echo "$line -> $wanted${wanted:+ }" >>"$dir/wanted"
}
offers "" rsctl nothing
offers "snapshot" rsctl sn
offers "compact compaction completion" rsctl comp
offers "lease lock" rsctl help l
offers "" rsctl help lock l
offers "save status survey" rsctl snapshot s
offers "restore save status survey verify" rsctl snapshot ""
offers "" rsctl snapshot save f
offers "add list promote remove update" rsctl member ""
offers "promote" rsctl -w json member p
offers "grant keep-alive list revoke timetolive" rsctl lease ""
offers "hashkv health" rsctl endpoint h
offers "perf" rsctl check ""
offers "bash zsh" rsctl completion ""
offers "" rsctl get k
offers "--limit" rsctl get --lim
offers "" rsctl put --lim
offers "--lease" rsctl -w json put --l
offers "--listen" rsctl elect --li
offers "--prefix" rsctl check perf --pre
offers "--all-namespaces" rsctl get -k pods --all
offers "--cacert --cert --command-timeout" rsctl --c
offers "fields json simple table" rsctl get -w ""
offers "fields json lines simple" rsctl watch --write-out ""
offers "json" rsctl get --write-out = j
offers "fields json simple table" rsctl get --write-out =
offers "--write-out=json" rsctl get --write-out=j
offers "ASCEND DESCEND" rsctl get a --order ""
offers "CREATE" rsctl get a --sort-by C
offers "podcertificaterequests poddisruptionbudgets pods podtemplates" rsctl get -k po
offers "serviceaccounts servicecidrs services" rsctl history --kind serv
offers "l m s xl" rsctl check perf --load ""
offers "" rsctl --cert sn
offers "snapshot" rsctl --cert get sn # a flag's value is no command
offers "snapshot" rsctl --hex sn
offers "join" keelson jo
offers "list remove" keelson master ""
offers "drain" keelson node d
offers "list restore save verify" keelson snapshot ""
offers "etcd kube-apiserver" keelson envtest ""
offers "apiserver" keelson logs a
offers "keeper" keelson logs -n 5 k
offers "master master-1 master-2 master-3" keelson stop m
offers "" keelson up u
offers "1 3 5" keelson up --masters ""
offers "json" keelson status -o ""
offers "start status stop" keelson help st
# Every command's flags are those of its help.
commands() { # program
    "$bin/$1" help | sed -nE "s/^  (keelson )?([a-z-]+)( .*)?$/\2/p"
}
for program in keelson rsctl; do
    [ "$(commands $program | wc -l)" -gt 20 ] || fail "$program help names no commands"
    for c in $(commands $program); do
        offers "$({ echo --help; "$bin/$program" help "$c" | grep -oE '^ +(-., )?--[a-z0-9-]+' | grep -oE -- '--[a-z0-9-]+'; } | sort -u | tr '\n' ' ' | sed 's/ $//')" $program "$c" --
    done
done
for shell in bash zsh; do
    in_$shell <"$dir/lines" >"$dir/offered" 2>&1
    cmp -s "$dir/wanted" "$dir/offered" || fail "$shell: $(diff "$dir/wanted" "$dir/offered")"
done
ok "$(wc -l <"$dir/lines") lines are completed alike in bash and in zsh"

# A real bash and a real zsh on a terminal: what stands on the line after the tabulator.
cat >"$dir/type.zsh" <<'END'
zmodload zsh/zpty
typed=$1 wanted=$2 start=$3
zpty -e shell "$start" # with echo: readline shows nothing without
print() { builtin print -r -- "$@" }
seen=''
read_until() { # text
    local piece limit=$((SECONDS + 10))
    while [[ $seen != *$1* && $SECONDS -lt $limit ]]; do
        if zpty -rt shell piece; then seen+=$piece; else zselect -t 5; fi
    done
    [[ $seen == *$1* ]]
}
zmodload zsh/zselect
read_until 'ready>' || { print "no prompt: $seen"; exit 1 }
seen=''
zpty -wn shell "$typed"$'\t'
read_until "$wanted" || { print "saw: $seen"; exit 1 }
zpty -d shell
END
cat >"$dir/zshrc" <<END
PS1='ready>'; unset RPS1
autoload -U compinit; compinit -D
. "$dir/zsh"
END
cat >"$dir/bashrc" <<END
PS1='ready>'
. "$dir/bash"
END
mkdir "$dir/home" "$dir/installed" "$dir/functions" && cp "$dir/zshrc" "$dir/home/.zshrc" && for program in keelson rsctl; do cp "$dir/$program.zsh" "$dir/functions/_$program"; done
sed "s|^autoload|fpath=($dir/functions \$fpath); &|; \$d" "$dir/zshrc" >"$dir/installed/.zshrc" # where the system has its functions
export PATH=$bin:$PATH
for shell in "env TERM=dumb ZDOTDIR=$dir/home zsh -d -i" "env TERM=dumb ZDOTDIR=$dir/installed zsh -d -i" "env TERM=dumb HOME=$dir/home bash --rcfile $dir/bashrc -i"; do
    zsh -f "$dir/type.zsh" "rsctl sn" "rsctl snapshot " "$shell" || fail "a command, in $shell"
    zsh -f "$dir/type.zsh" "rsctl snapshot ver" "rsctl snapshot verify " "$shell" || fail "a word of it, in $shell"
    zsh -f "$dir/type.zsh" "rsctl get --count" "rsctl get --count-only " "$shell" || fail "a flag, in $shell"
    zsh -f "$dir/type.zsh" "keelson kubec" "keelson kubeconfig " "$shell" || fail "a command of keelson, in $shell"
    zsh -f "$dir/type.zsh" "rsctl get -k deploy" "rsctl get -k deployments " "$shell" || fail "a kind, in $shell"
    touch "$dir/backup-of-today"
    zsh -f "$dir/type.zsh" "rsctl snapshot save $dir/back" "rsctl snapshot save $dir/backup-of-today " "$shell" || fail "a file, in $shell"
done
ok "the tabulator works in both shells"
