/* Static pods and their mirror pods; see static_pods.h.
 *
 *   running ──(its manifest is removed or changed)──▶ terminating ──(cleaned up)──▶ removed, or the new pod runs
 *
 * Whenever a static pod or its mirror changes, the two are compared, and one API call at a time reconciles them.
 *
 * Invariants:
 * - Only the manifests decide what runs. A static pod needs no API server, because it may be one.
 * - A name has at most one running pod. Its replacement waits, because both may need the same ports and files.
 * - A source that cannot be read stops no pod, also none that an earlier agent has started.
 * - A mirror without a static pod is deleted only after the URL has been read, because the URL may define that pod. */
#include "common/base.h"
#include "nodeagent/node/static_pods.h"

#include <stdio.h>

#include "common/closing.h"
#include "common/encoding/json_scan.h"
#include "common/kube/client/deletion.h"
#include "common/kube/path.h"
#include "common/mem.h"
#include "nodeagent/node/agent.h"
#include "nodeagent/host/host.h"
#include "nodeagent/node/manifest.h"
#include "nodeagent/node/pods.h"

#define MIRROR_AGAIN_MS 2000 /* after a failed call */
#define URL_TIMEOUT_MS 10000
#define MOUNT_LINK "manifests-mount" /* points to the mount on which the directory last had files */

enum source { DIRECTORY, SENT, URL, SOURCES };

struct static_pod {
    char *key, *uid, *file; /* file: its manifest; "" for pods from the URL */
    struct buf json;
    enum source source;
    bool listed; /* seen in the current read */
    bool ending;
    char *next_uid; /* the pod that replaces it after its termination, or NULL */
    struct buf next;
};

struct mirror {
    struct static_pods *of;
    char *key;
    bool calling;
    struct kube_call call;
    struct timer again;
};

struct static_pods {
    struct nodeagent *a;
    char *places[SOURCES]; /* NULL: the source is not configured */
    unsigned every_ms[SOURCES];
    struct timer timers[SOURCES];
    bool url_known, url_open, closing;
    bool is_incomplete[SOURCES]; /* the last read has missed some manifests */
    bool keeps_orphans;          /* for that reason */
    struct http_call fetch;
    struct map pods;    /* key → struct static_pod */
    struct map mirrors; /* key → struct mirror, while a mirror pod exists or is needed */
    const char *file;   /* being read */
    size_t file_count;  /* in the current read */
    enum source source;
    struct closing close;
};

static int64_t now_us(const struct static_pods *s) { return clock_wall_ms(&s->a->env->clock) * 1000; }

/* --- pods --- */

static void run(struct static_pods *s, const struct static_pod *p, struct slice json)
{
    struct pod *pod;
    struct err err;
    if (pod_parse(json, &pod, &err) < 0) {
        log_error(s->a->env->log, "cannot run a static pod", "pod=%s why=%s", p->key, err.message);
        return;
    }
    pod->is_static = true;
    agent_run(s->a, p->uid, pod);
}

static void end(struct static_pods *s, struct static_pod *p)
{
    struct buf ended = {0};
    if (p->ending)
        return;
    p->ending = true;
    manifest_ended(buf_slice(&p->json), now_us(s), &ended);
    run(s, p, buf_slice(&ended));
    buf_release(&ended);
    if (agent_worker(s->a, p->uid) == NULL) /* it never got a worker */
        static_pods_ended(s, p->uid);
}

static void pod_release(struct static_pod *p)
{
    mem_free(p->key);
    mem_free(p->uid);
    mem_free(p->file);
    mem_free(p->next_uid);
    buf_release(&p->json);
    buf_release(&p->next);
    mem_free(p);
}

static void begin(struct static_pods *s, struct static_pod *p, char *uid, struct buf json)
{
    mem_free(p->uid);
    buf_release(&p->json);
    p->uid = uid;
    p->json = json;
    p->ending = false;
    log_info(s->a->env->log, "running a static pod", "pod=%s uid=%s from=%s", p->key, p->uid,
             p->source == URL ? s->places[URL] : p->file);
    run(s, p, buf_slice(&p->json));
    static_pods_seen(s, p->key);
}

