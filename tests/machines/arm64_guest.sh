#!/usr/bin/env bash
# Runs rows of arm64_needs_kernel.txt inside the virtual machine of `tests/machines/arm64.sh machine`.
set -euo pipefail
[ -e /.begin ] || { echo "this changes /etc, so it runs only on the machine of kernel.sh" >&2 && exit 2; }

# The packages' scripts have not run.
ln -s mawk /usr/bin/awk
for program in ip{,6}tables{,-save,-restore}; do ln -s xtables-nft-multi "/usr/sbin/$program"; done
for file in passwd group; do cp "/usr/share/base-passwd/$file.master" "/etc/$file"; done
echo '127.0.0.1 localhost' >/etc/hosts
touch /etc/resolv.conf
mkdir -p /etc/ssl/certs
cat /usr/share/ca-certificates/mozilla/*.crt >/etc/ssl/certs/ca-certificates.crt
modprobe -a fuse loop

mkdir -p build/test-images
mount --bind build/arm64/test-images build/test-images

status=0
for row in "$@"; do
    if TEST_FILTER=${row#* } timeout -k 5 900 tests/isolated "build/arm64/unit/${row% *}" >/run/log 2>&1 </dev/null &&
        grep -q '^\[ *OK \]' /run/log && ! grep -q SKIPPED /run/log; then
        echo "ok     $row: $(grep -c '^\[ *OK \]' /run/log) cases"
    else
        tail -n 30 /run/log
        echo "FAILED $row"
        status=1
    fi
done
exit "$status"
