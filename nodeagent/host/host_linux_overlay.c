/* Mounts unpacked layers with overlayfs, as a container's root or as an image volume. The shim calls this. */
#include "common/base.h"
#include "nodeagent/host/host.h"

#include <errno.h>
#include <stdio.h>
#include <sys/mount.h>
#include <unistd.h>

#include "common/encoding/json.h"
#include "common/mem.h"

#define LIST_BYTES_MAX (4 * 1024 * 1024)

/* Mount options must fit one page, and a layer's name has 64 characters. So this creates the short links
 * DIRECTORY/0, 1, …. Returns the value of `lowerdir`, or NULL with errno. */
static char *lower_names(const char *layers_directory, const char *layers, const char *directory)
{
    struct buf names = {0};
    struct slice rest = slice_str(layers);
    for (size_t i = 0; rest.size > 0; i++) {
        struct slice layer = slice_cut(&rest, ':');
        SCOPED_TEXT char *to = mem_printf("%s/%.*s", layers_directory, SLICE_ARGS(layer)),
                         *name = mem_printf("%s/%zu", directory, i);
        int rv = symlink(to, name);
        int number = errno;
        if (rv != 0) {
            buf_release(&names);
            errno = number;
            return NULL;
        }
        buf_printf(&names, "%s%zu", i == 0 ? "" : ":", i);
    }
    return names.data;
}

int host_overlay_mount(const struct host_overlay *o)
{
    if (host_mkdirs(o->names, 0755, NULL) < 0 || host_mkdirs(o->root, 0755, NULL) < 0)
        return -EIO;
    char *names = lower_names(o->layers_folder, o->layers, o->names), *options = NULL;
    if (names == NULL || chdir(o->names) != 0)
        goto err;
    if (o->upper != NULL)
        options = mem_printf("lowerdir=%s,upperdir=%s,workdir=%s", names, o->upper, o->work);
    else /* overlayfs needs at least two layers */
        options = mem_printf("lowerdir=%s:" HOST_OVERLAY_NOTHING, names);
    if (o->upper == NULL && host_mkdirs(HOST_OVERLAY_NOTHING, 0755, NULL) < 0)
        goto err;
    if (mount("overlay", o->root, "overlay", o->upper == NULL ? MS_RDONLY | MS_NOEXEC | MS_NOSUID | MS_NODEV : 0,
              options) != 0)
        goto err;
    mem_free(names);
    mem_free(options);
    return 0;
err:;
    int number = errno == 0 ? EIO : errno;
    mem_free(names);
    mem_free(options);
    return -number;
}

static int image_mount(const struct json *entry, const char *directory, const char *layers_directory,
                       struct err *reterr)
{
    const char *name = json_string(json_get(entry, "name")).data, *path = json_string(json_get(entry, "path")).data,
               *layers = json_string(json_get(entry, "layers")).data;
    if (name == NULL || path == NULL || layers == NULL)
        return err_set(reterr, ERR_CORRUPT, HOST_IMAGES ".json has an invalid format");
    if (*layers == '\0') /* an image without files */
        return host_mkdirs(path, 0755, reterr);
    SCOPED_TEXT char *names = mem_printf("%s/" HOST_IMAGES "/%s", directory, name);
    int rv = host_overlay_mount(
        &(struct host_overlay){.layers_folder = layers_directory, .layers = layers, .names = names, .root = path});
    return rv == 0 ? 0 : err_set_errno(reterr, -rv, "mount the image of volume %s", name);
}

int host_images_mount(const char *directory, const char *layers_directory, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *list = NULL;
    int rv = host_list_read(directory, HOST_IMAGES, LIST_BYTES_MAX, d, &list, reterr);
    struct json_iterator at = json_iterate(list);
    while (rv == 0 && json_next(&at))
        rv = image_mount(at.value, directory, layers_directory, reterr);
    return rv;
}
