# The section `argocd` of tests/bench/clusters: the real Argo CD runs in pods, and syncs from a Git server in the LAN.
argocd_applications=/apis/argoproj.io/v1alpha1/namespaces/argocd/applications

# --- the image ---

add_with_libraries() { # directory, program
    local library
    cp -L "$2" "$1/usr/local/bin" || return
    for library in $(ldd "$2" 2>/dev/null | awk '$2 == "=>" { print $3 }'); do
        # conda-forge's programs look in ../lib.
        if [[ $library == "$ARGOCD"/* ]]; then cp -L "$library" "$1/usr/local/lib"; else
            cp -L --parents "$library" "$1"
        fi || return
    done
    ldd "$2" 2>/dev/null | awk '$1 ~ /^\// { print $1 }' | xargs -r cp -L --parents -t "$1"
    return 0
}

add_argocd_files() { # directory
    local each
    mkdir -p "$1"/{bin,etc,tmp,home/argocd,app/config,usr/local/{bin,lib}} && chown 999 "$1/home/argocd" || return
    echo 'argocd:x:999:999::/home/argocd:/bin/sh' >"$1/etc/passwd"
    for each in "$ARGOCD"/bin/{argocd,redis-server} "$(command -v git)" "$(command -v busybox)"; do
        add_with_libraries "$1" "$each" || return
    done

    for each in sh cp ln; do ln -s /usr/local/bin/busybox "$1/bin/$each"; done
    for each in server repo-server application-controller applicationset-controller notifications; do
        ln -s argocd "$1/usr/local/bin/argocd-$each"
    done
}

image_config() { # the layer's digest, entry point as JSON
    jq -n --arg layer "sha256:$1" --argjson entry "$2" --arg cpu "$(dpkg --print-architecture)" \
        '{os: "linux", architecture: $cpu, rootfs: {type: "layers", diff_ids: [$layer]},
          config: {User: "999", Entrypoint: $entry, WorkingDir: "/home/argocd", Env: ["PATH=/usr/local/bin:/bin",
            "USER=argocd", "GRPC_ENABLE_TXT_SERVICE_CONFIG=false", "ARGOCD_GPG_ENABLED=false"]}}'
}

image_named() { awk -v part="/$1:" '$1 == "image:" && index($2, part) { print $2; exit }' "$work/argocd.yaml"; }

# Both images have the same layer, and are in the format of `docker save`.
build_argocd_images() { # directory
    local digest
    add_argocd_files "$1/files" && tar -C "$1/files" -cf "$1/layer.tar" . || fail "the files of Argo CD's image"
    digest=$(openssl sha256 -r "$1/layer.tar" | cut -c -64)

    image_config "$digest" '[]' >"$1/argocd.json"
    image_config "$digest" '["redis-server"]' >"$1/redis.json"
    jq -n --arg argocd "$(image_named argocd)" --arg redis "$(image_named redis)" \
        '$ARGS.named | to_entries | map({Config: "\(.key).json", Layers: ["layer.tar"], RepoTags: [.value]})' \
        >"$1/manifest.json"
}

# --- the installation ---

adapt_manifests() {
    awk '$0 == "---" { flush() } { document = document $0 "\n" } END { flush() }
        function flush() { if (document !~ /image: [^\n]*\/dex:/) printf "%s", document; document = "" }' \
        "$ARGOCD/argocd-install.yaml" | sed 's/imagePullPolicy: Always/imagePullPolicy: IfNotPresent/'
}

install_argocd() {
    local host each
    for host in "${node_hosts[@]}"; do
        tar -cC "$work/argocd" manifest.json {argocd,redis}.json layer.tar | at "$host" import_image >/dev/null ||
            fail "import Argo CD's images"
    done

    kubectl create namespace argocd >/dev/null && kubectl create namespace shop >/dev/null &&
        kubectl -n argocd apply --server-side -f "$work/argocd.yaml" >/dev/null || fail "install Argo CD"
    for each in statefulset/argocd-application-controller deployment/argocd-{redis,repo-server}; do
        poll kubectl -n argocd rollout status "$each"
    done
    poll request 1 /apis/argoproj.io/v1alpha1/namespaces/argocd/appprojects/default # argocd-server creates it

    # A Service proxy may lag, and Argo CD would repeat a failed comparison only after minutes.
    for each in "argocd-repo-server 8081" "argocd-redis 6379"; do
        poll kubectl -n argocd exec argocd-application-controller-0 -- sh -c "busybox nc -w 1 $each </dev/null"
    done
}

serve_repository() {
    local repository=$work/git/shop part
    git init -q -b main "$repository" || fail "git init"
    for part in part-{1..10}; do
        printf '%s\n---\n' "$(deployment "$part" 1)" "$(service "$part" ClusterIP)" \
            "{apiVersion: v1, kind: ConfigMap, metadata: {name: $part}, data: {color: blue}}" >"$repository/$part.yaml"
    done

    git -C "$repository" add . && git -C "$repository" -c user.name=ann -c user.email=ann@example.com commit -qm shop ||
        fail "git commit"
    # `git daemon` would leave its child running.
    nsenter --net="/run/netns/$lan" "$(git --exec-path)/git-daemon" --listen="$network.254" --base-path="$work/git" \
        --export-all >"$work/git.log" 2>&1 &
    helpers+=("$!")
}

# --- the sync ---

time_sync() {
    local begin=$EPOCHREALTIME seconds
    create "$argocd_applications" <<END
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: shop}
spec:
  project: default
  source: {repoURL: "git://$network.254/shop", targetRevision: main, path: .}
  destination: {server: "https://kubernetes.default.svc", namespace: shop}
  syncPolicy: {automated: {}}
END
    await_events "$argocd_applications?fieldSelector=metadata.name=shop" 'inputs.object.status | objects |
        [.sync.status, .health.status, .operationState.phase] == ["Synced", "Healthy", "Succeeded"]'
    seconds=$(seconds_since "$begin")

    request 1 /apis/apps/v1/namespaces/shop/deployments | jq -e '[.items[].status.readyReplicas] | add == 10' \
        >/dev/null || fail "the Application is Healthy without its ten pods"
    record argocd "$seconds"
}

section_argocd() {
    local file
    for file in argocd-install.yaml bin/{argocd,redis-server}; do
        [ -n "${ARGOCD:-}" ] && [ -e "$ARGOCD/$file" ] && continue
        record argocd skipped "ARGOCD names no directory with $file"
        work_done=${work_done/ argocd/}
        return
    done

    adapt_manifests >"$work/argocd.yaml" || fail "read Argo CD's manifests"
    build_argocd_images "$work/argocd"
    serve_repository
    within 300 install_argocd
    within 240 time_sync
}
