# Part of package.sh: a host of 1.2.0 under systemd is upgraded and rolled back. Its units have their own users.
# `upgrade_and_roll_back` needs a booted host without a cluster, with haproxy and both packages in its /root.

pid_of() { on systemctl show -p MainPID --value "keelson-$1"; }
user_of() { on ps -o user:32= -p "$(pid_of "$1")"; }
can_read() { # process, file: with the user and the mounts of its unit
    on nsenter -t "$(pid_of "$1")" --mount setpriv --reuid "keelson-$1" --regid "keelson-$1" --init-groups head -c 1 "$2" >/dev/null 2>&1
}
keys_of() { # process: all keys of the host that it can read
    local file
    for file in $(on find /var/lib/keelson /run/keelson -name '*.key'); do ! can_read "$1" "$file" || basename "$file"; done | sort | xargs
}
served_serial() { nsenter -t "$first" --net openssl s_client -connect "$network.2:6443" </dev/null 2>/dev/null | openssl x509 -noout -serial; }
ingress_responds() { nsenter -t "$first" --net curl -s -m 1 -o /dev/null -w '%{http_code}' "http://$network.2/"; }
connect_to() { nsenter -t "$first" --net curl -sv -m 1 "http://$1/" 2>&1; }
set_setting() { # filter of jq for cluster.json
    local settings=$root/var/lib/keelson/cluster.json
    jq "$1" "$settings" >"$settings.test" && mv "$settings.test" "$settings"
}
change_release() { # package, name of a Secret that is written afterwards
    local out process
    out=$(on dpkg -i "/root/$1" 2>&1) || fail "dpkg -i $1: $out"
    out=$(on keelson upgrade 2>&1) || fail "keelson upgrade to $1: $out $(on journalctl -q --no-pager -n 40 -u 'keelson-*')"
    for process in raftstore apiserver controllers scheduler balance keeper nodeagent netproxy ingress; do
        until_true 60 "$process is ready" on systemctl is-active "keelson-$process"
    done
    until_true 30 "the encrypted Secret is there" kubectl get secret first
    until_true 30 "a write" kubectl create secret generic "$2" --from-literal=a=b
    until_true 30 "the audit log has it" on grep -q "\"name\":\"$2\"" /var/log/keelson/audit.log
    until_output 30 "HAProxy responds" '^404$' ingress_responds
}
haproxy_users() { on ps -o user:32= -C haproxy | sort -u | xargs; }
capabilities_of() { on grep -E '^Cap(Prm|Eff|Amb)' "/proc/$1/status" | cut -f 2 | sort -u | xargs; }

check_ingress() {
    local pid key=/run/keelson/ingress/ingress.key
    until_output 30 "the older HAProxy has exited" '^keelson-ingress$' haproxy_users
    for pid in "$(pid_of ingress)" "$(on pgrep -n -x haproxy)"; do expect "only CAP_NET_BIND_SERVICE" '^0+400$' "$(capabilities_of "$pid")"; done
    # A stand-in for HAProxy, which the unit's controller starts in the same way, reports what it can read.
    cat >"$root/usr/local/bin/haproxy-probe" <<SH && chmod 755 "$root/usr/local/bin/haproxy-probe" || fail "write the probe"
#!/bin/sh
for file in $key /proc/\$PPID/root$key /var/lib/keelson/data/node/ingress/haproxy.cfg; do head -c 1 \$file >/dev/null 2>&1 && files="\$files \$file"; done
echo "[ALERT] readable:\$files." >&2
exit 1
SH
    set_setting '.ingressArguments = "--haproxy /usr/local/bin/haproxy-probe"' && on systemctl --no-block restart keelson-ingress || fail "start the probe"
    until_output 30 "HAProxy reads its configuration and not the key" 'readable: [a-z/]*/haproxy.cfg\.' on journalctl -q --no-pager -u keelson-ingress
    set_setting 'del(.ingressArguments)' && on systemctl stop keelson-ingress && on systemctl start keelson-ingress || fail "restart the ingress"
}

