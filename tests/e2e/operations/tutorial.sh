#!/usr/bin/env bash
# Runs the commands of docs/tutorial.md word for word, and compares the output that it shows. The host is a network namespace without systemd,
# where apt installs the real package into overlays. Needs root.
# check-all: package
# release build: the package has it
own_mounts=1
. tests/e2e/lib/lib.sh
hosts=1
mount -t tmpfs -o mode=755 run /run && mkdir /run/netns || fail "a private /run"
. tests/e2e/lib/hosts.bash
unset KEELSON_IMAGES KUBECONFIG CLUSTER_DIR
private_mounts 1
private_system 1
# Containers need overlays too, which cannot keep their changes in another one.
mkdir "$work/typed" && on 1 mkdir -p /var/lib/keelson && on 1 mount -t tmpfs -o mode=755 state /var/lib/keelson || fail "the host's directory"
trap 'status=$?; on 1 "$bin/keelson" down >/dev/null 2>&1; (exit "$status"); leave; cleanup' EXIT
DPKG_DEB_COMPRESSOR_LEVEL=0 tools/deb.sh "$bin" build/images "$(<VERSION)" "$work/typed" >"$work/log" 2>&1 || fail "$(<"$work/log")"
cp examples/notes.yaml "$work/typed"

# Each block of text is the end of the output of the commands before it.
awk '/^```/ { fence = fence == "" ? $0 : ""; next }
    fence == "```sh" { printf "echo \"  %s %s\"; %s >../output 2>&1 || { cat ../output; exit 1; }\n", $1, $2, $0 }
    fence == "```text" { printf "[ \"$(tail -n 1 ../output)\" = \"%s\" ] || { cat ../output; exit 1; }\n", $0 }' docs/tutorial.md >"$work/script"
[ "$(grep -c 'tail -n 1' "$work/script")" = 2 ] || fail "the tutorial's outputs were not found"
on 1 env -C "$work/typed" "PATH=/usr/sbin:/usr/bin:/sbin:/bin:${kubectl_program%/*}" timeout 600 bash "$work/script" </dev/null || fail "the tutorial"
