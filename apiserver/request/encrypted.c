/* Defers or fails the requests that need a value which cannot be decrypted; see encrypted.h. */
#include "common/base.h"

#include "apiserver/cache/stored.h"
#include "apiserver/request/encrypted.h"

static void fail(struct api_request *r, const char *why)
{
    request_fail_with(r, ERR_INTERNAL, "Internal error occurred: %s", why);
}

void encrypted_fail(struct api_request *r, const struct kind *k, struct slice value)
{
    struct err why;
    stored_explain_encrypted(k, value, &why);
    fail(r, why.message);
}

void encrypted_fail_wait(struct api_request *r)
{
    const struct watch_cache *own = r->entry == NULL ? NULL : r->entry->cache;
    const struct cache_pause *pause = own == NULL ? NULL : watch_cache_paused(own);
    fail(r, pause != NULL ? pause->why.message : "cannot decrypt some stored objects that this request needs");
}

static void waited(struct api_request *r, int status)
{
    if (status != 0)
        request_fail_wait(r, status);
    else
        request_restart(r, 0);
}

bool encrypted_defers(struct api_request *r, const struct kv *current)
{
    if (!stored_is_encrypted(current->value))
        return false;

    struct watch_cache *c = request_cache(r);
    if (c == NULL || r->api->closing) {
        encrypted_fail(r, r->route.kind, current->value);
        return true;
    }

    watch_cache_pause(c, current); /* it may have read the object before the key was removed */
    request_wait(r, c, current->mod_revision, FRESH_WAIT_MS, waited);
    return true;
}