/* Returns the key of a static pod that an earlier agent has started and that no manifest has claimed, or NULL. Only
 * the UIDs that an API server makes have dashes. */
static char *orphan_key(const struct pod_worker *w)
{
    const char *namespace, *name;
    if (w == NULL || pod_worker_pod(w) != NULL || strchr(pod_worker_uid(w), '-') != NULL ||
        !pod_worker_name(w, &namespace, &name))
        return NULL;
    return mem_printf("%s/%s", namespace, name);
}

/* The pod of a manifest that has changed while no agent ran, or NULL. */
static struct pod_worker *predecessor_of(struct static_pods *s, const char *key, const char *uid)
{
    struct pod_worker *found = NULL;
    struct map_entry *e;
    if (agent_worker(s->a, uid) != NULL)
        return NULL;

    for (size_t i = 0; found == NULL && (e = map_next(&s->a->workers, &i)) != NULL;) {
        SCOPED_TEXT char *other = orphan_key(e->value);
        if (other != NULL && strcmp(other, key) == 0)
            found = e->value;
    }
    return found;
}

/* Takes `json`. */
static void add(struct static_pods *s, const char *key, const char *uid, struct buf json)
{
    struct pod_worker *predecessor = predecessor_of(s, key, uid);
    struct static_pod *p = NEW(struct static_pod);
    *p = (struct static_pod){.key = mem_strdup(key), .file = mem_strdup(s->file), .source = s->source, .listed = true};
    (void)map_put(&s->pods, slice_str(key), p);
    if (predecessor == NULL) {
        begin(s, p, mem_strdup(uid), json);
        return;
    }

    p->uid = mem_strdup(pod_worker_uid(predecessor));
    p->ending = true;
    p->next_uid = mem_strdup(uid);
    p->next = json;
    log_info(s->a->env->log, "stopping a static pod whose manifest has changed", "pod=%s uid=%s", key, p->uid);
    pod_worker_gone(predecessor);
}

static void on_pod(void *arg, const char *key, const char *uid, struct slice json)
{
    struct static_pods *s = arg;
    struct static_pod *p = map_get(&s->pods, slice_str(key));
    struct buf text = {0};
    if (p != NULL && (p->source != s->source || strcmp(p->file, s->file) != 0)) {
        log_warn(s->a->env->log, "two manifests define the same static pod; using the first",
                 "pod=%s first=%s other=%s", key, p->file, s->file);
        return;
    }
    buf_append_slice(&text, json);
    if (p == NULL) {
        add(s, key, uid, text);
        return;
    }
    p->listed = true;
    if (strcmp(p->uid, uid) == 0 && !p->ending) {
        buf_release(&text);
        return;
    }
    mem_free(p->next_uid);
    buf_release(&p->next);
    p->next_uid = mem_strdup(uid);
    p->next = text;
    end(s, p);
}

void static_pods_ended(struct static_pods *s, const char *uid)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&s->pods, &i)) != NULL;) {
        struct static_pod *p = e->value;
        if (strcmp(p->uid, uid) != 0 || !p->ending)
            continue;
        if (p->next_uid != NULL) {
            char *next = p->next_uid;
            struct buf json = p->next;
            p->next_uid = NULL;
            p->next = (struct buf){0};
            begin(s, p, next, json);
            return;
        }
        SCOPED_TEXT char *key = mem_strdup(p->key);
        (void)map_remove(&s->pods, slice_str(key));
        pod_release(p);
        static_pods_seen(s, key);
        return;
    }
}

/* --- sources --- */

static void listing_begin(struct static_pods *s, enum source source)
{
    struct map_entry *e;
    s->source = source;
    s->file_count = 0;
    s->is_incomplete[source] = false;
    for (size_t i = 0; (e = map_next(&s->pods, &i)) != NULL;)
        ((struct static_pod *)e->value)->listed = false;
}

/* The pods of an unreadable manifest stay as they are. */
static void keep_those_of(struct static_pods *s, const char *file)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&s->pods, &i)) != NULL;) {
        struct static_pod *p = e->value;
        p->listed |= p->source == s->source && strcmp(p->file, file) == 0;
    }
}

