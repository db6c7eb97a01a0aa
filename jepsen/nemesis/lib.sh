# shellcheck shell=bash disable=SC2034 # what is set here is used by the scripts
# Shared by the fault scripts: the members of a cluster, how to reach them, and the way back.
#
# The way back: before a script does anything it writes the command that undoes it to $state/FAULT.undo. Stopping a fault runs these
# lines, last first; each may run any number of times. A script killed at any point has therefore left what `heal` needs.
# $state/FAULT.active holds "starting WORDS" and then "active WORDS"; $state/timeline one line per thing done. FAULT is the
# script's name, and "@ID" after it with --id. tools/keelson/health/injected.c reads these files too.
#
# With --for SECONDS, each step is preceded by a timer on its host, which undoes it without this machine (host.bash).
#
# A fault script defines usage(), fault_start() and its undo functions, and ends with: main "$@". In $timed it lists the variants
# whose steps are all `guarded`; the others refuse --for. It may define fault_check(), which refuses without changing anything.
# Exit codes: 0 done, 1 failed, 2 wrong use, 3 (status) a fault is active, 4 this machine or cluster cannot have that fault.
set -uo pipefail
export LC_NUMERIC=C # $EPOCHREALTIME has the locale's decimal mark
[ -z "${LC_ALL:-}" ] || LC_ALL=C.UTF-8
nemesis=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
repository=$(cd "$nemesis/../.." && pwd)
fault=$(basename "$0") instance=$fault
bin=${KEELSON_BIN:-$repository/build/bin}
[ -n "${KEELSON_BIN:-}" ] || [ ! -f "$repository/keelson" ] || bin=$repository # installed next to the programs
host_script=$(<"$nemesis/host.bash")
carried=$bin/carried/bin # the archive's nft and curl, at the same path on all hosts
if [ -d "$carried" ]; then PATH+=:$carried; else carried=''; fi
observer_gid=27566
run_directory=/run/keelson-chaos
declare -A address peer_port client_port api_port http netns device via pid_file data start_command option=()
declare -A role networks self unit keeper timers agent
# $hosts has all names, $members those with a store, and $nodes those that run pods.
. "$nemesis/catalog.bash"
hosts=() members=() nodes=() variant='' rsctl_flags=() api_flags=() inventory_file='' timed='' observer=() draws=0
balancer_url='' virtual_url='' keelson_program='' state='' chosen=() targets=() simulated=() said_last=''
local_cluster='' # the directory of a cluster of keelson up
is_installed=''  # keelson has written the inventory for installed hosts
only=''          # the one process that member_start starts; by default all that do not run
timer_name=store
loopback='' # for a loopback cluster: the directory that controls its preloaded libraries

say() { # what was done: one line, and one of the timeline
    said_last=$*
    printf '%s: %s\n' "$fault" "$*"
    printf '%s %s %s\n' "$(date +%s.%N)" "$fault" "$*" >>"$state/timeline"
}
die() { # exit code, message
    local code=$1
    shift
    printf '%s: %s\n' "$fault" "$*" >&2
    exit "$code"
}
cannot() { die 4 "cannot be injected here: $*"; }
pause() { read -rt "${1:-0.05}" <> <(:) || true; } # seconds; only between two looks at a condition

# --- the cluster ---

