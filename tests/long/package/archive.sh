#!/usr/bin/env bash
# The archive of `make dist` on a host that has systemd and none of the package's dependencies: a bare root of Debian 13, booted in
# namespaces of its own. Needs root and a Debian mirror.
# release build: it installs the archive
online=1 own_mounts=1
. tests/e2e/lib/lib.sh
. tests/e2e/lib/booted.bash

outside() { (cd "$root" && find bin/ sbin/ usr/lib usr/share etc/ld.so.* | sort); }
serves() {
    until_true 60 "the pod runs" running app=web 1
    until_output 60 "the Service responds to a pod, by its name" '^keelson demo 1' kubectl exec deployment/web -- curl -sS -m 5 http://web
    until_output 60 "the host port responds" '^keelson demo 1' in_network curl -sS -m 5 "http://$network.2:8088"
}

make dist VERSION=0.0.1 >"$work/log" 2>&1 || fail "make dist: $(tail -n 5 "$work/log")"
archive=keelson-0.0.1-linux-$(dpkg --print-architecture)
new_disk trixie systemd-sysv
tar -C "$root/root" -xzf "build/$archive.tar.gz" || fail "unpack the archive"
boot_systemd "$v2"

step "unfit hosts are refused"
for row in "getconf:glibc 2.17:has glibc 2.17: keelson needs 2\.[0-9]+" "uname:riscv64:this host is riscv64" "systemctl:systemd 239 (239):has systemd 239"; do
    IFS=: read -r program prints message <<<"$row"
    mkdir "$root/root/$program" && printf '#!/bin/sh\necho "%s"\n' "$prints" >"$root/root/$program/$program" && chmod +x "$root/root/$program/$program"
    out=$(on env "PATH=/root/$program:/usr/bin" "/root/$archive/install.sh" 2>&1) && fail "installed with $prints"
    expect "the refusal" "$message" "$out"
done
[ ! -e "$root/usr/local/lib/keelson" ] || fail "a refused installation has left files"

step "install"
before=$(outside)
must "/root/$archive/install.sh"
[ "$(outside)" = "$before" ] || fail "files outside /usr/local have changed: $(diff <(echo "$before") <(outside))"
for program in crun curl zstd ip nft iptables sysctl; do
    ! on sh -c "command -v $program" || fail "the host has $program in its PATH"
    must "/usr/local/lib/keelson/carried/bin/$program" "$([ "$program" = ip ] && echo -V || echo --version)"
done
must sh -c 'find /usr/local/lib/keelson -maxdepth 1 -type f -perm -100 ! -name "*.sh" -exec ldd {} + && ldd /usr/local/lib/keelson/carried/bin/*-multi'
refuse "libraries of the host besides glibc's" . "$(grep ' => ' <<<"$out" | grep -vE '/carried/lib/|lib(c|m|resolv)\.so')"
for package in crun curl iptables libmicrohttpd12 libraft0; do
    expect "the list of carried packages" "^$package(t64)? .*: source " "$(cat "$root/usr/local/share/doc/keelson/CARRIED")"
    grep -qi 'licen[cs]e' "$root/usr/local/share/doc/keelson/carried/$package"* || fail "the license of $package is missing"
done

step "a pod behind a Service"
must keelson init --pods
expect "keelson init" "ready: https://$network.2:6443" "$out"
{ kubectl create deployment web --image=keelson/demo:1 --port=8080 --dry-run=client -o json |
    jq '.spec.template.spec.containers[0].ports[0].hostPort = 8088' | kubectl create -f - &&
    kubectl expose deployment web --port=80 --target-port=8080; } >/dev/null || fail "a Deployment and its Service"
serves
for port in 10251 10248; do expect "the health port $port" '^ok$' "$(in_network curl -sS "http://127.0.0.1:$port/livez")"; done
refuse "keelson doctor" "is missing|are missing" "$(on keelson doctor 2>&1)"

step "an Ingress on the carried HAProxy"
! on sh -c "command -v haproxy" || fail "the host has HAProxy"
must keelson ingress on
kubectl create ingress web --rule='/*=web:80' >/dev/null || fail "an Ingress"
until_output 60 "the Ingress responds" '^keelson demo 1' in_network curl -sS -m 5 "http://$network.2"
expect "HAProxy's source" '^haproxy 3\..*: source ' "$(cat "$root/usr/local/share/doc/keelson/haproxy/CARRIED")"
grep -qi 'license' "$root/usr/local/share/doc/keelson/haproxy/haproxy" || fail "the license of HAProxy is missing"

step "install again while it runs"
echo lib/keelson/obsolete >>"$root/usr/local/lib/keelson/files" && touch "$root/usr/local/lib/keelson/obsolete"
must "/root/$archive/install.sh"
expect "the next step" "next: keelson upgrade" "$out"
[ ! -e "$root/usr/local/lib/keelson/obsolete" ] || fail "a file of the earlier release was kept"
must keelson upgrade
serves

step "after a power cut"
cut_power
boot_systemd "$v2"
serves
refuse_output "rules from the records of the earlier boot" 'restoring them' on journalctl -b -u keelson-nodeagent

step "uninstall, and install again"
must /usr/local/lib/keelson/install.sh --uninstall
refuse "files that are left" . "$(find "$root/usr/local" -name '*keelson*' -o -name '*rsctl*')"
refuse_output "units that still run" running on systemctl list-units --no-legend 'keelson-*'
must "/root/$archive/install.sh"
off
boot_systemd "$v2"
serves
