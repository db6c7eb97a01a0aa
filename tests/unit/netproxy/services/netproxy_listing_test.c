/* What nft and iptables show of the same Services, in a network of the test's own: tests/data/services.nft,
 * services.iptables, services.userspace and services.ipvs. Needs root. `LISTING=write` writes the files anew, to be
 * read and kept. */
#include "tests/test.h"
#include "tests/support/permissions.h"

#include "common/uv/uv_env.h"
#include "netproxy/policy/nft.h"
#include "netproxy/services/backend.h"
#include "netproxy/services/firewall.h"
#include "netproxy/services/rule_table.h"
#include "netproxy/services/iptables.h"
#include "netproxy/services/iptables_ledger.h"
#include "netproxy/services/iptables_rules.h"
#include "netproxy/services/ipvs_rules.h"
#include "netproxy/services/relays.h"

#include <errno.h>
#include <sched.h>
#include <stdio.h>

#define SERVICE(name, spec) "{\"metadata\":{\"name\":\"" name "\",\"namespace\":\"ns\"},\"spec\":{" spec
#define HTTP "\"ports\":[{\"name\":\"http\",\"port\":80"
#define BALANCED "},\"status\":{\"loadBalancer\":{\"ingress\":[{\"ip\":\"203.0.113.9\"}]}}}"

static const struct thing {
    const char *name, *service, *endpoints;
} things[] = {
    {"web", SERVICE("web", "\"clusterIP\":\"10.96.0.5\"," HTTP ",\"nodePort\":30080}]}}"),
     "{\"addresses\":[\"10.244.1.2\"],\"nodeName\":\"n1\"},{\"addresses\":[\"10.244.2.2\"],\"nodeName\":\"n2\"},"
     "{\"addresses\":[\"10.244.2.3\"],\"nodeName\":\"n2\"}"},
    {"sticky", SERVICE("sticky", "\"clusterIP\":\"10.96.0.6\",\"sessionAffinity\":\"ClientIP\"," HTTP "}]}}"),
     "{\"addresses\":[\"10.244.1.2\"],\"nodeName\":\"n1\"}"},
    {"near",
     SERVICE("near", "\"clusterIP\":\"10.96.0.7\",\"externalTrafficPolicy\":\"Local\",\"loadBalancerSourceRanges\":["
                     "\"192.0.2.0/24\"]," HTTP "}]" BALANCED),
     "{\"addresses\":[\"10.244.1.2\"],\"nodeName\":\"n1\"},{\"addresses\":[\"10.244.2.2\"],\"nodeName\":\"n2\"}"},
    {"ending",
     SERVICE("ending",
             "\"clusterIP\":\"10.96.0.9\",\"externalTrafficPolicy\":\"Local\"," HTTP ",\"nodePort\":30081}]}}"),
     "{\"addresses\":[\"10.244.1.2\"],\"nodeName\":\"n1\",\"conditions\":{\"ready\":false,\"serving\":true,"
     "\"terminating\":true}},{\"addresses\":[\"10.244.2.2\"],\"nodeName\":\"n2\"}"},
    {"empty", SERVICE("empty", "\"clusterIP\":\"10.96.0.8\"," HTTP "}]}}"), ""},
};

static const struct json *parsed(struct json_doc *d, const char *text)
{
    struct json *v;
    if (json_parse(d, slice_str(text), &v, NULL) != 0)
        fail_msg("the test writes %s", text);
    return v;
}

static void put(struct rule_table *b, const struct thing *t, rule_table_changed_fn *changed, void *arg)
{
    struct json_doc *d = json_doc_new();
    char *slice = mem_printf("{\"metadata\":{\"namespace\":\"ns\",\"labels\":{\"kubernetes.io/service-name\":\"%s\"}},"
                             "\"ports\":[{\"name\":\"http\",\"port\":8080}],\"endpoints\":[%s]}",
                             t->name, t->endpoints);
    const struct json *service = parsed(d, t->service), *slices = parsed(d, slice);
    struct rules rules;
    model_rules(&(struct model_input){&service, 1, &slices, 1, "n1", NULL, NULL, IP_V4, NULL}, &rules);
    rule_table_put(b, slice_str(t->name), &rules, changed, arg);
    mem_free(slice);
    json_doc_free(d);
}

