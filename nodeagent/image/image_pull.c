/* Runs the steps of one image pull; see image_pull.h. */
#include "common/base.h"
#include "nodeagent/image/image_pull.h"

#include "common/map.h"
#include "common/crypto/tls.h"
#include "common/transition.h"
#include "nodeagent/image/credentials.h"
#include "nodeagent/image/image_layout.h"
#include "nodeagent/image/image_schema1.h"
#include "nodeagent/image/registry_files.h"
#include "nodeagent/host/host.h"

#define LOOKS_PER_STALL 20
#define LAYERS_CHECK_MS 50
#define DOCKER_MANIFEST "application/vnd.docker.distribution.manifest.v2+json"

static void attempt_failed(struct image_pull *p, const struct err *why);
static void resolve(struct image_pull *p, const char *name);
static void source_next(struct image_pull *p);

static void on_finished(struct deferred *d)
{
    struct image_pull *p = container_of(d, struct image_pull, deferred);
    struct json_doc *doc = p->doc; /* `done` may free the pull */
    registry_client_release(&p->client);
    arena_clear(&p->arena);
    buf_release(&p->query.keyring);
    if (p->err.code < 0)
        credential_query_explain(&p->query, &p->err);
    p->done(p, p->err.code);
    json_doc_free(doc);
}

/* Some codes mean an invalid name or an absent image to the caller, so no step's own code is passed on. */
static void finish(struct image_pull *p, int status)
{
    if (p->canceled)
        (void)err_set(&p->err, ERR_CANCELED, "the pull of image \"%s\" was canceled", p->ref->name);
    else if (status < 0)
        (void)err_wrap(&p->err, p->stalled ? ERR_TIMEOUT : ERR_UNAVAILABLE, "failed to pull image \"%s\"",
                       p->ref->name);
    else
        p->err = (struct err){0};

    ASSERT(p->state != IMAGE_PULL_OVER);
    p->state = IMAGE_PULL_OVER;
    loop_timer_stop(&p->env->loop, &p->timer);
    loop_timer_stop(&p->env->loop, &p->layers_timer);
    loop_defer(&p->env->loop, &p->deferred);
}

static void download_stop(struct image_pull *p)
{
    if (p->state == IMAGE_PULL_FETCH)
        image_fetch_cancel(&p->fetch);
    else
        registry_request_cancel(&p->request);
}

/* The latest failure comes first, because the message may be cut. Those of the mirrors follow. */
static void failure_add(struct image_pull *p, const struct err *why)
{
    const struct err earlier = p->err;
    const char *latest =
        p->stalled ? arena_printf(&p->arena, "%s: no progress for %u s", p->source->ref.registry, p->stall_ms / 1000)
                   : why->message;
    if (strstr(earlier.message, latest) == NULL)
        (void)err_set(&p->err, ERR_UNAVAILABLE, "%s%s%s", latest, earlier.code < 0 ? "; " : "", earlier.message);
}

/* --- progress --- */

struct progress {
    const char *directory;
    uint64_t sum;
};

static void progress_add(void *arg, const char *name)
{
    struct progress *progress = arg;
    struct host_stat st;
    char *path = mem_printf("%s/%s", progress->directory, name);
    if (host_stat(path, &st) == 0)
        progress->sum += hash_bytes(slice_str(name)) + st.size_bytes;
    mem_free(path);
}

/* Each download is a temporary file of the layout. */
static void on_look(struct timer *t)
{
    struct image_pull *p = container_of(t, struct image_pull, timer);
    struct progress progress = {.directory = p->layout};
    const uint64_t now_ms = clock_monotonic_ms(&p->env->clock);
    (void)host_list(p->layout, progress_add, &progress, NULL); /* gone: no progress */
    if (progress.sum != p->progress)
        p->progress_at_ms = now_ms;
    p->progress = progress.sum;
    p->stalled = now_ms - p->progress_at_ms >= p->stall_ms;
    if (p->stalled)
        download_stop(p);
    else
        loop_timer_start(&p->env->loop, t, p->stall_ms / LOOKS_PER_STALL);
}

