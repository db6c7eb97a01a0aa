/* Finds the other stores, changes the membership, and tidies the API afterwards; see membership.h. */
#include "common/base.h"
#include "tools/keelson/membership/membership.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/kube/host_names.h"
#include "common/mem.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/store/store_files.h"
#include "tools/keelson/membership/reserved.h"

#define ASK_MS 2000
#define CONFIRM_MS 5000
#define MOVE_MS 30000
#define AGAIN_MS 250
#define TUNNELS_PATH "/api/v1/namespaces/kube-system/configmaps/keelson-masters" /* netproxy/routes/routes.c */
#define SEEN_FILE "pids/members" /* a line "ID ADDRESS NAME" for each member */

/* --- this host's store --- */

char *own_store_path(const struct cluster *c)
{
    return mem_printf("%s/data/%s/store", c->directory, c->members[0].name);
}

void own_store_read(const struct cluster *c, struct own_store *ret)
{
    _Static_assert(STORE_FILES_MEMBERS_MAX <= STORE_MEMBERS_MAX, "every saved member fits");
    struct store_files files;
    char *path = own_store_path(c);
    store_files_read(path, &files);
    mem_free(path);
    *ret = (struct own_store){.id = files.id != 0 ? files.id : strtoull(c->members[0].store_id, NULL, 16),
                              .replaces = files.replaces,
                              .members = {.count = files.count}};
    for (size_t i = 0; i < files.count; i++) {
        struct member_state *m = &ret->members.list[i];
        *m = (struct member_state){.id = files.members[i].id, .witness = files.members[i].witness};
        memcpy(m->address, files.members[i].address, sizeof m->address);
    }
}

/* --- other stores --- */

static void add_list(struct store_addresses *all, struct slice addresses)
{
    while (addresses.size > 0)
        store_addresses_add(all, slice_cut(&addresses, ','));
}

void membership_addresses(const struct cluster *c, const struct own_store *own, struct store_addresses *ret)
{
    struct store_addresses all = {0};
    SCOPED(buf_release) struct buf learned = {0};
    store_addresses_add_own(&all, c);
    for (size_t i = 0; i < own->members.count; i++)
        store_addresses_add(&all, slice_str(own->members.list[i].address));
    if (state_read(c, "apiservers", &learned))
        add_list(&all, buf_slice(&learned));
    add_list(&all, slice_str(c->host.stores));
    ret->count = all.count - 1;
    memcpy(ret->list, all.list + 1, ret->count * sizeof all.list[0]);
}

/* Asks all stores at once, so that silent ones cost one timeout together. */
static bool fetch_from_any(const struct cluster *c, const struct store_addresses *stores, const char *cluster_id,
                           bool needs_quorum, struct members_state *ret)
{
    struct members_state lists[STORE_ADDRESSES_MAX];
    members_ask(c, stores, !needs_quorum, needs_quorum ? CONFIRM_MS : ASK_MS, lists);
    for (size_t i = 0; i < stores->count; i++) {
        if (strcmp(lists[i].cluster, cluster_id) == 0 && members_fetch_at(c, stores->list[i], &lists[i], NULL) == 0) {
            *ret = lists[i];
            return true;
        }
    }
    return false;
}

int membership_fetch_others(const struct cluster *c, struct members_state *ret, struct err *reterr)
{
    struct own_store own;
    struct store_addresses others;
    own_store_read(c, &own);
    membership_addresses(c, &own, &others);
    if (fetch_from_any(c, &others, c->id, false, ret))
        return 0;
    return err_set(reterr, ERR_UNAVAILABLE, "no store of this cluster responds: keelson doctor shows why");
}

int membership_fetch(const struct cluster *c, struct members_state *ret, struct err *reterr)
{
    const bool runs = process_state(c, &c->members[0], "raftstore", NULL) == PROCESS_RUNNING;
    return runs && members_fetch(c, ret, NULL) == 0 ? 0 : membership_fetch_others(c, ret, reterr);
}

int membership_confirm(const struct cluster *c, struct members_state *s, struct err *reterr)
{
    struct store_addresses stores = {0};
    for (size_t i = 0; i < s->count; i++)
        if (s->list[i].responds)
            store_addresses_add(&stores, slice_str(s->list[i].address));

    if (fetch_from_any(c, &stores, s->cluster, true, s))
        return 0;
    return err_set(reterr, ERR_UNAVAILABLE, "no quorum of the store confirms its members: keelson doctor shows why");
}

/* A responding master other than the member `id`, preferably the leader. NULL: there is none. */
static const struct member_state *other_than(const struct members_state *s, uint64_t id)
{
    const struct member_state *best = NULL;
    for (const struct member_state *m = s->list; m < s->list + s->count; m++)
        if (m->id != id && m->responds && !m->witness && !m->is_learner && (best == NULL || m->leads))
            best = m;
    return best;
}

/* --- changes --- */

int membership_remove(const struct cluster *c, const struct members_state *s, const struct member_state *m,
                      struct err *reterr)
{
    const struct member_state *through = other_than(s, m->id);
    const int rv = membership_can_lose(s, m, reterr);
    if (rv != 0)
        return rv;
    if (through == NULL)
        return err_set(reterr, ERR_CONFLICT, "%s is the only responding master that holds the store's state", m->name);
    return members_remove(c, through->address, m->id, reterr);
}

