#!/usr/bin/env bash
# check-all: network
# The story of services with their rules in the tables of iptables. Needs root.
export KEELSON_PROXY_MODE=iptables
. "$(dirname "$0")/services.sh"