static void progress_watch(struct image_pull *p)
{
    p->stalled = false;
    p->progress_at_ms = clock_monotonic_ms(&p->env->clock);
    loop_timer_start(&p->env->loop, &p->timer, p->stall_ms / LOOKS_PER_STALL);
}

/* --- FETCH --- */

static void layers_report(struct image_pull *p, void (*report)(struct image_pull *p, const char *layer))
{
    for (struct json_iterator at = json_iterate(json_get(p->manifest, "layers")); json_next(&at);)
        if (image_digest_valid(image_layout_digest(at.value)))
            report(p, image_layout_digest(at.value).data + strlen("sha256:"));
}

static void on_layers_check(struct timer *t)
{
    struct image_pull *p = container_of(t, struct image_pull, layers_timer);
    layers_report(p, p->on_layer);
    loop_timer_start(&p->env->loop, t, LAYERS_CHECK_MS);
}

/* A mirror may have a manifest without its blobs. */
static void on_fetched(struct image_fetch *f, int status)
{
    struct image_pull *p = container_of(f, struct image_pull, fetch);
    if (status < 0)
        failure_add(p, &f->err);
    if (status == 0 || status == ERR_NO_SPACE || p->canceled || p->source->next == NULL) {
        finish(p, status);
        return;
    }

    layers_report(p, p->on_layer); /* while `proofs` are those of this source */
    loop_timer_stop(&p->env->loop, &p->layers_timer);
    p->abandoned_fetches++;
    source_next(p);
}

static void fetch(struct image_pull *p)
{
    TRANSITION(p->state, FROM(IMAGE_PULL_RESOLVE), IMAGE_PULL_FETCH);
    layers_report(p, p->on_needed);
    loop_timer_start(&p->env->loop, &p->layers_timer, LAYERS_CHECK_MS);
    progress_watch(p);

    p->fetch = (struct image_fetch){.client = &p->client,
                                    .layout = p->layout,
                                    .manifest = p->manifest,
                                    .arena = &p->arena,
                                    .attempt = p->abandoned_fetches,
                                    .done = on_fetched};
    image_fetch_start(&p->fetch);
}

/* --- RESOLVE --- */

static const char *digest_of(struct image_pull *p, struct slice text)
{
    char hex[TLS_SHA256_TEXT];
    tls_sha256_text(text, hex);
    return arena_printf(&p->arena, "sha256:%s", hex);
}

static int blob_write(struct image_pull *p, struct slice text, struct json *descriptor, struct err *reterr)
{
    const char *digest = digest_of(p, text);
    json_set_str(p->doc, descriptor, "digest", digest);
    json_set_int(p->doc, descriptor, "size", (int64_t)text.size);
    return host_write_file(arena_printf(&p->arena, "%s/blobs/sha256/%s", p->layout, digest + strlen("sha256:")), text,
                           0644, reterr);
}

static bool has_schema1(const struct image_pull *p) { return json_int_at(p->manifest, "schemaVersion", 0) == 1; }

static int manifest_read(struct image_pull *p, struct buf *text, struct err *reterr)
{
    int rv = host_read_file(p->request.output, 0, IMAGE_JSON_BYTES_MAX, text, reterr);
    if (rv == 0)
        rv = json_parse(p->doc, buf_slice(text), &p->manifest, reterr);
    if (rv == 0 && has_schema1(p)) {
        image_schema1_strip(p->doc, p->manifest, text);
        rv = json_parse(p->doc, buf_slice(text), &p->manifest, reterr);
    }
    if (rv < 0)
        return err_wrap(reterr, rv, "the manifest from %s", p->source->ref.registry);

    const char *wanted = p->request.name, *digest = digest_of(p, buf_slice(text));
    if (image_digest_valid(slice_str(wanted)) && strcmp(wanted, digest) != 0)
        return err_set(reterr, ERR_CORRUPT, "the manifest does not match the digest %s", wanted);
    if (p->depth == 0) {
        memcpy(p->digest, digest, sizeof p->digest);
        p->unchanged = strcmp(digest, p->known_digest) == 0;
    }
    return 0;
}

