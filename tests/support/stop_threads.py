"""Stops the main thread of each given process with ptrace, as a debugger does. Their other threads keep running.

Usage: stop_threads.py FILE PID...     creates FILE when all are stopped; they continue when this process ends
"""

import ctypes
import os
import signal
import sys

PTRACE_SEIZE = 0x4206
PTRACE_INTERRUPT = 0x4207

libc = ctypes.CDLL(None, use_errno=True)
for pid in map(int, sys.argv[2:]):
    for request in (PTRACE_SEIZE, PTRACE_INTERRUPT):
        if libc.ptrace(ctypes.c_long(request), ctypes.c_long(pid), None, None) != 0:
            sys.exit(f"cannot stop process {pid}: {os.strerror(ctypes.get_errno())}")
    os.waitpid(pid, 0)
open(sys.argv[1], "w").close()
signal.pause()