quoted() { # words, for any POSIX shell
    local word
    for word in "$@"; do printf "'%s' " "${word//\'/\'\\\'\'}"; done
}
decode() { # text → $decoded
    decoded=$1
    [ -z "$encoded" ] || printf -v decoded %b "${decoded//%/\\x}"
}
decode_list() { # separator, text → $list
    local i
    IFS=$1 read -ra list <<<"$2"
    for i in "${!list[@]}"; do decode "${list[i]}" && list[i]=$decoded; done
}
# The format is in jepsen/README.md. Commands are kept as quoted words.
inventory_load() { # file
    local line words word name key value decoded list encoded=''
    while IFS= read -r line || [ -n "$line" ]; do
        name='' line=${line%$'\r'} line=${line#$'\xef\xbb\xbf'} # as an editor on Windows saves it
        read -ra words <<<"$line"
        for word in "${words[@]}"; do
            key=${word%%=*}
            decode "${word#*=}" && value=$decoded
            case $key in name | tls | kube | loopback | balancer | virtual | encoding | cluster | state | keelson | \#*) ;; *) [ -n "$name" ] || die 2 "$1: each line must begin with name=, tls=, kube= or encoding=: $line" ;; esac
            case $key in
            \#*) break ;;
            encoding) [ "$value" = percent ] || die 2 "$1: $word: the only encoding is percent"; encoded=1 ;;
            balancer) balancer_url=$value ;;
            virtual) virtual_url=$value ;;
            loopback) loopback=$value ;;
            cluster) local_cluster=$value state=$value/nemesis ;;
            state) state=$value is_installed=1 ;;
            keelson) keelson_program=$value ;;
            tls | kube)
                decode_list , "${word#*=}"
                list=(--cacert "${list[0]:-}" --cert "${list[1]:-}" --key "${list[2]:-}")
                if [ "$key" = tls ]; then rsctl_flags=("${list[@]}"); else api_flags=("${list[@]}"); fi
                ;;
            name)
                [[ $value =~ ^[A-Za-z0-9._-]+$ ]] || die 2 "$1: name=$value: use only letters, digits, '.', '_' and '-'"
                [ -z "${role[$value]:-}" ] || die 2 "$1: $value is listed twice"
                name=$value
                hosts+=("$name")
                peer_port[$name]=2380 client_port[$name]=2379 api_port[$name]=6443 netns[$name]=- device[$name]=eth0 via[$name]='' http[$name]=''
                pid_file[$name]='' data[$name]='' start_command[$name]='' role[$name]=master networks[$name]='' self[$name]=''
                unit[$name]='' keeper[$name]='' timers[$name]=$run_directory agent[$name]=''
                ;;
            role) [[ $value =~ ^(master|witness|node|master,node|simulated)$ ]] || die 2 "$1: $word: must be master, witness, node or master,node"; role[$name]=$value ;;
            address) [[ $value =~ ^[][A-Za-z0-9.:-]+$ ]] || die 2 "$1: $word is not an address"; address[$name]=${value//[][]/} ;;
            networks) [[ $value =~ ^[0-9a-f.:/,]*$ ]] || die 2 "$1: $word: must be addresses or CIDRs"; networks[$name]=${value//,/ } ;;
            peer) peer_port[$name]=$value ;;
            client) client_port[$name]=$value ;;
            api) api_port[$name]=$value ;;
            http) http[$name]=$value ;;
            netns) netns[$name]=$value ;;
            device) device[$name]=$value ;;
            via) decode_list + "${word#*=}"; via[$name]=$(quoted "${list[@]}"); via[$name]=${via[$name]/#\'ssh\' \'-n\'/ssh} ;; # commands are its input
            self) [ "$value" != yes ] || self[$name]=yes observer=(setpriv --regid "$observer_gid" --keep-groups) ;;
            pid) pid_file[$name]=$value ;;
            agent) agent[$name]=$value ;;
            unit) unit[$name]=$value ;;
            keeper) keeper[$name]=$value ;;
            timers) timers[$name]=$value ;;
            data) data[$name]=$value ;;
            start) decode_list $' \t' "${line#*start=}"; start_command[$name]=$(quoted "${list[@]}"); break ;;
            *) die 2 "$1: unknown field $word" ;;
            esac
        done
        [ -n "$name" ] || continue
        [ -n "${address[$name]:-}" ] || die 2 "$1: $name has no address="
        [ "${role[$name]}" != simulated ] || { simulated+=("$name") && unset 'hosts[-1]' && continue; }
        [ "${role[$name]}" = node ] || members+=("$name")
        [[ ${role[$name]} != *node ]] || nodes+=("$name")
    done <"$1"
    [ "${#members[@]}" -gt 0 ] || die 2 "$1 lists no members"
    [[ ${via[*]} != *"$run_directory/"* ]] || (umask 077 && mkdir -p "$run_directory") || die 1 "cannot create $run_directory for ssh's sockets: run this as root"
}

