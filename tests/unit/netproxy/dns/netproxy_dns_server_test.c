/* The server over real sockets, between a client and a server of outside names that are both the test's own. Each run
 * has an address of 127.0.0.0/8 to itself. */
#include "tests/test.h"

#include "common/uv/uv_env.h"
#include "netproxy/dns/dns.h"
#include "netproxy/dns/dns_probe.h"
#include "netproxy/dns/dns_wire.h"

#include <stdio.h>
#include <unistd.h>

#define WAIT_MS 10000

struct fixture {
    struct uv_env *uv;
    struct env *env;
    struct dns *dns;
    struct dns_probe *probe;
    struct dns_zone zone;
    struct net_datagram client, outside;
    struct timer wait;
    char listen[NET_ADDRESS_MAX], outside_address[NET_ADDRESS_MAX], silent_address[NET_ADDRESS_MAX];
    enum dns_code outside_code;
    struct net_datagram first; /* at `silent_address` */
    struct slice first_says;   /* flags and counts, and what follows the question; empty: its port is closed */
    bool has_first;
    bool by_ipv6;   /* the server outside is at ::1; before it one of IPv4 is asked, which says nothing */
    unsigned asked; /* the server outside */
    unsigned again; /* so many more times the client asks */
    struct timer delay;
    struct buf late[4]; /* responses that the server outside holds back */
    char late_to[4][NET_ADDRESS_MAX];
    struct buf answer;
    struct buf *metrics; /* as they are in the end; NULL: nobody asks */
};

#define ASK_AWAY                                                                                                       \
    "\x12\x34\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\x04"                                                             \
    "away\x02"                                                                                                         \
    "ns\x03"                                                                                                           \
    "svc\x07"                                                                                                          \
    "cluster\x05"                                                                                                      \
    "local\x00\x00\x01\x00\x01"

static void ended(struct net_datagram *d) { (void)d; }
static void dns_ended(void *arg) { (void)arg; }

static void finish(struct fixture *f)
{
    loop_timer_stop(&f->env->loop, &f->wait);
    if (f->metrics != NULL)
        dns_metrics(f->dns, f->metrics);
    net_datagram_close(&f->env->net, &f->client);
    net_datagram_close(&f->env->net, &f->outside);
    if (f->first_says.size > 0)
        net_datagram_close(&f->env->net, &f->first);
    dns_close(f->dns, dns_ended, f);
}

static void waited(struct timer *t) { finish(container_of(t, struct fixture, wait)); }

static void answered(struct net_datagram *d, const char *from, struct slice bytes)
{
    struct fixture *f = container_of(d, struct fixture, client);
    (void)from;
    buf_append_slice(&f->answer, bytes);
    finish(f);
}

static void asked_outside(struct net_datagram *d, const char *from, struct slice bytes)
{
    struct fixture *f = container_of(d, struct fixture, outside);
    struct buf out = {0};
    assert_ok(dns_wire_answer(bytes, f->outside_code, NULL, 0, NULL, 512, &out));
    net_datagram_send(&f->env->net, d, from, buf_slice(&out));
    buf_release(&out);
}

static void open_dns(struct fixture *f, bool has_outside)
{
    static const char service_text[] = "{\"metadata\":{\"name\":\"away\",\"namespace\":\"ns\"},\"spec\":{\"type\":"
                                       "\"ExternalName\",\"externalName\":\"gone.example.org\"}}";
    struct json_doc *doc = json_doc_new();
    struct json *parsed;
    struct dns_options o = {.listen = f->listen, .domain = "cluster.local"};
    assert_ok(json_parse(doc, slice_str(service_text), &parsed, NULL));
    const struct json *service = parsed;
    dns_zone_init(&f->zone, "cluster.local");
    dns_zone_put(&f->zone, SLICE("ns/away"), service, NULL, 0);
    json_doc_free(doc);
    if (has_outside)
        o.upstreams[f->by_ipv6 || f->has_first] = f->outside_address;
    if (f->by_ipv6 || f->has_first)
        o.upstreams[0] = f->silent_address;
    assert_ok(dns_new(f->env, &o, &f->dns, NULL));
    dns_set_zone(f->dns, &f->zone);
}

