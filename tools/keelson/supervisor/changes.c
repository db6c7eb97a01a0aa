/* Watches the inputs of the supervisor's tasks; see changes.h. */
#include "common/base.h"
#include "tools/keelson/supervisor/changes.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/inotify.h>

#include "common/crypto/tls.h"
#include "common/encoding/json_scan.h"
#include "common/env/beat.h"
#include "common/mem.h"
#include "common/uv/uv_env.h"
#include "common/uv/uv_fd.h"
#include "raftstore/client.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/backup/backup.h"
#include "tools/keelson/membership/obsolete_masters.h"
#include "tools/keelson/pki/rotation.h"
#include "tools/keelson/install/cluster_settings.h"
#include "tools/keelson/membership/retirement.h"

#define POLL_MS (RETIREMENT_LOOK_S * 1000) /* between polls of the store, and restarts of an ended watch */
#define ASK_MS 1000
#define SYSTEM_MAPS "/api/v1/namespaces/kube-system/configmaps"
#define NAMED "?watch=1&fieldSelector=metadata.name="

static const struct {
    enum change change;
    const char *path;
} watched[] = {
    {CHANGE_ROTATION, ROTATION_MAPS NAMED ROTATION_NAME},
    {CHANGE_SETTINGS, SYSTEM_MAPS NAMED CLUSTER_SETTINGS_NAME},
    {CHANGE_BACKUPS, SYSTEM_MAPS NAMED BACKUPS_NAME},
};

struct api_watch {
    struct changes *owner;
    enum change change;
    struct http_call call;
    char *url; /* NULL: it is not running */
};

struct changes {
    struct env *env;
    const struct cluster *c;
    void (*notify)(void *arg);
    void *arg;
    unsigned changed;
    struct uv_fd *inotify; /* NULL: the user has too many */
    bool watches_files;
    struct api_watch watches[ARRAY_LEN(watched)];
    struct timer poll;
    struct store_client *store; /* replaced after a failure, so that a new address or certificate takes effect */
    struct tls *store_tls;
    struct store_call call;
    struct http_call successor;
    char successor_url[128];
    struct buf state, known; /* the store's responses in this poll, and in the last one; empty: that one failed */
};

static void note(struct changes *w, enum change change)
{
    w->changed |= change;
    w->notify(w->arg);
}

/* --- files --- */

/* A directory that is created later is an event in its parent, after which this is called again. */
static bool watch_directories(struct changes *w)
{
    static const char *const names[] = {".", "pids", "pki", "backups", "data", "data/balance", "data/node"};
    bool watches = w->inotify != NULL;
    for (size_t i = 0; watches && i < ARRAY_LEN(names); i++) {
        SCOPED_TEXT char *path = mem_printf("%s/%s", w->c->directory, names[i]);
        watches = inotify_add_watch(uv_fd_number(w->inotify), path,
                                    IN_CREATE | IN_DELETE | IN_MODIFY | IN_ATTRIB | IN_MOVE | IN_MOVE_SELF) >= 0 ||
                  (errno == ENOENT && i > 0);
    }
    return watches;
}

static void on_files(void *arg, struct slice events)
{
    (void)events;
    note(arg, CHANGE_FILES);
}

static void on_inotify_end(void *arg)
{
    struct changes *w = arg;
    uv_fd_free(w->inotify);
    w->inotify = NULL;
    note(w, CHANGE_FILES);
}

/* --- the API --- */

static void on_events(struct http_call *call, struct slice events)
{
    struct api_watch *watch = call->data;
    (void)events;
    note(watch->owner, watch->change);
}

static void on_watch_end(struct http_call *call, int status, const struct err *why)
{
    struct api_watch *watch = call->data;
    (void)status, (void)why; /* the tasks report an API that fails */
    buf_release(&call->response);
    buf_release(&call->content_type);
    tls_unref(call->tls);
    mem_free(watch->url);
    watch->url = NULL;
    watch->owner->changed |= watch->change;
}

static void start_watches(struct changes *w)
{
    struct tls *tls = NULL;
    char address[80];
    plan_api_address(&w->c->members[0], address, sizeof address);
    for (size_t i = 0; i < ARRAY_LEN(watched); i++) {
        struct api_watch *watch = &w->watches[i];
        if (watch->url != NULL)
            continue;
        if (tls == NULL && (tls = cluster_identity(w->c, "ca", "admin", NULL)) == NULL)
            return;
        watch->url = mem_printf("https://%s%s", address, watched[i].path);
        watch->call = (struct http_call){.method = "GET",
                                         .url = watch->url,
                                         .tls = tls_ref(tls),
                                         .on_data = on_events,
                                         .done = on_watch_end,
                                         .data = watch};
        http_call_start(&w->env->http, &watch->call);
    }
    tls_unref(tls);
}

/* --- the store --- */

