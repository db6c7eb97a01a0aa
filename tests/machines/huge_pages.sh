#!/usr/bin/env bash
# Gives a container real huge pages, in a virtual machine (kernel.sh) with cgroup v2, so that this machine's pool stays as it is.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
unit=build/release/unit/runtime_oci_test
make -j2 --no-print-directory "$unit" && tools/images.sh build/test-images >/dev/null || exit 1
MEMORY=2G tests/machines/kernel.sh sh -c "echo 8 >/sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages &&
    HAS_HUGE_PAGES=1 TEST_FILTER=huge_pages_are_mounted_and_limited $unit" |
    awk '{ print } /PASSED  . 1 test/ { passed = 1 } END { exit !passed }'
