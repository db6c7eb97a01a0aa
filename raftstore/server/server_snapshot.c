/* A client reads a snapshot of this member's state. The state is pinned when it begins and let go after the last part, with the
 * connection, or when the client has been idle for too long. Parts are made on the disk's bulk thread: nothing here holds up the loop.
 *
 * Of a snapshot file (snapfile.h) the client asks for one part at a time, so that its own pace is the window. The client's ids follow
 * each other; a part is never made twice, so a lost connection means to begin again. Of a file for etcd (etcdfile.h) the parts
 * follow each other by themselves, as long as the caller is not full. */
#include "common/base.h"

#include "raftstore/server/server_internal.h"

#include "common/mem.h"
#include "raftstore/log/etcdfile.h"
#include "raftstore/log/snapfile.h"

struct snapshot_stream {
    struct server *server;
    struct caller *caller;   /* NULL: it has gone */
    struct list link;        /* in server->snapshots */
    bool for_etcd;
    union {
        struct snapfile_maker maker;
        struct etcdfile_maker etcd; /* for_etcd */
    };
    struct buf part;
    struct disk_job job;
    bool working;            /* `job` is the disk's */
    uint64_t id, next, asked_ms, made;
};

uint64_t serve_snapshot_left(const struct caller *c)
{
    const struct snapshot_stream *t = c->snapshot;
    return t == NULL || !t->for_etcd ? 0 : t->etcd.file_bytes - t->made;
}

static void stream_free(struct snapshot_stream *t)
{
    struct server *s = t->server;
    if (t->caller != NULL)
        t->caller->snapshot = NULL;
    if (t->for_etcd)
        etcdfile_end(&t->etcd);
    else
        snapfile_maker_end(&t->maker);
    buf_release(&t->part);
    list_remove(&t->link);
    s->snapshot_count--;
    mem_free(t);
}

void snapshot_stream_forget(struct snapshot_stream *t)
{
    if (t == NULL)
        return;
    t->caller = NULL;
    if (!t->working)
        stream_free(t);
}

void snapshot_streams_tick(struct server *s)
{
    uint64_t now = server_now_ms(s);
    LIST_FOR_EACH(node, &s->snapshots)
    {
        struct snapshot_stream *t = container_of(node, struct snapshot_stream, link);
        struct caller *waiting = t->for_etcd ? t->caller : NULL; /* the others hear of it when they ask */
        const uint64_t id = t->id;
        if (t->working || t->asked_ms + SNAPSHOT_IDLE_MS >= now)
            continue;
        stream_free(t);
        if (waiting != NULL)
            caller_error(waiting, id, ERR_TIMEOUT, "the snapshot download was idle for too long: start again");
    }
}

static int make_part(struct disk_job *job)
{
    struct snapshot_stream *t = container_of(job, struct snapshot_stream, job);
    buf_reset(&t->part);
    if (!t->for_etcd)
        return snapfile_make(&t->maker, &t->part, &job->err);
    const int status = t->next == 0 ? etcdfile_verify(&t->etcd, &job->err) : 0;
    if (status == 0)
        etcdfile_make(&t->etcd, &t->part);
    return status;
}

static void part_made(struct disk_job *job, int status, const struct err *why)
{
    struct snapshot_stream *t = container_of(job, struct snapshot_stream, job);
    struct server *s = t->server;
    struct kv_header h = server_header(s);
    const bool last = t->for_etcd ? t->etcd.last : t->maker.last;
    if (status == ERR_CORRUPT && !s->close.begun)
        server_quarantine(s, why->message);
    t->working = false;
    t->next++;
    t->made += t->part.size;
    if (t->caller != NULL && status != 0)
        caller_error(t->caller, t->id, status, why->message);
    else if (t->caller != NULL)
        t->caller->front->snapshot(t->caller, t->id, &h, buf_slice(&t->part), last);
    if (t->caller == NULL || status != 0 || last) {
        stream_free(t);
        server_finish_close(s);
    } else if (t->for_etcd) {
        loop_defer(&s->env->loop, &s->pump);
    }
}

static void ask_part(struct snapshot_stream *t, uint64_t id)
{
    t->id = id;
    t->asked_ms = server_now_ms(t->server);
    t->working = true;
    t->job = (struct disk_job){.kind = DISK_WORK, .name = "", .bulk = true, .prepare = make_part, .done = part_made};
    disk_submit(&t->server->env->disk, &t->job);
}

/* Of which entry and configuration it is. */
static int describe(struct server *s, struct snapfile_info *ret)
{
    *ret = (struct snapfile_info){.index = apply_index(s->options.apply), .term = server_status(s).term,
                                  .configuration = *server_configuration(s, false)};
    ret->configuration_index = ret->index;
    memcpy(ret->cluster_id, s->options.cluster_id, STORE_ID_BYTES);
    return ret->index == 0 || ret->term == 0 ? ERR_UNAVAILABLE : 0;
}

static struct snapshot_stream *stream_new(struct caller *c, const struct snapfile_info *info, bool for_etcd)
{
    struct server *s = c->server;
    struct snapshot_stream *t = NEW(struct snapshot_stream);
    t->server = s;
    t->caller = c;
    t->for_etcd = for_etcd;
    if (for_etcd)
        etcdfile_begin(&t->etcd, s->options.apply, info);
    else
        snapfile_maker_begin(&t->maker, s->env, apply_machine(s->options.apply), info);
    list_push_back(&s->snapshots, &t->link);
    s->snapshot_count++;
    c->snapshot = t;
    return t;
}

static struct snapshot_stream *begin(struct caller *c, uint64_t id, bool for_etcd)
{
    struct snapfile_info info;
    if (c->snapshot != NULL && !c->snapshot->working)
        stream_free(c->snapshot); /* the client has begun again */
    if (c->snapshot != NULL || c->server->snapshot_count >= SERVER_SNAPSHOTS_MAX) {
        caller_error(c, id, ERR_BUSY, "too many snapshots are being downloaded from this member");
        return NULL;
    }
    if (describe(c->server, &info) != 0 && !for_etcd) { /* clients of etcd would try again and again; an empty store is one, too */
        caller_error(c, id, ERR_UNAVAILABLE, "this member has no state yet");
        return NULL;
    }
    return stream_new(c, &info, for_etcd);
}

void serve_snapshot(struct caller *c, uint64_t id, uint64_t number)
{
    struct snapshot_stream *t = c->snapshot;
    if (!caller_served_locally(c, id) || !caller_admits(c, id, ROLE_MAINTENANCE) || !caller_root(c, id)) /* it is every key there is */
        return;
    if (number > 0 && (t == NULL || t->working || t->next != number)) {
        caller_error(c, id, ERR_NOT_FOUND, "the snapshot download was canceled, because its connection was lost or idle: start again");
        return;
    }
    if (number == 0 && (t = begin(c, id, false)) == NULL)
        return;
    ask_part(t, id);
}

void serve_etcd_snapshot(struct caller *c, uint64_t id)
{
    struct snapshot_stream *t;
    if (caller_served_locally(c, id) && caller_admits(c, id, ROLE_MAINTENANCE) && caller_root(c, id) && (t = begin(c, id, true)) != NULL)
        ask_part(t, id);
}

void snapshot_streams_pump(struct server *s)
{
    LIST_FOR_EACH(node, &s->snapshots)
    {
        struct snapshot_stream *t = container_of(node, struct snapshot_stream, link);
        if (t->for_etcd && !t->working && !t->caller->front->full(t->caller))
            ask_part(t, t->id);
    }
}
