#include "common/base.h"
#include "tools/keelson/cluster/keelson_members.h"

#include <stdio.h>

#include "common/crypto/tls.h"
#include "common/uv/uv_env.h"
#include "raftstore/client.h"
#include "tools/keelson/cluster/keelson_files.h"

#define ASK_MS 2000
#define CHANGE_MS 10000

struct asking;

struct question {
    struct asking *asking;
    struct store_client *client;
    struct store_call call;
    int status;
    struct err err;
};

struct asking {
    struct uv_env *uv;
    struct tls *tls;
    unsigned open;
};

static void over(void *arg)
{
    struct asking *a = arg;
    if (--a->open == 0)
        uv_env_stop(a->uv);
}

static void begin(struct asking *a, struct question *q, const char *address,
                  void (*done)(struct store_call *call, int status, const struct err *why))
{
    *q = (struct question){.asking = a, .status = ERR_CANCELED, .call = {.done = done}};
    q->client = store_client_new(
        uv_env_env(a->uv),
        &(struct store_client_options){.endpoints = &address, .endpoint_count = 1, .pinned = true, .tls = a->tls});
    a->open++;
}

static void run(struct asking *a)
{
    if (a->open > 0)
        uv_env_run(a->uv, NULL, NULL);
}

static void end(struct asking *a, struct question *all, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        a->open++;
        store_client_close(all[i].client, over, a);
    }
    run(a);
}

static void text_set(char *text, size_t size, struct slice s) { (void)snprintf(text, size, "%.*s", SLICE_ARGS(s)); }

/* --- all members, then each about itself --- */

struct list_question {
    struct question question;
    struct members_state *found;
};

static void listed(struct store_call *call, int status, const struct err *why)
{
    struct list_question *q = container_of(call, struct list_question, question.call);
    q->question.status = status;
    if (status != 0)
        q->question.err = *why;
    for (size_t i = 0; status == 0 && i < MIN(call->members.count, ARRAY_LEN(q->found->list)); i++) {
        const struct store_member *m = &call->members.members[i];
        struct member_state *s = &q->found->list[q->found->count++];
        *s = (struct member_state){.id = m->id, .learns = !m->voter, .witness = m->witness};
        text_set(s->name, sizeof s->name, m->name);
        text_set(s->address, sizeof s->address, m->client_address);
    }
    over(q->question.asking);
}

struct state_question {
    struct question question;
    struct member_state *member;
    uint64_t term, needed;
};

static void told(struct store_call *call, int status, const struct err *why)
{
    struct state_question *q = container_of(call, struct state_question, question.call);
    (void)why; /* who does not answer is told as such */
    if (status == 0) {
        q->member->answers = true;
        q->member->leads = call->status.role == STORE_LEADER;
        q->member->applied = call->status.applied_index;
        q->member->formats = call->status.formats_logged;
        q->term = call->header.term;
        q->needed = call->status.needed;
    }
    over(q->question.asking);
}

static void look_at_each(struct asking *a, struct members_state *ret)
{
    struct state_question each[STORE_MEMBERS_MAX];
    uint64_t most = 0;
    for (size_t i = 0; i < ret->count; i++) {
        begin(a, &each[i].question, ret->list[i].address, told);
        each[i].member = &ret->list[i];
        each[i].term = each[i].needed = 0;
        store_status(each[i].question.client, &each[i].question.call, ASK_MS);
    }
    run(a);
    for (size_t i = 0; i < ret->count; i++) {
        ret->term = MAX(ret->term, each[i].term);
        ret->needed = each[i].needed != 0 ? each[i].needed : ret->needed;
        most = MAX(most, ret->list[i].applied);
        a->open++;
        store_client_close(each[i].question.client, over, a);
    }
    run(a);
    for (size_t i = 0; i < ret->count; i++) { /* who was cut off may believe that it still leads, in an older term */
        ret->list[i].leads = ret->list[i].leads && each[i].term == ret->term;
        ret->list[i].lag = ret->list[i].answers ? most - ret->list[i].applied : 0;
    }
}

