# What the tests of keelson chaos on installed hosts share. Sourced after sshd.bash and hosts.bash, with `names` set by host number.
# The programs are those of `make install`, and the controlling machine is host 1.
tools/install.sh "$bin" build/images /usr "$work/root" >"$work/install.log" 2>&1 || fail "install: $(<"$work/install.log")"
bin=$work/root/usr/lib/keelson
unset KEELSON_BIN
# The hosts' directories, under a name that a shell must not interpret.
awkward="$work/a b'\$(touch $work/expanded)+%41,*"
mkdir -p "$awkward"
for ((i = 1; i <= hosts; i++)); do
    ln -s "$work/$i" "$awkward/${names[i]}"
    sshd_start "$i"
done
access=(--dir "$work/1" --ssh-options "$ssh_options" --remote-dir "$awkward/{host}")
chaos() { on 1 "$bin/keelson" chaos "$@" "${access[@]}" </dev/null 2>&1; }

running='' # the process of chaos_start, which leads its own group
chaos_start() {
    : >"$work/chaos.log"
    set -m
    nsenter --net="/run/netns/$name-1" "$bin/keelson" chaos "$@" --yes "${access[@]}" </dev/null >"$work/chaos.log" 2>&1 &
    running=$!
    set +m
}
printed() { [ "$(grep -cE -- "$1" "$work/chaos.log")" -ge "${2:-1}" ]; } # pattern, times
chaos_ends() {                                                           # signal, exit code; sets $out, and $folder after a run
    local status
    kill "-$1" "$running"
    wait "$running"
    status=$? running='' out=$(<"$work/chaos.log")
    [ "$status" = "$2" ] || fail "keelson chaos exited with $status instead of $2: $out"
    folder=$(tail -n 1 <<<"$out")
}
chaos_kill() {
    [ -z "$running" ] || { kill -KILL -- "-$running" && wait "$running"; } 2>/dev/null
    running=''
}
chaos_leave() {
    local status=$? socket
    chaos_kill
    [ -z "${E2E_KEEP:-}" ] || [ ! -d "$work/runs" ] || { mkdir -p "$E2E_KEEP" && cp -r "$work/runs/." "$E2E_KEEP"; }
    rm -f /run/keelson-chaos/*.timer
    for socket in /run/keelson-chaos/ssh-*; do [ ! -S "$socket" ] || ssh -F /dev/null -S "$socket" -O exit none 2>/dev/null; done
    return "$status"
}
trap 'chaos_leave; leave; cleanup' EXIT

is_cut() { on "$1" nft list tables | grep keelson_nemesis; } # host
no_fault() {
    local i
    for ((i = 1; i <= hosts; i++)); do ! is_cut "$i" || return 1; done
    ! compgen -G '/run/keelson-chaos/*.timer'
}
store() { (. "$work/1/rsctl.env" && on 1 "$bin/rsctl" "$@"); }
no_load() {
    local keys
    is_gone namespace keelson-chaos && keys=$(store get --prefix --keys-only keelson-chaos/) && [ -z "$keys" ]
}
