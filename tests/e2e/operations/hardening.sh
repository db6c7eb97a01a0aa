#!/usr/bin/env bash
# Reads the hardening of the release build from its programs.
# release build: it checks the compiler's protections
. tests/e2e/lib/lib.sh
programs=(raftstore apiserver controllers scheduler nodeagent netproxy ingress rsctl keelson)
case $(uname -m) in
x86_64) control_flow=(-fcf-protection 'endbr64') ;;
aarch64) control_flow=(-mbranch-protection=standard 'paciasp|bti') ;;
esac
for name in "${programs[@]}"; do
    program=$bin/$name
    step "$name"
    headers=$(readelf -W --program-headers --dynamic "$program") symbols=$(readelf -W --dyn-syms "$program")
    expect "position independence" "FLAGS_1.* PIE" "$headers"
    expect "a stack that is not executable" "GNU_STACK.* RW +0x" "$headers"
    expect "a build ID" "Build ID" "$(readelf --notes "$program")"
    expect "RELRO" "GNU_RELRO" "$headers"
    expect "full RELRO" "BIND_NOW" "$headers"
    expect "the stack protector" "__stack_chk_fail" "$symbols"
    expect "fortified functions" "__(memcpy|snprintf|vsnprintf)_chk" "$symbols"
    # The other flags leave no symbol. gcc records its flags in the debug information, as one string for all files that have the same ones.
    # Some builds of GCC have that information in their own libgcc too.
    recorded=$(readelf --string-dump=.debug_str "$program" | grep -E 'GNU C(\+\+)?23 ' | grep -v -- -fbuilding-libgcc) ||
        fail "the program has no debug information of gcc"
    for flag in -fstack-protector-strong -fstack-clash-protection -ftrivial-auto-var-init=zero -fwrapv ${control_flow[0]:+"${control_flow[0]}"}; do
        refuse "a file without $flag" . "$(grep -vF -- " $flag" <<<"$recorded")"
    done
    [ -z "${control_flow[1]:-}" ] || expect "control-flow instructions in main" "${control_flow[1]}" "$(objdump --disassemble=main "$program")"
    # The optimized build can inline the call. Only the debug information then has its name.
    [ "$name" = rsctl ] || objdump --line-numbers --disassemble=main "$program" | grep -E '<uv_seed_tables>|^uv_seed_tables\(\):' >/dev/null ||
        fail "main does not seed the hash tables"
done

step "the fortification level is 3"
# Only that level checks a size that is computed at run time.
flags=$(make -n -B V=1 CONFIG=release build/release/common/buf.o | grep -oE -- '-std=gnu23.* -MMD') || fail "the compiler's flags"
cat >"$work/overflow.c" <<'C'
#include <stdlib.h>
#include <string.h>
int main(int argc, char **argv)
{
    char *volatile kept;
    char *bytes = malloc((size_t)argc * 8);
    memset(bytes, 1, strlen(argv[1]));
    kept = bytes;
    return kept[0] != 1;
}
C
# shellcheck disable=SC2086 # words
cc ${flags% -MMD} -o "$work/overflow" "$work/overflow.c" || fail "compile"
"$work/overflow" 16-bytes-do-fit. || fail "a write that fits"
expect "a write past the end" "buffer overflow detected" "$(ulimit -c 0 && "$work/overflow" 17-bytes-do-not-. 2>&1)"
