/* Image garbage collection; see image_collect.h. Each round removes one image. It drops the image from the index and
 * renames its unpacked layers, so that they cannot be used any more. Then a helper deletes the files, and the disk
 * usage is checked again. */
#include "common/base.h"
#include "nodeagent/image/image_collect.h"

#include <stdio.h>

#include "common/map.h"
#include "common/mem.h"
#include "nodeagent/host/host.h"
#include "nodeagent/image/image_access.h"
#include "nodeagent/image/image_layout.h"
#include "nodeagent/image/image_use.h"

#define REMOVED_MAX 512 /* paths per round; the rest waits for the next */
#define REMOVE_TIMEOUT_MS 600000

struct image_collect {
    struct image_collect_options o;
    struct timer timer;
    struct image_uses used;
    struct proc_run run;
    struct arena arena; /* memory for one round */
    const char **argv;
    size_t argc;
    bool running, removing, closed, warned;
    bool low;           /* the disk was full when this run began */
    bool blobs_unswept; /* a pull held some at the last sweep */
    enum image_demand demand;
    void (*done)(void *arg);
    void *done_arg;
};

static void round_begin(struct image_collect *c);

/* --- images and layers in use --- */

static bool image_is_used(const struct image_collect *c, const char *id)
{
    for (size_t i = 0; i < ARRAY_LEN(c->o.users); i++)
        if (c->o.users[i].image != NULL && c->o.users[i].image(c->o.users[i].arg, id))
            return true;
    return false;
}

static bool layer_is_used(const struct image_collect *c, const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(c->o.users); i++)
        if (c->o.users[i].layer != NULL && c->o.users[i].layer(c->o.users[i].arg, name))
            return true;
    return false;
}

void image_collect_used(struct image_collect *c, const char *id)
{
    image_uses_mark(&c->used, slice_str(id), clock_monotonic_ms(&c->o.env->clock));
}

/* Otherwise the image of a pod that has run for days would be the first to go after it. The index also has the images
 * of an earlier agent's pods. */
static void uses_renew(struct image_collect *c)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *index = NULL;
    (void)image_layout_index(c->o.layout, d, &index, NULL); /* round_plan reports that */

    for (struct json_iterator at = json_iterate(json_get(index, "manifests")); json_next(&at);) {
        struct json *manifest = NULL;
        (void)image_layout_blob(c->o.layout, image_layout_digest(at.value), d, &manifest, NULL); /* likewise */
        const char *id = json_string_at(manifest, "config.digest").data;
        if (id != NULL && image_is_used(c, id))
            image_collect_used(c, id);
    }
}

/* --- a round --- */

/* The least recently used image that may be removed; empty: none. */
static struct slice victim(const struct image_collect *c, const struct json *index, struct json_doc *d)
{
    struct slice oldest = {0};
    uint64_t oldest_ms = UINT64_MAX, now = clock_monotonic_ms(&c->o.env->clock);
    const bool is_pressed = c->demand != IMAGE_DEMAND_NONE;
    struct json_iterator at = json_iterate(json_get(index, "manifests"));
    while (json_next(&at)) {
        struct slice digest = json_string(json_get(at.value, "digest"));
        struct json *manifest;
        const char *id = "";
        const int rv = image_layout_blob(c->o.layout, digest, d, &manifest, NULL);
        if (rv < 0 && !image_file_is_lost(rv))
            continue; /* it may be in use */
        if (rv == 0)
            id = json_string_at(manifest, "config.digest").data;
        const uint64_t when = id == NULL ? 0 : image_uses_rank(&c->used, slice_str(id), is_pressed, now);
        if (when >= oldest_ms || (id != NULL && image_is_used(c, id)))
            continue;
        oldest = digest;
        oldest_ms = when;
    }
    return oldest;
}

static void remove_path(struct image_collect *c, const char *path)
{
    if (c->argc < REMOVED_MAX)
        c->argv[c->argc++] = path;
}

/* Renames the layer, so that no container can start to use it. */
static void remove_layer(struct image_collect *c, const char *name)
{
    char *from = arena_printf(&c->arena, "%s/%s", c->o.layers, name),
         *to = arena_printf(&c->arena, "%s" IMAGE_COLLECT_GONE, from);
    if (!layer_is_used(c, name) && host_rename(from, to, NULL) == 0) /* missing if it was never unpacked */
        remove_path(c, to);
}

struct sweep {
    struct image_collect *c;
    const struct map *needed;
    const struct map *only; /* the layers to check; NULL: all */
};

