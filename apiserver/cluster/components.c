/* ComponentStatuses: the parts of the control plane are asked when somebody reads.
 *
 *   members? (the store's list) ──▶ each member asked how it is, by a connection of its own ──all answered──▶ answer
 *
 * A member is well when it responds, knows a leader and makes progress.
 * Scheduler and controllers have no ports that every apiserver
 * could reach; they are well when the Lease that one of them must hold was renewed lately. What is under way outlives a
 * client that leaves, and holds the apiserver's close up for at most MEMBER_WAIT_MS.
 *
 * GET /keelson.io/v1/members is the same question with a longer answer: who leads, in which term, and how far each member
 * is behind. */
#include "common/base.h"

#include "apiserver/cluster/cluster.h"
#include "apiserver/request/computed_response.h"
#include "common/env/clock.h"
#include "common/mem.h"

#include <inttypes.h>
#include <stdio.h>

#define MEMBER_WAIT_MS 2000
#define LEASE_SLACK_S 5 /* beyond the lease's own duration: a new leader needs time, too */
#define COMPONENTS_MAX (STORE_ENDPOINTS_MAX + 2)

struct member_facts {
    uint64_t id, term;
    int64_t revision;
    char name[64], address[128];
    bool voter, answers;               /* without an answer the rest is nothing */
    struct store_status_result status;
};

struct component {
    char name[32], message[48], error[ERR_MESSAGE_MAX];
    bool healthy;
    struct member_facts member; /* of a member of the store */
};

struct member_probe {
    struct components *owner;
    struct component *component;
    struct store_client *client;
    struct store_call call;
    struct deferred over; /* the library owns the call's arena until done has returned */
};

struct components {
    struct apiserver *api;
    struct api_request *request; /* NULL: the client left */
    struct component list[COMPONENTS_MAX];
    struct member_probe probes[STORE_ENDPOINTS_MAX];
    size_t count, open; /* open: probes whose client is not closed yet */
};

void components_leave(struct components *c)
{
    if (c != NULL)
        c->request = NULL;
}

static struct component *add(struct components *c)
{
    ASSERT(c->count < COMPONENTS_MAX);
    return &c->list[c->count++];
}

static void print(const struct component *x, struct buf *out)
{
    buf_printf(out,
               "\"metadata\":{\"name\":\"%s\"},\"conditions\":[{\"type\":\"Healthy\","
               "\"status\":\"%s\"",
               x->name, x->healthy ? "True" : "False");
    if (x->message[0] != '\0') {
        buf_append_str(out, ",\"message\":");
        json_print_string(slice_str(x->message), out);
    }
    if (x->error[0] != '\0') {
        buf_append_str(out, ",\"error\":");
        json_print_string(slice_str(x->error), out);
    }
    buf_append_str(out, "}]");
}

static void answer_one(struct api_request *r, const struct components *c)
{
    for (size_t i = 0; i < c->count; i++) {
        struct buf members = {0};
        if (!slice_is(r->route.name, c->list[i].name))
            continue;
        print(&c->list[i], &members);
        computed_respond(r, buf_slice(&members));
        buf_release(&members);
        return;
    }
    failure_not_found(&r->failure, r->route.kind, r->route.name);
    request_fail(r);
}

static void answer_list(struct api_request *r, const struct components *c, const struct selection *s)
{
    struct computed_list list;
    struct buf members = {0};
    computed_list_begin(&list, r);
    for (size_t i = 0; i < c->count; i++) {
        const struct cached looked_at = {.name = slice_str(c->list[i].name)}; /* nothing else can be selected by */
        if (!selection_matches(s, r->route.kind, &looked_at))
            continue;
        buf_reset(&members);
        print(&c->list[i], &members);
        computed_list_add(&list, buf_slice(&members));
    }
    computed_list_respond(&list);
    buf_release(&members);
}

/* What is committed: the most that any member knows of. */
static uint64_t newest_commit(const struct components *c)
{
    uint64_t newest = 0;
    for (size_t i = 0; i < c->count; i++)
        newest = MAX(newest, c->list[i].member.status.commit_index);
    return newest;
}