static void put_all(struct rule_table *b, rule_table_changed_fn *changed, void *arg)
{
    for (size_t i = 0; i < ARRAY_LEN(things); i++)
        put(b, &things[i], changed, arg);
}

static void read_all(FILE *from, struct buf *out)
{
    char part[4096];
    size_t n;
    assert_non_null(from);
    while ((n = fread(part, 1, sizeof part, from)) > 0)
        buf_append(out, part, n);
}

/* Line by line, to say which. */
static void compare_text(const char *what, struct buf *shown, const char *path)
{
    struct buf kept = {0};
    if (getenv("LISTING") != NULL) {
        FILE *to = fopen(path, "we");
        assert_non_null(to);
        assert_int_equal(fwrite(shown->data, 1, shown->size, to), shown->size);
        assert_int_equal(fclose(to), 0);
    }
    FILE *from = fopen(path, "re");
    read_all(from, &kept);
    (void)fclose(from);
    struct slice now = buf_slice(shown), then = buf_slice(&kept);
    while (now.size > 0 || then.size > 0) {
        struct slice a = slice_cut(&now, '\n'), b = slice_cut(&then, '\n');
        if (!slice_equal(a, b))
            fail_msg("%s shows\n%.*s\nand %s has\n%.*s", what, SLICE_ARGS(a), path, SLICE_ARGS(b));
    }
    buf_release(shown);
    buf_release(&kept);
}

static void compare(const char *command, const char *path)
{
    struct buf shown = {0};
    FILE *from = popen(command, "re");
    read_all(from, &shown);
    assert_int_equal(pclose(from), 0);
    compare_text(command, &shown, path);
}

static void own_network(void) { skip_unless_permitted(unshare(CLONE_NEWNET) == 0, "network namespaces"); }

static void nftables(void **state)
{
    (void)state;
    struct backend *b;
    struct rule_table book = {0};
    own_network();
    assert_ok(backend_new("10.244.0.0/16", &b, NULL));
    backend_begin(b);
    put_all(&book, backend_change, b);
    assert_ok(backend_commit(b, NULL));
    /* The kernel keeps elements in an order of its own. Only newer versions of nft name priorities near -100. */
    compare("nft -t list table ip kube-proxy | sed '/hook output/{s/dstnat - 10/-110/; s/dstnat - 1;/-101;/}' &&"
            " nft list "
            "table ip kube-proxy |"
            " sed -nE 's/^\t+ *(elements = \\{ )?(([0-9]|tcp \\.)[^}]*[0-9a-z])(,| \\})$/\\2/p' |"
            " grep -F ' . ' | LC_ALL=C sort",
            "tests/data/services.nft");
    backend_free(b);
    rule_table_release(&book);
}

static void iptables(void **state)
{
    (void)state;
    struct iptables_rules rules = {.cidr = "10.244.0.0/16"};
    struct rule_table book = {0};
    struct buf text = {0};
    own_network();
    iptables_rules_adopt(&rules, SLICE("KUBE-SVC-OLD KUBE-SEP-OLD "));
    put_all(&book, iptables_rules_change, &rules);
    for (unsigned again = 0; again < 2; again++) { /* the second time with nothing new but the ways to the services */
        buf_reset(&text);
        iptables_rules_write(&rules, &book, &text);
        FILE *to = popen("iptables-restore --noflush", "we");
        assert_non_null(to);
        assert_int_equal(fwrite(text.data, 1, text.size, to), text.size);
        assert_int_equal(pclose(to), 0);
        compare("iptables -t nat -S && iptables -S", "tests/data/services.iptables");
    }
    rule_table_put(&book, SLICE("web"), &(struct rules){0}, iptables_rules_change, &rules); /* its chains go with it */
    buf_reset(&text);
    iptables_rules_write(&rules, &book, &text);
    assert_non_null(strstr(text.data, "\n-X KUBE-SVC-"));
    assert_null(strstr(text.data, "ns/web"));
    iptables_rules_release(&rules);
    rule_table_release(&book);
    buf_release(&text);
}

static bool kernel_differs(const struct iptables_ledger *l, uint64_t writes, const char *change)
{
    struct buf listing = {};
    char *command = mem_printf("%s && iptables-save", change);
    FILE *from = popen(command, "re");
    read_all(from, &listing);
    assert_int_equal(pclose(from), 0);

    const bool differs = iptables_ledger_differs(l, buf_slice(&listing), writes);
    buf_release(&listing);
    mem_free(command);
    return differs;
}