static void listing_end(struct static_pods *s)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&s->pods, &i)) != NULL;) {
        struct static_pod *p = e->value;
        if (p->source != s->source || p->listed)
            continue;
        mem_free(p->next_uid);
        buf_release(&p->next);
        p->next_uid = NULL;
        end(s, p);
    }
}

static int take(struct static_pods *s, struct slice text, const char *where, struct err *reterr)
{
    static const char *const kinds[SOURCES] = {"file", "api", "http"};
    const struct manifest_source source = {s->a->name, kinds[s->source], where, now_us(s)};
    return manifest_read(text, &source, on_pod, s, reterr);
}

static int take_file(struct static_pods *s, const char *path, struct err *reterr)
{
    struct host_stat st;
    int rv = host_stat(path, &st);
    if (rv != 0) /* also a link whose target is missing */
        return err_set(reterr, rv, "%s", err_text(rv));
    if (st.is_folder)
        return 0;
    if (st.size_bytes == 0) /* opening a FIFO would block the agent */
        return err_set(reterr, ERR_INVALID, "it is empty or not a regular file");
    if (st.size_bytes > MANIFEST_BYTES_MAX)
        return err_set(reterr, ERR_TOO_LARGE, "the manifest is larger than %d bytes", MANIFEST_BYTES_MAX);

    SCOPED(buf_release) struct buf text = {0};
    rv = host_read_file(path, 0, MANIFEST_BYTES_MAX, &text, reterr);
    if (rv == 0)
        rv = take(s, buf_slice(&text), path, reterr);
    return rv;
}

/* Like the kubelet, this ignores names that begin with a dot, such as editors' temporary files. The name "" stands
 * for a source that is a single file. */
static void read_file(void *arg, const char *name)
{
    struct static_pods *s = arg;
    struct err err;
    if (*name == '.')
        return;

    SCOPED_TEXT char *path = mem_printf("%s%s%s", s->places[s->source], *name == '\0' ? "" : "/", name);
    s->file = name;
    s->file_count++;
    if (take_file(s, path, &err) != 0) {
        log_warn(s->a->env->log, "ignoring an invalid static pod manifest", "file=%s why=%s", path, err.message);
        keep_those_of(s, name);
        s->is_incomplete[s->source] = true;
    }
}

/* A directory whose file system is not mounted looks empty or missing. */
static int check_mounted(const struct static_pods *s, struct err *reterr)
{
    SCOPED(buf_release) struct buf known = {0};
    SCOPED_TEXT char *link = mem_printf("%s/" MOUNT_LINK, s->a->root);
    SCOPED_TEXT char *mount = s->file_count > 0 ? host_mount_root_of(s->places[DIRECTORY]) : NULL;
    const bool was_emptied = host_read_link(link, &known) == 0 && s->file_count == 0;
    int rv = 0;

    if (mount != NULL && !slice_is(buf_slice(&known), mount))
        (void)host_symlink(mount, link, NULL); /* the next read tries again */
    else if (was_emptied && (slice_is(buf_slice(&known), "/") || host_is_mount_root(known.data)))
        (void)host_remove_empty(link, NULL); /* likewise */
    else if (was_emptied)
        rv = err_set(reterr, ERR_UNAVAILABLE, "%s is not mounted: mount it, or remove %s to stop its pods", known.data,
                     link);

    return rv;
}

static int read_files(struct static_pods *s, struct err *reterr)
{
    struct host_stat st;
    if (host_stat(s->places[s->source], &st) != 0 || st.is_folder)
        return host_list(s->places[s->source], read_file, s, reterr);

    read_file(s, "");
    return 0;
}

static void read_directory(struct static_pods *s, enum source source)
{
    struct err err;
    listing_begin(s, source);
    int rv = read_files(s, &err);
    if (rv == 0 || rv == ERR_NOT_FOUND) /* a missing directory has no pods */
        rv = source == DIRECTORY ? check_mounted(s, &err) : 0;
    s->is_incomplete[source] |= rv != 0;
    if (rv == 0)
        listing_end(s);
    else
        log_warn(s->a->env->log, "cannot read the static pod directory", "why=%s", err.message);

    if (s->keeps_orphans) {
        s->keeps_orphans = false;
        static_pods_seen_all(s);
        agent_pods_known(s->a);
    }
    loop_timer_start(&s->a->env->loop, &s->timers[source], s->every_ms[source]);
}

