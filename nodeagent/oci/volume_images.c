/* Gets the images of a pod's image volumes; see volume_images.h. */
#include "common/base.h"
#include "nodeagent/oci/volume_images.h"

#include "common/encoding/json.h"
#include "nodeagent/volume/volumes.h"

static const struct pod_volume *wanted_from(const struct pod *p, size_t *index)
{
    while (*index < p->volume_count)
        if (p->volumes[(*index)++].kind == POD_VOLUME_IMAGE)
            return &p->volumes[*index - 1];
    return NULL;
}

bool volume_images_wanted(const struct pod *p)
{
    size_t index = 0;
    return wanted_from(p, &index) != NULL;
}

/* The list is valid JSON after each addition. */
static void list_add(struct volume_images *v, const struct pod_volume *volume)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *entry = json_new_object(d);
    SCOPED_TEXT char *path = mem_printf("%s/volumes/%s", v->pod_directory, volume->name);
    json_set_str(d, entry, "name", volume->name);
    json_set_str(d, entry, "path", path);
    json_set_str(d, entry, "image", v->request.id);
    json_set_str(d, entry, "layers", v->request.layers.data == NULL ? "" : v->request.layers.data);
    if (v->list.size > 0)
        v->list.data[v->list.size - 1] = ','; /* in place of the ']' */
    else
        buf_append_char(&v->list, '[');
    json_print(entry, &v->list);
    buf_append_char(&v->list, ']');
}

static void request_release(struct volume_images *v)
{
    buf_release(&v->request.layers);
    json_doc_free(v->request.doc);
    v->request = (struct image_request){0};
}

static bool get_next(struct volume_images *v);

static void on_image(struct image_request *r, int status, const struct err *why)
{
    struct volume_images *v = r->data;
    const struct pod_volume *volume = &v->pod->volumes[v->next - 1];
    struct err err = {0};
    v->open = false;
    if (status == 0)
        list_add(v, volume);
    else
        err = *why;
    request_release(v);
    if (status != ERR_CANCELED && !volume->is_mounted) /* no container waits for it */
        status = 0;
    if (status == 0 && get_next(v))
        return;
    if (status < 0 && status != ERR_CANCELED)
        (void)volumes_failed(volume, status, &err);
    v->done(v, status, status < 0 ? &err : NULL);
}

static bool get_next(struct volume_images *v)
{
    const struct pod_volume *volume = wanted_from(v->pod, &v->next);
    if (volume == NULL)
        return false;
    const bool stays = !v->renews && volume->pull == POD_PULL_ALWAYS;
    v->request = (struct image_request){.image = volume->path,
                                        .namespace = slice_str(v->pod->namespace),
                                        .pull = stays ? POD_PULL_IF_NOT_PRESENT : volume->pull,
                                        .credentials = v->credentials,
                                        .checks_access = v->checks_access,
                                        .done = on_image,
                                        .data = v};
    v->open = true;
    image_ensure(v->store, &v->request);
    return true;
}

void volume_images_get(struct volume_images *v)
{
    v->next = 0;
    buf_reset(&v->list);
    bool any = get_next(v);
    ASSERT(any);
}

void volume_images_cancel(struct volume_images *v)
{
    if (v->open)
        image_cancel(v->store, &v->request);
}

void volume_images_release(struct volume_images *v)
{
    ASSERT(!v->open);
    buf_release(&v->list);
}

bool volume_images_hold(const struct volume_images *v, const char *name)
{
    const struct buf *layers = &v->request.layers;
    return (v->list.size > 0 && strstr(v->list.data, name) != NULL) || strcmp(v->request.id, name) == 0 ||
           (layers->size > 0 && strstr(layers->data, name) != NULL);
}
