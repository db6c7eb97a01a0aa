#!/usr/bin/env bash
# The rules for the differential tests' lists of accepted differences. It starts no server.
set -euo pipefail
exec node "$(dirname "$0")/../../differential/client_test.js"
