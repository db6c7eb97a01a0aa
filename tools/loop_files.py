#!/usr/bin/env python3
"""Prints the calls on files that are not in tools/loop_files.txt, and the lines there that match no call.

An event loop must not touch a file system that a user can name. This reads each source of a component that has such
paths, and finds its calls of libc, libuv, common and nodeagent/host that can take a path. So can a function of another
source of the node agent, if it takes a string and leads to such a call. tools/lint.sh runs it.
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
    r"(host_\w+|(?:text_)?file_(?:read|write|replace|sync)\w*|uv_fs_\w+|fts_open|nftw|glob|syscall|"
    r"(?:[fl]?(?:stat|access|chmod|chown|open)|mkdir|mknod|unlink|rename|(?:sym|read)?link)(?:at)?|"
    r"statx|statv?fs|opendir|scandir|realpath|remove|rmdir|chdir|truncate|l?[gs]etxattr|u?mount2?)"
)
WITHOUT_PATH = re.compile(r"host_(cgroup_\w+|is_slice|users_of|guard_arguments|process_is)")
DEFINITION = re.compile(r"^\w[^(\n]*?(\w+)\(", re.M)
FUNCTION = re.compile(r"^(static )?\w[^(\n]*?(\w+)\(([^{;]*)\)\s*\{([^\n]*\}$|.*?^\})", re.M | re.S)
ANY_CALL = re.compile(r"(?<![\w.>])(\w+)\(")
COMMENT_OR_LITERAL = re.compile(r"""/\*.*?\*/|("(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*')""", re.S)


def first_argument(text: str) -> str:
    depth = 0
    for at, character in enumerate(text):
        if depth == 0 and character in ",)":
            return " ".join(text[:at].split())
        depth += (character == "(") - (character == ")")
    raise ValueError("a call has no closing parenthesis")


def takes_path(function: str) -> bool:
    return bool(CALL.fullmatch(function)) and not WITHOUT_PATH.fullmatch(function)


def forwarders(sources: dict[str, str]) -> set[str]:
    """Returns the functions through which a path can reach a call in a source that is not checked."""
    callees: dict[str, set[str]] = {}
    take_strings = set()
    for name, source in sources.items():
        if not name.startswith("nodeagent/") or HAS_PATHS.search(source):
            continue
        functions = FUNCTION.findall(source)
        private = {function: f"{name}:{function}" for static, function, _, _ in functions if static}
        for static, function, parameters, body in functions:
            callees[private.get(function, function)] = {private.get(call, call) for call in ANY_CALL.findall(body)}
            if not static and "char *" in parameters:
                take_strings.add(function)

    touching = {call for called in callees.values() for call in called if takes_path(call)}
    while more := {function for function, called in callees.items() if called & touching} - touching:
        touching |= more
    return touching & take_strings


def calls(sources: dict[str, str]) -> Iterator[str]:
    indirect = forwarders(sources)
    for name, source in sources.items():
        if not HAS_PATHS.search(source):
            continue
        source = COMMENT_OR_LITERAL.sub(lambda found: found[1] or "", source)
        own = DEFINITION.findall(source)
        for call in ANY_CALL.finditer(source):
            if call[1] not in own and (takes_path(call[1]) or call[1] in indirect):
                caller = DEFINITION.findall("int top(\n" + source[: call.start()])[-1]
                yield f"{name} {caller}: {call[1]}({first_argument(source[call.end() :])})"


def main() -> None:
    planted = {
        "nodeagent/a.c": "void f(struct pod_volume *v)\n{\n    host_stat(v->path, &st);\n    g(v->path);\n}",
        "nodeagent/b.c": "static void h(char *p) { unlink(p); }\nvoid g(char *p) { h(p); }",
    }
    assert list(calls(planted)) == ["nodeagent/a.c f: host_stat(v->path)", "nodeagent/a.c f: g(v->path)"]

    paths = sorted(str(path) for component in COMPONENTS for path in Path(component).rglob("*.c"))
    sources = {path: Path(path).read_text() for path in paths if not path.startswith("nodeagent/host/host_linux")}
    found = Counter(calls(sources))
    listed = Counter(line for line in Path(LIST).read_text().splitlines() if not line.startswith("#"))
    for line in (found - listed).elements():
        print("not listed:", line)
    for line in (listed - found).elements():
        print("no such call:", line)
    sys.exit(found != listed)


main()
