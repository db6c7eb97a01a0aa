#!/usr/bin/env bash
# Adds keelson/postgres:1 to a layout that tools/images.sh made: the PostgreSQL server of this machine's Debian, from its packages,
# over busybox. The packages are only unpacked: nothing is installed here. Does little if the image already exists.
#   tools/images_postgres.sh DIR
# The container runs as any user; its database is in /data, created at the first start, with the password POSTGRES_PASSWORD.
set -euo pipefail
[ $# = 1 ] || {
    echo "usage: tools/images_postgres.sh DIR" >&2
    exit 2
}
here=$(cd "$(dirname "$0")" && pwd)
dir=$(cd "$1" && pwd)
exec 9>"$dir.lock"
flock 9 # in a new clone, several tests run this at the same time
stamp=$(cat "$dir/.stamp" "$here/images_postgres.sh" | sha256sum | cut -d' ' -f1)
[ "$(cat "$dir/.stamp-postgres" 2>/dev/null)" = "$stamp" ] && exit 0
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The server's dependencies, except those that only its installation needs.
package=$(apt-cache depends postgresql | awk '/^ *Depends: postgresql-[0-9]/ {print $2}')
[ -n "$package" ] || {
    echo "images: apt cannot find the package postgresql" >&2
    exit 1
}
apt-cache depends --recurse --no-recommends --no-suggests --no-conflicts --no-breaks --no-replaces --no-enhances "$package" |
    awk -v first="$package" '
        BEGIN {split("perl perl-base debconf ucf adduser passwd sensible-utils ssl-cert postgresql-common " \
                     "postgresql-client-common locales tzdata dpkg tar sysvinit-utils lsb-base install-info " \
                     "readline-common netbase", only_setup); for (i in only_setup) known[only_setup[i]] = 1}
        /^[a-z0-9]/ {package = $1}
        /^ *(Pre)?Depends: [a-z0-9]/ {needs[package] = needs[package] " " $2}
        END {
            list[n = 1] = first; known[first] = 1
            for (i = 1; i <= n; i++) {
                print list[i]
                count = split(needs[list[i]], more, " ")
                for (k = 1; k <= count; k++)
                    if (!(more[k] in known) && more[k] !~ /^libllvm/) {known[more[k]] = 1; list[++n] = more[k]}
            }
        }' >"$work/packages"
mkdir "$work/debs"
# shellcheck disable=SC2046 # a list of names
(cd "$work/debs" && apt-get download -o APT::Sandbox::User=root $(cat "$work/packages") >"$work/log" 2>&1) ||
    {
        tail -n 3 "$work/log" >&2
        exit 1
    }

cp -a "$dir" "$work/layout"
jq '.manifests |= map(select(.annotations["org.opencontainers.image.ref.name"] == "keelson/demo:1")
    | .annotations["org.opencontainers.image.ref.name"] = "base")' "$dir/index.json" >"$work/layout/index.json"
umoci tag --image "$work/layout:base" postgres
umoci unpack --rootless --image "$work/layout:postgres" "$work/b" 2>/dev/null
root=$work/b/rootfs
for deb in "$work"/debs/*.deb; do
    dpkg-deb --fsys-tarfile "$deb" | tar -x -C "$root" --keep-directory-symlink \
        --exclude './usr/share/doc*' --exclude './usr/share/man*' --exclude './usr/share/locale*' --exclude './usr/lib/*/bitcode*' \
        --exclude './usr/lib/postgresql/*/lib/llvmjit*'
done
bin=$(cd "$root" && echo usr/lib/postgresql/*/bin)
for program in "$root/$bin"/*; do ln -sf "${program#"$root"}" "$root/usr/bin/"; done
mkdir -p "$root/data" "$root/run/postgresql" "$root/var"
ln -sfn ../run "$root/var/run"
chmod 1777 "$root/data" "$root/run/postgresql"
echo 'postgres:x:999:999:PostgreSQL:/data:/bin/sh' >>"$root/etc/passwd"
cat >"$root/bin/run-postgres" <<'EOF'
#!/bin/sh
# The directory may be a mount with other files, so the database is in a subdirectory.
export PGDATA=${PGDATA:-/data/db}
if [ ! -s "$PGDATA/PG_VERSION" ]; then
    rm -rf "$PGDATA.new"
    echo "${POSTGRES_PASSWORD:?is needed at the first start}" >/tmp/password
    initdb -D "$PGDATA.new" -U postgres --auth-host=scram-sha-256 --pwfile=/tmp/password --locale=C --encoding=UTF8 || exit
    rm /tmp/password
    echo "host all all all scram-sha-256" >>"$PGDATA.new/pg_hba.conf"
    mv "$PGDATA.new" "$PGDATA" # appears atomically
fi
exec postgres -D "$PGDATA" -c listen_addresses='*' "$@"
EOF
chmod 755 "$root/bin/run-postgres"
umoci repack --image "$work/layout:postgres" "$work/b" 2>/dev/null
umoci config --image "$work/layout:postgres" --config.cmd /bin/run-postgres --config.user 999 --config.exposedports 5432/tcp \
    --config.stopsignal SIGINT
jq -s '.[0].manifests as $ours | .[1] | .manifests += ($ours | map(select(.annotations["org.opencontainers.image.ref.name"] == "postgres")
    | .annotations["org.opencontainers.image.ref.name"] = "keelson/postgres:1"))
    ' "$work/layout/index.json" <(jq '.manifests |= map(select(.annotations["org.opencontainers.image.ref.name"] != "keelson/postgres:1"))' "$dir/index.json") >"$work/index.json"
cp -an "$work/layout/blobs/." "$dir/blobs/"
mv "$work/index.json" "$dir/index.json"
echo "$stamp" >"$dir/.stamp-postgres"
echo "images: keelson/postgres:1 in $1"