#define ENDPOINT_CHAIN "$(iptables -t nat -S | awk '/^-N KUBE-SEP/ && !seen++ { print $2 }')"

static void iptables_chains_are_compared(void **state UNUSED)
{
    static const char *const changes[] = {
        "iptables -t nat -F KUBE-POSTROUTING",
        "iptables -t nat -D KUBE-SERVICES 1",
        "iptables -I KUBE-PROXY-FIREWALL -j RETURN",
        "iptables -t nat -R " ENDPOINT_CHAIN " 2 -p tcp -j DNAT --to-destination 192.0.2.1:8080",
    };
    struct iptables_rules rules = {.cidr = "10.244.0.0/16", .hides_pods = true};
    struct iptables_ledger ledger = {};
    struct rule_table book = {};
    struct buf text = {};
    own_network();
    put_all(&book, iptables_rules_change, &rules);
    iptables_rules_write(&rules, &book, &text);

    for (size_t i = 0; i < ARRAY_LEN(changes); i++) {
        FILE *to = popen("iptables-restore --noflush", "we");
        assert_non_null(to);
        assert_int_equal(fwrite(text.data, 1, text.size, to), text.size);
        assert_int_equal(pclose(to), 0);
        iptables_ledger_take(&ledger, buf_slice(&text));

        assert_false(kernel_differs(&ledger, ledger.writes, "iptables -A INPUT -j ACCEPT"));
        assert_true(kernel_differs(&ledger, ledger.writes, changes[i]));
        assert_false(kernel_differs(&ledger, ledger.writes - 1, "true"));
    }
    iptables_ledger_release(&ledger);
    iptables_rules_release(&rules);
    rule_table_release(&book);
    buf_release(&text);
}

static void nothing(void *arg, const struct rule *before, const struct rule *after)
{
    (void)arg, (void)before, (void)after;
}

static void is_committed(void *arg, int status, const struct err *why)
{
    if (status != 0)
        fail_msg("%s", why->message);
    uv_env_stop(arg);
}

static void is_closed(void *arg) { uv_env_stop(arg); }

/* The whole table: the ways from the chains that every machine has are part of it. Our ports are any that are free. */
static void userspace(void **state)
{
    (void)state;
    struct rule_table book = {0};
    own_network();
    struct uv_env *uv = uv_env_new("listing", LOG_ERROR);
    uv_env_add_proc(uv);
    struct relays *relays = relays_new(&(struct relays_options){
        .env = uv_env_env(uv), .uv = uv, .cidr = "10.244.0.0/16", .node_ip = "10.0.0.11", .hides_pods = true});
    struct iptables *t = iptables_new(&(struct iptables_options){
        .env = uv_env_env(uv), .cidr = "10.244.0.0/16", .relays = relays, .committed = is_committed, .arg = uv});
    put_all(&book, nothing, NULL);
    for (unsigned again = 0; again < 2; again++) {
        iptables_commit(t, &book);
        uv_env_run(uv, NULL, NULL);
        compare("iptables -t nat -S | sed -E 's/(--to-ports |--to-destination [0-9.]+:)[0-9]+$/\\1PORT/'",
                "tests/data/services.userspace");
    }
    iptables_close(t, is_closed, uv);
    uv_env_run(uv, NULL, NULL);
    relays_free(relays);
    uv_env_free(uv);
    rule_table_release(&book);
}

static void shell(const char *script)
{
    FILE *to = popen(script, "we");
    assert_non_null(to);
    assert_int_equal(pclose(to), 0);
}

/* Our rule comes after the first MiB of the listing. */
static void large_firewall(void **state)
{
    (void)state;
    own_network();
    struct uv_env *uv = uv_env_new("listing", LOG_ERROR);
    uv_env_add_proc(uv);
    shell("{ echo '*filter' && seq -f '-A FORWARD -m comment --comment %0250.0f' 4000 && echo '-N KEELSON-FORWARD' &&"
          " echo '-A FORWARD -j KEELSON-FORWARD' && echo COMMIT; } | iptables-nft-restore --noflush");
    firewall_remove(uv_env_env(uv), is_closed, uv);
    uv_env_run(uv, NULL, NULL);
    shell("! iptables-nft -S | grep -q KEELSON-FORWARD");
    uv_env_free(uv);
}

