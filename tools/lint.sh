#!/usr/bin/env bash
# Checks the rules of docs/internals/style.md that a tool can check, and runs the formatters and linters on all files that are not in
# tools/older_files.txt. It needs the objects of a release build.
#   tools/lint.sh            everything
#   tools/lint.sh FILE...    the formatters and linters see only these files
set -uo pipefail
cd "$(dirname "$0")/.." || exit
. tests/checks/cache.bash
found=$(mktemp)
trap 'rm -f "$found"' EXIT
complain() { # message, lines on standard input; runs at the end of pipes, so it reports through a file
    local lines
    lines=$(cat)
    [ -z "$lines" ] && return
    { echo "lint: $1" && sed 's/^/    /' <<<"$lines"; } >>"$found"
}
# A tool that is missing or crashes must not look like a clean result.
run_tool() { # message, command…; the command gets the file names from standard input
    local output
    output=$(xargs -r "${@:2}" 2>&1) || complain "$1" <<<"${output:-failed without a message}"
}
# Gives a check only the files from standard input that have not passed it as they are now.
cached() { # tool, check…
    local files keys key file left=()
    files=$(grep .) || return 0
    uses_cache && keys=$(tests/checks/passed.py lint "$1" <<<"$files") || { "${@:2}" <<<"$files"; return; }
    while read -r key file; do has_passed "$key" || left+=("$file"); done <<<"$keys"
    local reused=$(($(wc -l <<<"$files") - ${#left[@]})) size
    [ "$reused" = 0 ] || echo "reused lint: $reused files have passed $1 with the same inputs"
    [ "${#left[@]}" != 0 ] || return 0

    size=$(wc -c <"$found")
    printf '%s\n' "${left[@]}" | "${@:2}" && [ "$(wc -c <"$found")" = "$size" ] &&
        record_passes "$keys" "$(tests/checks/passed.py lint "$1" <<<"$files")"
}
sources() { git ls-files -co --exclude-standard -- "$@" | while read -r f; do [ -e "$f" ] && echo "$f"; done; }
code=$(sources '*.c' '*.cc' '*.h')
[ -n "$code" ] || { echo "lint: git lists no sources" && exit 1; }

# Components meet on sockets. Each may include only common and itself, and some the store's client library.
includes_only() { # directory, pattern of allowed headers, excluded subdirectory
    sources "$1/*.c" "$1/*.h" | grep -v "^${3:-/}" | xargs -r grep -nE '^#include "' | grep -vE "#include \"(common/|$2)" |
        complain "$1 includes another component"
}
for component in common raftstore controllers scheduler netproxy/ingress; do includes_only "$component" "$component/"; done
includes_only nodeagent 'nodeagent/|apiserver/(static_pod|pod_protobuf)\.h' # both work without an API server
includes_only netproxy netproxy/ netproxy/ingress/
for component in apiserver jepsen; do includes_only "$component" "$component/|raftstore/((api/)?client|archive)\.h"; done
{ tools/layers.sh 2>&1 || echo "tools/layers.sh failed"; } | complain "the order of directories in tools/layers.txt"
sources 'tests/unit/*.[ch]' | xargs grep -HoE '^#include "tests/unit/[^"]+' | awk -F ':#include "' '{ a = $1; b = $2; sub(/[^\/]*$/, "", a); sub(/[^\/]*$/, "", b) } a != b' |
    complain "a unit test includes another directory of tests/unit: move the header to tests/support"
sources 'tests/unit/*.c' | grep -v '_test\.c$' | complain "a file that tests/run would not run: its name must end in _test.c"
sources 'tests/unit/*_test.c' | sed -E 's|^tests/unit/(.*)/.*|\1|' | sort -u | grep -vxE 'components|controllers/sim' |
    while read -r directory; do [ -d "$directory" ] || echo "tests/unit/$directory"; done |
    complain "a directory of unit tests that mirrors no directory of the sources"
sources 'tests/e2e/*.sh' 'tests/long/*.sh' | grep -vE '^tests/(e2e|long)/[a-z0-9]+/[a-z0-9_]+\.sh$' |
    complain "a script that tests/run would not find: its path must be tests/e2e/AREA/NAME.sh or tests/long/GROUP/NAME.sh"
sources 'tests/unit/*_test.c' 'tests/e2e/*.sh' 'tests/long/*.sh' | sed 's|.*/||' | sort | uniq -d | complain "two tests have the same name"

# Only these files include a library.
home() { # header pattern, allowed files
    xargs -r grep -nE "^#include <$1" <<<"$code" | grep -vE "^($2):" | complain "<$1> outside the files that may include it"
}
home 'raft\.h' 'raftstore/consensus/consensus\.c'
home 'llhttp\.h' 'common/http/[a-z0-9_]+\.c'
home 'microhttpd\.h' 'common/uv/http_thread\.c'
home 'dlfcn\.h' 'tools/glibc_compat\.c|tests/.*|jepsen/.*'
home 'yyjson\.h' 'common/encoding/json\.c'
home 'openssl/' 'common/crypto/[a-z0-9_]+\.[ch]|tests/unit/common/crypto/pki_failure_test\.c'
home 'yaml\.h' 'common/encoding/yaml\.c'
home 'archive' 'nodeagent/host/image_tar\.c'
home 'curl/' 'nodeagent/pull/transfer\.c'
home 'sodium\.h' 'apiserver/encryption/secretbox\.c'
home 'systemd/' 'nodeagent/host/host_linux_(logind|slices)\.c|tests/.*'
home 'toml\+\+/' 'nodeagent/image/toml_json\.cc'
home 'libnetfilter_conntrack/' 'common/nft/conntrack\.c'
home 'crypt\.h' 'common/crypto/password\.c'
home 'msgpack' 'common/encoding/wire/pack\.c'
home 'zlib\.h' 'common/http/spdy\.c|tests/.*'
home 'isa-l/' 'common/encoding/(gzip|wire/frame)\.c'
home 'lz4' '(common/encoding/compressor|raftstore/(log/snapfile|archive/file))\.c'
home 'xxhash' '(raftstore/state/mvcc_hash|common/table_hash)\.c|tests/explore/.*'
home 'nftables/' '' # it parses other programs' tables, and crashes on some
home 'libnftnl/' 'common/nft/nft_(batch|ledger|rule|socket)\.c'
home 'libmnl/' '(common/uv/uv_(netfilter|pod_ports|route_changes)|common/nft/(nft_[a-z]+|conntrack))\.c'
home 'nghttp2/' 'common/http/http2/[a-z0-9]+\.c|tests/.*'
home 'ldns/' 'netproxy/dns/dns_wire\.c'
home 'pcre2\.h' 'common/kube/ingress_nginx\.c'
home 're2/' 'common/cel/regex\.cc'
home 'uv\.h' 'common/uv/[a-z0-9_]+\.[ch]'

# These functions are unbounded, have global state, or cannot report an error.
xargs -r grep -nE '(^|[^a-zA-Z0-9_>."])(strcpy|strcat|sprintf|vsprintf|strtok|gets|atoi|atol|rand|srand|random|localtime|gmtime|asctime|ctime|tmpnam|system|usleep|sleep)\(' <<<"$code" |
    complain "banned function"
# The macro evaluates its argument twice.
xargs -r grep -nE 'SLICE_ARGS\((slice_cut|[a-z_]+_next)\(' <<<"$code" | complain "SLICE_ARGS of a call with a side effect"
# Only kube_path encodes the names in an API path.
xargs -r grep -nE 'printf\((.*, )?"/apis?/[^"]*%[.s]' <<<"$code" | grep -E '^(common|controllers|scheduler|nodeagent|netproxy|tools/keelson)/' |
    complain "an API path that kube_path does not build"
# The executor and the scheduler's writer send options that kube_deletion_options has built.
xargs -r grep -nF 'kube_delete(' <<<"$code" | grep -E '^(common|controllers|scheduler|nodeagent|netproxy|tools/keelson)/' |
    grep -vE '^(common/kube/client/(client|deletion)\.[ch]|controllers/engine/executor\.c|scheduler/loop/write\.h):' |
    complain "a deletion without struct kube_deletion: see docs/internals/deletions.md"
xargs -r grep -nE '^#include <(sys/socket|netinet/in|sys/wait|sys/mount|sched|pthread)\.h>' <<<"$code" |
    grep -vE '^(common/uv/|common/http/http_|nodeagent/host/host_linux|nodeagent/pull/|common/nft/(nft_holder|nft_socket|conntrack)\.c|tools/|tests/|jepsen/)' |
    complain "a system header outside the implementations of struct env"
xargs -r grep -nwE 'TODO|FIXME|XXX' <<<"$code" | complain "unfinished"
sources | xargs -r grep -nIE '/(work|farm)/|deb[i]an\.org|npm[j]s\.' | grep -v '^LICENSE:' | complain "a path of one machine, or a registry's host"
sources 'tests/e2e/*' 'tests/long/*' | xargs grep -nE '^ *refuse .* "\$\(kubectl [^|]*\)"$' | complain "this passes when kubectl fails: use refuse_output"
{ tools/loop_files.py 2>&1 || echo "tools/loop_files.py failed"; } |
    complain "an event loop may touch a file system that a user can name: see tools/loop_files.txt"
run_tool "a planted fault no longer matches its file" tests/mutants/faults.py <<<check

grep -v '^#' tools/older_files.txt | grep -vxFf <(sources) | complain "tools/older_files.txt names a file that is gone"
newer=$(sources | grep -vxFf tools/older_files.txt)
new=$(sources "$@" | grep -vxFf tools/older_files.txt)
of() { grep -E "$1" <<<"$new"; } # pattern of names

of '\.(c|cc|h)$' | grep -v '^tests/' | xargs -r grep -HnE '/\* (See \S+\.h\b|[Oo]f |--- (what|who|whom|whose|which) )' |
    complain 'a comment without a subject: it begins with "See x.h" or "of", or it is a heading without a noun'
run_tool "the rules for new files in docs/internals/style.md" tools/plain.py <<<"$new"
of '\.(c|cc|h)$' | cached clang-format-22 run_tool "formatting: run make fmt" clang-format-22 --dry-run --Werror
# clang-tidy reports on every header that a file includes, so its warnings are limited to the newer files here.
tidy() { # compiler flags…; the file names come from standard input
    local output
    # Each process prints under a lock, because a warning in the middle of another's line would be lost.
    output=$(xargs -r -P "$(nproc)" -n 8 sh -c 'text=$(clang-tidy-22 --quiet "$@" -- $0 -I. 2>&1); status=$?
        printf "%s\n" "$text" | flock .clang-tidy cat; exit $status' "$*") ||
        { grep -v ' generated\.$' <<<"$output"; echo "it exited with an error"; } | complain "clang-tidy failed"
    sed -E "s|^($PWD/)?(\./)?||" <<<"$output" | sed -n '/: warning: /p' | sort -u | awk -F: 'NR == FNR { newer[$0]; next } $1 in newer' <(echo "$newer") - | complain "clang-tidy"
}
of '\.c$' | cached clang-tidy-22 tidy -std=gnu23 -D_GNU_SOURCE -DKEELSON_VERSION=__FILE__
of '\.cc$' | cached clang-tidy-22 tidy -std=c++23
scripts=$({ of '\.bash$'; of '^(tests|tools|jepsen)/' | xargs -r grep -lE '^#!.*\b(ba)?sh$'; } | sort -u)
# A sourced file is followed only if it is an argument too.
check_scripts() {
    tests/checks/passed.py includes | grep -xFf <(echo "$newer") |
        run_tool shellcheck shellcheck -s bash -S warning -e SC2034,SC2154 -f gcc || complain shellcheck <<<"it got no files"
}
cached shellcheck check_scripts <<<"$scripts"
run_tool "formatting: run make fmt" shfmt -ln bash -i 4 -d <<<"$scripts"
cache=$(tools/deps_clients.sh folder)
of '\.m?js$' | run_tool "biome: run make fmt" "$cache/node/node_modules/.bin/biome" ci --error-on-warnings --colors=off
# The web UI's modules import each other, so a change of one checks them all.
of '^apiserver/ui/.*\.js(on)?$' | sed -n '1s|.*|apiserver/ui|p' | run_tool "types of the web UI" "$cache/node/node_modules/.bin/tsc" --pretty false --project
of '\.lua$' | run_tool luacheck luacheck --quiet --no-color --std lua53 --no-max-line-length --read-globals core filter Map Regex --
of '\.lua$' | run_tool "formatting: run make fmt" node tools/format_lua.mjs "$cache/node" --check
of '\.py$' | run_tool pyflakes pyflakes3
of '\.py$' | cached black run_tool "formatting: run make fmt" black --check --quiet --diff --line-length 120
of '\.go$' | run_tool "formatting: run make fmt" sh -c '! "$0" -l "$@" 2>&1 | grep .' "$cache/go/goroot/bin/gofmt"

if [ -s "$found" ]; then
    cat "$found"
    exit 1
fi
echo "lint: clean"
