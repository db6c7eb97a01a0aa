#!/usr/bin/env bash
# A seeded sequence of an operator's actions and accidents on installed hosts, beside a writer and a pod with a volume. After each one,
# the operator follows `keelson doctor` word for word. The cluster must then be healthy, with every acknowledged write and the volume.
# Only a restore may lose writes: those after its backup. Needs root.
#   SEED=7 ACTIONS=15 bash tests/e2e/operations/operator_model.sh
#   ACTIONS="reboot recover! join" …     these actions; "!" interrupts the action's command
own_mounts=1
. tests/e2e/lib/lib.sh
hosts=5
. tests/e2e/lib/hosts.bash
. tests/e2e/lib/operator.bash
VOLUME_HOST=4 # its disk is never lost
mkdir "$work/programs" && cp -R "$bin"/* "$work/programs" && bin=$work/programs || fail "copy the programs"
for ((i = 1; i <= hosts; i++)); do mkdir "$work/$i" && mount -t tmpfs -o "size=$DISK,mode=755" tmpfs "$work/$i" || fail "the disk of h$i"; done
finish() {
    local status=$?
    rm -f "$work/writes"
    [ "$status" = 0 ] || { echo "--- seed ${SEED:-1}; the operator's last steps" && tail -n 25 "$work/operator.log"; }
    (exit "$status")
    leave
    umount -l "$work"/[0-9]
    return "$status"
}
trap 'finish; cleanup' EXIT

# bash's own generator differs between its versions.
state=${SEED:-1}
draw() { # below; sets `drawn`
    state=$(((state * 1103515245 + 12345) % 2147483648))
    drawn=$((state / 65536 % $1))
}
pick() { # words; sets `picked`
    draw $#
    picked=${*:drawn+1:1}
}
count() { those "$1" | wc -l; }

# --- the writer and the checks ---

as_admin() { # host, path, further arguments of curl
    local pki=$work/$1/pki
    on "$1" curl -sSf -m 5 --cacert "$pki/ca.crt" --cert "$pki/admin.crt" --key "$pki/admin.key" "https://127.0.0.1:6443$2" "${@:3}"
}
write_all() { # through the masters in $work/writes, until that file is gone
    local n=0 through
    while read -ra through <"$work/writes"; do
        n=$((n + 1))
        [ "${#through[@]}" = 0 ] || {
            flock 9
            as_admin "${through[n % ${#through[@]}]}" /api/v1/namespaces/default/configmaps -o /dev/null -H 'Content-Type: application/json' \
                -d "{\"metadata\":{\"name\":\"w-$n\"}}" && echo "w-$n" >>"$work/acknowledged"
        } 9>"$work/writing"
        sleep 0.5 # the rate of the load
    done 2>/dev/null
}
write_through() { # hosts; returns when no write through other hosts is in flight
    echo "$*" >"$work/writes.next" && mv "$work/writes.next" "$work/writes" && flock "$work/writing" true
}
check_writes() { # host
    local expected found
    expected=$(sort "$work/acknowledged")
    found=$(as_admin "$1" /api/v1/namespaces/default/configmaps | jq -r '.items[].metadata.name' | sort) || return
    found=$(comm -23 <(echo "$expected") <(echo "$found"))
    [ -z "$found" ] || echo "$found" >"$work/lost"
}
volume_has() { [ "$(kubectl --request-timeout=10s exec db-0 -- cat /data/file)" = "$1" ]; }
has_more_writes() { [ "$(wc -l <"$work/acknowledged")" -gt "$1" ]; }
settle() {
    local h shown problems begun=$SECONDS rounds=0
    shown=$(wc -l <"$work/operator.log")
    # Not until_true, which allows a number of tries: one try may run a command that takes minutes.
    until problems=$(follow_doctor); do
        [ $((SECONDS - begun)) -lt $((300 * patience)) ] || fail "the cluster is not healthy after five minutes: $problems"
        sleep $(((rounds += 1) < 3 ? 1 : 2)) # a round runs doctor on every host
    done
    echo "  healthy after $((SECONDS - begun)) s"
    tail -n "+$((shown + 1))" "$work/operator.log" | grep -E '^    h[0-9]'
    [ ! -e "$work/unclear" ] || fail "$(sort -u "$work/unclear")"
    quorum_is_lost='' masters_replaced=''
    at=$(healthy_master) KUBECONFIG=$work/$at/admin.kubeconfig
    # shellcheck disable=SC2046 # numbers
    write_through $(those is_master)
    until_true 30 "a new write" has_more_writes "$(wc -l <"$work/acknowledged")" >/dev/null
    for h in $(those is_master); do until_true 30 "a list through h$h" check_writes "$h" >/dev/null; done
    [ ! -e "$work/lost" ] || fail "acknowledged writes are lost: $(tr '\n' ' ' <"$work/lost")"
    until_true 120 "the volume" volume_has precious
}

# --- actions; each has a function can_ACTION, unless it is always possible ---

# Runs the action's command. If `interrupted` is set, kills it at a random moment of its first two seconds.
attempt() { # host, arguments
    local out
    echo "    h$1# keelson ${2} ${3:-}" >>"$work/operator.log"
    draw 40
    if [ -n "$interrupted" ]; then
        confirmed on "$1" timeout --foreground -s KILL "$(((drawn + 1) * 50))e-3" \
            "$bin/keelson" "${@:2}" --dir "$work/$1" >>"$work/operator.log" 2>&1
        return 0
    fi
    out=$(host "$@" 2>&1) || fail "h$1# keelson ${*:2}: $out"
}
join_line() { run_step "a master" "keelson token $*" >/dev/null || fail "keelson token"; }
wipe() { # host: a new disk
    power_off "$1"
    umount -l "$work/$1" && mount -t tmpfs -o "size=$DISK,mode=755" tmpfs "$work/$1" || fail "a new disk for h$1"
}
pick_among() { # predicate
    local all
    mapfile -t all < <(those "$1")
    pick "${all[@]}"
}
is_spare() { is_empty "$1" && [ "$1" != "$VOLUME_HOST" ]; }
may_go() { [ "$1" != "$VOLUME_HOST" ] && { is_node "$1" || { is_master "$1" && [ "$(count is_master)" -ge 3 ]; }; }; }
may_leave() { is_node "$1" || { is_master "$1" && [ "$(count is_master)" -ge 2 ]; }; }

can_join() { [ "$(count is_spare)" -gt 0 ]; }
do_join() {
    pick_among is_spare
    if [ "$(count is_master)" -lt 3 ]; then join_line --master; else join_line; fi
    attempt "$picked" "${printed[@]}" --host "h$picked"
}
do_down() {
    pick_among may_leave
    local h=$picked
    attempt "$h" down
    [ "$h" = "$VOLUME_HOST" ] || return 0
    ! is_installed "$h" || interrupted='' attempt "$h" down
    join_line
    interrupted='' attempt "$h" "${printed[@]}" --host "h$h"
}
can_remove() { [ "$(count may_go)" -gt 0 ]; }
do_remove() { # a host is taken for lost, and then boots after all
    pick_among may_go
    local h=$picked
    power_off "$h"
    if [ "$(jq .masters "$work/$h/cluster.json")" = 1 ]; then
        attempt "$(healthy_master)" master remove "h$h"
    else
        run_step "a master" "kubectl delete node h$h" >/dev/null || fail "delete the node"
    fi
    settle
    power_on "$h"
}
can_reinstall() { can_remove; }
do_reinstall() {
    pick_among may_go
    local h=$picked
    if is_master "$h"; then join_line --master; else join_line; fi
    local words=("${printed[@]}")
    wipe "$h"
    power_on "$h"
    # A join may be refused while the old installation still counts, or because it printed the command.
    attempt_or_settle "$h" "${words[@]}" --host "h$h"
}
attempt_or_settle() { (attempt "$@") >>"$work/operator.log" || ! is_installed "$1" || fail "a failed join has left a cluster on h$1"; }
addresses=10
do_address() {
    pick_among is_up
    [ "$(those is_master)" != "$picked" ] || masters_replaced=1
    power_off "$picked"
    on "$picked" ip addr flush dev eth0 && on "$picked" ip addr add "$network.$((addresses += 1))/24" dev eth0 || fail "a new address"
    ip link set "$name.$picked" up && on "$picked" ip route add default via "$network.254" || fail "its route"
    power_on "$picked"
}
do_reboot() { # one host, or all
    local h all
    draw 3
    if [ "$drawn" = 0 ]; then all=$(those is_up); else pick_among is_up && all=$picked; fi
    for h in $all; do power_off "$h"; done
    for h in $all; do power_on "$h"; done
}
sees_full_disk() { grep "the disk of the master h$1 is nearly full" <<<"$(host "${2:-$1}" status)"; } # host, where to ask
leave_free() { resize_disk "$1" "$(($(df --output=used -m "$work/$1" | tail -n 1) + $2))m"; }         # host, MiB
do_full() {                                                                                           # free MiB
    pick_among is_master
    leave_free "$picked" "${1:-32}"
    until_true 30 "status names the full disk" sees_full_disk "$picked"
    [ "$(count is_master)" -lt 3 ] || until_true 30 "writes continue" has_more_writes "$(wc -l <"$work/acknowledged")"
}
stops_under_writes() { # host
    head -c 700000 /dev/urandom | base64 -w 0 | jq -R '{metadata: {generateName: "large-"}, stringData: {text: .}}' |
        as_admin "$at" /api/v1/namespaces/default/secrets -o /dev/null -H 'Content-Type: application/json' -d @-
    grep 'this member is stopping: .*No space left on device' "$work/$1/logs/master.raftstore.log"
}
# Only for a fixed plan with three masters: the other two accept the writes that fill the log segment.
do_overflow() {
    local h
    # The store's last message must not be cut off by the full disk.
    for h in $(those is_master); do fallocate -n -l 1M "$work/$h/logs/master.raftstore.log" || fail "fallocate"; done
    do_full 160 # below the store's floor, but enough to finish one log segment of 64 MiB and allocate the next
    until_output 120 "its archive fails" "the supervisor of h$picked fails" problems_of "$at"
    leave_free "$picked" 32
    # Three tries for each second, of 0.9 MiB each: they must fill two segments and the free space.
    until_true 90 "the store has no room for its next log segment" stops_under_writes "$picked"
    expect "doctor" "only [0-9]+ MiB are free" "$(problems_of "$picked")"
    for h in $(those is_master); do until_true 30 "status on h$h names the full disk" sees_full_disk "$picked" "$h"; done
}
do_rotate() {
    rm -f "$work/backup" # its CAs are no longer the nodes'
    attempt "$at" pki rotate-ca
}
do_upgrade() {
    local h file
    for file in "$bin"/*; do
        [ -d "$file" ] || { cp "$file" "$file.new" && mv "$file.new" "$file"; } || fail "install"
    done
    for h in $(those is_up); do attempt "$h" upgrade; done
}
do_backup() {
    cp "$work/acknowledged" "$work/next.acknowledged"
    attempt "$at" snapshot save "$work/next"
    [ -e "$work/next" ] || return 0
    host "$at" snapshot verify "$work/next" >/dev/null || fail "a saved backup is not intact"
    mv "$work/next" "$work/backup" && mv "$work/next.acknowledged" "$work/backup.acknowledged" && cp "$work/$at/backup.key" "$work/key"
}
do_restore() { # all masters are lost
    local h old
    [ -e "$work/backup" ] || interrupted='' do_backup
    write_through
    old=$(those is_master)
    for h in $old; do wipe "$h" && power_on "$h"; done
    cp "$work/backup.acknowledged" "$work/acknowledged"
    pick_among is_spare
    h=$picked masters_replaced=1
    attempt "$h" snapshot restore "$work/backup" --take-over --key "$work/key" --host "h$h"
    is_installed "$h" || interrupted='' attempt "$h" snapshot restore "$work/backup" --take-over --key "$work/key" --host "h$h"
}
can_recover() { [ "$(count is_master)" -ge 2 ]; }
do_recover() { # all masters but one are taken for lost, and boot again after the recovery
    local h old survivor
    pick_among is_master
    survivor=$picked old=$(those is_master | grep -vx "$picked")
    write_through
    # shellcheck disable=SC1090 # written by keelson
    (. "$work/$survivor/rsctl.env" && on "$survivor" "$bin/rsctl" get keelson/any) || fail "h$survivor does not catch up"
    for h in $old; do power_off "$h"; done
    write_through "$survivor"
    quorum_is_lost=1 masters_replaced=1
    [ -z "$interrupted" ] || attempt "$survivor" recover
    settle
    for h in $old; do power_on "$h"; done
    # shellcheck disable=SC2046 # numbers
    write_through $(those is_master)
}

step "three masters, a node, and a pod with a volume"
touch "$work/operator.log" "$work/acknowledged"
out=$(host 1 init --host h1 2>&1) || fail "init: $out"
take_lines "$out"
for i in 2 3; do out=$(host "$i" "${master[@]}" --host "h$i" 2>&1) || fail "join: $out"; done
out=$(host "$VOLUME_HOST" "${node[@]}" --host "h$VOLUME_HOST" 2>&1) || fail "join: $out"
export KUBECONFIG=$work/1/admin.kubeconfig
kubectl apply -f - >/dev/null <<'YAML' || fail "a StatefulSet"
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: db, image: "keelson/demo:1", volumeMounts: [{name: data, mountPath: /data}]}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
YAML
until_true 60 "the pod writes to its volume" kubectl exec db-0 -- sh -c 'echo precious >/data/file'
write_through 1 2 3
write_all &
helpers+=("$!")
settle

all_actions=(join down remove reinstall address reboot full rotate upgrade backup restore recover)
is_possible() { ! declare -F "can_$1" >/dev/null || "can_$1"; }
if [[ ${ACTIONS:=15} == *[a-z]* ]]; then read -ra plan <<<"$ACTIONS"; else mapfile -t plan < <(seq "$ACTIONS"); fi
for action in "${plan[@]}"; do
    if [[ $action != *[a-z]* ]]; then
        possible=()
        for one in "${all_actions[@]}"; do ! is_possible "$one" || possible+=("$one"); done
        [ "$(count is_master)" -ge 3 ] || ! can_join || possible+=(join join join) # back to three masters soon
        pick "${possible[@]}"
        action=$picked
        draw 3
        [ "$drawn" != 0 ] || action+='!'
    fi
    step "$action; masters: $(those is_master | tr '\n' ' ')"
    interrupted=${action//[a-z]/}
    "do_${action%!}"
    settle
done
echo "  $(wc -l <"$work/acknowledged") acknowledged writes are there"