static void print_facts(const struct member_facts *m, uint64_t newest, struct buf *out)
{
    static const char *const roles[] = {[STORE_FOLLOWER] = "follower", [STORE_CANDIDATE] = "candidate", [STORE_LEADER] = "leader"};
    const struct store_status_result *s = &m->status;
    buf_printf(out,
               ",\"role\":\"%s\",\"leader\":\"%016" PRIx64 "\",\"term\":%" PRIu64 ",\"commitIndex\":%" PRIu64
               ",\"appliedIndex\":%" PRIu64 ",\"lag\":%" PRIu64 ",\"revision\":%" PRId64 ",\"stateBytes\":%" PRIu64
               ",\"logBytes\":%" PRIu64 ",\"diskFreeBytes\":%" PRIu64,
               m->voter ? roles[s->role] : "learner", s->leader, m->term, s->commit_index, s->applied_index,
               newest > s->applied_index ? newest - s->applied_index : 0, m->revision, s->state_bytes, s->log_bytes,
               s->disk_free_bytes);
}

static void answer_members(struct api_request *r, const struct components *c)
{
    struct buf out = {0};
    const char *comma = "";
    buf_append_str(&out, "{\"kind\":\"MemberList\",\"apiVersion\":\"keelson.io/v1\",\"metadata\":{},\"items\":[");
    for (size_t i = 0; i < c->count; i++) {
        const struct component *x = &c->list[i];
        if (x->member.id == 0)
            continue;
        buf_printf(&out, "%s{\"id\":\"%016" PRIx64 "\",\"name\":", comma, x->member.id);
        json_print_string(slice_str(x->member.name), &out);
        buf_append_str(&out, ",\"address\":");
        json_print_string(slice_str(x->member.address), &out);
        buf_printf(&out, ",\"healthy\":%s", x->healthy ? "true" : "false");
        if (x->member.answers)
            print_facts(&x->member, newest_commit(c), &out);
        if (x->error[0] != '\0') {
            buf_append_str(&out, ",\"error\":");
            json_print_string(slice_str(x->error), &out);
        }
        buf_append_char(&out, '}');
        comma = ",";
    }
    buf_append_str(&out, "]}\n");
    request_answer(r, 200, "application/json", buf_slice(&out));
    buf_release(&out);
}

static void finish(struct components *c)
{
    struct apiserver *a = c->api;
    struct api_request *r = c->request;
    struct selection s = {0};
    if (r != NULL)
        r->components = NULL;
    if (r != NULL && r->x != NULL && r->route.about == ABOUT_MEMBERS) {
        answer_members(r, c);
    } else if (r != NULL && r->x != NULL && r->route.verb == ROUTE_GET) {
        answer_one(r, c);
    } else if (r != NULL && r->x != NULL && request_selection(r, &s) != 0) {
        request_fail(r);
    } else if (r != NULL && r->x != NULL) {
        answer_list(r, c, &s);
        selection_release(&s);
    }
    mem_free(c);
    api_op_end(a);
}

static void probe_closed(void *arg)
{
    struct member_probe *p = arg;
    if (--p->owner->open == 0)
        finish(p->owner);
}

static void probe_over(struct deferred *d)
{
    struct member_probe *p = container_of(d, struct member_probe, over);
    store_client_close(p->client, probe_closed, p);
}

static void judge(struct component *x, int status, const struct err *why, const struct store_status_result *s)
{
    x->healthy = status == 0 && s->leader != 0 && !s->stalled && !s->disk_hangs && !s->is_lossy;
    if (x->healthy)
        (void)snprintf(x->message, sizeof x->message, "{\"health\":\"true\"}"); /* fits */
    else if (status == 0)
        (void)snprintf(x->error, sizeof x->error, "{\"health\":\"false\",\"reason\":\"%s\"}",
                       s->leader == 0 ? "RAFT NO LEADER" : "NO PROGRESS"); /* fits */
    else
        (void)snprintf(x->error, sizeof x->error, "%s", why == NULL ? err_text(status) : why->message); /* as large */
}

static void probe_done(struct store_call *call, int status, const struct err *why)
{
    struct member_probe *p = container_of(call, struct member_probe, call);
    struct member_facts *m = &p->component->member;
    judge(p->component, status, why, &call->status);
    m->answers = status == 0;
    if (m->answers) {
        m->term = call->header.term;
        m->revision = call->header.revision;
        m->status = call->status;
    }
    loop_defer(&p->owner->api->env->loop, &p->over);
}

