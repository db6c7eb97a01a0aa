# Opens what a release has stored: $all/DIRECTORY has store.tar.xz, snapshot.xz and keys.json.xz. Sourced after lib.sh.
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj "/CN=store" -addext 'subjectAltName=IP:127.0.0.1,IP:172.30.77.23,IP:172.30.77.24,IP:172.30.77.25' \
    -keyout "$work/key" -out "$work/cert" 2>/dev/null || fail "no certificate"
export RSCTL_CACERT=$work/cert RSCTL_CERT=$work/cert RSCTL_KEY=$work/key RSCTL_ENDPOINTS=127.0.0.1:25102

run_store() { # directory, member, cluster: a store alone, until end_store
    local self=$2=127.0.0.1
    "$bin/raftstore" --data "$1" --member-id "$2" --cluster-id "$3" --members "$self:25101" --clients "$self:25102" \
        --listen-peer 127.0.0.1:25101 --listen-client 127.0.0.1:25102 --listen-http 127.0.0.1:25103 \
        --ca "$work/cert" --cert "$work/cert" --key "$work/key" >>"$work/store.log" 2>&1 &
    store=$!
    helpers=("$store")
    until_true 30 "the store is ready" curl -fs http://127.0.0.1:25103/readyz
}
end_store() {
    kill "$store"
    wait "$store" || fail "the store ends with $?: $(tail -n 3 "$work/store.log")"
    helpers=()
}
same_keys() { # what, flags of rsctl get…: every key with its revisions, version, lease and value
    rsctl get --prefix "" -w json "${@:2}" >"$work/now.json" || fail "$1: the keys cannot be read"
    xz -dc "$released/keys.json.xz" | jq -S .kvs >"$work/wanted"
    jq -S .kvs "$work/now.json" >"$work/got"
    [ "$(jq length "$work/wanted")" -gt 100 ] || fail "$1: there are no keys to compare"
    cmp -s "$work/wanted" "$work/got" || fail "$1: $(diff "$work/wanted" "$work/got" | cut -c 1-200 | head -n 20)"
    echo "  $1: $(jq length "$work/got") keys are as they were"
}

opens() { # directory, member, cluster, number of leases
    released=$all/$1 old_member=$2 old_cluster=$3
    step "$1: the data directory"
    rm -rf "$work"/{store,alone,restored}
    tar -xJf "$released/store.tar.xz" -C "$work" || fail "the released directory cannot be unpacked"
    cp -a "$work/store" "$work/alone"
    run_store "$work/alone" "$old_member" "$old_cluster"
    same_keys "the data directory" --rev "$(xz -dc "$released/keys.json.xz" | jq '.revision // .header.revision')" # it went on for a moment
    expect "the leases" "^found $4 leases" "$(rsctl lease list)"
    [ -z "${RSCTL_USER:-}" ] || has_users
    end_store

    step "$1: the snapshot"
    xz -dc "$released/snapshot.xz" >"$work/snapshot" || fail "the released snapshot cannot be unpacked"
    rsctl snapshot restore "$work/snapshot" --data-dir "$work/restored" --member-id 00000000000000c1 --cluster-id 000102030405060708090a0b0c0d0e0f \
        --members 00000000000000c1=127.0.0.1:25101 --clients 00000000000000c1=127.0.0.1:25102 >"$work/said" 2>&1 || fail "$(cat "$work/said")"
    run_store "$work/restored" 00000000000000c1 000102030405060708090a0b0c0d0e0f
    same_keys "the snapshot"
    [ -z "${RSCTL_USER:-}" ] || has_users
    end_store
}
has_users() {
    local user
    for user in shop late; do
        expect "$user reads its keys" /old/leased "$(RSCTL_USER=$user:$user-word rsctl get --prefix /old/ --keys-only)"
        expect "and no others" "permission denied" "$(RSCTL_USER=$user:$user-word rsctl get --prefix /registry/ --keys-only 2>&1)"
    done
}