/* ::1 is shared with other runs: the first port that is free. */
static void open_outside(struct fixture *f)
{
    unsigned port = 20000 + (unsigned)getpid() % 10000;
    int rv = f->by_ipv6 ? ERR_BUSY : net_datagram_open(&f->env->net, &f->outside, f->outside_address, NULL);
    for (unsigned tries = 0; f->by_ipv6 && rv != 0 && tries < 100; tries++) {
        snprintf(f->outside_address, sizeof f->outside_address, "[::1]:%u", port++);
        rv = net_datagram_open(&f->env->net, &f->outside, f->outside_address, NULL);
    }
    assert_ok(rv);
}

static void begin(struct fixture *f, bool has_outside,
                  void (*on_answer)(struct net_datagram *d, const char *from, struct slice bytes),
                  void (*on_question)(struct net_datagram *d, const char *from, struct slice bytes))
{
    unsigned me = (unsigned)getpid();
    f->uv = uv_env_new("dns-test", LOG_WARN);
    f->env = uv_env_env(f->uv);
    snprintf(f->listen, sizeof f->listen, "127.%u.%u.%u:5300", 1 + (me >> 16) % 250, me >> 8 & 255, me & 255);
    snprintf(f->outside_address, sizeof f->outside_address, "%.*s:5301", (int)strcspn(f->listen, ":"), f->listen);
    snprintf(f->silent_address, sizeof f->silent_address, "%.*s:5302", (int)strcspn(f->listen, ":"), f->listen);
    f->client = (struct net_datagram){.on_receive = on_answer, .on_close = ended};
    f->outside = (struct net_datagram){.on_receive = on_question, .on_close = ended};
    timer_init(&f->wait, waited);
    assert_ok(net_datagram_open(&f->env->net, &f->client, "127.0.0.1:0", NULL));
    open_outside(f);
    open_dns(f, has_outside);
    loop_timer_start(&f->env->loop, &f->wait, WAIT_MS);
}

/* What an alias into nowhere is answered: the whole header, and the alias. */
static void ask(bool has_outside, enum dns_code outside_code, enum dns_code wanted)
{
    struct fixture f = {.outside_code = outside_code};
    begin(&f, has_outside, answered, asked_outside);
    net_datagram_send(&f.env->net, &f.client, f.listen, SLICE(ASK_AWAY));
    uv_env_run(f.uv, NULL, NULL);
    assert_true(f.answer.size > DNS_HEADER_BYTES);
    assert_int_equal(f.answer.data[3] & 0x0f, wanted);
    assert_int_equal(be16_at(f.answer.data + 6), 1);
    assert_memory_equal(f.answer.data + f.answer.size - 18,
                        "\x04gone\x07"
                        "example\x03"
                        "org",
                        18);
    buf_release(&f.answer);
    uv_env_free(f.uv);
    dns_zone_release(&f.zone);
}

static void alias_without_servers(void **state)
{
    (void)state;
    ask(false, DNS_OK, DNS_OK);
}

static void alias_that_fails_outside(void **state)
{
    (void)state;
    ask(true, DNS_SERVER_FAILED, DNS_OK);
    ask(true, DNS_REFUSED, DNS_OK);
}

static void alias_to_no_name(void **state)
{
    (void)state;
    ask(true, DNS_NXDOMAIN, DNS_NXDOMAIN);
}

/* --- what there is not is asked for once --- */

#define ASK_OUTSIDE                                                                                                    \
    "\x12\x34\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\x04"                                                             \
    "gone\x07"                                                                                                         \
    "example\x03"                                                                                                      \
    "org\x00\x00\x01\x00\x01"

static void asked_for_nothing(struct net_datagram *d, const char *from, struct slice bytes)
{
    static const struct dns_record soa = {"example.org", DNS_SOA, "ns.example.org host.example.org 1 2 3 4 5"};
    struct fixture *f = container_of(d, struct fixture, outside);
    struct buf out = {0};
    f->asked++;
    assert_ok(dns_wire_answer(bytes, DNS_NXDOMAIN, NULL, 0, &soa, 512, &out));
    net_datagram_send(&f->env->net, d, from, buf_slice(&out));
    buf_release(&out);
}

static void answered_nothing(struct net_datagram *d, const char *from, struct slice bytes)
{
    struct fixture *f = container_of(d, struct fixture, client);
    char question[] = ASK_OUTSIDE;
    (void)from;
    assert_int_equal(bytes.data[3] & 0x0f, DNS_NXDOMAIN);
    assert_int_equal(bytes.data[0], 0x12 + (char)(3 - f->again));
    if (f->again == 0) {
        finish(f);
        return;
    }
    question[0] = (char)(0x12 + 3 - --f->again);
    net_datagram_send(&f->env->net, &f->client, f->listen, slice_of(question, sizeof question - 1));
}

