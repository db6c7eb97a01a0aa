#!/usr/bin/env bash
# What `make install` copies works from there: programs find each other and the images, units and manual pages are right, and a
# process tells its manager that it is ready. Needs root.
. tests/e2e/lib/lib.sh
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
root=$work/root

step "copy"
make install PREFIX=/usr DESTDIR="$root" >"$work/log" 2>&1 || fail "make install: $(tail -n 3 "$work/log")"
expect "a prefix that is none" "must be an absolute path" "$(tools/install.sh "$bin" build/images usr "$root" 2>&1)"
expect "keelson --help" "keelson init" "$("$root/usr/bin/keelson" --help)"
for page in man1/keelson.1:"keelson init" man1/rsctl.1:"member" man8/keelson-apiserver.8:"\-\-listen" man8/keelson-raftstore.8:"\-\-data"; do
    text=$(LC_ALL=C.UTF-8 man --warnings -l "$root/usr/share/man/${page%%:*}" 2>&1) || fail "$page: $text"
    refuse "$page" "^man: |warning:" "$text"
    expect "$page" "${page#*:}" "$text"
done
for path in README.md docs examples; do
    diff -r "$path" "$root/usr/share/doc/keelson/$path" || fail "$path is not installed"
done
offered() { bash --norc -c '. "$1/$2"; COMP_WORDS=("$2" "$3") COMP_CWORD=1; "_$2"; echo "${COMPREPLY[@]}"' - "$root/usr/share/bash-completion/completions" "$@"; }
expect "completion in bash" "^compact compaction completion$" "$(offered rsctl com)"
expect "completion in bash" "^kubeconfig$" "$(offered keelson ku)"
for program in keelson rsctl; do grep -qx "#compdef $program" "$root/usr/share/zsh/vendor-completions/_$program" || fail "zsh does not complete $program"; done

step "units"
if command -v systemd-analyze >/dev/null; then
    # Their paths are those of a system that has them: here, below the folder.
    mkdir "$work/units" && cp -r "$root/usr/lib/systemd/system/." "$work/units" && sed -i "s|=/usr/bin/|=$root/usr/bin/|" "$work"/units/*.service
    said=$(SYSTEMD_UNIT_PATH=$work/units: systemd-analyze verify --man=no "$work"/units/*.service 2>&1) || fail "systemd-analyze verify: $said"
    refuse "systemd-analyze verify" "keelson" "$said"
fi
for unit in "$root"/usr/lib/systemd/system/*.service; do
    name=$(basename "$unit" .service)
    if [ "$name" = keelson-pods ]; then # it has no process
        [ -f "$root$(sed -n 's/^ExecStop=//p' "$unit")" ] || fail "the script of $unit is missing"
        continue
    fi
    grep -qx "ExecStart=/usr/bin/keelson run ${name#keelson-}" "$unit" || fail "$unit does not run its process"
done

step "a cluster from there"
bin=$root/usr/bin
keelson up --masters 1 --nodes 1 >/dev/null || fail "keelson up"
grep -qF "\"$root/usr/lib/keelson/images\"" "$CLUSTER_DIR/cluster.json" || fail "the images are not those that were installed"
until_true 20 "the default account" kubectl get serviceaccount default
kubectl run web --image=keelson/demo:1 -l app=web >/dev/null || fail "kubectl run"
until_true 30 "a pod runs" running app=web 1
expect "run in a cluster that is no host's" "was created by keelson up" "$(keelson run raftstore 2>&1)"
