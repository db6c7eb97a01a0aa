/* Runs the steps of one image pull; see image_pull.h. */
#include "common/base.h"
#include "nodeagent/image/image_pull.h"

#include <stdio.h>

#include "common/map.h"
#include "common/crypto/tls.h"
#include "common/transition.h"
#include "nodeagent/image/credentials.h"
#include "nodeagent/image/image_layout.h"
#include "nodeagent/host/host.h"

#define LOOKS_PER_STALL 20
#define LAYERS_CHECK_MS 50

static void login_try(struct image_pull *p);
static void resolve(struct image_pull *p);

static void run_release(struct image_pull *p)
{
    buf_release(&p->run.output);
    buf_release(&p->run.errors);
    host_secret_file_close(p->authfile);
    p->authfile = -1;
    loop_timer_stop(&p->env->loop, &p->timer);
    loop_timer_stop(&p->env->loop, &p->layers_timer);
}

static void on_finished(struct deferred *d)
{
    struct image_pull *p = container_of(d, struct image_pull, deferred);
    struct json_doc *doc = p->doc; /* `done` may free the pull */
    arena_clear(&p->arena);
    buf_release(&p->query.keyring);
    if (p->status < 0)
        credential_query_explain(&p->query, &p->err);
    p->done(p, p->status);
    json_doc_free(doc);
}

static void finish(struct image_pull *p, int status)
{
    run_release(p);
    p->status = status;
    loop_defer(&p->env->loop, &p->deferred);
}

static int canceled(struct image_pull *p)
{
    return err_set(&p->err, ERR_CANCELED, "the pull of image \"%s\" was canceled", p->ref->name);
}

static void download_stop(struct image_pull *p)
{
    if (p->state == IMAGE_PULL_FETCH)
        image_fetch_cancel(&p->fetch);
    else
        proc_run_kill(&p->env->proc, &p->run);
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

/* skopeo downloads each blob into a temporary file of the layout. */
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
    p->progress_at_ms = clock_monotonic_ms(&p->env->clock);
    if (p->state != IMAGE_PULL_RESOLVE)
        loop_timer_start(&p->env->loop, &p->layers_timer, LAYERS_CHECK_MS);
    loop_timer_start(&p->env->loop, &p->timer, p->stall_ms / LOOKS_PER_STALL);
}

static int stalled(struct image_pull *p)
{
    return err_set(&p->err, ERR_TIMEOUT, "failed to pull image \"%s\": no progress for %u s", p->ref->name,
                   p->stall_ms / 1000);
}

/* --- skopeo --- */

/* `command` ends with NULL. `prefix` is that of the command's flags for the registry. */
static void skopeo_run(struct image_pull *p, const char *const *command, const char *prefix,
                       void (*done)(struct proc_run *run, int status, const struct proc_exit *exit))
{
    struct buf authfile = {0};
    char path[64];
    size_t n = 0;
    run_release(p);
    credentials_authfile(buf_slice(&p->query.keyring), p->ref, json_element(p->logins, p->login_index), &authfile);
    const int rv = authfile.size == 0 ? 0 : host_secret_file(buf_slice(&authfile), path, &p->authfile, &p->err);
    buf_release(&authfile);
    if (rv < 0) {
        finish(p, rv);
        return;
    }
    p->argv[n++] = p->self;
    p->argv[n++] = "with-agent"; /* so that it does not outlive the agent and race with the next */
    p->argv[n++] = "skopeo";
    p->argv[n++] = "--insecure-policy";
    for (; *command != NULL; command++)
        p->argv[n++] = *command;
    if (p->insecure)
        p->argv[n++] = arena_printf(&p->arena, "--%stls-verify=false", prefix);
    if (p->registries_conf != NULL)
        p->argv[n++] = arena_printf(&p->arena, "--registries-conf=%s", p->registries_conf);
    if (p->authfile >= 0)
        p->argv[n++] = arena_printf(&p->arena, "--%sauthfile=%s", prefix, path);
    ASSERT(n < ARRAY_LEN(p->argv));
    p->argv[n] = NULL;
    p->run = (struct proc_run){.argv = p->argv, .stdout_fd = -1, .stderr_fd = -1, .done = done, .data = p};
    progress_watch(p);
    proc_run(&p->env->proc, &p->run);
}

struct slice image_pull_reason(struct slice errors)
{
    while (errors.size > 0 && errors.data[errors.size - 1] == '\n')
        errors.size--;
    const char *line = errors.size == 0 ? NULL : memrchr(errors.data, '\n', errors.size);
    if (line != NULL)
        errors = slice_from(errors, (size_t)(line + 1 - errors.data));
    const char *words = errors.size == 0 ? NULL : memmem(errors.data, errors.size, "msg=", 4);
    if (words != NULL)
        errors = slice_from(errors, (size_t)(words + 4 - errors.data));
    /* The cause is at the end, behind context that repeats the image's name. */
    return errors.size == 0 ? SLICE("") : slice_from(errors, errors.size - MIN(errors.size, (size_t)300));
}