check_ingress_without_landlock() {
    local drop_in=/etc/systemd/system/keelson-ingress.service.d/without-landlock.conf
    # As after a reboot: root must replace a socket of the unit's user.
    on systemctl stop keelson-ingress && on kill -9 "$(on pgrep -n -x haproxy)" || fail "stop HAProxy"
    on systemd-run -q --service-type=oneshot -p 'SystemCallFilter=~landlock_create_ruleset' -p SystemCallErrorNumber=ENOSYS keelson run --prepare ingress &&
        on systemctl restart keelson-ingress || fail "start the ingress as on a kernel without Landlock"
    until_output 30 "root does not use the stored configuration" 'for another HAProxy user' on journalctl -q --no-pager "_PID=$(pid_of ingress)"
    until_output 30 "HAProxy has another user" '^haproxy$' haproxy_users
    expect "HAProxy's root" /ingress/empty "$(on readlink "/proc/$(on pgrep -n -x haproxy)/root")"
    until_output 30 "HAProxy responds" '^404$' ingress_responds
    on rm "$drop_in" && on systemctl daemon-reload && on systemctl restart keelson-ingress || fail "start the ingress with Landlock"
    until_output 30 "HAProxy has the controller's user" '^keelson-ingress$' haproxy_users
}

configure_apiserver() { # with files that only root can read
    local etc=$root/etc/keelson
    install -d -m 700 "$etc" && cp "$root"/var/lib/keelson/pki/{ca.crt,balance.crt} "$etc/" && cp "$root/var/lib/keelson/pki/balance.key" "$etc/hook.pem" || return
    echo "{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration, resources: [{resources: [secrets],
        providers: [{aesgcm: {keys: [{name: a, secret: $(head -c 32 /dev/urandom | base64)}]}}, {identity: {}}]}]}" | sed '1i ---' >"$etc/encryption.yaml"
    echo '{"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": [{"level": "Metadata", "verbs": ["create"]}]}' >"$etc/audit.yaml"
    echo '{"apiVersion": "v1", "kind": "Config", "current-context": "a", "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
        "clusters": [{"name": "a", "cluster": {"server": "https://127.0.0.1:24999", "certificate-authority": "ca.crt"}}],
        "users": [{"name": "a", "user": {"client-certificate": "balance.crt", "client-key": "hook.pem"}}]}' >"$etc/hook.yaml"
    set_setting '.apiserverArguments = "--encryption-provider-config=/etc/keelson/encryption.yaml --audit-policy-file /etc/keelson/audit.yaml " +
        "--audit-log-path /var/log/keelson/audit.log --authentication-token-webhook-config-file /etc/keelson/hook.yaml"' &&
        on systemctl restart keelson-apiserver
}