static int open_asking(const struct cluster *c, struct asking *ret, struct err *reterr)
{
    *ret =
        (struct asking){.tls = cluster_identity(c, "store-ca", c->witness ? "store-witness" : "store-client", reterr)};
    if (ret->tls == NULL)
        return ERR_TLS;
    ret->uv = uv_env_new("keelson", LOG_ERROR + 1);
    return 0;
}

static void close_asking(struct asking *a)
{
    uv_env_free(a->uv);
    tls_unref(a->tls);
}

int members_look(const struct cluster *c, struct members_state *ret, struct err *reterr)
{
    struct asking a;
    struct list_question q = {.found = ret};
    char own[80];
    *ret = (struct members_state){.count = 0};
    int rv = open_asking(c, &a, reterr);
    if (rv != 0)
        return rv;
    plan_store_address(&c->members[0], own, sizeof own);
    begin(&a, &q.question, own, listed);
    store_member_list(q.question.client, &q.question.call, true, ASK_MS);
    run(&a);
    end(&a, &q.question, 1);
    rv = q.question.status;
    if (rv == 0)
        look_at_each(&a, ret);
    else
        (void)err_set(reterr, rv, "the store on this host: %s", q.question.err.message);
    close_asking(&a);
    return rv;
}

/* --- one leaves, or a key is asked for --- */

struct one_question {
    struct question question;
    struct buf *found;
};

static void answered(struct store_call *call, int status, const struct err *why)
{
    struct one_question *q = container_of(call, struct one_question, question.call);
    q->question.status = status;
    if (status != 0)
        q->question.err = *why;
    else if (q->found != NULL && call->txn.results[0].range.kv_count > 0)
        buf_append_slice(q->found, call->txn.results[0].range.kvs[0].value);
    over(q->question.asking);
}

static int finish(struct asking *a, struct question *q, struct err *reterr)
{
    run(a);
    end(a, q, 1);
    close_asking(a);
    return q->status == 0 ? 0 : err_set(reterr, q->status, "%s", q->err.message);
}

int members_remove(const struct cluster *c, uint64_t id, struct err *reterr)
{
    struct asking a;
    struct one_question q = {.found = NULL};
    char own[80];
    int rv = open_asking(c, &a, reterr);
    if (rv != 0)
        return rv;
    plan_store_address(&c->members[0], own, sizeof own);
    begin(&a, &q.question, own, answered);
    store_member_change(q.question.client, &q.question.call,
                        &(struct store_member_request){.verb = STORE_MEMBER_REMOVE, .id = id}, CHANGE_MS);
    return finish(&a, &q.question, reterr);
}

/* A witness has no keys, so it asks a master. */
static int find_keys(const struct cluster *c, char *ret, size_t size, struct err *reterr)
{
    struct members_state s;
    plan_store_address(&c->members[0], ret, size);
    if (!c->witness)
        return 0;
    int rv = members_look(c, &s, reterr);
    for (size_t i = 0; rv == 0 && i < s.count; i++)
        if (s.list[i].answers && !s.list[i].witness && !s.list[i].learns) {
            (void)snprintf(ret, size, "%s", s.list[i].address);
            return 0;
        }
    return rv != 0 ? rv : err_set(reterr, ERR_UNAVAILABLE, "no master answers");
}

int members_do(const struct cluster *c, const struct kv_op *op, struct buf *ret_value, struct err *reterr)
{
    struct asking a;
    struct one_question q = {.found = op->kind == KV_OP_RANGE ? ret_value : NULL};
    char address[80];
    int rv = find_keys(c, address, sizeof address, reterr);
    if (rv == 0)
        rv = open_asking(c, &a, reterr);
    if (rv != 0)
        return rv;
    begin(&a, &q.question, address, answered);
    store_txn(q.question.client, &q.question.call, &(struct kv_txn){.success = op, .success_count = 1}, CHANGE_MS);
    return finish(&a, &q.question, reterr);
}

const char *member_role(const struct member_state *m)
{
    return !m->answers  ? "no answer"
           : m->leads   ? "leader"
           : m->learns  ? "joining"
           : m->witness ? "witness"
                        : "follower";
}

const char *member_needed(const struct members_state *s)
{
    for (size_t i = 0; i < s->count; i++)
        if (s->needed != 0 && s->list[i].id == s->needed)
            return s->list[i].name;
    return NULL;
}
