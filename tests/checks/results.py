#!/usr/bin/python3 -B
"""Keeps results.txt, which has the last run of each part. tiers.bash calls it from the repository's root.

results.py record PART COMMIT CONFIG PASSED FAILED KNOWN SKIPPED SECONDS CPU
results.py due PART...       those that have not passed on this version
results.py oldest PART...    the one whose last run is the oldest
results.py status PART...    prints all results; fails if one is no pass, or one of these parts is due
"""

import collections
import pathlib
import subprocess
import sys
import time

RESULTS = pathlib.Path("tests/checks/results.txt")
ROW = "{:14} {:8} {:11} {:17} {:12} {:8} {:>6} {:>6} {:>5} {:>7} {:>7} {:>6}\n"
Result = collections.namedtuple("Result", "verdict version time commit config passed failed known skipped seconds cpu")


def read_results() -> dict[str, Result]:
    return {part: Result(*values) for part, *values in map(str.split, RESULTS.read_text().splitlines()[1:])}


def version() -> str:
    return pathlib.Path("VERSION").read_text().strip()


def is_same_code(commit: str, other: str) -> bool:
    command = ["git", "diff", "--quiet", commit, other, "--", f":!{RESULTS}", ":!*.md"]
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def verdict_of(before: Result | None, commit: str, failed: str) -> str:
    """A second run does not hide a failure. Only a change can fix it."""
    if failed != "0":
        return "failed"
    if before and before.verdict != "passed" and is_same_code(before.commit, commit):
        return "flaky"
    return "passed"


def record(part: str, commit: str, config: str, passed: str, failed: str, *rest: str) -> None:
    results = read_results()
    verdict = verdict_of(results.get(part), commit, failed)
    now = time.strftime("%Y-%m-%dT%H:%MZ", time.gmtime())
    results.pop(part, None)  # the newest run is the last line
    results[part] = Result(verdict, version(), now, commit, config, passed, failed, *rest)

    rows = [("part", Result._fields), *results.items()]
    RESULTS.write_text("".join(ROW.format(name, *values) for name, values in rows))
    print(verdict)


def obstacle(result: Result | None, is_required: bool) -> str | None:
    if result and result.verdict == "failed":
        return f"it failed on {result.commit}"
    if result and result.verdict == "flaky":
        return f"it has both failed and passed on the code of {result.commit}"
    if is_required and (not result or result.version != version()):
        return f"it has not run on {version()}"
    return None


def due(*parts: str) -> None:
    results = read_results()
    print(*(part for part in parts if obstacle(results.get(part), True)))


def oldest(*parts: str) -> None:
    order = list(read_results())
    print(min(parts, key=lambda part: order.index(part) if part in order else -1))


def status(*required: str) -> None:
    results = read_results()
    print(RESULTS.read_text())

    parts = sorted({*results, *required})
    blocking = {part: why for part in parts if (why := obstacle(results.get(part), part in required))}
    for part, why in blocking.items():
        print(f"{part} blocks a release: {why}")
    print(f"{len(blocking)} parts block the release of {version()}")
    sys.exit(bool(blocking))


if __name__ == "__main__":
    {verb.__name__: verb for verb in (record, due, oldest, status)}[sys.argv[1]](*sys.argv[2:])
