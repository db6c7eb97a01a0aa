#!/usr/bin/env bash
# tests/check-all fails when it must, and knows what is stale. It runs in a small repository, whose one program has the real
# sanitizers and coverage.
# check-all: tooling
. tests/e2e/lib/lib.sh
flags=$(make -n -B V=1 CONFIG=cov build/cov/common/buf.o | grep -oP -- '-O1.*(?= -MMD)') || fail "the compiler's flags"
mkdir -p "$work"/repository/{tests/{checks,e2e/any,support,unit},tools,raftstore/{used,unused}}
cp --parents tests/check-all tests/checks/{steps.bash,*.py} "$work/repository" && cd "$work/repository" || exit
unset STEP TEST_CONFIG TEST_LOGS E2E_KEEP
echo /build >.gitignore
touch tests/checks/results.txt tests/e2e/any/{library.bash,other.sh} tools/{between_patterns,unnamed}
echo 'make test' >tests/bare.sh && echo 'bash tests/e2e/any/other.sh' >tests/run
for script in tools/deps tools/deps_kube tests/support/kube_apiserver; do install /dev/stdin "$script.sh" <<<'#!/bin/sh'; done
printf '.PHONY: build\ndemo-images:\nbuild: build/cov/bin/program\nbuild/cov/bin/program:\n\tmkdir -p $(@D) && clang %s -o $@ raftstore/*/*.c\n' "$flags" >Makefile
echo 'int unused(void) { return 1; }' >raftstore/unused/unused.c
cat >raftstore/used/main.c <<'C'
#include <signal.h>
#include <stdlib.h>
int main(int count, char **words)
{
    char *volatile memory = malloc(1);
    if (count > 2)
        return 1;
    if (*words[1] == 'k')
        raise(SIGKILL);
    if (*words[1] == 'a')
        abort();
    return *words[1] == 'o' ? memory[1] : 2147483647 + count;
}
C
cat >tests/e2e/any/good.sh <<'SCRIPT'
. tests/e2e/any/library.bash # not tests/e2e/any/other.sh
: build/* tools/between_patterns */none
! "$KEELSON_BIN/program" kill && [ -z "${BREAK:-}" ]
SCRIPT
cat >tests/checks/parts.bash <<'PARTS'
shorteners=(SHORT)
declare -A merged_into=([former]=good)
part_good() { e2e 1 good; }
part_listed() {
    skips absent reason
    step busy 1 absent sh -c 'exit 77' tests/bare.sh
    step alone 1 many echo "5 passed, 0 failed"
}
part_bad() {
    step waits 1/60 hangs sleep 600
    step waits 1 skips sh -c 'exit 77'
    step waits 1 "skips inside" echo "5 passed, 0 failed, 1 skipped"
    for fault in overflow undefined abort; do step waits 1 "$fault" sh -c "build/cov/bin/program $fault 2>/dev/null; true"; done
}
PARTS
commit() { git add -A && git -c user.name=test -c user.email=test@example.com commit -qm change || fail "git commit"; }
stale() { tests/check-all status | awk '!/parts of make/ {print $1}' | xargs; }
git init -q && commit

step "a timeout, a skip and a report of any process fail their steps"
out=$(tests/check-all) && fail "it passes: $out"
expect "the counts" '^6 passed, 6 failed, 1 skipped$' "$(tail -n 1 <<<"$out")"
for pair in hangs:timeout skips:list skips_inside:list overflow:'overflow|insufficient' undefined:'signed integer' abort:ABRT; do
    expect "the log of ${pair%:*}" "${pair#*:}" "$(cat "build/logs/bad__${pair%:*}.log")"
done

step "a pass is recorded with what it covers, also from a killed process"
expect "the line" "^good +$(git rev-parse --short=12 HEAD) +1 +0 +[0-9]+ +raftstore/used/ " "$(cat tests/checks/results.txt)"
expect "a missed branch" 'main.c:6: a condition in main is never true' "$(tests/checks/coverage.py missed raftstore)"
refuse_output "a branch before the kill" 'main.c:8:' tests/checks/coverage.py missed raftstore
expect "after the run" '^bad$' "$(stale)"
commit

step "a change makes the parts stale that cover it"
after() { # file, its new line, the stale parts
    echo "$2" >>"$1"
    expect "after a change of $1" "^$3$" "$(stale)"
    git checkout -q . && git clean -qf
}
after raftstore/used/main.c "" "bad good listed"
after raftstore/used/new.h "" "bad good listed"
after raftstore/unused/unused.c "" "bad listed" # that part has no coverage
after raftstore/used/README.md "" bad
after tests/e2e/any/library.bash "" "bad good"
after tests/e2e/any/other.sh "" "bad listed" # through make test
after tests/e2e/any/other.sh "# check-all: good" "bad good listed"
after tools/between_patterns "" "bad good"
after tools/unnamed "" "bad good listed"
after tools/new "" "bad good listed"
after tests/checks/results.txt "good HEAD 1 0 1 tests/checks/" bad
after Makefile "" "bad good listed"
after tests/checks/parts.bash "part_good() { e2e 2 good; }" "bad good"
after tests/checks/parts.bash $'part_listed() {\n    step busy 1 new true\n}' "bad listed"
after tests/checks/parts.bash "for_all=1" "bad good listed"

step "only a whole pass on a commit counts"
echo >>tests/e2e/any/library.bash
expect "local changes" 'not recorded' "$(tests/check-all former)"
commit
expect "a shorter run" 'not recorded' "$(SHORT=1 tests/check-all good)"
expect "some steps of the changed parts" '^1 passed, 0 failed$' "$(STEP='good|many' tests/check-all changed)"
expect "after these" '^bad good$' "$(stale)"
tests/check-all good >/dev/null
expect "after a pass" '^bad$' "$(stale)"
BREAK=1 tests/check-all good >/dev/null
expect "after a failure of the same code" '^bad good$' "$(stale)"
