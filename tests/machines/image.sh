#!/usr/bin/env bash
# The image, examples/compose.yaml, and make on a system other than Debian, as an ordinary user runs them with Debian
# 13's Docker and Podman (engine.sh). It prints the start times, and asserts none. Needs root and a Debian mirror,
# and micromamba for the stand-ins of the images of GCC and Node.js.
#   tests/machines/image.sh [build privileged default compose make options rootless tests release]
# Without the stage `build`, it uses the image of the last run. The stage `release` builds HEAD, without local changes.
cd "$(dirname "$0")/../.." || exit
[ $# -gt 0 ] || set -- build privileged default compose make options rootless tests release

# The workstation has no git, and a release starts an engine of its own. So its archive arrives on standard input.
build_release() {
    local directory version
    directory=$(mktemp -d) && version=$(git show HEAD:VERSION) || exit
    if ! ENGINE=own tools/container/release.sh "$directory" 2>"$directory/log"; then
        echo "FAILED: tools/container/release.sh: $(tail -n 40 "$directory/log")"
    elif exec <"$directory/keelson-$version-image-$(dpkg --print-architecture).tar.gz"; then
        released=$version:$(git rev-parse HEAD)
    fi
    rm -rf "$directory"
    [ -n "$released" ] || exit
}

if [ -z "${MIRROR_RELAY:-}" ]; then
    released=""
    [[ " $* " != *" release "* ]] || build_release
    exec tests/machines/engine.sh env "released=$released" tests/machines/image.sh "$@"
fi
[ -z "${released:-}" ] || cat >/run/release.tar.gz
KEELSON_ISOLATED=1
. tests/e2e/lib/lib.sh
unset CLUSTER_DIR
KUBECONFIG=$PWD/keelson.kubeconfig

user() { HOME=/home/user XDG_RUNTIME_DIR=/run/user/1000 setpriv --reuid user --regid user --init-groups "$@"; }
docker() { user docker "$@"; }
kubectl() { user kubectl "$@"; }
make() { http_proxy=$MIRROR_RELAY user make --no-print-directory "$@"; }
must() { out=$("$@" 2>&1 </dev/null) || fail "$*: $(tail -n 40 <<<"$out")"; } # command…; sets $out
must_fail() { ! out=$("$@" 2>&1 </dev/null) || fail "$* succeeded: $out"; }
await() { docker exec "$1" await-ready || fail "$1 did not start: $(docker logs "$1" 2>&1)"; }
print_time() { awk "BEGIN { printf \"  $1 after %.1f s (aim: $2 s)\n\", $EPOCHREALTIME - $begin }"; }
writes() { kubectl --request-timeout=5s annotate --overwrite namespace default "written=$1"; }
has_written() { expect "the last write" "written: $1" "$(kubectl get namespace default -o yaml)"; }
serves() { until_output 120 "a pod responds" "keelson demo" kubectl exec deployment/web -- curl -sm 5 http://web; }
published() { ss -Hltnp | awk '!/socat/ { print $4 }' | sort | xargs; }

deploy() {
    must kubectl create deployment web --image=keelson/demo:1
    must kubectl rollout status deployment/web --timeout=180s
}

stops_in_order() { # container
    begin=$EPOCHREALTIME
    must docker stop -t 120 "$1"
    print_time stopped 10
    expect "the exit code" '^0$' "$(docker inspect -f '{{.State.ExitCode}}' "$1")"
    expect "the last line" '^stopped' "$(docker logs --tail 1 "$1")"
    refuse "the log" 'in time|could not' "$(docker logs "$1" 2>&1)"
}

# shellcheck disable=SC2033 # root may do this too
remove_clusters() {
    docker ps -aq | xargs -r docker rm -fv
    docker volume ls -q | grep -vx keelson-test-cache | xargs -r docker volume rm
    docker network prune -f
    rm -rf "$KUBECONFIG" .cluster
} >/dev/null

# --- docker run ---

stage_build() {
    step "docker build"
    must docker build -t keelson --build-arg "http_proxy=$MIRROR_RELAY" .
    echo "  $(docker images --format '{{.Size}}' keelson:latest) after $SECONDS s"
    refuse_output "the toolchain in the image" . \
        docker run --rm keelson find /usr/local -name 'gcc*' -o -name 'libstdc++*' -o -name 'libgcc*'
    must docker image prune -f
    must docker builder prune -f --keep-storage 8GB
}

run_privileged() { # image
    must docker run -d --name keelson --privileged -p 127.0.0.1:6443:7443 -v keelson:/var/lib/keelson -v "$PWD:/out" \
        -v /lib/modules:/lib/modules:ro -e STOP_SECONDS=120 "$1" # the machine may be busy
    await keelson
}

stage_privileged() {
    step "with --privileged, pods run"
    begin=$EPOCHREALTIME
    run_privileged keelson
    deploy
    print_time "a pod runs" 10
    expect "the kubeconfig" '^user 600$' "$(stat -c '%U %a' "$KUBECONFIG")"
    must kubectl expose deployment web --port=80 --target-port=8080
    serves
    expect rsctl deployments "$(docker exec keelson rsctl tree /registry)"
    must docker exec keelson keelson chaos slow-disk --for 1s --yes

    step "the kubeconfig outlives a master"
    must docker exec keelson keelson kill master-1
    until_true 60 "a write" writes without-master-1
    must docker exec keelson keelson start master-1

    step "a second container does not touch the volume"
    must_fail docker run --rm -v keelson:/var/lib/keelson keelson
    expect "the refusal" "another container uses the volume" "$out"

    step "docker stop signals the pods, and docker start brings them back"
    must kubectl run polite --image=keelson/demo:1 -- \
        sh -c 'trap "echo signalled; exit" TERM; echo waiting; sleep 9999 & wait'
    until_output 120 "the pod waits" '^waiting$' kubectl logs polite
    stops_in_order keelson
    must docker start keelson
    await keelson
    has_written without-master-1
    serves
    until_output 120 "its previous log" signalled kubectl logs polite --previous

    step "docker stop completes no work, even if the node cannot report it"
    must kubectl run work --image=keelson/demo:1 --restart=Never --overrides='{"spec": {"hostUsers": false}}' -- \
        sh -c 'trap "exit 0" TERM; echo waiting; sleep 9999 & wait'
    until_output 120 "the pod waits" '^waiting$' kubectl logs work
    must docker exec keelson sh -ec 'for n in 1 2 3; do keelson kill master-$n; done'
    must docker restart -t 120 keelson
    await keelson
    until_output 120 "the pod has ended" 'phase: (Failed|Succeeded)' kubectl get pod work -o yaml
    expect "its phase" '^Failed$' "$(kubectl get pod work -o 'jsonpath={.status.phase}')"

    step "docker kill, and a new container on the same volume"
    must docker exec keelson keelson chaos partition --for 1s --yes # its records stay in the volume
    until_true 60 "a write" writes before-the-kill
    must docker kill keelson
    must docker rm keelson
    run_privileged keelson
    has_written before-the-kill
    serves
    refuse "the log" 'could not' "$(docker logs keelson 2>&1)"
}

stage_default() {
    step "without privileges, three masters serve"
    begin=$EPOCHREALTIME
    must docker run -d --name keelson -p 127.0.0.1:6443:7443 -v "$PWD:/out" -e STOP_SECONDS=120 keelson
    await keelson
    must kubectl get --raw /readyz
    print_time "three masters serve" 3
    expect "the log" "simulated" "$(docker logs keelson 2>&1)"
    deploy
    must docker exec keelson keelson chaos run --faults partition,kill --time 20s --yes
    expect "the verdict" "workload api: VALID" "$out"
    stops_in_order keelson
    must docker start keelson
    await keelson
    must kubectl get deployment web
    must docker rm -fv keelson

    step "five masters on another port outlive two of them, and docker kill"
    must docker run -d --name five -p 127.0.0.1:7000:7443 -e PORT=7000 -v "$PWD:/out" keelson --masters 5
    await five
    must docker exec five keelson chaos run --time 20s --yes --out /tmp/keelson-chaos
    must docker cp five:/tmp/keelson-chaos .
    must test -s keelson-chaos/*/report.html
    must docker exec five sh -c 'keelson kill master-1 && keelson kill master-2'
    until_true 60 "a write" writes three-of-five
    must docker kill five
    must docker start five
    await five
    has_written three-of-five
    must docker exec five sh -c 'kill -STOP "$(cut -d" " -f1 /var/lib/keelson/pids/master-3.raftstore)"'
    stops_in_order five # with a paused store

    step "a failed start ends the container"
    must_fail docker run --rm keelson --masters 2
    expect "the reason" "must be 1, 3 or 5" "$out"
}

# --- Compose ---

all_masters_have() { # value
    local n
    for n in 1 2 3; do
        until_output 120 "master-$n has the write" "written: $1" docker exec "keelson-master-$n-1" \
            kubectl --server "https://172.28.64.1$n:6443" --request-timeout=5s get namespace default -o yaml
    done
    until_true 120 "keelson status finds no problem" docker exec keelson-master-2-1 keelson status
}

stage_compose() {
    step "three masters in three containers"
    must docker compose -f examples/compose.yaml up --wait
    expect "the published ports" '^127.0.0.1:6443$' "$(published)"
    refuse_output "the logs" '--token' docker compose -f examples/compose.yaml logs
    must writes three
    all_masters_have three

    step "docker kill"
    must docker kill keelson-master-1-1
    until_true 60 "a write" writes killed
    must docker start keelson-master-1-1
    all_masters_have killed

    step "docker network disconnect"
    must docker network disconnect keelson_default keelson-master-2-1
    until_true 60 "a write" writes disconnected
    must docker network connect --ip 172.28.64.12 keelson_default keelson-master-2-1
    all_masters_have disconnected

    step "new containers on the same volumes"
    stops_in_order keelson-master-3-1
    must docker compose -f examples/compose.yaml down
    must docker compose -f examples/compose.yaml up --wait
    has_written disconnected
    all_masters_have disconnected
    must docker compose -f examples/compose.yaml down --volumes
}

# --- make on another system ---

make_down() { # engine
    must make down
    [ ! -e .cluster ] && [ ! -L build/bin ] || fail "files are left: $(ls -R .cluster build)"
    refuse_output "containers" . user "$1" ps -aq
    refuse_output "volumes" '^keelson-[0-9]+$' user "$1" volume ls -q
}

stage_make() {
    local KUBECONFIG=$PWD/.cluster/admin.kubeconfig
    step "make up without an engine names the ways"
    must_fail make up ENGINE=absent
    expect "the advice" "With Docker or Podman installed" "$out"

    step "make up, and the README's tour, with a proxy that does not reach the cluster"
    user mkdir -p /home/user/.docker
    echo '{"proxies": {"default": {"httpsProxy": "http://127.0.0.1:9"}}}' >/home/user/.docker/config.json
    must make up
    expect "the published ports" '^127.0.0.1:6443$' "$(published)"
    must make up
    expect "a second make up" "nothing changed" "$out"
    deploy
    must kubectl expose deployment web --port=80 --target-port=8080
    serves
    must kubectl delete service web
    must user build/bin/keelson undo service/web --yes
    must make images
    must user build/bin/kubectl apply -f examples/postgres.yaml
    until_output 180 "PostgreSQL runs" '1/1 +Running' kubectl get pod db-0
    expect rsctl pods "$(user sh -c '. .cluster/rsctl.env && rsctl tree /registry' </dev/null)"
    must user build/bin/keelson why pod/db-0
    must user build/bin/keelson status
    make_down docker
    rm /home/user/.docker/config.json
}

stage_options() {
    local KUBECONFIG=$PWD/.cluster/admin.kubeconfig
    step "the variables of make up"
    must make up MASTERS=1 NODES=1 INGRESS=1 STATIC=1 PORT=7000
    expect "the published ports" '^127.0.0.1:7000 127.0.0.1:8080 127.0.0.1:8443$' "$(published)"
    expect "the nodes" '^node/master-1 node/node-1$' "$(kubectl get nodes -o name | xargs)"
    deploy
    must kubectl expose deployment web --port=80 --target-port=8080
    must kubectl create ingress web '--rule=/*=web:80'
    until_output 120 "the Ingress responds" "keelson demo" \
        sh -c 'printf "GET / HTTP/1.0\r\nHost: web\r\n\r\n" | socat -t 5 - TCP:127.0.0.1:8080,shut-none'
    make_down docker
}

stage_rootless() {
    local KUBECONFIG=$PWD/.cluster/admin.kubeconfig
    local -x CONTAINERS_CONF_OVERRIDE=/run/containers.conf
    step "make up with rootless Podman"
    printf '[engine]\nruntime = "runc"\n' >/run/containers.conf # crun does not support hybrid cgroups
    docker save keelson:latest | user podman load -q >/dev/null || fail "podman load"
    # A whole build would take minutes. Podman's differs in the files that it takes from the checkout.
    printf 'FROM keelson\nCOPY . /copy\n' >/run/Containerfile
    must user podman build -t copy -f /run/Containerfile .
    must user podman run --rm --network none --entrypoint ls -w /copy copy tests/{*,sim/*}/README.md
    if user test -w /dev/net/tun; then
        must user make up ENGINE=podman IMAGE=keelson
        expect "the published ports" '^127.0.0.1:6443$' "$(published)"
    else
        echo "skipped: the published port of rootless Podman, because users may not open /dev/net/tun here"
        printf '[containers]\nnetns = "host"\n' >>/run/containers.conf # the workstation's network
        must user make up ENGINE=podman IMAGE=keelson PORT=7443
    fi
    expect "the output" simulated "$out"
    expect "the kubeconfig" '^user 600$' "$(stat -c '%U %a' "$KUBECONFIG")"
    deploy
    must user build/bin/keelson chaos partition --for 3s --yes
    make_down podman
}

stage_tests() {
    step "make test"
    must make test T="within two deviations"
    expect "the count" '^1 passed, 0 failed' "$out"
    refuse_output "files of root in the checkout" . find . ! -user user
}

# --- the image of a release ---

stage_release() {
    local version=${released%:*} commit=${released#*:}
    step "docker load of a release's archive"
    echo "  $(du -h /run/release.tar.gz | cut -f1) compressed"
    must docker rmi "keelson:$version"
    must docker load -i /run/release.tar.gz
    must docker run --rm "keelson:$version" keelson --version
    expect "the version" "^keelson $version \(commit ${commit:0:12}\)$" "$out"

    step "its pods run"
    run_privileged "keelson:$version"
    deploy
    must kubectl expose deployment web --port=80 --target-port=8080
    serves
    stops_in_order keelson
    must docker rmi -f "keelson:$version"
}

install -d -o user -m 700 /run/user/1000
printf 'ID=another\nPRETTY_NAME="Another Linux"\n' >/run/os-release
mount --bind /run/os-release /etc/os-release || fail "cover /etc/os-release"
for stage; do
    declare -F "stage_$stage" >/dev/null || fail "there is no stage $stage"
    remove_clusters
    "stage_$stage"
done
remove_clusters
