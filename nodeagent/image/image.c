/* See image.h. Each request has a job:
 *
 *            present                                            another job unpacks that layer
 *   begin ──────────────▶ UNPACKING, layer by layer ──▶ over     ◀──▶ LAYER_WAIT
 *     └─(absent)─▶ PULL_WAIT ─▶ PULLING ──▶ begin
 *
 * A job that waits for an image that is being pulled shares the result, an error too, if it has the same credentials.
 * With others it pulls by itself afterwards: the registry decides for each pod whether it may have the image.
 *
 * A pull downloads into a layout of its own, from which each complete blob moves to the store. That layout gets links
 * to the layers that the pull may reuse (image_access.h).
 *
 * A job also unpacks layers ahead of that order: while it pulls, each as soon as it is verified and stored.
 * This is only an attempt. A layer that inherits from those below it, or that fails, is unpacked in its turn. */
#include "common/base.h"
#include "nodeagent/image/image.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/fair_share.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/crypto/tls.h"
#include "common/transition.h"
#include "nodeagent/host/host.h"
#include "nodeagent/image/image_access.h"
#include "nodeagent/image/image_layout.h"
#include "nodeagent/image/image_pull.h"
#include "nodeagent/image/image_sync.h"
#include "nodeagent/image/image_use.h"

#define FRESH ".new" /* behind the name of a layer: it is being unpacked */
#define CHAIN_HEX 32
#define DESCRIBED_MAX ((size_t)256) /* images among which the largest are sought; each is a read of a file */

struct image_store {
    struct env *env;
    char *root, *own, *imported, *preloaded, *layers, *self;
    char architecture[32];
    bool insecure_registry;
    const char *registries_conf;
    char *puller; /* a path of IMAGE_PULL_PROGRAM */
    int puller_fd;
    unsigned pull_stall_ms;
    struct credential_providers *providers;
    struct fair_pool pulls; /* by namespace */
    struct list jobs;
    struct list unpacks; /* of all jobs */
    uint64_t discard_count;        /* for discard_path */
    uint64_t pull_count;           /* names their folders */
    struct image_collect *collect; /* NULL: nobody asked for it */
    struct image_sync *sync;
};

enum job_state { JOB_PULL_WAIT, JOB_PULLING, JOB_LAYER_WAIT, JOB_UNPACKING, JOB_OVER };

struct layer {
    char digest[IMAGE_DIGEST_HEX + 1];
    const char *directory; /* its name, once it is unpacked */
};

struct job {
    struct image_store *store;
    struct image_request *request;
    struct list link;
    enum job_state state;
    struct image_ref ref;
    struct arena arena; /* of its texts */
    struct map ahead;   /* digests of the layers that it has unpacked ahead, tried to, or found unpacked */
    struct image_pull *pull;
    struct fair_claim share; /* while it pulls */
    struct map blobs;        /* digests of those that its pull has downloaded or may reuse */
    const char *layout;             /* where the image was found */
    char source[IMAGE_DIGEST_SIZE]; /* its digest in the registry, if it was pulled; else "" */
    struct layer *layers;           /* bottom first */
    size_t layer_count, layer_next;
    size_t repairs; /* pulls that it has begun because a blob was damaged */
    bool canceled;
    struct deferred deferred;
    struct err err;
    int status;
};

/* A running `nodeagent unpack`, in the arena of its job. */
struct unpack {
    struct list link;
    struct job *job;
    const char *layout, *layer;
    bool is_ahead;
    struct proc_run run;
    const char *argv[8];
};

static void begin(struct job *j);
static void pulls_start(struct image_store *s);

static void on_over(struct deferred *d)
{
    struct job *j = container_of(d, struct job, deferred);
    struct image_request *r = j->request;
    struct err err = j->err;
    int status = j->status;
    if (status == 0 && j->store->collect != NULL)
        image_collect_used(j->store->collect, r->id);
    list_remove(&j->link);
    map_release(&j->ahead);
    map_release(&j->blobs);
    arena_clear(&j->arena);
    mem_free(j);
    r->done(r, status, status == 0 ? NULL : &err);
}

static void finish(struct job *j, int status)
{
    j->state = JOB_OVER;
    j->status = status;
    bool is_unpacking = false; /* the job ends after its last helper */
    LIST_FOR_EACH(at, &j->store->unpacks)
    {
        struct unpack *u = container_of(at, struct unpack, link);
        if (u->job != j)
            continue;
        is_unpacking = true;
        proc_run_kill(&j->store->env->proc, &u->run);
    }
    if (!is_unpacking)
        loop_defer(&j->store->env->loop, &j->deferred);
}

/* --- find --- */

