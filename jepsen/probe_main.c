/* jepsen-probe: writes a Lease through each of several URLs five times a second until SIGTERM, and prints the results
 * as history/probes.h describes. jepsen/run starts it beside the load.
 *   jepsen-probe --cacert ca.crt --cert admin.crt --key admin.key NAME=https://HOST:PORT…
 *
 * A write does not wait for the one before it, so the client's timeout is no part of a measured outage. Each client
 * keeps its connection, as a controller does. */
#include "common/base.h"

#include "jepsen/history/probes.h"

#include "common/crypto/tls.h"
#include "common/kube/client/client.h"
#include "common/mem.h"
#include "common/process/flags.h"
#include "common/uv/uv_env.h"

#include <stdio.h>

#define WRITE_EVERY_MS 200
#define WRITE_TIMEOUT_MS 10000
#define WRITES_MAX (WRITE_TIMEOUT_MS / WRITE_EVERY_MS + 1)

struct writer {
    struct program *program;
    struct slice name;
    struct kube_client *client;
    struct kube_call calls[WRITES_MAX]; /* `data` is set while one is in flight */
};

struct program {
    struct uv_env *uv;
    const char *namespace;
    struct timer next;
    struct writer writers[PROBES_MAX];
    size_t count, open;
    bool is_closing;
};

static int64_t now_ms(const struct program *p) { return clock_wall_ms(&uv_env_env(p->uv)->clock); }

static void print(const struct writer *w, const char *result, const char *why)
{
    (void)printf("%.3f\t%.*s\t%s\t%.*s\n", (double)now_ms(w->program) / 1000, SLICE_ARGS(w->name), result,
                 (int)strcspn(why, "\n"), why);
    (void)fflush(stdout); /* main checks for errors */
}

static void written(struct kube_call *call, int status, UNUSED struct slice body, const struct err *why)
{
    const struct writer *w = call->data;
    call->data = NULL;
    if (!w->program->is_closing)
        print(w, status == 0 ? "ok" : "failed", status == 0 ? "" : why->message);
}

/* Each write in flight has its own Lease, so that none conflicts. Each has a new value, so that it needs a commit. */
static void write_next(struct writer *w)
{
    const struct program *p = w->program;
    char name[64], path[256], body[256];
    size_t slot = 0;
    while (slot < WRITES_MAX && w->calls[slot].data != NULL)
        slot++;
    if (slot == WRITES_MAX)
        return;

    (void)snprintf(name, sizeof name, "jepsen-probe-%td-%zu", w - p->writers, slot);
    (void)snprintf(path, sizeof path, "/apis/coordination.k8s.io/v1/namespaces/%.64s/leases/%s?fieldManager=jepsen",
                   p->namespace, name);
    (void)snprintf(body, sizeof body,
                   "{\"apiVersion\":\"coordination.k8s.io/v1\",\"kind\":\"Lease\",\"metadata\":{\"name\":\"%s\"},"
                   "\"spec\":{\"holderIdentity\":\"%lld\"}}",
                   name, (long long)now_ms(p));

    w->calls[slot] = (struct kube_call){
        .done = written, .data = w, .timeout_ms = WRITE_TIMEOUT_MS, .gives_up = true, .attempts_max = 1};
    kube_patch(w->client, &w->calls[slot], path, KUBE_PATCH_APPLY, slice_str(body));
}

static void write_all(struct timer *t)
{
    struct program *p = container_of(t, struct program, next);
    for (size_t i = 0; i < p->count; i++)
        write_next(&p->writers[i]);
    loop_timer_start(&uv_env_env(p->uv)->loop, t, WRITE_EVERY_MS);
}

static void closed(void *arg)
{
    struct program *p = arg;
    if (--p->open == 0)
        uv_env_stop(p->uv);
}

static void on_signal(void *arg)
{
    struct program *p = arg;
    if (p->is_closing)
        return;

    p->is_closing = true;
    loop_timer_stop(&uv_env_env(p->uv)->loop, &p->next);
    for (size_t i = 0; i < p->count; i++) {
        print(&p->writers[i], "ended", "");
        kube_client_close(p->writers[i].client, closed, p);
    }
}

static void run(struct program *p, const struct flags_result *parsed, struct tls *tls)
{
    p->uv = uv_env_new("jepsen-probe", LOG_ERROR + 1);
    uv_env_add_http(p->uv);
    p->open = p->count = parsed->argument_count;

    for (size_t i = 0; i < p->count; i++) {
        struct slice rest = slice_str(parsed->arguments[i]);
        const struct slice name = slice_cut(&rest, '=');
        const struct kube_client_options o = {
            .endpoints = &rest.data, .endpoint_count = 1, .tls = tls, .user_agent = "jepsen-probe"};
        p->writers[i] = (struct writer){.program = p, .name = name, .client = kube_client_new(uv_env_env(p->uv), &o)};
        print(&p->writers[i], "began", "");
    }

    timer_init(&p->next, write_all);
    loop_timer_start(&uv_env_env(p->uv)->loop, &p->next, 0);
    while (p->open > 0)
        uv_env_run(p->uv, on_signal, p);
    uv_env_free(p->uv);
}

int main(int argc, char **argv)
{
    struct program p = {.namespace = "default"};
    struct tls_options files = {0};
    const struct flag flags[] = {
        {.name = "cacert", .type = FLAG_TEXT, .target = &files.ca_file, .help = "CA certificate of the API servers"},
        {.name = "cert", .type = FLAG_TEXT, .target = &files.certificate_file, .help = "client certificate"},
        {.name = "key", .type = FLAG_TEXT, .target = &files.key_file, .help = "private key of --cert"},
        {.name = "namespace", .type = FLAG_TEXT, .target = &p.namespace, .help = "namespace of the Leases"},
        {0},
    };
    struct flags_result parsed;
    struct tls *tls = NULL;
    struct err err;
    if (flags_parse(flags, argc, argv, NULL, &parsed, &err) != 0 ||
        (files.certificate_file != NULL && tls_new(&files, &tls, &err) != 0)) {
        (void)fprintf(stderr, "jepsen-probe: %s\n", err.message);
        return 2;
    }

    bool valid = !parsed.help && tls != NULL && parsed.argument_count > 0 && parsed.argument_count <= PROBES_MAX;
    for (size_t i = 0; i < parsed.argument_count; i++)
        valid = valid && strstr(parsed.arguments[i], "=https://") != NULL;
    if (valid) {
        run(&p, &parsed, tls);
    } else {
        struct buf help = {0};
        flags_help(flags, "Usage: jepsen-probe --cacert FILE --cert FILE --key FILE NAME=https://HOST:PORT…", &help);
        (void)fputs(help.data, parsed.help ? stdout : stderr);
        buf_release(&help);
    }

    const int code = (valid || parsed.help) && !ferror(stdout) ? 0 : 2;
    tls_unref(tls);
    flags_release(&parsed);
    return code;
}