bool static_pods_keep_orphan(struct static_pods *s, struct slice uid)
{
    char *key = s->is_incomplete[DIRECTORY] || s->is_incomplete[SENT] ? orphan_key(map_get(&s->a->workers, uid)) : NULL;
    if (key == NULL)
        return false;

    const bool is_replaced = map_get(&s->pods, slice_str(key)) != NULL;
    mem_free(key);
    s->keeps_orphans |= !is_replaced;
    return !is_replaced;
}

static void on_fetched(struct http_call *call, int status, const struct err *why)
{
    struct static_pods *s = call->data;
    struct err err;
    int rv = status != 0 ? status : 0;
    s->url_open = false;
    if (rv == 0 && call->http_status != 200)
        rv = err_set(&err, ERR_UNAVAILABLE, "HTTP status %d", call->http_status);
    if (rv == 0) {
        listing_begin(s, URL);
        s->file = "";
        rv = take(s, buf_slice(&call->response), s->places[URL], &err);
        if (rv == 0)
            listing_end(s);
    }
    if (rv != 0 && !s->closing)
        log_warn(s->a->env->log, "cannot get static pods from the manifest URL", "url=%s why=%s", s->places[URL],
                 status != 0 ? why->message : err.message);
    buf_release(&call->response);
    buf_release(&call->content_type);
    if (s->close.begun) {
        closing_end(s->close);
        return;
    }
    if (rv == 0 && !s->url_known) {
        s->url_known = true;
        static_pods_seen_all(s);
        agent_pods_known(s->a);
    }
    loop_timer_start(&s->a->env->loop, &s->timers[URL], s->every_ms[URL]);
}

static void fetch(struct timer *t)
{
    struct static_pods *s = container_of(t, struct static_pods, timers[URL]);
    s->url_open = true;
    s->fetch = (struct http_call){.method = "GET",
                                  .url = s->places[URL],
                                  .timeout_ms = URL_TIMEOUT_MS,
                                  .body_bytes_max = MANIFEST_BYTES_MAX,
                                  .done = on_fetched,
                                  .data = s};
    http_call_start(&s->a->env->http, &s->fetch);
}

static void read_manifests(struct timer *t)
{
    read_directory(container_of(t, struct static_pods, timers[DIRECTORY]), DIRECTORY);
}
static void read_sent(struct timer *t) { read_directory(container_of(t, struct static_pods, timers[SENT]), SENT); }

/* --- pods from POST /pods --- */

static void note_key(void *arg, const char *key, const char *uid, struct slice json)
{
    char **ret_key = arg;
    (void)uid;
    (void)json;
    mem_free(*ret_key);
    *ret_key = mem_strdup(key);
}

static char *file_of(const struct static_pods *s, struct slice key)
{
    char *path = mem_printf("%s/%.*s.json", s->places[SENT], SLICE_ARGS(key));
    for (char *at = path + strlen(s->places[SENT]) + 1; *at != '\0'; at++)
        *at = *at == '/' ? '_' : *at; /* no name contains '_' */
    return path;
}

int static_pods_post(struct static_pods *s, struct slice manifest, struct err *reterr)
{
    const struct manifest_source source = {s->a->name, "api", "", now_us(s)};
    SCOPED_TEXT char *key = NULL;
    int rv = manifest_read(manifest, &source, note_key, &key, reterr);
    if (rv == 0 && key == NULL)
        rv = err_set(reterr, ERR_INVALID, "the manifest contains no pod");
    if (rv == 0)
        rv = host_mkdirs(s->places[SENT], 0700, reterr);
    if (rv == 0) {
        SCOPED_TEXT char *path = file_of(s, slice_of(key, strlen(key) - strlen("-") - strlen(s->a->name)));
        rv = host_replace_file(path, manifest, 0600, FILE_WRITE_SOON, reterr);
    }
    if (rv == 0)
        read_directory(s, SENT);
    return rv;
}

