"""Runs a command with those restrictions of keelson-ingress.service that need no running systemd.

usage: as_unit.py USER WRITABLE_DIRECTORY COMMAND...
"""

import ctypes
import errno
import os
import pathlib
import pwd
import re
import socket
import struct
import subprocess
import sys

UNIT = pathlib.Path("tools/systemd/keelson-ingress.service").read_text()
SYS_MOUNT_SETATTR, SYS_LANDLOCK_CREATE_RULESET = 442, 444
CLONE_NEWNS, AT_RECURSIVE, MOUNT_ATTR_RDONLY = 0x20000, 0x8000, 1
SCMP_ACT_ALLOW, SCMP_ACT_ERRNO, SCMP_CMP_EQ = 0x7FFF0000, 0x50000, 4
FAMILIES_MAX = 64

libc, seccomp = ctypes.CDLL(None), ctypes.CDLL("libseccomp.so.2")
seccomp.seccomp_init.restype = ctypes.c_void_p


def setting(name):
    return " ".join(re.findall(f"(?m)^{name}=(.*)", UNIT)).split()


def change_mounts(path, added, removed):
    change = struct.pack("4Q", added, removed, 0, 0)
    assert libc.syscall(SYS_MOUNT_SETATTR, -1, path.encode(), AT_RECURSIVE, change, len(change)) == 0, path


def protect_system(writable):
    assert setting("ProtectSystem") == ["strict"]
    if libc.unshare(CLONE_NEWNS) != 0:
        sys.exit("cannot create a mount namespace")
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)
    subprocess.run(["mount", "--bind", writable, writable], check=True)

    change_mounts("/", MOUNT_ATTR_RDONLY, 0)
    change_mounts(writable, 0, MOUNT_ATTR_RDONLY)


def allowed_calls():
    listing = subprocess.run(["systemd-analyze", "syscall-filter"], check=True, capture_output=True, text=True).stdout
    groups = dict(re.findall(r"(?m)^(@\S+)\n((?: .*\n)*)", re.sub("#.*", "", listing)))

    names = ["@default", *setting("SystemCallFilter")]
    while names:
        name = names.pop()
        if name.startswith("@"):
            names += groups[name].split()
        else:
            yield name


def load_filter(default, action, calls):
    """`calls` has pairs of a system call's name and its first argument, which is None for any."""
    context = ctypes.c_void_p(seccomp.seccomp_init(default))
    for name, argument in calls:
        number = seccomp.seccomp_syscall_resolve_name(name.encode())
        comparison = struct.pack("IIQQ", 0, SCMP_CMP_EQ, argument or 0, 0)
        if number >= 0:  # this architecture has it
            assert seccomp.seccomp_rule_add_array(context, action, number, argument is not None, comparison) == 0, name
    assert seccomp.seccomp_load(context) == 0, "cannot load a system call filter"


def filter_calls():
    refused = set(range(FAMILIES_MAX)) - {getattr(socket, name) for name in setting("RestrictAddressFamilies")}
    load_filter(SCMP_ACT_ALLOW, SCMP_ACT_ERRNO | errno.EAFNOSUPPORT, [("socket", family) for family in refused])

    error = getattr(errno, setting("SystemCallErrorNumber")[0])
    load_filter(SCMP_ACT_ERRNO | error, SCMP_ACT_ALLOW, [(name, None) for name in allowed_calls()])


def capabilities(name):
    return ",".join(["-all", *("+" + one.removeprefix("CAP_").lower() for one in setting(name))])


def environment():
    if libc.syscall(SYS_LANDLOCK_CREATE_RULESET, 0, 0, 1) <= 0:
        print("this kernel has no Landlock, so HAProxy can read all files of its user", flush=True)
        return ["NO_LANDLOCK=1"]
    return [one for one in setting("Environment") if one.startswith("KEELSON_HAPROXY_")]


def main(name, writable, *command):
    user, variables, ambient = pwd.getpwnam(name), environment(), capabilities("AmbientCapabilities")
    flags = f"""--reuid={user.pw_uid} --regid={user.pw_gid} --clear-groups --pdeathsig=TERM --no-new-privs
        --bounding-set={capabilities("CapabilityBoundingSet")} --inh-caps={ambient} --ambient-caps={ambient}"""

    protect_system(writable)
    filter_calls()
    os.chdir("/")
    os.execvp("setpriv", ["setpriv", *flags.split(), "env", *variables, *command])


main(*sys.argv[1:])
