#!/usr/bin/env bash
# What make up builds on Debian, and what it asks of Docker or Podman on other systems, with a mock engine.
# tests/machines/image.sh uses real engines.
. tests/e2e/lib/lib.sh
unset CLUSTER_DIR
mkdir -p "$work"/{checkout,path} && cp -r --parents tools/container "$work/checkout" || fail "a checkout"
install /dev/stdin "$work/path/uname" <<<$'#!/bin/sh\necho Darwin'
install /dev/stdin "$work/path/engine" <<END
#!/bin/sh
case \$1 in
build) echo "\$*" >"$work/build-arguments" ;;
container) exit 1 ;;
info) echo "  rootless: \$ROOTLESS" ;;
run) echo "\$*" >"$work/arguments" && echo "server: https://127.0.0.1:6443" >.cluster/admin.kubeconfig ;;
logs) echo "keelson: warning: from the container" >&2 ;;
esac
END
make_in_container() { PATH=$work/path:$PATH ENGINE=engine "$work/checkout/tools/container/make.sh" "$1" 2>&1; }

step "on Debian, it builds only what it runs, on all cores, and shows its progress"
install /dev/stdin "$work/path/nproc" <<<$'#!/bin/sh\necho 7'
# Even a dry run starts the inner make. This one prints the lines of a real build, and builds nothing.
install /dev/stdin "$work/path/inner-make" <<END
#!/bin/sh
echo "\$*" >"$work/arguments"
[ -e "$work/plan" ] || make --dry-run MAKE=make "\$@" >"$work/plan" || exit
case "\$*" in
*--dry-run*) cat "$work/plan" ;;
*) sed -n 's/^echo "\(  [^"]*\)".*/\1/p' "$work/plan" ;;
esac
END
# The checkout's own cluster may be in a container.
out=$(env -i "PATH=$work/path:$PATH" make --dry-run up MAKE=inner-make "B=$work/build" "CLUSTER_DIR=$work/none" 2>&1) ||
    fail "make up: $out"
programs=$(sed -n "s,^echo .  LD $work/build/\([^\"]*\).*,\1,p" "$work/plan" | grep -v '^faults/\|^bin/jepsen-')
wanted='apiserver controllers ingress keelson netproxy nodeagent nodeagent-pull nodeagent-shim'
wanted+=' raftstore rsctl scheduler'
expect "the programs, besides those of keelson chaos" \
    "^$wanted$" \
    "$(xargs basename -a <<<"$programs" | sort | xargs)"
refuse "the sources" . "$(grep -oE '^echo .  CC (tests|tools/bench)/[^"]*' "$work/plan")"
expect "the jobs" ' -j7 ' "$(<"$work/arguments")"
total=$(grep -c '^echo "  ' "$work/plan")
expect "a line at the start and for each tenth" '^11$' "$(grep -cE "^building: file [0-9]+ of $total, " <<<"$out")"
expect "the last of them" "^building: file $total of $total, " "$out"
refuse "a line for each file" '^  (CC|CXX|LD) ' "$out"

step "an old or missing GCC or Node.js is refused, with the ways to go on"
mkdir "$work/versions"
deps_with() { # versions of gcc, g++ and node, argument of deps.sh
    local program
    for program in gcc g++ node; do
        install /dev/stdin "$work/versions/$program" <<<$'#!/bin/sh\n'"${1:+echo $1}"
        shift
    done
    # Past the versions, it finds no package. The mocks below then stop it, so it installs nothing.
    ! PATH=$work/versions:$PATH "$work/checkout/tools/deps.sh" "$1" 2>&1 || echo "no refusal"
}
cp tools/deps.sh "$work/checkout/tools/"
for program in versions/dpkg-query versions/sudo checkout/tools/deps_apt.sh; do
    install /dev/stdin "$work/$program" <<<$'#!/bin/sh\nexit 1'
done
out=$(deps_with 14 14 v26.0.0 run)
expect "the cause" "needs GCC 16 or later, but gcc on PATH is 14" "$out"
expect "the advice" "container/make.sh up or test" "$out"
expect "an old g++" "needs GCC 16 or later, but g\+\+ on PATH is 12" "$(deps_with 16.2.0 12 v26.0.0 run)"
expect "no gcc" "gcc on PATH is missing" "$(deps_with "" 16 v26.0.0 run)"
expect "an old node" "needs Node.js 26 or later, but node on PATH is 20.19.2" "$(deps_with 16 16 v20.19.2 packages)"
refuse "make up without node" "needs (GCC|Node)" "$(deps_with 16 16 "" run)"
refuse "later versions" "needs (GCC|Node)" "$(deps_with 17.1.0 17.1.0 v27.0.0 packages)"

step "a plain make refuses an older GCC too"
compile_with() { # major version of gcc
    install /dev/stdin "$work/gcc" <<<$'#!/bin/sh\n'"exec gcc -U__GNUC__ -D__GNUC__=$1 \"\$@\""
    env -i "PATH=$PATH" make --dry-run "CC=$work/gcc" "B=$work/build" "$work/build/raftstore/main.o" 2>&1
}
expect "GCC 15" "needs GCC 16 or clang 22, but .*/gcc is older" "$(compile_with 15)"
expect "GCC 17" "CC raftstore/main.c" "$(compile_with 17)"

step "on Debian, the script asks for an engine"
out=$(ENGINE=false "$work/checkout/tools/container/make.sh" up 2>&1) && fail "it succeeded: $out"
expect "the refusal" "needs Docker or Podman" "$out"

step "an engine of root"
out=$(ROOTLESS=false INGRESS=1 make_in_container up) || fail "make up: $out"
expect "the output" "warning: from the container" "$out"
expect "the privileges" " --privileged -v /lib/modules:/lib/modules:ro " "$(<"$work/arguments")"
expect "the ports" '^(-p 127.0.0.1 ?){3}$' "$(grep -oE -- '-p [^:]*' "$work/arguments" | xargs -d '\n')"

step "make down keeps the record while its engine is missing"
cp Makefile VERSION "$work/checkout"
out=$(env -i "PATH=$PATH" make -C "$work/checkout" down 2>&1) && fail "it succeeded: $out"
expect "the advice" "start that engine, or delete $work/checkout/.cluster if it is gone" "$out"

step "make down finds that container, also on Debian"
out=$(env -i "PATH=$work/path:$PATH" make -C "$work/checkout" down 2>&1) || fail "make down: $out"
expect "the output" "only the image is left" "$out"
refuse_output "what is left" . find "$work/checkout" -name .cluster -o -name bin

step "a rootless engine"
out=$(ROOTLESS=true BASE_IMAGE=b GCC_IMAGE=g NODE_IMAGE=n make_in_container up) || fail "make up: $out"
expect "the images" " BASE=b --build-arg GCC_IMAGE=g --build-arg NODE_IMAGE=n " "$(<"$work/build-arguments")"
refuse "the privileges" "privileged|modules" "$(<"$work/arguments")"
