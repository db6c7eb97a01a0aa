#!/usr/bin/python3 -B
"""Reads faults.txt. Run it from the root of a tree.

faults.py check            fails unless each text occurs exactly once in its file
faults.py list             prints each fault's name, file and test
faults.py plant NAME...    edits the files, and keeps each original as FILE.sound; variant.bash calls it in a copy
"""

import pathlib
import re
import sys
import typing

EDIT = r"((?:-.*\n)+)((?:\+.*\n)+)"


class Fault(typing.NamedTuple):
    name: str
    file: pathlib.Path
    test: str
    edits: list[tuple[str, str]]


def without_signs(lines: str) -> str:
    return "\n".join(line[2:] for line in lines.splitlines())


def parse(entry: str) -> Fault:
    match = re.fullmatch(rf"(\w\S*) (\S+) ?(.*)\n((?:{EDIT})+)", entry + "\n")
    if match is None:
        sys.exit(f"faults.txt has a malformed entry:\n{entry}")

    edits = [(without_signs(old), without_signs(new)) for old, new in re.findall(EDIT, match[4])]
    return Fault(match[1], pathlib.Path(match[2]), match[3], edits)


def read_faults() -> dict[str, Fault]:
    text = re.sub(r"(?m)^#.*\n", "", pathlib.Path("tests/mutants/faults.txt").read_text())
    faults = {}
    for fault in map(parse, re.split(r"\n\n+", text.strip())):
        if fault.name in faults:
            sys.exit(f"two faults have the name {fault.name}")
        faults[fault.name] = fault
    return faults


def edited(fault: Fault) -> str:
    source = fault.file.read_text()
    for old, new in fault.edits:
        if source.count(old) != 1:
            sys.exit(f"{fault.name}: {fault.file} has this text {source.count(old)} times:\n{old}")
        source = source.replace(old, new)
    return source


def plant(fault: Fault) -> None:
    original = pathlib.Path(f"{fault.file}.sound")
    if not original.exists():
        original.write_text(fault.file.read_text())
    fault.file.write_text(edited(fault))


def main(verb: str = "", *names: str) -> None:
    faults = read_faults()
    if verb == "check":
        for fault in faults.values():
            edited(fault)
    elif verb == "list":
        for fault in faults.values():
            print(fault.name, fault.file, fault.test)
    elif verb == "plant":
        for name in names:
            plant(faults.get(name) or sys.exit(f"faults.txt has no fault {name}"))
    else:
        sys.exit(__doc__)


if __name__ == "__main__":
    main(*sys.argv[1:])
