/* Reads the state of containers from disk; see recovery.h. */
#include "common/base.h"
#include "nodeagent/runtime/recovery.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/encoding/json.h"
#include "common/mem.h"
#include "nodeagent/host/host.h"
#include "nodeagent/runtime/log_links.h"
#include "nodeagent/host/logs.h"
#include "nodeagent/runtime/runtime_work.h"

#define MESSAGE_LOG_LINES 80
#define MESSAGE_LOG_BYTES 2048
#define MESSAGE_LOG_READ (64 * 1024)

int64_t recovery_number(const char *directory, const char *name)
{
    struct buf text = {0};
    char *path = mem_printf("%s/%s", directory, name);
    int64_t value = host_read_file(path, 0, 32, &text, NULL) == 0 && text.size > 0 ? strtoll(text.data, NULL, 10) : 0;
    buf_release(&text);
    mem_free(path);
    return value;
}

int recovery_shim(const char *directory)
{
    const int64_t pid = recovery_number(directory, "shim.pid");
    return pid > 1 && pid < INT32_MAX && host_process_is((int)pid, directory) ? (int)pid : 0;
}

void recovery_user(const char *directory, char ret[RUNTIME_USER_MAX])
{
    struct buf text = {0};
    char *path = mem_printf("%s/" HOST_USER, directory);
    (void)host_read_file(path, 0, RUNTIME_USER_MAX, &text, NULL); /* older agents and containerd 1 leave none */
    (void)snprintf(ret, RUNTIME_USER_MAX, "%s", text.size > 0 && text.size < RUNTIME_USER_MAX ? text.data : "");
    buf_release(&text);
    mem_free(path);
}

/* --- exit statuses --- */

/* The length of the UTF-8 character at `at`; 0 if it is invalid. */
static size_t character_bytes(const char *at, const char *end)
{
    unsigned char c = (unsigned char)*at;
    size_t size = c < 0x80 ? 1 : c >= 0xc2 && c < 0xe0 ? 2 : c >= 0xe0 && c < 0xf0 ? 3 : c >= 0xf0 && c < 0xf5 ? 4 : 0;
    if (c == 0 || size > (size_t)(end - at))
        return 0;
    for (size_t i = 1; i < size; i++)
        if (((unsigned char)at[i] & 0xc0) != 0x80)
            return 0;
    bool overlong = (c == 0xe0 && (unsigned char)at[1] < 0xa0) || (c == 0xf0 && (unsigned char)at[1] < 0x90);
    bool outside = (c == 0xed && (unsigned char)at[1] >= 0xa0) || (c == 0xf4 && (unsigned char)at[1] >= 0x90);
    return overlong || outside ? 0 : size;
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
    struct buf text = {0};
    struct logs_options options = {.tail_lines = MESSAGE_LOG_LINES, .limit_bytes = -1};
    uint64_t from =
        host_stat(log_file, &st) == 0 && st.size_bytes > MESSAGE_LOG_READ ? st.size_bytes - MESSAGE_LOG_READ : 0;
    (void)host_read_file(log_file, from, MESSAGE_LOG_READ, &text, NULL); /* the log may be missing */
    struct slice rest = slice_from(buf_slice(&text), logs_tail_offset(buf_slice(&text), MESSAGE_LOG_LINES));
    logs_render(&rest, &options, out);
    if (out->size > MESSAGE_LOG_BYTES)
        buf_consume(out, out->size - MESSAGE_LOG_BYTES);
    buf_release(&text);
}

static void message_read(const char *directory, bool failed, char message[RUNTIME_MESSAGE_MAX + 1])
{
    struct buf text = {0};
    struct json_doc *d = json_doc_new();
    struct json *meta = NULL;
    char *path = mem_printf("%s/" RUNTIME_MESSAGE_FILE, directory), *meta_path = mem_printf("%s/meta.json", directory);
    struct host_stat st = {0};
    if (host_stat(path, &st) == 0) /* a sandbox has none; of a long message the end is kept */
        (void)host_read_file(path, st.size_bytes - MIN(st.size_bytes, (uint64_t)RUNTIME_MESSAGE_MAX),
                             RUNTIME_MESSAGE_MAX, &text, NULL);
    if (text.size == 0 && failed && host_json_read(meta_path, RUNTIME_STATE_BYTES_MAX, d, &meta, NULL) == 0 &&
        json_string(json_get(meta, "messageLog")).size > 0)
        log_end_read(json_string(json_get(meta, "messageLog")).data, &text);
    message_set(buf_slice(&text), message);
    buf_release(&text);
    json_doc_free(d);
    mem_free(path);
    mem_free(meta_path);
}

bool recovery_exit(const char *directory, struct runtime_exit *ret)
{
    struct json_doc *d = json_doc_new();
    struct json *object = NULL;
    char *path = mem_printf("%s/exit", directory);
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
    mem_free(path);
    json_doc_free(d);
    return there;
}

int recovery_exit_write(const char *directory, const struct runtime_exit *exit, struct err *reterr)
{
    char text[192];
    char *path = mem_printf("%s/exit", directory);
    (void)snprintf(
        text, sizeof text,
        "{\"exitCode\":%d,\"signal\":%d,\"unstarted\":%s,\"unknown\":%s,\"oomKills\":%d,\"finishedMs\":%lld}",
        exit->code, exit->signal, exit->unstarted ? "true" : "false", exit->unknown ? "true" : "false",
        exit->oom_killed, (long long)exit->finished_ms); /* fits */
    int rv = host_write_file(path, slice_str(text), 0640, reterr);
    mem_free(path);
    return rv;
}