cluster_load() { # folder with cluster.json, made by keelson up
    local text name
    ! grep -q '"installed": *{' "$1/cluster.json" ||
        die 2 "$1 belongs to an installed host: use keelson chaos, or save the output of keelson chaos inventory in another directory and give --inventory FILE"
    text=$("$bin/keelson" chaos inventory --dir "$1") || exit 1
    inventory_load <(echo "$text")
    name=${netns[${members[0]}]}
    [ "$name" = - ] || [ -e "/run/netns/$name" ] || die 1 "the cluster in $1 is down: start it with keelson up"
}

cluster_open() {
    local folder=${CLUSTER_DIR:-${KEELSON_DIR:-$repository/.cluster}}
    if [ -n "$inventory_file" ]; then
        [ -r "$inventory_file" ] || die 2 "cannot read the inventory $inventory_file"
        folder=$(cd "$(dirname "$inventory_file")" && pwd)
        inventory_load "$inventory_file"
    else
        [ -r "$folder/cluster.json" ] || die 2 "no cluster in $folder: set CLUSTER_DIR, or give --inventory FILE"
        folder=$(cd "$folder" && pwd)
        cluster_load "$folder"
    fi
    cluster=${local_cluster:-$folder} state=${state:-$folder/nemesis} faults=${NEMESIS_FAULTS:-$bin/../faults}
    [ -n "${NEMESIS_FAULTS:-}" ] || [ ! -e "$repository/jepsen/faults/disk.so" ] || faults=$repository/jepsen/faults
    controls=${loopback:-$state}
    mkdir -p "$state" ${loopback:+"$loopback/cuts"} || die 1 "cannot create $state"
    exec 9>"$state/.lock"
    flock -w 60 9 || die 1 "another fault script has held this cluster's lock for 60 s"
}

# --- reaching a member ---