static int manifest_convert(struct image_pull *p, struct buf *text, struct err *reterr)
{
    buf_reset(text);
    p->manifest = image_schema1_convert(p->doc, p->manifest, text);
    if (p->manifest == NULL)
        return err_set(reterr, ERR_CORRUPT, "the manifest of schema 1 is invalid");

    const int rv = blob_write(p, buf_slice(text), json_ensure_object(p->doc, p->manifest, "config"), reterr);
    buf_reset(text);
    json_print(p->manifest, text);
    return rv;
}

/* The size limits a download. containerd refuses a blob without one, too. */
static int sizes_check(const struct json *manifest, struct err *reterr)
{
    bool has_sizes = json_int_at(manifest, "config.size", 0) > 0;
    for (struct json_iterator at = json_iterate(json_get(manifest, "layers")); json_next(&at);)
        has_sizes &= json_int_at(at.value, "size", 0) > 0;
    return has_sizes ? 0 : err_set(reterr, ERR_CORRUPT, "the manifest names a blob without a size");
}

static int manifest_store(struct image_pull *p, struct buf *text, struct err *reterr)
{
    const int rv = has_schema1(p) ? manifest_convert(p, text, reterr) : sizes_check(p->manifest, reterr);
    if (rv < 0)
        return rv;
    const size_t count = json_size(json_get(p->manifest, "layers"));
    if (count == 0 || count > IMAGE_LAYERS_MAX)
        return err_set(reterr, ERR_CORRUPT, "it has %zu layers: at least one and at most %d layers are supported",
                       count, IMAGE_LAYERS_MAX);

    struct json *entry = json_new_object(p->doc);
    const bool is_docker = slice_is(json_string_at(p->manifest, "mediaType"), DOCKER_MANIFEST);
    json_set_str(p->doc, entry, "mediaType",
                 is_docker ? DOCKER_MANIFEST : "application/vnd.oci.image.manifest.v1+json");
    p->entry = entry;
    return blob_write(p, buf_slice(text), entry, reterr);
}

/* Chooses as an import does. */
static int descend(struct image_pull *p, struct err *reterr)
{
    const struct slice digest = image_layout_digest(image_index_platform(p->manifest, p->architecture));
    if (!image_digest_valid(digest))
        return err_set(reterr, ERR_FORMAT, "no match for platform linux/%s in the image's index", p->architecture);
    if (++p->depth == IMAGE_INDEX_DEPTH_MAX)
        return err_set(reterr, ERR_CORRUPT, "its indexes are nested too deeply");

    resolve(p, digest.data);
    return 0;
}

static void on_resolved(struct registry_request *r, int status)
{
    struct image_pull *p = container_of(r, struct image_pull, request);
    struct buf text = {0};
    struct err why = r->err;
    int rv = status < 0 ? status : manifest_read(p, &text, &why);

    if (rv == 0 && p->unchanged)
        finish(p, 0);
    else if (rv == 0 && json_get(p->manifest, "manifests") != NULL)
        rv = descend(p, &why);
    else if (rv == 0 && (rv = manifest_store(p, &text, &why)) == 0)
        fetch(p);

    buf_release(&text);
    if (rv < 0)
        attempt_failed(p, &why);
}

static void resolve(struct image_pull *p, const char *name)
{
    TRANSITION(p->state, FROM(IMAGE_PULL_HEAD, IMAGE_PULL_RESOLVE), IMAGE_PULL_RESOLVE);
    p->request = (struct registry_request){.client = &p->client,
                                           .name = name,
                                           .output = arena_printf(&p->arena, "%s/manifest", p->layout),
                                           .bytes_max = IMAGE_JSON_BYTES_MAX,
                                           .done = on_resolved};
    registry_request_start(&p->request);
}

