/* What an object holds beyond its name (kind.h), in the transaction that writes the object: a claimed key must not
 * exist and is put, one that is given up is deleted. No two objects hold one, whichever replica writes them. */
#include "common/base.h"

#include "apiserver/cluster/cluster.h"
#include "apiserver/write/claims.h"
#include "apiserver/write/write_parts.h"
#include "common/mem.h"

/* Empty for a node port. */
static struct slice address_of(const char *key)
{
    return slice_str(strncmp(key, ADDRESS_KEYS, strlen(ADDRESS_KEYS)) == 0 ? key + strlen(ADDRESS_KEYS) : "");
}

static const struct cached *find_ip_address(struct api_request *r, const char *key)
{
    const struct slice address = address_of(key);
    return address.size == 0 ? NULL : request_find(r, &kind_ipaddress, SLICE(""), address);
}

struct address_check {
    struct api_request *request;
    const char *key;
    bool is_a_users;
};

static void check_address(void *arg)
{
    struct address_check *c = arg;
    const struct cached *object = find_ip_address(c->request, c->key);
    c->is_a_users = object != NULL && !ip_address_is_managed(object);
}

bool claim_is_taken(const struct allocator *a, const char *key)
{
    const struct write *w = a->data;
    struct address_check c = {.request = w->view.impl, .key = key};
    if (map_get(&w->claims->taken, slice_str(key)) != NULL)
        return true;
    if (address_of(key).size > 0)
        request_on_loop(c.request, check_address, &c);
    return c.is_a_users;
}

static bool claims_hold(const struct claims *c, const char *key)
{
    for (size_t i = 0; i < c->count; i++) {
        if (strcmp(c->list[i].key, key) == 0)
            return true;
    }
    return false;
}

static void claims_subtract(const struct claims *a, const struct claims *b, struct claims *ret)
{
    ret->count = 0;
    for (size_t i = 0; i < a->count; i++) {
        if (a->list[i].state == CLAIM_GOOD && !claims_hold(b, a->list[i].key))
            ret->list[ret->count++] = a->list[i];
    }
}

void claims_update(struct api_request *r, const struct json *old)
{
    struct write_claims *c = r->write->claims;
    if (c == NULL)
        return;
    struct claims *before = mem_alloc(sizeof *before), *after = mem_alloc(sizeof *after);
    before->count = after->count = 0; /* the lists are long, and of a few entries mostly */
    if (r->write->result.action == VERB_PUT)
        r->route.kind->claim(&r->api->service_networks, r->write->result.object, after);
    if (old != NULL)
        r->route.kind->claim(&r->api->service_networks, old, before);
    claims_subtract(after, before, &c->fresh);
    claims_subtract(before, after, &c->gone);
    mem_free(before);
    mem_free(after);
}

static struct slice claim_key(struct write_txn *t, const struct claim *claim)
{
    return slice_str(arena_printf(&t->memory, CLAIM_KEYS "%s", claim->key));
}

static struct slice ip_address_key(struct write_txn *t, const struct claim *claim)
{
    return slice_str(arena_printf(&t->memory, "/registry/%s/%s", kind_ipaddress.storage_prefix, address_of(claim->key).data));
}

static const struct kv_range all_claims = {.span = {SLICE(CLAIM_KEYS), SLICE(CLAIM_KEYS_END)}, .keys_only = true};

/* A key that is given up goes only if it is ours: after a hand in the store two objects may claim one. */
static struct kv_op release(struct write_txn *t, const struct claim *claim, struct slice owner)
{
    struct slice key = claim_key(t, claim);
    struct kv_compare *ours = arena_alloc(&t->memory, sizeof *ours);
    struct kv_op *gone = arena_alloc(&t->memory, 2 * sizeof *gone);
    const bool is_address = address_of(claim->key).size > 0;
    *ours =
        (struct kv_compare){.span = {key, {NULL, 0}}, .target = KV_COMPARE_VALUE, .result = KV_EQUAL, .value = owner};
    *gone = (struct kv_op){.kind = KV_OP_DELETE, .delete = {.span = {key, {NULL, 0}}}};
    if (is_address)
        gone[1] = (struct kv_op){.kind = KV_OP_DELETE, .delete = {.span = {.key = ip_address_key(t, claim)}}};
    return (struct kv_op){.kind = KV_OP_TXN,
                          .txn = {.compares = ours, .success = gone, .compare_count = 1, .success_count = is_address ? 2 : 1}};
}