int static_pods_take_back(struct static_pods *s, struct slice key, struct err *reterr)
{
    struct host_stat st;
    SCOPED_TEXT char *path = file_of(s, key);
    int rv = host_stat(path, &st);
    if (rv != 0)
        rv = err_set(reterr, ERR_NOT_FOUND, "pod %.*s was not added to this node with POST /pods", SLICE_ARGS(key));
    if (rv == 0)
        rv = host_remove_empty(path, reterr);
    if (rv == 0)
        read_directory(s, SENT);
    return rv;
}

/* --- mirrors --- */

static struct slice mirrored(const struct object *pod)
{
    static const char *const paths[] = {"metadata.annotations"};
    struct slice notes, name, value;
    if (json_pick(bytes_slice(pod->json), paths, 1, &notes, NULL) != 0 || notes.data == NULL)
        return (struct slice){NULL, 0};
    for (size_t at = 0; json_pick_member(notes, &at, &name, &value);)
        if (slice_is(json_unquoted(name), MANIFEST_MIRROR))
            return json_unquoted(value);
    return (struct slice){NULL, 0};
}

bool static_pods_is_mirror(const struct object *pod) { return mirrored(pod).data != NULL; }

static void mirror_release(struct mirror *m)
{
    loop_timer_stop(&m->of->a->env->loop, &m->again);
    (void)map_remove(&m->of->mirrors, slice_str(m->key));
    mem_free(m->key);
    mem_free(m);
}

static void on_called(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct mirror *m = call->data;
    struct static_pods *s = m->of;
    (void)body;
    m->calling = false;
    if (s->closing)
        return;
    /* After a conflict, the watch soon delivers the current state. */
    if (status != 0 && status != ERR_NOT_FOUND && status != ERR_EXISTS)
        log_warn(s->a->env->log, "cannot write a mirror pod; retrying", "pod=%s why=%s", m->key, why->message);
    loop_timer_start(&s->a->env->loop, &m->again, MIRROR_AGAIN_MS);
}

static void on_node(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct mirror *m = call->data;
    struct static_pods *s = m->of;
    const struct static_pod *p = map_get(&s->pods, slice_str(m->key));
    static const char *const paths[] = {"metadata.uid"};
    struct slice uid = {NULL, 0};
    struct buf pod = {0};
    if (status != 0 || s->closing || p == NULL || p->ending || json_pick(body, paths, 1, &uid, NULL) != 0) {
        on_called(call, status, body, why); /* it is normal that the node is not registered yet */
        return;
    }
    struct slice namespace = slice_str(p->key);
    namespace = slice_cut(&namespace, '/');
    SCOPED_TEXT char *path = kube_path("/api/v1/namespaces/%.*s/pods", SLICE_ARGS(namespace));
    manifest_mirror(buf_slice(&p->json), s->a->name, json_unquoted(uid), &pod);
    m->call = (struct kube_call){.done = on_called, .data = m};
    kube_create(s->a->client, &m->call, path, buf_slice(&pod));
    buf_release(&pod);
}

/* A mirror pod needs the Node's UID: NodeRestriction requires the Node as its owner. */
static void make(struct mirror *m)
{
    SCOPED_TEXT char *path = kube_path("/api/v1/nodes/%s", m->of->a->name);
    m->calling = true;
    m->call = (struct kube_call){.done = on_node, .data = m};
    kube_get(m->of->a->client, &m->call, path);
}

/* A mirror has no containers, so it needs no grace period. The precondition protects a newer pod with its name. */
static void unmake(struct mirror *m, const struct object *pod)
{
    SCOPED_TEXT char *path =
        kube_path("/api/v1/namespaces/%.*s/pods/%.*s", SLICE_ARGS(pod->namespace), SLICE_ARGS(pod->name));
    const struct kube_deletion deletion = {
        .uid = pod->uid, .exception = "a mirror pod always mirrors the same static pod", .without_grace = true};
    m->calling = true;
    m->call = (struct kube_call){.done = on_called, .data = m};
    kube_deletion_send(m->of->a->client, &m->call, path, &deletion);
}

static void mirror_report(struct static_pods *s, const struct static_pod *p, const struct object *shown)
{
    agent_mirrored(s->a, p->uid, shown->uid);
    pod_worker_mirror_changed(agent_worker(s->a, p->uid), shown);
}

