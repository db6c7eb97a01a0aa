#!/usr/bin/env bash
# check-all: interruptions
# every_step.sh with SIGHUP, as from a lost terminal. Both together would exceed the time of one part. Needs root.
SIGNALS=HUP exec bash tests/e2e/operations/every_step.sh
