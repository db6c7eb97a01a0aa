#!/usr/bin/env bash
# Compares the profiles RuntimeDefault of the built-in runtime with those of the newest containerd. Both run a pod that
# has a container for each capability. tests/differential/profiles.py judges the results. Needs root.
export E2E_NEWEST=${E2E_NEWEST:-1}
. tests/e2e/lib/devices.bash
. tests/e2e/lib/containerd.bash
mapfile -t capabilities < <(setpriv --list-caps | tr '[:lower:]' '[:upper:]')

# A runtime cannot give a capability that this machine withholds, so the runtime in PATH only records its bundle.
record_with() { # the runtime's program, directory
    install -D /dev/stdin "$work/path/$1" <<END
#!/bin/bash
if [[ \$* =~ \ create\ .*--bundle\ ([^ ]+) ]]; then
    config=\${BASH_REMATCH[1]}/config.json
    if [[ \$(<"\$config") =~ CASE=([A-Z_]+) ]]; then
        cp "\$config" "$2/.\$\$" && mv "$2/.\$\$" "$2/\${BASH_REMATCH[1]}"
        exit 1
    fi
fi
exec $(command -v "$1") "\$@"
END
    mkdir "$2"
}

has_all() { [ "$(find "$1" -name '[A-Z]*' | wc -l)" = $((${#capabilities[@]} + 1)) ]; } # directory

record_profiles() { # directory
    local name containers
    containers=$(container none 'env: [{name: CASE, value: NONE}], securityContext: {capabilities: {drop: [ALL]}}')
    for name in "${capabilities[@]}"; do
        containers+=", $(container "$(tr 'A-Z_' 'a-z-' <<<"$name")" "env: [{name: CASE, value: $name}],
            securityContext: {capabilities: {drop: [ALL], add: [$name]}}")"
    done

    up
    pod all "$containers" 'restartPolicy: Never, securityContext: {seccompProfile: {type: RuntimeDefault}}'
    until_true 120 "the profiles in $1" has_all "$1"
    keelson down >/dev/null || fail "keelson down"
}

record_with crun "$work/ours"
record_with runc "$work/theirs"
PATH=$work/path:$PATH shim=$bin/nodeagent-shim
record_profiles "$work/ours"

containerd_bin "$work/bin"
bin=$work/bin
record_profiles "$work/theirs"

containerd --version
python3 tests/differential/profiles.py "$work/ours" "$work/theirs" "$shim" "$(command -v containerd)" \
    "$(containerd --version)" || fail "the profiles differ"