/* What the kernel is told, also where it has no ipvs. */
static void ipvs_text(void **state)
{
    struct ipvs_rules rules = {.cidr = "10.244.0.0/16", .node_ip = "10.0.0.11", .scheduler = "rr"};
    struct rule_table book = {0};
    struct buf text = {0};
    (void)state;
    put_all(&book, nothing, NULL);
    ipvs_rules_adopt(&rules, SLICE("-A -t 10.96.0.5:80 -s rr\n-a -t 10.96.0.5:80 -r 10.244.9.9:8080 -m -w 1\n"
                                   "-a -t 10.96.0.5:80 -r 10.244.1.2:8080 -m -w 1\n-A -u 10.96.9.9:53 -s rr\naddress "
                                   "10.96.0.5\naddress 10.96.9.9\n"));
    ipvs_rules_write(&rules, &book, &text);
    compare_text("the script", &text, "tests/data/services.ipvs");
    ipvs_rules_write(&rules, &book, &text); /* nothing changed: the tables alone */
    assert_non_null(strstr(text.data, "<<'SERVERS'\nSERVERS\n"));
    assert_non_null(strstr(text.data, "<<'ADDRESSES'\nADDRESSES\n"));
    ipvs_rules_release(&rules);
    rule_table_release(&book);
    buf_release(&text);
}

/* IPVS takes a packet after the table `filter`, so the Service's own port must pass it. */
static void ipvs_hides_the_host(void **state UNUSED)
{
    static const struct thing pool = {"pool", SERVICE("pool", "\"clusterIP\":\"10.96.0.7\"," HTTP "}]" BALANCED),
                                      "{\"addresses\":[\"10.244.2.2\"],\"nodeName\":\"n2\"}"};
    struct map addresses = {0};
    struct ipvs_rules rules = {
        .cidr = "10.244.0.0/16", .node_ip = "10.0.0.11", .scheduler = "rr", .balancer_ips = &addresses};
    struct rule_table book = {0};
    struct buf text = {0};
    (void)map_put(&addresses, SLICE("203.0.113.9"), &addresses);
    put(&book, &pool, nothing, NULL);
    ipvs_rules_write(&rules, &book, &text);

    const char *own = strstr(text.data, "-A KUBE-SERVICES -d 203.0.113.9/32 -p tcp -m comment");
    assert_non_null(own);
    assert_true(slice_has_suffix(slice_of(own, strcspn(own, "\n")), SLICE("--dport 80 -j RETURN")));
    assert_non_null(strstr(own, "-A KUBE-SERVICES -d 203.0.113.9/32 -p tcp -m conntrack ! --ctstate DNAT -j REJECT\n"));
    ipvs_rules_release(&rules);
    rule_table_release(&book);
    map_release(&addresses);
    buf_release(&text);
}

static void ipvs_serves_the_cluster_without_a_local_endpoint(void **state UNUSED)
{
    static const struct thing far = {
        "far", SERVICE("far", "\"clusterIP\":\"10.96.0.7\",\"externalTrafficPolicy\":\"Local\"," HTTP "}]" BALANCED),
        "{\"addresses\":[\"10.244.2.2\"],\"nodeName\":\"n2\"}"};
    struct ipvs_rules rules = {.cidr = "10.244.0.0/16", .node_ip = "10.0.0.11", .scheduler = "rr"};
    struct rule_table book = {0};
    struct buf text = {0};
    put(&book, &far, nothing, NULL);
    ipvs_rules_write(&rules, &book, &text);
    assert_non_null(strstr(text.data, "-a -t 203.0.113.9:80 -r 10.244.2.2:8080 -m -w 1\n"));
    assert_non_null(strstr(text.data, "--dport 80 ! -s 10.244.0.0/16 -m addrtype ! --src-type LOCAL -j DROP\n"));
    ipvs_rules_release(&rules);
    rule_table_release(&book);
    buf_release(&text);
}

