#!/usr/bin/env python3
"""Reads common/kube/flags/table.txt. As a program, it prints that table's reference page for tools/docs.sh."""

import dataclasses
import itertools
import pathlib
from collections.abc import Iterator

TABLE = pathlib.Path(__file__).parent.parent / "common/kube/flags/table.txt"
COMPONENTS = {
    "kube-apiserver": "apiserver",
    "kube-controller-manager": "controllers",
    "kube-scheduler": "scheduler",
    "kubelet": "nodeagent",
    "kube-proxy": "netproxy",
}
STATES = ["supported", "needless", "absent"]
HEAD = """# Flags of Kubernetes

This page lists the flags and configuration fields of Kubernetes' components.
It is generated from the table that keelson's programs use. Set flags in [`arguments`](../configuration.md#arguments).

| state | result |
|---|---|
| supported | The flag takes effect. An arrow points to [keelson's flag](flags.md) for the same value. |
| needless | The flag is accepted with a warning, and has no effect. |
| absent | The flag is refused. |

Values after `=` describe what keelson does anyway. They are accepted with a warning, and other values are refused.
An omitted flag has keelson's default. A name without dashes is a field of the component's configuration file.
The node agent [only warns](../nodes.md#a-kubelets-configuration-file) of most absent fields.
netproxy takes a field of kube-proxy only as the flag beside it."""


@dataclasses.dataclass
class Row:
    program: str
    state: str
    reason: str
    flag: str  # with its dashes
    is_boolean: bool
    field: str
    ours: str
    form: str
    values: list[str]


def row_of(program: str, heading: str, word: str) -> Row:
    state, _, reason = heading.partition(": ")
    word, _, values = word.partition("=")
    names, _, target = word.partition(">")
    ours, _, form = target.partition(":")
    flag, _, field = names.partition("/") if names.startswith("--") else ("", "", names)
    accepted = values.split("|") if values and state != "supported" else []
    return Row(program, state, reason, flag.rstrip("?"), flag.endswith("?"), field, ours, form, accepted)


def rows(program: str) -> Iterator[Row]:
    applies, heading = False, ""
    for line in TABLE.read_text().splitlines():
        if line.startswith("["):
            applies = program in line[1:-1].split()
        elif not line.startswith(" "):
            heading = line
        elif applies:
            yield from (row_of(program, heading, word) for word in line.split())


def describe(row: Row) -> str:
    values = "=" + r"\|".join(row.values) if row.values else ""
    text = f"`{row.flag or row.field}{values}`"
    if row.flag and row.field:
        text += f" (`{row.field}`)"
    return f"{text} → `--{row.ours}`" if row.ours else text


def print_section(title: str, program: str) -> None:
    print(f"\n## {title}\n\n| state | settings | reason |\n|---|---|---|")
    ordered = sorted(rows(program), key=lambda row: (STATES.index(row.state), row.reason, row.flag or row.field))
    for (state, reason), group in itertools.groupby(ordered, lambda row: (row.state, row.reason)):
        print(f"| {state} | {', '.join(map(describe, group))} | {reason} |")


def main() -> None:
    print(HEAD)
    for program, component in COMPONENTS.items():
        print_section(f"{program} ({component})", program)
    print_section("Feature gates", "feature-gates")
    print_section("Options of k3s, k0s and Talos", "cluster")


if __name__ == "__main__":
    main()