/* --- an earlier agent's pods --- */

struct search {
    const struct recovery_options *o;
    struct runtime_found pod;
    const char *containers_directory;
    unsigned attempts[64];
    size_t attempt_count;
};

static void find_one(struct search *s, struct runtime_found *f, const char *directory, const char *id)
{
    f->started_ms = recovery_number(directory, "started");
    recovery_user(directory, f->user);
    f->running = s->o->adopt(s->o->adopt_arg, f, id, directory);
    if (!f->running && !recovery_exit(directory, &f->exit))
        f->exit = (struct runtime_exit){.code = 137, .unknown = true, .finished_ms = clock_wall_ms(&s->o->env->clock)};
    if (f->running || f->started_ms > 0 || f->container == NULL)
        s->o->found(s->o->found_arg, f);
}

static void on_attempt(void *arg, const char *name)
{
    struct search *s = arg;
    char *end;
    unsigned long n = strtoul(name, &end, 10);
    if (*name != '\0' && *end == '\0' && n < 1000000 && s->attempt_count < ARRAY_LEN(s->attempts))
        s->attempts[s->attempt_count++] = (unsigned)n;
}

static int order_attempts(const void *a, const void *b)
{
    unsigned x = *(const unsigned *)a, y = *(const unsigned *)b;
    return (x > y) - (x < y);
}

static struct json *object_read(struct json_doc *d, const char *directory, const char *name, struct buf *text)
{
    struct json *object = NULL;
    char *path = mem_printf("%s/%s", directory, name);
    if (host_read_file(path, 0, RUNTIME_STATE_BYTES_MAX, text, NULL) < 0 ||
        json_parse(d, buf_slice(text), &object, NULL) < 0)
        object = NULL;
    mem_free(path);
    return object;
}

static void find_attempt(struct search *s, const char *container, unsigned attempt, const char *directory)
{
    struct buf text = {0};
    struct json_doc *d = json_doc_new();
    struct json *meta = object_read(d, directory, "meta.json", &text);
    struct slice id = json_string_at(meta, "id"), image = json_string_at(meta, "image"),
                 runtime = json_string_at(meta, "runtime");
    if (meta != NULL) {
        struct runtime_found f = s->pod;
        char *container_id =
            mem_printf("%s://%s", runtime.size == 0 ? s->o->program : runtime.data, id.data == NULL ? "" : id.data);
        f.container = container;
        f.container_id = container_id;
        f.image_id = image.data == NULL ? "" : image.data;
        f.image_ref = json_string_at(meta, "imageRef").data;
        f.image = json_string_at(meta, "name").data;
        f.attempt = attempt;
        find_one(s, &f, directory, id.data == NULL ? "" : id.data);
        const struct log_link link = {s->o->root, f.namespace, f.name, f.uid, container, attempt};
        if (f.namespace != NULL && f.name != NULL && id.size > 0)
            (void)log_links_add(&link, id.data, NULL); /* older agents created none; fails if the logs are gone */
        mem_free(container_id);
    }
    buf_release(&text);
    json_doc_free(d);
}

static void on_container(void *arg, const char *name)
{
    struct search *s = arg;
    char *directory = mem_printf("%s/%s", s->containers_directory, name);
    s->attempt_count = 0;
    (void)host_list(directory, on_attempt, s, NULL); /* it may have been removed */
    qsort(s->attempts, s->attempt_count, sizeof s->attempts[0], order_attempts);
    for (size_t i = 0; i < s->attempt_count; i++) {
        char *at = mem_printf("%s/%u", directory, s->attempts[i]);
        find_attempt(s, name, s->attempts[i], at);
        mem_free(at);
    }
    mem_free(directory);
}

static void on_pod(void *arg, const char *uid)
{
    struct search *s = arg;
    struct buf text = {0};
    struct json_doc *d = json_doc_new();
    char *directory = mem_printf("%s/run/%s", s->o->root, uid);
    char *sandbox = mem_printf("%s/sandbox", directory), *containers = mem_printf("%s/containers", directory);
    struct json *pod = object_read(d, directory, "pod.json", &text);
    if (pod != NULL && slice_is(json_string_at(pod, "uid"), uid)) {
        int64_t qos = json_int_at(pod, "qos", POD_QOS_BEST_EFFORT);
        s->pod = (struct runtime_found){
            .namespace = json_string_at(pod, "namespace").data,
            .name = json_string_at(pod, "name").data,
            .uid = uid,
            .qos = qos >= 0 && qos <= POD_QOS_BEST_EFFORT ? (enum pod_qos)qos : POD_QOS_BEST_EFFORT,
            .address = json_string_at(pod, "address").data,
        };
        s->containers_directory = containers;
        struct runtime_found f = s->pod;
        find_one(s, &f, sandbox, uid);
        (void)host_list(containers, on_container, s, NULL); /* none started yet */
    } else {
        log_warn(s->o->env->log, "ignoring a leftover directory that belongs to no pod", "folder=%s", directory);
    }
    mem_free(directory);
    mem_free(sandbox);
    mem_free(containers);
    buf_release(&text);
    json_doc_free(d);
}

int recovery_find(const struct recovery_options *o, struct err *reterr)
{
    struct search s = {.o = o};
    char *directory = mem_printf("%s/run", o->root);
    log_links_sweep(o->root);
    int rv = host_mkdirs(directory, 0700, reterr);
    if (rv == 0)
        rv = host_list(directory, on_pod, &s, reterr);
    mem_free(directory);
    return rv;
}
