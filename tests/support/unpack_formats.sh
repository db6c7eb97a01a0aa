#!/usr/bin/env bash
# `PROGRAM unpack` gives back the tree that GNU tar archived, in each format and compression, and refuses damaged archives.
#   unpack_formats.sh PROGRAM DIRECTORY
set -euo pipefail
program=$1
cd "$2"
long=$(printf 'd%.0s' {1..90})
mkdir -p "in/$long/$long" in/closed
head -c 200001 /dev/urandom >"in/$long/$long/file"
echo x >in/setuid
chown 3000000:5 in/setuid
chmod 4755 in/setuid
ln in/setuid in/hard
ln -s "/$long/$long" in/link
mkfifo in/fifo
touch in/$'composed-\xc3\xa9' in/$'decomposed-e\xcc\x81' in/$'latin-\xe9'
ln -s $'decomposed-e\xcc\x81' in/accent
mknod in/null c 1 3
truncate -s 3M in/sparse
echo middle >>in/sparse
truncate -s 5M in/sparse
chmod 500 in/closed
python3 -c 'import os; os.setxattr("in/setuid", "user.kept", b"a\n\0=b"); os.setxattr("in/closed", "trusted.overlay.redirect", b"/etc")'
find in -exec touch -h -d @1600000000 {} +
tree() { (cd "$1" && find . -mindepth 1 -printf '%p %y %m %U:%G %n %T@ %l\n' | sort && find . -type f -exec cksum {} + | sort && stat -c %t:%T null); }
for flags in "--format=gnu --sparse --gzip" "--format=pax --zstd" "--format=pax --sparse --xattrs --xattrs-include=*"; do
    read -ra words <<<"$flags"
    tar -C in --numeric-owner "${words[@]}" -cf layer .
    [ -z "$("$program" unpack layer out . "")" ] # it inherits nothing
    diff <(tree in) <(tree out) >&2
done
python3 -c 'import os; assert os.getxattr("out/setuid", "user.kept") == b"a\n\0=b" and not os.listxattr("out/closed")'
tar -cf empty --files-from /dev/null
"$program" unpack empty out . ""
tar -C in --format=ustar -cf ustar "$long/$long/file"
[ "$("$program" unpack ustar out . "")" = inherits ]
cmp {in,out}/"$long/$long/file"
head -c $((512 + 200001)) ustar >unpadded # as `umoci insert` ends a layer
"$program" unpack unpadded out . "" >/dev/null
cmp {in,out}/"$long/$long/file"
"$program" unpack layer out --alone
diff <(tree in) <(tree out) >&2
if "$program" unpack ustar out --alone 2>errors; then echo "unpacked alone, though it inherits" >&2 && exit 1; fi
grep -q "needs the layers below" errors
[ ! -e out ]

refused() { # reason; the archive on standard input
    cat >damaged
    if "$program" unpack damaged out . "" 2>errors; then echo "accepted, though: $1" >&2 && exit 1; fi
    grep -qi "$1" errors || { cat errors >&2 && exit 1; }
    [ ! -e out ]
}
head -c 9000 ustar | refused truncated
head -c -1 unpadded | refused truncated
seq 1000 | refused "not a valid tar archive"
gzip -k ustar
head -c 9000 ustar.gz | refused truncated
ln -s loop in/loop
tar -C in -c loop setuid --transform 's,^setuid,loop/x,' | refused "Too many levels"
tar -C in -cPf climbs setuid --transform 's,^,../,'
"$program" unpack climbs out . ""
[ -e out/setuid ] && [ ! -e setuid ]
