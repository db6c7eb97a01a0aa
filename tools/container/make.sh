#!/bin/sh
# make up, down, images and test on systems other than Debian 12 and 13, through Docker or Podman (docs/containers.md).
# On a Debian without GCC 16, users run it directly for up and test. Variables come from the environment.
# This is POSIX sh, for macOS too.
#   tools/container/make.sh up|down|images|test
set -eu
cd "$(dirname "$0")/../.."
root=$(pwd -P)
directory=${CLUSTER_DIR:-.cluster}
case $directory in /*) ;; *) directory=$root/$directory ;; esac
record=$directory/container # the engine, and the name of the container and of its volume

die() { echo "keelson: $*" >&2 && exit 1; }
name_for() { echo "keelson-$(echo "$1" | cksum | cut -d' ' -f1)"; } # path
is_running() { [ "$("$engine" container inspect -f '{{.State.Running}}' "$name" 2>/dev/null)" = true ]; }
is_rootless() { "$engine" info 2>/dev/null | grep -qE '^ *rootless(: true)?$'; }
# On macOS, the directory is that of the engine's virtual machine.
has_modules() { [ "$(uname -s)" != Linux ] || [ -d /lib/modules ]; }

find_engine() {
    engine=$(tools/container/engine.sh) && return
    ! grep -qsx ID=debian /etc/os-release || die "this needs Docker or Podman: install one, or check ENGINE"
    tools/deps.sh run # it refuses, and names the other ways
    exit 1
}

find_cluster() {
    name=$(name_for "$directory")
    [ -e "$record" ] || { find_engine && return; }

    read -r ENGINE name <"$record" && export ENGINE
    engine=$(tools/container/engine.sh) ||
        die "the cluster is in a container of $ENGINE: start that engine, or delete $directory if it is gone"
}

build() { # arguments of the engine…
    "$engine" buildx version >/dev/null 2>&1 || ! "$engine" --version | grep -q ^Docker ||
        die "Docker needs buildx to build the image: install the package docker-buildx"
    "$engine" build ${BASE_IMAGE:+--build-arg "BASE=$BASE_IMAGE"} \
        ${GCC_IMAGE:+--build-arg "GCC_IMAGE=$GCC_IMAGE"} ${NODE_IMAGE:+--build-arg "NODE_IMAGE=$NODE_IMAGE"} \
        --build-arg http_proxy "$@" .
}

remove_container() {
    "$engine" container inspect "$name" >/dev/null 2>&1 || return 0
    "$engine" rm -f "$name" >/dev/null
}

# The README's commands work as on Debian. Their relative paths resolve in the container, which has examples/.
# Engines pass the host's proxy on, which cannot reach the members.
write_commands() {
    mkdir -p "$directory/bin" build
    for program in keelson rsctl kubectl; do
        cat >"$directory/bin/$program" <<SCRIPT
#!/bin/sh
if [ -t 0 ] && [ -t 1 ]; then flags=-it; else flags=-i; fi
exec $engine exec \$flags -e NO_PROXY=172.30.0.0/16 $name $program "\$@"
SCRIPT
        chmod +x "$directory/bin/$program"
    done
    echo "export PATH=\"\$PATH\":'$directory/bin'" >"$directory/rsctl.env"
    ln -sfn "$directory/bin" build/bin
}

start_container() {
    image=${IMAGE:-localhost/$name}
    [ -n "${IMAGE:-}" ] || build --build-arg "STATIC=${STATIC:-}" -t "$image"
    mkdir -p "$directory"
    echo "$engine $name" >"$record"
    remove_container

    set -- -p "127.0.0.1:${PORT:-6443}:7443" -e "PORT=${PORT:-6443}" -e KUBECONFIG_NAME=admin.kubeconfig
    [ -z "${INGRESS:-}" ] || set -- "$@" -p "127.0.0.1:${HTTP_PORT:-8080}:80" -p "127.0.0.1:${HTTPS_PORT:-8443}:443"
    if is_rootless; then
        set -- "$@" --security-opt label=disable # SELinux would deny the write to /out
    else
        set -- "$@" --privileged
        ! has_modules || set -- "$@" -v /lib/modules:/lib/modules:ro # newer engines do not load br_netfilter
    fi
    "$engine" run -d --name "$name" -v "$name:/var/lib/keelson" -v "$directory:/out" "$@" "$image" \
        up --masters "${MASTERS:-3}" --nodes "${NODES:-2}" ${STATIC:+--static-masters} \
        ${INGRESS:+--ingress --gateway-api --load-balancer} >/dev/null ||
        die "the container did not start; if a port is taken, set PORT, HTTP_PORT or HTTPS_PORT"
}

make_up() {
    [ ! -e "$directory/cluster.json" ] || die "$directory has a cluster outside a container: set another CLUSTER_DIR"
    find_cluster
    if [ -e "$record" ] && is_running; then
        echo "the cluster in the container $name is running: nothing changed (make down deletes it)"
    else
        start_container
    fi

    if ! "$engine" exec "$name" await-ready 2>/dev/null; then
        "$engine" logs "$name" >&2
        die "the cluster did not start; make down deletes its container and its data"
    fi
    write_commands
    "$engine" logs "$name" 2>&1 | grep -vE '^(ready: |export |on the host)' || true
    [ -r "$directory/admin.kubeconfig" ] || die "the cluster runs, but its container cannot write to $directory"
    echo "ready: $(sed -n 's/.*server: //p' "$directory/admin.kubeconfig"), in the container $name"
    echo "export KUBECONFIG=$directory/admin.kubeconfig"
    command -v kubectl >/dev/null || echo ". $directory/rsctl.env    # adds the container's kubectl to PATH"
}

make_down() {
    [ ! -e "$directory/cluster.json" ] || exec build/release/bin/keelson down --dir "$directory" # built without deps.sh
    # The container outlives a deleted directory.
    [ -e "$record" ] || tools/container/engine.sh >/dev/null 2>&1 || return 0
    find_cluster
    remove_container
    "$engine" volume rm -f "$name" >/dev/null

    [ ! -e "$record" ] ||
        (cd "$directory" && rm -f bin/keelson bin/rsctl bin/kubectl rsctl.env admin.kubeconfig container)
    rmdir "$directory/bin" 2>/dev/null || true
    rmdir "$directory" 2>/dev/null || true # other files stay
    [ -e build/bin ] || rm -f build/bin
    echo "cluster in $directory is down; only the image is left"
}

make_images() {
    find_cluster
    is_running || die "make images imports PostgreSQL into a running cluster: run $0 up first"
    ! is_rootless || { echo "the nodes are simulated, so they need no image" && return; }
    build --target postgres -t localhost/keelson-postgres
    "$engine" run --rm --log-driver none localhost/keelson-postgres | "$engine" exec -i "$name" keelson image import -
}

# The build and the downloads stay in volumes, so that the checkout gets no files of root.
make_test() {
    find_engine
    name=$(name_for "$root")-test
    ! is_running || die "the tests are already running, in the container $name"
    build --target test -t localhost/keelson-test
    mkdir -p build
    remove_container
    trap '"$engine" rm -fv "$name" >/dev/null' EXIT
    trap 'exit 130' INT TERM

    # The tests create cgroups and loop devices, and load modules.
    set -- --privileged --cgroupns=host -v /dev:/dev
    ! has_modules || set -- "$@" -v /lib/modules:/lib/modules:ro
    ! is_rootless || set -- --security-opt label=disable
    status=0
    "$engine" run --name "$name" --init "$@" -v "$root:/keelson" -v "$name:/keelson/build" \
        -v keelson-test-cache:/root/.cache -v /tmp -v /var/tmp -e PYTHONDONTWRITEBYTECODE=1 -e GIT_OPTIONAL_LOCKS=0 \
        -e T -e JOBS -e TEST_SHARD -e TEST_CONFIG localhost/keelson-test || status=$?
    [ "$status" = 0 ] || "$engine" cp "$name:/keelson/build/logs" build/ 2>/dev/null || true # there may be none
    exit "$status"
}

case ${1:-} in
up | down | images | test) "make_$1" ;;
*) die "usage: tools/container/make.sh up|down|images|test" ;;
esac
