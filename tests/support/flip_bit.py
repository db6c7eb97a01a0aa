#!/usr/bin/env python3
"""flip_bit.py PID TEXT: flips a bit in the last byte of each copy of TEXT in the heap of a test's own process."""

import re
import sys

pid, text = sys.argv[1], sys.argv[2].encode()
with open(f"/proc/{pid}/maps") as maps:
    heap = next(line for line in maps if "[heap]" in line)
start, end = (int(address, 16) for address in heap.split()[0].split("-"))

with open(f"/proc/{pid}/mem", "r+b", buffering=0) as memory:
    memory.seek(start)
    copies = list(re.finditer(re.escape(text), memory.read(end - start)))
    for copy in copies:
        memory.seek(start + copy.end() - 1)
        memory.write(bytes([text[-1] ^ 1]))
sys.exit(0 if copies else "the text is not in the heap")