/* A real server without weight keeps its connections, and a deleted one loses them. */
static void ipvs_deletes_an_abandoned_master(void **state UNUSED)
{
    static const struct thing api = {"api", SERVICE("api", "\"clusterIP\":\"10.96.0.1\"," HTTP "}]}}"),
                                     "{\"addresses\":[\"10.0.0.1\"]}"};
    SCOPED(map_release) struct map abandoned = {0};
    struct ipvs_rules rules = {
        .cidr = "10.244.0.0/16", .node_ip = "10.0.0.11", .scheduler = "rr", .abandoned = &abandoned};
    struct rule_table book = {0};
    SCOPED(buf_release) struct buf text = {0};
    map_put(&abandoned, SLICE("10.96.0.1:80 10.0.0.2:8080"), &rules);
    put(&book, &api, nothing, NULL);
    ipvs_rules_adopt(&rules, SLICE("-A -t 10.96.0.1:80 -s rr\n-a -t 10.96.0.1:80 -r 10.0.0.2:8080 -m -w 0\n"
                                   "-a -t 10.96.0.1:80 -r 10.0.0.3:8080 -m -w 1\n"));

    ipvs_rules_write(&rules, &book, &text);
    assert_non_null(strstr(text.data, "-d -t 10.96.0.1:80 -r 10.0.0.2:8080\n"));
    assert_non_null(strstr(text.data, "-e -t 10.96.0.1:80 -r 10.0.0.3:8080 -m -w 0\n"));
    ipvs_rules_release(&rules);
    rule_table_release(&book);
}

static bool succeeds(const char *command)
{
    FILE *from = popen(command, "re");
    return from != NULL && pclose(from) == 0;
}

static void write_all_tables(const char *pods, const char *service, const char *endpoint)
{
    struct rule_endpoint to = {.port = 8080, .local = true};
    struct rule r = {.port = 80,
                     .verdict = RULE_FORWARD,
                     .external = true,
                     .external_local = true,
                     .affinity_seconds = 60,
                     .endpoints = &to,
                     .endpoint_count = 1};
    struct policy_nft policies = {0};
    (void)snprintf(to.address, sizeof to.address, "%s", endpoint);
    assert_ok(backend_new(pods, &policies.backend, NULL));
    struct backend *b = policies.backend;
    policies.batch.family = backend_family(b);
    backend_hide_pods(b);
    backend_begin(b);
    backend_change(b, NULL, &r);
    assert_ok(backend_commit(b, NULL));
    (void)snprintf(r.address, sizeof r.address, "%s", service);
    backend_change(b, NULL, &r);
    assert_ok(backend_commit(b, NULL));
    assert_true(backend_is_there(b));
    assert_ok(backend_guard_loopback(b, NULL));
    assert_ok(backend_redirect_dns(b, service, 53, 10253, "", NULL));
    assert_ok(policy_nft_clear(&policies, NULL));
    assert_ok(policy_nft_begin(&policies, NULL));
    assert_ok(policy_nft_send(&policies, true, NULL));
    assert_false(policy_nft_waits(&policies));
    policy_nft_release(&policies);
    backend_free(b);
}

static void write_both_families(void)
{
    write_all_tables("10.244.0.0/14", "10.96.0.5", "10.244.1.2");
    write_all_tables("fd00:10:244::/48", "fd00:10:96::5", "fd00:10:244:1::2");
}

static void a_saved_ruleset_can_be_loaded(void **state)
{
    (void)state;
    own_network();
    write_both_families();
    assert_true(succeeds("rules=$(nft list ruleset) && nft flush ruleset && printf '%s\\n' \"$rules\" | nft -f -"));
}

static void sets_of_a_newer_nft_do_not_matter(void **state)
{
    (void)state;
    own_network();
    assert_true(succeeds("python3 tests/support/newer_nft_set.py"));
    write_both_families();
}

static void ipvs_commit(struct uv_env *uv, const struct rule_table *book)
{
    struct iptables *t = iptables_new(&(struct iptables_options){.env = uv_env_env(uv),
                                                                 .cidr = "10.244.0.0/16",
                                                                 .node_ip = "10.0.0.11",
                                                                 .scheduler = "rr",
                                                                 .committed = is_committed,
                                                                 .arg = uv});
    for (unsigned again = 0; again < 2; again++) {
        iptables_commit(t, book);
        uv_env_run(uv, NULL, NULL);
    }
    iptables_close(t, is_closed, uv);
    uv_env_run(uv, NULL, NULL);
}

