# The OOM scores of an installed host, whose data directory is $directory. Sourced after lib.sh.
scores=({raftstore,apiserver,controllers,scheduler,balance,keeper,ingress}:-997 {nodeagent,netproxy}:-999)

shims() { pgrep -f -- "shim .*$directory/"; }
haproxies() { pgrep -f -- "$directory/data/node/ingress/haproxy.cfg"; }

has_score() { # score, what, process IDs
    local pid
    [ -n "$3" ] || fail "$2 does not run"
    for pid in $3; do expect "the score of $2" "^$1$" "$(cat "/proc/$pid/oom_score_adj")"; done
    echo "  $2: $1"
}