static void ask_for_nothing(bool by_ipv6)
{
    struct fixture f = {.again = 3, .by_ipv6 = by_ipv6};
    struct buf metrics = {0};
    begin(&f, true, answered_nothing, asked_for_nothing);
    net_datagram_send(&f.env->net, &f.client, f.listen, SLICE(ASK_OUTSIDE));
    f.metrics = &metrics;
    uv_env_run(f.uv, NULL, NULL);
    assert_int_equal(f.again, 0);
    assert_int_equal(f.asked, 1);
    assert_non_null(strstr(metrics.data, "keelson_dns_answers_total{from=\"cache\"} 3\n"));
    assert_non_null(strstr(metrics.data, "keelson_dns_cached_nothing_total 3\n"));
    buf_release(&metrics);
    uv_env_free(f.uv);
    dns_zone_release(&f.zone);
}

static void nothing_is_remembered(void **state)
{
    (void)state;
    ask_for_nothing(false);
}

/* A question has a socket for each server, and all of them are closed. */
static void servers_of_both_families(void **state)
{
    (void)state;
    ask_for_nothing(true);
}

/* --- a first server that fails --- */

#define FLAGS_AND_COUNTS 10

static void asked_first(struct net_datagram *d, const char *from, struct slice bytes)
{
    const struct fixture *f = container_of(d, struct fixture, first);
    SCOPED(buf_release) struct buf out = {};
    buf_append_slice(&out, bytes);
    memcpy(out.data + 2, f->first_says.data, FLAGS_AND_COUNTS);
    buf_append_slice(&out, slice_from(f->first_says, FLAGS_AND_COUNTS));
    net_datagram_send(&f->env->net, d, from, buf_slice(&out));
}

/* Only a closed port counts as silence. */
static void assert_failover(struct slice first_says, struct slice question, enum dns_code second, enum dns_code wanted)
{
    SCOPED(buf_release) struct buf metrics = {};
    struct fixture f = {.has_first = true, .first_says = first_says, .outside_code = second, .metrics = &metrics};
    begin(&f, true, answered, asked_outside);
    f.first = (struct net_datagram){.on_receive = asked_first, .on_close = ended};
    if (first_says.size > 0)
        assert_ok(net_datagram_open(&f.env->net, &f.first, f.silent_address, NULL));
    net_datagram_send(&f.env->net, &f.client, f.listen, question);
    uv_env_run(f.uv, NULL, NULL);

    assert_true(f.answer.size > DNS_HEADER_BYTES);
    assert_int_equal(f.answer.data[3] & 0x0f, wanted);
    assert_non_null(
        strstr(metrics.data, first_says.size > 0 ? "upstream_silent_total 0\n" : "upstream_silent_total 1\n"));
    assert_non_null(strstr(metrics.data, wanted == DNS_REFUSED ? "failed_total 1\n" : "failed_total 0\n"));
    buf_release(&f.answer);
    uv_env_free(f.uv);
    dns_zone_release(&f.zone);
}

static void the_next_server_follows_a_failure(UNUSED void **state)
{
    const struct slice failures[] = {
        SLICE("\x81\x81\0\1\0\0\0\0\0\0"),         /* FORMERR */
        SLICE("\x81\x82\0\1\0\0\0\0\0\0"),         /* SERVFAIL */
        SLICE("\x81\x84\0\1\0\0\0\0\0\0"),         /* NOTIMP */
        SLICE("\x81\x85\0\1\0\0\0\0\0\0"),         /* REFUSED */
        SLICE("\x81\x00\0\1\0\0\0\0\0\0"),         /* no recursion, and no records */
        SLICE("\x81\x80\0\0\0\0\0\0\0\0"),         /* no question */
        SLICE("\x81\x80\0\1\0\1\0\0\0\0\xc0\x0c"), /* a part of a record */
        SLICE(""),
    };

    for (size_t i = 0; i < ARRAY_LEN(failures); i++) {
        assert_failover(failures[i], SLICE(ASK_OUTSIDE), DNS_NXDOMAIN, DNS_NXDOMAIN);
        assert_failover(failures[i], SLICE(ASK_AWAY), DNS_NXDOMAIN, DNS_NXDOMAIN);
        assert_failover(failures[i], SLICE(ASK_OUTSIDE), DNS_REFUSED, DNS_REFUSED);
    }
}