static int manifest_take(struct job *j, const struct json *manifest, struct err *reterr)
{
    const struct json *layers = json_get(manifest, "layers");
    j->layers = arena_alloc(&j->arena, MIN(json_size(layers), (size_t)IMAGE_LAYERS_MAX) * sizeof *j->layers);
    j->layer_count = j->layer_next = 0;
    struct json_iterator at = json_iterate(layers);
    while (json_next(&at)) {
        struct slice digest = json_string(json_get(at.value, "digest"));
        if (!image_digest_valid(digest) || j->layer_count == IMAGE_LAYERS_MAX)
            return err_set(reterr, ERR_CORRUPT, "image %s: at most %d layers are supported, each with a sha256 digest",
                           j->ref.name, IMAGE_LAYERS_MAX);
        memcpy(j->layers[j->layer_count++].digest, digest.data + 7, IMAGE_DIGEST_HEX);
    }
    return j->layer_count > 0 ? 0 : err_set(reterr, ERR_CORRUPT, "image %s has no layers", j->ref.name);
}

/* Whether the link in place of a blob points to a layer that is gone. Then only a pull restores the image. */
static bool has_lost_layer(const struct job *j)
{
    bool is_lost = false;
    for (size_t i = 0; i < j->layer_count && !is_lost; i++) {
        struct host_stat st;
        struct buf target = {0};
        char *blob = mem_printf("%s/blobs/sha256/%s", j->layout, j->layers[i].digest);
        is_lost = host_stat(blob, &st) == ERR_NOT_FOUND && host_read_link(blob, &target) == 0;
        buf_release(&target);
        mem_free(blob);
    }
    return is_lost;
}

static int take(struct job *j, const struct json *entry, struct json_doc *d)
{
    struct image_request *r = j->request;
    struct json *manifest, *config;
    int rv = image_layout_manifest(j->layout, image_layout_digest(entry), j->store->architecture, d, &manifest, &j->err);
    if (rv == 0)
        rv = manifest_take(j, manifest, &j->err);
    struct slice id = rv == 0 ? json_string_at(manifest, "config.digest") : (struct slice){0};
    if (rv == 0)
        rv = image_layout_blob(j->layout, id, d, &config, &j->err);
    if (image_file_is_lost(rv) && j->layout == j->store->own && !r->pulled) {
        log_warn(j->store->env->log, "ignoring a damaged image", "image=%s why=\"%s\"", j->ref.name, j->err.message);
        return ERR_NOT_FOUND; /* a pull restores it */
    }
    if (rv < 0)
        return rv == ERR_NOT_FOUND ? ERR_CORRUPT : rv;
    if (j->layout == j->store->own && has_lost_layer(j))
        return ERR_NOT_FOUND;
    r->doc = d;
    r->config = config;
    (void)snprintf(r->id, sizeof r->id, "%.*s", SLICE_ARGS(id));
    const struct slice source = image_layout_source(entry);
    if (j->layout == j->store->own && source.size > 0)
        (void)snprintf(j->source, sizeof j->source, "%.*s", SLICE_ARGS(source));
    const char *digest = j->ref.digest[0] != '\0' ? j->ref.digest : j->source;
    if (digest[0] != '\0')
        (void)snprintf(r->digest_ref, sizeof r->digest_ref, "%s@%s", j->ref.repository, digest);
    return 0;
}

/* 0 and the request filled in, ERR_NOT_FOUND, or what is wrong with the image. The latest pull or import wins. */
static int find(struct job *j)
{
    const char *layouts[] = {j->store->own, j->store->imported, j->store->preloaded};
    const struct json *found = NULL;
    struct json_doc *d = json_doc_new();
    struct image_request *r = j->request;
    json_doc_free(r->doc);
    r->doc = NULL;
    r->config = NULL;
    r->digest_ref[0] = j->source[0] = '\0';
    for (size_t i = 0; i < (r->pull == POD_PULL_ALWAYS ? 1 : ARRAY_LEN(layouts)); i++) {
        const struct json *entry = image_layout_find(layouts[i], &j->ref, d);
        if (entry != NULL && (found == NULL || image_layout_added_ms(entry) > image_layout_added_ms(found))) {
            found = entry;
            j->layout = layouts[i];
        }
    }
    struct json_doc *kept = json_doc_new(); /* without the indexes */
    const int rv = found == NULL ? ERR_NOT_FOUND : take(j, found, kept);
    if (rv < 0)
        json_doc_free(kept);
    json_doc_free(d);
    return rv;
}

/* --- unpack --- */

static void unpack_next(struct job *j);
static void unpack_later_layers(struct job *j);

static bool is_being_unpacked(const struct image_store *s, const char *layer)
{
    LIST_FOR_EACH(at, (struct list *)&s->unpacks)
    if (strcmp(container_of(at, struct unpack, link)->layer, layer) == 0)
        return true;
    return false;
}

static void layer_waits_check(struct image_store *s)
{
    LIST_FOR_EACH(at, &s->jobs)
    {
        struct job *j = container_of(at, struct job, link);
        if (j->state == JOB_LAYER_WAIT)
            unpack_next(j);
        else if (j->state == JOB_UNPACKING)
            unpack_later_layers(j);
    }
}

