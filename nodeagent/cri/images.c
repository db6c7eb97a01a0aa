/* The CRI runtime's images: their list for the Node's status, and garbage collection. cri.c owns this.
 *
 *   every minute, and after a pull ──▶ ListImages ──▶ ImageFsInfo ──(the disk is full)──▶ ListContainers
 *                                          ▲                                                    │
 *                                          └──────────── RemoveImage, one at a time ◀───────────┘ */
#include "common/base.h"
#include "nodeagent/cri/parts.h"

#include <stdio.h>

#include "common/map.h"
#include "nodeagent/image/image_access.h"
#include "nodeagent/image/image_collect.h"
#include "nodeagent/image/image_layout.h"
#include "nodeagent/image/image_use.h"
#include "nodeagent/runtime/image_node.h"

#define SOON_MS 1000

struct cri_images {
    struct runtime_cri *rt;
    unsigned high_percent, low_percent;
    struct timer timer;
    struct cri_query question;
    struct json_doc *doc;
    struct json *list; /* from ListImages, in `doc`; NULL: not known yet */
    struct image_uses used;
    struct image_users pods; /* the runtime forgets a container when it has exited */
    struct map refused;      /* IDs of the images that this run could not remove */
    char *directory;         /* from ImageFsInfo; NULL: not known yet */
    bool collecting, warned;
    bool is_pressed; /* all unused images go whatever the disk usage, because inodes may be short */
    char *removing;  /* ID of the last image that was to be removed; NULL: none yet */
};

void cri_images_used(struct cri_images *i, const char *id)
{
    image_uses_mark(&i->used, slice_str(id), clock_monotonic_ms(&i->rt->env->clock));
}

/* An image may have been pulled from several repositories. The one that the container names is preferred. */
void cri_image_digest_ref(const struct json *image, const char *name, char ret[IMAGE_DIGEST_REF_SIZE])
{
    struct image_ref wanted, ref;
    ret[0] = '\0';
    struct json_iterator at = json_iterate(json_get(image, "repo_digests"));
    while (image_ref_parse(name, &wanted, NULL) == 0 && json_next(&at)) {
        if (json_string(at.value).size == 0 || image_ref_parse(json_string(at.value).data, &ref, NULL) < 0)
            continue;
        const bool is_wanted = strcmp(ref.repository, wanted.repository) == 0;
        if (ret[0] == '\0' || is_wanted)
            (void)snprintf(ret, IMAGE_DIGEST_REF_SIZE, "%s@%s", ref.repository, ref.digest);
        if (is_wanted && (wanted.digest[0] == '\0' || strcmp(ref.digest, wanted.digest) == 0))
            return;
    }
}

static void rest(struct cri_images *i)
{
    i->collecting = i->is_pressed = false;
    map_release(&i->refused);
    loop_timer_start(&i->rt->env->loop, &i->timer, IMAGE_COLLECT_MS);
}

void cri_images_changed(struct cri_images *i)
{
    if (!cri_query_open(&i->question))
        loop_timer_start(&i->rt->env->loop, &i->timer, SOON_MS);
}

void runtime_cri_collect_images(struct runtime_cri *rt)
{
    rt->images->is_pressed = rt->images->high_percent < 100;
    cri_images_changed(rt->images);
}

bool runtime_cri_is_collecting(const struct runtime_cri *rt) { return rt->images->is_pressed; }
void runtime_cri_set_image_users(struct runtime_cri *rt, const struct image_users *pods) { rt->images->pods = *pods; }

/* --- garbage collection --- */

static bool is_needed(const struct cri_images *i, struct slice id)
{
    return id.size > 0 && i->pods.image != NULL && i->pods.image(i->pods.arg, id.data);
}

static bool is_used(const struct json *containers, struct slice id)
{
    struct json_iterator at = json_iterate(json_get(containers, "containers"));
    while (json_next(&at))
        if (slice_equal(json_string(json_get(at.value, "image_ref")), id) ||
            slice_equal(json_string_at(at.value, "image.image"), id))
            return true;
    return false;
}

/* The sandbox image is in use although no container lists it. */
static bool is_of_sandboxes(const struct cri_images *i, const struct json *image)
{
    struct json_iterator at = json_iterate(json_get(image, "repo_tags"));
    while (json_next(&at))
        if (slice_is(json_string(at.value), cri_monitor_sandbox_image(i->rt->monitor)))
            return true;
    return json_bool_at(image, "pinned", false);
}

