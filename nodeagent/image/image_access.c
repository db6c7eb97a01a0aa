/* Records and checks which credentials may use an image; see image_access.h. */
#include "common/base.h"
#include "nodeagent/image/image_access.h"

#include "common/crypto/tls.h"
#include "common/kube/fields.h"
#include "common/mem.h"
#include "nodeagent/host/host.h"
#include "nodeagent/image/credentials.h"

#define DIRECTORY "image-access"
#define RECORD_BYTES_MAX (1024 * 1024)

/* The ID may come from a CRI runtime, so it is hashed instead of being used as a file name. */
static char *record_path(const char *root, struct slice id)
{
    char hash[TLS_SHA256_TEXT];
    tls_sha256_text(id, hash);
    return mem_printf("%s/" DIRECTORY "/%s.json", root, hash);
}

static char *pulls_path(const char *root, const struct image_ref *ref)
{
    char hash[TLS_SHA256_TEXT];
    tls_sha256_text(slice_str(ref->repository), hash);
    return mem_printf("%s/" DIRECTORY "/pulls/%s", root, hash);
}

/* A CRI runtime also finds an image by "sha256:" and the start of its ID. */
static bool is_id(const struct image_ref *ref) { return strcmp(ref->repository, "docker.io/library/sha256") == 0; }

static void on_pull(void *is, UNUSED const char *name) { *(bool *)is = true; }

/* A pull from any repository may bring the image of an ID. */
static bool is_being_pulled(const char *root, const struct image_ref *ref)
{
    bool is = false;
    SCOPED_TEXT char *path = is_id(ref) ? mem_printf("%s/" DIRECTORY "/pulls", root) : pulls_path(root, ref);
    const int rv = host_list(path, on_pull, &is, NULL);
    return is || (rv < 0 && rv != ERR_NOT_FOUND);
}

/* A name that no pull has recorded comes from an import. An ID needs a repository where the image is public. */
static bool allows_other_name(const struct json *record, const struct image_ref *ref)
{
    if (!is_id(ref))
        return true;

    for (struct json_iterator at = json_iterate(record); json_next(&at);)
        if (json_size(at.value) == 0)
            return true;
    return false;
}

/* An unreadable record admits no pod. The next pull replaces it. */
bool image_access_allows(const char *root, struct slice id, const struct image_ref *ref, struct slice keyring)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *record = NULL;
    SCOPED_TEXT char *path = record_path(root, id);
    const int rv = host_json_read(path, RECORD_BYTES_MAX, d, &record, NULL);
    const struct json *admitted = json_get(record, ref->repository);
    const bool is_open = rv == ERR_NOT_FOUND || (rv == 0 && allows_other_name(record, ref));
    bool allows = admitted == NULL ? is_open && !is_being_pulled(root, ref) : json_size(admitted) == 0;
    for (struct json_iterator at = json_iterate(allows ? NULL : credentials_proofs_held(d, keyring, ref));
         json_next(&at);)
        allows |= json_has_slice(admitted, json_string(at.value));
    return allows;
}

/* Returns whether the record has changed. */
static bool record_add(struct json_doc *d, struct json *record, const char *repository, const struct json *proofs)
{
    struct json *admitted = json_get(record, repository);
    if (json_type(admitted) == JSON_ARRAY && json_size(admitted) == 0)
        return false;
    if (json_type(admitted) != JSON_ARRAY || json_size(proofs) == 0) {
        json_set(d, record, repository, json_copy(d, proofs));
        return true;
    }
    bool changed = false;
    for (struct json_iterator at = json_iterate(proofs); json_next(&at);) {
        if (json_has_slice(admitted, json_string(at.value)))
            continue;
        if (json_size(admitted) >= IMAGE_ACCESS_PROOFS_MAX)
            json_remove_element(admitted, 0);
        json_append(admitted, json_copy(d, at.value));
        changed = true;
    }
    return changed;
}

int image_access_record(const char *root, struct slice id, const struct image_ref *ref, const struct json *proofs,
                        struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *record = NULL;
    SCOPED_TEXT char *directory = mem_printf("%s/" DIRECTORY, root), *path = record_path(root, id);
    if (host_json_read(path, RECORD_BYTES_MAX, d, &record, NULL) < 0 || json_type(record) != JSON_OBJECT)
        record = json_new_object(d);
    int rv = 0;
    if (record_add(d, record, ref->repository, proofs) && (rv = host_mkdirs(directory, 0700, reterr)) == 0)
        rv = host_json_replace(path, record, 0600, FILE_WRITE_SOON, reterr);
    return rv;
}

void image_access_forget(const char *root, struct slice id)
{
    SCOPED_TEXT char *path = record_path(root, id);
    (void)host_remove_empty(path, NULL); /* a record that stays is still true */
}

int image_access_pull_begin(const char *root, const struct image_ref *ref, const char *owner, struct err *reterr)
{
    SCOPED_TEXT char *directory = pulls_path(root, ref), *path = mem_printf("%s/%s", directory, owner);
    int rv = host_mkdirs(directory, 0700, reterr);
    if (rv == 0)
        rv = host_write_file(path, (struct slice){0}, 0600, reterr);
    return rv;
}

void image_access_pull_end(const char *root, const struct image_ref *ref, const char *owner)
{
    SCOPED_TEXT char *directory = pulls_path(root, ref), *path = mem_printf("%s/%s", directory, owner);
    (void)host_remove_empty(path, NULL);      /* what stays only causes pulls */
    (void)host_remove_empty(directory, NULL); /* it stays for other pulls */
}

/* --- layers --- */

/* `kind` keeps a repository from being named like a proof. */
static char *mark_path(const char *root, const char *layer, const char *kind, struct slice name)
{
    char hash[TLS_SHA256_TEXT];
    tls_sha256_text(name, hash);
    return mem_printf("%s/" IMAGE_ACCESS_LAYERS "/%s/%s-%s", root, layer, kind, hash);
}

static bool has_mark(const char *root, const char *layer, const char *kind, struct slice name)
{
    struct host_stat st;
    SCOPED_TEXT char *path = mark_path(root, layer, kind, name);
    return host_stat(path, &st) == 0;
}

static void mark_add(const char *root, const char *layer, const char *kind, struct slice name)
{
    SCOPED_TEXT char *path = mark_path(root, layer, kind, name);
    (void)host_mkdirs(path, 0700, NULL); /* without it, the layer is downloaded again */
}

bool image_access_allows_layer(const char *root, const char *layer, const struct image_ref *ref,
                               const struct json *proofs)
{
    bool allows =
        has_mark(root, layer, "public", SLICE("")) || has_mark(root, layer, "repository", slice_str(ref->repository));
    for (struct json_iterator at = json_iterate(proofs); !allows && json_next(&at);)
        allows = has_mark(root, layer, "proof", json_string(at.value));
    return allows;
}

void image_access_record_layer(const char *root, const char *layer, const struct image_ref *ref,
                               const struct json *proofs)
{
    if (json_size(proofs) == 0)
        mark_add(root, layer, "public", SLICE(""));
    else
        mark_add(root, layer, "repository", slice_str(ref->repository));
    for (size_t i = 0; i < MIN(json_size(proofs), (size_t)2); i++) /* the login, and its first source */
        mark_add(root, layer, "proof", json_string(json_element(proofs, i)));
}