# The command goes to the standard input of `sh`. That one word suits both a prefix that joins its arguments into a command line, as
# ssh does, and one that keeps them apart, as nsenter does.
on() { # member, command…: on its machine
    local name=$1
    shift
    if [ -n "${via[$name]}" ]; then
        eval "${via[$name]} sh" <<<"${carried:+PATH=\$PATH:$(quoted "$carried");} exec $(quoted "$@") </dev/null" 9>&-
    else
        "$@" 9>&-
    fi
}
within() { # member, command… → $within: the command that runs it in the member's network
    within=("${@:2}")
    [ "${netns[$1]}" = - ] || within=(nsenter --net="/run/netns/${netns[$1]}" -- "${within[@]}")
}
inside() { # member, command…: in its network
    local within
    within "$@"
    on "$1" "${within[@]}"
}
host() { on "$1" sh -c "$host_script" host "${@:2}"; } # member, function of host.bash, arguments…
requires() { # member, program…
    local said
    said=$(host "$1" missing "${@:2}" 2>&1) ||
        cannot "cannot run commands on $1 (${address[$1]}): ${said%$'\r'}"
    [ "${said##*$'\n'}" = nothing ] || cannot "$1 has no program ${said##*$'\n'}: install it there"
}
is_timed() { [[ " $timed " == *" $variant "* ]]; }
guarded() { # member, name of the fault, shell text that undoes it, command or function of host.bash…
    # On installed hosts it leaves a timer that does not run, by which any master can heal the fault.
    [ -n "${option[for]:-}" ] || { [ -n "$is_installed" ] && is_timed; } || { host "$1" "${@:4}"; return $?; }
    host "$1" guard "${timers[$1]}" "${1:0:150}@$2" "$(number for 0 0 999999)" "$([ "${timers[$1]}" != $run_directory ] || echo yes)" "${@:3}"
    local code=$?
    [ $code != 5 ] || cannot "cannot start a healing timer in ${timers[$1]} on $1"
    return $code
}
may_have_timers() { [ -n "${via[$1]}" ] || [ -d "${timers[$1]}" ]; }
disarm() { ! may_have_timers "$1" || host "$1" disarm "${timers[$1]}" "${1:0:150}@$2"; } # member, name of the fault
at_once() { # function, member…: returns the last failure
    local name pids=() pid code=0
    for name in "${@:2}"; do
        "$1" "$name" &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do wait "$pid" || code=$?; done
    return $code
}
host_port() { if [[ ${address[$1]} == *:* ]]; then echo "[${address[$1]}]:$2"; else echo "${address[$1]}:$2"; fi; } # member, port
endpoints() { # member…; a witness serves no clients
    local name list=''
    for name in "$@"; do [ "${role[$name]}" = witness ] || list+=,$(host_port "$name" "${client_port[$name]}"); done
    printf '%s' "${list#,}"
}
# $observer runs a client under a group whose packets pass the partitions of this machine (links.bash).
rs() { "${observer[@]}" "$bin/rsctl" --endpoints "${rs_endpoints:-$(endpoints "${members[@]}")}" "${rsctl_flags[@]}" "$@" 9>&-; }
status_lines() { rs --command-timeout "${1:-1}s" endpoint status 2>/dev/null; } # seconds
leader() { # prints the name of the leading member; of two that say so (one may be cut off) the one with the later term
    local line best='' name tries=0 deadline=$((SECONDS + 20))
    while [ $SECONDS -lt "$deadline" ]; do
        tries=$((tries + 1)) # a busy machine needs more than a second
        best=$(status_lines $((tries < 3 ? tries : 5)) | awk -F', ' '$9 == "true" {print $11, $1}' | sort -n | tail -n 1)
        line=${best#* }
        for name in "${members[@]}"; do
            [ -n "$line" ] && [ "$line" = "$(endpoints "$name")" ] && { echo "$name"; return; }
        done
        pause 0.1
    done
    return 1
}
compact() { # revisions to keep; an earlier one of somebody else is as good
    local at said
    at=$(rs get nemesis/nothing -w json 2>/dev/null | grep -oE '"revision":"?[0-9]+' | grep -oE '[0-9]+$' | head -n 1)
    [[ $at =~ ^[0-9]+$ ]] || die 1 "cannot get the store's revision"
    at=$((at - $1))
    [ $at -gt 1 ] || { echo 0; return; }
    said=$(rs compact $at 2>&1) || [[ $said == *compacted* ]] || die 1 "compaction of $at: $said"
    echo $at
}
pid_of() { host "$1" store_pid "${pid_file[$1]}" "${unit[$1]}"; } # member: its store's process, nothing when it does not run
signal() { host "$1" store_signal "${pid_file[$1]}" "${unit[$1]}" "$2" 2>/dev/null || true; } # member, signal
controllable() { # member: its store runs, and can be started again
    local words
    eval "words=(${start_command[$1]})"
    [ "${#words[@]}" -gt 0 ] || cannot "the inventory has no start= for $1, so its $timer_name could not be started again"
    requires "$1" "${words[0]}"
    pid_of "$1" >/dev/null ||
        cannot "found no running $timer_name on $1: neither the pid file ${pid_file[$1]:-(pid=)} nor the systemd unit ${unit[$1]:-(unit=)} names one"
}
# From here on, the functions that find, signal and start the store act on this process of the host instead.
aim_at() { # host, process
    local directory=${agent[$1]%/pids/*} member=${agent[$1]##*/}
    only=$2 timer_name=$2
    case $2 in
    store) only=raftstore && return ;;
    apiserver | controllers | scheduler)
        [[ ${role[$1]} == master* && ${pid_file[$1]} == */pids/*.* ]] || cannot "$1 has no $2 that keelson has started"
        pid_file[$1]=${pid_file[$1]%.*}.$2
        ;;
    *)
        [ -n "${agent[$1]}" ] || cannot "the inventory has no agent= for $1"
        [ "${role[$1]}:$2" != simulated:nodeagent ] || only=simulator
        pid_file[$1]=${agent[$1]%.*}.$only
        start_command[$1]=$(quoted "$keelson_program" start "${member%.*}" --dir "$directory")
        ;;
    esac
    unit[$1]=${unit[$1]:+keelson-$2.service}
}
aim_at_api() { # member
    [ -n "$local_cluster" ] || cannot "$variant needs a cluster of keelson up"
    aim_at "$1" apiserver
}
# The checker of watches excuses this time. The format is that of history/windows.h.
note_frozen() { echo "$2 $2 $3 $3 frozen $((${1#master-} - 1))" >>"$state/frozen"; } # member, times of SIGSTOP and SIGCONT
await_end() { # member, seconds
    local deadline=$((SECONDS + $2))
    while pid_of "$1" >/dev/null; do
        [ $SECONDS -lt "$deadline" ] || return 1
        pause
    done
}
member_end() { # member, signal: waits until it is gone; 4: it was not running
    guarded "$1" "$timer_name" "KEELSON_START_PROCESS=$only ${start_command[$1]}" store_end "${pid_file[$1]}" "${unit[$1]}" "${keeper[$1]}" "$2"
    local code=$?
    [ $code = 0 ] || [ $code = 4 ] || die 1 "$1 did not exit after SIG$2"
    return $code
}
member_kill() { member_end "$1" KILL || true; } # member
# Starts what of it does not run, with the libraries that faults put under it ($state/preload.NAME: one per line).
member_start() { # member
    local libraries='' deadline=$((SECONDS + 20)) out words
    [ -e "$state/preload.$1" ] && libraries=$(paste -sd: "$state/preload.$1")
    eval "words=(${start_command[$1]})"
    [ "${#words[@]}" -gt 0 ] || { echo "$fault: cannot start $1: the inventory has no start= for it" >&2; return 1; }
    until out=$(on "$1" env ${libraries:+"LD_PRELOAD=$libraries"} NEMESIS_FOLDER="${data[$1]}" NEMESIS_CONTROL="$controls/control.$1" \
        KEELSON_START_PROCESS="$only" "${words[@]}" 2>&1); do
        if [[ $out != *"another keelson"* ]] || [ $SECONDS -ge "$deadline" ]; then
            echo "$fault: cannot start $1: $out" >&2
            return 1
        fi
        pause 0.1
    done
}
preload_add() { # member, library: from its next start on
    grep -qxF "$2" "$state/preload.$1" 2>/dev/null || echo "$2" >>"$state/preload.$1"
}
undo_preload() { # member, library; a process keeps it: it does nothing without a control file
    [ -e "$state/preload.$1" ] || return 0
    grep -vxF "$2" "$state/preload.$1" >"$state/preload.$1.new"
    mv "$state/preload.$1.new" "$state/preload.$1"
}
preloaded() { # member, library: does its process have it?
    local pid
    pid=$(pid_of "$1") && on "$1" grep -qF "$2" "/proc/$pid/maps"
}
runs_under() { # member of a loopback cluster, library: exits if its store runs without that
    ! pid_of "$1" >/dev/null || preloaded "$1" "/$2" ||
        cannot "$1 was started without the library $2, perhaps by an older release: run keelson upgrade"
}
ready() { # member: it serves
    inside "$1" curl -fs --noproxy '*' --max-time 1 "http://${http[$1]}/readyz" >/dev/null 2>&1
}
await_ready() { # member, seconds
    local deadline=$((SECONDS + $2))
    until ready "$1"; do
        [ $SECONDS -lt "$deadline" ] || return 1
        pause 0.1
    done
}
await_all() { # seconds: all are ready; else $slow is one that is not
    local deadline=$((SECONDS + $1))
    for slow in "${members[@]}"; do await_ready "$slow" $((deadline - SECONDS)) || return 1; done
}

# --- choosing members ---

shuffled() { # words: in an order that --seed decides
    local list=("$@") i j swap
    [ -z "${option[seed]:-}" ] || RANDOM=$((10#${option[seed]} + draws)) # bash seeds every subshell again
    for ((i = ${#list[@]} - 1; i > 0; i--)); do
        j=$((RANDOM % (i + 1)))
        swap=${list[i]} list[i]=${list[j]} list[j]=$swap
    done
    echo "${list[@]}"
}
minority_size() { echo $(((${#members[@]} - 1) / 2)); }
# NAME[,NAME…], leader, followers, one, two, minority, majority, all, node → $chosen
choose() { # selector
    local names lead count name
    draws=$((draws + 1))
    # shellcheck disable=SC2046 # words
    set -- "$1" $(shuffled "${members[@]}")
    names=("${@:2}")
    case $1 in
    all) chosen=("${members[@]}") ;;
    node)
        # shellcheck disable=SC2086 # names
        read -r name _ <<<"$(shuffled ${NEMESIS_NODES:-${nodes[*]}})"
        chosen=(${name:+"$name"})
        ;;
    one) chosen=("${names[0]}") ;;
    two) # the leader and a follower
        [ "${#members[@]}" -ge 5 ] || cannot "two of ${#members[@]} members are no minority: this needs five"
        choose leader
        if [ "${names[0]}" = "${chosen[0]}" ]; then chosen+=("${names[1]}"); else chosen+=("${names[0]}"); fi
        ;;
    minority) count=$(minority_size); [ "$count" -gt 0 ] || cannot "a cluster of ${#members[@]} has no minority"; chosen=("${names[@]:0:count}") ;;
    majority) count=$((${#members[@]} / 2 + 1)); chosen=("${names[@]:0:count}") ;;
    leader | followers | follower)
        lead=$(leader) || die 1 "the cluster has no leader: nothing was done"
        chosen=()
        for name in "${names[@]}"; do
            if [ "$1" = leader ]; then [ "$name" = "$lead" ]; else [ "$name" != "$lead" ]; fi && chosen+=("$name")
        done
        [ "$1" != follower ] || chosen=("${chosen[@]:0:1}")
        ;;
    *)
        IFS=, read -ra chosen <<<"$1"
        for name in "${chosen[@]}"; do [ -n "${address[$name]:-}" ] || die 2 "unknown member $name: the hosts are ${hosts[*]}"; done
        ;;
    esac
    for name in "${chosen[@]}"; do
        [ "${role[$name]}" != node ] || [ "$variant" = isolate ] || die 2 "$name runs no store: only partition start isolate acts on nodes"
    done
    [ "${#chosen[@]}" -gt 0 ] || cannot "no member matches $1"
}
choose_several() { # selectors and names, separated by commas → $chosen
    local selectors selector all=()
    IFS=, read -ra selectors <<<"$1"
    for selector in "${selectors[@]}"; do
        choose "$selector"
        all+=("${chosen[@]}")
    done
    mapfile -t chosen < <(printf '%s\n' "${all[@]}" | awk 'NF && !seen[$0]++')
    [ "${#chosen[@]}" -gt 0 ] || die 2 "no host was named: the hosts are ${hosts[*]}"
    [ "$variant" != isolate ] || [ "${#chosen[@]}" -lt "${#hosts[@]}" ] || cannot "$1 selects every host, so none is left to be cut off from"
}
number() { # option, default, least, most → its value
    local value=${option[$1]:-$2}
    if ! [[ $value =~ ^[0-9]{1,9}$ ]] || [ "$((10#$value))" -lt "$3" ] || [ "$((10#$value))" -gt "$4" ]; then
        die 2 "--$1 $value: must be a whole number from $3 to $4"
    fi
    echo "$((10#$value))"
}

# --- the way back ---

undo() { # function, arguments…: remember it before doing what it undoes
    local line
    line=$(printf '%q ' "$@")
    grep -qxF -- "$line" "$state/$instance.undo" 2>/dev/null || printf '%s\n' "$line" >>"$state/$instance.undo"
}
undo_all() { # quietly; what failed stays in the list
    local list line i failed=0
    [ -e "$state/$instance.undo" ] || { rm -f "$state/$instance".{active,claims}; return 0; }
    mapfile -t list <"$state/$instance.undo"
    for ((i = ${#list[@]} - 1; i >= 0; i--)); do
        line=${list[i]}
        [[ $line =~ ^undo_[a-z_]+\  ]] || { [ -z "$line" ] || echo "$fault: skipping an incomplete undo line: $line" >&2; continue; }
        eval "$line" || { echo "$fault: failed: $line" >&2; failed=1; }
    done
    [ "$failed" = 0 ] || return 1
    rm -f "$state/$instance".{undo,active,claims}
}
# Two faults on one thing could not be healed one by one, so the second is refused.
claimant() { # thing: prints the other fault that has it
    local file
    for file in "$state"/*.claims; do
        [ "$file" != "$state/$instance.claims" ] && grep -qsxF -- "$1" "$file" && basename "$file" .claims && return
    done
}
claim() { # thing…
    local thing other
    for thing in "$@"; do
        ! other=$(claimant "$thing") || cannot "$thing already has the fault $other: heal that first"
    done
    printf '%s\n' "$@" >>"$state/$instance.claims"
}
finished() { rm -f "$state/$instance.undo"; } # of a fault that is over when it is done: nothing to undo
# A loop in the background: NAME of a function of the fault script, arguments. Ends by itself when its list of undo lines is
# gone, after --seconds at the latest, and by undo_loop, which waits until its last step is over.
loop_begin() { # function, arguments…
    local file=$state/$instance.loop
    undo undo_loop "$file"
    : >"$file.on"
    (
        exec 9>&- </dev/null >>"$state/$instance.log" 2>&1
        trap 'exit 0' TERM
        read -r pid _ <"/proc/self/stat"
        echo "$BASHPID $(start_ticks "$BASHPID")" >"$file"
        "$@"
    ) &
    disown
}
start_ticks() { # pid
    local text
    text=$(cat "/proc/$1/stat" 2>/dev/null) || return 1
    # shellcheck disable=SC2086 # fields
    set -- ${text##*) }
    echo "${20}"
}
loop_goes_on() { [ -e "$state/$instance.undo" ] && [ -e "$state/$instance.loop.on" ] && [ $SECONDS -lt "$loop_end" ]; }
undo_loop() { # file of its number
    local pid ticks deadline=$((SECONDS + 20))
    rm -f "$1.on" # the signal alone is not enough: bash 5.2 loses a trap that arrives while it parses a substitution
    read -r pid ticks 2>/dev/null <"$1" || return 0
    if [ "$(start_ticks "$pid")" = "$ticks" ]; then
        kill -TERM "$pid" 2>/dev/null
        while [ "$(start_ticks "$pid")" = "$ticks" ]; do
            [ $SECONDS -lt "$deadline" ] || return 1
            pause
        done
    fi
    rm -f "$1"
}
# Does the fault that is to begin build on the one that is active ($1)? Then that is not undone first. A script may say otherwise.
continues() { false; }
undo_run() { # member: it runs, and goes on if it was stopped
    ! claimant "$1/$timer_name" >/dev/null || return 0 # that fault starts it
    signal "$1" CONT
    { pid_of "$1" >/dev/null || member_start "$1"; } && disarm "$1" "$timer_name"
}
wrong_use() { # message
    usage >&2
    echo "$fault: $*" >&2
    exit 2
}

# --- the commands of a fault script ---

instances() { # prints those that are active, or only that of --id
    local file
    for file in "$state/$fault"{,@*}.{active,undo}; do
        [ ! -e "$file" ] || basename "${file%.*}"
    done | sort -u | grep -x "$fault${option[id]:+@}${option[id]:-.*}"
}
instance_take() { # its name
    instance=$1
    [[ $1 != *@* ]] || [ -z "${table:-}" ] || table+=_${1#*@}
}
show_status() {
    local one code=0
    for one in $(instances); do
        echo "$one: $(cat "$state/$one.active" 2>/dev/null)"
        code=3
    done
    [ $code != 0 ] || echo "$fault: not active"
    return $code
}
heal_instances() {
    local one was found=''
    for one in $(instances); do
        was=$(cat "$state/$one.active" 2>/dev/null) found=1
        (instance_take "$one" && undo_all) || die 1 "not everything could be undone: try again"
        [ -n "${NEMESIS_HEALS:-}" ] || [ -n "$(instances)" ] || await_all 30 ||
            echo "$fault: $slow is not ready after 30 s (another fault?)" >&2
        say "healed: ${was#* }"
    done
    [ -n "$found" ] || echo "$fault: nothing to undo"
}

fault_claim() { claim "$fault"; } # a script whose faults can overlap replaces this
fault_check() { true; }
check_members() {
    local names name
    IFS=, read -ra names <<<"${option[member]:-}"
    for name in "${names[@]}"; do
        [[ $name =~ ^(leader|followers?|one|two|minority|majority|all|node|active)$ ]] || [ -n "${address[$name]:-}" ] ||
            die 2 "unknown member $name: the hosts are ${hosts[*]}"
    done
}
check_words() {
    local key
    [ -n "$variant" ] || wrong_use "a variant is missing"
    usage | awk -v name="$variant" '/^  [a-z]/ && $1 == name { found = 1 } END { exit !found }' || wrong_use "unknown variant $variant"
    for key in "${!option[@]}"; do
        [[ $key =~ ^(member|for|seed|id|inventory)$ ]] || [[ $(usage) == *"--$key "* ]] || wrong_use "unknown option --$key"
        [[ ! $key =~ ^(.*ms|kbit|keep|megabytes)$ ]] || [[ ${option[$key]} =~ ^-?[0-9]+$ ]] ||
            die 2 "--$key ${option[$key]}: must be a whole number"
    done

    check_members
    if [ -n "${option[for]:-}" ]; then
        number for 0 1 999999 >/dev/null
        is_timed || cannot "$variant has no healing timer, which --for needs"
    fi
    fault_check
}
can_time() { requires "$1" flock setsid; } # host

print_result() { # for a program, which gives --id
    local name
    [ ! -e "$state/$instance.links" ] || sed 's/^/cut /; s/ [^ ]*$//' "$state/$instance.links"
    [ -e "$state/$instance.links" ] || [ "${#targets[@]}" -gt 0 ] || targets=("${chosen[@]}")
    for name in "${targets[@]}"; do echo "target $name"; done
    if [ -e "$state/$instance.undo" ]; then echo "lasts yes"; else echo "lasts no"; fi
    name=$(describe "$@")
    [[ $name == *" ${said_last#*: }" ]] || name+=": ${said_last#*: }"
    echo "did $name"
}
start_instance() {
    local words=$variant was
    for was in $(printf '%s\n' "${!option[@]}" | sort); do
        [[ $was =~ ^(id|inventory)$ ]] || words+=" --$was ${option[$was]}"
    done
    was=$(cat "$state/$instance.active" 2>/dev/null)
    if continues "$was"; then
        words=${was#* }
    else
        # A timer may have healed the earlier one.
        [ "$was" != "active $words" ] || [ -n "${option[for]:-}${option[id]:-}" ] || { echo "$fault: $words is already active"; return; }
        undo_all || die 1 "the earlier $was could not be undone: run jepsen/nemesis/heal"
    fi

    rm -f "$state/$instance.links"
    echo "starting $words" >"$state/$instance.active"
    trap 'code=$?; trap - EXIT; [ $code = 0 ] || undo_all; exit $code' EXIT # half a fault is none
    fault_claim
    fault_start
    if [ -e "$state/$instance.undo" ]; then echo "active $words" >"$state/$instance.active"; else undo_all; fi
}

main() {
    local verb=${1:-} described
    shift || true
    case $verb in
    -h | --help | help) usage; exit 0 ;;
    start | check | stop | heal | status) ;;
    '') wrong_use "a command is missing" ;;
    *) wrong_use "unknown command $verb" ;;
    esac
    [[ ${1:-} == -* ]] || { variant=${1:-}; shift || true; }
    described=("$fault" "$variant")
    while [ $# -gt 0 ]; do
        [[ $1 == --help ]] && { usage; exit 0; }
        if [[ $1 != --?* ]] || [ $# -lt 2 ]; then die 2 "$1: options are --NAME VALUE (see --help)"; fi
        option[${1#--}]=$2
        [[ $1 =~ ^--(id|seed|for|inventory)$ ]] || described+=("$1" "$2")
        shift 2
    done
    inventory_file=${option[inventory]:-${NEMESIS_INVENTORY:-}}
    [[ ${option[id]-a} =~ ^[a-z0-9]{1,16}$ ]] || die 2 "--id ${option[id]}: use up to 16 lowercase letters and digits"
    [ -z "${option[seed]:-}" ] || RANDOM=$(number seed 0 0 999999999)
    cluster_open

    case $verb in
    status) show_status ;;
    stop | heal) heal_instances ;;
    check)
        check_words
        [ -z "${option[for]:-}" ] || at_once can_time "${members[@]}" || exit
        describe "${described[@]}"
        ;;
    start)
        check_words
        instance_take "$fault${option[id]:+@${option[id]}}"
        start_instance
        [ -z "${option[id]:-}" ] || print_result "${described[@]}"
        ;;
    esac
}
