/* See rejoin.h. */
#include "common/base.h"

#include "raftstore/rejoin.h"

#include "common/closing.h"
#include "common/mem.h"
#include "raftstore/client/client.h"

#include <stdio.h>

#define ASK_MS 5000       /* one question to whoever answers */
#define ASK_MAX_MS 20000  /* it grows by ASK_MS with each question: the change may wait for slow disks */
#define ASK_AGAIN_MS 500
#define NAME_BYTES_MAX 96

struct rejoin {
    struct env *env;
    struct rejoin_options options;
    struct file_save save;
    struct disk_job rename;
    char (*files)[NAME_BYTES_MAX]; /* to set aside, from the last to the first */
    size_t file_count, file_capacity;
    char to[NAME_BYTES_MAX];
    struct store_client *client;
    struct store_call call;
    struct timer again;
    struct deferred end_turn;
    unsigned asked;
    bool busy, finished; /* busy: of the disk */
    int status;
    struct err why;
    struct configuration members;
    struct closing close;
};

static void end_turn(struct deferred *d)
{
    struct rejoin *r = container_of(d, struct rejoin, end_turn);
    struct rejoin_options o = r->options;
    struct configuration members = r->members;
    struct err why = r->why;
    int status = r->status;
    const struct closing closing = r->close;
    mem_free(r->files);
    mem_free(r);
    if (closing.begun)
        closing_end(closing);
    else
        o.done(o.arg, status, &o.identity, &members, &why);
}

static void client_closed(void *arg)
{
    struct rejoin *r = arg;
    r->client = NULL;
    loop_defer(&r->env->loop, &r->end_turn);
}

/* Everything that is under way ends first. */
static void settle(struct rejoin *r)
{
    if (r->busy || (!r->close.begun && !r->finished))
        return;
    loop_timer_stop(&r->env->loop, &r->again);
    if (r->client != NULL)
        store_client_close(r->client, client_closed, r);
    else
        loop_defer(&r->env->loop, &r->end_turn);
}

static void finish(struct rejoin *r, int status, const struct err *why)
{
    if (r->finished)
        return;
    r->finished = true;
    r->status = status;
    if (why != NULL)
        r->why = *why;
    if (!r->close.begun)
        settle(r);
}

/* --- asking --- */

static bool take_members(struct rejoin *r, const struct store_members_result *m)
{
    r->members = (struct configuration){0};
    for (size_t i = 0; i < m->count; i++) {
        const struct store_member *from = &m->members[i];
        struct member *to = &r->members.members[r->members.count++];
        *to = (struct member){.id = from->id, .voter = from->voter, .witness = from->witness};
        if (from->id == 0 || !member_text(to->peer_address, from->peer_address) || !member_text(to->client_address, from->client_address))
            return false;
    }
    return configuration_member(&r->members, r->options.identity.member_id) != NULL;
}

static void saved(struct file_save *s, int status, const struct err *why);

/* This directory has none of the votes and entries that the cluster may count on under its ID. */
static void renew(struct rejoin *r)
{
    struct identity *identity = &r->options.identity;
    identity_renew(identity, &r->env->random);
    log_warn(r->env->log, "the member ID was used before, and its log is gone: joining under a new ID", "member=%016llx replaces=%016llx",
             (unsigned long long)identity->member_id, (unsigned long long)identity->replaces);
    r->busy = true;
    r->save.done = saved;
    identity_save(&r->save, &r->env->disk, identity);
}

static void joined(struct file_save *s, int status, const struct err *why)
{
    struct rejoin *r = container_of(s, struct rejoin, save);
    r->busy = false;
    r->close.begun ? settle(r) : finish(r, status, why);
}

static void asked(struct store_call *call, int status, const struct err *why)
{
    struct rejoin *r = container_of(call, struct rejoin, call);
    if (r->close.begun)
        return; /* the client is being closed, which ends it all */
    const bool listed = status == 0 && take_members(r, &call->members);
    bool used = listed ? configuration_member(&r->members, r->options.identity.member_id)->voter : member_refused(why, MEMBER_ID_REMOVED);
    if (used) {
        renew(r);
        return;
    }
    if (listed) {
        log_info(r->env->log, r->options.identity.witness ? "added to the cluster as a witness" : "added to the cluster as a learner", "member=%016llx members=%zu",
                 (unsigned long long)r->options.identity.member_id, r->members.count);
        r->options.identity.joined_term = call->header.term;
        r->busy = true;
        r->save.done = joined;
        identity_joined_save(&r->save, &r->env->disk, &r->options.identity);
        return;
    }
    if (r->asked % 20 == 1)
        log_warn(r->env->log, "not added to the cluster yet", "member=%016llx why=\"%s\"", (unsigned long long)r->options.identity.member_id,
                 status != 0 ? why->message : "this member is not yet in the cluster's member list");
    loop_timer_start(&r->env->loop, &r->again, ASK_AGAIN_MS);
}