/* Prefers another store, because members of an older release connect only to the address that they know. */
static int try_move(const struct cluster *c, struct err *reterr)
{
    struct own_store own;
    struct members_state s;
    char address[80];
    plan_store_address(&c->members[0], address, sizeof address);
    own_store_read(c, &own);
    const int rv = membership_fetch(c, &s, reterr);
    const struct member_state *m = rv == 0 ? membership_own(&s, &own) : NULL;
    if (m == NULL)
        return rv != 0 ? rv : err_set(reterr, ERR_NOT_FOUND, "this host is not a member of the store");
    if (strcmp(m->address, address) == 0)
        return 0;
    const struct member_state *through = other_than(&s, m->id);
    return members_move(c, through == NULL ? address : through->address, m->id, reterr);
}

int membership_move(const struct cluster *c, struct err *reterr)
{
    const uint64_t end_ms = monotonic_ms() + MOVE_MS;
    if (strstr(c->store_arguments, "--advertise-") != NULL) /* the administrator manages these addresses */
        return 0;
    for (;; sleep_ms(AGAIN_MS)) {
        const int rv = try_move(c, reterr);
        if (rv == 0)
            return 0;
        if (monotonic_ms() >= end_ms)
            return err_wrap(reterr, rv,
                            "tell the other masters the new address (this needs a quorum; if it cannot return, run "
                            "keelson recover)");
    }
}

/* --- the API --- */

/* Uses another master's apiserver if this host's is stopped. */
static struct api *open_admin(const struct cluster *c, const struct members_state *s, uint64_t gone, struct err *reterr)
{
    const struct member_state *through = other_than(s, gone);
    const bool serves = process_state(c, &c->members[0], "apiserver", NULL) == PROCESS_RUNNING;
    char address[80];
    ip_host_port(serves || through == NULL ? slice_str(c->members[0].address)
                                           : membership_host(slice_str(through->address)),
                 6443, address, sizeof address);
    return cluster_api(c, "admin", address, 0, reterr);
}

static int remove_key(struct api *a, const char *map, const char *key, struct err *reterr)
{
    const int status = api_patch_key(a, map, "data", key, (struct slice){0}, reterr);
    return status == 404 ? 0 : api_result(status, reterr);
}

int membership_forget_tunnel(struct api *a, struct slice host, struct err *reterr)
{
    char key[IP_TEXT_MAX];
    host_key_convert(host, ':', '-', key, sizeof key);
    return remove_key(a, TUNNELS_PATH, key, reterr);
}

/* A witness has no credentials to publish its new address. */
static int follow_witness(struct api *a, const struct member_state *witness, struct err *reterr)
{
    SCOPED_TEXT char *names =
        mem_printf("%.*s %s", SLICE_ARGS(membership_host(slice_str(witness->address))), witness->name);
    return reserved_set(a, witness->name, slice_str(names), reterr);
}

int membership_forget(const struct cluster *c, const struct members_state *s, const struct member_state *gone,
                      struct err *reterr)
{
    const struct member_state *namesake = NULL;
    bool has_address = false, has_id = false;
    char id[17];
    for (const struct member_state *m = s->list; m < s->list + s->count; m++) {
        if (m == gone)
            continue;
        has_id |= m->id == gone->id;
        has_address |= strcmp(m->address, gone->address) == 0;
        namesake = strcmp(m->name, gone->name) == 0 ? m : namesake;
    }
    (void)snprintf(id, sizeof id, "%016" PRIx64, gone->id);
    SCOPED_API struct api *a = open_admin(c, s, gone->id, reterr);
    int rv = a == NULL ? ERR_TLS : 0;
    if (rv == 0 && !has_address)
        rv = membership_forget_tunnel(a, membership_host(slice_str(gone->address)), reterr);
    if (rv == 0 && !has_id)
        rv = remove_key(a, REPORTS_PATH, id, reterr);
    if (rv == 0 && namesake == NULL) /* otherwise the host could not join again as a node */
        rv = reserved_remove(a, gone->name, reterr);
    else if (rv == 0 && namesake->witness)
        rv = follow_witness(a, namesake, reterr);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "remove the entries of %s from ConfigMaps in kube-system", gone->name);
}

static int forget_if_gone(const struct cluster *c, const struct members_state *s, struct slice line, struct err *reterr)
{
    struct member_state seen = {.id = strtoull(line.data, NULL, 16)};
    (void)slice_cut(&line, ' ');
    const struct slice address = slice_cut(&line, ' ');
    (void)snprintf(seen.address, sizeof seen.address, "%.*s", SLICE_ARGS(address));
    (void)snprintf(seen.name, sizeof seen.name, "%.*s", SLICE_ARGS(line));
    for (size_t i = 0; i < s->count; i++)
        if (s->list[i].id == seen.id && strcmp(s->list[i].address, seen.address) == 0)
            return 0;
    return address.size == 0 ? 0 : membership_forget(c, s, &seen, reterr);
}

int membership_follow(const struct cluster *c, const struct members_state *s, struct err *reterr)
{
    SCOPED(buf_release) struct buf before = {0}, now = {0};
    int rv = 0;
    for (const struct member_state *m = s->list; m < s->list + s->count; m++)
        buf_printf(&now, "%016" PRIx64 " %s %s\n", m->id, m->address, m->name);
    (void)state_read(c, SEEN_FILE, &before); /* absent at first */
    for (struct slice rest = buf_slice(&before); rv == 0 && rest.size > 0;)
        rv = forget_if_gone(c, s, slice_cut(&rest, '\n'), reterr);
    if (rv == 0 && !slice_equal(buf_slice(&before), buf_slice(&now)))
        rv = state_write_public(c, SEEN_FILE, buf_slice(&now), reterr);
    return rv;
}