/* Each is new, because an earlier one may still wait for the collector. */
static char *discard_path(struct image_store *s, const char *name)
{
    return mem_printf("%s/%s-%lld-%llu" IMAGE_COLLECT_GONE, s->layers, name, (long long)clock_wall_ms(&s->env->clock),
                      (unsigned long long)s->discard_count++);
}

/* Removing a large download would block the event loop, so the collector's helper does it. */
static void download_discard(struct image_store *s, const char *path)
{
    char *gone = discard_path(s, "download");
    if (s->collect != NULL && host_rename(path, gone, NULL) == 0)
        image_collect_discarded(s->collect);
    else
        (void)host_remove_tree(path, NULL); /* a later sweep, or the next agent, removes what is left */
    mem_free(gone);
}

/* Replaces a pulled blob by a link to its unpacked layer. A pull downloads no blob whose path exists, and this one exists
 * as long as the layer does. */
static void blob_release(struct image_store *s, const char *layer)
{
    struct host_stat st;
    char *blob = mem_printf("%s/blobs/sha256/%s", s->own, layer), *target = mem_printf("../../../layers/%s", layer);
    if (host_stat(blob, &st) == 0 && !st.is_folder) {
        download_discard(s, blob);
        (void)host_symlink(target, blob, NULL); /* without it, the next image with this layer downloads it again */
    }
    mem_free(blob);
    mem_free(target);
}

/* The next request pulls the image again. An intact blob is left to the collector, because other images may need it. */
static void image_forget(struct job *j, const char *layer, bool is_damaged)
{
    struct json_doc *d = json_doc_new();
    char *blob = mem_printf("%s/blobs/sha256/%s", j->layout, layer);
    struct slice digest = image_layout_digest(image_layout_find(j->layout, &j->ref, d));
    if (digest.size > 0)
        (void)image_layout_drop(j->layout, digest, NULL); /* then it fails again, and says so */
    if (is_damaged)
        download_discard(j->store, blob);
    mem_free(blob);
    json_doc_free(d);
}

/* What was not unpacked to its end is removed soon. */
static int layer_discard(struct image_store *s, const char *layer)
{
    char *fresh = mem_printf("%s/%s" FRESH, s->layers, layer);
    char *gone = discard_path(s, layer);
    int rv = host_rename(fresh, gone, NULL);
    mem_free(fresh);
    mem_free(gone);
    return rv;
}

static bool is_full(const struct buf *errors)
{
    return errors->size > 0 && strstr(errors->data, "No space left on device") != NULL;
}

/* The name of the next layer's directory if it inherits from the layers below. */
static const char *chained_name(struct job *j)
{
    struct buf chain = {0};
    char hex[TLS_SHA256_TEXT];
    for (size_t i = 0; i <= j->layer_next; i++)
        buf_append_str(&chain, j->layers[i].digest);
    tls_sha256_text(buf_slice(&chain), hex);
    buf_release(&chain);
    return arena_printf(&j->arena, "%s-%.*s", j->layers[j->layer_next].digest, CHAIN_HEX, hex);
}

/* The layers that are unpacked so far, topmost first. Overlayfs refuses a directory that is named twice; the upper
 * occurrence covers all that the lower one has. */
static void layers_print(const struct job *j, struct buf *out)
{
    for (size_t i = j->layer_next; i > 0; i--) {
        bool is_repeated = false;
        for (size_t above = i; above < j->layer_next; above++)
            is_repeated |= strcmp(j->layers[above].directory, j->layers[i - 1].directory) == 0;
        if (!is_repeated)
            buf_printf(out, "%s%s", out->size == 0 ? "" : ":", j->layers[i - 1].directory);
    }
}

/* Who fails for want of room tries again: then there may be more. */
static void make_room_for(struct job *j, int status)
{
    if (status < 0 && strcasestr(j->err.message, "no space left on device") != NULL)
        image_store_make_room(j->store, IMAGE_DEMAND_ONE);
}

static int unpack_result(const struct unpack *u, int status, const struct proc_exit *exit, struct err *reterr)
{
    const struct buf *errors = &u->run.errors;
    const char *image = u->job->ref.name;
    if (status < 0) {
        *reterr = u->run.err;
        return status;
    }
    if (is_full(errors))
        return err_set(reterr, ERR_NO_SPACE, "failed to pull image \"%s\": unpack layer %.12s: no space left on device",
                       image, u->layer);
    if (exit->code != 0 || exit->signal != 0)
        return err_set(reterr, ERR_CORRUPT, "failed to pull image \"%s\": unpack layer %.12s: %.*s", image, u->layer,
                       (int)MIN(errors->size, (size_t)200), errors->data == NULL ? "" : errors->data);
    return 0;
}