static int skopeo_result(struct image_pull *p, int status, const struct proc_exit *exit)
{
    const struct slice reason = image_pull_reason(buf_slice(&p->run.errors));
    if (p->canceled)
        return canceled(p);
    if (p->stalled)
        return stalled(p);
    if (status < 0) {
        p->err = p->run.err;
        return status;
    }
    if (exit->signal != 0)
        return err_set(&p->err, ERR_IO, "failed to pull image \"%s\": skopeo was killed by signal %d", p->ref->name,
                       exit->signal);
    if (exit->code != 0)
        return err_set(&p->err, ERR_UNAVAILABLE, "failed to pull image \"%s\": %.*s", p->ref->name, SLICE_ARGS(reason));
    return 0;
}

/* --- curl --- */

/* A mirror does not get the registry's password. */
static bool url_is_of_registry(const struct image_pull *p)
{
    struct slice rest = slice_str(p->url);
    (void)slice_cut(&rest, '/');
    (void)slice_cut(&rest, '/');
    return slice_is(slice_cut(&rest, '/'),
                    strcmp(p->ref->registry, "docker.io") == 0 ? "registry-1.docker.io" : p->ref->registry);
}

static struct image_head manifest_request(const struct image_pull *p)
{
    return (struct image_head){.env = p->env,
                               .url = p->url,
                               .login = url_is_of_registry(p) ? json_element(p->logins, p->login_index) : NULL,
                               .insecure = p->insecure};
}

/* --- COPY and FETCH --- */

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

/* By digest as soon as that is known, because the tag may move. */
static const char *source_of(struct image_pull *p)
{
    const char *digest = p->chosen != NULL ? p->chosen : p->digest;
    return *digest == '\0' ? arena_printf(&p->arena, "docker://%s", p->ref->canonical)
                           : arena_printf(&p->arena, "docker://%s@%s", p->ref->repository, digest);
}

static void on_copied(struct proc_run *run, int status, const struct proc_exit *exit)
{
    finish(run->data, skopeo_result(run->data, status, exit));
}

static void copy(struct image_pull *p)
{
    const char *command[] = {"copy", source_of(p), arena_printf(&p->arena, "oci:%s:image", p->layout), NULL};
    TRANSITION(p->state, FROM(IMAGE_PULL_RESOLVE), IMAGE_PULL_COPY);
    skopeo_run(p, command, "src-", on_copied);
}

static void on_fetched(struct image_fetch *f, int status)
{
    struct image_pull *p = container_of(f, struct image_pull, fetch);
    if (status < 0)
        status = err_set(&p->err, ERR_UNAVAILABLE, "failed to pull image \"%s\": %s", p->ref->name, f->err.message);
    finish(p, p->canceled ? canceled(p) : p->stalled ? stalled(p) : status);
}

static void fetch(struct image_pull *p)
{
    TRANSITION(p->state, FROM(IMAGE_PULL_RESOLVE), IMAGE_PULL_FETCH);
    p->fetch = (struct image_fetch){.registry = manifest_request(p),
                                    .self = p->self,
                                    .layout = p->layout,
                                    .text = buf_slice(&p->run.output),
                                    .manifest = p->manifest,
                                    .arena = &p->arena,
                                    .done = on_fetched};
    progress_watch(p);
    image_fetch_start(&p->fetch);
}

static void download(struct image_pull *p)
{
    if (json_size(json_get(p->manifest, "layers")) > IMAGE_LAYERS_MAX) {
        finish(p, err_set(&p->err, ERR_CORRUPT, "image %s: at most %d layers are supported", p->ref->name,
                          IMAGE_LAYERS_MAX));
        return;
    }
    layers_report(p, p->on_needed);
    if (image_fetch_is_needed(p->manifest))
        fetch(p);
    else
        copy(p);
}

/* --- RESOLVE --- */

/* Takes the manifest's URL from skopeo's log, because mirrors and plain HTTP are part of skopeo's configuration. */
static void url_take(struct image_pull *p)
{
    p->url[0] = '\0';
    for (struct slice rest = buf_slice(&p->run.errors); rest.size > 0;) {
        struct slice line = slice_cut(&rest, '\n');
        (void)slice_cut(&line, '"'); /* time="…" level=debug msg="GET URL" */
        (void)slice_cut(&line, '"');
        (void)slice_cut(&line, '"');
        const struct slice request = slice_cut(&line, '"');
        if (slice_has_prefix(request, SLICE("GET http")) && request.size < sizeof p->url &&
            memmem(request.data, request.size, "/manifests/", 11) != NULL)
            (void)snprintf(p->url, sizeof p->url, "%.*s", SLICE_ARGS(slice_from(request, 4)));
    }
}

