# An operator of installed hosts h1, h2, …, who knows only what `keelson doctor` prints and what happened to the hosts. Sourced after
# hosts.bash by operator_model.sh. Host N has the directory $work/N on a disk of its own.
declare -a off=()   # by host: 1 while it has no power
quorum_is_lost=''   # most masters are known not to return
masters_replaced='' # the cluster was restored, or its only master has moved
printed=()          # the words of the last join command that a master printed
DISK=2g

is_installed() { [ -e "$work/$1/cluster.json" ]; }
is_up() { is_installed "$1" && [ -z "${off[$1]:-}" ]; }
# These are asked all the time, and jq takes 40 ms to start.
has_masters() { [[ $(<"$work/$1/cluster.json") =~ \"masters\":\ ?$2 ]]; }                                      # host, 0 or 1
address_of() { [[ $(<"$work/$1/cluster.json") =~ \"address\":\ ?\"([0-9.]+) ]] && echo "${BASH_REMATCH[1]}"; } # host
is_master() { is_up "$1" && has_masters "$1" 1; }
is_node() { is_up "$1" && has_masters "$1" 0; }
is_empty() { ! is_installed "$1" && [ -z "${off[$1]:-}" ]; }
those() { for ((h = 1; h <= hosts; h++)); do ! "$1" "$h" || echo "$h"; done; } # predicate

power_off() { # host
    off[$1]=1
    ip link set "$name.$1" down
    [ ! -d "$work/$1/data/node" ] || host "$1" kill node >/dev/null 2>&1 # containers have network namespaces of their own
    until_true 20 "h$1 is off" has_no_process "$1" >/dev/null
}
has_no_process() { # host; ends those in the network namespace that this test made
    local pids
    mapfile -t pids < <(ip netns pids "$name-$1")
    [ "${#pids[@]}" = 0 ] || { kill -9 "${pids[@]}" && false; }
}
power_on() { # host; starts what systemd would
    local member
    off[$1]=''
    ip link set "$name.$1" up
    is_installed "$1" || return 0
    for member in $(jq -r '.members[].name' "$work/$1/cluster.json"); do host "$1" start "$member" >>"$work/operator.log" 2>&1; done
    return 0
}
resize_disk() { mount -o "remount,size=$2" "$work/$1" || fail "resize the disk of h$1"; } # host, size

# A new supervisor publishes its report after some seconds. Another restart before that would keep the old problem on display.
may_retry() { # problem
    local stamp
    stamp=$work/retried-$(cksum <<<"$1")
    [ -z "$(find "$stamp" -newermt '30 seconds ago' 2>/dev/null)" ] && touch "$stamp"
}
holds() { # the condition of a step, its problem
    case $1 in
    '' | 'once all users have new kubeconfigs') true ;;
    'to retry now') may_retry "$2" ;;
    'once it is up') false ;; # every host that is up is asked anyway
    # Masters run no pods here, so a Node with the name of one is from its time as a node.
    'if h'?' is permanently lost') ! is_up "${1:4:1}" || { [[ $2 == "the node h${1:4:1} "* ]] && is_master "${1:4:1}"; } ;;
    'if a quorum cannot return') [ -n "$quorum_is_lost" ] ;;
    'if the masters have been replaced or moved') [ -n "$masters_replaced" ] ;;
    *) echo "the operator does not understand the condition \"$1\"" >>"$work/unclear" && false ;;
    esac
}
run_step() { # host or "a master", command
    local h=${1#h} words out
    [ "$1" != "a master" ] || h=$(healthy_master)
    [ -n "$h" ] || return
    read -ra words <<<"$2"
    case $2 in
    'keelson doctor' | 'keelson logs'*) return 1 ;;
    *' && '*) run_step "$1" "${2%% && *}" && run_step "$1" "${2#* && }" ;;
    'the printed command, with '*) run_step "$1" "keelson ${printed[*]} ${2#*, with }" ;;
    'the printed command') run_step "$1" "keelson ${printed[*]}" ;;
    'kubectl '*) echo "    h$h# $2" && at=$h KUBECONFIG=$work/$h/admin.kubeconfig kubectl --request-timeout=10s "${words[@]:1}" ;;
    'keelson '*)
        echo "    h$h# ${2%% --token*}"
        out=$(host "$h" "${words[@]:1}" 2>&1) || { echo "$out" && return 1; }
        [ "${words[1]}" != token ] || read -ra printed <<<"$(grep -oE 'join .*' <<<"$out")"
        ;;
    *) echo "the operator does not understand the command \"$2\"" >>"$work/unclear" ;;
    esac
}
# A master of the current cluster: one whose API server is ready.
healthy_master() {
    local h
    for h in $(those is_master); do
        on "$h" curl -fsk -m 2 -o /dev/null "https://$(address_of "$h"):6443/readyz" && echo "$h" && return
    done
}
# Problems of the machine that runs the test are not the cluster's.
problems_of() { # host
    host "$1" doctor 2>&1 | awk '!/^    / { skip = /^(nothing is wrong|note: |the clock of this machine|the disk takes|the limit of open files|swap is on)/ } !skip'
}
# The operator searches the disks for the key of a former node. A join that was killed may have left it.
retire_certificate() { # the name of its request
    local h key file
    h=$(healthy_master)
    [ -n "$h" ] || return
    key=$(at=$h KUBECONFIG=$work/$h/admin.kubeconfig kubectl --request-timeout=10s get csr "$1" -o 'jsonpath={.status.certificate}') || return
    key=$(base64 -d <<<"$key" | openssl x509 -noout -pubkey) || return
    while read -r file; do
        [ "$(openssl pkey -pubout -in "$file")" = "$key" ] || continue
        rm -f "$work/backup" # its CAs will no longer be the nodes'
        run_step "h$h" "keelson pki rotate-ca" </dev/null || return
    done < <(find "$work"/[0-9]/pki -name 'kubelet-*.key' 2>/dev/null)
    run_step "h$h" "kubectl delete csr $1"
}
# Follows the remedy of the first problem that has a step for this situation. Fails if any host has a problem.
follow_doctor() {
    local h line problem='' acted='' all='' problems step='^    (([^:]+), )?on (h[0-9]|a master): (.*)$'
    local full_disk='^the supervisor of h([0-9]) .*(is nearly full|No space left on device)'
    for h in $(those is_up); do
        problems=$(problems_of "$h")
        all+=${problems:+"h$h: $problems"$'\n'}
        while IFS= read -r line; do
            if [[ $line != '    '* ]]; then
                [ -z "$acted" ] || break 2
                problem=$line
            elif [[ $line == '    unless that key is destroyed, '*'then delete the request' && $problem =~ the\ request\ ([^ ]+) ]]; then
                ! retire_certificate "${BASH_REMATCH[1]}" || acted=1
            elif [[ $line =~ ^\ {4}free\ disk\ space\ on\ h([0-9]) || ($line == '    remove the cause;'* && $problem =~ $full_disk) ]]; then
                echo "    h${BASH_REMATCH[1]}: free disk space" && resize_disk "${BASH_REMATCH[1]}" "$DISK" && acted=1
            elif [[ $line =~ $step ]]; then
                set -- "${BASH_REMATCH[2]}" "${BASH_REMATCH[3]}" "${BASH_REMATCH[4]}"
                ! holds "$1" "$problem" || ! run_step "$2" "$3" || acted=1
            fi
        done <<<"$problems"
        [ -z "$acted" ] || break
    done >>"$work/operator.log" 2>&1
    printf %s "$all"
    [ -z "$all" ]
}
