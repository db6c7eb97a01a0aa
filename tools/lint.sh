#!/usr/bin/env bash
# What a tool can see without false alarms: include direction, homes of libraries, banned functions, formatting,
# and names that must not stand in the repository.
set -uo pipefail
cd "$(dirname "$0")/.."
found=$(mktemp)
trap 'rm -f "$found"' EXIT
complain() { # message, lines on standard input; runs at the end of pipes, so it reports through a file
    local lines
    lines=$(cat)
    [ -z "$lines" ] && return
    { echo "lint: $1"; sed 's/^/    /' <<<"$lines"; } >>"$found"
}
sources() { git ls-files -co --exclude-standard -- "$@" | while read -r f; do [ -e "$f" ] && echo "$f"; done; }
code=$(sources '*.c' '*.cc' '*.h')

# Folders meet on sockets: each may include common and itself; the store's client library is open to apiserver and tools.
for folder in common raftstore apiserver controllers scheduler nodeagent netproxy ingress; do
    sources "$folder/*.c" "$folder/*.h" | xargs -r grep -nE '^#include "' |
        grep -vE "#include \"(common|$folder)/" |
        { if [ "$folder" = apiserver ]; then grep -v '"raftstore/api/client.h"'; else cat; fi; } |
        complain "$folder includes another folder"
done
sources 'jepsen/*.c' 'jepsen/*.h' | xargs -r grep -nE '^#include "' | grep -vE '#include "(common/|jepsen/|raftstore/api/client\.h")' |
    complain "jepsen includes a component"
sources 'common/*.c' 'common/*.h' | grep -vE '^common/(wire|kube|cel)/' | xargs -r grep -nE '^#include "common/(wire|kube|cel)/' |
    complain "common's base and seams do not include wire/, kube/ or cel/"
sources 'common/encoding/wire/*.[ch]' 'common/kube/*.[ch]' | xargs -r grep -nE '^#include "common/cel/' | complain "cel/ stands above wire/ and kube/"

# The rooms of a component, top first: a file includes its own room, the rooms below it, and common. The includes that still
# point upward stand in the third argument ("includer included"); that list only gets shorter.
rooms() { # component, "room room …" (. is the folder itself), known upward includes
    local component=$1 above="" room known=$3 files
    for room in $2; do
        if [ "$room" = . ]; then files=$(sources ":(glob)$component/*.[ch]"); else files=$(sources "$component/$room/*.[ch]"); fi
        [ -n "$files" ] || echo "$component/$room" | complain "a room without files"
        [ -z "$above" ] || xargs -r grep -HoE "^#include \"$component/(${above#|})\"" <<<"$files" |
            sed -E 's/:#include "([^"]+)"/ \1/' | grep -vxF -- "$known" | complain "an include that points upward, out of its room"
        if [ "$room" = . ]; then above="$above|[^/\"]+"; else above="$above|$room/[^\"]+"; fi
    done
    while read -r includer included; do
        [ -z "$includer" ] || grep -qsF "#include \"$included\"" "$includer" || echo "$includer $included"
    done <<<"$known" | complain "no longer an upward include: take it out of the list"
    sources "$component/*.[ch]" | cut -d/ -f2 | grep -v '\.' | sort -u | grep -vxF -- "$(tr ' ' '\n' <<<"$2")" |
        complain "a folder of $component that no room's rule covers"
}
rooms raftstore ". etcd server consensus log client state api" \
"raftstore/log/snapfile.h raftstore/consensus/consensus.h
raftstore/log/wal.h raftstore/consensus/consensus.h
raftstore/log/wal_segment.h raftstore/consensus/consensus.h
raftstore/api/store_api.h raftstore/consensus/driver.h
raftstore/api/store_api.h raftstore/state/lease.h"
rooms apiserver ". ui write explain read discovery cluster proxy audit encryption flow auth request verbs cache kinds custom fields" \
"apiserver/auth/signers.c apiserver/write/write_parts.h
apiserver/request/request.h apiserver/apiserver.h
apiserver/request/request.h apiserver/auth/authn/authn.h
apiserver/request/request.h apiserver/auth/authz/authz.h
apiserver/request/request.h apiserver/auth/authz/rbac.h
apiserver/kinds/auth/certificatesigningrequest.c apiserver/auth/authz/authz.h
apiserver/fields/managed/apply.c apiserver/kinds/kinds.h
apiserver/fields/convert.c apiserver/kinds/kinds.h
apiserver/fields/print/format.c apiserver/request/request.h
apiserver/fields/managed/managed.c apiserver/kinds/kinds.h"