/* A pod's spec is mostly immutable, so an outdated mirror is deleted and then created again, as by the kubelet. */
static void sync(struct mirror *m)
{
    struct static_pods *s = m->of;
    const struct static_pod *p = map_get(&s->pods, slice_str(m->key));
    const struct object *shown = informer_get(s->a->pods, slice_str(m->key));
    if (m->calling || s->closing)
        return;
    const struct slice of = shown == NULL ? (struct slice){NULL, 0} : mirrored(shown);
    if (p == NULL && of.data == NULL)
        mirror_release(m);
    else if (shown == NULL)
        make(m);
    else if (of.data == NULL)
        log_warn(s->a->env->log, "a pod that is not a mirror pod has the name of a static pod", "pod=%s", m->key);
    else if (p == NULL ? static_pods_known(s) && !static_pods_keep_orphan(s, of)
                       : !slice_is(of, p->uid) || shown->deleting)
        unmake(m, shown);
    else if (p != NULL)
        mirror_report(s, p, shown);
}

static void on_again(struct timer *t) { sync(container_of(t, struct mirror, again)); }

void static_pods_seen(struct static_pods *s, const char *key)
{
    struct mirror *m = map_get(&s->mirrors, slice_str(key));
    if (s->closing || s->a->pods == NULL || !informer_synced(s->a->pods))
        return;
    if (m == NULL) {
        m = NEW(struct mirror);
        m->of = s;
        m->key = mem_strdup(key);
        timer_init(&m->again, on_again);
        (void)map_put(&s->mirrors, slice_str(key), m);
    }
    sync(m);
}

void static_pods_seen_all(struct static_pods *s)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&s->pods, &i)) != NULL;)
        static_pods_seen(s, ((struct static_pod *)e->value)->key);
    for (size_t i = 0; (e = map_next(informer_objects(s->a->pods), &i)) != NULL;)
        if (static_pods_is_mirror(e->value))
            static_pods_seen(s, ((struct object *)e->value)->key);
}

/* --- life cycle --- */

bool static_pods_known(const struct static_pods *s) { return s->places[URL] == NULL || s->url_known; }

struct static_pods *static_pods_new(const struct static_pods_options *o)
{
    static void (*const fires[SOURCES])(struct timer *t) = {read_manifests, read_sent, fetch};
    struct static_pods *s = NEW(struct static_pods);
    s->a = o->agent;
    s->places[DIRECTORY] = o->directory == NULL ? mem_printf("%s/manifests", s->a->root) : mem_strdup(o->directory);
    s->places[SENT] = mem_printf("%s/sent", s->a->root);
    s->places[URL] = o->url == NULL ? NULL : mem_strdup(o->url);
    s->every_ms[DIRECTORY] = s->every_ms[SENT] = o->directory_every_ms;
    s->every_ms[URL] = o->url_every_ms;
    for (size_t i = 0; i < SOURCES; i++) {
        timer_init(&s->timers[i], fires[i]);
        if (s->places[i] != NULL)
            fires[i](&s->timers[i]);
    }
    return s;
}

void static_pods_close(struct static_pods *s, void (*closed)(void *arg), void *arg)
{
    struct map_entry *e;
    s->closing = true;
    for (size_t i = 0; i < SOURCES; i++)
        loop_timer_stop(&s->a->env->loop, &s->timers[i]);
    for (size_t i = 0; (e = map_next(&s->mirrors, &i)) != NULL;)
        loop_timer_stop(&s->a->env->loop, &((struct mirror *)e->value)->again);
    if (!s->url_open) {
        closed(arg);
        return;
    }
    closing_begin(&s->close, closed, arg);
    http_call_cancel(&s->a->env->http, &s->fetch);
}

void static_pods_free(struct static_pods *s)
{
    struct map_entry *e;
    if (s == NULL)
        return;
    for (size_t i = 0; (e = map_next(&s->pods, &i)) != NULL;)
        pod_release(e->value);
    for (size_t i = 0; (e = map_next(&s->mirrors, &i)) != NULL;) {
        struct mirror *m = e->value;
        mem_free(m->key);
        mem_free(m);
    }
    map_release(&s->pods);
    map_release(&s->mirrors);
    for (size_t i = 0; i < SOURCES; i++)
        mem_free(s->places[i]);
    mem_free(s);
}
