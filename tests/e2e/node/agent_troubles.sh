#!/usr/bin/env bash
# A node in trouble: the program that starts containers hangs, and images do not fit on the disk. What runs goes on, who has to wait says why
# and begins by itself when the trouble is over, and killing the agent in the middle of it changes nothing. Needs root.
. tests/e2e/lib/lib.sh
needs containers tracing
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
node=$CLUSTER_DIR/data/node-1 hangs=$work/hangs seen=$work/seen
limit=$((5 * patience))

# A container that has a file in $hangs is not started as long as it does.
mkdir -p "$work/bin" "$hangs" "$seen" "$node"
cat >"$work/bin/crun" <<CRUN
#!/bin/sh
hangs() { for file in "$hangs"/*; do case "\$*" in *".\${file##*/}."*) return 0 ;; esac; done; return 1; }
while hangs "\$@"; do sleep 0.1; done
exec $(command -v crun) "\$@"
CRUN
chmod +x "$work/bin/crun"
export PATH=$work/bin:$PATH KEELSON_RUNTIME_REQUEST_TIMEOUT=${limit}s
export KEELSON_EVICTION_HARD='memory.available<1Mi' # a pull fills the disk for a moment, which a check could see

# The node's folder is a small disk of its own.
at_exit() {
    local status=$?
    umount -l "$node" # `keelson down` tells of mounts that are left
    (exit "$status")
    cleanup
}
mount -t tmpfs -o size=60m,mode=0755 none "$node" || fail "mount"
trap at_exit EXIT

step "up"
out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
pod() { # name, image: notes each of its starts
    echo "{\"apiVersion\": \"v1\", \"kind\": \"Pod\", \"metadata\": {\"name\": \"$1\"}, \"spec\": {\"terminationGracePeriodSeconds\": 1,
      \"volumes\": [{\"name\": \"seen\", \"hostPath\": {\"path\": \"$seen\"}}], \"containers\": [{\"name\": \"$1\", \"image\": \"$2\",
      \"command\": [\"sh\", \"-c\", \"echo once >>/seen/$1; exec sleep 1000\"], \"volumeMounts\": [{\"name\": \"seen\", \"mountPath\": \"/seen\"}]}]}}"
}
state() { kubectl get pod "$1" -o 'jsonpath={.status.phase} {.status.containerStatuses[0].restartCount} {.status.containerStatuses[0].state}'; }
state_is() { state "$1" | grep -E -- "$2"; }
runs() { # pods: each was started once
    local name
    for name in "$@"; do
        until_true $((30 + limit)) "$name runs" state_is "$name" '^Running 0 .*"startedAt":"'
        until_true 10 "$name has written" test -s "$seen/$name"
        [ "$(xargs <"$seen/$name")" = once ] || fail "$name was started: $(xargs <"$seen/$name")"
    done
}
begins() { compgen -G "$node/run/*/containers/$1/0/shim.pid" >/dev/null; }

step "the runtime hangs"
touch "$hangs/slow" "$hangs/late"
{ pod slow keelson/demo:1 && pod late keelson/demo:1 && pod free keelson/demo:1; } | kubectl create -f - >/dev/null || fail "create"
until_true 60 "slow begins" begins slow
until_true 60 "late begins" begins late
runs free
process=$(cat "$node"/run/*/containers/free/0/pid)
kill_agent
rm "$hangs/slow"
runs slow

step "images that do not fit"
# The demo image with one more layer: "large" does not fit as it is sent, "wide" only once it is unpacked.
blobs=$work/registry/blobs/sha256 index=$work/registry/index.json
mkdir -p "$blobs" "$work/layer"
cp build/images/blobs/sha256/* "$blobs"
base=$blobs/$(jq -r '.manifests[] | select(.annotations["org.opencontainers.image.ref.name"] == "keelson/demo:1").digest[7:]' build/images/index.json)
echo '{"manifests": []}' >"$index"
put() { # file: becomes a blob, $digest
    digest=$(sha256sum "$1" | cut -d' ' -f1)
    size=$(stat -c %s "$1")
    mv "$1" "$blobs/$digest"
}
image() { # name, where its layer's content is from
    head -c 40000000 "$2" >"$work/layer/content"
    tar -C "$work/layer" -c content | gzip -1 >"$work/blob"
    put "$work/blob"
    jq -c --arg d "sha256:$digest" --argjson s "$size" '.layers += [{mediaType: "application/vnd.oci.image.layer.v1.tar+gzip", digest: $d, size: $s}]' "$base" >"$work/blob"
    put "$work/blob"
    jq -c --arg d "sha256:$digest" --arg n "$1:1" '.manifests += [{mediaType: "application/vnd.oci.image.manifest.v1+json", digest: $d,
      annotations: {"org.opencontainers.image.ref.name": $n}}]' "$index" >"$work/index" && mv "$work/index" "$index"
}
image large /dev/urandom
image wide /dev/zero
until_true $((20 + limit)) "late says why" state_is late "^Pending 0 .*crun did not start the container within $limit s"
until_output 10 "an event" "Warning +Failed +pod/late +Error: crun did not start" kubectl get events
rm "$hangs/late"
network=$(grep -oE '172\.30\.[0-9]+' "$KUBECONFIG" | head -n 1)
python3 tests/support/registry.py "$work/registry" "$network.254" "$work/registry.port" >"$work/registry.log" 2>&1 &
helpers+=("$!")
until_true 10 "the registry" test -s "$work/registry.port"
registry=$network.254:$(cat "$work/registry.port")
mkdir -p "$HOME/.config/containers" # read by every pull
printf '[[registry]]\nlocation = "%s"\ninsecure = true\n' "$registry" >"$HOME/.config/containers/registries.conf"
used() { du -sm "$node" | cut -f1; }
before=$(used)
is_clear() { [ "$(used)" -le $((before + 5)) ] || { find "$node" -type f -size +1M -ls && false; }; }
tells() { kubectl get events | grep -iE "$1"; }
is_pulling() { grep -q "^holding /v2/large/" "$work/registry.log"; }
is_unpacking() { compgen -G "$node/layers/*.new/content" >/dev/null; }

# The registry holds the download, and strace the unpacking, until the agent has been killed.
touch "$work/registry/held-large"
pod large "$registry/large:1" | kubectl create -f - >/dev/null || fail "create"
until_true 60 "large is being pulled" is_pulling
ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 kill_agent # under strace, the search for leaks fails the agent's helpers

read -r agent _ <"$CLUSTER_DIR/pids/node-1.nodeagent"
strace -fo /dev/null -p "$agent" -P /content -e inject=openat:delay_exit=1000s 2>"$work/strace" &
tracer=$!
helpers+=("$tracer")
until_true 10 "the tracer" grep -q attached "$work/strace"
pod wide "$registry/wide:1" | kubectl create -f - >/dev/null || fail "create"
until_true 60 "wide is being unpacked" is_unpacking
kill_agent
kill "$tracer" 2>/dev/null # it may have ended with the agent

# One after the other: while a download fills the disk, the index cannot be written, so "wide" would keep its blobs
# until its next attempt.
for name in wide large; do
    rm -f "$work/registry/held-$name"
    until_true 30 "$name: an event says why" tells "Failed +pod/$name +Failed to pull image .*no space left on device"
    until_true 10 "$name waits" state_is "$name" '^Pending 0 .*(ErrImagePull|ImagePullBackOff)'
done
until_true 30 "nothing stays of them" is_clear # their retries may overlap too
mount -o remount,size=1g "$node" || fail "remount"
runs late large wide
kill -0 "$process" || fail "who was there has ended"
echo "agent_troubles: all of it holds"