/* An imported image cannot be pulled again. */
static bool is_imported(const struct map *imported, const struct json *image)
{
    static const char *const keys[] = {"repo_tags", "repo_digests"};
    for (size_t k = 0; k < ARRAY_LEN(keys); k++)
        for (struct json_iterator at = json_iterate(json_get(image, keys[k])); json_next(&at);)
            if (map_get(imported, json_string(at.value)) != NULL)
                return true;
    return false;
}

static void imported_read(struct cri_images *i, struct map *ret)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *index = NULL;
    SCOPED_TEXT char *layout = mem_printf("%s/" IMAGE_PINNED, i->rt->place.root);
    (void)image_layout_index(layout, d, &index, NULL); /* nothing was imported */
    for (struct json_iterator at = json_iterate(json_get(index, "manifests")); json_next(&at);)
        (void)map_put(ret, image_layout_name(at.value), i);
}

/* The least recently used image that may be removed; empty: none. */
static struct slice victim(struct cri_images *i, const struct json *containers)
{
    SCOPED(map_release) struct map imported = {0};
    imported_read(i, &imported);
    struct slice oldest = {0};
    const uint64_t now = clock_monotonic_ms(&i->rt->env->clock);
    uint64_t oldest_ms = UINT64_MAX;
    struct json_iterator at = json_iterate(i->list);
    while (json_next(&at)) {
        const struct slice id = json_string(json_get(at.value, "id"));
        const uint64_t when = image_uses_rank(&i->used, id, i->is_pressed, now);
        if (id.size == 0 || when >= oldest_ms || map_get(&i->refused, id) != NULL || is_used(containers, id) ||
            is_needed(i, id) || is_of_sandboxes(i, at.value) || is_imported(&imported, at.value))
            continue;
        oldest = id;
        oldest_ms = when;
    }
    return oldest;
}

static void look(struct timer *t);

static void on_removed(struct cri_query *q, int status, const struct err *why)
{
    struct cri_images *i = container_of(q, struct cri_images, question);
    if (status < 0) {
        log_warn(i->rt->env->log, "cannot remove an image", "why=%s", why->message);
        (void)map_put(&i->refused, slice_str(i->removing), i);
    } else {
        image_access_forget(i->rt->place.root, slice_str(i->removing));
        image_uses_forget(&i->used, slice_str(i->removing));
    }
    look(&i->timer);
}

static void on_containers(struct cri_query *q, int status, const struct err *why)
{
    struct cri_images *i = container_of(q, struct cri_images, question);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *request = json_new_object(d);
    const struct slice id = status < 0 ? (struct slice){0} : victim(i, q->query.response);
    (void)why; /* the monitor reports a runtime that is down */
    if (id.size == 0) {
        if (!i->warned && status == 0 && i->collecting)
            log_warn(i->rt->env->log, "the image filesystem is full, and no image can be removed", "percent=%u",
                     i->high_percent);
        i->warned = status == 0 && i->collecting;
        rest(i);
    } else {
        log_info(i->rt->env->log, "removing an image to free disk space", "id=%.*s", SLICE_ARGS(id));
        json_set_string(d, json_ensure_object(d, request, "image"), "image", id);
        mem_free(i->removing);
        i->removing = mem_slice_dup(id);
        q->done = on_removed;
        cri_query_start(i->rt, q, &cri_image_remove, request, i->rt->request_ms);
    }
}

static unsigned percent_used(const char *directory)
{
    struct host_usage u;
    if (host_usage(directory, &u, NULL) < 0 || u.disk_total_bytes == 0)
        return 0;
    return (unsigned)((u.disk_total_bytes - u.disk_free_bytes) * 100 / u.disk_total_bytes);
}

