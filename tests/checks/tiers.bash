# Runs the parts of parts.bash for tests/run, and records their results.
. tests/checks/parts.bash
mapfile -t parts < <({
    compgen -A function part_ | cut -d_ -f2
    sed -nE 's/^# check-all: ([^ ]+).*/\1/p' tests/e2e/*/*.sh
} | sort -u)
config=${TEST_CONFIG:-cov}
# Linux shares the CPU among sessions, and every process of a cluster has one. In a common session, the scripts starve.
launcher=setsid
declare -A counted=() took=() used=() left=() may_skip=() # by part
declare -A is_shown=()                                    # by step
builds_left=(demo-images "CONFIG=$config build")

# --- the words of parts.bash ---

step() { # kind, minutes, name, command…
    [[ $3 =~ ${STEP:-.} ]] || return 0
    add_step "$1" $((60 * $2)) "$part: $3" "${@:4}"
    profiles["$part: $3"]=$(profiles_of "$part")
    left[$part]=$((${left[$part]} + 1))
}
tested() { # kind, minutes, name, VARIABLE=VALUE…, command…
    choose_programs "$config" "${*: -1}"
    step "${@:1:3}" "${programs[@]}" "${@:4}"
}
e2e() { # minutes, test, VARIABLE=VALUE…
    tested waits "$1" "${*:2}" "${@:3}" bash tests/e2e/*/"$2.sh"
}
shown() { is_shown["$part: $4"]=1 && "$@"; }
builds() { builds_left+=("$*"); }
skips() { may_skip[$part]+="|$1"; }
profiles_of() { echo "$PWD/build/cov/profiles/$1"; }

declare_part() {
    local test variables
    counted[$part]="0 0 0 0" took[$part]=0 used[$part]=0 left[$part]=0 may_skip[$part]='^$'
    [ "$config" != cov ] || [ -n "${STEP:-}" ] || rm -rf "$(profiles_of "$part")"
    ! declare -F "part_$part" >/dev/null || "part_$part"
    while read -r test; do
        read -ra variables < <(grep '^# check-all: ' "$test")
        e2e 45 "$(basename "$test" .sh)" "${variables[@]:3}"
    done < <(grep -lxE "# check-all: $part( .*)?" tests/e2e/*/*.sh)
}

# --- results ---

clean_commit() {
    [ -z "$(git status --porcelain -- . ':!tests/checks/results.txt')" ] && git rev-parse --short=12 HEAD
}

# A failure counts also in a shortened run.
record() { # part; prints the outcome
    if [ -z "$commit" ] || [ "$(clean_commit)" != "$commit" ]; then
        echo "not recorded: the files differ from a commit"
    elif [[ ${counted[$1]} == "0 0 "* ]]; then
        echo "not recorded: nothing ran"
    elif [ -n "${STEP:-}$(printenv "${shorteners[@]}")" ] && ! has_failures "${counted[$1]}"; then
        echo "not recorded: a variable has changed its steps"
    else
        printf 'recorded as '
        # shellcheck disable=SC2086 # one word for each number
        tests/checks/results.py record "$1" "$commit" "$config" ${counted[$1]} "${took[$1]}" $((${used[$1]} / 100))
    fi
}

end_part() { # part
    local outcome
    outcome=$(record "$1") && [[ $outcome != *flaky ]] || total=$(counts_add "$total" "$(counts_of_status 1)")
    echo "part $1: $(counts_text "${counted[$1]}") in ${took[$1]} s; $outcome" >>"$log/parts"
}

step_exited() { :; }

# A step names what it has skipped, or else its own name stands for that.
unlisted_skips() { # step
    { grep -a '^skipped[ :]' "$(output_of "$1")" || echo "$1"; } | grep -vE -- "${may_skip[${1%%:*}]}"
}

step_counts() { # name, status
    local part=${1%%:*} status=$2 count output unlisted
    if [ "$part" = build ]; then
        [ "$status" = 0 ] || build_failed=1 alone_left=()
        return $((status != 0))
    fi

    output=$(output_of "$1")
    count=$(counts_of_summary "$status" "$output")
    if [ "${count##* }" != 0 ] && unlisted=$(unlisted_skips "$1"); then
        echo "FAILED: the part $part does not list this skip: $unlisted" >>"$output"
        status=1 count=$(counts_of_status 1)
    fi
    [ "$status" != 0 ] || [ -z "${is_shown[$1]:-}" ] || sed 's/^/       /' "$output"

    total=$(counts_add "$total" "$count") counted[$part]=$(counts_add "${counted[$part]}" "$count")
    took[$part]=$((${took[$part]} + SECONDS - ${began[$1]})) used[$part]=$((${used[$part]} + ${cpu[$1]}))
    left[$part]=$((${left[$part]} - 1))
    [ "${left[$part]}" != 0 ] || end_part "$part"
    return "$status"
}

# --- runs ---

add_build() { [ -n "${kind["build: $1"]:-}" ] || add_step alone 3600 "build: $1" "${@:2}"; } # name, command…

# Builds come first and one at a time, because steps share their directories.
build() {
    # shellcheck disable=SC2034 # the steps' queues wait meanwhile
    local arguments build_failed=0 waits_left=() busy_left=() alone_left=()
    add_build dependencies tools/deps.sh long
    # Steps that download it at the same time would remove each other's files.
    ! command -v micromamba >/dev/null || add_build kube-apiserver tests/support/kube_apiserver.sh
    for arguments in "${builds_left[@]}"; do
        # shellcheck disable=SC2086 # one word for each argument
        add_build "$arguments" make -j"$(nproc)" $arguments
    done
    run_steps
    return "$build_failed"
}

# Tests start these programs thousands of times. Debian 12's jq 1.6 needs 29 ms to start, and 1.7 needs 4. A version
# manager's python3 may be a script that needs 100 ms more. A link to a missing program is ignored.
use_quick_programs() {
    mkdir "$log/bin"
    ln -s "$(tools/deps_kube.sh folder)/jq-1.7.1" "$log/bin/jq"
    ln -s /usr/bin/python3 "$log/bin"
    PATH=$log/bin:$PATH
}

run_parts() { # names…
    local part
    for part in $(for name; do echo "${merged_into[$name]:-$name}"; done | awk '!seen[$0]++'); do
        [[ " ${parts[*]} " == *" $part "* ]] || die "there is no part $part; the parts are: ${parts[*]}"
        declare_part
    done
    [ -n "${waits_left[*]}${busy_left[*]}${alone_left[*]}" ] || die "no step matches STEP=${STEP:-}"

    if ! build; then
        total=$(counts_add "$total" "$(counts_of_status 1)")
        return 1
    fi
    run_steps
}

run_release() {
    local due
    due=$(tests/checks/results.py due "${release_parts[@]}") || exit
    [ -n "$due" ] || {
        tests/checks/results.py status "${release_parts[@]}"
        exit
    }
    # shellcheck disable=SC2086 # one word for each part
    run_parts $due
}

without() { printf '%s\n' "${@:2}" | grep -vxF -- "${1// /$'\n'}"; } # names to omit, names…

# A part that has begun is finished.
run_search() {
    local next waiting minutes=${MINUTES:-60}
    [[ $minutes =~ ^[0-9]+$ ]] || die "MINUTES must be a number"
    unset MINUTES # the soak tests have such a variable too
    mapfile -t waiting < <(without "${release_parts[*]}" "${parts[@]}")
    while [ "${#waiting[@]}" -gt 0 ]; do
        next=$(tests/checks/results.py oldest "${waiting[@]}") || exit
        run_parts "$next" && [ "$SECONDS" -lt $((60 * 10#$minutes)) ] || return
        mapfile -t waiting < <(without "$next" "${waiting[@]}")
    done
}

run_tier() { # a tier, or the names of parts
    case $* in
    list)
        printf '%s\n' "${parts[@]}"
        exit
        ;;
    status)
        tests/checks/results.py status "${release_parts[@]}"
        exit
        ;;
    esac

    commit=$(clean_commit)
    use_quick_programs
    case $* in
    release) run_release ;;
    search) run_search ;;
    '') run_parts "${parts[@]}" ;;
    *) run_parts "$@" ;;
    esac
    print_slowest
    [ ! -e "$log/parts" ] || cat "$log/parts"
}
