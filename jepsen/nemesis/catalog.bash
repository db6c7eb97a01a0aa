# The faults behind each name of --nemesis and --faults, and their descriptions. Sourced by lib.sh.
# One line is one fault: script, variant, options.

pod_options=()  # of the script pod, which choose the pods
pods_choose() { # NAMESPACE/NAME or NAMESPACE/SELECTOR
    [[ $1 =~ ^[a-z0-9-]+/[A-Za-z0-9._/=,!-]+$ ]] || return 1
    pod_options=(--namespace "${1%%/*}" --name "${1#*/}")
    [[ $1 != *=* ]] || pod_options[2]=--selector
}

faults_of() { # nemesis → lines
    case $1 in
    none) ;;
    partition)
        printf '%s\n' "partition "{leader,halves,majority,one,all,bridge,one-way,"one-way --direction in"}
        [ "${workload:-}" = replicas ] || echo "partition client"
        ;;
    ring) echo "partition ring" ;;
    kill-two) printf '%s\n' "process kill --member "{two,minority} ;;
    one-slow-disk) printf '%s\n' "disk slow --ms 2000 --member "{leader,follower} ;;
    hung-disk) printf '%s\n' "disk hung --member "{leader,follower} ;;
    node) printf '%s\n' "partition isolate --member leader,node" "partition isolate --member node" ;;
    kill) printf '%s\n' "process kill --member "{leader,follower,majority,all} ;;
    pause)
        printf '%s\n' "process pause --member "{leader,follower,majority}
        [ -n "$inventory_file" ] || echo "process pause-loop --every-ms 700"
        ;;
    restart)
        printf '%s\n' "process term --member leader" "process term --member all"
        [ -n "$inventory_file" ] ||
            printf '%s\n' "process "{"restart --member "{leader,all},"restart-loop --member one",slow-start}
        ;;
    loss) printf '%s\n' "network loss --percent 20" "network loss --percent 50" ;;
    network)
        printf '%s\n' "network "{"loss --percent "{20,50},"delay --ms 75 --jitter-ms 50",duplicate,reorder,reset} \
            "network "{flapping,"bandwidth --kbit 2000"}
        ;;
    clock)
        printf '%s\n' "clock jump --seconds "{"-3600 --member leader","86400 --member one"} \
            "clock strobe --member leader" "clock host --seconds "{,-}"31536000 --member one"
        ;;
    disk)
        printf '%s\n' "disk slow --ms 200 --member "{leader,follower} \
            "disk "{full,sync-error,write-error,"torn --member leader",read-only}
        ;;
    slow-disk) printf '%s\n' "disk slow --ms "{450,800,2000}" --member all" ;;
    slow-link) printf '%s\n' "network narrow --kbit 2000" "network delay --ms 300 --jitter-ms 0" ;;
    damage) printf '%s\n' "disk flip-log" "disk truncate-log" "disk flip-snapshot" ;;
    power) echo "disk power-loss" ;;
    member) printf '%s\n' "membership "{promote,"remove --member leader",remove,transfer,replace,rolling} ;;
    change-kill) printf '%s\n' "membership interrupt-"{add,remove}" --by kill --member "{leader,all} ;;
    change-partition) printf '%s\n' "membership interrupt-"{remove,add}" --by partition" ;;
    snapshot-kill) printf '%s\n' "membership interrupt-snapshot --by kill --member "{leader,follower,all} ;;
    snapshot-partition) printf '%s\n' "membership interrupt-snapshot --by partition --member "{leader,follower} ;;
    admin) printf '%s\n' "administration "{compaction,"compaction-loop --keep 20",snapshot,"growth --megabytes 4"} ;;
    replica) printf '%s\n' "network api-"{lag,start,relist} "process api-freeze --member one" "partition one" ;;
    kill-pod | pause-pod | restart-pod) echo "pod $(sed 's/-pod//; s/restart/delete/' <<<"$1") ${pod_options[*]}" ;;
    restart-node) echo "process restart --process node --member one" ;;
    kill-* | pause-* | restart-*)
        local verb=${1%%-*} selectors
        case ${1#*-} in
        apiserver) selectors='one all' ;;
        controllers | scheduler) selectors='active all' ;;
        node | nodeagent | netproxy) selectors=one ;;
        *) return 1 ;;
        esac
        for group in $selectors; do echo "process ${verb/restart/term} --process ${1#*-} --member $group"; done
        ;;
    all) for group in partition kill pause restart network clock disk damage member admin; do faults_of $group; done ;;
    *:*) echo "${1//:/ }" ;;
    *) return 1 ;;
    esac
}
describe_signal() { # fault of pods, or with --process
    local -A given=()
    local verb=${2/pause/freeze} i what
    for ((i = 3; i < $#; i += 2)); do given[${!i}]=${*:i+1:1}; done
    case ${given[--process]:-pod}:${given[--member]:-} in
    pod:*)
        what="the pod ${given[--name]:-that holds the Lease ${given[--lease]:-}}"
        [ -z "${given[--selector]:-}" ] || what="${given[--count]:-one} of the pods with ${given[--selector]}"
        what+=" in ${given[--namespace]:-default}"
        ;;
    controllers: | scheduler: | *:active) what="the active ${given[--process]}" ;;
    node: | node:one) what="a node with its pods" ;;
    node:*) what="the nodes ${given[--member]} with their pods" ;;
    nodeagent: | netproxy: | *:one) what="the ${given[--process]} of one host" ;;
    *:all) what="the ${given[--process]} of all hosts" ;;
    *: | *:leader) what="the ${given[--process]} of the leader" ;;
    *) what="the ${given[--process]} of ${given[--member]}" ;;
    esac
    if [ "$verb" = term ]; then echo "stop $what gracefully"; else echo "$verb $what"; fi
}
describe() { # fault → what it does, for operators
    local who='one member'
    [[ ! $* =~ --member\ ([^ ]+) ]] || who=${BASH_REMATCH[1]}
    case $who in
    leader) who='the leader' ;;
    follower | minority | majority | node) who="a $who" ;;
    all) who='all members' ;;
    leader,node) who='the leader and a node' ;;
    two) who='the leader and a follower' ;;
    esac
    case $* in
    "pod "* | "process "*"--process "*) describe_signal "$@" ;;
    "partition ring") echo "let each member reach a different majority" ;;
    "disk hung --member "*) echo "block each disk write of $who" ;;
    "partition leader") echo "cut the leader off from the other members" ;;
    "partition halves") echo "split the members into two halves" ;;
    "partition majority") echo "cut a minority of the members off" ;;
    "partition one") echo "cut one member off" ;;
    "partition one --member "* | "partition majority --member "*) echo "cut $who off from the other members" ;;
    "partition all") echo "cut all members off from each other" ;;
    "partition bridge") echo "split the members, with one that reaches both sides" ;;
    "partition one-way") echo "drop the packets from the leader" ;;
    "partition one-way --direction in") echo "drop the packets to the leader" ;;
    "partition client") echo "block the leader's client and API ports" ;;
    "partition isolate --member "*) echo "cut $who off from all other hosts" ;;
    "process kill --member "*) echo "kill the store of $who" ;;
    "process term --member "*) echo "stop the store of $who gracefully" ;;
    "process pause --member "*) echo "freeze the store of $who" ;;
    "process restart --member "*) echo "restart the store of $who" ;;
    "network loss --percent "*) echo "drop $4 % of the packets between members" ;;
    "network narrow --kbit "*) echo "slow the links between members down to $4 kbit/s" ;;
    "network delay --ms "*) echo "delay the packets between members by $4 ms" ;;
    "disk slow --ms "*" --member "*) echo "slow each disk write of $who by $4 ms" ;;
    "disk flip-log") echo "flip a bit in the log of a follower" ;;
    "disk flip-snapshot") echo "flip a bit in the snapshot of a follower" ;;
    "disk truncate-log") echo "erase the end of the log of a follower" ;;
    *) echo "$*" ;;
    esac
}
