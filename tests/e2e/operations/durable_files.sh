#!/usr/bin/env bash
# When a command has ended, a power loss takes neither the host's keys and settings nor a backup. The power loss is simulated: the
# test replays the command's system calls, and keeps only what was synced. Needs root.
# check-all: lifecycle
# release build: LeakSanitizer does not run under strace
. tests/e2e/lib/lib.sh
hosts=4
. tests/e2e/lib/hosts.bash
. tests/e2e/lib/lifecycle.bash

# Prints the files whose content, or whose entry in their directory, is not synced at the end of the trace.
unsynced() {
    awk -F'"' '
        function parent(path) { sub("/[^/]*$", "", path); return path }
        / = -1 / { next }
        /^openat.*O_CREAT/ { content[$2]; entry[$2] }
        /^rename/ { delete content[$4]; if ($2 in content) content[$4]; entry[$4]; delete content[$2]; delete entry[$2] }
        /^unlink/ { delete content[$2]; delete entry[$2] }
        /^f(data)?sync/ { split($0, fd, /[<>]/); delete content[fd[2]]; for (file in entry) if (parent(file) == fd[2]) delete entry[file] }
        END { for (file in content) print file; for (file in entry) print file }' "$work/trace" | sort -u
}
is_durable() { # host, arguments
    local precious='/(pki/[^/]*|cluster\.json|admin\.kubeconfig|[^/]*\.backup|store)'
    step "$2"
    out=$(on "$1" strace -qq -y -o "$work/trace" -e 'trace=/^(openat|rename.*|unlink.*|f(data)?sync)$' "$bin/keelson" "${@:2}" --dir "$work/$1" 2>&1) ||
        fail "keelson ${*:2}: $out"
    expect "the trace" "^rename.*$precious\"" "$(cat "$work/trace")"
    refuse_output "files that keelson $2 has not synced" "$precious$" unsynced
}

is_durable 1 init --host h1
take_lines "$out"
is_durable 2 "${master[@]}" --host h2
is_durable 3 "${node[@]}" --host h3
is_durable 1 snapshot save "$work/cluster.backup"
is_refused 'has no master-1: it has master, ' 1 stop master-1
for i in 3 2 1; do power_off "$i"; done
is_durable 4 snapshot restore "$work/cluster.backup" --key "$(find "$work/1" -name backup.key)" --host h4
