"""Writes the eleven upper layers of the image of tests/bench/pull, as DIRECTORY/01.tar to 11.tar.

usage: pull_image.py DIRECTORY MEGABYTES
The layers hold a seeded sample of this machine's /usr, so file sizes and compression are those of real software.
"""

import os
import random
import stat
import sys
import tarfile

PERCENT = (8, 0.1, 25, 2, 15, 0.5, 20, 5, 12, 0.4, 12)  # real images have a few large layers and several tiny ones
MEAN_FILE_BYTES = 32 << 10  # as in an image of Debian with Python and a compiler
LARGE_BYTES = 1 << 20


def machine_files():
    """Returns the small and the large regular files, as (path, size)."""
    paths = sorted(os.path.join(parent, name) for parent, _, names in os.walk("/usr") for name in names)
    files = [(path, st.st_size) for path in paths if stat.S_ISREG((st := os.lstat(path)).st_mode)]
    random.Random(1).shuffle(files)
    return [f for f in files if f[1] < LARGE_BYTES], [f for f in files if f[1] >= LARGE_BYTES]


def choose(small, large, size):
    """Takes files of about `size` bytes out of the two lists."""
    chosen = []
    for files, count in ((small, size // MEAN_FILE_BYTES), (large, len(large)), (small, len(small))):
        for file in files[: int(count)]:
            if file[1] <= size and size > 4096:
                chosen.append(file[0])
                size -= file[1]
        taken = set(chosen)
        files[:] = [file for file in files if file[0] not in taken]
    if size > LARGE_BYTES:
        sys.exit("/usr is too small for an image of this size: set MEGABYTES")
    return sorted(chosen)


def main(directory, megabytes):
    small, large = machine_files()
    for number, percent in enumerate(PERCENT, 1):
        with tarfile.open(f"{directory}/{number:02}.tar", "w", format=tarfile.GNU_FORMAT, dereference=True) as tar:
            top = f"layer-{number}"
            tar.add("/usr", top, recursive=False)
            for index, path in enumerate(choose(small, large, int(megabytes) * 10_000 * percent)):
                if index % 10 == 0:
                    parent = f"{top}/{index // 10}"
                    tar.add("/usr", parent, recursive=False)
                tar.add(path, f"{parent}/{index}-{os.path.basename(path)}")


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) == 3 else __doc__)
