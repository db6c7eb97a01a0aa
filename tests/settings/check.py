#!/usr/bin/env python3
"""Checks the table of Kubernetes' flags. tests/e2e/operations/flag_table*.sh run it, with tools in PYTHONPATH.

check.py ours BIN       against what keelson's programs accept
check.py public FILE    against public.txt; FILE has the output of `keelson config show`
check.py real BIN       against the help of Kubernetes 1.34.3
"""

import collections
import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator

from flag_table import COMPONENTS, Row, rows

SINCE_1_35 = {
    "--concurrent-device-taint-eviction-syncs",
    "--concurrent-disruption-syncs",
    "--concurrent-resourceclaim-syncs",
    "--controller-shutdown-timeout",
    "--min-compatibility-version",
    "--tls-curve-preferences",
}
SAMPLES = {"host": "::1", "gates": "SidecarContainers=true,kube:QOSReserved=false"}


def ask(program: str, *flags: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([program, "--help", *flags], capture_output=True, text=True, timeout=60, check=False)


def flags_in_help(program: str) -> dict[str, bool]:
    """Each flag, and whether it is a boolean."""
    lines = re.findall(r"^ {2,6}(?:-\w, )?(--[\w-]+)( \S)?", ask(program).stdout, re.MULTILINE)
    return {flag: not value for flag, value in lines}


def accepted_words(row: Row) -> list[str]:
    if row.values:
        return [row.flag + "=" + value.strip('"') for value in row.values]
    if row.state == "absent":
        return []
    return [row.flag] if row.is_boolean else [row.flag, SAMPLES.get(row.form, "1")]


def refused_values(row: Row) -> set[str]:
    if row.form == "gates":
        return {"QOSReserved=true", "QOSReserved=false,WatchList=false", "AllBeta=false"}
    if row.state != "absent" and not row.values:
        return set()
    return {"true", "false"} - set(row.values) if row.is_boolean else {"77"}


def check_program(program: str, table: list[Row]) -> Iterator[str]:
    own = flags_in_help(program)
    result = ask(program, *(word for row in table for word in accepted_words(row)))
    if result.returncode != 0:
        yield result.stderr

    for row in table:
        if (row.flag in own) != (row.state == "supported" and not row.ours):
            yield f"{program} --help disagrees with the row of {row.flag}"
        for value in refused_values(row):
            result = ask(program, f"{row.flag}={value}")
            if result.returncode == 0 or row.reason not in result.stderr:
                yield f"{program} does not refuse {row.flag}={value} with its reason: {result.stderr}"


def check_kubelet_fields() -> Iterator[str]:
    source = pathlib.Path("nodeagent/kubelet_config.c").read_text()
    read = {"apiVersion", "kind", *re.findall(r'^    \{"([\w.]+)", "', source, re.MULTILINE)}
    listed = {row.field for row in rows("kubelet") if row.field and row.state == "supported"}
    yield from (f"the node agent disagrees with the row of {field}" for field in read ^ listed)


def check_ours(directory: str) -> Iterator[str]:
    for program, component in COMPONENTS.items():
        names = collections.Counter(name for row in rows(program) for name in (row.flag, row.field) if name)
        yield from (f"{program} has {name} twice" for name, count in names.items() if count > 1)

        table = [row for row in rows(program) if row.flag not in ("", "--version")]
        yield from check_program(f"{directory}/{component}", table)
    yield from check_kubelet_fields()


def check_real(directory: str) -> Iterator[str]:
    for program in COMPONENTS:
        real = flags_in_help(f"{directory}/{program}")
        for flag in real.keys() & {"--version", "--seccomp-default"}:  # booleans whose help shows a value
            real[flag] = True
        listed = {row.flag: row.is_boolean for row in rows(program) if row.flag and row.flag not in SINCE_1_35}
        yield from (f"{program} --help disagrees about {flag}" for flag, _ in real.items() ^ listed.items())
        print(f"{program}: {len(real)} flags")


def cluster_keys(shown: str) -> Iterator[Row]:
    group = ""
    for indent, key in re.findall(r"^(  |)(\w+):", pathlib.Path(shown).read_text(), re.MULTILINE):
        group = group if indent else key
        yield Row("cluster", "supported", "", "", False, f"{group}.{key}" if indent else key, "", "", [])


def check_public(shown: str) -> Iterator[str]:
    table = [*cluster_keys(shown), *(row for program in [*COMPONENTS, "cluster"] for row in rows(program))]
    index = {(row.program, name): at for at, row in enumerate(table) for name in (row.flag, row.field)}
    configurations = pathlib.Path("tests/settings/public.txt").read_text().split("\n\n")[1:]
    assert len(configurations) == 30

    uses: collections.Counter[int] = collections.Counter()
    for text in configurations:
        lines = [line.split() for line in text.splitlines()[1:]]
        uses.update({index[program, name] for program, *names in lines for name in names})

    shared = [table[at] for at, count in uses.items() if count >= 2]
    for row in shared:
        if row.state == "absent" and "not supported" not in row.reason:
            yield f"{row.program} {row.flag or row.field} is in common use, and its row names no missing feature"
    print("settings of two or more configurations:", dict(collections.Counter(row.state for row in shared)))


if __name__ == "__main__":
    check = {"ours": check_ours, "public": check_public, "real": check_real}[sys.argv[1]]
    sys.exit("\n".join(check(sys.argv[2])) or None)
