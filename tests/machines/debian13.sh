#!/usr/bin/env bash
# A default Debian 13 in a virtual machine: its kernel, AppArmor 4, systemd-networkd, cgroup v2, crun and HAProxy.
# The stage `restricted` installs the package, and runs PostgreSQL and nginx at that level of Pod Security behind the
# ingress. Every other argument names an end-to-end test, which runs in the machine. Needs root and a Debian mirror.
#   tests/machines/debian13.sh [restricted] [TEST...]
cd "$(dirname "$0")/../.." || exit 1
[ $# -gt 0 ] || set -- restricted
nginx=$(tools/deps_ingress.sh folder)/nginx # before the home becomes another
online=1 own_mounts=1 E2E_PATIENCE=${E2E_PATIENCE:-20} VIRTUAL_TIME=1 MEMORY=3G
. tests/e2e/lib/lib.sh
. tests/e2e/lib/booted.bash
. tests/e2e/lib/installed.bash
. tests/machines/virtual_hosts.bash
need_programs long "$nginx"
hosts=(1) virtual=$(address_of 1) repository=/root/keelson
exec </dev/null # ssh would read the terminal

# --- the machine ---

# These replace the package's images.
make_images() {
    local images=$work/servers name='.annotations["org.opencontainers.image.ref.name"]'
    { tools/images.sh "$images" && tools/images_postgres.sh "$images"; } >/dev/null || fail "the images"

    install -D -t "$work/nginx/usr/bin" "$nginx"
    ldd "$nginx" | grep -o '/[^ ]*' | xargs cp --parents -L -t "$work/nginx" || fail "nginx's libraries"
    jq ".manifests += [.manifests[] | select($name == \"keelson/demo:1\") | $name = \"nginx\"]" "$images/index.json" \
        >"$work/index.json" && mv "$work/index.json" "$images/" &&
        umoci insert --image "$images:nginx" "$work/nginx" / &&
        sed -i 's|"nginx"|"keelson/nginx:1"|' "$images/index.json" || fail "the image of nginx"
}

# The tests run on the package's programs. What they would build is built here, without emulation.
copy_tests() {
    local release=$root$repository/build/release
    mkdir -p "$release" && ln -s /usr/lib/keelson "$release/bin" &&
        cp -a --parents tests tools examples nodeagent/pause netproxy/ingress VERSION "$root$repository" &&
        cp "$(node -p process.execPath)" "$root/usr/local/bin/node" &&
        cp "$kubectl_program" "$root/usr/local/bin/kubectl" || fail "copy the tests"
    in_root env -C "$repository" tools/images.sh build/images
}

new_host() {
    new_machine gcc libc6-dev libsystemd-dev busybox-static umoci jq file python3 python3-{h2,grpcio} openssl \
        dnsmasq-base bsdutils
    printf '%s\n' '[Match]' Name=eth0 '[Network]' DHCP=ipv4 IPv6AcceptRA=no >"$root/etc/systemd/network/lan.network"
    in_root systemctl enable systemd-networkd
    in_root dpkg -i "/root/${package##*/}"
    cp -r "$work"/servers/{blobs,index.json} "$root/usr/lib/keelson/images/" || fail "copy the images"
    copy_tests
}

check_defaults() {
    expect "the cgroups" '^cgroup2fs$' "$(on stat -f -c %T /sys/fs/cgroup)"
    expect "AppArmor" 'version 4\.' "$(on apparmor_parser --version)"
    expect "its profile for crun" '^crun \(unconfined\)' "$(on cat /sys/kernel/security/apparmor/profiles)"
    expect "the lease of networkd" "$virtual/24 .*dynamic" "$(on ip address show eth0)"
    on dpkg-query --show 'linux-image-[0-9]*' apparmor systemd crun haproxy | sed 's/^/  /'
}

# --- the stage `restricted` ---

in_pod() { kubectl exec "$1" -- sh -c "$2" 2>&1; } # name, script
sql() { kubectl exec postgres -- env PGPASSWORD=secret psql -h 127.0.0.1 -U postgres -Atc "$1" 2>&1; }
through_ingress() { in_lan curl -sS -m 60 --noproxy '*' -H 'Host: web.example' "http://$virtual/$1"; } # path

create_cluster() {
    must keelson init --pods
    on cat "$state/admin.kubeconfig" >"$work/admin" || fail "copy the kubeconfig"
    must keelson ingress on
    kubectl label namespace default pod-security.kubernetes.io/enforce=restricted >/dev/null || fail "label"
    until_true 20 "the default ServiceAccount" kubectl get serviceaccount default
}

create_pods() {
    local pod='restartPolicy: Never, terminationGracePeriodSeconds: 3600, volumes: [{name: data, emptyDir: {}},
        {name: conf, configMap: {name: nginx}}], securityContext: {runAsUser: 999, runAsNonRoot: true, fsGroup: 999,
        seccompProfile: {type: RuntimeDefault}}'
    local container='name: main, securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}'
    local paths
    paths=$(printf '%s_temp_path /conf/cache/temp; ' client_body proxy fastcgi uwsgi scgi)

    out=$(
        kubectl create --validate=false -f - 2>&1 <<END
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: nginx}, data: {nginx.conf: 'daemon off; pid /conf/cache/pid;
  events {} http { access_log off; $paths server { listen 8080; return 200 "worker \$pid"; } }'}}
---
{apiVersion: v1, kind: Pod, metadata: {name: nginx, labels: {app: nginx}}, spec: {$pod, containers: [{$container,
  image: "keelson/nginx:1", command: [nginx, -e, stderr, -c, /conf/nginx.conf],
  volumeMounts: [{name: conf, mountPath: /conf}, {name: data, mountPath: /conf/cache, subPath: cache}]}]}}
---
{apiVersion: v1, kind: Pod, metadata: {name: postgres}, spec: {$pod, containers: [{$container,
  image: "keelson/postgres:1", env: [{name: POSTGRES_PASSWORD, value: secret}],
  volumeMounts: [{name: data, mountPath: /data}],
  readinessProbe: {tcpSocket: {port: 5432}}}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: nginx}, ports: [{port: 8080}]}}
---
{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: web}, spec: {ingressClassName: keelson,
  rules: [{host: web.example, http: {paths: [{path: /, pathType: Prefix,
  backend: {service: {name: web, port: {number: 8080}}}}]}}]}}
END
    ) || fail "create: $out"
    kubectl wait --for=condition=Ready pod --all --timeout="$((90 * patience))s" ||
        fail "$(kubectl describe pods && kubectl logs nginx && kubectl logs postgres)"
}

