/* Resolves an image's name, and downloads its blobs; see pull.h. */
#include "common/base.h"
#include "nodeagent/pull/pull.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "common/crypto/tls.h"
#include "common/kube/fields.h"
#include "common/text_file.h"
#include "nodeagent/host/host.h"
#include "nodeagent/image/image_layout.h"
#include "nodeagent/image/image_schema1.h"
#include "nodeagent/pull/registry.h"

#define DOWNLOADS_MAX 6
#define JOB_BYTES_MAX (16 * 1024 * 1024)
#define DOCKER_MANIFEST "application/vnd.docker.distribution.manifest.v2+json"

struct pull {
    struct json_doc *doc;
    struct json *job, *result;
    const char *layout;
    struct registry registry;

    struct json *manifest; /* the last that was downloaded */
    struct buf text;       /* its bytes */
    char digest[IMAGE_DIGEST_SIZE];

    atomic_size_t blobs_begun; /* by all threads */
    atomic_bool has_failed;
};

static const char *hex_of(const char *digest) { return digest + strlen("sha256:"); }

static char *blob_path(const struct pull *p, const char *digest)
{
    return mem_printf("%s/blobs/sha256/%s", p->layout, hex_of(digest));
}

static int result_print(struct pull *p, const struct err *failure)
{
    SCOPED(buf_release) struct buf text = {};
    if (failure != NULL) {
        json_set_int(p->doc, p->result, "code", failure->code);
        json_set_str(p->doc, p->result, "error", failure->message);
        json_set_bool(p->doc, p->result, "responded", p->registry.has_responded);
    }

    json_print(p->result, &text);
    return fd_write_all(STDOUT_FILENO, buf_slice(&text)) != 0;
}

/* --- the manifest --- */

static void digest_compute(struct pull *p)
{
    char hex[TLS_SHA256_TEXT];
    tls_sha256_text(buf_slice(&p->text), hex);
    (void)snprintf(p->digest, sizeof p->digest, "sha256:%s", hex);
}

static int text_store(struct pull *p, struct json *descriptor, struct err *reterr)
{
    digest_compute(p);
    json_set_str(p->doc, descriptor, "digest", p->digest);
    json_set_int(p->doc, descriptor, "size", (int64_t)p->text.size);

    SCOPED_TEXT char *path = blob_path(p, p->digest);
    return host_write_file(path, buf_slice(&p->text), 0644, reterr);
}

static bool has_schema1(const struct pull *p) { return json_int_at(p->manifest, "schemaVersion", 0) == 1; }

static int manifest_get(struct pull *p, const char *name, struct err *reterr)
{
    int rv = registry_manifest(&p->registry, name, &p->text, reterr);
    if (rv < 0)
        return rv;

    rv = json_parse(p->doc, buf_slice(&p->text), &p->manifest, reterr);
    if (rv == 0 && has_schema1(p)) {
        image_schema1_strip(p->doc, p->manifest, &p->text);
        rv = json_parse(p->doc, buf_slice(&p->text), &p->manifest, reterr);
    }
    if (rv < 0)
        return err_wrap(reterr, rv, "the manifest from %s", p->registry.ref.registry);

    digest_compute(p);
    if (image_digest_valid(slice_str(name)) && strcmp(name, p->digest) != 0)
        return err_set(reterr, ERR_CORRUPT, "the manifest does not match the digest %s", name);
    return 0;
}

static int manifest_convert(struct pull *p, struct err *reterr)
{
    buf_reset(&p->text);
    p->manifest = image_schema1_convert(p->doc, p->manifest, &p->text);
    if (p->manifest == NULL)
        return err_set(reterr, ERR_CORRUPT, "the manifest of schema 1 is invalid");

    const int rv = text_store(p, json_ensure_object(p->doc, p->manifest, "config"), reterr);
    buf_reset(&p->text);
    json_print(p->manifest, &p->text);
    return rv;
}

/* The size limits a download. containerd refuses a blob without one, too. */
static int blob_add(struct pull *p, const struct json *descriptor, bool needs_size, struct err *reterr)
{
    const int64_t size = json_int_at(descriptor, "size", 0);
    if (!image_digest_valid(image_layout_digest(descriptor)))
        return err_set(reterr, ERR_CORRUPT, "the manifest names a blob without a sha256 digest");
    if (needs_size && size <= 0)
        return err_set(reterr, ERR_CORRUPT, "the manifest names a blob without a size");

    struct json *blobs = json_ensure_array(p->doc, p->result, "blobs"), *blob = json_new_object(p->doc);
    json_set_string(p->doc, blob, "digest", image_layout_digest(descriptor));
    json_set_int(p->doc, blob, "size", MAX(size, 0));
    if (json_find(blobs, "digest", image_layout_digest(descriptor)) == NULL) /* an image may repeat a layer */
        json_append(blobs, blob);
    return 0;
}

static int manifest_store(struct pull *p, struct err *reterr)
{
    const bool has_sizes = !has_schema1(p);
    int rv = has_sizes ? 0 : manifest_convert(p, reterr);
    if (rv < 0)
        return rv;

    const struct json *layers = json_get(p->manifest, "layers");
    if (json_size(layers) == 0 || json_size(layers) > IMAGE_LAYERS_MAX)
        return err_set(reterr, ERR_CORRUPT, "it has %zu layers: at least one and at most %d layers are supported",
                       json_size(layers), IMAGE_LAYERS_MAX);
    rv = blob_add(p, json_get(p->manifest, "config"), has_sizes, reterr);
    for (struct json_iterator at = json_iterate(layers); rv == 0 && json_next(&at);)
        rv = blob_add(p, at.value, has_sizes, reterr);
    if (rv < 0)
        return rv;

    struct json *entry = json_ensure_object(p->doc, p->result, "entry");
    const bool is_docker = slice_is(json_string_at(p->manifest, "mediaType"), DOCKER_MANIFEST);
    json_set_str(p->doc, entry, "mediaType",
                 is_docker ? DOCKER_MANIFEST : "application/vnd.oci.image.manifest.v1+json");
    json_set_bool(p->doc, p->result, "plainHttp", p->registry.is_plain);
    json_set_string(p->doc, p->result, "authorization", buf_slice(&p->registry.authorization));
    return text_store(p, entry, reterr);
}

