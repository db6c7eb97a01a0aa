/* Holds a file by a descriptor; see host_hold.h. */
#include "common/base.h"
#include "nodeagent/host/host_hold.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

void host_hold_file(struct host_hold *h, const char *path)
{
    if (h->path[0] != '\0')
        (void)close(h->fd);

    *h = (struct host_hold){.fd = path == NULL ? -1 : open(path, O_PATH | O_CLOEXEC)};
    if (h->fd >= 0)
        (void)snprintf(h->path, sizeof h->path, "/proc/self/fd/%d", h->fd);
}