/* A layer that inherits keeps its blob, because it is unpacked again on other layers. */
static int layer_publish(const struct unpack *u, struct err *reterr)
{
    struct image_store *s = u->job->store;
    const bool inherits = slice_has_prefix(buf_slice(&u->run.output), SLICE(HOST_UNPACK_INHERITS));
    char *fresh = mem_printf("%s/%s" FRESH, s->layers, u->layer);
    char *final = mem_printf("%s/%s", s->layers, inherits ? chained_name(u->job) : u->layer);
    const int rv = host_rename(fresh, final, reterr);
    if (rv == 0)
        image_sync_soon(s->sync);
    if (rv == 0 && !inherits && u->layout == s->own)
        blob_release(s, u->layer);
    mem_free(fresh);
    mem_free(final);
    return rv;
}

static void pull_again(struct job *j, const char *layer)
{
    log_warn(j->store->env->log, "discarded a damaged blob", "image=%s layer=%s", j->ref.name, layer);
    j->repairs++;
    j->request->pulled = false;
    begin(j);
    pulls_start(j->store);
}

static void on_unpacked(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct unpack *u = container_of(run, struct unpack, run);
    struct job *j = u->job;
    struct image_store *s = j->store;
    struct err err;
    list_remove(&u->link);
    const bool is_damaged = u->layout == s->own && slice_has_prefix(buf_slice(&run->output), SLICE(HOST_UNPACK_DAMAGED));
    int rv = unpack_result(u, status, exit, &err);
    if (rv == 0)
        rv = layer_publish(u, &err);
    else if (!u->is_ahead && u->layout == s->own)
        image_forget(j, u->layer, is_damaged);
    if (rv < 0 && layer_discard(s, u->layer) == 0 && s->collect != NULL) /* mostly it has removed itself */
        image_collect_discarded(s->collect);
    buf_release(&run->output);
    buf_release(&run->errors);
    if (j->state == JOB_OVER) {
        finish(j, j->status);
    } else if (!u->is_ahead && is_damaged && !j->canceled && j->repairs < j->layer_count) {
        pull_again(j, u->layer);
    } else if (!u->is_ahead && rv < 0) {
        j->err = err;
        finish(j, rv);
        make_room_for(j, rv);
    } else if (!u->is_ahead) {
        unpack_next(j);
    }
    layer_waits_check(s);
}

static void unpack_start(struct job *j, const char *layout, const char *layer, bool is_ahead)
{
    struct image_store *s = j->store;
    struct unpack *u = arena_alloc(&j->arena, sizeof *u);
    struct buf lower = {0};
    if (!is_ahead)
        layers_print(j, &lower);
    *u = (struct unpack){
        .job = j,
        .layout = layout,
        .layer = arena_printf(&j->arena, "%s", layer),
        .is_ahead = is_ahead,
        .run = {.argv = u->argv, .stdout_fd = -1, .stderr_fd = -1, .timeout_ms = IMAGE_UNPACK_TIMEOUT_MS, .done = on_unpacked},
        .argv = {s->self, "unpack", arena_printf(&j->arena, "%s/blobs/sha256/%s", layout, layer),
                 arena_printf(&j->arena, "%s/%s" FRESH, s->layers, layer), is_ahead ? HOST_UNPACK_ALONE : s->layers,
                 is_ahead ? NULL : arena_strdup(&j->arena, buf_slice(&lower))}};
    buf_release(&lower);
    list_push_back(&s->unpacks, &u->link);
    proc_run(&s->env->proc, &u->run);
}

static bool is_unpacked(const struct image_store *s, const char *name)
{
    struct host_stat st;
    char *path = mem_printf("%s/%s", s->layers, name);
    const bool there = host_stat(path, &st) == 0;
    mem_free(path);
    return there;
}

static bool may_unpack_ahead(const struct image_store *s)
{
    size_t count = 0;
    LIST_FOR_EACH(at, (struct list *)&s->unpacks)
    count++;
    return count < IMAGE_UNPACKS_MAX;
}

/* At most once for each job and layer. Does nothing while the blob is missing or too many layers are being unpacked. */
static void unpack_ahead(struct job *j, const char *layout, const char *layer)
{
    struct image_store *s = j->store;
    struct host_stat st;
    if (map_get(&j->ahead, slice_str(layer)) != NULL || is_being_unpacked(s, layer))
        return;
    if (!is_unpacked(s, layer)) {
        char *blob = mem_printf("%s/blobs/sha256/%s", layout, layer);
        const bool may_start = may_unpack_ahead(s) && host_stat(blob, &st) == 0;
        mem_free(blob);
        if (!may_start)
            return;
        unpack_start(j, layout, layer, true);
    }
    (void)map_put(&j->ahead, slice_str(layer), j);
}

static void unpack_later_layers(struct job *j)
{
    for (size_t i = j->layer_next + 1; i < j->layer_count && may_unpack_ahead(j->store); i++)
        unpack_ahead(j, j->layout, j->layers[i].digest);
}