static void probe_start(struct components *c, struct component *x, struct slice address)
{
    struct member_probe *p = &c->probes[c->open++];
    char endpoint[128];
    const char *const endpoints[] = {endpoint};
    (void)snprintf(endpoint, sizeof endpoint, "%.*s", SLICE_ARGS(address)); /* host and port are shorter */
    p->owner = c;
    p->component = x;
    p->client = store_client_new(
        c->api->env, &(struct store_client_options){
                         .endpoints = endpoints, .endpoint_count = 1, .pinned = true, .tls = c->api->store_tls});
    p->call.done = probe_done;
    deferred_init(&p->over, probe_over);
    store_status(p->client, &p->call, MEMBER_WAIT_MS);
}

/* The Lease says how long it lasts and when its holder last said that it is there. */
static void add_leader(struct components *c, const char *component, const char *lease)
{
    struct json_doc *d = json_doc_new();
    struct basis read = {.count = 0}; /* not the request's, which must also report a store that is down */
    const struct json *tree = cached_parse(api_find(c->api, &read, &kind_lease, SLICE("kube-system"), slice_str(lease)), d);
    struct component *x = add(c);
    int64_t renewed, now_us = clock_wall_ms(&c->api->env->clock) * 1000;
    (void)snprintf(x->name, sizeof x->name, "%s", component); /* fits */
    if (basis_has_unknown(&read)) {
        (void)snprintf(x->error, sizeof x->error, "this apiserver has not loaded the Leases yet"); /* fits */
    } else if (json_string_at(tree, "spec.holderIdentity").size == 0 ||
        time_parse(json_string_at(tree, "spec.renewTime"), &renewed) != 0) {
        (void)snprintf(x->error, sizeof x->error, "Lease kube-system/%s has no holder", lease); /* fits */
    } else {
        int64_t age = (now_us - renewed) / 1000000;
        x->healthy = age <= json_int_at(tree, "spec.leaseDurationSeconds", 0) + LEASE_SLACK_S;
        if (x->healthy)
            (void)snprintf(x->message, sizeof x->message, "ok"); /* fits */
        else
            (void)snprintf(x->error, sizeof x->error, "Lease kube-system/%s was last renewed %" PRId64 "s ago", lease,
                           age); /* fits */
    }
    basis_release(&read);
    json_doc_free(d);
}

static void note_member(struct member_facts *to, const struct store_member *m)
{
    to->id = m->id;
    to->voter = m->voter;
    (void)snprintf(to->name, sizeof to->name, "%.*s", SLICE_ARGS(m->name));                     /* MEMBER_TEXT_MAX is */
    (void)snprintf(to->address, sizeof to->address, "%.*s", SLICE_ARGS(m->client_address)); /* no more */
}

static void members_done(struct api_request *r, struct store_call *call, int status, const struct err *why)
{
    if (status != 0 && r->route.about == ABOUT_MEMBERS) {
        request_fail_store(r, status, why);
        return;
    }
    struct components *c = NEW(struct components);
    c->api = r->api;
    c->request = r;
    r->components = c;
    r->api->ops_open++;
    add_leader(c, "scheduler", "kube-scheduler");
    add_leader(c, "controller-manager", "kube-controller-manager");
    size_t first = c->count, n = status == 0 ? call->members.count : 1;
    for (size_t i = 0; i < n; i++)
        (void)snprintf(add(c)->name, sizeof c->list[0].name, "etcd-%zu", i); /* fits */
    if (status != 0)
        judge(&c->list[first], status, why, NULL);
    for (size_t i = 0; status == 0 && i < n; i++) {
        struct slice address = call->members.members[i].client_address;
        note_member(&c->list[first + i].member, &call->members.members[i]);
        if (address.size > 0)
            probe_start(c, &c->list[first + i], address);
        else
            judge(&c->list[first + i], ERR_UNAVAILABLE, NULL, NULL);
    }
    if (c->open == 0)
        finish(c);
}

void components_begin(struct api_request *r)
{
    store_member_list(r->api->store, &request_op(r, members_done)->call, true, MEMBER_WAIT_MS);
}
