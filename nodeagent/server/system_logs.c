/* Passes the output of `nodeagent system-log` (host_linux_system_log.c) to a client; see system_logs.h. */
#include "common/base.h"
#include "nodeagent/server/system_logs.h"

#include <signal.h>

#include "common/closing.h"
#include "common/list.h"
#include "common/mem.h"
#include "nodeagent/pod/pod_spec.h"
#include "nodeagent/server/respond.h"

#define PENDING_BYTES_MAX (256 * 1024) /* for a slow client; then the helper waits */
#define PATH_BYTES_MAX 4096

struct system_logs {
    struct env *env;
    char *self, *directory;
    struct list reads;
    size_t read_count;
    struct closing close;
};

struct log_read {
    struct system_logs *logs;
    struct list link;
    struct http_exchange *x; /* NULL: it has its response, or the client has disconnected */
    char *path;
    const char *argv[5];
    struct proc_session session;
    struct buf head; /* the helper's first line */
    bool has_begun;  /* the response */
};

static void free_if_closed(struct system_logs *s)
{
    if (!s->close.begun || s->read_count > 0)
        return;
    mem_free(s->self);
    mem_free(s->directory);
    closing_free(s->close, s);
}

/* The location is relative, so that it also holds behind the API server's proxy. */
static void redirect(struct http_exchange *x)
{
    SCOPED(buf_release) struct buf location = {0};
    struct slice rest = x->request.path, name = {0};
    while (rest.size > 0)
        name = slice_cut(&rest, '/');
    http_percent_encode(name, &location);
    buf_append_char(&location, '/');
    const struct http_header header = {SLICE("Location"), buf_slice(&location)};
    http_respond(x, 301, &header, 1, SLICE(""), NULL);
}

/* Containers write these files, so a browser must never take one for HTML. */
static void response_begin(struct log_read *r)
{
    struct slice size = buf_slice(&r->head);
    const struct slice kind = slice_cut(&size, ' ');
    const bool is_file = slice_is(kind, "file");
    const struct http_header headers[] = {
        {SLICE("Content-Type"), is_file ? SLICE("text/plain; charset=utf-8") : SLICE("text/html; charset=utf-8")},
        {SLICE("X-Content-Type-Options"), SLICE("nosniff")},
        {SLICE("Content-Length"), size},
    };
    struct http_exchange *x = r->x;
    r->has_begun = true;
    if (is_file || slice_is(kind, "listing")) {
        http_begin(x, 200, headers, ARRAY_LEN(headers) - !is_file);
        return;
    }
    r->x = NULL;
    if (slice_is(kind, "directory"))
        redirect(x);
    else
        server_respond(x, 404, "404 page not found\n");
}

static void on_output(struct proc_session *session, bool is_error, struct slice bytes)
{
    struct log_read *r = session->data;
    if (is_error || r->x == NULL)
        return;
    if (!r->has_begun) {
        buf_append_slice(&r->head, slice_cut(&bytes, '\n'));
        if (bytes.data != NULL)
            response_begin(r);
    }
    if (r->x == NULL || bytes.size == 0)
        return;
    struct bytes *chunk = bytes_new(bytes);
    http_write(r->x, chunk);
    bytes_unref(chunk);
    if (r->x != NULL && r->x->pending_bytes >= PENDING_BYTES_MAX)
        proc_session_pause(&r->logs->env->proc, session, true);
}

static void on_drained(struct http_exchange *x)
{
    struct log_read *r = x->data;
    proc_session_pause(&r->logs->env->proc, &r->session, false);
}

static void read_abandon(struct log_read *r)
{
    struct proc *proc = &r->logs->env->proc;
    r->x = NULL;
    if (r->session.pid > 0)
        proc_kill(proc, r->session.pid, SIGKILL);
    proc_session_pause(proc, &r->session, false); /* so that its end is reached */
}

static void on_gone(struct http_exchange *x) { read_abandon(x->data); }

static void response_end(struct log_read *r, bool is_complete)
{
    if (r->x != NULL && r->has_begun)
        http_end(r->x, is_complete);
    else if (r->x != NULL)
        server_respond(r->x, 500, "cannot read the node's log directory\n");
}

static void on_done(struct proc_session *session, int status, const struct proc_exit *exit)
{
    struct log_read *r = session->data;
    struct system_logs *s = r->logs;
    response_end(r, status == 0 && exit->code == 0 && exit->signal == 0);
    list_remove(&r->link);
    s->read_count--;
    buf_release(&r->head);
    mem_free(r->path);
    mem_free(r);
    free_if_closed(s);
}

static void read_start(struct system_logs *s, struct http_exchange *x, char *path)
{
    struct log_read *r = NEW(struct log_read);
    *r = (struct log_read){.logs = s, .x = x, .path = path, .argv = {s->self, "system-log", s->directory, path}};
    r->session = (struct proc_session){.argv = r->argv, .on_output = on_output, .done = on_done, .data = r};
    list_push_back(&s->reads, &r->link);
    s->read_count++;
    x->data = r;
    x->gone = on_gone;
    x->drained = on_drained;
    proc_session_start(&s->env->proc, &r->session);
}

void system_logs_serve(struct system_logs *s, struct http_exchange *x, struct slice path)
{
    char *relative = mem_printf(".%.*s", SLICE_ARGS(path));
    if (s == NULL) {
        server_respond(x, 405, "/logs/ is disabled on this node by --enable-system-log-handler=false\n");
    } else if (path.size > PATH_BYTES_MAX || !pod_path_descends(relative)) {
        server_respond(x, 400, "the path is too long, or contains '..'\n");
    } else if (s->read_count == SYSTEM_LOGS_READS_MAX) {
        server_respond(x, 429, "too many requests for this node's logs; try again later\n");
    } else {
        read_start(s, x, relative);
        return;
    }
    mem_free(relative);
}

struct system_logs *system_logs_new(struct env *env, const char *self, const char *directory)
{
    struct system_logs *s = NEW(struct system_logs);
    *s = (struct system_logs){.env = env, .self = mem_strdup(self), .directory = mem_strdup(directory)};
    list_init(&s->reads);
    return s;
}

void system_logs_close(struct system_logs *s, void (*closed)(void *arg), void *arg)
{
    if (s == NULL) {
        closed(arg);
        return;
    }
    closing_begin(&s->close, closed, arg);
    LIST_FOR_EACH(at, &s->reads)
    {
        struct log_read *r = container_of(at, struct log_read, link);
        response_end(r, false);
        read_abandon(r);
    }
    free_if_closed(s);
}