static void unpack_next(struct job *j)
{
    struct image_store *s = j->store;
    TRANSITION(j->state, FROM(JOB_PULL_WAIT, JOB_PULLING, JOB_LAYER_WAIT, JOB_UNPACKING), JOB_LAYER_WAIT);
    for (; j->layer_next < j->layer_count; j->layer_next++) {
        struct layer *layer = &j->layers[j->layer_next];
        layer->directory = layer->digest;
        if (is_unpacked(s, layer->directory))
            continue;
        layer->directory = chained_name(j);
        if (is_unpacked(s, layer->directory))
            continue;
        if (!is_being_unpacked(s, layer->digest)) {
            j->state = JOB_UNPACKING;
            unpack_start(j, j->layout, layer->digest, false);
        }
        unpack_later_layers(j);
        return;
    }
    for (size_t i = 0; i < j->layer_count && j->request->pulled; i++) /* downloaded although it was unpacked */
        if (j->layers[i].directory == j->layers[i].digest)
            blob_release(s, j->layers[i].digest);
    layers_print(j, &j->request->layers);
    finish(j, 0);
}

/* --- pull --- */

/* Puts a link to the store's blob into the pull's layout. */
static void blob_link(struct job *j, const char *hex)
{
    const char *path = arena_printf(&j->arena, "%s/blobs/sha256/%s", j->pull->layout, hex);
    (void)host_symlink(arena_printf(&j->arena, "../../../../blobs/sha256/%s", hex), path, NULL); /* else it is downloaded */
    (void)map_put(&j->blobs, slice_str(hex), j);
}

static void on_layer_needed(struct image_pull *p, const char *layer)
{
    struct job *j = p->data;
    if (image_access_allows_layer(j->store->root, layer, &j->ref, p->proofs))
        blob_link(j, layer); /* if the blob is gone, the download replaces the link */
}

/* A manifest or configuration replaces the store's copy, which may be damaged. */
static int blob_move(struct image_store *s, const char *from, const char *hex)
{
    struct host_stat st;
    char *directory = mem_printf("%s/blobs/sha256", s->own), *to = mem_printf("%s/%s", directory, hex);
    int rv = host_mkdirs(directory, 0755, NULL);
    if (host_stat(to, &st) == 0 && (st.is_folder || st.size_bytes > IMAGE_JSON_BYTES_MAX))
        download_discard(s, from);
    else if (rv == 0)
        rv = host_rename(from, to, NULL);
    mem_free(directory);
    mem_free(to);
    return rv;
}

/* Moves a blob to the store if the pull has downloaded it. access_record reports one that is missing in the end. */
static void blob_take(void *job, const char *hex)
{
    struct job *j = job;
    struct host_stat st;
    struct buf target = {0};
    char *path = mem_printf("%s/blobs/sha256/%s", j->pull->layout, hex);
    if (host_read_link(path, &target) != 0 && host_stat(path, &st) == 0 && blob_move(j->store, path, hex) == 0) {
        image_access_record_layer(j->store->root, hex, &j->ref, j->pull->proofs);
        blob_link(j, hex);
    }
    buf_release(&target);
    mem_free(path);
}

/* If a download did not reach the store, the image must not get another's layer with that digest. */
static int layers_check(struct job *j, const struct json *manifest)
{
    int rv = manifest_take(j, manifest, &j->err);
    for (size_t i = 0; rv == 0 && i < j->layer_count; i++)
        if (map_get(&j->blobs, slice_str(j->layers[i].digest)) == NULL)
            rv = err_set(&j->err, ERR_UNAVAILABLE, "failed to pull image \"%s\": layer %.12s was not downloaded from its registry",
                         j->ref.name, j->layers[i].digest);
    return rv;
}

/* This comes before the image is added to the layout, so that it is never there without its record. */
static int access_record(struct job *j, const struct json *entry, struct json_doc *d)
{
    struct image_store *s = j->store;
    struct json *manifest = NULL;
    int rv = image_layout_manifest(s->own, image_layout_digest(entry), s->architecture, d, &manifest, &j->err);
    if (rv == 0 && !j->pull->unchanged)
        rv = layers_check(j, manifest);
    if (rv < 0)
        return rv == ERR_NOT_FOUND ? ERR_CORRUPT : rv;
    return image_access_record(s->root, json_string_at(manifest, "config.digest"), &j->ref, j->pull->proofs, &j->err);
}

/* An unchanged image is added again only to win over one that was imported meanwhile. */
static int pull_store(struct job *j)
{
    struct image_store *s = j->store;
    const struct image_pull *p = j->pull;
    struct json_doc *d = json_doc_new();
    struct image_layout_addition a = {.name = j->ref.digest[0] == '\0' ? j->ref.name : j->ref.canonical,
                                      .source = p->digest,
                                      .durability = FILE_WRITE_SOON,
                                      .now_ms = image_layout_later_ms(s->imported, &j->ref, clock_wall_ms(&s->env->clock))};
    a.entry = p->unchanged ? image_layout_find(s->own, &j->ref, d) : p->entry;
    int rv = access_record(j, a.entry, d);
    if (rv == 0 && (!p->unchanged || image_layout_find(s->imported, &j->ref, d) != NULL))
        rv = image_layout_add(s->own, &a, &j->err);
    json_doc_free(d);
    return rv;
}

