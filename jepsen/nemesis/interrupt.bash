# Kills or partitions in the middle of a membership change or a snapshot transfer. Sourced by the script membership.
# These moments last milliseconds, so nft rules prolong them until the fault is in place. A fault that misses its moment exits with 4.
. "$nemesis/links.bash"
table=keelson_nemesis_interrupt
absent_port=27584 # of a learner that is added but never started

debug_state() { inside "$1" curl -fs --noproxy '*' --max-time 2 "http://${http[$1]}/debug/state"; }
state_field() { [[ $(debug_state "$1") =~ \ $2\ ([0-9]+) ]] && echo "${BASH_REMATCH[1]}"; } # member, name
eventually() {                                                                              # seconds, command…
    local deadline=$((SECONDS + $1))
    until "${@:2}"; do
        [ $SECONDS -lt $deadline ] || return 1
        pause
    done
}
cut_off() { # member…: from the other members
    local name other
    for name in "$@"; do
        for other in "${members[@]}"; do
            [[ " $* " != *" $other "* ]] || continue
            link_cut "$name" "$other" "$name"
            link_cut "$other" "$name" "$name"
        done
    done
    links_apply $table '' "$*"
}
kill_members() { # member…
    local name
    for name in "$@"; do undo undo_run "$name"; done
    at_once member_kill "$@" || exit
}
# Healing first waits until the interrupted change is committed or overwritten.
is_settled() {
    local name
    for name in "${members[@]}"; do
        [ "$name" = "${1:-}" ] || rs_endpoints=$(endpoints "$name") rs --command-timeout 2s put nemesis/settled yes >/dev/null 2>&1 || return 1
    done
}
undo_pending() { eventually 60 is_settled "$@"; } # a member that may have been removed

# --- a membership change ---

undo_absent() { # peer address
    local id
    id=$(id_at "$1") && { [ -z "$id" ] || rs --command-timeout 20s member remove "$id" >/dev/null; }
}
newest_members() { debug_state "$1" | awk '$1 == "peer" { print $2 }'; }
has_changed() { # member, its earlier newest_members
    local now
    now=$(newest_members "$1") && [ "$now" != "$2" ]
}
# The leader is cut off with a minority, so a change that then appears in its configuration cannot be committed.
interrupt_change() { # add or remove
    local side request before client hit name removed=''
    side=("${followers[@]:0:$(minority_size)-1}" "$lead") # the leader is last, because it steps down soon after its cut
    if [ "$1" = add ]; then
        request=(add nemesis-absent --learner --peer-urls "$(host_port "$lead" $absent_port)")
        undo undo_absent "${request[-1]}"
    else
        removed=${followers[-1]}
        request=(remove --force "$(id_of "$removed")")
        [ -n "${request[-1]}" ] || cannot "$removed is not a member now"
        undo undo_remove "$removed" "${request[-1]}"
    fi
    undo undo_pending "$removed"
    before=$(newest_members "$lead") || cannot "$lead does not respond"
    cut_off "${side[@]}"
    "$bin/rsctl" --endpoints "$(endpoints "$lead")" "${rsctl_flags[@]}" --command-timeout 3s member "${request[@]}" >/dev/null 2>&1 9>&- &
    client=$!
    eventually 3 has_changed "$lead" "$before"
    hit=$?
    kill $client 2>/dev/null
    ! wait $client || cannot "the change was acknowledged in spite of the partition"
    [ $hit = 0 ] || cannot "$lead did not begin the change while it still led"
    if [ "$by" = kill ]; then
        kill_members "${victims[@]}"
        for name in "${side[@]}"; do undo_table "$name" $table || die 1 "cannot remove the rules on $name"; done
    else
        victims=("${side[@]}")
        links_verify
    fi
    say "$variant: $by of ${victims[*]} while $lead had an uncommitted change"
}

# --- a snapshot transfer ---

undo_filler() { # without a compaction, every later snapshot would contain the values
    local revision said
    revision=$(rs --command-timeout 20s del nemesis/filler/ --prefix -w json | jq -r .header.revision) || return 1
    said=$(rs --command-timeout 20s compact "$revision" 2>&1) || [[ $said == *compacted* ]]
}
fill() { # name, number of values with 48 KiB of entropy each
    head -c $(($2 * 49152)) /dev/urandom | base64 -w 65536 | awk -v name="$1" '{ print "put nemesis/filler/" name NR, $0 }' |
        rs_endpoints=$(endpoints "$lead") rs shell >/dev/null
}
has_compacted() { (($(state_field "$lead" first || echo 0) > $1)) || { fill more 1 && false; }; } # index
received() { on "$1" find "${data[$1]}" -name snapshot.incoming -size +0 -newer "$state/$instance.active" -printf '%s\n' | grep .; }
# The receiver accepts 1 MiB of a snapshot that has at least 1.5 MiB. After that, only small packets such as heartbeats pass.
interrupt_snapshot() {
    local receiver=${followers[0]} last bytes limit='meta length > 600 quota over 1 mbytes drop'
    on "$lead" grep -qa -e --snapshot-log-bytes "/proc/$(pid_of "$lead")/cmdline" ||
        cannot "start the stores with --snapshot-log-bytes 64k, so that a member soon needs a snapshot"
    undo undo_filler
    undo undo_pending
    kill_members "$receiver"
    fill state 32 && last=$(state_field "$lead" last) && eventually 10 has_compacted "$last" || cannot "$lead did not compact its log"
    table_set "$receiver" ${table}_quota "tcp sport ${peer_port[$lead]} $limit; tcp dport ${peer_port[$receiver]} $limit;"
    member_start "$receiver" || die 1 "$receiver did not start"
    eventually 10 received "$receiver" >/dev/null || cannot "$receiver was sent no snapshot"
    [ "$(leader)" = "$lead" ] || cannot "$lead no longer leads"
    if [ "$by" = kill ]; then kill_members "${victims[@]}"; else cut_off "${victims[@]}"; fi
    bytes=$(received "$receiver") || cannot "the transfer to $receiver ended before the fault"
    [ "$by" = kill ] || links_verify # takes long enough for a new leader to begin another transfer
    undo_table "$receiver" ${table}_quota || die 1 "cannot remove the rules on $receiver"
    say "$variant: $by of ${victims[*]} when $receiver had $bytes bytes of a snapshot from $lead"
}

interrupt() {
    local by=${option[by]:-kill} who=${option[member]:-leader} lead followers victims
    case $variant:$by:$who in
    *:kill:leader | *:kill:follower | *:kill:all | *:partition:leader | *-snapshot:partition:follower) ;;
    *) wrong_use "$variant cannot have --by $by with --member $who" ;;
    esac
    [ -n "$local_cluster" ] && [ "${#members[@]}" -ge 3 ] || cannot "$variant needs a cluster of keelson up with at least three members"
    [[ -z $loopback || $variant != *-snapshot ]] || cannot "$variant needs nft, which a loopback cluster cannot use"
    apart "${members[@]}"
    lead=$(leader) || die 1 "the cluster has no leader: nothing was done"
    mapfile -t followers < <(shuffled "${members[@]}" | tr ' ' '\n' | grep -vxF "$lead")
    case $who in
    leader) victims=("$lead") ;;
    follower) victims=("${followers[0]}") ;;
    all) victims=("${members[@]}") ;;
    esac
    if [ "$variant" = interrupt-snapshot ]; then interrupt_snapshot; else interrupt_change "${variant#*-}"; fi
}
