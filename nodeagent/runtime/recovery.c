/* Reads the state of containers from disk; see recovery.h. */
#include "common/base.h"
#include "nodeagent/runtime/recovery.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/encoding/json.h"
#include "common/mem.h"
#include "nodeagent/host/host.h"
#include "nodeagent/runtime/leases.h"
#include "nodeagent/runtime/log_links.h"
#include "nodeagent/host/logs.h"
#include "nodeagent/runtime/runtime_work.h"
#include "nodeagent/host/trial.h"

#define HALTED_FILE "halted"
#define UID_DIGITS 32
#define STARTS_WAIT_MS 5000 /* for all containers together */
#define STARTS_POLL_MS 20
#define MESSAGE_LOG_LINES 80
#define MESSAGE_LOG_BYTES 2048
#define MESSAGE_LOG_READ (64 * 1024)

int64_t recovery_number(const char *directory, const char *name)
{
    SCOPED(buf_release) struct buf text = {0};
    SCOPED_TEXT char *path = mem_printf("%s/%s", directory, name);
    return host_read_file(path, 0, 32, &text, NULL) == 0 && text.size > 0 ? strtoll(text.data, NULL, 10) : 0;
}

int recovery_shim(const char *directory)
{
    const int64_t pid = recovery_number(directory, "shim.pid");
    return pid > 1 && pid < INT32_MAX && host_process_is((int)pid, directory) ? (int)pid : 0;
}

void recovery_user(const char *directory, char ret[RUNTIME_USER_MAX])
{
    SCOPED(buf_release) struct buf text = {0};
    SCOPED_TEXT char *path = mem_printf("%s/" HOST_USER, directory);
    (void)host_read_file(path, 0, RUNTIME_USER_MAX, &text, NULL); /* containerd 1 leaves none */
    (void)snprintf(ret, RUNTIME_USER_MAX, "%s", text.size > 0 && text.size < RUNTIME_USER_MAX ? text.data : "");
}

/* --- exit statuses --- */

/* The length of the UTF-8 character at `at`; 0 if it is invalid. */
static size_t character_bytes(const char *at, const char *end)
{
    for (size_t size = 1; *at != '\0' && size <= MIN((size_t)(end - at), (size_t)4); size++)
        if (json_utf8(slice_of(at, size)))
            return size;
    return 0;
}

/* A termination message may hold any bytes and may be truncated, but the API takes only valid UTF-8. */
static void message_set(struct slice text, char message[RUNTIME_MESSAGE_MAX + 1])
{
    size_t n = MIN(text.size, (size_t)RUNTIME_MESSAGE_MAX);
    if (n > 0)
        memcpy(message, text.data, n);
    message[n] = '\0';
    for (size_t i = 0; i < n;) {
        size_t size = character_bytes(message + i, message + n);
        if (size == 0)
            message[i] = '?';
        i += MAX(size, (size_t)1);
    }
}

/* For terminationMessagePolicy FallbackToLogsOnError: the last lines of the log, with the kubelet's limits. */
static void log_end_read(const char *log_file, struct buf *out)
{
    struct host_stat st;
    SCOPED(buf_release) struct buf text = {0};
    struct logs_options options = {.tail_lines = MESSAGE_LOG_LINES, .limit_bytes = -1};
    uint64_t from =
        host_stat(log_file, &st) == 0 && st.size_bytes > MESSAGE_LOG_READ ? st.size_bytes - MESSAGE_LOG_READ : 0;
    (void)host_read_file(log_file, from, MESSAGE_LOG_READ, &text, NULL); /* the log may be missing */
    struct slice rest = slice_from(buf_slice(&text), logs_tail_offset(buf_slice(&text), MESSAGE_LOG_LINES));
    logs_render(&rest, &options, out);
    if (out->size > MESSAGE_LOG_BYTES)
        buf_consume(out, out->size - MESSAGE_LOG_BYTES);
}

static void message_read(const char *directory, bool failed, char message[RUNTIME_MESSAGE_MAX + 1])
{
    SCOPED(buf_release) struct buf text = {0};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *meta = NULL;
    SCOPED_TEXT char *path = mem_printf("%s/" RUNTIME_MESSAGE_FILE, directory),
                     *meta_path = mem_printf("%s/meta.json", directory);
    struct host_stat st = {0};
    if (host_stat(path, &st) == 0) /* a sandbox has none; of a long message the end is kept */
        (void)host_read_file(path, st.size_bytes - MIN(st.size_bytes, (uint64_t)RUNTIME_MESSAGE_MAX),
                             RUNTIME_MESSAGE_MAX, &text, NULL);
    if (text.size == 0 && failed && host_json_read(meta_path, RUNTIME_STATE_BYTES_MAX, d, &meta, NULL) == 0 &&
        json_string(json_get(meta, "messageLog")).size > 0)
        log_end_read(json_string(json_get(meta, "messageLog")).data, &text);
    message_set(buf_slice(&text), message);
}