static void ask(struct timer *t)
{
    struct rejoin *r = container_of(t, struct rejoin, again);
    const struct rejoin_options *o = &r->options;
    struct store_member_request m = {.verb = STORE_MEMBER_ADD, .id = o->identity.member_id, .replaces = o->identity.replaces,
                                     .automatic = o->automatic, .witness = o->identity.witness, .name = o->name, .peer_address = o->peer_address,
                                     .client_address = o->client_address};
    r->asked++;
    r->call = (struct store_call){.done = asked};
    store_member_change(r->client, &r->call, &m, ASK_MS * MIN(r->asked, (unsigned)(ASK_MAX_MS / ASK_MS)));
}

static void begin_asking(struct rejoin *r)
{
    const char *endpoints[REJOIN_ENDPOINTS_MAX];
    size_t n = 0;
    for (size_t i = 0; i < r->options.endpoint_count && n < STORE_ENDPOINTS_MAX; i++)
        endpoints[n++] = r->options.endpoints[i];
    if (r->client == NULL)
        r->client = store_client_new(r->env, &(struct store_client_options){.endpoints = endpoints, .endpoint_count = n, .tls = r->options.tls});
    ask(&r->again);
}

/* --- setting aside --- */

static void settled(struct file_save *s, int status, const struct err *why)
{
    struct rejoin *r = container_of(s, struct rejoin, save);
    r->busy = false;
    if (status != 0 || r->close.begun)
        r->close.begun ? settle(r) : finish(r, status, why);
    else
        begin_asking(r);
}

static void rename_next(struct rejoin *r);

static void renamed(struct disk_job *job, int status, const struct err *why)
{
    struct rejoin *r = container_of(job, struct rejoin, rename);
    r->busy = false;
    if (status != 0 || r->close.begun)
        r->close.begun ? settle(r) : finish(r, status, why);
    else
        rename_next(r);
}

static void rename_next(struct rejoin *r)
{
    r->busy = true;
    if (r->file_count == 0) {
        r->options.identity.setting_aside = false;
        r->save.done = settled;
        identity_save(&r->save, &r->env->disk, &r->options.identity);
        return;
    }
    const char *name = r->files[--r->file_count];
    (void)snprintf(r->to, sizeof r->to, DAMAGED_PREFIX "%u-%s", r->options.identity.damaged, name);
    r->rename = (struct disk_job){.kind = DISK_RENAME, .name = name, .to = r->to, .done = renamed};
    disk_submit(&r->env->disk, &r->rename);
}

static void collect(void *arg, const char *name)
{
    struct rejoin *r = arg;
    if ((strncmp(name, "log-", 4) != 0 && strncmp(name, "snap", 4) != 0) || strlen(name) + 16 > NAME_BYTES_MAX)
        return;
    if (r->file_count == r->file_capacity) {
        r->file_capacity = MAX((size_t)16, r->file_capacity * 2);
        r->files = mem_realloc(r->files, r->file_capacity * NAME_BYTES_MAX);
    }
    (void)snprintf(r->files[r->file_count++], NAME_BYTES_MAX, "%s", name);
}

static void saved(struct file_save *s, int status, const struct err *why)
{
    struct rejoin *r = container_of(s, struct rejoin, save);
    struct err e;
    r->busy = false;
    if (status == 0 && !r->close.begun && r->options.identity.setting_aside)
        status = disk_list(&r->env->disk, collect, r, &e), why = &e;
    if (status != 0 || r->close.begun)
        r->close.begun ? settle(r) : finish(r, status, why);
    else if (r->options.identity.setting_aside)
        rename_next(r);
    else
        begin_asking(r);
}

struct rejoin *rejoin_new(struct env *env, const struct rejoin_options *o)
{
    struct rejoin *r = NEW(struct rejoin);
    r->env = env;
    r->options = *o;
    timer_init(&r->again, ask);
    deferred_init(&r->end_turn, end_turn);
    r->busy = true;
    r->save.done = saved;
    identity_save(&r->save, &env->disk, &r->options.identity);
    return r;
}

void rejoin_close(struct rejoin *r, void (*closed)(void *arg), void *arg)
{
    ASSERT(!r->close.begun);
    bool ending = r->finished;
    closing_begin(&r->close, closed, arg);
    if (!ending)
        settle(r);
}
