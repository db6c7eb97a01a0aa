# For tests that start store members themselves: the directory $dir, and certificates in it. At the exit, the processes
# in `pids` are killed, and the file systems on its subdirectories are unmounted. A failure prints its files *.log.
set -uo pipefail
. tests/support/script.bash
bin=${KEELSON_BIN:-$PWD/build/release/bin}
dir=$(mktemp -d)
declare -A pids=()
unset RSCTL_ENDPOINTS RSCTL_CACERT RSCTL_CERT RSCTL_KEY

remove_members() {
    local disk
    [ "${#pids[@]}" = 0 ] || {
        kill -9 "${pids[@]}"
        wait "${pids[@]}"
    } 2>/dev/null
    for disk in "$dir"/*/; do ! mountpoint -q "$disk" || umount "$disk" || umount -l "$disk"; done
    rm -rf "$dir"
}
at_exit remove_members

explain_failure() { tail -n 20 "$dir"/*.log 2>/dev/null; }

authority() { # name
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj "/CN=$1" \
        -keyout "$dir/$1.key" -out "$dir/$1.crt" 2>/dev/null || fail "authority $1"
}

certificate() { # name, authority, days or nothing for two
    openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$1" \
        -keyout "$dir/$1.key" -out "$dir/$1.csr" 2>/dev/null
    openssl x509 -req -in "$dir/$1.csr" -CA "$dir/$2.crt" -CAkey "$dir/$2.key" -CAcreateserial -days "${3:-2}" \
        -extfile <(printf 'subjectAltName=IP:127.0.0.1,DNS:localhost\nextendedKeyUsage=serverAuth,clientAuth\n') \
        -out "$dir/$1.crt" 2>/dev/null || fail "certificate $1"
}
