"""Compares keelson's seccomp and AppArmor profiles with containerd's, for tests/long/runtimes/profiles.sh.

    profiles.py OUR_SECCOMP THEIR_SECCOMP OUR_PROGRAM THEIR_PROGRAM THEIR_VERSION

The directories have a bundle's config.json for each capability. The programs contain the text of the AppArmor profiles.
It prints each difference that is not listed here, and exits with 1 if there is one.
"""

import json
import operator
import os
import re
import sys
from pathlib import Path

# Only one side lists the calls of other architectures.
FOREIGN_CALLS = {"arm_fadvise64_64", "arm_sync_file_range", "breakpoint", "cacheflush", "set_tls", "sync_file_range2"}
FOREIGN_CALLS |= {"riscv_flush_icache", "riscv_hwprobe"}

# The first arguments to try: socket families, single flags, and personalities.
ARGUMENTS = [*range(64), *(1 << bit for bit in range(6, 32)), 0x20008, 0xFFFFFFFF]
COMPARISONS = {"EQ": operator.eq, "NE": operator.ne, "LT": operator.lt, "GT": operator.gt}

# What only keelson denies: the kernel's memory, buses, tracing and BPF objects, and more of its settings.
STRICTER_PATHS = re.compile(r"/proc/(k?mem|bus/.*|sys/k.*)|/sys/(fs/bpf|kernel/(debug|tracing))/.*")
# What only keelson allows: signals and tracing within a container whose label is a stack with the runtime's profile.
STACKED_PEERS = {"crun//&NAME", "NAME//&runc"}

# The release that keelson follows, and what it has changed since 2.1. Debian can be that far behind.
FOLLOWED = (2, 4)
CHANGES = re.compile(
    r"only keelson allows (mseal|uretprobe|(stat|list)mount|(get|set|list|remove)xattrat|lsm_\w+)$"
    r"|only containerd allows socket\[38, 46,"
    r"|only keelson has the rule '(deny network (alg|vsock)|.* NAME//&unconfined)'"
    r"|for /proc/sys/kernel/shm\w+, keelson denies \[\]"
)
# A comparison with such a release would not show that keelson has lost these.
LATER_RULES = {"deny network alg", "deny network vsock", "signal send NAME//&unconfined"}


def holds(condition, argument):
    assert condition["index"] == 0, condition
    kind = condition["op"].removeprefix("SCMP_CMP_")
    if kind == "MASKED_EQ":
        return argument & condition["value"] == condition.get("valueTwo", 0)
    return COMPARISONS[kind](argument, condition["value"])


def allowed_calls(file):
    profile = json.loads(file.read_text())["linux"]["seccomp"]
    assert profile["defaultAction"] == "SCMP_ACT_ERRNO", file

    calls = {*profile["architectures"]}
    for rule in profile["syscalls"]:
        if rule["action"] != "SCMP_ACT_ALLOW":
            continue
        arguments = [a for a in ARGUMENTS if all(holds(c, a) for c in rule.get("args") or [])]
        calls |= {(name, a) for name in rule["names"] if name not in FOREIGN_CALLS for a in arguments}
    return calls


def describe(calls):
    by_name = {}
    for call in calls:
        name, argument = call if isinstance(call, tuple) else (call, None)
        by_name.setdefault(name, set()).add(argument)
    return {name if len(all) in (len(ARGUMENTS), 0) else f"{name}{sorted(all)}" for name, all in by_name.items()}


def seccomp_differences(ours, theirs):
    seen = set()
    for case in sorted(os.listdir(ours), key=lambda name: name != "NONE"):
        our, their = allowed_calls(ours / case), allowed_calls(theirs / case)
        for side, calls in ("keelson", our - their), ("containerd", their - our):
            for call in describe(calls) - seen:
                seen.add(call)
                yield f"seccomp: with the capability {case}, only {side} allows {call}"


def apparmor_rules(program, name):
    text = re.search(rf"profile {re.escape(name)} flags=.*?\n}}\n".encode(), program.read_bytes(), re.S)[0].decode()
    lines = re.sub(r"#.*", "", text.replace(name, "NAME").replace("@{PROC}", "/proc")).splitlines()
    # The template's other variables are the daemon's own label, and includes of the host.
    return [line.strip(" ,") for line in lines if line.rstrip().endswith(",") and "{{" not in line]


def pattern_of(glob):
    words = {"**": ".*", "*": "[^/]*", "?": "[^/]", "{": "(", ",": "|", "}": ")"}
    return re.compile(re.sub(r"\[.*?\]|\*\*|.", lambda m: words.get(m[0], m[0]), glob))


def denials_of(rules):
    return [(pattern_of(words[1]), set(words[2])) for words in map(str.split, rules) if words[-2:][0][0] == "/"]


def other_rules(rules):
    """One entry for each right, so that the way in which rules combine them does not count."""
    whole = {"signal": "send,receive", "ptrace": "trace,tracedby,read,readby"}
    rights = set()
    for rule in rules:
        match = re.fullmatch(r"(signal|ptrace) (?:\((.*)\) )?peer=(.*)", rule)
        if match and match[3] not in STACKED_PEERS:
            rights |= {f"{match[1]} {one.strip()} {match[3]}" for one in (match[2] or whole[match[1]]).split(",")}
        elif not match and not rule.startswith("deny /"):
            rights.add(rule)
    return rights


def host_files():
    for top in "/proc", "/sys":
        for directory, below, files in os.walk(top):
            if directory == "/proc":
                below[:] = [name for name in below if not name.isdigit() or name == "1"]
            yield from (f"{directory}/{name}" for name in files)


def apparmor_differences(ours, theirs):
    our, their = other_rules(ours), other_rules(theirs)
    yield from (f"AppArmor: only keelson has the rule '{rule}'" for rule in our - their)
    yield from (f"AppArmor: only containerd has the rule '{rule}'" for rule in their - our)

    sides = denials_of(ours), denials_of(theirs)
    by_directory = {}
    for path in host_files():
        our, their = ({right for p, rights in side if p.fullmatch(path) for right in rights} for side in sides)
        if their - our or (our - their and not STRICTER_PATHS.fullmatch(path)):
            text = f"AppArmor: for {path}, keelson denies {sorted(our)}, and containerd {sorted(their)}"
            by_directory.setdefault(tuple(path.split("/")[:-1][:3]), text)
    yield from by_directory.values()


def main():
    our_seccomp, their_seccomp, our_program, their_program = map(Path, sys.argv[1:5])
    our_rules = apparmor_rules(our_program, "keelson-default")
    differences = [
        *seccomp_differences(our_seccomp, their_seccomp),
        *apparmor_differences(our_rules, apparmor_rules(their_program, "{{.Name}}")),
    ]
    if tuple(map(int, re.search(r" v?(\d+)\.(\d+)\.", sys.argv[5]).groups())) < FOLLOWED:
        differences = [text for text in differences if not CHANGES.search(text)]
    differences += (f"AppArmor: keelson lacks the rule '{rule}'" for rule in LATER_RULES - other_rules(our_rules))

    print(*differences, sep="\n")
    return 1 if differences else 0


sys.exit(main())