check_users() {
    local process file pid serial variant address
    for process in raftstore apiserver controllers scheduler balance netproxy ingress; do
        expect "the user of $process" "^keelson-$process$" "$(user_of "$process")"
    done
    expect "the store's keys" '^store-master.key$' "$(keys_of raftstore)"
    # The supervisor adds the archive's key some time after the start.
    expect "the apiserver's keys" '^apiserver-kubelet-client.key apiserver-master.key front-proxy-client.key service-account.key store-client.key$' \
        "$(keys_of apiserver | sed 's/ archive.key//')"
    expect "the controllers' keys" '^ca.key controller-manager.key$' "$(keys_of controllers)"
    for process in scheduler balance netproxy; do expect "the keys of $process" "^$process.key$" "$(keys_of "$process")"; done
    expect "the keys of the ingress" '^ingress.key own.key$' "$(keys_of ingress)" # the second is of its self-signed certificate
    file=$(on find /var/lib/keelson/data/master/store -type f -size +0 -print -quit)
    can_read raftstore "$file" || fail "the store cannot read $file"
    for file in "$file" /var/lib/keelson/{backup.key,admin.kubeconfig,pki/ca.key} "/proc/$(pid_of controllers)/root/run/keelson/controllers/ca.key"; do
        on test -s "$file" || fail "there is no $file"
        ! can_read apiserver "$file" || fail "the apiserver reads $file"
    done
    expect "the DNS process" '^CapEff:\s0+$' "$(on grep CapEff "/proc/$(on pgrep -x netproxy-dns)/status")"
    until_output 20 "DNS responds" 'Address: *10.96.0.1$' nsenter -t "$first" --net busybox nslookup -type=a kubernetes.default.svc.cluster.local 10.96.0.10
    kubectl create service clusterip refused --tcp=80 >/dev/null || fail "a Service"
    address=$(kubectl get service refused -o 'jsonpath={.spec.clusterIP}')
    until_output 20 "a rule of netproxy refuses a Service without endpoints" 'Connection refused' connect_to "$address"
    for variant in iptables-nft iptables-legacy; do
        on "$variant" -w -P FORWARD DROP 2>/dev/null || { echo "  this kernel has no $variant" && continue; }
        until_true 30 "netproxy opens a firewall of $variant" on "$variant" -w -C FORWARD -j KEELSON-FORWARD
        on "$variant" -w -P FORWARD ACCEPT
    done
    on test -s /var/lib/keelson/apiservers || fail "the load balancer has lost its list of masters"

    pid=$(pid_of apiserver) serial=$(served_serial)
    on rm /var/lib/keelson/pki/apiserver-master.crt && on systemctl restart keelson-keeper || fail "provoke a renewal"
    is_renewed() { served_serial | grep -vxF "$serial"; }
    until_true 30 "the apiserver serves a renewed certificate" is_renewed
    [ "$(pid_of apiserver)" = "$pid" ] || fail "the apiserver was restarted"
}

check_locks() {
    on systemctl stop keelson-netproxy && on nft flush ruleset || fail "stop netproxy, and flush"
    expect "the locked tables of a stopped netproxy" kube-locked-service-ranges "$(on nft list tables)"
    on systemctl start keelson-netproxy || fail "start netproxy"
    until_output 10 "its successor's holder" '^1$' on pgrep -cx keelson-locks
}

upgrade_and_roll_back() { # the current package
    local out
    step "$suite: a host of the older release"
    out=$(on dpkg -i /root/older.deb 2>&1) || fail "dpkg -i: $out"
    cluster no
    configure_apiserver || fail "configure the apiserver: $(on journalctl -q --no-pager -n 10 -u keelson-apiserver)"
    until_true 30 "a Secret" kubectl create secret generic first --from-literal=a=b
    out=$(on keelson ingress on 2>&1) || fail "ingress on: $out"

    step "$suite: after an upgrade each unit reads only its own keys"
    change_release "$1" upgraded
    check_users
    check_locks
    check_ingress
    check_ingress_without_landlock
    until_output 60 "the API server's sandbox has the archive" '\.changes$' kubectl get --raw /keelson.io/v1/archive/files
    until_output 10 "the supervisor has copied its key there" '"kind":"ArchivedChangeList"' \
        kubectl get --raw '/keelson.io/v1/archive/changes?after=0'

    step "$suite: after a rollback the older release has all data"
    change_release older.deb rolled-back
    refuse_output "the tables" kube-locked on nft list tables
    expect "the store's user" '^keelson-raftstore$' "$(user_of raftstore)"
    until_output 30 "HAProxy's user" '^keelson-ingress$' haproxy_users
    kubectl get secret upgraded >/dev/null || fail "a write of the new release is lost"

    step "$suite: a second upgrade"
    change_release "$1" upgraded-again
    until_output 30 "the older HAProxy has exited" '^keelson-ingress$' haproxy_users
    kubectl get secret rolled-back >/dev/null || fail "a write of the older release is lost"
    out=$(on keelson down --yes --dir /var/lib/keelson 2>&1) || fail "down: $out"
    expect "what is left" '^$' "$(on find /etc/systemd/system /run -maxdepth 1 '(' -name 'keelson-*.d' -o -name keelson ')')"
}
