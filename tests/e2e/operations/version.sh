#!/usr/bin/env bash
# Every program names its version and commit: with --version, in its first log line, in keelson status and in a metric. A source archive
# and a shallow clone know their commit, and make release refuses local changes and failed parts. Needs root.
. tests/e2e/lib/lib.sh
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
version=$(<VERSION) commit=$(tools/commit.sh)

step "--version"
for program in keelson rsctl raftstore apiserver controllers scheduler nodeagent netproxy ingress; do
    expect "$program" "^$program $version \(commit $commit\)$" "$("$bin/$program" --version)"
done
expect "rsctl version" "^rsctl version: $version$" "$("$bin/rsctl" version)"

step "an incremental build takes a new commit"
for name in first second; do MAKEFLAGS="" make -s "B=$work/build" "COMMIT=$name" "$work/build/commit.o" || fail "make"; done
grep -qa second "$work/build/commit.o" || fail "the object has the earlier commit"

step "copies of the sources"
mkdir -p "$work/origin/"{tools,tests} "$work/unpacked"
cp --parents .gitattributes VERSION tools/{commit,release}.sh "$work/origin"
printf '#!/bin/sh\necho "2 parts block the release" && exit 1\n' >"$work/origin/tests/check-all" && chmod +x "$work/origin/tests/check-all"
in_origin() { git -C "$work/origin" -c user.name=test -c user.email=test@localhost "$@"; }
in_origin init -q && in_origin add . && in_origin commit -qm first && in_origin commit -q --allow-empty -m second || fail "a repository"
in_origin archive HEAD | tar -x -C "$work/unpacked" && git clone -q --depth 1 "file://$work/origin" "$work/shallow" || fail "its copies"
for copy in unpacked shallow; do expect "$copy" "^$(in_origin rev-parse --short=12 HEAD)$" "$("$work/$copy/tools/commit.sh")"; done
out=$("$work/shallow/tools/release.sh" 2>&1) && fail "a release with a failed part: $out"
expect "a failed part" "^2 parts block" "$out"
touch "$work/shallow/new"
expect "local changes" "the files differ from the commit" "$("$work/shallow/tools/release.sh" 2>&1)"

step "a cluster"
needs containers
out=$("$bin/keelson" up --masters 1 --nodes 1 --ingress --dir "$CLUSTER_DIR" 2>&1) || fail "keelson up: $out"
for log in master-1.{raftstore,apiserver,controllers,scheduler} node-1.{nodeagent,netproxy,ingress} balance.{balance,keeper}; do
    expect "$log" "\"starting\" version=$version commit=$commit$" "$(head -n 1 "$CLUSTER_DIR/logs/$log.log")"
done
expect "keelson status" "keelson $version \(commit $commit\)" "$(keelson status)"
expect "as JSON" "^$version $commit$" "$(keelson status -o json | jq -r '"\(.version) \(.commit)"')"
for path in /metrics /api/v1/nodes/node-1/proxy/metrics; do
    expect "$path" "^keelson_build_info\{version=\"$version\",commit=\"$commit\"\} 1$" "$(kubectl get --raw "$path")"
done
