/* Downloads and verifies an image's blobs; see image_fetch.h. */
#include "common/base.h"
#include "nodeagent/image/image_fetch.h"

#include "common/transition.h"
#include "nodeagent/host/host.h"
#include "nodeagent/image/image_layout.h"

static const char *hex_of(const char *digest) { return digest + strlen("sha256:"); }

static const char *blob_path(struct image_fetch *f, const char *digest)
{
    return arena_printf(f->arena, "%s/blobs/sha256/%s", f->layout, hex_of(digest));
}

static void fail(struct image_fetch *f, int status, const char *message)
{
    if (f->err.code < 0)
        return;

    (void)err_set(&f->err, status, "%s", message);
    for (struct image_download *d = f->downloads; d < f->downloads + IMAGE_DOWNLOADS_MAX; d++) {
        if (d->state == IMAGE_DOWNLOAD_GETTING)
            registry_request_cancel(&d->get);
        if (d->state == IMAGE_DOWNLOAD_VERIFYING)
            proc_run_kill(&f->client->env->proc, &d->verify);
    }
}

static void download_end(struct image_download *d, int status, const struct err *why)
{
    TRANSITION(d->state, FROM(IMAGE_DOWNLOAD_GETTING, IMAGE_DOWNLOAD_VERIFYING), IMAGE_DOWNLOAD_IDLE);
    if (status < 0)
        fail(d->fetch, status, why->message);
    image_fetch_start(d->fetch);
}

static void on_verified(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct image_download *d = container_of(run, struct image_download, verify);
    buf_release(&run->output);
    buf_release(&run->errors);

    if (status == 0 && (exit->code != 0 || exit->signal != 0))
        status = err_set(&run->err, ERR_CORRUPT, "blob %.12s: its digest did not match", hex_of(d->get.name));
    if (status == 0)
        status = host_rename(d->get.output, blob_path(d->fetch, d->get.name), &run->err);
    download_end(d, status, &run->err);
}

static void on_got(struct registry_request *r, int status)
{
    struct image_download *d = container_of(r, struct image_download, get);
    if (status < 0) {
        download_end(d, status, &r->err);
        return;
    }

    const char *argv[ARRAY_LEN(d->argv)] = {r->client->self, "verify", r->output, hex_of(r->name)};
    memcpy(d->argv, argv, sizeof argv);
    TRANSITION(d->state, FROM(IMAGE_DOWNLOAD_GETTING), IMAGE_DOWNLOAD_VERIFYING);
    d->verify = (struct proc_run){.argv = d->argv, .stdout_fd = -1, .stderr_fd = -1, .done = on_verified};
    proc_run(&r->client->env->proc, &d->verify);
}

/* Returns the descriptor of the next blob that the layout lacks, or NULL. */
static const struct json *next_missing(struct image_fetch *f)
{
    const struct json *layers = json_get(f->manifest, "layers");
    for (struct host_stat st; f->err.code == 0 && f->next <= json_size(layers); f->next++) {
        const struct json *blob = f->next == 0 ? json_get(f->manifest, "config") : json_element(layers, f->next - 1);
        const struct slice digest = image_layout_digest(blob);
        if (!image_digest_valid(digest))
            fail(f, ERR_CORRUPT, "the manifest names a blob without a sha256 digest");
        else if (map_put(&f->begun, digest, f) == NULL && host_stat(blob_path(f, digest.data), &st) != 0)
            return blob;
    }
    return NULL;
}

static void download_next(struct image_fetch *f, struct image_download *d)
{
    const struct json *blob = next_missing(f);
    if (blob == NULL)
        return;

    const char *output = arena_printf(f->arena, "%s/download-%zu-%u", f->layout, f->next, f->attempt);
    const int64_t size_bytes = json_int_at(blob, "size", 0); /* schema 1 has none */
    *d = (struct image_download){.fetch = f,
                                 .state = IMAGE_DOWNLOAD_GETTING,
                                 .get = {.client = f->client,
                                         .is_blob = true,
                                         .name = image_layout_digest(blob).data,
                                         .output = output,
                                         .bytes_max = (uint64_t)MAX(size_bytes, 0),
                                         .done = on_got}};
    registry_request_start(&d->get);
}

void image_fetch_start(struct image_fetch *f)
{
    bool is_busy = false;
    for (struct image_download *d = f->downloads; d < f->downloads + IMAGE_DOWNLOADS_MAX; d++) {
        if (d->state == IMAGE_DOWNLOAD_IDLE)
            download_next(f, d);
        is_busy |= d->state != IMAGE_DOWNLOAD_IDLE;
    }
    if (is_busy)
        return;

    map_release(&f->begun);
    f->done(f, f->err.code);
}

void image_fetch_cancel(struct image_fetch *f) { fail(f, ERR_CANCELED, "canceled"); }