/* The image that `j` waited for has come, or not. */
static void pull_over(struct job *j, int status)
{
    j->request->pulled = status == 0;
    if (status < 0)
        finish(j, status);
    else
        begin(j);
}

static void on_pulled(struct image_pull *p, int status)
{
    struct job *j = p->data;
    struct image_store *s = j->store;
    j->err = p->err;
    fair_leave(&j->share);
    (void)host_list(arena_printf(&j->arena, "%s/blobs/sha256", p->layout), blob_take, j, NULL); /* a pull may fail before it exists */
    const int rv = status < 0 ? status : pull_store(j);
    if (status < 0 || p->abandoned_fetches > 0) /* it may have parts of layers */
        download_discard(s, p->layout);
    else
        (void)host_remove_tree(p->layout, NULL); /* otherwise the agent's next start removes it */
    make_room_for(j, rv);
    LIST_FOR_EACH(at, &s->jobs)
    {
        struct job *other = container_of(at, struct job, link);
        if (j->canceled || other->state != JOB_PULL_WAIT || strcmp(other->ref.canonical, j->ref.canonical) != 0 ||
            !slice_equal(other->request->credentials, j->request->credentials))
            continue; /* the next in the row pulls */
        other->err = j->err;
        pull_over(other, rv);
    }
    pull_over(j, rv);
    image_collect_pull_ended(s->collect);
    pulls_start(s);
}

static void on_pull_layer(struct image_pull *p, const char *layer)
{
    struct job *j = p->data;
    if (map_get(&j->ahead, slice_str(layer)) == NULL)
        blob_take(j, layer);
    if (map_get(&j->blobs, slice_str(layer)) != NULL)
        unpack_ahead(j, j->store->own, layer);
}

static void pull_start(struct job *j)
{
    struct image_store *s = j->store;
    (void)find(j); /* what is there by now need not be downloaded; what is damaged is replaced */
    j->pull = arena_alloc(&j->arena, sizeof *j->pull);
    *j->pull = (struct image_pull){.env = s->env,
                                   .program = s->puller,
                                   .architecture = s->architecture,
                                   .layout = arena_printf(&j->arena, "%s/pulls/%llu", s->own, (unsigned long long)s->pull_count++),
                                   .insecure = s->insecure_registry,
                                   .registries_conf = s->registries_conf,
                                   .stall_ms = s->pull_stall_ms,
                                   .ref = &j->ref,
                                   .credentials = j->request->credentials,
                                   .providers = s->providers,
                                   .known_digest = j->source,
                                   .on_needed = on_layer_needed,
                                   .on_layer = on_pull_layer,
                                   .done = on_pulled,
                                   .data = j};
    TRANSITION(j->state, FROM(JOB_PULL_WAIT), JOB_PULLING);
    image_pull_start(j->pull);
}

/* Has this image, or its registry, as many pulls as it may have? */
static bool must_wait(const struct job *j)
{
    size_t same_registry = 0;
    bool has_one = false; /* its namespace, of those */
    LIST_FOR_EACH(at, (struct list *)&j->store->jobs)
    {
        const struct job *other = container_of(at, struct job, link);
        if (other->state != JOB_PULLING)
            continue;
        if (strcmp(other->ref.canonical, j->ref.canonical) == 0)
            return true;
        if (strcmp(other->ref.registry, j->ref.registry) != 0)
            continue;
        same_registry++;
        has_one |= slice_equal(other->request->namespace, j->request->namespace);
    }
    return same_registry >= IMAGE_PULLS_OF_REGISTRY_MAX + (has_one ? 0U : 1U);
}

static void pulls_start(struct image_store *s)
{
    LIST_FOR_EACH(at, &s->jobs)
    {
        struct job *j = container_of(at, struct job, link);
        if (j->state == JOB_PULL_WAIT && !must_wait(j) && fair_take(&s->pulls, j->request->namespace, FAIR_HALF, &j->share))
            pull_start(j);
    }
}

/* --- requests --- */

static void begin(struct job *j)
{
    struct image_request *r = j->request;
    int rv = r->pull == POD_PULL_ALWAYS && !r->pulled ? ERR_NOT_FOUND : find(j);
    if (rv == 0 && r->checks_access && !r->pulled && j->layout == j->store->own &&
        !image_access_allows(j->store->root, slice_str(r->id), &j->ref, r->credentials))
        rv = ERR_NOT_FOUND;
    if (rv == 0)
        unpack_next(j);
    else if (rv != ERR_NOT_FOUND)
        finish(j, rv);
    else if (r->pull == POD_PULL_NEVER)
        finish(j, err_set(&j->err, ERR_NOT_FOUND, "Container image \"%s\" is not present with pull policy of Never",
                          r->image));
    else if (r->pulled)
        finish(j, err_set(&j->err, ERR_CORRUPT, "image %s is not in the store after its pull", j->ref.name));
    else
        j->state = JOB_PULL_WAIT;
}

