/* Asks the masters' API servers for the digests of their keys; see current_keys.h. */
#include "common/base.h"
#include "tools/keelson/install/current_keys.h"

#include "common/kube/encryption_digest.h"
#include "common/mem.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/backup/handover.h"
#include "tools/keelson/process/clock.h"
#include "tools/keelson/state/files.h"

#define REQUEST_MS 10000
#define RELOAD_MS 4000 /* an API server reloads a changed file within this time */
#define AGAIN_MS 500
#define REMEDY                                                                                                         \
    "once all masters have the same keys, create a new token with keelson token --master. If this host has the "       \
    "encryption configuration already, copy it from a master"

struct digests {
    char file[ENCRYPTION_DIGEST_TEXT];
    char received[ENCRYPTION_DIGEST_TEXT]; /* generated_write may have moved only its provider `identity`; or "" */
};

/* 1.2.0 reports no digest. */
static int compare_one(const struct cluster *c, const char *address, const struct digests *own, struct err *reterr)
{
    SCOPED_API struct api *a = cluster_api(c, "admin", address, REQUEST_MS, reterr);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *report = NULL;
    const int status = a == NULL ? ERR_TLS : api_request(a, "GET", "/debug/damaged-objects", NULL, d, &report, reterr);
    const struct slice theirs = json_string_at(report, ENCRYPTION_DIGEST_FIELD);

    int rv = status == 200 || status == 404 ? 0 : ERR_UNAVAILABLE;
    if (rv == 0 && theirs.size > 0 && !slice_is(theirs, own->file) && !slice_is(theirs, own->received))
        rv = err_set(reterr, ERR_CONFLICT, "the master at %s has other encryption keys than this host: " REMEDY,
                     address);
    return rv;
}

static int compare_all(const struct cluster *c, const struct digests *own, struct err *reterr)
{
    char self[80];
    bool has_compared = false;
    int rv = err_set(reterr, ERR_UNAVAILABLE, "the Service kubernetes lists no other master");
    plan_api_address(&c->members[0], self, sizeof self);

    for (struct slice rest = slice_str(c->host.apiservers); rv != ERR_CONFLICT && rest.size > 0;) {
        SCOPED_TEXT char *address = mem_slice_dup(slice_cut(&rest, ','));
        if (strcmp(address, self) != 0)
            rv = compare_one(c, address, own, reterr);
        has_compared |= rv == 0;
    }

    if (rv == ERR_CONFLICT)
        return rv;
    return has_compared ? 0 : err_wrap(reterr, rv, "compare the encryption keys with a master's");
}

int current_keys_check(const struct cluster *c, struct slice received, struct err *reterr)
{
    struct buf text = {0};
    struct digests own = {0};
    struct err why;
    int rv = handover_encryption(c, &text, &why);
    const bool encrypts = text.size > 0;
    encryption_digest(buf_slice(&text), own.file);
    if (c->has_encryption_key && received.size > 0)
        encryption_digest(received, own.received);
    buf_release(&text);
    if (rv != 0)
        return err_set(reterr, rv, "%.250s: " REMEDY, why.message);

    for (const uint64_t end_ms = monotonic_ms() + RELOAD_MS; encrypts; sleep_ms(AGAIN_MS)) {
        rv = compare_all(c, &own, reterr);
        if (rv != ERR_CONFLICT || monotonic_ms() >= end_ms)
            break;
    }
    return rv;
}
