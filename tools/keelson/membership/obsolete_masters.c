/* Tells the masters from before a restore or a recovery that they are obsolete; see obsolete_masters.h. */
#include "common/base.h"
#include "tools/keelson/membership/obsolete_masters.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "common/crypto/tls.h"
#include "common/env/clock.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/membership/epoch.h"
#include "tools/keelson/process/task.h"
#include "tools/keelson/membership/membership.h"
#include "tools/keelson/membership/reserved.h"

#define OBSOLETE_MASTERS_FILE "former-masters" /* the store's revision at that time, then HOST:PORT in each line */
#define REPLACED (-1)                          /* in place of the revision */
#define NEVER_REPLACED INT64_MAX
#define LEASES "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
#define REMEMBER_S (30 * 86400) /* afterwards other hosts probably have their addresses */
#define ASK_MS 1000
#define SEND_MS 3000

/* Returns the revision. */
static int64_t read_file(const struct cluster *c, struct store_addresses *all)
{
    SCOPED(buf_release) struct buf text = {0};
    (void)state_read(c, OBSOLETE_MASTERS_FILE, &text); /* most masters have none */
    struct slice rest = buf_slice(&text);
    const int64_t revision = slice_cut(&rest, '\n').size > 0 ? strtoll(text.data, NULL, 10) : INT64_MAX;
    while (rest.size > 0)
        store_addresses_add(all, slice_cut(&rest, '\n'));
    return revision;
}

static int write_file(const struct cluster *c, int64_t revision, const struct store_addresses *all, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    buf_printf(&text, "%lld\n", (long long)revision);
    for (size_t i = 0; i < all->count; i++)
        buf_printf(&text, "%s\n", all->list[i]);
    return state_write_public(c, OBSOLETE_MASTERS_FILE, buf_slice(&text), reterr);
}

static int64_t revision_of(const struct json *object)
{
    const struct slice version = json_string_at(object, "metadata.resourceVersion");
    return version.size == 0 ? 0 : strtoll(version.data, NULL, 10);
}

int obsolete_masters_decide(const struct cluster *c, enum obsolete_masters_rule rule, struct err *reterr)
{
    struct store_addresses all = {0};
    (void)read_file(c, &all);
    return write_file(c, rule == OBSOLETE_MASTERS_REPLACED ? REPLACED : NEVER_REPLACED, &all, reterr);
}

int obsolete_masters_remember(struct api *a, const struct cluster *c, struct err *reterr)
{
    struct store_addresses all = {0};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *leases;
    int rv = api_get(a, LEASES, d, &leases, reterr);
    if (rv == 0)
        rv = reserved_addresses(a, &all, reterr);
    (void)read_file(c, &all); /* left by an interrupted attempt, or an earlier recovery */
    if (rv == 0)
        rv = write_file(c, revision_of(leases), &all, reterr);
    return rv;
}

static bool is_before(const struct json *lease, const char *field, uint64_t epoch)
{
    int64_t us;
    return time_parse(json_string_at(lease, field), &us) != 0 || us / 1000 < (int64_t)epoch;
}

/* True for a Lease that was created before this epoch, and has been renewed in it. */
static bool has_moved(const struct json *lease, uint64_t epoch)
{
    return is_before(lease, "metadata.creationTimestamp", epoch) && !is_before(lease, "spec.renewTime", epoch);
}

/* The other old masters find the new store at that address, and stop. */
static bool has_old_master(const struct cluster *c, const struct store_addresses *former)
{
    struct own_store own;
    own_store_read(c, &own);
    for (const struct member_state *m = own.members.list; m < own.members.list + own.members.count; m++)
        for (size_t i = 0; i < former->count; i++)
            if (m->id != own.id && strcmp(m->address, former->list[i]) == 0)
                return true;
    return false;
}

bool obsolete_masters_are_dismissed(const struct cluster *c)
{
    struct store_addresses unused = {0};
    return read_file(c, &unused) == REPLACED;
}

static bool are_replaced(const struct cluster *c)
{
    struct store_addresses former = {0};
    const int64_t revision = read_file(c, &former);
    if (revision == REPLACED || revision == NEVER_REPLACED)
        return revision == REPLACED;
    if (has_old_master(c, &former))
        return true;
    struct err why;
    SCOPED_API struct api *a = cluster_admin(c, &why);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *list = NULL;
    bool has = false;
    if (a != NULL) /* an error lists no Leases */
        (void)api_request(a, "GET", LEASES, NULL, d, &list, &why);
    for (struct json_iterator i = json_iterate(json_get(list, "items")); !has && json_next(&i);)
        has = !slice_is(json_string_at(i.value, "metadata.name"), c->host.name) && revision_of(i.value) > revision &&
              has_moved(i.value, epoch_of(slice_str(c->id)));
    return has;
}