/* The digest of a schema 1 manifest is not the hash of its bytes. The copy verifies those, and reports invalid ones. */
static int manifest_take(struct image_pull *p)
{
    struct json *manifest = NULL;
    char digest[IMAGE_DIGEST_SIZE] = "sha256:";
    const char *wanted = p->chosen != NULL ? p->chosen : p->ref->digest;
    (void)json_parse(p->doc, buf_slice(&p->run.output), &manifest, NULL);
    tls_sha256_text(buf_slice(&p->run.output), digest + strlen("sha256:"));
    p->manifest = json_int_at(manifest, "schemaVersion", 0) == 2 ? manifest : NULL;
    if (p->manifest != NULL && *wanted != '\0' && strcmp(wanted, digest) != 0)
        return err_set(&p->err, ERR_UNAVAILABLE,
                       "failed to pull image \"%s\": the manifest does not match the digest %s", p->ref->name, wanted);
    if (p->chosen != NULL)
        return 0;
    url_take(p);
    memcpy(p->digest, p->manifest != NULL ? digest : p->ref->digest, sizeof p->digest);
    p->unchanged = p->digest[0] != '\0' && strcmp(p->digest, p->known_digest) == 0;
    return 0;
}

/* Chooses as an import does. skopeo reports an index without this platform, or one that is nested too deeply. */
static void descend(struct image_pull *p)
{
    const struct slice digest = image_layout_digest(image_index_platform(p->manifest, p->architecture));
    if (!image_digest_valid(digest) || ++p->depth == IMAGE_INDEX_DEPTH_MAX) {
        download(p);
        return;
    }
    p->chosen = digest.data;
    resolve(p);
}

static void on_resolved(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct image_pull *p = run->data;
    int rv = skopeo_result(p, status, exit);
    if (rv == ERR_UNAVAILABLE && p->chosen == NULL && ++p->login_index < json_size(p->logins)) {
        run_release(p);
        login_try(p);
        return;
    }
    if (rv == 0)
        rv = manifest_take(p);
    if (rv < 0 || p->unchanged)
        finish(p, rv);
    else
        descend(p);
}

static void resolve(struct image_pull *p)
{
    const char *command[] = {"--debug", "inspect", "--raw", source_of(p), NULL};
    TRANSITION(p->state, FROM(IMAGE_PULL_PROVIDERS, IMAGE_PULL_HEAD, IMAGE_PULL_RESOLVE), IMAGE_PULL_RESOLVE);
    skopeo_run(p, command, "", on_resolved);
}

/* --- HEAD --- */

static void on_head(struct image_head *h, const char *digest)
{
    struct image_pull *p = container_of(h, struct image_pull, head);
    p->unchanged = digest != NULL && strcmp(digest, p->known_digest) == 0;
    if (p->unchanged)
        memcpy(p->digest, digest, sizeof p->digest);
    if (p->canceled)
        finish(p, canceled(p));
    else if (p->unchanged)
        finish(p, 0);
    else
        resolve(p);
}

static void login_try(struct image_pull *p)
{
    p->proofs =
        credentials_proofs_of(p->doc, buf_slice(&p->query.keyring), p->ref, json_element(p->logins, p->login_index));
    if (p->url[0] == '\0' || p->known_digest[0] == '\0') {
        resolve(p);
        return;
    }
    TRANSITION(p->state, FROM(IMAGE_PULL_PROVIDERS, IMAGE_PULL_RESOLVE), IMAGE_PULL_HEAD);
    p->head = manifest_request(p);
    p->head.done = on_head;
    image_head_start(&p->head);
}

static void on_provided(struct credential_query *q)
{
    struct image_pull *p = container_of(q, struct image_pull, query);
    p->logins = credentials_lookup(p->doc, buf_slice(&q->keyring), p->ref);
    const int rv =
        p->canceled ? canceled(p) : host_mkdirs(arena_printf(&p->arena, "%s/blobs/sha256", p->layout), 0700, &p->err);
    if (rv < 0)
        finish(p, rv);
    else
        login_try(p);
}

void image_pull_start(struct image_pull *p)
{
    ASSERT(p->stall_ms >= LOOKS_PER_STALL);
    p->authfile = -1;
    p->doc = json_doc_new();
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
    else if (p->state == IMAGE_PULL_HEAD)
        image_head_cancel(&p->head);
    else if (timer_armed(&p->timer)) /* otherwise it has finished or stalled */
        download_stop(p);
}
