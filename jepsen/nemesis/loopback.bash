# Cuts links of a loopback cluster through faults/cuts.c, which describes the files. Sourced by links.bash.
# A file has the name of the nft table that it stands for.

as_master() { # member, command…: its connections are cut like that member's
    local name ports=''
    for name in "${members[@]}"; do ports+=,${api_port[$name]}; done
    LD_LIBRARY_PATH=$faults LD_PRELOAD=cuts.so NEMESIS_PORTS=${ports#,} NEMESIS_MEMBER=${1#master-} \
        NEMESIS_CUTS=$loopback/cuts "${@:2}" 9>&-
}

# Succeeds if every process reports the cuts that the files list. Otherwise $lagging is one that does not.
cuts_in_force() {
    local bits=0 sender receiver file pid ticks fields thread name
    while read -r sender receiver; do
        bits=$((bits | 1 << (sender * 6 + receiver)))
    done < <(cat "$loopback"/cuts/* 2>/dev/null)
    printf -v bits %x $bits

    for file in "${loopback%/*}"/master-?.{raftstore,apiserver,controllers,scheduler}; do
        { read -r pid ticks <"$file" && read -ra fields <"/proc/$pid/stat"; } 2>/dev/null || continue
        # A frozen process follows when it resumes.
        [[ ${fields[21]} == "$ticks" && ${fields[2]} != [TZX] ]] || continue
        for thread in "/proc/$pid"/task/*/comm; do
            read -r name 2>/dev/null <"$thread" && [ "$name" = "cuts-$bits" ] && continue 2
        done
        lagging=${file##*/}
        [ $bits = 0 ] && ! grep -qs /cuts.so "/proc/$pid/maps" || return 1
    done
}
await_cuts() {
    local deadline=$((SECONDS + 20))
    until cuts_in_force; do
        [ $SECONDS -lt $deadline ] || return 1
        pause 0.02
    done
}

cuts_set() { # table, "SENDER RECEIVER"…; replaces all cuts of that table at once
    local file=$loopback/cuts/$1 new=$loopback/cuts/.$1 pairs=("${@:2}") lagging
    undo undo_table "${members[0]}" "$1"
    printf '%s\n' "${pairs[@]//master-/}" >"$new" &&
        guarded "${members[0]}" "$1" "rm -f $(quoted "$file")" mv "$new" "$file" || die 1 "cannot write $file"
    await_cuts || cannot "the process $lagging has not applied the cuts within 20 s"
}
cuts_remove() { # table
    local lagging
    rm -f "$loopback/cuts/$1" && disarm "${members[0]}" "$1" || return 1
    await_cuts || echo "$fault: the process $lagging has not confirmed the healing" >&2
}
