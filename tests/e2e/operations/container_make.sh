#!/usr/bin/env bash
# What make up asks of Docker or Podman on other systems, with a mock engine. tests/machines/image.sh uses real ones.
. tests/e2e/lib/lib.sh
unset CLUSTER_DIR
mkdir -p "$work"/{checkout,path} && cp -r --parents tools/container "$work/checkout" || fail "a checkout"
install /dev/stdin "$work/path/uname" <<<$'#!/bin/sh\necho Darwin'
install /dev/stdin "$work/path/engine" <<END
#!/bin/sh
case \$1 in
container) exit 1 ;;
info) echo "  rootless: \$ROOTLESS" ;;
run) echo "\$*" >"$work/arguments" && echo "server: https://127.0.0.1:6443" >.cluster/admin.kubeconfig ;;
logs) echo "keelson: warning: from the container" >&2 ;;
esac
END
make_in_container() { PATH=$work/path:$PATH ENGINE=engine "$work/checkout/tools/container/make.sh" "$1" 2>&1; }

step "an engine of root"
out=$(ROOTLESS=false INGRESS=1 make_in_container up) || fail "make up: $out"
expect "the output" "warning: from the container" "$out"
expect "the privileges" " --privileged -v /lib/modules:/lib/modules:ro " "$(<"$work/arguments")"
expect "the ports" '^(-p 127.0.0.1 ?){3}$' "$(grep -oE -- '-p [^:]*' "$work/arguments" | xargs -d '\n')"
out=$(make_in_container down) || fail "make down: $out"
refuse_output "what is left" . find "$work/checkout" -name .cluster -o -name bin

step "a rootless engine"
out=$(ROOTLESS=true make_in_container up) || fail "make up: $out"
refuse "the privileges" "privileged|modules" "$(<"$work/arguments")"