has_another_worker() { through_ingress "" | grep '^worker' | grep -vxF "$1"; } # the former response

# Its master signals the old worker, which then exits.
check_nginx() {
    local before
    until_output 30 "the ingress reaches nginx" '^worker [0-9]+$' through_ingress ""
    before=$(through_ingress "")
    out=$(in_pod nginx 'nginx -e stderr -c /conf/nginx.conf -s reload') || fail "reload: $out"
    until_true 20 "a new worker responds" has_another_worker "$before"
    until_true 20 "the old one has exited" in_pod nginx "test ! -e /proc/${before#worker }"
}

check_postgres() {
    expect "its profile" '^(crun//&)?keelson-default \(' "$(in_pod postgres 'cat /proc/1/attr/current')"
    expect "a checkpoint, which signals its process" '^CHECKPOINT$' "$(sql 'create table t(n int); checkpoint')"
    expect "a signal to a backend" 'canceling statement due to user request' \
        "$(sql 'select pg_cancel_backend(pg_backend_pid()), pg_sleep(60)')"
    expect "DNS and a Service" '^worker' "$(in_pod postgres 'curl -sS -m 60 web:8080')"
}

check_confinement() {
    refuse_output "AppArmor has denied something" 'apparmor="DENIED"' on dmesg
    expect "a terminal" '/dev/pts/' "$(script -qec "nsenter --net=/run/netns/$lan $kubectl_program \
        --kubeconfig $work/admin --server https://$virtual:6443 exec -it nginx -- tty" /dev/null)"
    expect "a write that only AppArmor refuses" 'Permission denied' "$(
        on aa-exec -p keelson-default -- sh -c 'echo 60 >/proc/sys/vm/swappiness' 2>&1
    )"
}

stage_restricted() {
    create_cluster
    create_pods
    check_nginx
    check_postgres
    check_confinement

    must systemctl restart systemd-networkd
    until_output 30 "the ingress after a restart of networkd" '^worker' through_ingress ""

    # Within their grace period, the servers exit only if they can signal their children.
    kubectl delete pod --all --timeout="$((30 * patience))s" || fail "the pods do not stop"
    refuse_output "a crash" 'Watchdog timeout|status=[0-9]+/(ABRT|SEGV|SYS|ILL)' journal
    must keelson down --yes
}

# --- all stages ---

run_test() { # name
    on env -C "$repository" "E2E_PATIENCE=$patience" TMPDIR=/var/tmp sh -c "bash tests/*/*/$1.sh"
}

make_images
start_dhcp_server 24h
new_host
power_on
until_output 60 "the machine runs" '^running$' on systemctl is-system-running --wait
check_defaults

failed=()
for stage; do
    step "$stage"
    if [ "$stage" = restricted ]; then stage_restricted; else run_test "$stage" || failed+=("$stage"); fi
done
[ "${#failed[@]}" = 0 ] || fail "${failed[*]}"
