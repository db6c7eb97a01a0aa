#!/usr/bin/env python3
"""Prints the calls on files that are not in tools/loop_files.txt, and the lines there that match no call.

An event loop must not touch a file system that a user can name. This reads each source of a component that has such
paths, and finds its calls of libc, libuv, common and nodeagent/host that can take a path. tools/lint.sh runs it.
"""

import re
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

LIST = "tools/loop_files.txt"
COMPONENTS = "apiserver common controllers netproxy nodeagent raftstore scheduler".split()
HAS_PATHS = re.compile(
    r"hostPath|local\.path|pod_volume|POD_VOLUME_|>volumes\[|volumes_folder|oci_bind|struct binds|nodeagent/volume/"
)
CALL = re.compile(
    r"(?<![\w.>])(host_\w+|(?:text_)?file_(?:read|write|replace|sync)\w*|uv_fs_\w+|fts_open|nftw|glob|syscall|"
    r"(?:[fl]?(?:stat|access|chmod|chown|open)|mkdir|mknod|unlink|rename|(?:sym|read)?link)(?:at)?|"
    r"statx|statv?fs|opendir|scandir|realpath|remove|rmdir|chdir|truncate|l?[gs]etxattr|u?mount2?)\("
)
WITHOUT_PATH = re.compile(r"host_(cgroup_\w+|is_slice|users_of|guard_arguments|process_is)")
DEFINITION = re.compile(r"^\w[^(\n]*?(\w+)\(", re.M)
COMMENT_OR_LITERAL = re.compile(r"""/\*.*?\*/|("(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*')""", re.S)


def first_argument(text: str) -> str:
    depth = 0
    for at, character in enumerate(text):
        if depth == 0 and character in ",)":
            return " ".join(text[:at].split())
        depth += (character == "(") - (character == ")")
    raise ValueError("a call has no closing parenthesis")


def calls(name: str, source: str) -> Iterator[str]:
    if name.startswith("nodeagent/host/host_linux") or not HAS_PATHS.search(source):
        return
    source = COMMENT_OR_LITERAL.sub(lambda found: found[1] or "", source)
    own = DEFINITION.findall(source)
    for call in CALL.finditer(source):
        if call[1] not in own and not WITHOUT_PATH.fullmatch(call[1]):
            caller = DEFINITION.findall("int top(\n" + source[: call.start()])[-1]
            yield f"{name} {caller}: {call[1]}({first_argument(source[call.end() :])})"


def main() -> None:
    planted = "void f(struct pod_volume *v)\n{\n    host_stat(v->path, &st);\n}"
    assert list(calls("a.c", planted)) == ["a.c f: host_stat(v->path)"]

    paths = sorted(path for component in COMPONENTS for path in Path(component).rglob("*.c"))
    found = Counter(call for path in paths for call in calls(str(path), path.read_text()))
    listed = Counter(line for line in Path(LIST).read_text().splitlines() if not line.startswith("#"))
    for line in (found - listed).elements():
        print("not listed:", line)
    for line in (listed - found).elements():
        print("no such call:", line)
    sys.exit(found != listed)


main()