static void sweep_blob(void *arg, const char *name)
{
    struct sweep *s = arg;
    char *digest = arena_printf(&s->c->arena, "sha256:%s", name);
    if (!image_digest_valid(slice_str(digest)) || map_get(s->needed, slice_str(digest)) != NULL)
        return;
    if (s->c->o.users[0].layer(s->c->o.users[0].arg, name)) {
        s->c->blobs_unswept = true;
        return;
    }
    const char *gone = arena_printf(&s->c->arena, "%s/blob-%s" IMAGE_COLLECT_GONE, s->c->o.layers, name);
    const char *blob = arena_printf(&s->c->arena, "%s/blobs/sha256/%s", s->c->o.layout, name);
    remove_path(s->c, host_rename(blob, gone, NULL) == 0 ? gone : blob); /* renamed, so that no pull starts to use it */
    remove_path(s->c, arena_printf(&s->c->arena, "%s/" IMAGE_ACCESS_LAYERS "/%s", s->c->o.root, name));
    remove_layer(s->c, name); /* a failed pull may have unpacked it */
}

static void sweep_layer(void *arg, const char *name)
{
    struct sweep *s = arg;
    const struct slice digest = slice_str(arena_printf(&s->c->arena, "sha256:%.*s", IMAGE_DIGEST_HEX, name));
    const bool is_published = image_digest_valid(digest) && strchr(name, '.') == NULL; /* DIGEST or DIGEST-HASH */
    if (is_published && map_get(s->needed, digest) == NULL && (s->only == NULL || map_get(s->only, digest) != NULL))
        remove_layer(s->c, name);
}

static void sweep_gone(void *arg, const char *name)
{
    struct image_collect *c = arg;
    if (slice_has_suffix(slice_str(name), SLICE(IMAGE_COLLECT_GONE)))
        remove_path(c, arena_printf(&c->arena, "%s/%s", c->o.layers, name));
}

/* Plans to remove an image and the files that only it needs. Without an image, it plans to remove the layers that no
 * pulled image needs. */
static void round_plan(struct image_collect *c, bool removes_image)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *index = NULL;
    SCOPED(map_release) struct map needed = {0};
    const int rv = image_layout_index(c->o.layout, d, &index, NULL);
    struct slice image = removes_image ? victim(c, index, d) : (struct slice){0};
    if ((rv < 0 && !image_file_is_lost(rv)) || !image_layout_needs(c->o.layout, index, image, d, &needed)) {
        log_warn(c->o.env->log, "cannot read the index or a manifest, so no image is removed", "folder=%s",
                 c->o.layout);
        return;
    }

    struct sweep s = {.c = c, .needed = &needed};
    if (image.size > 0) {
        struct json *manifest = NULL;
        struct err err;
        (void)image_layout_blob(c->o.layout, image, d, &manifest, NULL); /* if it is unreadable, the layers stay */
        if (image_layout_drop(c->o.layout, image, &err) < 0) {
            log_warn(c->o.env->log, "cannot remove an image", "why=%s", err.message);
        } else {
            log_info(c->o.env->log, "removed an image to free disk space", "digest=%.*s", SLICE_ARGS(image));
            const struct slice id = json_string_at(manifest, "config.digest");
            if (map_get(&needed, id) == NULL) { /* else another manifest has the same configuration */
                image_access_forget(c->o.root, id);
                image_uses_forget(&c->used, id);
            }
            SCOPED(map_release) struct map own = {0};
            struct json_iterator at = json_iterate(json_get(manifest, "layers"));
            while (json_next(&at))
                (void)map_put(&own, json_string(json_get(at.value, "digest")), c);
            (void)host_list(c->o.layers, sweep_layer, &(struct sweep){c, &needed, &own}, NULL);
        }
    } else {
        (void)host_list(c->o.layers, sweep_layer, &s, NULL);
    }
    c->blobs_unswept = false;
    (void)host_list(arena_printf(&c->arena, "%s/blobs/sha256", c->o.layout), sweep_blob, &s,
                    NULL); /* none before the first pull */
}

static unsigned percent_used(const struct image_collect *c)
{
    struct host_usage usage;
    if (host_usage(c->o.root, &usage, NULL) < 0 || usage.disk_total_bytes == 0)
        return 0;
    return (unsigned)(100 - usage.disk_free_bytes * 100 / usage.disk_total_bytes);
}

static void over(struct image_collect *c)
{
    void (*done)(void *arg) = c->done;
    c->running = false;
    c->demand = IMAGE_DEMAND_NONE;
    c->done = NULL;
    loop_timer_start(&c->o.env->loop, &c->timer, IMAGE_COLLECT_MS);
    if (done != NULL)
        done(c->done_arg);
}