/* --- HEAD --- */

/* Some registries do not implement HEAD, and only GET returns the reason for an error. */
static void on_head(struct registry_request *r, int status)
{
    struct image_pull *p = container_of(r, struct image_pull, request);
    memcpy(p->digest, r->digest, sizeof p->digest);
    p->unchanged = status == 0 && strcmp(p->digest, p->known_digest) == 0;

    if (p->unchanged)
        finish(p, 0);
    else if (status == ERR_CANCELED || !p->client.has_responded)
        attempt_failed(p, &r->err);
    else
        resolve(p, r->name);
}

/* --- sources and logins --- */

static void attempt_start(struct image_pull *p)
{
    const struct image_ref *ref = &p->source->ref;
    struct err why;
    p->state = IMAGE_PULL_HEAD;
    p->depth = 0;
    progress_watch(p);

    if (p->login_index == 0) /* a mirror gets only those for its own name */
        p->logins = registry_files_logins(p->doc, buf_slice(&p->query.keyring), ref, &p->rules, p->env->log);
    registry_client_release(&p->client);
    p->client = (struct registry_client){.env = p->env,
                                         .self = p->self,
                                         .doc = p->doc,
                                         .ref = ref,
                                         .insecure = p->insecure || p->source->insecure,
                                         .login = json_element(p->logins, p->login_index)};
    p->proofs = credentials_proofs_of(p->doc, buf_slice(&p->query.keyring), ref, p->client.login);
    p->request = (struct registry_request){
        .client = &p->client, .name = ref->canonical + strlen(ref->repository) + 1, .done = on_head};

    if (registry_client_init(&p->client, &why) < 0)
        attempt_failed(p, &why);
    else if (p->known_digest[0] == '\0')
        resolve(p, p->request.name);
    else
        registry_request_start(&p->request);
}

static void source_next(struct image_pull *p)
{
    p->source = p->source->next;
    p->login_index = 0;
    if (p->canceled || p->source == NULL)
        finish(p, ERR_UNAVAILABLE);
    else
        attempt_start(p);
}

static void attempt_failed(struct image_pull *p, const struct err *why)
{
    failure_add(p, why);
    if (p->canceled || p->stalled || !p->client.has_responded || ++p->login_index >= json_size(p->logins))
        source_next(p);
    else
        attempt_start(p);
}

static void on_provided(struct credential_query *q)
{
    struct image_pull *p = container_of(q, struct image_pull, query);
    int rv = p->canceled ? ERR_CANCELED : registry_files_rules(p->registries_conf, &p->rules, &p->err);
    if (rv == 0)
        rv = registry_rules_sources(&p->rules, p->ref, &p->source, &p->err);
    if (rv == 0)
        rv = host_mkdirs(arena_printf(&p->arena, "%s/blobs/sha256", p->layout), 0700, &p->err);

    if (rv < 0)
        finish(p, rv);
    else
        attempt_start(p);
}

void image_pull_start(struct image_pull *p)
{
    ASSERT(p->stall_ms >= LOOKS_PER_STALL);
    p->rules.doc = p->doc = json_doc_new();
    timer_init(&p->timer, on_look);
    timer_init(&p->layers_timer, on_layers_check);
    deferred_init(&p->deferred, on_finished);
    p->state = IMAGE_PULL_PROVIDERS;
    p->query = (struct credential_query){.env = p->env, .providers = p->providers, .ref = *p->ref, .done = on_provided};
    buf_append_slice(&p->query.keyring, p->credentials);
    credential_query_start(&p->query);
}

void image_pull_cancel(struct image_pull *p)
{
    p->canceled = true;
    if (p->state == IMAGE_PULL_PROVIDERS)
        credential_query_cancel(&p->query);
    else if (p->state != IMAGE_PULL_OVER)
        download_stop(p);
}