/* A stale object of the allocator is replaced. One of a user that the cache lacks fails the attempt. */
static void put_ip_address(struct api_request *r, struct write_txn *t, const struct claim *claim)
{
    const struct service_address a = {address_of(claim->key), r->route.namespace, buf_slice(&r->write->name)};
    if (a.address.size == 0 || !release_serves(&r->api->release, kind_ipaddress.since))
        return;
    const struct slice key = ip_address_key(t, claim);
    struct buf object = {0};
    char uid[UUID_TEXT_SIZE];
    random_uuid(&r->api->env->random, uid);
    ip_address_print(&a, uid, r->write->facts.now_us, &object);
    if (find_ip_address(r, claim->key) == NULL)
        txn_compare(t, (struct kv_compare){.span = {.key = key}, .target = KV_COMPARE_CREATE, .result = KV_EQUAL});
    txn_do(t, (struct kv_op){.kind = KV_OP_PUT, .put = {.key = key, .value = arena_slice(&t->memory, buf_slice(&object))}});
    buf_release(&object);
}

static void claims_join(struct api_request *r, struct write_txn *t)
{
    struct write_claims *c = r->write->claims;
    if (c == NULL)
        return;
    struct buf text = {0};
    claim_owner(write_cache_key(r), &text);
    struct slice owner = arena_slice(&t->memory, buf_slice(&text));
    buf_release(&text);
    for (size_t i = 0; i < c->fresh.count; i++) {
        struct slice key = claim_key(t, &c->fresh.list[i]);
        txn_compare(t, (struct kv_compare){
                           .span = {key, {NULL, 0}}, .target = KV_COMPARE_CREATE, .result = KV_EQUAL, .number = 0});
        txn_do(t, (struct kv_op){.kind = KV_OP_PUT, .put = {.key = key, .value = owner}});
        put_ip_address(r, t, &c->fresh.list[i]);
    }
    for (size_t i = 0; i < c->gone.count; i++)
        txn_do(t, release(t, &c->gone.list[i], owner));
    txn_look(t, all_claims);
}

/* Notes all that are taken, so that the next attempt chooses others. Returns one that is lost and that the client asked
 * for, or NULL; *ret_any: some is lost. */
static const struct claim *find_lost(struct api_request *r, const struct kv_range_result *range, bool *ret_any)
{
    struct write_claims *c = r->write->claims;
    const struct claim *found = NULL;
    map_release(&c->taken);
    c->taken = (struct map){.entries = NULL};
    for (size_t i = 0; i < range->kv_count; i++)
        (void)map_put(&c->taken, slice_from(range->kvs[i].key, strlen(CLAIM_KEYS)), r);
    for (size_t i = 0; i < c->fresh.count; i++) {
        bool lost = map_get(&c->taken, slice_str(c->fresh.list[i].key)) != NULL;
        *ret_any |= lost;
        if (lost && found == NULL && claims_hold(&c->asked, c->fresh.list[i].key))
            found = &c->fresh.list[i];
    }
    return found;
}

/* 422: `claim` is someone else's. */
static void fail(struct api_request *r, const struct claim *claim)
{
    struct json *bad = NULL;
    if (claim->field[0] == '\0') {
        request_fail_with(r, ERR_INTERNAL, "Internal error occurred: %s", claim->taken);
        return;
    }
    if (json_parse(r->doc, slice_str(claim->value), &bad, NULL) != 0)
        bad = NULL;
    check_fail_at(&r->failure.check, claim->field, CHECK_INVALID, bad, "%s", claim->taken);
    failure_invalid(&r->failure, r->route.kind, buf_slice(&r->write->name));
    request_fail(r);
}

static void choose_again(struct api_request *r)
{
    if (r->write->creating)
        write_decide(r, (struct slice){NULL, 0}, 0);
    else
        write_load_from_store(r);
}

static bool claims_lost(struct api_request *r, const struct kv_range_result *seen)
{
    bool any = false;
    const struct claim *lost = seen == NULL ? NULL : find_lost(r, seen, &any);
    for (size_t i = 0; seen != NULL && i < r->write->claims->fresh.count; i++)
        any |= claim_is_taken(&r->write->allocator, r->write->claims->fresh.list[i].key);
    if (lost != NULL)
        fail(r, lost);
    else if (any && write_tries_again(r))
        choose_again(r);
    return any;
}

const struct write_condition condition_claims = {claims_join, claims_lost};
