/* etcd's Cluster, Maintenance and Health services. methods.c lists their functions. */
#include "common/base.h"
#include "raftstore/etcd/messages.h"
#include "raftstore/etcd/methods.h"
#include "raftstore/server/roles.h"
#include "raftstore/server/server.h"

static struct etcd_call *of_caller(struct caller *c) { return container_of(c, struct etcd_call, caller); }

/* --- members --- */

/* Strips the scheme from "https://10.0.0.1:2380", because members are known by HOST:PORT. */
static struct slice address_of(struct slice url)
{
    static const char *const schemes[] = {"https://", "http://"};
    for (size_t i = 0; i < ARRAY_LEN(schemes); i++)
        if (slice_has_prefix(url, slice_str(schemes[i])))
            return slice_from(url, strlen(schemes[i]));
    return url;
}

static void ask_member(struct etcd_call *c, struct member_request request)
{
    c->asked = request.verb == MEMBER_ADD ? (int64_t)request.id : 0;
    serve_member(&c->caller, 0, &request);
}

/* Fails the call if the repeated field has several URLs, because a member has only one peer address. */
static bool check_peer_urls(struct etcd_call *c, struct slice message, unsigned number)
{
    struct proto_field f;
    size_t count = 0;
    for (struct proto_reader r = proto_reader(message); proto_next(&r, &f);)
        count += f.number == number;
    if (count > 1)
        grpc_finish(&c->grpc, GRPC_INVALID_ARGUMENT, SLICE("a member has one peer address: give only one peer URL"));
    return count <= 1;
}

void etcd_member_add(struct etcd_call *c, struct slice message)
{
    struct etcd_fields fields;
    if (etcd_take_fields(c, message, &fields) && check_peer_urls(c, message, 1))
        ask_member(c, (struct member_request){.verb = MEMBER_ADD,
                                              .id = random_u64(&etcd_of(c)->env->random) | 1,
                                              .peer_address = address_of(fields.text[1]),
                                              .name = SLICE(""),
                                              .client_address = SLICE(""),
                                              .new_address = true,
                                              .automatic = fields.number[2] == 0});
}

static void about_member(struct etcd_call *c, struct slice message, enum member_verb verb)
{
    struct etcd_fields fields;
    if (etcd_take_fields(c, message, &fields) && (verb != MEMBER_UPDATE || check_peer_urls(c, message, 2)))
        ask_member(
            c, (struct member_request){.verb = verb,
                                       .id = fields.number[1],
                                       .peer_address = verb == MEMBER_UPDATE ? address_of(fields.text[2]) : SLICE(""),
                                       .name = SLICE(""),
                                       .client_address = SLICE("")});
}

void etcd_member_remove(struct etcd_call *c, struct slice message) { about_member(c, message, MEMBER_REMOVE); }
void etcd_member_update(struct etcd_call *c, struct slice message) { about_member(c, message, MEMBER_UPDATE); }
void etcd_member_promote(struct etcd_call *c, struct slice message) { about_member(c, message, MEMBER_PROMOTE); }
void etcd_move_leader(struct etcd_call *c, struct slice message) { about_member(c, message, MEMBER_LEAD); }

void etcd_member_list(struct etcd_call *c, struct slice message)
{
    struct etcd_fields fields;
    if (etcd_take_fields(c, message, &fields))
        serve_members(&c->caller, 0, fields.number[1] == 0);
}

void etcd_members(struct caller *caller, uint64_t id, const struct kv_header *h, const struct configuration *members)
{
    struct etcd_call *c = of_caller(caller);
    const bool tls = etcd_of(c)->tls;
    const struct member *added = configuration_member(members, (uint64_t)c->asked);
    size_t mark;
    struct buf *out = etcd_response_begin(c, h, &mark);
    (void)id;
    if (added != NULL)
        etcd_put_member(out, 2, added, tls);
    for (size_t i = 0; i < members->count && c->method->message != etcd_move_leader; i++)
        etcd_put_member(out, added != NULL ? 3 : 2, &members->members[i], tls);
    etcd_response_end(c, mark);
}

/* --- maintenance --- */

static const char *const alarm_names[] = {[1] = "NOSPACE", [2] = "CORRUPT"};

static bool is_raised(const struct etcd_call *c, unsigned alarm)
{
    struct server_metrics m;
    server_metrics(c->caller.server, &m);
    return alarm == 1 ? m.space_low : m.quarantined;
}

void etcd_status_ask(struct etcd_call *c, struct slice message)
{
    if (!etcd_take_nothing(c, message))
        return;
    serve_status(&c->caller, 0);
}

void etcd_status(struct caller *caller, uint64_t id, const struct kv_header *h, const struct member_status *m)
{
    struct etcd_call *c = of_caller(caller);
    const struct driver_status *d = &m->consensus;
    size_t mark;
    if (d->catching_up) { /* its revision may be older than one that it reported before it restarted */
        etcd_fail(c, ERR_UNAVAILABLE, SERVER_CATCHING_UP_TEXT);
        return;
    }
    struct buf *out = etcd_response_begin(c, h, &mark);
    (void)id;
    proto_put_bytes(out, 2, SLICE(ETCD_API_VERSION));
    proto_put_uint(out, 3, m->state_bytes);
    proto_put_uint(out, 4, d->leader);
    proto_put_uint(out, 5, d->commit_index);
    proto_put_uint(out, 6, d->term);
    proto_put_uint(out, 7, d->applied_index);
    if (d->leader == 0)
        proto_put_bytes(out, 8, slice_str(store_error_row(STORE_NO_LEADER)->text));
    if (d->disk_hangs || d->stalled_ms > 0)
        proto_put_bytes(out, 8, slice_str(d->disk_hangs ? STORE_DISK_HANGS_TEXT : STORE_STALLED_TEXT));
    if (d->is_lossy)
        proto_put_bytes(out, 8, SLICE(STORE_LOSSY_TEXT));
    for (unsigned alarm = 1; alarm < ARRAY_LEN(alarm_names); alarm++) {
        SCOPED(buf_release) struct buf text = {0};
        if (is_raised(c, alarm))
            buf_printf(&text, "memberID:%llu alarm:%s", (unsigned long long)h->member_id, alarm_names[alarm]);
        proto_put_bytes(out, 8, buf_slice(&text));
    }
    proto_put_uint(out, 9, m->state_bytes);
    proto_put_uint(out, 10, m->learner);
    proto_put_bytes(out, 11, SLICE(ETCD_STORAGE_VERSION));
    proto_put_uint(out, 12, m->quota_bytes);
    proto_add_bytes(out, 13, SLICE("")); /* no downgrade is enabled */
    etcd_response_end(c, mark);
}

