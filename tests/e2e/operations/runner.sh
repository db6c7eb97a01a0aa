#!/usr/bin/env bash
# tests/run in a small repository: which results it reuses, and how it counts what the machine does not permit.
. tests/e2e/lib/lib.sh
mkdir -p "$work"/repository/{tests/{unit,data,e2e/any},tools}
cp --parents tests/{run,restricted,isolated,support/{permissions.bash,container_seccomp.py}} tests/checks/*.{bash,py} \
    "$work/repository" && cd "$work/repository" && git init -q || fail "a repository"
unset JOBS MAKEFLAGS SEED "${!TEST_@}" KEELSON_API_FACTS RULE_ROWS JEPSEN_HISTORIES
echo /build >.gitignore
touch tests/e2e/any/other.sh
install /dev/stdin tools/deps_kube.sh <<<'#!/bin/sh'
# At the lowest priority, these short steps would wait for all other tests.
install -D /dev/stdin "$work/bin/nice" <<<$'#!/bin/sh\nshift 2 && exec "$@"'
PATH=$work/bin:$PATH
cat >Makefile <<'MAKE'
build/san/unit/%: tests/unit/%.c ; mkdir -p $(@D) build/san/tests/unit && \
    gcc -c -o build/san/$(<:.c=.o) $< && gcc -o $@ build/san/$(<:.c=.o)
MAKE
cat >tests/unit/echo_test.c <<'C'
#include <stdio.h>
#include <stdlib.h>
int main(void)
{
    FILE *results = fopen("tests/data/results", "r");
    for (int c; (c = getc(results)) != EOF;)
        putchar(c);
    return getenv("SEED") != NULL;
}
C
gives() { # what, pattern of the output as one line, a command prefix…
    expect "$1" "$2" "$("${@:3}" tests/run echo_test 2>&1 | paste -sd' ')"
}

step "only a pass with the same inputs is reused"
printf 'ok 1\nok 2\n' >tests/data/results
gives "the first run" 'ok +unit/echo_test.* 2 passed, 0 failed$'
gives "the second" 'reused unit/echo_test.* 2 passed, 0 failed$'
gives "without the cache" 'ok +unit/echo_test' env TEST_CACHE=0
gives "another environment" ' 1 failed$' env SEED=1
gives "a failure, again" ' 1 failed$' env SEED=1
echo 'int changed = 1;' >>tests/unit/echo_test.c
gives "another program" 'ok +unit/echo_test'

step "other data, with a skip"
printf 'ok 1\n# this machine does not permit mounts\nok 2 # SKIP second\n' >tests/data/results
gives "without privileges" 'second: this machine does not permit mounts.* 1 passed, 0 failed, 1 skipped$' \
    tests/restricted docker
! has_full_privileges || gives "with full privileges" 'no test may be skipped.* 1 failed$'

step "the key of a linted file covers what it includes"
echo '#include "first.h"' >linted.c && echo '#include "second.h"' >first.h && touch second.h
before=$(tests/checks/passed.py lint gcc <<<linted.c) && echo 'int more;' >second.h || fail "passed.py"
refuse_output "the key" "$before" tests/checks/passed.py lint gcc <<<linted.c

step "tests can mount an overlay in a privileged container, whose /dev has no loop device"
can_check "a privileged container" loop-devices && has_full_privileges || exit 0
cat >tests/unit/overlay_test.c <<'C'
#include <stdlib.h>
int main(void)
{
    return system("cd $TMPDIR && mkdir l u w && unshare -m mount -t overlay -o lowerdir=l,upperdir=u,workdir=w o l && "
                  "echo ok 1") != 0;
}
C
mkdir "$work/container"
out=$(unshare -m bash -ec 'mount -t tmpfs container "$0" && mkdir "$0"/{lower,upper,work,tmp,dev}
    mount -t overlay -o "lowerdir=$0/lower,upperdir=$0/upper,workdir=$0/work" overlay "$0/tmp"
    cp -a /dev/{null,urandom,loop-control,fd,stdin} "$0/dev" && mount --bind "$0/dev" /dev
    TMPDIR=$0/tmp tests/run overlay_test
    echo "left: $(ls -A "$0/tmp")."' "$work/container" 2>&1 | paste -sd' ')
expect "the run" ' 1 passed, 0 failed left: \.$' "$out"
