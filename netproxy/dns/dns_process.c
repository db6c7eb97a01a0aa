/* Starts and feeds the DNS process; see dns_process.h. */
#include "common/base.h"

#include "netproxy/dns/dns_process.h"

#include "common/closing.h"
#include "common/mem.h"

#include <signal.h>

#define SILENCE_MS 30000                        /* a child that hangs is replaced */
#define PENDING_BYTES_MAX (256 * 1024 * 1024ul) /* size of input that the child has not read */
#define LINE_BYTES_MAX 16384                    /* the child is not trusted */
#define ARGUMENTS_MAX (6 + DNS_UPSTREAMS_MAX)

enum dns_process_state { DNS_STARTING, DNS_LISTENING, DNS_COMPLETING, DNS_SERVING };

struct dns_process {
    struct env *env;
    struct dns_process_options o;
    enum dns_process_state state;
    struct proc_session session;
    const char *argv[ARGUMENTS_MAX + 1];
    struct arena texts;
    struct buf line, metrics;
    struct timer silence;
    struct err why; /* why the child exits; code 0: not known */
    struct closing close;
};

static void terminate(struct dns_process *p, const char *why)
{
    if (p->why.code != 0)
        return;
    (void)err_set(&p->why, ERR_IO, "%s", why);
    proc_session_input_end(&p->env->proc, &p->session);
    if (p->session.pid > 0)
        proc_kill(&p->env->proc, p->session.pid, SIGKILL);
}

/* --- to the child --- */

static void send_message(struct dns_process *p, struct buf *message)
{
    const size_t n = message->size;
    const char size[] = {(char)(n >> 24), (char)(n >> 16), (char)(n >> 8), (char)n};
    if (p->session.input_bytes_pending > PENDING_BYTES_MAX)
        terminate(p, "the DNS process does not read its input");
    if (p->state != DNS_STARTING && p->why.code == 0) {
        proc_session_write(&p->env->proc, &p->session, slice_of(size, sizeof size));
        proc_session_write(&p->env->proc, &p->session, buf_slice(message));
    }
    buf_release(message);
}

void dns_process_put(struct dns_process *p, struct slice key, const struct changed_service *s)
{
    struct buf message = {0};
    buf_append_str(&message, "{\"key\":");
    json_print_string(key, &message);
    buf_append_str(&message, ",\"service\":");
    buf_append_slice(&message, s->service == NULL ? SLICE("null") : bytes_slice(s->service->json));
    buf_append_str(&message, ",\"slices\":[");
    for (size_t i = 0; i < s->slice_count; i++) {
        buf_append_str(&message, i == 0 ? "" : ",");
        buf_append_slice(&message, bytes_slice(s->slices[i]->json));
    }
    buf_append_str(&message, "]}");
    send_message(p, &message);
}

void dns_process_forward(struct dns_process *p, struct slice data)
{
    struct buf message = {0};
    buf_append_str(&message, "{\"forwarding\":");
    buf_append_slice(&message, data.size == 0 ? SLICE("null") : data);
    buf_append_char(&message, '}');
    send_message(p, &message);
}

void dns_process_set_upstreams(struct dns_process *p, const char *const upstreams[DNS_UPSTREAMS_MAX])
{
    struct buf message = {0};
    buf_append_str(&message, "{\"upstreams\":\"");
    for (size_t i = 0; i < DNS_UPSTREAMS_MAX && upstreams[i] != NULL; i++)
        buf_printf(&message, "%s%s", i == 0 ? "" : ",", upstreams[i]);
    buf_append_str(&message, "\"}");
    send_message(p, &message);
}

void dns_process_serve_cluster(struct dns_process *p, const char *listen, const char *pods)
{
    struct buf message = {0};
    buf_printf(&message, "{\"listen\":\"%s\",\"pods\":\"%s\"}", listen, pods);
    send_message(p, &message);
}

void dns_process_allow(struct dns_process *p, struct slice address, bool allowed)
{
    struct buf message = {0};
    buf_printf(&message, "{\"client\":\"%.*s\",\"allowed\":%s}", SLICE_ARGS(address), allowed ? "true" : "false");
    send_message(p, &message);
}

void dns_process_complete(struct dns_process *p)
{
    struct buf message = {0};
    if (p->state != DNS_LISTENING)
        return;
    p->state = DNS_COMPLETING;
    buf_append_str(&message, "{\"complete\":true}");
    send_message(p, &message);
}