static void on_disk(struct cri_query *q, int status, const struct err *why)
{
    struct cri_images *i = container_of(q, struct cri_images, question);
    const struct json *disk = json_element(json_get(q->query.response, "image_filesystems"), 0);
    const struct slice directory = json_string_at(disk, "fs_id.mountpoint");
    const unsigned percent = status < 0 || directory.size == 0 ? 0 : percent_used(directory.data);
    (void)why; /* as above */
    if (status == 0 && directory.size > 0) {
        mem_free(i->directory);
        i->directory = mem_slice_dup(directory);
    }
    if (!cri_monitor_knows(i->rt->monitor)) { /* the sandbox image is not known yet */
        loop_timer_start(&i->rt->env->loop, &i->timer, SOON_MS);
        return;
    }
    i->collecting = i->high_percent < 100 && percent >= (i->collecting ? i->low_percent + 1 : i->high_percent);
    if (!i->collecting && !i->is_pressed) {
        i->warned = false;
        rest(i);
        return;
    }
    SCOPED_DOC struct json_doc *d = json_doc_new();
    q->done = on_containers;
    cri_query_start(i->rt, q, &cri_container_list, json_new_object(d), i->rt->request_ms);
}

/* --- the list --- */

/* An image that has just arrived, perhaps through another client of the runtime, is about to be used. */
static void arrivals_mark(struct cri_images *i, const struct json *list)
{
    SCOPED(map_release) struct map known = {0};
    for (struct json_iterator at = json_iterate(i->list); json_next(&at);)
        (void)map_put(&known, json_string_at(at.value, "id"), i);
    for (struct json_iterator at = json_iterate(i->doc == NULL ? NULL : list); json_next(&at);)
        if (map_get(&known, json_string_at(at.value, "id")) == NULL)
            image_uses_mark(&i->used, json_string_at(at.value, "id"), clock_monotonic_ms(&i->rt->env->clock));
}

/* Otherwise the image of a pod that has run for days would be the first to go after it. */
static void uses_renew(struct cri_images *i, const struct json *list)
{
    for (struct json_iterator at = json_iterate(list); json_next(&at);)
        if (is_needed(i, json_string_at(at.value, "id")))
            cri_images_used(i, json_string_at(at.value, "id").data);
}

static void on_list(struct cri_query *q, int status, const struct err *why)
{
    struct cri_images *i = container_of(q, struct cri_images, question);
    (void)why; /* as above */
    if (status < 0) {
        rest(i);
        return;
    }
    struct json_doc *d = json_doc_new();
    struct json *list = json_copy(d, json_get(q->query.response, "images"));
    const bool same = i->list != NULL && json_equal(i->list, list);
    arrivals_mark(i, list);
    uses_renew(i, list);
    json_doc_free(i->doc);
    i->doc = d;
    i->list = list;
    if (!same)
        i->rt->changed(i->rt->events.arg);
    q->done = on_disk;
    cri_query_start(i->rt, q, &cri_image_disk, json_new_object(d), i->rt->request_ms);
}

static void look(struct timer *t)
{
    struct cri_images *i = container_of(t, struct cri_images, timer);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    i->question.done = on_list;
    cri_query_start(i->rt, &i->question, &cri_image_list, json_new_object(d), i->rt->request_ms);
}

struct json *runtime_cri_images(const struct runtime_cri *rt, struct json_doc *d, size_t max)
{
    static const char *const keys[] = {"repo_digests", "repo_tags"};
    struct json *images = json_new_array(d);
    struct json_iterator at = json_iterate(rt->images->list);
    while (json_next(&at)) {
        struct json *image = json_new_object(d), *names = json_new_array(d);
        for (size_t k = 0; k < ARRAY_LEN(keys); k++) {
            struct json_iterator name = json_iterate(json_get(at.value, keys[k]));
            while (json_next(&name))
                json_append(names, json_copy(d, name.value));
        }
        json_set(d, image, "names", names);
        json_set_int(d, image, "sizeBytes", json_int_at(at.value, "size", 0));
        json_append(images, image);
    }
    return images_largest(d, images, max);
}

const char *runtime_cri_image_directory(const struct runtime_cri *rt) { return rt->images->directory; }

struct cri_images *cri_images_new(struct runtime_cri *rt, unsigned high_percent, unsigned low_percent)
{
    struct cri_images *i = NEW(struct cri_images);
    i->rt = rt;
    i->high_percent = high_percent;
    i->low_percent = low_percent;
    timer_init(&i->timer, look);
    loop_timer_start(&rt->env->loop, &i->timer, 0);
    return i;
}

void cri_images_free(struct cri_images *i)
{
    if (i == NULL)
        return;
    loop_timer_stop(&i->rt->env->loop, &i->timer);
    mem_free(i->directory);
    mem_free(i->removing);
    image_uses_release(&i->used);
    map_release(&i->refused);
    json_doc_free(i->doc);
    mem_free(i);
}
