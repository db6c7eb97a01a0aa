#!/usr/bin/env python3
"""Branch coverage of the product, from the profiles that tests/check-all keeps in build/cov/profiles.

coverage.py report           a table of directories, and the aims
coverage.py missed PATH...   the branches below these paths that no test took, and the functions that none called

Each condition has two branches, also within && and ||. Conditions of assertions do not count, since no test can fail them.
"""

import collections
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile

BUILD = pathlib.Path("build/cov")
PRODUCT = r"(common|raftstore|apiserver|controllers|scheduler|nodeagent|netproxy|tools/keelson|tools/rsctl)/"
ASSERTIONS = ("common/assert.h", "common/transition.h")
EXPANSION = 1  # the kind of a region that stands for a macro
AIMS = {
    "raftstore": (90, "raftstore/"),
    "apiserver/auth": (90, "apiserver/auth/"),
    "backup, restore, certificates": (
        90,
        r"tools/keelson/(backup/|pki/|cmd/(snapshot|recover|rotate))|tools/rsctl/rsctl_(snapshot|recover)|common/crypto/pki",
    ),
    "all": (80, PRODUCT),
}


def exported_functions(directory):
    profiles = sorted(directory.rglob("*.profdata"))
    if not profiles:
        sys.exit(f"coverage: there are no profiles in {directory}: run make coverage")
    # A unit test that includes a source file has its own copy of the static functions.
    includers = [s.stem for s in pathlib.Path("tests/unit").rglob("*_test.c") if '.c"' in s.read_text()]
    programs = [
        *filter(pathlib.Path.is_file, BUILD.glob("bin/*")),
        *(p for p in BUILD.glob("unit/*") if p.name in includers),
    ]
    with tempfile.NamedTemporaryFile() as merged:
        subprocess.run(["llvm-profdata-22", "merge", "--sparse", "-o", merged.name, *profiles], check=True)
        command = ["llvm-cov-22", "export", "--skip-expansions", "--instr-profile", merged.name, programs[0]]
        output = subprocess.check_output(command + [f"--object={p}" for p in programs[1:]])
    return json.loads(output)["data"][0]["functions"]


def branches_of(function):
    """Yields the line and both counts of each condition. One within a macro has the line of the macro's use."""
    used_at = {region[6]: (region[5], region[0]) for region in function["regions"] if region[7] == EXPANSION}
    for line, _, _, _, true, false, file, *_ in function["branches"]:
        while file in used_at and not function["filenames"][file].endswith(ASSERTIONS):
            file, line = used_at[file]
        if file not in used_at:
            yield line, true, false


class Coverage:
    def __init__(self, directory):
        self.called = collections.defaultdict(bool)  # by path, line and name
        self.taken = collections.defaultdict(bool)  # by path, line, function, number and outcome
        for function in exported_functions(directory):
            path, name = os.path.relpath(function["filenames"][0]), function["name"].split(":")[-1]
            self.called[path, function["regions"][0][0], name] |= function["count"] > 0
            for number, (line, *counts) in enumerate(branches_of(function)):
                for outcome, count in zip(("true", "false"), counts):
                    # Some counts are differences. A fork or a kill can make them negative, which is exported as huge.
                    self.taken[path, line, name, number, outcome] |= 0 < count < 2**62


def report(coverage):
    files = collections.defaultdict(list)
    for (path, *_), taken in coverage.taken.items():
        if re.match(PRODUCT, path):
            files[path].append(taken)

    def row(name, pattern):
        branches = [taken for path in files if re.match(pattern, path) for taken in files[path]]
        return f"{name:40}{sum(branches):8}{len(branches):10}{100 * sum(branches) / len(branches):8.1f} %"

    print(f"{'directory':40}{'taken':>8}{'branches':>10}")
    for directory in sorted({os.path.dirname(path) for path in files}):
        print(row(directory, directory + "/[^/]+$"))
    print()
    for name, (aim, pattern) in AIMS.items():
        print(f"{row(name, pattern)}   aim: {aim} %")
    print("from the groups", ", ".join(sorted(group.name for group in BUILD.glob("profiles/*"))))


def missed(coverage, paths):
    uncalled = {(path, name): line for (path, line, name), called in coverage.called.items() if not called}
    lines = [(path, line, f"{name} is never called") for (path, name), line in uncalled.items()]
    for (path, line, name, _, outcome), taken in coverage.taken.items():
        if not taken and (path, name) not in uncalled:
            lines.append((path, line, f"a condition in {name} is never {outcome}"))
    for path, line, text in sorted(lines):
        if path.startswith(paths):
            print(f"{path}:{line}: {text}")


if __name__ == "__main__":
    os.chdir(pathlib.Path(__file__).resolve().parents[2])
    if sys.argv[1:] == ["report"]:
        report(Coverage(BUILD / "profiles"))
    elif sys.argv[1:2] == ["missed"] and sys.argv[2:]:
        missed(Coverage(BUILD / "profiles"), tuple(sys.argv[2:]))
    else:
        sys.exit(__doc__)
