# keelson's side of tests/bench/clusters. clusters_kubeadm.bash defines the same names.
. tests/e2e/lib/booted.bash
nodes=2 # a master has no Node
admin_kubeconfig=/var/lib/keelson/admin.kubeconfig
store_ca=/var/lib/keelson/pki/store-ca.crt store_client=/var/lib/keelson/pki/store-client

new_host() {
    new_disk_with_package
    out=$(chroot "$root" sh -c 'dpkg -i /root/keelson_*.deb' 2>&1) || fail "install: $out"
    start_host
}

prepare_hosts() {
    local host
    for host in "${master_hosts[@]}" "${node_hosts[@]}"; do at "$host" new_host; done
}

init_cluster() {
    run_in_host keelson init
    read -ra master_join < <(grep -oE 'keelson join https.* --master$' <<<"$out") &&
        read -ra node_join < <(grep -oE 'keelson join https.*sha256:[0-9a-f]+$' <<<"$out") ||
        fail "no join commands: $out"
}

join_master() { run_in_host "${master_join[@]}"; }
join_node() { run_in_host "${node_join[@]}"; }
finish_cluster() { :; }
import_image() { on keelson image import -; }