static void ipvs_drains(struct uv_env *uv, struct rule_table *book)
{
    FILE *client = popen("busybox nc 10.96.0.6 80 | grep -q '200 OK'", "we");
    assert_non_null(client);
    assert_true(succeeds("timeout 60 sh -c 'until ipvsadm -Lnc | grep -q ESTABLISHED; do sleep 0.1; done'"));

    for (size_t i = 0; i < 2; i++) {
        struct json_doc *d = json_doc_new();
        const struct json *service = parsed(d, things[i].service);
        struct rules rules;
        model_rules(&(struct model_input){.services = &service, .service_count = 1, .node_name = "n1"}, &rules);
        rule_table_put(book, slice_str(things[i].name), &rules, nothing, NULL);
        json_doc_free(d);
    }
    ipvs_commit(uv, book);
    ipvs_commit(uv, book);
    assert_false(succeeds("ipvsadm -S -n | grep -q 10.96.0.5:"));
    assert_false(succeeds("curl -s -m 10 -o /dev/null http://10.96.0.6/"));

    assert_true(fputs("HEAD /services.ipvs HTTP/1.0\r\n\r\n", client) >= 0);
    assert_int_equal(pclose(client), 0);
    put_all(book, nothing, NULL);
}

/* A kernel that has it: tests/machines/kernel.sh. A connection finds its endpoint, and a second proxy takes over what
 * the first has left. */
static void ipvs(void **state)
{
    struct rule_table book = {0};
    (void)state;
    if (!succeeds("modprobe -q ip_vs && command -v ipvsadm >/dev/null"))
        skip();
    own_network();
    assert_true(succeeds("ip link set lo up && ip link add pods type dummy && ip addr add 10.244.1.2/24 dev pods && "
                         "ip link set pods up"));
    struct uv_env *uv = uv_env_new("listing", LOG_ERROR);
    uv_env_add_proc(uv);
    put_all(&book, nothing, NULL);
    ipvs_commit(uv, &book);
    compare("ipvsadm -S -n | LC_ALL=C sort && ip -o -4 addr show dev kube-ipvs0 | awk '{print $4}' | LC_ALL=C sort",
            "tests/data/services.ipvs-kernel");
    assert_true(succeeds("busybox httpd -p 8080 -h tests/data && curl -sf -m 10 -o /dev/null "
                         "http://10.96.0.6/services.ipvs"));
    assert_false(succeeds("curl -s -m 10 -o /dev/null http://10.96.0.6:8080/"));
    ipvs_drains(uv, &book);
    ipvs_commit(uv, &book);
    compare("ipvsadm -S -n | LC_ALL=C sort && ip -o -4 addr show dev kube-ipvs0 | awk '{print $4}' | LC_ALL=C sort",
            "tests/data/services.ipvs-kernel");
    uv_env_free(uv);
    rule_table_release(&book);
}

static void whose_turn(void **state)
{
    (void)state;
    const struct rule_endpoint endpoints[] = {{.port = 1}, {.port = 2, .local = true}, {.port = 3}};
    struct turns t = {endpoints, 3, 0};
    for (unsigned i = 0; i < 6; i++)
        assert_int_equal(turns_take(&t, false)->port, i % 3 + 1);
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(turns_take(&t, true)->port, 2);
    t = (struct turns){endpoints, 1, 7};
    assert_int_equal(turns_take(&t, false)->port, 1);
    assert_null(turns_take(&t, true));
    t.count = 0;
    assert_null(turns_take(&t, false));
}

/* As every cluster has it. */
static void names(void **state)
{
    (void)state;
    char name[32];
    iptables_chain_name("SVC", "default/kubernetes:https", "tcp", "", name);
    assert_string_equal(name, "KUBE-SVC-NPX46M4PTMTKRN6Y");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nftables),
        cmocka_unit_test(iptables),
        cmocka_unit_test(iptables_chains_are_compared),
        cmocka_unit_test(ipvs_text),
        cmocka_unit_test(ipvs_hides_the_host),
        cmocka_unit_test(ipvs_deletes_an_abandoned_master),
        cmocka_unit_test(ipvs_serves_the_cluster_without_a_local_endpoint),
        cmocka_unit_test(ipvs),
        cmocka_unit_test(userspace),
        cmocka_unit_test(large_firewall),
        cmocka_unit_test(whose_turn),
        cmocka_unit_test(names),
        cmocka_unit_test(a_saved_ruleset_can_be_loaded),
        cmocka_unit_test(sets_of_a_newer_nft_do_not_matter),
    };
    return RUN_TESTS(tests);
}