/* --- from the child --- */

static void take_line(struct dns_process *p, struct slice rest)
{
    const struct slice word = slice_cut(&rest, ' ');
    loop_timer_start(&p->env->loop, &p->silence, SILENCE_MS);
    if (slice_is(word, "metrics")) {
        buf_reset(&p->metrics);
        while (rest.size > 0) {
            buf_append_slice(&p->metrics, slice_cut(&rest, '\t'));
            buf_append_char(&p->metrics, '\n');
        }
    } else if (slice_is(word, "listening") && p->state == DNS_STARTING) {
        p->state = DNS_LISTENING;
        p->o.listening(p->o.arg);
    } else if (slice_is(word, "complete") && p->state == DNS_COMPLETING) {
        p->state = DNS_SERVING;
    } else if (p->state == DNS_STARTING) {
        (void)err_set(&p->why, slice_is(word, "in-use") ? ERR_ADDRESS_IN_USE : ERR_IO, "%.*s", SLICE_ARGS(rest));
    } else {
        terminate(p, "the DNS process sent an unknown message");
    }
}

static void on_output(struct proc_session *s, bool is_error, struct slice bytes)
{
    struct dns_process *p = container_of(s, struct dns_process, session);
    if (is_error) {
        bytes = slice_trim(bytes);
        log_warn(p->env->log, "output of the DNS process", "text=\"%.*s\"", SLICE_ARGS(bytes));
        return;
    }
    while (bytes.size > 0 && p->why.code == 0) {
        buf_append_slice(&p->line, slice_cut(&bytes, '\n'));
        if (p->line.size > LINE_BYTES_MAX) {
            terminate(p, "the DNS process sent a line that is too long");
        } else if (bytes.data != NULL) {
            take_line(p, buf_slice(&p->line));
            buf_reset(&p->line);
        }
    }
}

static void on_silence(struct timer *t)
{
    terminate(container_of(t, struct dns_process, silence), "the DNS process does not respond");
}

static void on_done(struct proc_session *s, int status, const struct proc_exit *exit)
{
    struct dns_process *p = container_of(s, struct dns_process, session);
    if (status != 0)
        p->why = s->err;
    else if (p->why.code == 0)
        (void)err_set(&p->why, ERR_IO, "the DNS process exited with code %d, signal %d", exit->code, exit->signal);
    loop_timer_stop(&p->env->loop, &p->silence);
    buf_release(&p->line);
    buf_release(&p->metrics);
    arena_clear(&p->texts);
    const struct dns_process last = *p;
    mem_free(p);
    if (last.close.begun)
        closing_end(last.close);
    else
        last.o.exited(last.o.arg, &last.why);
}

/* --- life cycle --- */

struct dns_process *dns_process_new(struct env *env, const struct dns_process_options *o)
{
    /* /proc/self/exe, because an upgrade may have replaced the executable on disk. */
    const char *const words[] = {"/proc/self/exe", DNS_CHILD_FLAG, o->server.listen,
                                 o->server.domain, o->own,         o->address};
    struct dns_process *p = NEW(struct dns_process);
    size_t count = 0;
    p->env = env;
    p->o = *o;
    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        p->argv[count++] = arena_strdup(&p->texts, slice_str(words[i]));
    for (size_t i = 0; i < DNS_UPSTREAMS_MAX && o->server.upstreams[i] != NULL; i++)
        p->argv[count++] = arena_strdup(&p->texts, slice_str(o->server.upstreams[i]));
    timer_init(&p->silence, on_silence);
    loop_timer_start(&env->loop, &p->silence, SILENCE_MS);
    p->session = (struct proc_session){.argv = p->argv, .input = true, .on_output = on_output, .done = on_done};
    proc_session_start(&env->proc, &p->session);
    return p;
}

bool dns_process_serves(const struct dns_process *p) { return p->state == DNS_SERVING; }

void dns_process_metrics(const struct dns_process *p, struct buf *out)
{
    buf_append_slice(out, buf_slice(&p->metrics));
}

void dns_process_close(struct dns_process *p, void (*closed)(void *arg), void *arg)
{
    closing_begin(&p->close, closed, arg);
    terminate(p, "netproxy stops");
}
