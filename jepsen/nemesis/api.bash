# Requests to the cluster's API, and the pods' containers. Sourced after lib.sh. The hosts need no jq.

api_urls() {
    local name
    for name in "${members[@]}"; do
        [ "${role[$name]}" = witness ] || echo "https://$(host_port "$name" "${api_port[$name]}")"
    done
}
api() { # method, path, arguments of curl… → $api_status and $api_body, from the first master that decides
    local url
    [ "${#api_flags[@]}" -gt 0 ] || cannot "the inventory has no line kube=CA,CERT,KEY"
    for url in $(api_urls); do
        api_body=$("${observer[@]}" curl -sSg --noproxy '*' -m 5 "${api_flags[@]:0:3}" "${api_flags[3]//:/\\:}" \
            "${api_flags[@]:4}" -X "$1" -w '\n%{http_code}' "${@:3}" "$url$2" 2>&1 9>&-)
        api_status=${api_body##*$'\n'} api_body=${api_body%$'\n'*}
        [[ $api_status != [24]* ]] || break
    done
    [[ $api_status == 2* ]]
}
api_values() { grep -oE "\"$1\": ?\"?[A-Za-z0-9._-]+" <<<"$api_body" | sed -E 's/.*: ?"?//'; } # field name
api_failed() {                                                                                 # what was asked for
    [ "$api_status" != 404 ] || cannot "$1 does not exist"
    die 1 "cannot get $1: $api_status $api_body"
}

# client-go appends "_" and a random text to the host's or the pod's name.
lease_holder() { # namespace, name → $holder
    api GET "/apis/coordination.k8s.io/v1/namespaces/$1/leases/$2" || api_failed "the Lease $1/$2"
    holder=$(api_values holderIdentity) holder=${holder%%_*}
    [ -n "$holder" ] || cannot "nobody holds the Lease $1/$2"
}

# The ID of a container that has ended matches no process.
container_ids() { grep -oE '"containerID": ?"[a-z0-9-]+://[0-9a-f]{64}"' <<<"$api_body" | grep -oE '[0-9a-f]{64}'; }

undo_containers() { # node, container's ID…
    host "$1" containers_signal CONT "${@:2}"
    case $? in 0 | 4) disarm "$1" "containers_${2:0:12}" ;; *) return 1 ;; esac
}
# Both return 4 if none of the containers runs.
containers_kill() { host "$1" containers_signal KILL "${@:2}"; } # node, container's ID…
containers_pause() {
    local resume
    resume="{ $(quoted sh -c "$host_script" host containers_signal CONT "${@:2}") || [ \$? = 4 ]; }"
    undo undo_containers "$@"
    guarded "$1" "containers_${2:0:12}" "$resume" containers_signal STOP "${@:2}"
}