bool recovery_exit(const char *directory, struct runtime_exit *ret)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *object = NULL;
    SCOPED_TEXT char *path = mem_printf("%s/exit", directory);
    bool there = host_json_read(path, RUNTIME_STATE_BYTES_MAX, d, &object, NULL) == 0;
    if (there)
        *ret = (struct runtime_exit){
            .code = (int)json_int_at(object, "exitCode", 0),
            .signal = (int)json_int_at(object, "signal", 0),
            .unstarted = json_bool_at(object, "unstarted", false),
            .unknown = json_bool_at(object, "unknown", false),
            .oom_killed = json_int_at(object, "oomKills", 0) > 0,
            .finished_ms = json_int_at(object, "finishedMs", 0),
        };
    if (there)
        message_read(directory, ret->code != 0, ret->message);
    return there;
}

int recovery_exit_write(const char *directory, const struct runtime_exit *exit, struct err *reterr)
{
    char text[192];
    SCOPED_TEXT char *path = mem_printf("%s/exit", directory);
    (void)snprintf(
        text, sizeof text,
        "{\"exitCode\":%d,\"signal\":%d,\"unstarted\":%s,\"unknown\":%s,\"oomKills\":%d,\"finishedMs\":%lld}",
        exit->code, exit->signal, exit->unstarted ? "true" : "false", exit->unknown ? "true" : "false",
        exit->oom_killed, (long long)exit->finished_ms); /* fits */
    return host_write_file(path, slice_str(text), 0640, reterr);
}

/* It needs no sync, because a reboot that loses the page cache also changes the boot ID. */
void recovery_mark_halted(const char *root, const char *uid, const char *container, unsigned attempt)
{
    SCOPED_TEXT char *path = mem_printf("%s/run/%s/containers/%s/%u/" HALTED_FILE, root, uid, container, attempt);
    (void)host_write_file(path, SLICE("1"), 0640, NULL); /* the pod's status may still tell it */
}

/* --- an earlier agent's pods --- */

struct search {
    const struct recovery_options *o;
    struct runtime_found pod;
    struct arena arena;        /* for one pod */
    struct slice sandbox_boot; /* the boot ID at the start of its sandbox; empty: not known */
    const char *containers_directory;
    unsigned attempts[64];
    size_t attempt_count;
    unsigned waited_ms;
};

/* The name counts, because a power cut can leave the file empty. */
static bool has_started(struct search *s, const char *directory)
{
    struct host_stat st;
    return host_stat(arena_printf(&s->arena, "%s/started", directory), &st) == 0;
}

static void find_one(struct search *s, struct runtime_found *f, const char *directory, const char *id)
{
    const bool was_started = has_started(s, directory); /* first, because a shim may be starting it right now */
    f->started_ms = recovery_number(directory, "started");
    recovery_user(directory, f->user);
    f->running = s->o->adopt(s->o->adopt_arg, f, id, directory);
    f->of_earlier_boot &= !f->running || *id != '\0'; /* it only has a damaged record */
    if (!f->running && !recovery_exit(directory, &f->exit))
        f->exit = (struct runtime_exit){.code = 137, .unknown = true, .finished_ms = clock_wall_ms(&s->o->env->clock)};
    if (f->running || was_started || f->started_ms > 0 || f->container == NULL)
        s->o->found(s->o->found_arg, f);
}

/* A shim goes on starting its container without an agent. If the search missed that container, only another attempt to
 * start it would find it, and a deleted pod or one with a missing image makes none. This sleeps, because the event
 * loop does not run yet. */
static void await_start(struct search *s, const char *directory)
{
    while (s->waited_ms < STARTS_WAIT_MS && !has_started(s, directory) && recovery_shim(directory) > 0) {
        (void)poll(NULL, 0, STARTS_POLL_MS);
        s->waited_ms += STARTS_POLL_MS;
    }
}

static void on_attempt(void *arg, const char *name)
{
    struct search *s = arg;
    char *end;
    unsigned long n = strtoul(name, &end, 10);
    if (*name != '\0' && *end == '\0' && n < RUNTIME_ATTEMPTS_MAX && s->attempt_count < ARRAY_LEN(s->attempts))
        s->attempts[s->attempt_count++] = (unsigned)n;
}

static int order_attempts(const void *a, const void *b)
{
    unsigned x = *(const unsigned *)a, y = *(const unsigned *)b;
    return (x > y) - (x < y);
}

/* NULL: it is missing or damaged. */
static struct json *object_read(struct json_doc *d, const char *directory, const char *name)
{
    struct json *object = NULL;
    return host_list_read(directory, name, RUNTIME_STATE_BYTES_MAX, d, &object, NULL) == 0 ? object : NULL;
}

static const char *text_at(const struct json *object, const char *key, const char *fallback)
{
    const struct slice text = json_string_at(object, key);
    return text.size == 0 ? fallback : text.data;
}

/* Each record has its own boot ID, so that no failed write can make a running pod look old. A container that 1.0
 * has started has only its sandbox's. */
