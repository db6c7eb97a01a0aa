#!/usr/bin/env bash
# Reads the hardening of the release build from its programs.
# release build: it checks the compiler's protections
. tests/e2e/lib/lib.sh
programs=(raftstore apiserver controllers scheduler nodeagent nodeagent-pull nodeagent-shim netproxy ingress rsctl keelson)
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
#include "common/buf.h"
#include "common/mem.h"
int main(int argc, char **argv)
{
    const size_t size = (size_t)argc * 8 - 8, length = strlen(argv[2]);
    struct buf b = {.capacity = size, .data = mem_alloc(size)}, *volatile elsewhere = &b;
    struct buf *opaque = elsewhere;
    struct arena arena = {};
    char *volatile kept = NULL;
    if (strcmp(argv[1], "heap") == 0)
        kept = memset(mem_alloc(size), 1, length);
    if (strcmp(argv[1], "arena") == 0)
        kept = memset(arena_alloc(&arena, size), 1, length);
    if (strcmp(argv[1], "buffer") == 0)
        kept = memset(opaque->data, 1, length);
    return kept[0] != 1;
}
C
# shellcheck disable=SC2086 # words
cc ${flags% -MMD} -o "$work/overflow" "$work/overflow.c" common/{mem,assert}.c || fail "compile"
for memory in heap arena buffer; do
    "$work/overflow" $memory 16-bytes-do-fit. || fail "a write that fits the $memory"
    expect "a write past the $memory" "buffer overflow detected" \
        "$(ulimit -c 0 && "$work/overflow" $memory 17-bytes-do-not-. 2>&1)"
done
