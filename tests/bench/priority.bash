# The kernel shares the CPU among sessions, and `keelson up` starts each server in its own. So a benchmark with a raised
# priority would favor its load and its peer over keelson.
share_priority() { # cluster: its servers get the priority of this session
    local nice file server
    [ -e /proc/self/autogroup ] || return 0
    read -r _ _ nice </proc/self/autogroup || return 0 # empty outside any group
    [ "$nice" != 0 ] || return 0

    for file in "$1"/pids/*; do
        read -r server _ <"$file"
        echo "$nice" >"/proc/$server/autogroup"
    done
}
