# Runs the programs of `make ARCH=arm64` under qemu-user. Sourced from the root of the repository.
KEELSON_CROSS=arm64 . tools/target.bash
export QEMU_CPU=cortex-a72 # the default has pointer authentication, whose emulation is many times slower

arm64_programs() { # directory, names: fills the directory with scripts that run those programs
    local name
    mkdir -p "$1"
    for name in "${@:2}"; do
        [ -x "build/arm64/bin/$name" ] || { echo "FAILED: build/arm64/bin/$name is missing: run make ARCH=arm64" && exit 1; }
        printf '#!/usr/bin/env bash\nexec %q %q "$@"\n' "$emulator" "$PWD/build/arm64/bin/$name" >"$1/$name"
        chmod +x "$1/$name"
    done
}
