/* Finds the files that run HAProxy; see launcher.h. */
#include "common/base.h"

#include "netproxy/ingress/haproxy/launcher.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

int launcher_path(const char *name, char ret[PATH_MAX], struct err *reterr)
{
    char self[PATH_MAX / 2];
    const ssize_t size = readlink("/proc/self/exe", self, sizeof self);
    const char *slash = size <= 0 ? NULL : memrchr(self, '/', (size_t)size);
    if (slash == NULL)
        return err_set_errno(reterr, errno, "find the ingress controller's executable");

    (void)snprintf(ret, PATH_MAX, "%.*s/haproxy/%s", (int)(slash - self), self, name);
    return 0;
}
