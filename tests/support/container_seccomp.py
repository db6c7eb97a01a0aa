#!/usr/bin/python3
"""Runs a command under a seccomp filter like Docker's default, for tests/restricted.

Docker's profile lists the allowed system calls. This one lists those that it leaves out.
"""
import ctypes
import errno
import os
import signal
import sys

DENIED = """acct add_key bpf clock_settime delete_module fanotify_init finit_module fsconfig fsmount fsopen fspick
    get_mempolicy init_module io_uring_enter io_uring_register io_uring_setup ioperm iopl kcmp kexec_file_load
    kexec_load keyctl mbind mount mount_setattr move_mount move_pages open_by_handle_at open_tree perf_event_open
    pidfd_getfd pivot_root process_madvise quotactl quotactl_fd reboot request_key set_mempolicy setdomainname
    sethostname setns settimeofday swapoff swapon syslog umount2 unshare userfaultfd vhangup""".split()
CLONE_NAMESPACES = [1 << bit for bit in (17, 25, 26, 27, 28, 29, 30)]
SCMP_ACT_ALLOW, SCMP_ACT_ERRNO, SCMP_CMP_MASKED_EQ, SCMP_FLTATR_CTL_NNP = 0x7FFF0000, 0x50000, 7, 3


class Comparison(ctypes.Structure):
    _fields_ = [("arg", ctypes.c_uint), ("op", ctypes.c_int), ("mask", ctypes.c_uint64), ("value", ctypes.c_uint64)]


seccomp = ctypes.CDLL("libseccomp.so.2")
seccomp.seccomp_init.restype = ctypes.c_void_p
context = ctypes.c_void_p(seccomp.seccomp_init(SCMP_ACT_ALLOW))


def check(what, result):
    if result != 0:
        sys.exit(f"seccomp: {what}: {os.strerror(-result)}")


def deny(name, error=errno.EPERM, flag=0):
    number = seccomp.seccomp_syscall_resolve_name(name.encode())
    has_flag = ctypes.byref(Comparison(0, SCMP_CMP_MASKED_EQ, flag, flag))
    check(name, seccomp.seccomp_rule_add_array(context, SCMP_ACT_ERRNO | error, number, int(flag != 0), has_flag))


for call in DENIED:
    deny(call)
for namespace in CLONE_NAMESPACES:
    deny("clone", flag=namespace)
deny("clone3", errno.ENOSYS)  # a filter cannot read its flags, and libc falls back on clone
check("no_new_privs", seccomp.seccomp_attr_set(context, SCMP_FLTATR_CTL_NNP, 0))
check("load", seccomp.seccomp_load(context))

for ignored_by_python in signal.SIGPIPE, signal.SIGXFSZ:
    signal.signal(ignored_by_python, signal.SIG_DFL)
os.execvp(sys.argv[1], sys.argv[1:])
