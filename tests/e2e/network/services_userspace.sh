#!/usr/bin/env bash
# check-all: network
# The story of services with a proxy that carries their connections itself. Needs root.
export KEELSON_PROXY_MODE=userspace
. "$(dirname "$0")/services.sh"