static void a_missing_name_or_a_truncation_is_final(UNUSED void **state)
{
    assert_failover(SLICE("\x81\x83\0\1\0\0\0\0\0\0"), SLICE(ASK_OUTSIDE), DNS_OK, DNS_NXDOMAIN);
    assert_failover(SLICE("\x83\x80\0\1\0\1\0\0\0\0\xc0\x0c"), SLICE(ASK_OUTSIDE), DNS_NXDOMAIN, DNS_OK);
}

/* --- a slow server --- */

static void send_late(struct timer *t)
{
    struct fixture *f = container_of(t, struct fixture, delay);
    for (size_t i = 0; i < ARRAY_LEN(f->late); i++) {
        net_datagram_send(&f->env->net, &f->outside, f->late_to[i], buf_slice(&f->late[i]));
        buf_release(&f->late[i]);
    }
}

/* It responds to the first copy of each query after 1.3 s, and never to a repeated one. */
static void asked_slowly(struct net_datagram *d, const char *from, struct slice bytes)
{
    struct fixture *f = container_of(d, struct fixture, outside);
    if (f->asked == ARRAY_LEN(f->late))
        return;
    assert_ok(dns_wire_answer(bytes, DNS_NXDOMAIN, NULL, 0, NULL, 512, &f->late[f->asked]));
    snprintf(f->late_to[f->asked++], NET_ADDRESS_MAX, "%s", from);
    if (f->asked == ARRAY_LEN(f->late))
        loop_timer_start(&f->env->loop, &f->delay, 1300);
}

static void answered_slowly(struct net_datagram *d, const char *from, struct slice bytes)
{
    struct fixture *f = container_of(d, struct fixture, client);
    (void)from;
    assert_int_equal(bytes.data[3] & 0x0f, DNS_NXDOMAIN);
    if (--f->again == 0)
        finish(f);
}

static void late_responses_count(void **state)
{
    (void)state;
    struct fixture f = {.again = ARRAY_LEN(f.late)};
    begin(&f, true, answered_slowly, asked_slowly);
    timer_init(&f.delay, send_late);
    for (size_t i = 0; i < ARRAY_LEN(f.late); i++)
        net_datagram_send(&f.env->net, &f.client, f.listen, SLICE(ASK_OUTSIDE));
    uv_env_run(f.uv, NULL, NULL);
    assert_int_equal(f.again, 0);
    uv_env_free(f.uv);
    dns_zone_release(&f.zone);
}

static void lose_query(struct timer *t)
{
    struct fixture *f = container_of(t, struct fixture, delay);
    assert_true(timer_armed(&f->wait));

    for (int i = 0; i < 3; i++)
        dns_probe_send(f->probe, f->silent_address);
    if (!dns_probe_fails(f->probe)) { /* no response has arrived before its socket was replaced */
        dns_probe_send(f->probe, f->listen);
        loop_timer_start(&f->env->loop, t, 20);
        return;
    }

    dns_probe_close(f->probe, dns_ended, f);
    finish(f);
}

static void a_probe_fails_only_after_it_has_worked(void **state)
{
    (void)state;
    struct fixture f = {0};
    begin(&f, false, answered, asked_outside);
    f.probe = dns_probe_new(f.env, "127.0.0.1", "cluster.local");

    for (int i = 0; i < 5; i++)
        dns_probe_send(f.probe, f.silent_address);
    assert_false(dns_probe_fails(f.probe));

    dns_probe_send(f.probe, f.listen);
    timer_init(&f.delay, lose_query);
    loop_timer_start(&f.env->loop, &f.delay, 0);
    uv_env_run(f.uv, NULL, NULL);

    uv_env_free(f.uv);
    dns_zone_release(&f.zone);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(alias_without_servers),
        cmocka_unit_test(alias_that_fails_outside),
        cmocka_unit_test(alias_to_no_name),
        cmocka_unit_test(nothing_is_remembered),
        cmocka_unit_test(servers_of_both_families),
        cmocka_unit_test(the_next_server_follows_a_failure),
        cmocka_unit_test(a_missing_name_or_a_truncation_is_final),
        cmocka_unit_test(late_responses_count),
        cmocka_unit_test(a_probe_fails_only_after_it_has_worked),
    };
    return RUN_TESTS(tests);
}