static bool is_forgotten(const struct cluster *c)
{
    return time(NULL) - (int64_t)(epoch_of(slice_str(c->id)) / 1000) > REMEMBER_S;
}

int obsolete_masters_probe(const struct cluster *c, const struct store_addresses *all, struct err *reterr)
{
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < all->count; i++) {
        const struct slice host = membership_host(slice_str(all->list[i]));
        struct buf id = {0};
        struct err why;
        char address[80];
        if (slice_is(host, c->members[0].address))
            continue;
        ip_host_port(host, 6443, address, sizeof address);
        struct api *a = api_open(&(struct api_options){.address = address, .timeout_ms = SEND_MS});
        const int status = api_probe(a, "/readyz?store-id", &id, &why);
        if (status == ERR_CANCELED)
            rv = err_set(reterr, status, "%s", why.message);
        else if (status > 0 && !slice_is(buf_slice(&id), c->id))
            rv = err_set(reterr, ERR_CONFLICT, "a master of the original cluster responds at %s", address);
        buf_release(&id);
    }
    return rv;
}

/* Sends `id`, unless it is "". Returns the HTTP status or an error, and the epoch that the store has. */
static int exchange(const struct cluster *c, const char *address, const char *id, uint64_t *ret_epoch, struct err *why)
{
    struct tls *tls = cluster_identity(c, "store-ca", c->host.witness ? "store-witness" : "store-client", why);
    if (tls == NULL)
        return ERR_TLS;
    struct api *a = api_open(&(struct api_options){.address = address, .tls = tls, .timeout_ms = SEND_MS});
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *request = json_new_object(d), *response;
    json_set_str(d, request, "cluster", id);
    const int status = api_request(a, "POST", OBSOLETE_MASTERS_PATH, request, d, &response, why);
    *ret_epoch = epoch_of(json_string_at(response, "cluster"));
    api_close(a);
    tls_unref(tls);
    return status;
}

/* Masters that joined after the backup are known only to the old stores. */
static int remember_members(const struct cluster *c, const struct members_state *old, struct err *reterr)
{
    struct store_addresses all = {0};
    const int64_t revision = read_file(c, &all);
    const size_t before = all.count;
    for (size_t i = 0; i < old->count; i++)
        store_addresses_add(&all, slice_str(old->list[i].address));
    return all.count == before ? 0 : write_file(c, revision, &all, reterr);
}

static int notify(const struct cluster *c, const char *address, struct err *reterr)
{
    uint64_t epoch;
    const int status = exchange(c, address, c->id, &epoch, reterr);
    if (status == 200)
        (void)fprintf(stderr, "the master at %s has been told that it is obsolete\n", address);
    if (status < 0 || status == 200) /* it may have just stopped */
        return 0;
    return err_wrap(reterr, reterr->code, "stop the obsolete master at %s (run keelson down there)", address);
}

int obsolete_masters_notify(const struct cluster *c, const struct members_state *current, struct err *reterr)
{
    const uint64_t epoch = epoch_of(slice_str(c->id));
    struct store_addresses all = {0}, former = {0};
    struct members_state lists[STORE_ADDRESSES_MAX];
    int rv = 0;
    if (c->host.trial || is_forgotten(c))
        return 0;
    for (size_t i = 0; i < current->count; i++)
        store_addresses_add(&all, slice_str(current->list[i].address));
    const size_t current_count = all.count;
    (void)read_file(c, &all);
    for (size_t i = current_count; i < all.count; i++)
        store_addresses_add(&former, slice_str(all.list[i]));
    members_ask(c, &former, true, ASK_MS, lists);
    for (size_t i = 0; rv == 0 && i < former.count; i++) {
        if (lists[i].count == 0 || epoch_of(slice_str(lists[i].cluster)) >= epoch)
            continue;
        rv = remember_members(c, &lists[i], reterr);
        if (rv == 0 && are_replaced(c))
            rv = notify(c, former.list[i], reterr);
    }
    return rv == 0 && former.count > 0 ? TASK_PENDING : rv;
}

uint64_t obsolete_masters_successor(const struct cluster *c)
{
    char own[80];
    uint64_t epoch = 0;
    struct err why;
    plan_store_address(&c->members[0], own, sizeof own);
    return exchange(c, own, "", &epoch, &why) == 200 ? epoch : 0;
}
