# How the tests run QEMU on x86-64. Sourced by kernel.sh and virtual_hosts.bash.
qemu=(qemu-system-x86_64 -machine q35)
kvm=(-accel kvm -cpu host)

# Emulation is faster without AVX, byte-wise string instructions, random addresses, hardening, and a clock that is a
# device. `fast` is for the kernel's command line.
emulated=(-accel tcg -cpu Westmere)
fast="mitigations=off nokaslr norandmaps init_on_alloc=0 hardened_usercopy=off randomize_kstack_offset=off"
fast+=" transparent_hugepage=madvise tsc=reliable nowatchdog cryptomgr.notests"

# /dev/kvm may exist and not work, as in some virtual machines. Without a root, a kernel that has booted panics.
kvm_boots() { # the kernel's file
    local output
    grep -qwE 'vmx|svm' /proc/cpuinfo &&
        output=$(timeout --foreground 20 "${qemu[@]}" "${kvm[@]}" -smp 2 -m 512M -nodefaults -display none \
            -serial stdio -no-reboot -kernel "$1" -append "console=ttyS0 quiet panic=-1" </dev/null 2>&1) &&
        [[ $output == *'Unable to mount root'* ]]
}
