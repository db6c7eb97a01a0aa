# Lets suite.bash reuse the results of deterministic test programs from earlier runs in this clone.
. tests/checks/cache.bash
declare -A program_of=() object_of=() key_of=() # by step
passes=""                                       # lines of "KEY STEP"
reused=0

# A unit test that uses real sockets, processes, threads or time may give another result with the same inputs.
is_deterministic() { # step
    local calls real='uv_env_new|sample_node_.*|host_.*|socket.*|fork|exec[lv].*|popen|unshare|pthread_create'
    [ -n "${program_of[$1]:-}" ] || return
    [ -n "${object_of[$1]:-}" ] || return 0
    calls=$(nm -uj "${object_of[$1]}") && ! grep -qxE "$real|time|clock|clock_gettime|getrusage" <<<"$calls"
}

print_keys() { # steps…
    local name
    for name; do printf '%s\t%s\t%s\n' "$name" "${program_of[$name]}" "${runs[$name]}"; done |
        tests/checks/passed.py tests
}

# Runs once the programs are built, and takes the steps that have passed out of the queue.
reuse_passes() {
    local name key cases names=() left=()
    uses_cache && [ "$config" != cov ] || return 0
    for name in "${busy_left[@]}"; do ! is_deterministic "$name" || names+=("$name"); done
    while read -r key name; do key_of[$name]=$key; done < <(print_keys "${names[@]}")

    for name in "${busy_left[@]}"; do
        if has_passed "${key_of[$name]:-}" && read -r cases <"$passed/${key_of[$name]}.cases"; then
            echo "reused $name: it has passed with the same inputs"
            total=$(counts_add "$total" "$cases 0 0 0") reused=$((reused + cases))
            unset "kind[$name]" "key_of[$name]"
        else
            left+=("$name")
        fi
    done
    busy_left=("${left[@]}")
}

# A step with a skipped case runs again, so that it names the case.
note_pass() { # step, count
    [[ -n ${key_of[$1]:-} && $2 == *" 0 0 0" ]] || return 0
    mkdir -p "$passed" && echo "${2%% *}" >"$passed/${key_of[$1]}.cases"
    passes+="${key_of[$1]} $1"$'\n'
}

end_reuse() {
    [ -z "$passes" ] || record_passes "$passes" "$(print_keys "${!key_of[@]}")"
    [ "$reused" = 0 ] || echo "results from earlier runs: $reused; TEST_CACHE=0 runs those tests again"
}
