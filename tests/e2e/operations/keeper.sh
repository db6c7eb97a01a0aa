#!/usr/bin/env bash
# Whatever ends by itself is started again, later each time; what keelson stops stays stopped. keelson status says how often, and who
# leads; rsctl.env puts rsctl on the PATH.
. tests/e2e/lib/lib.sh

process() { keelson status | awk -v m="$1" -v p="$2" '$1 == m && $3 == p { print $4, $6 }'; }
is() { [ "$(process "$1" "$2")" = "$3" ]; }
pid_of() { cut -d' ' -f1 "$CLUSTER_DIR/pids/$1.$2"; }
leads() { keelson status | grep -qE "^the store is led by $1, controllers by $2, scheduler by $3\$"; }

step "who leads"
"$bin/keelson" up --masters 3 --nodes 0 --dir "$CLUSTER_DIR" >"$work/up" 2>&1 || fail "keelson up: $(tail -n 3 "$work/up")"
until_true 20 "each has a leader" leads 'master-[123]' 'master-[123]' 'master-[123]'
(
    PATH=/usr/bin:/bin
    # shellcheck disable=SC1091 # written by keelson up
    . "$CLUSTER_DIR/rsctl.env" && . "$CLUSTER_DIR/rsctl.env"
    [ "$PATH" = "/usr/bin:/bin:$(readlink -f "$bin")" ] || fail "PATH is $PATH"
    command rsctl get --prefix --keys-only --limit 1 /registry | grep -q ^/registry
) || fail "rsctl does not work after rsctl.env was read"
store=$(keelson status | sed -n 's/^the store is led by \([^,]*\),.*/\1/p')
# shellcheck disable=SC1091 # written by keelson up
endpoint=$(. "$CLUSTER_DIR/rsctl.env" && cut -d, -f"${store#master-}" <<<"$RSCTL_ENDPOINTS")
[ "$("$bin/rsctl" --endpoints "$endpoint" \
    --cacert "$CLUSTER_DIR/pki/store-ca.crt" --cert "$CLUSTER_DIR/pki/store-client.crt" --key "$CLUSTER_DIR/pki/store-client.key" \
    endpoint status | cut -d, -f9)" = " true" ] || fail "$store does not lead the store"

step "what ends by itself"
for part in scheduler controllers apiserver raftstore; do kill -9 "$(pid_of master-2 $part)" || fail "kill $part"; done
kill -TERM "$(pid_of balance balance)"
for part in scheduler controllers apiserver raftstore; do until_true 20 "$part runs again" is master-2 $part "running 1"; done
until_true 20 "the balancer runs again" is balance balance "running 1"
is master-1 scheduler "running 0" || fail "master-1's scheduler: $(process master-1 scheduler)"
begin=$EPOCHREALTIME
kill -9 "$(pid_of master-2 scheduler)"
until_true 20 "the scheduler runs a third time" is master-2 scheduler "running 2"
awk "BEGIN{exit !($EPOCHREALTIME - $begin >= 2)}" || fail "it was started again as soon as the first time"

step "a long log is rotated, but not the audit log"
log=$CLUSTER_DIR/logs/master-2.scheduler.log
{ head -c 11M /dev/zero && printf '\nthe last line\n'; } | tee -a "$log" >"$CLUSTER_DIR/logs/audit.log"
keelson stop balance >/dev/null && keelson start balance >/dev/null || fail "restart the supervisor"
is_short() { [ "$(stat -c %s "$log")" -lt 1000000 ]; }
until_true 20 "the log is rotated" is_short
expect "the size of the copy" '^10485760$' "$(stat -c %s "$log.1")"
grep -aq 'the last line' "$log.1" || fail "the copy lacks the log's end"
until_output 20 "the log keeps its end" '^the last line$' head -n 1 "$log"
expect "the rotated files" "^$log.1\$" "$(echo "$CLUSTER_DIR"/logs/*.1)"

step "what is stopped"
keelson stop master-3 >/dev/null || fail "stop"
kill -9 "$(pid_of master-1 scheduler)"
until_true 20 "another one is started again meanwhile" is master-1 scheduler "running 1"
is master-3 scheduler "stopped 0" || fail "master-3's scheduler: $(process master-3 scheduler)"

step "a start replaces a process that is exiting"
# The exit of its main thread lasts as long as the other thread.
python3 -c 'import ctypes, threading, time
threading.Thread(target=time.sleep, args=(3,)).start()
ctypes.CDLL(None).pthread_exit(0)' &
exiting=$!
until_true 20 "its exit has begun" test ! -e "/proc/$exiting/exe"
cut -d' ' -f1,22 "/proc/$exiting/stat" >"$CLUSTER_DIR/pids/master-3.scheduler"
keelson start master-3 >/dev/null || fail "start master-3"
[ "$(pid_of master-3 scheduler)" != "$exiting" ] || fail "it counts as running"

step "status fails without a quorum, and only then"
keelson stop master-1 >/dev/null || fail "stop the first master instead"
until_true 30 "two masters are enough" keelson status
keelson kill master-2 >/dev/null || fail "kill"
out=$(keelson status)
expect "the exit code" '^3$' $?
expect "one master" "PROBLEM: the store has no quorum" "$out"
