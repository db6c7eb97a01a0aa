#!/usr/bin/env bash
# What the agent does for every runtime, because runtimes and their versions differ in it. It also runs with
# E2E_RUNTIME=containerd, whose snapshotter is then not the default one. Needs root.
. tests/e2e/lib/devices.bash
mount --mkdir -t tmpfs inner /run/disk/inner && mkdir /run/bystander || fail "the host's directories"

# This handler stands for a runtime that is older than the option "rro", and ignores it.
install /dev/stdin "$work/wrapper" <<'END'
#!/bin/sh
case " $* " in *" create "*) sed -i --follow-symlinks 's/,"rro"//g' config.json ;; esac
exec runc "$@"
END
on_containerd || export KEELSON_RUNTIME_HANDLERS=wrapper=$work/wrapper
snapshotter=native
[[ $(ctr --version) != *' 1.6.'* ]] || snapshotter=overlayfs # that ctr mounts images with no other
export CONTAINERD_CONFIG='[plugins."io.containerd.grpc.v1.cri".containerd]
snapshotter = "'$snapshotter'"
runtimes.runc.runtime_type = "io.containerd.runc.v2"'
if on_containerd; then handlers=(runc); else handlers=(crun wrapper); fi
mkdir "$work/disk" && mount --mkdir --bind -o noexec "$work/disk" /run/cluster && ln -s /run/cluster "$CLUSTER_DIR" ||
    fail "a disk with noexec"
up
kubectl create configmap outer --from-literal key=value >/dev/null || fail "create the ConfigMap"

volumes='{name: c, configMap: {name: outer}}, {name: e, emptyDir: {}}, {name: o, emptyDir: {}},
    {name: h, hostPath: {path: /run/disk}}'
mounting() { # name, volume mounts, more fields of the pod
    pod "$1" "$(container main "volumeMounts: [$2]")" "runtimeClassName: $handler, volumes: [$volumes], ${3:-}"
}
is_read_only() { expect "$2 in $1" 'Read-only file system' "$(inside "$1/main" "touch $2/new")"; } # pod, directory

subpath_in_config_map() {
    mounting "$1" '{name: c, mountPath: /app}, {name: e, mountPath: /app/cache, subPath: cache}'
    runs "$1"
    expect "the inner volume" '^value$' "$(inside "$1/main" 'cp /app/key /app/cache/ && cat /app/cache/key')"
    is_read_only "$1" /app
}

file_in_config_map() {
    mounting "$1" '{name: c, mountPath: /app}, {name: c, mountPath: /app/conf.d/copy, subPath: key}'
    runs "$1"
    expect "the file" '^value$' "$(inside "$1/main" 'cat /app/conf.d/copy')"
}

volume_in_empty_dir() {
    mounting "$1" '{name: o, mountPath: /app, readOnly: true}, {name: e, mountPath: /app/a/b}'
    runs "$1"
    expect "the inner volume" '^new$' "$(inside "$1/main" 'touch /app/a/b/new && ls /app/a/b')"
    is_read_only "$1" /app
}

program_in_empty_dir() {
    mounting "$1" '{name: o, mountPath: /app, readOnly: true}' \
        "initContainers: [$(container init 'volumeMounts: [{name: o, mountPath: /app}]' 'cp /bin/sh /app/')]"
    runs "$1"
    expect "it runs although the disk has noexec" '^ran$' "$(inside "$1/main" '/app/sh -c "echo ran"')"
    is_read_only "$1" /app
}

link_in_empty_dir() {
    local link='ln -s /run/bystander /app/link'
    mounting "$1" '{name: o, mountPath: /app, readOnly: true}, {name: e, mountPath: /app/link/inner}' \
        "initContainers: [$(container init 'volumeMounts: [{name: o, mountPath: /app}]' "$link")]"
    until_output 30 "the runtime was called" 'startedAt' get "pod/$1" '.status.containerStatuses[0]'
    refuse_output "the host's directory of that name" . ls /run/bystander
}

recursive_read_only() {
    ! on_containerd || return 0 # the CRI has a field for it
    mounting "$1" '{name: h, mountPath: /disk, readOnly: true, recursiveReadOnly: Enabled},
        {name: c, mountPath: /file, subPath: key, readOnly: true, recursiveReadOnly: Enabled}'
    runs "$1"
    expect "a single file" '^value$' "$(inside "$1/main" 'cat /file')"
    is_read_only "$1" /disk/inner
    touch /run/disk/inner/host || fail "the host's mount has become read-only"
    expect "the Node's handler" '^true$' \
        "$(get node/node-1 ".status.runtimeHandlers[?(@.name == '$handler')].features.recursiveReadOnlyMounts")"
}

image_volume() {
    local volumes='{name: i, image: {reference: "keelson/demo:2"}}'
    mounting "$1" '{name: i, mountPath: /image}'
    runs "$1"
    expect "its files" '^root:' "$(inside "$1/main" 'cat /image/etc/passwd')"
    ! on_containerd ||
        expect "its snapshot" '/volumes/i ' "$(containerd_ask node-1 snapshots --snapshotter "$snapshotter" list)"
}

failed=()
for handler in "${handlers[@]}"; do
    apply "{apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: $handler}, handler: $handler}"
    until_true 10 "admission knows it" kubectl run probe --image=i --dry-run=server \
        --overrides "{\"spec\": {\"runtimeClassName\": \"$handler\"}}"

    for rule in subpath_in_config_map file_in_config_map volume_in_empty_dir link_in_empty_dir recursive_read_only \
        program_in_empty_dir image_volume; do
        step "$rule with $handler"
        ("$rule" "${rule//_/-}-$handler") || failed+=("$rule with $handler;")
    done
    remove --all
done
[ "${#failed[@]}" = 0 ] || fail "${failed[*]}"
