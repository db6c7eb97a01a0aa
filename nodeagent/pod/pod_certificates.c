/* Holds a pod's credentials, and keeps their copies in its tmpfs; see pod_certificates.h. */
#include "common/base.h"
#include "nodeagent/pod/pod_certificates.h"

#include "common/encoding/json.h"
#include "common/mem.h"
#include "nodeagent/host/host.h"

#define COPY_BYTES_MAX ((size_t)256 * 1024) /* the API limits a chain to 100 KiB */

void pod_credential_release(struct pod_credential *c)
{
    buf_release(&c->key);
    buf_release(&c->chain);
}

char *pod_certificate_name(const char *volume, size_t source_index)
{
    return mem_printf("%s.%zu", volume, source_index);
}

int pod_certificates_get(const struct pod_certificates *all, const char *volume, size_t source_index,
                         const struct pod_credential **ret, struct err *reterr)
{
    SCOPED_TEXT char *name = pod_certificate_name(volume, source_index);
    const struct pod_certificate *c = all == NULL ? NULL : map_get(&all->by_name, slice_str(name));
    if (c != NULL && c->credential.key.size > 0) {
        *ret = &c->credential;
        return 0;
    }

    if (c != NULL && c->delay.code != 0)
        return err_set(reterr, ERR_UNAVAILABLE, "%s", c->delay.message);
    return err_set(reterr, ERR_UNAVAILABLE, "credential bundle is not issued yet");
}

static void save(const struct pod_credential *c, const char *path)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *copy = json_new_object(d);
    json_set_string(d, copy, "key", buf_slice(&c->key));
    json_set_string(d, copy, "chain", buf_slice(&c->chain));
    json_set_int(d, copy, "renewAt", c->renew_at_ms);
    json_set_int(d, copy, "renewBy", (int64_t)c->renew_by_ms);
    json_set_int(d, copy, "expiresAt", c->expires_at_ms);

    (void)host_json_write(path, copy, 0600, NULL); /* without a copy, the next agent requests a new certificate */
}

static void load(struct pod_credential *c, const char *path)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *copy;
    if (host_json_read(path, COPY_BYTES_MAX, d, &copy, NULL) != 0)
        return;

    buf_append_slice(&c->key, json_string_at(copy, "key"));
    buf_append_slice(&c->chain, json_string_at(copy, "chain"));
    c->renew_at_ms = json_int_at(copy, "renewAt", 0);
    c->renew_by_ms = (uint64_t)json_int_at(copy, "renewBy", 0);
    c->expires_at_ms = json_int_at(copy, "expiresAt", 0);
}

void pod_certificates_keep(struct pod_certificates *all, const char *memory)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&all->by_name, &i)) != NULL;) {
        struct pod_certificate *c = e->value;
        SCOPED_TEXT char *path = mem_printf("%s/certificate.%s.json", memory, e->key);
        if (c->credential.key.size > 0)
            save(&c->credential, path);
        else
            load(&c->credential, path);
    }
    all->is_recalled = true;
}
