#!/usr/bin/python3 -B
"""Keeps results.txt, and decides which parts are stale. tests/check-all calls it from the repository's root.

results.py status|stale      reads the names of all parts from standard input
results.py passed PART COMMIT PASSED SKIPPED SECONDS COMMANDS PROFILES
results.py failed PART COMMIT

A part covers the directories in which it has run a function, and the files that its commands name, directly or
through other scripts. In results.txt, "a/" is everything below a, and "a/*" is only the files in a.
Every part covers the tools, tests and examples that no part names, because a build or a computed path may lead to them.
"""

import collections
import os
import pathlib
import re
import subprocess
import sys

import coverage

RESULTS = pathlib.Path("tests/checks/results.txt")
HEADING = "# Written by tests/check-all: part, commit of its last pass, passed, skipped, seconds of all steps, what it covers.\n"
PARTS = "tests/checks/parts.bash"
RUNNER = "tests/check-all"
FAILED = "failed"  # replaces the commit: the line stays, so that its files remain named
Result = collections.namedtuple("Result", "commit passed skipped seconds covers")


def git(*arguments):
    """Returns the lines of the output, or None after an error."""
    run = subprocess.run(["git", *arguments], capture_output=True, text=True, check=False)
    return run.stdout.splitlines() if run.returncode == 0 else None


def read_results():
    rows = [line.split(maxsplit=5) for line in RESULTS.read_text().splitlines() if not line.startswith("#")]
    return {part: Result(*values) for part, *values in rows}


def write_results(results):
    rows = ["{:14} {} {:>5} {:>4} {:>6}  {}\n".format(part, *results[part]) for part in sorted(results)]
    RESULTS.write_text(HEADING + "".join(rows))


def names_in(text, path=""):
    # In a script, these characters are patterns of file names.
    block_comment = r"|/\* (?s:.*?) \*/" if path.endswith((".c", ".h", ".js", ".go")) else ""
    text = re.sub(r"(?m)(^|\s)(#|//) .*" + block_comment, "", text)
    if path.endswith(".sh") and re.search(r"\bmake test\b", text):
        yield "tests/run"
    yield from re.findall(r"(?:tests|tools|jepsen|examples|\.github)/[\w./-]*\w", text)
    yield from (f"tests/{program}" for program in re.findall(r"\bbuild/\w+/(\w+)", text))
    yield from (f"{unit}.c" for unit in re.findall(r"/unit(/\w+_test)\b", text))


def named_files(commands, tracked):
    """The files outside the product that the commands lead to. A tool's directory counts as a whole."""
    tracked = [path for path in tracked if not re.match(coverage.PRODUCT, path) and not path.endswith(".md")]
    files, seen, names = set(), {RUNNER}, set(names_in(commands))
    while names:
        name = names.pop()
        seen.add(name)
        tool = re.match(r"jepsen|tests/(?!e2e|unit|support|checks|machines|cases)\w+(?=/)", name)
        name = tool[0] if tool else name
        found = {path for path in tracked if path.endswith(name) or path.startswith(name + "/")} - files
        files |= found
        for path in found:
            names |= set(names_in(pathlib.Path(path).read_text(errors="ignore"), path)) - seen
    return files


def covered_files(profiles, tracked):
    """Without profiles, all of the product. Coverage knows nothing of a directory without functions, so that counts."""
    product = {path for path in tracked if re.match(coverage.PRODUCT, path)}
    if not profiles or not os.path.isdir(profiles):
        return product
    measured = coverage.Coverage(pathlib.Path(profiles))
    unused = {os.path.dirname(path) for path, _, _ in measured.called} - measured.directories()
    return {path for path in product if os.path.dirname(path) not in unused}


def patterns_of(files, tracked):
    """The shortest patterns that match these files and no other."""
    others = {path for path in tracked if path not in files and not path.endswith(".md")}
    mixed = {pattern for path in others for pattern in patterns_matching(path)}
    return sorted({next(p for p in patterns_matching(path) if p not in mixed) for path in files})


def patterns_matching(path):
    """From the widest to the narrowest."""
    trees = [path[: slash.end()] for slash in re.finditer("/", path)]
    return trees + [tree + "*" for tree in trees[-1:]] + [path]


def joins(part, path):
    """True for an end-to-end test of the part, which may be newer than its last pass."""
    is_test = path.startswith("tests/e2e/") and os.path.isfile(path)
    return is_test and re.search(rf"(?m)^# check-all: {part}( |$)", pathlib.Path(path).read_text(errors="ignore"))


def steps_of(part, lines):
    """The text of parts.bash without the functions of the other parts."""
    return re.sub(rf"(?ms)^part_(?!{part}\()\w+\(\) \{{([^\n]*|\n.*?^)\}}$", "", "\n".join(lines)).split()


def steps_changed(part, commit):
    now = pathlib.Path(PARTS).read_text().splitlines()
    return steps_of(part, now) != steps_of(part, git("show", f"{commit}:{PARTS}") or [])


def unnamed(paths, results):
    """The tools, tests and examples among the paths that no recorded part covers."""
    named = {RUNNER, PARTS}.union(*(result.covers.split() for result in results.values()))
    candidates = (path for path in paths if path.startswith(("tools/", "tests/", "examples/")))
    return {path for path in candidates if named.isdisjoint(patterns_matching(path))}


def staleness(part, results):
    """Returns why the part is stale, or None."""
    result = results.get(part)
    if result is None:
        return "no pass is recorded"
    if result.commit == FAILED:
        return "it has failed on the code of its last pass"
    changed = git("diff", "--name-only", "--no-renames", result.commit, "--")
    if changed is None:
        return f"this clone does not have the commit {result.commit}"
    changed += git("ls-files", "--others", "--exclude-standard")
    covers = set(result.covers.split()) | {"Makefile"}  # it has the compiler's flags
    covers |= {PARTS} if steps_changed(part, result.commit) else set()
    covers |= unnamed(changed, results)
    relevant = [
        path
        for path in changed
        if not path.endswith((".md", str(RESULTS)))
        and (covers.intersection(patterns_matching(path)) or joins(part, path))
    ]
    if not relevant:
        return None
    return f"changed since {result.commit}: {relevant[0]}" + (f" and {len(relevant) - 1} more" if relevant[1:] else "")


def main(verb, *arguments):
    results = read_results()
    if verb == "passed":
        part, *values, commands, profiles = arguments
        tracked = git("ls-files", "--", f":!{RESULTS}")
        files = covered_files(profiles, tracked) | named_files(commands, tracked)
        write_results({**results, part: Result(*values, " ".join(patterns_of(files, tracked)))})
    elif verb == "failed":
        part, commit = arguments
        if commit and staleness(part, results) is None:  # the same code has passed and failed
            write_results({**results, part: results[part]._replace(commit=FAILED)})
    else:
        parts = sys.stdin.read().split()
        stale = {part: why for part in parts if (why := staleness(part, results))}
        for part, why in stale.items():
            print(part if verb == "stale" else f"{part:14} {why}")
        if verb == "status":
            print(f"{len(stale)} of {len(parts)} parts of make check-all are stale")


if __name__ == "__main__":
    main(*sys.argv[1:])