void image_ensure(struct image_store *s, struct image_request *r)
{
    struct job *j = NEW(struct job);
    j->store = s;
    j->request = r;
    r->pulled = r->needs_pull = false;
    r->layers = (struct buf){0};
    r->doc = NULL;
    r->config = NULL;
    deferred_init(&j->deferred, on_over);
    list_push_back(&s->jobs, &j->link);
    int rv = image_ref_parse(r->image, &j->ref, &j->err);
    if (rv < 0) {
        finish(j, rv);
        return;
    }
    begin(j);
    r->needs_pull = j->state == JOB_PULL_WAIT;
    pulls_start(s);
}

void image_cancel(struct image_store *s, struct image_request *r)
{
    LIST_FOR_EACH (at, &s->jobs) {
        struct job *j = container_of(at, struct job, link);
        if (j->request != r)
            continue;
        j->canceled = true;
        if (j->state == JOB_PULL_WAIT || j->state == JOB_LAYER_WAIT)
            finish(j, err_set(&j->err, ERR_CANCELED, "canceled"));
        else if (j->state == JOB_PULLING)
            image_pull_cancel(j->pull);
    }
}

/* --- making room --- */

static bool job_has_image(void *arg, const char *id)
{
    struct image_store *s = arg;
    LIST_FOR_EACH(at, &s->jobs)
    {
        const struct job *j = container_of(at, struct job, link);
        if (j->layer_count > 0 && strcmp(j->request->id, id) == 0)
            return true;
    }
    return false;
}

static bool job_has_layer(void *arg, const char *name)
{
    struct image_store *s = arg;
    LIST_FOR_EACH(at, &s->jobs)
    {
        const struct job *j = container_of(at, struct job, link);
        if (j->state == JOB_OVER && j->status < 0)
            continue;
        if (map_get(&j->ahead, slice_str(name)) != NULL || map_get(&j->blobs, slice_str(name)) != NULL)
            return true;
        for (size_t i = 0; i < j->layer_count; i++)
            if (strncmp(j->layers[i].digest, name, IMAGE_DIGEST_HEX) == 0)
                return true;
    }
    return false;
}

void image_store_collect(struct image_store *s, const struct image_users *users, unsigned high_percent,
                         unsigned low_percent)
{
    struct image_collect_options o = {.env = s->env,
                                      .root = s->root,
                                      .layout = s->own,
                                      .layers = s->layers,
                                      .self = s->self,
                                      .users = {{job_has_image, job_has_layer, s}, *users},
                                      .high_percent = high_percent,
                                      .low_percent = low_percent};
    ASSERT(s->collect == NULL);
    s->collect = image_collect_new(&o);
}

void image_store_make_room(struct image_store *s, enum image_demand demand)
{
    if (s->collect != NULL)
        image_collect_force(s->collect, demand);
}

bool image_store_is_collecting(const struct image_store *s) { return image_collect_is_running(s->collect); }

void image_store_collect_now(struct image_store *s, void (*done)(void *arg), void *arg)
{
    image_collect_run(s->collect, done, arg);
}

const char *image_store_layers(const struct image_store *s) { return s->layers; }

static struct json *image_describe(const struct image_store *s, const char *layout, const struct json *entry, struct json_doc *d)
{
    struct json_doc *scratch = json_doc_new();
    struct json *image = json_new_object(d), *names = json_new_array(d), *manifest = NULL;
    const struct slice name = image_layout_name(entry), source = image_layout_source(entry);
    struct image_ref ref;
    if (layout == s->own && source.size > 0 && image_ref_parse(name.data, &ref, NULL) == 0 && ref.digest[0] == '\0') {
        char *by_digest = mem_printf("%s@%.*s", ref.repository, SLICE_ARGS(source));
        json_append(names, json_new_str(d, by_digest));
        mem_free(by_digest);
    }
    json_append(names, json_new_string(d, name));
    (void)image_layout_manifest(layout, image_layout_digest(entry), s->architecture, scratch, &manifest, NULL); /* size 0 */
    json_set(d, image, "names", names);
    json_set_int(d, image, "sizeBytes", image_manifest_size(manifest));
    json_doc_free(scratch);
    return image;
}

struct json *image_store_list(struct image_store *s, struct json_doc *d, size_t max)
{
    const char *layouts[] = {s->own, s->imported, s->preloaded};
    struct json *images = json_new_array(d), *index;
    for (size_t i = 0; i < ARRAY_LEN(layouts); i++) {
        if (layouts[i] == NULL || image_layout_index(layouts[i], d, &index, NULL) < 0)
            continue; /* as in image_layout_find */
        struct json_iterator at = json_iterate(json_get(index, "manifests"));
        while (json_next(&at) && json_size(images) < MAX(max, DESCRIBED_MAX))
            if (image_layout_name(at.value).size > 0)
                json_append(images, image_describe(s, layouts[i], at.value, d));
    }
    return images_largest(d, images, max);
}

