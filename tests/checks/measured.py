#!/usr/bin/python3 -BIS
"""Runs a step for steps.bash, and writes the CPU time of all its processes to a file, in hundredths of a second.

measured.py FILE COMMAND...

A cluster's processes outlive the command that starts them, so this process adopts them. Those that outlive the step,
as a shared cluster does, are not counted.
"""

import ctypes
import os
import signal
import sys

PR_SET_CHILD_SUBREAPER = 36


def main(file: str, *command: str) -> int:
    if ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
        sys.exit("cannot adopt the step's processes")

    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    ignored_by_python = [signal.SIGPIPE, signal.SIGXFSZ]
    with open("/proc/self/environ", "rb") as original:  # Python adds a locale to its own
        environment = dict(entry.split(b"=", 1) for entry in original.read().split(b"\0") if entry)
    step = os.posix_spawnp(command[0], command, environment, setsigmask=[], setsigdef=ignored_by_python)
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # the runner turns it into SIGTERM
    signal.signal(signal.SIGTERM, lambda number, _: os.kill(step, number))
    signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGTERM])

    process, status = os.wait()
    while process != step:
        process, status = os.wait()
    signal.signal(signal.SIGTERM, signal.SIG_IGN)

    times = os.times()
    with open(file, "w") as out:
        print(round(100 * (times.children_user + times.children_system)), file=out)
    code = os.waitstatus_to_exitcode(status)
    return code if code >= 0 else 128 - code


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
