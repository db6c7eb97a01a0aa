#!/usr/bin/env bash
# check-all: interruptions
# every_step.sh with disk errors, for the commands that write keys or backups. Needs root.
SIGNALS=EIO SCENARIOS=${SCENARIOS:-backup install join_node join_master rotate restore take_over recover} exec bash tests/e2e/operations/every_step.sh