void etcd_hash_ask(struct etcd_call *c, struct slice message)
{
    struct etcd_fields fields;
    if (!etcd_take_fields(c, message, &fields))
        return;
    c->asked = (int64_t)fields.number[1];
    serve_hash(&c->caller, 0);
}

void etcd_hash(struct caller *caller, uint64_t id, const struct kv_header *h, const struct member_hash *m)
{
    struct etcd_call *c = of_caller(caller);
    size_t mark;
    (void)id;
    if (c->asked > h->revision) {
        etcd_fail(c, ERR_FUTURE_REVISION, store_error_row(STORE_FUTURE_REVISION)->text);
        return;
    }
    if (c->asked != 0 && c->asked != h->revision) {
        grpc_finish(&c->grpc, GRPC_UNIMPLEMENTED, SLICE("only the hash of the newest revision is available"));
        return;
    }
    struct buf *out = etcd_response_begin(c, h, &mark);
    proto_put_uint(out, 2, etcd_short_hash(m->keys));
    proto_put_uint(out, 3, (uint64_t)etcd_compact_revision(m->compact_revision));
    proto_put_uint(out, 4, (uint64_t)h->revision);
    etcd_response_end(c, mark);
}

/* Alarms never need clearing: writes resume as soon as there is free space. */
void etcd_alarm(struct etcd_call *c, struct slice message)
{
    struct kv_header h = caller_header(&c->caller);
    struct etcd_fields fields;
    size_t mark;
    if (!etcd_take_fields(c, message, &fields) || !(fields.number[1] == 0 ? caller_user : caller_root)(&c->caller, 0))
        return;
    if (fields.number[1] == 1) { /* ACTIVATE; etcd would refuse writes from now on */
        grpc_finish(&c->grpc, GRPC_UNIMPLEMENTED, SLICE("only a member can raise an alarm"));
        return;
    }
    struct buf *out = etcd_response_begin(c, &h, &mark);
    for (unsigned alarm = 1; alarm < ARRAY_LEN(alarm_names); alarm++) {
        if (!is_raised(c, alarm))
            continue;
        const size_t member = proto_begin(out, 2);
        proto_put_uint(out, 1, h.member_id);
        proto_put_uint(out, 2, alarm);
        proto_end(out, member);
    }
    etcd_response_end(c, mark);
}

/* Not etcd's. The member keeps the ID of the cluster that has replaced its own, in memory and without consensus, for
 * its host's supervisor (tools/keelson/membership/obsolete_masters.h). An empty request only reads it. */
void etcd_successor(struct etcd_call *c, struct slice message)
{
    struct etcd_front *f = etcd_of(c);
    struct etcd_fields fields;
    size_t mark;
    if (!etcd_take_fields(c, message, &fields))
        return;
    const struct slice id = fields.text[1];
    if (!caller_may(&c->caller, ROLE_MAINTENANCE, NULL) &&
        (id.size != 0 || !caller_may(&c->caller, ROLE_MEMBER, NULL))) {
        etcd_fail(c, ERR_PERMISSION, store_error_row(STORE_PERMISSION_DENIED)->text);
        return;
    }
    if (id.size != 0 && id.size != sizeof f->successor - 1) {
        etcd_fail(c, ERR_INVALID, "a cluster ID has 32 hexadecimal digits");
        return;
    }
    if (id.size != 0)
        memcpy(f->successor, id.data, id.size);
    const struct kv_header h = caller_header(&c->caller);
    proto_put_bytes(etcd_response_begin(c, &h, &mark), 2, slice_str(f->successor));
    etcd_response_end(c, mark);
}

/* --- methods without effect, and health --- */

void etcd_done(struct etcd_call *c, struct slice message)
{
    struct kv_header h = caller_header(&c->caller);
    size_t mark;
    if (!etcd_take_nothing(c, message))
        return;
    if (!caller_root(&c->caller, 0))
        return;
    (void)etcd_response_begin(c, &h, &mark);
    etcd_response_end(c, mark);
}

void etcd_healthy(struct etcd_call *c, struct slice message)
{
    struct proto_reader r = proto_reader(message);
    struct proto_field f;
    size_t mark;
    while (proto_next(&r, &f))
        if (f.number == 1 && f.bytes.size > 0) { /* a named service; the server has none */
            etcd_fail(c, ERR_NOT_FOUND, "unknown service");
            return;
        }
    proto_put_uint(grpc_message_begin(&c->grpc, &mark), 1,
                   server_trusted(c->caller.server, NULL) == 0 ? 1 : 2); /* SERVING or not */
    etcd_response_end(c, mark);
}