/* Chooses as an import does. */
static int indexes_descend(struct pull *p, struct err *reterr)
{
    const char *architecture = json_string_at(p->job, "architecture").data;
    for (unsigned depth = 1; json_get(p->manifest, "manifests") != NULL; depth++) {
        const struct slice digest = image_layout_digest(image_index_platform(p->manifest, architecture));
        if (!image_digest_valid(digest))
            return err_set(reterr, ERR_FORMAT, "no match for platform linux/%s in the image's index", architecture);
        if (depth == IMAGE_INDEX_DEPTH_MAX)
            return err_set(reterr, ERR_CORRUPT, "its indexes are nested too deeply");

        const int rv = manifest_get(p, digest.data, reterr);
        if (rv < 0)
            return rv;
    }
    return 0;
}

/* Registries count a manifest's GET for their rate limits, but not its HEAD. Some do not implement HEAD, and only GET
 * returns the reason for an error. */
static int resolve(struct pull *p, struct err *reterr)
{
    const struct image_ref *ref = &p->registry.ref;
    const char *name = ref->canonical + strlen(ref->repository) + 1;
    const struct slice known = json_string_at(p->job, "knownDigest");
    registry_choose_scheme(&p->registry);

    int rv = known.size == 0 ? 0 : registry_digest(&p->registry, name, p->digest, reterr);
    if (rv < 0 && (!p->registry.has_responded || rv == ERR_TIMEOUT))
        return rv;
    if ((known.size == 0 || !slice_is(known, p->digest)) && (rv = manifest_get(p, name, reterr)) < 0)
        return rv;

    json_set_str(p->doc, p->result, "digest", p->digest);
    if (slice_is(known, p->digest))
        return 0;
    rv = indexes_descend(p, reterr);
    return rv < 0 ? rv : manifest_store(p, reterr);
}

/* --- blobs --- */

static int blob_download(const struct pull *p, struct registry *r, const struct json *blob, struct err *reterr)
{
    const char *digest = image_layout_digest(blob).data;
    SCOPED_TEXT char *path = blob_path(p, digest);
    SCOPED_TEXT char *partial = mem_printf("%s/download-%s", p->layout, hex_of(digest));
    struct host_stat st;
    if (host_stat(path, &st) == 0)
        return 0;

    const int fd = open(partial, O_WRONLY | O_CREAT | O_TRUNC | O_APPEND | O_CLOEXEC, 0644);
    if (fd < 0)
        return err_set_errno(reterr, errno, "create %s", partial);
    const int rv = registry_blob(r, digest, fd, (uint64_t)json_int_at(blob, "size", 0), reterr);
    (void)close(fd); /* the digest shows a lost write */
    if (rv < 0)
        return rv;

    if (!host_blob_matches(partial, hex_of(digest)))
        return err_set(reterr, ERR_CORRUPT, "blob %.12s: its digest did not match", hex_of(digest));
    return host_rename(partial, path, reterr);
}

/* The first failure ends the process, and with it the other downloads. */
static void *downloads_run(void *arg)
{
    struct pull *p = arg;
    const struct json *blobs = json_at(p->job, "resolved.blobs");
    SCOPED(registry_release) struct registry r = {};
    struct err why;
    int rv = registry_init(&r, p->job, &why);
    for (size_t i; rv == 0 && (i = p->blobs_begun++) < json_size(blobs);)
        rv = blob_download(p, &r, json_element(blobs, i), &why);

    if (rv < 0 && !atomic_exchange(&p->has_failed, true))
        _exit(result_print(p, &why));
    return NULL;
}

static void fetch(struct pull *p)
{
    pthread_t others[DOWNLOADS_MAX - 1];
    size_t count = 0;
    while (count < ARRAY_LEN(others) && pthread_create(&others[count], NULL, downloads_run, p) == 0)
        count++;
    (void)downloads_run(p);
    while (count > 0)
        (void)pthread_join(others[--count], NULL);
}

/* --- the process --- */

static int run(struct pull *p, struct err *reterr)
{
    SCOPED(buf_release) struct buf input = {};
    const int failure = fd_read_all(STDIN_FILENO, JOB_BYTES_MAX, &input);
    if (failure != 0)
        return err_set_errno(reterr, failure, "read the job");

    int rv = json_parse(p->doc, buf_slice(&input), &p->job, reterr);
    if (rv < 0)
        return rv;

    p->layout = json_string_at(p->job, "layout").data;
    if (json_get(p->job, "resolved") == NULL)
        return (rv = registry_init(&p->registry, p->job, reterr)) < 0 ? rv : resolve(p, reterr);
    fetch(p);
    return 0;
}

int pull_main(void)
{
    (void)prctl(PR_SET_NAME, "nodeagent-pull", 0, 0, 0); /* it was started by a descriptor's number */
    (void)signal(SIGPIPE, SIG_IGN);

    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct pull p = {.doc = d, .result = json_new_object(d)};
    struct err why;
    const int code = result_print(&p, run(&p, &why) < 0 ? &why : NULL);
    registry_release(&p.registry);
    buf_release(&p.text);
    return code;
}
