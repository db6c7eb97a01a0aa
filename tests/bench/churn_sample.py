"""Measures what the members of a local cluster hold, from /proc, the cgroups and their directories. Used by churn_load.py."""

import glob
import json
import os
import subprocess

ROTATING_POD = "logger"


def read(path):
    with open(path, encoding="utf-8", errors="replace") as file:
        return file.read()


def arguments(pid):
    return read(f"/proc/{pid}/cmdline").split("\0")


def argument(pid, flag):
    words = arguments(pid)
    return words[words.index(flag) + 1]


def process(subject, pid):
    status = dict(line.split(":", 1) for line in read(f"/proc/{pid}/status").splitlines())
    # The pages of files come and go with the machine's cache.
    yield subject, "memory KiB", sum(int(status[field].split()[0]) for field in ("RssAnon", "RssShmem", "VmSwap"))
    yield subject, "descriptors", len(os.listdir(f"/proc/{pid}/fd"))
    yield subject, "threads", int(status["Threads"])


def disk_use(directory):
    """Returns (KiB, files). A file that is removed meanwhile does not count."""
    blocks = files = 0
    for parent, directories, names in os.walk(directory):
        for name in directories + names:
            try:
                blocks += os.lstat(os.path.join(parent, name)).st_blocks
                files += 1
            except FileNotFoundError:
                pass
    return blocks // 2, files


def cgroups(root):
    """The directories at and below a cgroup, in all hierarchies."""
    tops = {os.path.realpath(top) for pattern in ("", "*/") for top in glob.glob(f"/sys/fs/cgroup/{pattern}{root}")}
    return [parent for top in tops for parent, _, _ in os.walk(top)]


def pids_in(root):
    pids = set()
    for cgroup in cgroups(root):
        try:
            pids.update(read(f"{cgroup}/cgroup.procs").split())
        except OSError:
            pass
    return pids


class Sampler:
    """Follows the processes that run when it is created: components, their helpers, and the shims of the standing pods."""

    def __init__(self, directory):
        self.directory = directory
        components = {os.path.basename(path): read(path).split()[0] for path in glob.glob(f"{directory}/pids/*")}
        self.agents = {name.split(".")[0]: pid for name, pid in components.items() if name.endswith(".nodeagent")}
        self.cgroup = os.path.dirname(argument(self.agents["node-1"], "--cgroup-root"))
        self.processes = {name.replace(".", " "): pid for name, pid in components.items()}
        for node in self.agents:
            for pid in pids_in(f"{self.cgroup}/{node}/agent") - set(components.values()):
                try:
                    self.add_helper(node, pid)
                except OSError:
                    pass  # it was short-lived

    def add_helper(self, node, pid):
        role = (arguments(pid) + [""])[1]
        if role == "shim":
            pod, inside = argument(pid, "--folder").split(f"/{node}/run/")[1].split("/", 1)
            name = json.loads(read(f"{self.directory}/data/{node}/run/{pod}/pod.json"))["name"]
            self.processes[f"{node} shim {name}/{inside}"] = pid
        elif role in ("mounts-of", "--dns-child"):
            self.processes[f"{node} {role.lstrip('-')}"] = pid

    def node(self, name, agent):
        root = f"{self.directory}/data/{name}"
        # The mounts of the machine propagate into a node's namespace, and are not the node's.
        mounts = read(f"/proc/{agent}/mountinfo").splitlines()
        yield name, "mounts", sum(1 for line in mounts if root in line or " /var/lib/kubelet" in line)
        yield name, "cgroups", len(cgroups(f"{self.cgroup}/{name}"))
        yield name, "processes", len(pids_in(f"{self.cgroup}/{name}"))
        yield name, "network devices", len(read(f"/proc/{agent}/net/dev").splitlines()) - 2
        rules = subprocess.run(
            ["nsenter", "-t", agent, "-n", "nft", "list", "ruleset"], capture_output=True, check=True
        )
        yield name, "nftables lines", rules.stdout.count(b"\n")
        logs = [disk_use(path) for path in glob.glob(f"{root}/logs/pods/default_{ROTATING_POD}_*")]
        kib, files = disk_use(root)
        yield name, "disk KiB", kib - sum(log[0] for log in logs)
        yield name, "files", files - sum(log[1] for log in logs)
        yield name, "rotated log KiB", sum(log[0] for log in logs)

    def sample(self):
        """Returns (subject, measure, value) for each series. A process that has exited has none, which fails the verdict."""
        rows = []
        sources = [process(subject, pid) for subject, pid in self.processes.items()]
        for source in sources + [self.node(name, pid) for name, pid in self.agents.items()]:
            try:
                rows += source
            except (OSError, KeyError, subprocess.CalledProcessError):
                pass
        for store in glob.glob(f"{self.directory}/data/master-*"):
            rows.append((os.path.basename(store), "store KiB", disk_use(store)[0]))
        return rows
