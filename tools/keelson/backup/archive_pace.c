/* Tells the store how far the archive reaches; see archive_pace.h. */
#include "common/base.h"
#include "tools/keelson/backup/archive_pace.h"

#include "common/crypto/tls.h"
#include "common/env/beat.h"
#include "raftstore/archive.h"
#include "raftstore/client.h"
#include "tools/keelson/backup/archive.h"
#include "tools/keelson/state/files.h"

#define POLL_MS 1000
#define ASK_MS 3000

struct archive_pace {
    struct env *env;
    const struct cluster *c;
    void (*hurry)(void *arg);
    void *arg;
    struct timer poll;
    struct store_client *store; /* replaced after a failure, so that a new address or certificate takes effect */
    struct tls *tls;
    struct store_call call;
    bool has_failed;
    int64_t archived; /* read again only when the store calls the archiver */
};

/* 0 also if the directory cannot be read. The archiver reports that. */
static int64_t read_archived(const struct cluster *c)
{
    struct archive_index x;
    SCOPED_TEXT char *directory = mem_printf(KEELSON_ARCHIVE_DIR, c->directory);
    const bool is_read = archive_index_read(directory, c->id, &x, NULL) == 0;
    const struct archive_entry *newest = is_read ? archive_index_newest(&x) : NULL;
    const int64_t revision = newest == NULL ? 0 : newest->last;

    archive_index_release(&x);
    return revision;
}

static void poll_later(struct archive_pace *p)
{
    loop_timer_start(&p->env->loop, &p->poll, beat_delay_ms(&p->env->clock, POLL_MS, 0));
}

static void on_status(struct store_call *call, int status, const struct err *why)
{
    struct archive_pace *p = container_of(call, struct archive_pace, call);
    (void)why; /* the archiver reports a store that fails */
    p->has_failed = status != 0;
    poll_later(p);
    if (status != 0 || (!call->status.calls_archiver && p->archived <= call->header.revision))
        return;

    const int64_t told = p->archived, archived = read_archived(p->c);
    p->archived = archived <= call->header.revision ? archived : 0; /* the store's data may have been replaced */
    if (p->archived != told)
        loop_timer_start(&p->env->loop, &p->poll, 0);
    else if (call->status.calls_archiver)
        p->hurry(p->arg);
}

static void on_closed(void *arg) { (void)arg; }

static void reconnect(struct archive_pace *p)
{
    if (p->store != NULL)
        store_client_close(p->store, on_closed, NULL);
    tls_unref(p->tls);

    p->tls = cluster_identity(p->c, "store-ca", "store-client", NULL);
    p->store = p->tls == NULL ? NULL : archive_store_client(p->env, p->c, p->tls, true);
}

static void poll_store(struct timer *t)
{
    struct archive_pace *p = container_of(t, struct archive_pace, poll);
    const bool archives = archive_due_s(p->c) != 0;
    if (archives && (p->store == NULL || p->has_failed))
        reconnect(p);
    if (!archives || p->store == NULL) {
        poll_later(p);
        return;
    }

    p->call = (struct store_call){.done = on_status};
    store_archived(p->store, &p->call, p->archived, ASK_MS);
}

void archive_pace_start(struct env *env, const struct cluster *c, void (*hurry)(void *arg), void *arg)
{
    struct archive_pace *p = NEW(struct archive_pace);
    *p = (struct archive_pace){.env = env, .c = c, .hurry = hurry, .arg = arg};
    timer_init(&p->poll, poll_store);
    poll_later(p);
}
