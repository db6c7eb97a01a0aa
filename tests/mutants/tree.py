"""The instrumented copy of the tree in build/mutants, and the runs of its tests. search.py uses it."""

import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
import typing

import sites

HOME = pathlib.Path("build/mutants").absolute()
TREE, SWITCHES, OUTPUT = HOME / "tree", HOME / "switches", HOME / "output"
CLEANUP_SECONDS = 120

# The product has the flags of `make test`, so ccache has most objects. The tests' own code is built the quickest way.
MAKE = ["make", "-sk", f"-j{len(os.sched_getaffinity(0))}", "CONFIG=release", "LINKER_release=-Wl,-S $(LINKER_san)"]
MAKE += ["--eval=build/release/tests/unit/%.o: CFLAGS += -O0 -g0 -w"]
ENVIRONMENT = {"WERROR": "1", "CMOCKA_TEST_ABORT": "1", "KEELSON_BIN": "", "TEST_FILTER": "", "E2E_KEEP": ""}


class TimeIsUp(Exception):
    pass


class Run(typing.NamedTuple):
    status: int | None  # None: it hung
    reached: set[str]
    seconds: float


def files_of(directory: pathlib.Path) -> set[str]:
    names = subprocess.check_output(["git", "ls-files", "-zco", "--exclude-standard"], cwd=directory, text=True)
    return {name for name in names.split("\0") if (directory / name).is_file()}


def write_if_changed(path: pathlib.Path, content: bytes) -> None:
    if not path.exists() or path.read_bytes() != content:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)


def update_copy() -> dict[str, sites.Site]:
    if not TREE.exists():
        subprocess.check_call(["git", "clone", "-q", "--shared", "--no-checkout", ".", TREE])

    finder, names = sites.Finder(), files_of(pathlib.Path())
    for name in sorted(names):
        content = pathlib.Path(name).read_bytes()
        if re.fullmatch(sites.PRODUCT, name):
            content = finder.instrument(name, content.decode()).encode()
        write_if_changed(TREE / name, content)
        (TREE / name).chmod(os.stat(name).st_mode)
    if finder.unused:
        sys.exit(f"a pattern of sites.py matches nothing: {finder.unused.pop().expression[:100]}")

    switch = f'#include "tests/mutants/switch.c"\nconst char mutant_switches_path[] = {json.dumps(str(SWITCHES))};\n'
    write_if_changed(TREE / "common/switch.c", switch.encode())
    for name in files_of(TREE) - names - {"common/switch.c"}:
        (TREE / name).unlink()
    return finder.sites


def stop(process: subprocess.Popen) -> None:
    """A test gets the time to remove its cluster, also after a second interruption."""
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT, signal.SIGTERM])
    for number in signal.SIGTERM, signal.SIGKILL:
        with contextlib.suppress(ProcessLookupError, subprocess.TimeoutExpired):
            os.killpg(process.pid, number)
            process.wait(CLEANUP_SECONDS)
    signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def with_private_tmp(command: list[str], directory: str) -> list[str]:
    """A unit test that fails leaves its files in /tmp. Scripts remove theirs."""
    if command[0] == "bash" or os.getuid() != 0 or HOME.is_relative_to("/tmp"):
        return command

    os.chmod(directory, 0o1777)
    return ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /tmp && TMPDIR=/tmp exec "$@"', directory, *command]


class Tree:
    def __init__(self, seconds: float) -> None:
        self.deadline = time.monotonic() + seconds
        self.sites = update_copy()

    def execute(self, command: list[str], limit: float) -> int | None:
        left = self.deadline - time.monotonic()
        if left <= 0:
            raise TimeIsUp

        with OUTPUT.open("w") as output:
            streams = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output}
            process = subprocess.Popen(command, cwd=TREE, env=os.environ | ENVIRONMENT, process_group=0, **streams)
        try:
            return process.wait(min(limit, left))
        except subprocess.TimeoutExpired:
            if left < limit:
                raise TimeIsUp
            return None
        finally:
            stop(process)

    def build(self, targets: set[str]) -> None:
        SWITCHES.unlink(missing_ok=True)
        if targets and self.execute([*MAKE, *sorted(targets)], float("inf")) != 0:
            sys.exit(f"{OUTPUT.read_text()[-4000:]}FAILED build of the instrumented tree")

    def run(self, command: list[str], faults: typing.Iterable[str], limit: float) -> Run:
        switches = bytearray(2 * sites.SLOTS)
        for name in faults:
            switches[self.sites[name].slot] = 1
        SWITCHES.unlink(missing_ok=True)  # a process that an earlier test has left keeps the old file
        SWITCHES.write_bytes(switches)
        SWITCHES.chmod(0o666)

        began = time.monotonic()
        with tempfile.TemporaryDirectory() as directory:
            status = self.execute(["tests/isolated", *with_private_tmp(command, directory)], limit)

        marks = SWITCHES.read_bytes()[sites.SLOTS :]
        return Run(status, {name for name, site in self.sites.items() if marks[site.slot]}, time.monotonic() - began)