static bool is_of_earlier_boot(const struct search *s, const struct json *meta)
{
    const struct slice own = json_string_at(meta, "boot"), boot = own.size > 0 ? own : s->sandbox_boot;
    return meta == NULL || (boot.size > 0 && !slice_is(boot, s->o->boot_id));
}

static void find_attempt(struct search *s, const char *container, unsigned attempt, const char *directory)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *meta = object_read(d, directory, "meta");
    const char *id = text_at(meta, "id", ""), *runtime = text_at(meta, "runtime", s->o->program);

    struct runtime_found f = s->pod;
    f.container = container;
    f.container_id = *id == '\0' ? "" : arena_printf(&s->arena, "%s://%s", runtime, id);
    f.image_id = text_at(meta, "image", "");
    f.image_ref = text_at(meta, "imageRef", NULL);
    f.image = text_at(meta, "name", NULL);
    f.attempt = attempt;
    f.of_earlier_boot = is_of_earlier_boot(s, meta) || recovery_number(directory, HALTED_FILE) != 0;
    find_one(s, &f, directory, id);
}

static void on_container(void *arg, const char *name)
{
    struct search *s = arg;
    SCOPED_TEXT char *directory = mem_printf("%s/%s", s->containers_directory, name);
    s->attempt_count = 0;
    (void)host_list(directory, on_attempt, s, NULL); /* it may have been removed */
    qsort(s->attempts, s->attempt_count, sizeof s->attempts[0], order_attempts);
    for (size_t i = 0; i < s->attempt_count; i++) {
        SCOPED_TEXT char *at = mem_printf("%s/%u", directory, s->attempts[i]);
        await_start(s, at);
        find_attempt(s, name, s->attempts[i], at);
    }
}

/* `entry` is NAMESPACE_NAME_UID. */
static void on_log_directory(void *arg, const char *entry)
{
    struct search *s = arg;
    struct slice rest = slice_str(entry);
    const struct slice namespace = slice_cut(&rest, '_'), name = slice_cut(&rest, '_');
    if (!slice_is(rest, s->pod.uid))
        return;

    s->pod.namespace = arena_strdup(&s->arena, namespace);
    s->pod.name = arena_strdup(&s->arena, name);
}

/* False: the directory may not be a pod's. A pod whose record is lost is still found, so that its files and its
 * address are released. Only the removal of its logs needs its name. */
static bool describe_pod(struct search *s, struct json_doc *d, const char *directory, const char *uid)
{
    struct json *pod = NULL;
    const char *path = arena_printf(&s->arena, "%s/pod.json", directory);
    const int rv = host_json_read(path, RUNTIME_STATE_BYTES_MAX, d, &pod, NULL);
    const int64_t qos = json_int_at(pod, "qos", POD_QOS_BEST_EFFORT);

    s->pod = (struct runtime_found){
        .namespace = text_at(pod, "namespace", "default"),
        .name = text_at(pod, "name", uid),
        .uid = uid,
        .qos = qos >= 0 && qos <= POD_QOS_BEST_EFFORT ? (enum pod_qos)qos : POD_QOS_BEST_EFFORT,
        .address = text_at(pod, "address", NULL),
    };
    if (rv != ERR_NOT_FOUND && rv != ERR_BAD_REQUEST)
        return slice_is(json_string_at(pod, "uid"), uid);

    (void)host_list(arena_printf(&s->arena, "%s/logs/pods", s->o->root), on_log_directory, s,
                    NULL); /* it may have none */
    return strlen(uid) >= UID_DIGITS && strspn(uid, "0123456789abcdef-") == strlen(uid);
}

static void on_pod(void *arg, const char *uid)
{
    struct search *s = arg;
    if (strcmp(uid, HOST_TRIAL_DIRECTORY) == 0)
        return;

    SCOPED_DOC struct json_doc *d = json_doc_new();
    const char *directory = arena_printf(&s->arena, "%s/run/%s", s->o->root, uid);

    if (describe_pod(s, d, directory, uid)) {
        struct runtime_found f = s->pod;
        find_one(s, &f, arena_printf(&s->arena, "%s/sandbox", directory), uid);

        s->sandbox_boot = json_string_at(object_read(d, directory, "active"), "boot");
        s->containers_directory = arena_printf(&s->arena, "%s/containers", directory);
        (void)host_list(s->containers_directory, on_container, s, NULL); /* none started yet */
    } else {
        log_warn(s->o->env->log, "ignoring a leftover directory that belongs to no pod", "folder=%s", directory);
    }

    arena_clear(&s->arena);
}

int recovery_find(const struct recovery_options *o, struct err *reterr)
{
    struct search s = {.o = o};
    SCOPED_TEXT char *directory = mem_printf("%s/run", o->root);
    log_links_sweep(o->root);
    leases_sweep(o->root, o->env->log);
    int rv = host_mkdirs(directory, 0700, reterr);
    if (rv == 0)
        rv = host_list(directory, on_pod, &s, reterr);
    return rv;
}
