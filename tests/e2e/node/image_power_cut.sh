#!/usr/bin/env bash
# A node's disk, ext4 on a loop device, loses power just after a pull and an import. The pulled image is pulled again
# without help, and the imported one is still there. A pod that must not restart has failed, and its address is free.
# Needs root.
own_mounts=1
. tests/e2e/lib/lib.sh
needs containers loop-devices
. tests/e2e/lib/registry.bash
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
node=$CLUSTER_DIR/data/node-1
unmount() { # on any exit
    local status=$?
    keelson kill node-1 >/dev/null 2>&1
    umount -l "$node" 2>/dev/null
    return "$status"
}
trap 'unmount; cleanup' EXIT
runs() { # name, image, pull policy, more flags
    kubectl run "$1" --image="$2" --image-pull-policy="$3" "${@:4}" >/dev/null || fail "run $1"
    until_output 30 "the pod $1 runs" ' 1/1 +Running' kubectl get pod "$1"
}

step "a node on its own disk"
mkdir -p "$node" "$HOME/.config/containers"
truncate -s 400M "$work/disk" && mkfs.ext4 -q "$work/disk" && mount -o loop "$work/disk" "$node" || fail "the disk"
out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
registry_start "$(grep -oE '172\.30\.[0-9]+' "$KUBECONFIG" | head -n 1).254:5000" public
printf '[[registry]]\nlocation = "%s"\ninsecure = true\n' "$registry" >"$HOME/.config/containers/registries.conf"
registry_push oci:build/images:keelson/demo:1 pulled:1 >/dev/null || fail "push"
skopeo copy --quiet oci:build/images:keelson/demo:2 "oci:$work/layout:1" || fail "copy"
until_true 20 "the default ServiceAccount" kubectl get serviceaccount default

step "a pull, an import, and a power cut"
runs before "$registry/pulled:1" IfNotPresent
runs once keelson/demo:1 Never --restart=Never
address=$(kubectl get pod once -o 'jsonpath={.status.podIP}') || fail "the address"
out=$(keelson image import "$work/layout" --name example.test/imported:1 2>&1) || fail "import: $out"
"${bin%/bin}/faults/powercut" "$node" || fail "cut the power"
keelson kill node-1 >/dev/null || fail "kill"

step "the next boot"
# A copy gets a new loop device, while a mount namespace that is exiting may still hold the old one.
cp "$work/disk" "$work/after" && umount -l "$node" && mount -o loop "$work/after" "$node" || fail "mount again"
cat /proc/sys/kernel/random/uuid >"$work/boot_id"
mount --bind "$work/boot_id" /proc/sys/kernel/random/boot_id || fail "a new boot ID"
echo "  empty files in the image store: $(find "$node/images" -type f -empty | wc -l)"
keelson start node-1 >/dev/null || fail "start"
runs pulled "$registry/pulled:1" IfNotPresent
runs imported example.test/imported:1 Never
until_output 30 "the pod that ran has failed" ' ContainerStatusUnknown +0 ' kubectl get pod once

# Another pod may have the address by now.
is_released() { [ ! -e "$1" ] || grep -v "$(kubectl get pod once -o 'jsonpath={.metadata.uid}')" "$1" | grep -e -; }
until_true 30 "its address is released" is_released "$node/cni/keelson/$address"
