/* The service account of a new pod: it is found in the cache, and `default`, which the controllers give to a new
 * namespace, is waited for a while. */
#include "common/base.h"

#include "apiserver/verbs/admission/admission.h"
#include "apiserver/write/write_parts.h"
#include "common/mem.h"

static bool namespace_lives(struct api_request *r)
{
    const struct cached *namespace = view_namespace(r);
    return namespace != NULL && !namespace->deleting;
}

/* The account that a new pod asks for, from the cache. */
void account_find(struct api_request *r, struct verb_facts *v)
{
    const struct slice name = admission_account_name(r->write->body);
    v->account = request_find_tree(r, &kind_serviceaccount, r->route.namespace, name);
    v->mounts_tokens = r->api->token_key != NULL && namespace_lives(r);
}

static void account_again(struct api_request *r, int status)
{
    (void)status; /* whether the cache moved on or time is up, the account is looked for once more */
    write_decide(r, (struct slice){NULL, 0}, 0);
}

/* The controllers give a new namespace its account `default` a moment after it was made: a pod that comes before waits,
 * for ACCOUNT_WAIT_MS in all. Other accounts are not waited for. */
bool account_waits(struct api_request *r, const struct verb_facts *v)
{
    struct write *w = r->write;
    struct watch_cache *c = r->api->caches[kinds_index(&kind_serviceaccount)];
    uint64_t now = clock_monotonic_ms(&r->api->env->clock);
    if (v->account != NULL || !v->mounts_tokens || !slice_is(admission_account_name(w->body), "default"))
        return false;
    if (w->account_deadline_ms == 0)
        w->account_deadline_ms = now + ACCOUNT_WAIT_MS;
    if (now >= w->account_deadline_ms)
        return false;
    request_wait(r, c, watch_cache_revision(c) + 1, MIN(w->account_deadline_ms - now, (uint64_t)ACCOUNT_TRY_MS),
                 account_again);
    return true;
}
