/* See image_pull.h. */
#include "common/base.h"
#include "nodeagent/image/image_pull.h"

#include <stdio.h>

#include "common/map.h"
#include "common/crypto/tls.h"
#include "nodeagent/image/credentials.h"
#include "nodeagent/image/image_layout.h"
#include "nodeagent/host/host.h"

#define LOOKS_PER_STALL 20
#define LAYERS_CHECK_MS 50
#define LAYER_LINE "Copying blob "
#define LAYER_LINES_MAX 256

static void login_try(struct image_pull *p);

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
    p->proofs =
        credentials_proofs_of(doc, buf_slice(&p->query.keyring), p->ref, json_element(p->logins, p->login_index));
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
        proc_run_kill(&p->env->proc, &p->run);
    else
        loop_timer_start(&p->env->loop, t, p->stall_ms / LOOKS_PER_STALL);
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
    p->progress_at_ms = clock_monotonic_ms(&p->env->clock);
    if (p->state == IMAGE_PULL_COPY)
        loop_timer_start(&p->env->loop, &p->layers_timer, LAYERS_CHECK_MS);
    loop_timer_start(&p->env->loop, &p->timer, p->stall_ms / LOOKS_PER_STALL);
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
        return err_set(&p->err, ERR_TIMEOUT, "failed to pull image \"%s\": no progress for %u s", p->ref->name,
                       p->stall_ms / 1000);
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

/* --- COPY --- */

/* The layers are taken from skopeo's progress lines, because RESOLVE may have returned an index. If their wording changes,
 * layers are unpacked only after the download. */
static void on_layers_check(struct timer *t)
{
    struct image_pull *p = container_of(t, struct image_pull, layers_timer);
    struct slice rest = buf_slice(&p->run.output);
    for (size_t i = 0; i < LAYER_LINES_MAX && rest.size > 0; i++) {
        const struct slice line = slice_cut(&rest, '\n');
        if (!slice_has_prefix(line, SLICE(LAYER_LINE)) || !image_digest_valid(slice_from(line, strlen(LAYER_LINE))))
            continue;
        char layer[IMAGE_DIGEST_HEX + 1] = "";
        memcpy(layer, line.data + line.size - IMAGE_DIGEST_HEX, IMAGE_DIGEST_HEX);
        p->on_layer(p, layer);
    }
    loop_timer_start(&p->env->loop, t, LAYERS_CHECK_MS);
}

static void on_copied(struct proc_run *run, int status, const struct proc_exit *exit)
{
    finish(run->data, skopeo_result(run->data, status, exit));
}

static void copy(struct image_pull *p)
{
    const char *source = p->digest[0] == '\0'
                             ? arena_printf(&p->arena, "docker://%s", p->ref->canonical)
                             : arena_printf(&p->arena, "docker://%s@%s", p->ref->repository, p->digest);
    const char *command[] = {
        "copy", "--dest-shared-blob-dir", p->blobs, source, arena_printf(&p->arena, "oci:%s:image", p->layout), NULL};
    p->state = IMAGE_PULL_COPY;
    skopeo_run(p, command, "src-", on_copied);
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

/* The digest of a schema 1 manifest is not the hash of its bytes. */
static void digest_take(struct image_pull *p)
{
    struct json *manifest = NULL;
    char hex[TLS_SHA256_TEXT];
    (void)json_parse(p->doc, buf_slice(&p->run.output), &manifest, NULL); /* the copy reports an invalid manifest */
    tls_sha256_text(buf_slice(&p->run.output), hex);
    if (p->ref->digest[0] != '\0') /* the copy verifies it */
        memcpy(p->digest, p->ref->digest, sizeof p->digest);
    else if (json_int_at(manifest, "schemaVersion", 0) == 2)
        (void)snprintf(p->digest, sizeof p->digest, "sha256:%s", hex);
}

static void on_resolved(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct image_pull *p = run->data;
    const int rv = skopeo_result(p, status, exit);
    if (rv == ERR_UNAVAILABLE && ++p->login_index < json_size(p->logins)) {
        run_release(p);
        login_try(p);
        return;
    }
    if (rv == 0) {
        url_take(p);
        digest_take(p);
        p->unchanged = p->digest[0] != '\0' && strcmp(p->digest, p->known_digest) == 0;
    }
    if (rv < 0 || p->unchanged)
        finish(p, rv);
    else
        copy(p);
}

static void resolve(struct image_pull *p)
{
    const char *command[] = {"--debug", "inspect", "--raw", arena_printf(&p->arena, "docker://%s", p->ref->canonical),
                             NULL};
    p->state = IMAGE_PULL_RESOLVE;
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

/* A mirror does not get the registry's password. */
static bool url_is_of_registry(const struct image_pull *p)
{
    struct slice rest = slice_str(p->url);
    (void)slice_cut(&rest, '/');
    (void)slice_cut(&rest, '/');
    return slice_is(slice_cut(&rest, '/'),
                    strcmp(p->ref->registry, "docker.io") == 0 ? "registry-1.docker.io" : p->ref->registry);
}

static void login_try(struct image_pull *p)
{
    if (p->url[0] == '\0' || p->known_digest[0] == '\0') {
        resolve(p);
        return;
    }
    p->state = IMAGE_PULL_HEAD;
    p->head = (struct image_head){.env = p->env,
                                  .url = p->url,
                                  .login = url_is_of_registry(p) ? json_element(p->logins, p->login_index) : NULL,
                                  .insecure = p->insecure,
                                  .done = on_head};
    image_head_start(&p->head);
}

static void on_provided(struct credential_query *q)
{
    struct image_pull *p = container_of(q, struct image_pull, query);
    p->logins = credentials_lookup(p->doc, buf_slice(&q->keyring), p->ref);
    const int rv = p->canceled ? canceled(p) : host_mkdirs(p->layout, 0700, &p->err);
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
    else
        proc_run_kill(&p->env->proc, &p->run);
}