static void on_store_closed(void *arg) { (void)arg; }

static void poll_end(struct changes *w, int status)
{
    if (status != 0)
        buf_reset(&w->state);
    if (!slice_equal(buf_slice(&w->state), buf_slice(&w->known)))
        note(w, CHANGE_STORE);
    buf_reset(&w->known);
    buf_append_slice(&w->known, buf_slice(&w->state));
    loop_timer_start(&w->env->loop, &w->poll, beat_delay_ms(&w->env->clock, POLL_MS, 0));
}

static void on_successor(struct http_call *call, int status, const struct err *why)
{
    struct changes *w = container_of(call, struct changes, successor);
    static const char *const paths[] = {"cluster"};
    struct slice id = {0};
    (void)why; /* the task asks again */
    if (status == 0 && json_pick(buf_slice(&call->response), paths, 1, &id, NULL) == 0)
        buf_append_slice(&w->state, id);
    buf_release(&call->response);
    buf_release(&call->content_type);
    poll_end(w, status);
}

static void on_members(struct store_call *call, int status, const struct err *why)
{
    struct changes *w = container_of(call, struct changes, call);
    (void)why; /* likewise */
    if (status != 0) {
        poll_end(w, status);
        return;
    }
    store_client_print_cluster(w->store, &w->state);
    for (const struct store_member *m = call->members.members; m < call->members.members + call->members.count; m++)
        buf_printf(&w->state, " %" PRIx64 " %.*s %.*s", m->id, SLICE_ARGS(m->client_address), SLICE_ARGS(m->name));
    w->successor = (struct http_call){
        .method = "POST", .url = w->successor_url, .tls = w->store_tls, .timeout_ms = ASK_MS, .done = on_successor};
    http_call_start(&w->env->http, &w->successor);
}

static void connect_store(struct changes *w)
{
    char address[80];
    const char *const endpoints[] = {address};
    if (w->store != NULL)
        store_client_close(w->store, on_store_closed, NULL);
    plan_store_address(&w->c->members[0], address, sizeof address);
    (void)snprintf(w->successor_url, sizeof w->successor_url, "https://%s" OBSOLETE_MASTERS_PATH, address);
    tls_unref(w->store_tls);
    w->store_tls = cluster_identity(w->c, "store-ca", "store-client", NULL);
    const struct store_client_options o = {
        .endpoints = endpoints, .endpoint_count = 1, .quiet = true, .tls = w->store_tls};
    w->store = o.tls == NULL ? NULL : store_client_new(w->env, &o);
}

/* The list of members is linearizable, so it also shows that this master has a quorum. */
static void poll_store(struct timer *t)
{
    struct changes *w = container_of(t, struct changes, poll);
    const bool serves = w->c->installed && cluster_has_master(w->c);
    buf_reset(&w->state);
    if (serves && w->known.size == 0)
        connect_store(w);
    if (!serves || w->store == NULL) {
        poll_end(w, ERR_UNAVAILABLE);
        return;
    }
    start_watches(w);
    w->call = (struct store_call){.done = on_members};
    store_member_list(w->store, &w->call, false, ASK_MS);
}

/* --- entry points --- */

struct changes *changes_new(struct uv_env *uv, const struct cluster *c, void (*notify)(void *arg), void *arg)
{
    static const struct uv_fd_callbacks callbacks = {.on_read = on_files, .on_end = on_inotify_end};
    struct changes *w = NEW(struct changes);
    const int fd = inotify_init1(IN_CLOEXEC);
    *w = (struct changes){.env = uv_env_env(uv), .c = c, .notify = notify, .arg = arg, .changed = ~0u};
    w->inotify = fd < 0 ? NULL : uv_fd_new(uv_env_loop(uv), fd, NULL, &callbacks, w);
    for (size_t i = 0; i < ARRAY_LEN(watched); i++)
        w->watches[i] = (struct api_watch){.owner = w, .change = watched[i].change};
    timer_init(&w->poll, poll_store);
    loop_timer_start(&w->env->loop, &w->poll, POLL_MS);
    return w;
}

/* An input that is not watched stays marked for the next call, because it may change just before its watch begins. */
unsigned changes_take(struct changes *w)
{
    if ((w->changed & CHANGE_FILES) != 0)
        w->watches_files = watch_directories(w);
    unsigned unwatched = w->watches_files ? 0 : CHANGE_FILES;
    for (const struct api_watch *watch = w->watches; watch < w->watches + ARRAY_LEN(watched); watch++)
        if (watch->url == NULL || watch->call.http_status != 200 || w->known.size == 0) /* no quorum, no events */
            unwatched |= watch->change;
    unwatched |= w->known.size == 0 ? CHANGE_STORE : 0;
    const unsigned changed = w->changed | unwatched;
    w->changed = unwatched;
    return changed;
}
