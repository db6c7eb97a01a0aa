# Builds the product with faults of faults.txt. Sourcing this file from the repository's root copies the tree to
# $variant, which is removed on exit. The functions exit if they fail.
. tests/support/script.bash
variant=$(mktemp -d) || exit
at_exit 'rm -rf "$variant"'
git clone -q --shared --no-checkout . "$variant" || exit
git ls-files -zco --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$variant" || exit

# Removes the earlier faults. A restored file gets a new time, so that make compiles it again.
plant() { # faults…
    local original
    while read -r original; do
        touch "$original" && mv "$original" "${original%.sound}" || exit
    done < <(find "$variant" -name '*.sound')

    env -C "$variant" tests/mutants/faults.py plant "$@" || exit
}

make_variant() { # targets…
    make -C "$variant" -j"$(nproc)" CONFIG=release WERROR=1 "$@" >"$variant/.git/build" 2>&1 && return
    tail -n 20 "$variant/.git/build"
    echo "FAILED build of $*"
    exit 1
}

build_variant() { # faults in one argument, targets in $variant/build/release…
    local faults
    read -ra faults <<<"$1"
    shift

    plant "${faults[@]}"
    make_variant "${@/#/build/release/}"
}