# Each library has one home.
home() { # header pattern, allowed files
    xargs -r grep -nE "^#include <$1" <<<"$code" | grep -vE "^($2):" | complain "<$1> outside its home"
}
home 'raft\.h' 'raftstore/consensus/consensus\.c'
home 'llhttp\.h' 'common/http1\.c'
home 'yyjson\.h' 'common/json\.c'
home 'openssl/' 'common/(sha256|tls|pki|pki_parts|pki_csr|pki_request|pki_pair|jwt|cipher)\.[ch]'
home 'yaml\.h' 'common/yaml\.c'
home 'archive' 'nodeagent/image_tar\.c'
home 'crypt\.h' 'common/password\.c'
home 'msgpack' 'common/encoding/wire/pack\.c'
home 'zlib\.h' 'common/(gzip|spdy)\.c'
home 'lz4' '(common/compressor|raftstore/log/snapfile)\.c'
home 'xxhash' '(raftstore/state/mvcc_hash|common/table_hash)\.c'
home 'nftables/' 'netproxy/backend_nft\.c'
home 'nghttp2/' 'common/http/http2/[a-z0-9]+\.c|tests/.*'
home 'ldns/' 'netproxy/dns_wire\.c'
home 're2/' 'common/cel/regex\.cc'
home 'uv\.h' 'common/(uv_[a-z]+|http_server(_[a-z]+)?)\.[ch]'

# Unbounded or global-state functions, and conversions that cannot report an error.
xargs -r grep -nE '(^|[^a-zA-Z_>."])(strcpy|strcat|sprintf|vsprintf|strtok|gets|atoi|atol|rand|srand|random|localtime|gmtime|asctime|ctime|tmpnam|system|usleep|sleep)\(' <<<"$code" |
    complain "banned function"
# The macro names its argument twice.
xargs -r grep -nE 'SLICE_ARGS\((slice_cut|[a-z_]+_next)\(' <<<"$code" | complain "SLICE_ARGS of a call that moves on"
# Only kube_path encodes the names in an API path.
xargs -r grep -nE 'printf\((.*, )?"/apis?/[^"]*%[.s]' <<<"$code" | grep -E '^(common|controllers|scheduler|nodeagent|netproxy|ingress|tools/keelson)/' |
    complain "an API path that kube_path does not build"
# The outside world is reached through the seams.
xargs -r grep -nE '^#include <(sys/socket|netinet/in|sys/wait|sys/mount|sched|pthread)\.h>' <<<"$code" |
    grep -vE '^(common/uv_|common/http_|nodeagent/host_linux|netproxy/(conntrack|nft_batch)\.c|tools/|tests/|jepsen/)' | complain "system header outside a seam"
xargs -r grep -nwE 'TODO|FIXME|XXX' <<<"$code" | complain "unfinished"
sources | xargs -r grep -nIE '/(work|farm)/|deb[i]an\.org|npm[j]s\.' | grep -v '^LICENSE:' | complain "path of one machine or a registry's host"
# Files newer than the released version are formatted and have no warning of clang-tidy or shellcheck. Older ones are left as they
# are: LINT_FORMAT=1 looks at their formatting, too.
released=eeaf75a
if git cat-file -e "$released^{commit}" 2>/dev/null; then
    new=$(sources | grep -vxFf <(git diff -M --diff-filter=RMT --name-only "$released"; git ls-tree -r --name-only "$released"))
    of() { grep -E "$1" <<<"$new"; } # a pattern of names
    [ "${LINT_FORMAT:-0}" = 1 ] && formatted=$code || formatted=$(of '\.(c|cc|h)$')
    xargs -r clang-format-19 --dry-run --Werror <<<"$formatted" 2>&1 | grep 'error:' | complain "formatting: run clang-format-19 -i"
    of '\.c$' | xargs -r -P "$(nproc)" -n 8 sh -c 'clang-tidy --quiet "$@" -- -std=gnu17 -D_GNU_SOURCE -I. 2>/dev/null' _ |
        grep -E 'error:' | sort -u | complain "clang-tidy"
    of '\.cc$' | xargs -r -I{} clang-tidy --quiet {} -- -std=c++17 -I. 2>/dev/null | grep 'error:' | sort -u | complain "clang-tidy"
    { of '^(tests|tools|jepsen)/' | xargs -r grep -lE '^#!.*\bbash'; true; } | xargs -r shellcheck -S warning -e SC2034,SC2154 -f gcc | complain "shellcheck"
fi
if [ -s "$found" ]; then
    cat "$found"
    exit 1
fi
echo "lint: clean"
