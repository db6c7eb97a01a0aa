/* The functions of glibc 2.35 and 2.36 that the archive's files use, for hosts with glibc 2.34. tools/dist.sh builds
 * this library with the names of all versions of glibc, and makes those files need it in place of libc.so.6. It needs
 * libc.so.6 itself, so the loader finds every other function there. */
#include <dlfcn.h>
#include <errno.h>
#include <link.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <unistd.h>

#define SINCE(version, name) __asm__(".symver " #name "," #name "@@@GLIBC_" version)

/* For libarchive, libcrypt and libstdc++. Like glibc's, it cannot report a failure. */
SINCE("2.36", arc4random_buf);
void arc4random_buf(void *buffer, size_t size)
{
    for (size_t done = 0; done < size;) {
        const ssize_t n = getrandom((char *)buffer + done, size - done, 0);
        if (n < 0 && errno != EINTR)
            abort();
        done += n < 0 ? 0 : (size_t)n;
    }
}

SINCE("2.36", arc4random);
uint32_t arc4random(void)
{
    uint32_t value;
    arc4random_buf(&value, sizeof value);
    return value;
}

struct search {
    uintptr_t address;
    struct dl_find_object *result;
};

static int look_at_object(struct dl_phdr_info *object, size_t size, void *arg)
{
    const struct search *s = arg;
    uintptr_t start = UINTPTR_MAX, end = 0, frames = 0;
    int contains = 0;
    (void)size;
    for (const ElfW(Phdr) *h = object->dlpi_phdr; h < object->dlpi_phdr + object->dlpi_phnum; h++) {
        const uintptr_t at = object->dlpi_addr + h->p_vaddr;
        if (h->p_type == PT_GNU_EH_FRAME)
            frames = at;
        if (h->p_type != PT_LOAD)
            continue;
        contains |= s->address - at < h->p_memsz;
        start = at < start ? at : start;
        end = at + h->p_memsz > end ? at + h->p_memsz : end;
    }
    if (contains) // NOLINTBEGIN(performance-no-int-to-ptr): the loader gives addresses as numbers
        *s->result = (struct dl_find_object){
            .dlfo_map_start = (void *)start, .dlfo_map_end = (void *)end, .dlfo_eh_frame = (void *)frames};
    return contains; // NOLINTEND(performance-no-int-to-ptr)
}

/* For libgcc's unwinder, which does not read dlfo_link_map. */
SINCE("2.35", _dl_find_object);
int _dl_find_object(void *address, struct dl_find_object *result)
{
    return dl_iterate_phdr(look_at_object, &(struct search){(uintptr_t)address, result}) != 0 ? 0 : -1;
}

/* For the node agent. */
SINCE("2.36", open_tree);
int open_tree(int directory, const char *path, unsigned flags)
{
    return (int)syscall(SYS_open_tree, directory, path, flags);
}

SINCE("2.36", move_mount);
int move_mount(int from_directory, const char *from, int to_directory, const char *to, unsigned flags)
{
    return (int)syscall(SYS_move_mount, from_directory, from, to_directory, to, flags);
}

SINCE("2.36", mount_setattr);
int mount_setattr(int directory, const char *path, unsigned flags, struct mount_attr *attributes, size_t size)
{
    return (int)syscall(SYS_mount_setattr, directory, path, flags, attributes, size);
}
