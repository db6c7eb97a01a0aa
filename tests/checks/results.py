#!/usr/bin/python3 -B
"""Keeps results.txt, which has the last run of each group. tiers.bash calls it from the repository's root.

results.py record GROUP COMMIT CONFIG PASSED FAILED KNOWN SKIPPED SECONDS CPU [failed:STEP | skipped:STEP]...
results.py due GROUP...             those that have not passed on this version, with its compiler
results.py oldest_first GROUP...    sorts them by their last runs, which include this clone's unrecorded ones
results.py status GROUP...          prints all results; fails if one is no pass, or one of these groups is due

A row ends with STEP@CONFIG@COMMIT for each failure that is not fixed. STEP/TEST is a test of `make test` in that step.
"""

import calendar
import collections
import pathlib
import re
import subprocess
import sys
import time

RESULTS = pathlib.Path("tests/checks/results.txt")
PROGRESS = pathlib.Path("build/progress")
TIME = "%Y-%m-%dT%H:%MZ"
ROW = "{:14} {:8} {:11} {:17} {:12} {:8} {:>6} {:>6} {:>5} {:>7} {:>7} {:>6} {}"
COLUMNS = "verdict version time commit config passed failed known skipped seconds cpu unfixed".split()
Result = collections.namedtuple("Result", COLUMNS, defaults=[""])
Failures = dict[tuple[str, str], str]  # the commit, by step and configuration

PROSE = ["*.md", "docs"]
CHECKS_DOCS = r"(.*/e2e_)?(docs|manual|samples|config_command|newer_rules)|.*tutorial.*"


def read_results() -> dict[str, Result]:
    rows = (line.split(maxsplit=len(COLUMNS)) for line in RESULTS.read_text().splitlines()[1:])
    return {group: Result(*values) for group, *values in rows}


def version() -> str:
    return pathlib.Path("VERSION").read_text().strip()


def failures_of(result: Result | None) -> Failures:
    if not result or result.verdict not in ("failed", "flaky"):
        return {}
    words = result.unfixed.split() or [f"unnamed@{result.config}@{result.commit}"]  # older rows lack the column
    return {(step, config): commit for step, config, commit in (word.split("@") for word in words)}


def is_same_code(step: str, commit: str, other: str) -> bool:
    ignored = [RESULTS] if re.fullmatch(CHECKS_DOCS, step) else [RESULTS, *PROSE]
    command = ["git", "diff", "--quiet", commit, other, "--", *(f":!{path}" for path in ignored)]
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def verdict_of(before: Result | None, commit: str, config: str, outcomes: tuple[str, ...]) -> tuple[str, Failures]:
    """A second run does not hide a failure. Only a change can fix it, and only the same test can show that."""
    earlier = failures_of(before)
    new = {(word.removeprefix("failed:"), config): commit for word in outcomes if word.startswith("failed:")}
    if new:
        return "failed", earlier | new
    if not earlier:
        return "passed", {}

    # A run without failures is recorded only if it is complete, so each step that it has not skipped has passed.
    verdict, left = before.verdict, {}
    for (step, its_config), its_commit in earlier.items():
        if its_config != config or any(f"skipped:{name}" in outcomes for name in (step, step.partition("/")[0])):
            left[step, its_config] = its_commit
        elif is_same_code(step, its_commit, commit):
            left[step, its_config] = its_commit
            verdict = "flaky"
    return (verdict if left else "fixed"), left


def record(group: str, commit: str, config: str, *rest: str) -> None:
    figures, outcomes = rest[:6], rest[6:]
    results = read_results()
    verdict, failures = verdict_of(results.get(group), commit, config, outcomes)
    assert verdict == "failed" or figures[1] == "0", "a failure needs the name of its step"

    now = time.strftime(TIME, time.gmtime())
    unfixed = " ".join("@".join((*key, its_commit)) for key, its_commit in failures.items())
    results.pop(group, None)  # the newest run is the last line
    results[group] = Result(verdict, version(), now, commit, config, *figures, unfixed)

    rows = [("group", COLUMNS), *results.items()]
    RESULTS.write_text("".join(ROW.format(name, *values).rstrip() + "\n" for name, values in rows))
    print(f"{verdict}: {obstacle(results[group], False)}" if failures else verdict)


def had_other_compiler(commit: str) -> bool:
    """Also true of a commit that this clone lacks, whose compiler is unknown."""
    command = ["git", "diff", "--quiet", "-G^require [0-9]+ GCC", commit, "HEAD", "--", "tools/deps.sh"]
    return subprocess.run(command, capture_output=True, check=False).returncode != 0


def obstacle(result: Result | None, is_required: bool) -> str | None:
    if failures := failures_of(result):
        steps = (f"{step} on {commit} with TEST_CONFIG={config}" for (step, config), commit in failures.items())
        return f"no pass after a fix has followed the failure of {', '.join(steps)}"
    if is_required and (not result or result.version != version()):
        return f"it has not run on {version()}"
    if is_required and had_other_compiler(result.commit):
        return "it has not run with the GCC that tools/deps.sh requires"
    return None


def due(*groups: str) -> None:
    results = read_results()
    print(*(group for group in groups if obstacle(results.get(group), True)))


def last_run(group: str, result: Result | None) -> float:
    times = [path.stat().st_mtime for path in PROGRESS.glob(group)]
    if result:
        times.append(0 if result.time == "-" else calendar.timegm(time.strptime(result.time, TIME)))
    return max(times, default=-1)


def oldest_first(*groups: str) -> None:
    results = read_results()
    lines = {group: line for line, group in enumerate(results)}
    print(*sorted(groups, key=lambda group: (last_run(group, results.get(group)), lines.get(group, 0))))


def status(*required: str) -> None:
    results = read_results()
    print(RESULTS.read_text())

    groups = sorted({*results, *required})
    blocking = {group: why for group in groups if (why := obstacle(results.get(group), group in required))}
    for group, why in blocking.items():
        print(f"{group} blocks a release: {why}")
    print(f"{len(blocking)} groups block the release of {version()}")
    sys.exit(bool(blocking))


if __name__ == "__main__":
    {verb.__name__: verb for verb in (record, due, oldest_first, status)}[sys.argv[1]](*sys.argv[2:])
