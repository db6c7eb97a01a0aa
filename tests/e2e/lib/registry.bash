# A real registry, Debian's docker-registry, that wants the login ann:sesame. Sourced after lib.sh.
registry_start() { # host:port, "public" for no login. Sets $registry; its access log is $work/registry-access.log
    command -v docker-registry >/dev/null || fail "docker-registry is missing: run make deps"
    registry=$1
    echo 'ann:$2b$04$HnZyJp/xo2SbsxE/K.1ePeOpXcGGTiwJUfAU9BTfPnRGak9ZaVe.y' >"$work/htpasswd"
    cat >"$work/registry.yml" <<YAML
version: 0.1
log: {level: error}
storage: {filesystem: {rootdirectory: "$work/registry"}}
http: {addr: "$registry"}
auth: {htpasswd: {realm: images, path: "$work/htpasswd"}}
YAML
    [ "${2:-}" != public ] || sed -i /^auth:/d "$work/registry.yml"
    docker-registry serve "$work/registry.yml" >"$work/registry-access.log" 2>"$work/registry.log" &
    helpers+=("$!")
    until_true 10 "the registry" curl -s "http://$registry/v2/"
}
registry_push() { # source as skopeo names it, NAME:TAG, flags of skopeo copy. Prints the digest
    skopeo copy --quiet --dest-tls-verify=false --dest-creds ann:sesame --digestfile "$work/digest" "${@:3}" "$1" "docker://$registry/$2" &&
        cat "$work/digest"
}
