#!/usr/bin/python3 -B
"""Keeps results.txt, which has the last run of each part. tiers.bash calls it from the repository's root.

results.py record PART COMMIT CONFIG PASSED FAILED KNOWN SKIPPED SECONDS CPU
results.py due PART...             those that have not passed on this version
results.py oldest_first PART...    sorts them by their last runs, which include this clone's unrecorded ones
results.py status PART...          prints all results; fails if one is no pass, or one of these parts is due
"""

import calendar
import collections
import pathlib
import subprocess
import sys
import time

RESULTS = pathlib.Path("tests/checks/results.txt")
PROGRESS = pathlib.Path("build/progress")
TIME = "%Y-%m-%dT%H:%MZ"
ROW = "{:14} {:8} {:11} {:17} {:12} {:8} {:>6} {:>6} {:>5} {:>7} {:>7} {:>6}\n"
Result = collections.namedtuple("Result", "verdict version time commit config passed failed known skipped seconds cpu")


def read_results() -> dict[str, Result]:
    return {part: Result(*values) for part, *values in map(str.split, RESULTS.read_text().splitlines()[1:])}


def version() -> str:
    return pathlib.Path("VERSION").read_text().strip()


def is_same_code(commit: str, other: str) -> bool:
    command = ["git", "diff", "--quiet", commit, other, "--", f":!{RESULTS}"]
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def verdict_of(before: Result | None, commit: str, failed: str) -> str:
    """A second run does not hide a failure. Only a change can fix it."""
    if failed != "0":
        return "failed"
    if before and before.verdict in ("failed", "flaky"):
        return "flaky" if is_same_code(before.commit, commit) else "fixed"
    return "passed"


def record(part: str, commit: str, config: str, passed: str, failed: str, *rest: str) -> None:
    results = read_results()
    verdict = verdict_of(results.get(part), commit, failed)
    now = time.strftime(TIME, time.gmtime())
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


def last_run(part: str, result: Result | None) -> float:
    times = [path.stat().st_mtime for path in PROGRESS.glob(part)]
    if result:
        times.append(0 if result.time == "-" else calendar.timegm(time.strptime(result.time, TIME)))
    return max(times, default=-1)


def oldest_first(*parts: str) -> None:
    results = read_results()
    lines = {part: line for line, part in enumerate(results)}
    print(*sorted(parts, key=lambda part: (last_run(part, results.get(part)), lines.get(part, 0))))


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
    {verb.__name__: verb for verb in (record, due, oldest_first, status)}[sys.argv[1]](*sys.argv[2:])
