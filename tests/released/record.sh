#!/usr/bin/env bash
# Records what a release stores, and how it lists that, in tests/released/samples/RELEASE. e2e/released opens each
# sample. Run it once for each release, from the repository's root. All keys and passwords are made for the sample.
# Needs root.
#   tests/released/record.sh RELEASE DIRECTORY      DIRECTORY has that release's programs
[ $# = 2 ] || { echo "usage: tests/released/record.sh RELEASE DIRECTORY" >&2 && exit 2; }
release=$1 own_mounts=1
. tests/e2e/lib/lib.sh
needs containers
. tests/e2e/lib/released.bash
bin=/var/lib/keelson-programs CLUSTER_DIR=/var/lib/keelson-local sample=$work/sample
KUBECONFIG=$CLUSTER_DIR/admin.kubeconfig
mkdir -p "$bin" "$sample"/{local,witness,host} && cp -R "$2"/* "$bin" || fail "copy the programs"
ln -s "$CLUSTER_DIR" "$work/cluster" # for the cleanup

since() { [ "$(printf '%s\n' "$1" "$release" | sort -V | head -n 1)" = "$1" ]; } # release
must() { out=$("$@" 2>&1) || fail "$*: $out"; }
store_objects() { # file for their list
    until_true 30 "the objects are stored" kubectl apply --validate=false -f tests/released/objects.yaml
    until_output 30 "the controllers act" pod/web kubectl get pods -n keep -o name
    list_objects >"$1" || fail "the objects cannot be read"
}
change_keys() { # number of writes, to 100 keys
    local i
    for ((i = 1; i <= $1; i++)); do must at_store 0 put "/old/$((i % 100))" "value $i $(printf %01000d "$i")"; done
    must at_store 0 del /old/7
}

record_local() {
    local into=$sample/local flags=() user
    ! since 0.2 || flags=(--keep=false)
    must "$bin/keelson" up --masters 1 --nodes 0 --dir "$CLUSTER_DIR" "${flags[@]}"
    store_objects "$into/objects"
    must keelson stop master-1
    cp -a "$CLUSTER_DIR"/{cluster.json,data/master-1/store} "$into" || fail "copy the store"
    must keelson down

    start_founder "$into/store" "$(jq -r .id "$into/cluster.json")" \
        "$(jq -r '.members[0].storeId' "$into/cluster.json")" --segment-bytes 1m
    await_store 0
    change_keys 110
    must at_store 0 lease grant 100000000
    must at_store 0 put /old/leased value --lease "$(awk '{print $2}' <<<"$out")"
    if since 0.2; then
        administer role add old
        administer role grant-permission old readwrite /old/ --prefix
        for user in root shop; do administer user add "$user:$user-word"; done
        administer user grant-role root root
        administer user grant-role shop old
        administer auth enable
        local -x RSCTL_USER=root:root-word
        echo shop >"$into/users"
    fi
    must at_store 0 snapshot save "$into/snapshot"
    keys_of 0 >"$into/keys" && at_store 0 lease list | sort >"$into/leases" || fail "the store cannot be listed"
    stop_store 0
}

await_voter() { # number
    voters() { [ "$(at_store 0 member list | grep -c ', false')" -gt "$1" ]; }
    until_true 60 "member $1 votes" voters "$1"
}
# The second member misses the last writes, which the first one and the witness commit.
record_witness() {
    start_witnessed "$sample/witness" await_voter
    change_keys 80
    stop_store 1
    until_true 30 "a write without the second member" at_store 0 put /old/late value
    keys_of 0 >"$sample/witness/keys" || fail "the store cannot be listed"
    stop_store 0 2
    ls "$sample"/witness/first/snap-* >/dev/null || fail "the member has taken no snapshot"
}

add_secret() { # name, the providers of the encryption from now on
    local file=$host_directory/pki/encryption.yaml settings=$host_directory/cluster.json
    if [ $# = 2 ]; then
        on_first stop master
        echo "{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration,
            resources: [{resources: [secrets], providers: [$2, {identity: {}}]}]}" >"$file"
        jq --arg flag "--encryption-provider-config $file" '.apiserverArguments = $flag' "$settings" >"$work/edited" &&
            cat "$work/edited" >"$settings" || fail "edit cluster.json"
        on_first start master
    fi
    until_true 60 "the Secret $1" kubectl -n keep create secret generic "$1" "--from-literal=word=kept $1"
    must kubectl -n keep label secret "$1" word=yes
}
provider() { echo "{$1: {keys: [{name: $1, secret: $(openssl rand -base64 32)}]}}"; }
# Keeps the last base up to the revision, and the later files. The fourth part of a name is the file's last revision.
drop_early_files() { # directory, revision
    rm -rf "$1"/{unsent,metrics}
    (cd "$1" && printf '%s\n' *-*-*-*-* | sort -t - -k 4,4nr | awk -F - -v most="$2" '
        !base && /\.base$/ && $4 <= most { base = $4; kept = $0 }
        { last[$0] = $4 }
        END { for (name in last) if (last[name] <= base && name != kept) print name }' | xargs -r rm)
}
copy_archive() { # the sample's directory, a revision that the copy must have
    cp -rT "$host_directory/backups/archive" "$1/archive" && archived_keys "$1" "$2"
}
# From 1.1 on, the second version of a large object is archived as a difference.
record_archive() {
    local into=$sample/host revision word
    for word in first second; do
        { seq 5000 && echo "$word"; } >"$work/large"
        kubectl -n keep create configmap large --from-file "$work/large" --dry-run=client -o json >"$work/large.json"
        revision=$(kubectl apply --server-side -f "$work/large.json" -o 'jsonpath={.metadata.resourceVersion}')
        until_true 120 "the archive has the $word version" copy_archive "$into" "$revision"
    done
    echo "$revision" >"$into/archived-revision"
    drop_early_files "$into/archive" "$revision"
    archived_keys "$into" "$revision" >"$into/archived-keys" || fail "the archive cannot be listed"
}
record_host() {
    local into=$sample/host cbc
    printf '%032d\n' 1 >"$work/machine-id" # a Node reports it
    [ ! -e /etc/machine-id ] || mount --bind "$work/machine-id" /etc/machine-id || fail "cover the machine's ID"
    use_hosts 2
    cp -r "$KEELSON_IMAGES" "$bin/images" && KEELSON_IMAGES=$bin/images || fail "copy the images"
    on_first init --host h1 --pods --backup-every 7h --backup-command 'test -s {}'
    take_lines "$out"
    cp "$(find "$host_directory" -name backup.key)" "$into" || fail "the backups have no key"
    store_objects "$into/objects"
    run_on_volume writer
    must kubectl -n keep exec writer -- sh -c 'echo rows >/v/table'
    must kubectl -n keep delete pod writer

    cbc=$(provider aescbc)
    add_secret in-plain
    add_secret under-cbc "$cbc"
    add_secret under-gcm "$(provider aesgcm), $cbc"
    list_secrets >"$into/secrets" || fail "the Secrets cannot be read"
    on_first snapshot save "$into/cluster.backup"
    ! since 1.0.0 || record_archive
    (. "$host_directory/rsctl.env" && on 1 "$bin/rsctl" get --prefix "" >"$work/values") || fail "read the store"
    ! grep -aF -e "$work" -e "$PWD" "$work/values" || fail "the encrypted files name a path of this machine"
    cp -a "$host_directory/data/node/volumes" "$into" && cp "$host_directory/cluster.json" "$into/master.json" ||
        fail "copy the host's files"

    ln -s /var/lib/keelson-node "$work/2"
    must on 2 "$bin/keelson" "${node[@]}" --host h2 --dir /var/lib/keelson-node
    cp /var/lib/keelson-node/cluster.json "$into/node.json" || fail "copy the node's settings"
}

parts=(local)
! since 0.2 || parts+=(witness host)
for part in "${parts[@]}"; do
    step "$release: $part"
    "record_$part"
    ! grep -rlF -e "$work" -e "$PWD" "$sample/$part" || fail "these files name a path of this machine"
done
mkdir -p "tests/released/samples/$release"
for part in "${parts[@]}"; do
    tar -C "$sample" --sparse --numeric-owner -c "$part" | xz -e >"tests/released/samples/$release/$part.tar.xz" ||
        fail "pack $part"
done
