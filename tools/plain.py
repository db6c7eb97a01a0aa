#!/usr/bin/env python3
"""Prints the nested conditional expressions and long script lines of files that are newer than release 1.0.0.

tools/lint.sh runs this with the files to check. A file that was only moved is not new.
"""

import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator

RELEASE = "7aa37fe258006b992d125a2eefdaf29704a60ffe"
COLUMNS_MAX = 120

SHELL = re.compile(r"#!.*\b(ba)?sh\n")
C_TOKEN = re.compile(r"""/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\w?\(|[][){}?,;#]|\n\n""", re.DOTALL)


def git(*arguments: str) -> set[str]:
    return set(subprocess.run(["git", *arguments], check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines())


def new_files() -> set[str]:
    added = git("diff", "--name-only", "--diff-filter=A", "--find-renames=30%", "-l0", RELEASE)
    return added | git("ls-files", "--others", "--exclude-standard")


def nested_conditionals(text: str) -> Iterator[int]:
    """Yields line numbers. An argument or an index is an expression of its own."""
    in_conditional = [False]  # for each open bracket

    for match in C_TOKEN.finditer(text):
        token = match[0]
        if token.startswith(("/", '"', "'")):
            continue

        if token == "?" and in_conditional[-1]:
            yield text.count("\n", 0, match.start()) + 1
        elif token[-1] in "([{":
            in_conditional.append(token == "(" and in_conditional[-1])
        elif token in ")]}" and len(in_conditional) > 1:
            in_conditional.pop()
        else:
            in_conditional[-1] = token == "?"


def findings(path: pathlib.Path) -> Iterator[str]:
    text = path.read_text(errors="replace")

    if path.suffix in (".c", ".cc", ".h"):
        for number in nested_conditionals(text):
            yield f"{path}:{number}: a nested conditional expression"
    elif path.suffix in (".bash", ".lua", ".py") or SHELL.match(text):
        for number, line in enumerate(text.splitlines(), 1):
            if len(line) > COLUMNS_MAX:
                yield f"{path}:{number}: more than {COLUMNS_MAX} columns"


def main() -> int:
    if not git("rev-list", "--ignore-missing", "--no-walk", RELEASE):
        print("plain: not checked, because this clone's history lacks release 1.0.0", file=sys.stderr)
        return 0

    found = [line for name in sorted(new_files() & set(sys.argv[1:])) for line in findings(pathlib.Path(name))]
    for line in found:
        print(line)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
