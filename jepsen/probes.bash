# What a run measures besides the masters: the controllers, the scheduler, and clients in a pod. Sourced by jepsen/run.
# All of them print to $folder/probes (history/probes.h).

# --- the controllers and the scheduler: each renewal of their Leases is a success ---

idle_leaders() { # time: prints those that have not worked since
    awk -F'\t' -v since="$1" '$3 == "ok" && $1 > since { ok[$2] }
        END {
            if (!("controllers" in ok)) print "no controllers renew their Lease"
            if (!("scheduler" in ok)) print "no scheduler renews its Lease"
        }' "$folder/probes" | paste -sd, | sed 's/,/, and /'
}
leaders_work() { [ -z "$(idle_leaders "$1")" ]; } # time

# Prints each stall of over 15 s, unless it began with a fault and ended within a minute of that fault's healing.
stalls() {
    awk -v began="$began" 'FILENAME ~ /faults$/ { from[++count] = $1; healed[count] = $4; next }
        $3 != "ok" || $2 !~ /^(controllers|scheduler)$/ { next }
        $2 in last {
            limit = last[$2] + 15
            for (i = 1; i <= count; i++)
                if (from[i] <= last[$2] + 15 && healed[i] >= last[$2] - 5) limit = healed[i] + 60
            if ($1 > limit)
                printf "the %s stood still for %d s, from %d s on, and no fault explains that\n", $2, $1 - last[$2],
                    last[$2] - began
        }
        { last[$2] = $1 }' "$folder/faults" FS='\t' "$folder/probes"
}

# --- clients in a pod: jepsen-probe runs on its node, in its network and with its token ---

probe_node='' probe_container=''
pod_probe_runs() { api GET "$namespace_path/pods/probe" && [ "$(api_values phase)" = Running ]; }
pod_probe_create() {
    local rbac=/apis/rbac.authorization.k8s.io/v1/namespaces/$scope
    [ "${#nodes[@]}" -gt 0 ] && api GET "$namespace_path" || return 0

    api_create "$namespace_path/serviceaccounts" '{apiVersion: v1, kind: ServiceAccount, metadata: {name: probe}}' &&
        api_create "$rbac/roles" '{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: probe},
            rules: [{apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create, patch]}]}' &&
        api_create "$rbac/rolebindings" "{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding,
            metadata: {name: probe}, roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: probe},
            subjects: [{kind: ServiceAccount, name: probe, namespace: $scope}]}" &&
        api_create "$namespace_path/pods" "@$repository/jepsen/load/probe.yaml" ||
        { echo "$fault: clients in pods are not measured: $api_status $api_body" >&2 && return; }
    await_pause=0.5 await 30 pod_probe_runs ||
        { echo "$fault: clients in pods are not measured: the pod $scope/probe does not start" >&2 && return; }

    probe_node=$(api_values nodeName | head -n 1) probe_container=$(container_ids | head -n 1)
    [ -n "${address[$probe_node]:-}" ] && return
    echo "$fault: clients in pods are not measured: the inventory does not list $probe_node" >&2
    probe_node=''
}

# The node's clock may differ, so the lines get this machine's time. The probe exits when its output is closed.
stamp_lines() {
    local line
    while IFS= read -r line && kill -0 $$; do printf '%s\t%s\n' "$EPOCHREALTIME" "${line#*$'\t'}"; done
}
pod_probe_start() {
    local pid account service
    [ -n "$probe_node" ] || return 0
    pid=$(host "$probe_node" container_pids "$probe_container" 2>>"$folder/nemesis.log" | head -n 1)
    [ -n "$pid" ] && api GET /api/v1/namespaces/default/services/kubernetes ||
        { echo "$fault: clients in pods are not measured: cannot find the pod's process on $probe_node" >&2 && return; }

    account=/proc/$pid/root/var/run/secrets/kubernetes.io/serviceaccount
    service=$(grep -oE '"clusterIP": ?"[0-9a-f.:]+' <<<"$api_body" | sed 's/.*"//; s/.*:.*/[&]/')
    stamp_lines >>"$folder/probes" < <(on "$probe_node" nsenter --target "$pid" --net -- "$bin/jepsen-probe" \
        --cacert "$account/ca.crt" --token-file "$account/token" --namespace "$scope" \
        --connections $((2 * ${#members[@]})) -- "pods on $probe_node=https://$service:443" 2>>"$folder/nemesis.log") &
    pod_prober=$!
}