/* The next request for a discarded layer unpacks or pulls it again. */
static void layer_check_synced(struct image_store *s, const char *layer)
{
    char *path = mem_printf("%s/%s", s->layers, layer);
    const enum host_layer_state state = host_layer_state(path);
    if (state == HOST_LAYER_UNSYNCED)
        image_sync_soon(s->sync);
    if (state == HOST_LAYER_UNRELIABLE) {
        log_warn(s->env->log, "discarding a layer that was not synced before the host restarted", "layer=%s", layer);
        char *gone = mem_printf("%s" IMAGE_COLLECT_GONE, path);
        if (host_rename(path, gone, NULL) != 0) /* otherwise the collector removes it */
            (void)host_remove_tree(path, NULL);
        mem_free(gone);
    }
    mem_free(path);
}

static void on_layer_left(void *arg, const char *name)
{
    const size_t size = strlen(name);
    if (strchr(name, '.') == NULL)
        layer_check_synced(arg, name);
    char *layer = mem_strdup(name);
    if (size > strlen(FRESH) && strcmp(name + size - strlen(FRESH), FRESH) == 0) {
        layer[size - strlen(FRESH)] = '\0';
        (void)layer_discard(arg, layer);
    }
    mem_free(layer);
}

static void index_check(const struct image_store *s, const char *layout, const char *remedy)
{
    struct json_doc *d = json_doc_new();
    struct json *index;
    struct err why;
    if (image_layout_index(layout, d, &index, &why) == ERR_CORRUPT)
        log_warn(s->env->log, "ignoring a damaged image index", "why=\"%s\" remedy=\"%s\"", why.message, remedy);
    json_doc_free(d);
}

int image_store_new(struct env *env, const struct image_store_options *o, struct image_store **ret, struct err *reterr)
{
    struct image_store *s = NEW(struct image_store);
    s->env = env;
    s->root = mem_strdup(o->root);
    s->own = mem_printf("%s/images", o->root);
    s->imported = mem_printf("%s/" IMAGE_IMPORTED, o->root);
    s->layers = mem_printf("%s/layers", o->root);
    s->preloaded = mem_strdup(o->preloaded);
    s->self = mem_strdup(o->self);
    SCOPED_TEXT char *beside = mem_printf("%.*s" IMAGE_PULL_PROGRAM, (int)(basename(o->self) - o->self), o->self);
    s->puller = host_program_hold(o->puller == NULL ? beside : o->puller, &s->puller_fd);
    s->insecure_registry = o->insecure_registry;
    s->registries_conf = o->registries_conf;
    s->pull_stall_ms = o->pull_stall_ms == 0 ? IMAGE_PULL_STALL_MS : o->pull_stall_ms;
    s->providers = o->providers;
    s->sync = image_sync_new(env, s->layers, s->self, o->sync_ms == 0 ? IMAGE_SYNC_MS : o->sync_ms);
    s->pulls.capacity = IMAGE_PULLS_MAX;
    list_init(&s->jobs);
    list_init(&s->unpacks);
    struct host_facts facts = {0};
    char *pulls = mem_printf("%s/pulls", s->own);
    int rv = host_mkdirs(s->layers, 0700, reterr);
    if (rv == 0)
        rv = host_remove_tree(pulls, reterr); /* indices of pulls that an earlier agent began */
    if (rv == 0)
        rv = host_list(s->layers, on_layer_left, s, reterr);
    if (rv == 0)
        rv = host_facts(s->root, &facts, reterr);
    (void)snprintf(s->architecture, sizeof s->architecture, "%s", facts.architecture);
    mem_free(pulls);
    index_check(s, s->own, "none: its images are pulled again");
    index_check(s, s->imported, "import its images again");
    if (rv == 0 && s->preloaded != NULL) {
        struct json_doc *d = json_doc_new();
        struct json *index;
        if ((rv = image_layout_index(s->preloaded, d, &index, reterr)) < 0)
            (void)err_wrap(reterr, rv, "--images %s is not an OCI layout (run tools/images.sh)", s->preloaded);
        json_doc_free(d);
    }
    if (rv < 0) {
        image_store_free(s);
        return rv;
    }
    *ret = s;
    return 0;
}

void image_store_free(struct image_store *s)
{
    if (s == NULL)
        return;
    ASSERT(list_empty(&s->jobs));
    image_collect_free(s->collect);
    image_sync_free(s->sync);
    mem_free(s->root);
    mem_free(s->own);
    mem_free(s->imported);
    mem_free(s->layers);
    mem_free(s->preloaded);
    mem_free(s->self);
    mem_free(s->puller);
    host_program_release(s->puller_fd);
    mem_free(s);
}