static void round_end(struct image_collect *c)
{
    arena_clear(&c->arena);
    c->arena = (struct arena){0};
    buf_release(&c->run.output);
    buf_release(&c->run.errors);
}

static void collect_free(struct image_collect *c)
{
    image_uses_release(&c->used);
    mem_free(c);
}

static void on_removed(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct image_collect *c = run->data;
    c->removing = false;
    bool failed = status < 0 || exit->code != 0 || exit->signal != 0;
    if (failed && !c->closed)
        log_warn(c->o.env->log, "cannot remove some files of an image", "why=%.*s",
                 (int)MIN(run->errors.size, (size_t)200), run->errors.data == NULL ? "" : run->errors.data);
    round_end(c);
    if (c->closed)
        collect_free(c);
    else if (failed)
        over(c);
    else
        round_begin(c);
}

/* True once for each request. */
static bool sweep_is_wanted(struct image_collect *c)
{
    struct host_stat st;
    const char *path = arena_printf(&c->arena, "%s/" IMAGE_COLLECT_WANTED, c->o.root);
    return c->blobs_unswept || (host_stat(path, &st) == 0 && host_remove_empty(path, NULL) == 0);
}

static void round_begin(struct image_collect *c)
{
    unsigned percent = percent_used(c);
    const bool needs_space = c->demand == IMAGE_DEMAND_ONE || (c->low && percent > c->o.low_percent);
    const bool removes_image = needs_space || c->demand == IMAGE_DEMAND_ALL;
    c->argv = arena_alloc(&c->arena, (REMOVED_MAX + 1) * sizeof *c->argv);
    c->argc = 0;
    remove_path(c, arena_printf(&c->arena, "%s", c->o.self)); /* the helper may outlive the store, which owns it */
    remove_path(c, "remove");
    (void)host_list(c->o.layers, sweep_gone, c, NULL); /* the store has created it */
    if (removes_image || sweep_is_wanted(c))
        round_plan(c, removes_image);
    if (c->demand == IMAGE_DEMAND_ONE)
        c->demand = IMAGE_DEMAND_NONE;
    if (c->argc == 2) {
        if (needs_space && !c->warned)
            log_warn(c->o.env->log, "disk space is low, and all images are in use", "used_percent=%u folder=%s",
                     percent, c->o.root);
        c->warned = needs_space;
        round_end(c);
        over(c);
        return;
    }
    c->argv[c->argc] = NULL;
    c->removing = true;
    c->run = (struct proc_run){.argv = c->argv,
                               .stdout_fd = -1,
                               .stderr_fd = -1,
                               .timeout_ms = REMOVE_TIMEOUT_MS,
                               .done = on_removed,
                               .data = c};
    proc_run(&c->o.env->proc, &c->run);
}

void image_collect_run(struct image_collect *c, void (*done)(void *arg), void *arg)
{
    ASSERT(c->done == NULL);
    loop_timer_stop(&c->o.env->loop, &c->timer);
    c->done = done;
    c->done_arg = arg;
    uses_renew(c);
    c->low = c->o.high_percent < 100 && percent_used(c) >= c->o.high_percent;
    if (c->running) /* another round follows */
        return;
    c->running = true;
    round_begin(c);
}

void image_collect_force(struct image_collect *c, enum image_demand demand)
{
    c->demand = MAX(c->demand, demand);
    if (!c->running)
        image_collect_run(c, NULL, NULL);
}

bool image_collect_is_running(const struct image_collect *c) { return c->running; }

void image_collect_pull_ended(struct image_collect *c)
{
    if (c != NULL && c->blobs_unswept && !c->running)
        image_collect_run(c, NULL, NULL);
}

/* A run in progress finds it in its next round. */
void image_collect_discarded(struct image_collect *c)
{
    if (!c->running)
        loop_timer_start(&c->o.env->loop, &c->timer, 0);
}

static void on_timer(struct timer *t) { image_collect_run(container_of(t, struct image_collect, timer), NULL, NULL); }

struct image_collect *image_collect_new(const struct image_collect_options *o)
{
    struct image_collect *c = NEW(struct image_collect);
    c->o = *o;
    timer_init(&c->timer, on_timer);
    loop_timer_start(&o->env->loop, &c->timer, IMAGE_COLLECT_MS);
    return c;
}

void image_collect_free(struct image_collect *c)
{
    if (c == NULL)
        return;
    loop_timer_stop(&c->o.env->loop, &c->timer);
    c->closed = true;
    if (!c->removing)
        collect_free(c);
}
