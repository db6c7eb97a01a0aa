/* Downloads an image's blobs with curl; see image_fetch.h. */
#include "common/base.h"
#include "nodeagent/image/image_fetch.h"

#include "common/crypto/tls.h"
#include "nodeagent/host/host.h"
#include "nodeagent/image/image_layout.h"

/* skopeo takes only the layer types of Docker's specification in a Docker manifest. */
bool image_fetch_is_needed(const struct json *manifest)
{
    const bool is_docker = slice_has_prefix(json_string_at(manifest, "mediaType"), SLICE("application/vnd.docker."));
    for (struct json_iterator at = json_iterate(json_get(manifest, "layers")); is_docker && json_next(&at);) {
        const struct slice type = json_string_at(at.value, "mediaType");
        if (slice_has_suffix(type, SLICE("zstd")) || slice_has_prefix(type, SLICE("application/vnd.oci.image.layer.")))
            return true;
    }
    return false;
}

static struct slice next_digest(const struct image_fetch *f)
{
    return image_layout_digest(f->next == 0 ? json_get(f->manifest, "config")
                                            : json_element(json_get(f->manifest, "layers"), f->next - 1));
}

static const char *next_hex(const struct image_fetch *f) { return next_digest(f).data + strlen("sha256:"); }

static const char *blob_path(struct image_fetch *f, const char *hex)
{
    return arena_printf(f->arena, "%s/blobs/sha256/%s", f->layout, hex);
}

static int manifest_write(struct image_fetch *f)
{
    char hex[TLS_SHA256_TEXT];
    tls_sha256_text(f->text, hex);
    const char *index =
        arena_printf(f->arena,
                     "{\"manifests\":[{\"mediaType\":\"application/vnd.docker.distribution.manifest.v2+json\","
                     "\"digest\":\"sha256:%s\",\"size\":%zu}]}",
                     hex, f->text.size);
    const int rv = host_write_file(blob_path(f, hex), f->text, 0644, &f->err);
    return rv < 0
               ? rv
               : host_write_file(arena_printf(f->arena, "%s/index.json", f->layout), slice_str(index), 0644, &f->err);
}

static void on_verified(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct image_fetch *f = container_of(run, struct image_fetch, verify);
    f->verifying = false;
    buf_release(&run->output);
    buf_release(&run->errors);
    const int rv = status == 0 && exit->code == 0 && exit->signal == 0 && !f->canceled
                       ? host_rename(f->get.output, blob_path(f, next_hex(f)), &f->err)
                       : err_set(&f->err, ERR_CORRUPT, "blob %.12s: its digest did not match", next_hex(f));
    if (rv < 0)
        f->done(f, rv);
    else
        image_fetch_start(f);
}

static void on_got(struct image_head *h, const char *claimed_digest)
{
    struct image_fetch *f = container_of(h, struct image_fetch, get);
    (void)claimed_digest;
    if (h->http_status != 200 || f->canceled) {
        f->done(f, err_set(&f->err, ERR_UNAVAILABLE, "GET %s: HTTP status %d, curl's exit code %d", h->url,
                           h->http_status, h->curl_status));
        return;
    }
    const char *argv[ARRAY_LEN(f->argv)] = {f->self, "verify", h->output, next_hex(f)};
    memcpy(f->argv, argv, sizeof argv);
    f->verifying = true;
    f->verify = (struct proc_run){.argv = f->argv, .stdout_fd = -1, .stderr_fd = -1, .done = on_verified};
    proc_run(&h->env->proc, &f->verify);
}

static void get(struct image_fetch *f)
{
    const char *url = f->registry.url, *last = strrchr(url, '/');
    const struct slice base = slice_of(url, last == NULL ? 0 : (size_t)(last - url));
    if (!slice_has_suffix(base, SLICE("/manifests"))) {
        f->done(f, err_set(&f->err, ERR_UNAVAILABLE, "skopeo did not log the registry's URL"));
        return;
    }
    f->get = f->registry;
    f->get.url =
        arena_printf(f->arena, "%.*sblobs/sha256:%s", (int)(base.size - strlen("manifests")), url, next_hex(f));
    f->get.output = arena_printf(f->arena, "%s/download-%zu", f->layout, f->next);
    f->get.done = on_got;
    image_head_start(&f->get);
}

void image_fetch_start(struct image_fetch *f)
{
    struct host_stat st;
    const size_t count = 1 + json_size(json_get(f->manifest, "layers"));
    while (f->next < count && image_digest_valid(next_digest(f)) && host_stat(blob_path(f, next_hex(f)), &st) == 0)
        f->next++;
    if (f->next == count)
        f->done(f, manifest_write(f));
    else if (!image_digest_valid(next_digest(f)))
        f->done(f, err_set(&f->err, ERR_CORRUPT, "the manifest names a blob without a sha256 digest"));
    else
        get(f);
}

void image_fetch_cancel(struct image_fetch *f)
{
    f->canceled = true;
    if (f->verifying)
        proc_run_kill(&f->registry.env->proc, &f->verify);
    else
        image_head_cancel(&f->get);
}
