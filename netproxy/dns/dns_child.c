/* The main function of the DNS process. dns_process.h has the protocol. */
#include "common/base.h"

#include "netproxy/dns/dns_process.h"

#include "common/mem.h"
#include "common/uv/uv_confine.h"
#include "common/uv/uv_env.h"
#include "common/uv/uv_fd.h"
#include "netproxy/dns/dns_config.h"
#include "netproxy/dns/dns_records.h"

#include <stdio.h>
#include <unistd.h>

#define ARGUMENTS_MIN 6
#define SIZE_BYTES 4
#define LISTEN_AGAIN_MS 30000
#define OUTPUT_BYTES_MAX 65536 /* metrics are skipped while the parent has this much unread */

struct child {
    struct env *env;
    const char *own;
    struct dns *dns;
    struct dns_zone zone;
    struct dns_records records;
    struct mem_pool pool;
    struct uv_fd *input, *output;
    struct buf unread;
    struct timer report, listen;
    char cluster_listen[NET_ADDRESS_MAX];
    struct ip_range pods;
};

static void say(struct child *c, const char *word, const char *text)
{
    SCOPED(buf_release) struct buf line = {0};
    buf_printf(&line, "%s %s\n", word, text);
    for (size_t i = 0; i + 1 < line.size; i++)
        if (line.data[i] == '\n')
            line.data[i] = '\t';
    uv_fd_write(c->output, buf_slice(&line));
}

static void report(struct timer *t)
{
    struct child *c = container_of(t, struct child, report);
    SCOPED(buf_release) struct buf text = {0};
    dns_metrics(c->dns, &text);
    if (uv_fd_pending(c->output) < OUTPUT_BYTES_MAX)
        say(c, "metrics", text.data);
    loop_timer_start(&c->env->loop, t, DNS_CHILD_METRICS_MS);
}

static const struct json *unless_null(const struct json *v) { return json_type(v) == JSON_OBJECT ? v : NULL; }

static void put_service(struct child *c, const struct json *message)
{
    const struct json *list = json_get(message, "slices");
    const struct json **slices = mem_alloc((json_size(list) + 1) * sizeof(struct json *));
    size_t count = 0;
    for (struct json_iterator i = json_iterate(list); json_next(&i);)
        slices[count++] = i.value;
    dns_zone_put(&c->zone, json_string_at(message, "key"), unless_null(json_get(message, "service")), slices, count);
    mem_free(slices);
}

static void set_forwarding(struct child *c, const struct json *data)
{
    struct dns_forwarding forwarding;
    if (dns_config_parse(unless_null(data), c->zone.domain, c->own, &forwarding, NULL) != 0)
        return; /* the parent has validated it with the same function */
    dns_set_forwarding(c->dns, &forwarding);
    dns_forwarding_release(&forwarding);
    dns_records_release(&c->records);
    (void)dns_records_parse(&c->records, unless_null(data), c->zone.domain, NULL); /* the parent reports errors */
}

static void set_upstreams(struct child *c, struct slice list)
{
    struct dns_servers servers;
    if (dns_upstreams_parse(list, servers.addresses, &servers.count, NULL) == 0) /* the parent has printed them */
        dns_set_upstreams(c->dns, &servers);
}

static void serve_cluster(struct timer *t)
{
    struct child *c = container_of(t, struct child, listen);
    struct err why;
    if (dns_serve_cluster(c->dns, c->cluster_listen, &c->pods, &why) == 0)
        return;
    log_error(c->env->log, "cannot serve as an endpoint of the Service kube-dns", "reason=\"%s\"", why.message);
    loop_timer_start(&c->env->loop, t, LISTEN_AGAIN_MS);
}

static void take_message(struct child *c, struct slice text)
{
    struct json_doc *d = json_doc_new_in(&c->pool);
    struct json *message;
    struct ip address;
    struct err why;
    if (json_parse(d, text, &message, &why) != 0) {
        log_error(c->env->log, "cannot parse a message from netproxy", "reason=\"%s\"", why.message);
    } else if (json_get(message, "key") != NULL) {
        put_service(c, message);
    } else if (ip_read(json_string_at(message, "client"), &address)) {
        dns_allow(c->dns, &address, json_bool_at(message, "allowed", false));
    } else if (ip_network_read(json_string_at(message, "pods"), &c->pods)) {
        (void)snprintf(c->cluster_listen, sizeof c->cluster_listen, "%s", json_string_at(message, "listen").data);
        serve_cluster(&c->listen);
    } else if (json_get(message, "complete") != NULL) {
        dns_set_zone(c->dns, &c->zone);
        say(c, "complete", "");
    } else if (json_get(message, "upstreams") != NULL) {
        set_upstreams(c, json_string_at(message, "upstreams"));
    } else if (json_get(message, "forwarding") != NULL) {
        set_forwarding(c, json_get(message, "forwarding"));
    }
    json_doc_free(d);
}

static void on_read(void *arg, struct slice bytes)
{
    struct child *c = arg;
    size_t at = 0;
    buf_append_slice(&c->unread, bytes);
    while (c->unread.size - at >= SIZE_BYTES) {
        const size_t size = (size_t)be16_at(c->unread.data + at) << 16 | be16_at(c->unread.data + at + 2);
        if (c->unread.size - at - SIZE_BYTES < size)
            break;
        take_message(c, slice_of(c->unread.data + at + SIZE_BYTES, size));
        at += SIZE_BYTES + size;
    }
    buf_consume(&c->unread, at);
}

/* The process has nothing to save, and a new netproxy may be waiting for the port. */
static void on_end(void *arg)
{
    (void)arg;
    _exit(0);
}

int dns_child_main(int argc, char **argv)
{
    static const struct uv_fd_callbacks callbacks = {.on_read = on_read, .on_end = on_end};
    if (argc < ARGUMENTS_MIN || argc > ARGUMENTS_MIN + DNS_UPSTREAMS_MAX)
        return 2;
    struct uv_env *uv = uv_env_new("netproxy-dns", LOG_WARN);
    struct child c = {.env = uv_env_env(uv), .own = argv[4]};
    struct dns_options o = {.listen = argv[2], .domain = argv[3]};
    struct err why;
    for (int i = ARGUMENTS_MIN; i < argc; i++)
        o.upstreams[i - ARGUMENTS_MIN] = argv[i];
    c.input = uv_fd_new(uv_env_loop(uv), STDIN_FILENO, NULL, &callbacks, &c);
    c.output = uv_fd_new(uv_env_loop(uv), STDOUT_FILENO, NULL, &callbacks, &c);
    if (c.input == NULL || c.output == NULL)
        _exit(2);
    uv_fd_write_only(c.output);
    dns_zone_init(&c.zone, o.domain);
    c.zone.records = &c.records;
    (void)ip_read(slice_str(argv[5]), &c.zone.server_address); /* the parent has validated it */
    /* Port 53 needs a capability. No query is read before the loop runs. */
    if (dns_new(c.env, &o, &c.dns, &why) != 0 || uv_confine("netproxy-dns", &why) != 0) {
        /* Written directly, because the loop never runs. The pipe is empty, so the write does not block. */
        (void)dprintf(STDOUT_FILENO, "%s %s\n", why.code == ERR_ADDRESS_IN_USE ? "in-use" : "failed", why.message);
        _exit(1);
    }
    timer_init(&c.report, report);
    timer_init(&c.listen, serve_cluster);
    report(&c.report);
    say(&c, "listening", "");
    uv_env_run(uv, NULL, NULL);
    _exit(0);
}
