#!/usr/bin/env bash
# The archive of `make dist` with glibc 2.34, as in RHEL 9: the symbol versions of every file, and a cluster whose programs all run on
# that glibc's own loader and libraries. Needs root, and a build on Debian 12.
# release build: it runs the archive
glibc=$(tools/deps_glibc.sh folder) # before lib.sh changes HOME
. tests/e2e/lib/lib.sh
hosts=1
. tests/e2e/lib/hosts.bash
loader=$(echo "$glibc"/ld-linux-*)
expect "the test's glibc" "version 2\.34\." "$("$loader" --version)"
tools/images.sh "$work/images" >/dev/null && out=$(tools/dist.sh "$bin" "$work/images" 0.0.1 "$work" 2>&1) && tar -C "$work" -xzf "$work"/keelson-*.tar.gz ||
    fail "the archive: $out"
expect "the archive" "for glibc 2\.34 or later" "$out"
lib=$(echo "$work"/keelson-*/lib/keelson)
libraries=$lib/carried/lib:$glibc
mapfile -t files < <(find "$lib" -type f -not -path '*/images/*' -not -path '*/haproxy/*' -exec sh -c 'readelf -d "$1" 2>/dev/null | grep -q NEEDED' sh {} \; -print)
[ "${#files[@]}" -gt 150 ] || fail "only ${#files[@]} dynamic files were found"

step "that loader resolves every library, version and symbol of ${#files[@]} files"
unresolved() { # file; the extensions of iptables get functions from their program
    LD_TRACE_LOADED_OBJECTS=1 LD_WARN=1 LD_BIND_NOW=1 "$loader" --inhibit-cache --library-path "$libraries" "$1" 2>&1 |
        grep -vE "^\s+(linux-vdso|\S+ => ($lib|$glibc)/|$loader)" | if [[ $1 == */xtables/* ]]; then grep -vE '^undefined symbol: \w+\s'; else cat; fi
}
for file in "${files[@]}"; do refuse "${file#"$lib"/}" . "$(unresolved "$file")"; done
expect "a library as Debian built it" "GLIBC_2\.36' not found" "$(unresolved "/lib/$(gcc -print-multiarch)/libarchive.so.13")"

step "a C++ exception unwinds through the carried libgcc"
g++ -x c++ -o "$work/throws" - <<<'#include <random>
int main() { std::random_device d("arc4random"); try { throw d() != d() || d() != d(); } catch (bool differs) { return !differs; } }' || fail "g++"
"$loader" --library-path "$libraries" "$work/throws" || fail "the exception or the random numbers"

step "a cluster on that glibc runs a pod in a user namespace, from an imported image"
for file in "${files[@]}"; do
    ! patchelf --print-interpreter "$file" >/dev/null 2>&1 || [[ $file == */carried/lib/* ]] ||
        { patchelf --force-rpath --set-rpath "$libraries" "$file" && patchelf --set-interpreter "$loader" "$file"; } || fail "patchelf $file"
done
bin=$lib
mkdir "$work/path" && ln -s "$lib"/carried/bin/{crun,curl,zstd,ip,nft,sysctl} "$work/path/"
out=$(PATH=$work/path:$PATH host 1 init --pods --host alpha 2>&1) || fail "init: $out"
export KUBECONFIG=$work/1/admin.kubeconfig
for process in master.raftstore master.apiserver master.controllers master.scheduler node.nodeagent node.netproxy; do
    read -r pid _ <"$work/1/pids/$process"
    expect "the libc of $process" "^$glibc/libc\.so\.6$" "$(awk '/\/libc\.so/ { print $6 }' "/proc/$pid/maps" | sort -u)"
done
skopeo copy -q "oci:$work/images:keelson/demo:2" "oci-archive:$work/image.tar:example.com/imported:1" || fail "an archive of an image"
out=$(PATH=$work/path:$PATH host 1 image import "$work/image.tar" 2>&1) || fail "image import: $out"
until_true 20 "the default ServiceAccount" kubectl get serviceaccount default
{ kubectl run web -l app=web --image=example.com/imported:1 --overrides='{"spec": {"hostUsers": false, "terminationGracePeriodSeconds": 0}}' &&
    kubectl expose pod web --name=shop --port=80 --target-port=8080; } >/dev/null || fail "a pod and its Service"
until_true 60 "the pod runs" running app=web 1
until_output 30 "the Service responds by its name" '^keelson demo 2' kubectl exec web -- curl -sS -m 5 http://shop
