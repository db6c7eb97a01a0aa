/* tests/data/ingress.yaml as HAProxy gets it: tests/data/ingress.haproxy. `LISTING=write` writes the file anew, to be
 * read and kept. And what happens when pods and certificates change. */
#include "tests/test.h"

#include "common/encoding/base64.h"
#include "common/kube/object.h"
#include "common/crypto/pki.h"
#include "common/text_file.h"
#include "common/encoding/yaml.h"
#include "netproxy/ingress/haproxy/certificate_lists.h"
#include "netproxy/ingress/model/certificates.h"
#include "netproxy/ingress/haproxy/config.h"
#include "netproxy/ingress/haproxy/last_good.h"
#include "netproxy/ingress/status/nodes.h"
#include "netproxy/ingress/quarantine.h"
#include "netproxy/ingress/router/router_script.h"
#include "netproxy/ingress/tables/sites.h"

#include <stdio.h>
#include <time.h>
#include <unistd.h>

/* --- the golden file --- */

struct objects {
    struct json_doc *doc;
    const struct json *list;
};

static bool is(const struct json *object, const char *kind, struct slice key)
{
    const struct slice name = slice_cut(&key, '/');
    return slice_is(json_string_at(object, "kind"), kind) &&
           slice_equal(json_string_at(object, "metadata.namespace"), name) &&
           slice_equal(json_string_at(object, "metadata.name"), key);
}

static const struct json *service(void *arg, struct slice key)
{
    struct json_iterator i = json_iterate(((struct objects *)arg)->list);
    while (json_next(&i))
        if (is(i.value, "Service", key))
            return i.value;
    return NULL;
}

static const struct json *slice_next(void *arg, struct slice key, size_t *at)
{
    const struct json *one;
    const struct slice namespace = slice_cut(&key, '/');
    while ((one = json_element(((struct objects *)arg)->list, (*at)++)) != NULL)
        if (slice_is(json_string_at(one, "kind"), "EndpointSlice") &&
            slice_equal(json_string_at(one, "metadata.namespace"), namespace) &&
            slice_equal(json_string(json_get(json_at(one, "metadata.labels"), "kubernetes.io/service-name")), key))
            return one;
    return NULL;
}

static int certificate(void *arg, struct slice key, struct err *reterr)
{
    (void)arg;
    return slice_has_suffix(key, SLICE("/broken")) ? err_set(reterr, ERR_TLS, "the Secret has no tls.key") : 0;
}

static int reference(UNUSED void *arg, UNUSED enum reference_kind kind, struct slice key, struct reference *ret,
                     struct err *reterr)
{
    *ret = (struct reference){.authorities = key, .own = key};
    return slice_has_suffix(key, SLICE("/gone")) ? err_set(reterr, ERR_NOT_FOUND, "not found") : 0;
}

static size_t of_kind(const struct objects *o, const char *kind, const struct json **ret)
{
    size_t n = 0;
    struct json_iterator i = json_iterate(o->list);
    while (json_next(&i))
        if (slice_is(json_string_at(i.value, "kind"), kind))
            ret[n++] = i.value;
    return n;
}

static void read_objects(const char *path, struct objects *o)
{
    struct buf text = {0}, printed = {0};
    struct json *all;
    struct err why = {0};
    o->doc = json_doc_new();
    assert_ok(text_file_read(path, &text, NULL));
    if (yaml_to_json(buf_slice(&text), &printed, &why) != 0)
        fail_msg("%s", why.message);
    assert_ok(json_parse(o->doc, buf_slice(&printed), &all, NULL));
    buf_release(&printed);
    o->list = json_get(all, "items");
    buf_release(&text);
}

static const struct config_options options = {.directory = "/state",
                                              .address = "0.0.0.0",
                                              .http_port = 80,
                                              .https_port = 443,
                                              .header_bytes = 32768,
                                              .user = "haproxy",
                                              .proxies = "10.0.0.0/8",
                                              .proxy_protocol = "10.9.0.1",
                                              .access_log = "/dev/log",
                                              .metrics = "127.0.0.1:9101",
                                              .secret =
                                                  "0123456789abcdef0123456789abcdeffedcba9876543210fedcba9876543210"};

static void print_all(const struct model *m, const struct gateways *g, struct buf *out)
{
    struct servers servers = {.rows = {.entries = NULL}};
    servers_lay(&servers, &m->backends);
    config_main(m, g, &options, &servers, out);
    struct map files = {0};
    struct map_entry *e;
    config_files(m, g, &files);
    for (size_t at = 0; (e = map_next(&files, &at)) != NULL;)
        if (strcmp(e->key, ROUTER_SCRIPT_FILE) != 0)
            buf_printf(out, "--- %s\n%s\n", e->key, ((struct buf *)e->value)->data);
    files_release(&files);
    buf_append_str(out, "--- " ROUTE_MAP_FILE "\n");
    route_map_print(&m->table, out);
    buf_append_str(out, "--- " GUARD_MAP_FILE "\n");
    route_map_print(&m->guards, out);
    buf_append_str(out, "--- writes\n");
    for (size_t i = 0; i < g->write_count; i++) {
        json_print(g->writes[i].object, out);
        buf_append_char(out, '\n');
    }
    buf_append_str(out, "--- problems\n");
    for (size_t i = 0; i < m->problem_count; i++)
        buf_printf(out, "%.*s %.*s: %s: %s\n", SLICE_ARGS(json_string_at(m->problems[i].object, "kind")),
                   SLICE_ARGS(json_string_at(m->problems[i].object, "metadata.name")), m->problems[i].reason,
                   m->problems[i].message);
    servers_release(&servers);
}

/* Each condition as a line, under the names on the way to it. */
static void print_conditions(const struct json *v, const char *way, struct buf *out)
{
    struct json_iterator i = json_iterate(v);
    if (json_get(v, "reason") != NULL) {
        buf_printf(out, "%s: %.*s=%.*s %.*s: %.*s\n", way, SLICE_ARGS(json_string_at(v, "type")),
                   SLICE_ARGS(json_string_at(v, "status")), SLICE_ARGS(json_string_at(v, "reason")),
                   SLICE_ARGS(json_string_at(v, "message")));
        return;
    }
    while (json_next(&i)) {
        const struct slice name = json_get(i.value, "parentRef") != NULL ? json_string_at(i.value, "parentRef.name")
                                                                         : json_string_at(i.value, "name");
        char *further = mem_printf("%s%s%.*s", way, name.size > 0 ? " " : "", SLICE_ARGS(name));
        if (json_get(i.value, "attachedRoutes") != NULL)
            buf_printf(out, "%s: %d routes\n", further, (int)json_int_at(i.value, "attachedRoutes", -1));
        print_conditions(i.value, further, out);
        mem_free(further);
    }
}

/* Line by line, to say which. */
static void compare(const struct buf *made, const char *path)
{
    struct buf kept = {0};
    if (getenv("LISTING") != NULL) {
        FILE *to = fopen(path, "we");
        assert_non_null(to);
        assert_int_equal(fwrite(made->data, 1, made->size, to), made->size);
        assert_int_equal(fclose(to), 0);
    }
    assert_ok(text_file_read(path, &kept, NULL));
    struct slice now = buf_slice(made), then = buf_slice(&kept);
    while (now.size > 0 || then.size > 0) {
        const struct slice a = slice_cut(&now, '\n'), b = slice_cut(&then, '\n');
        if (!slice_equal(a, b))
            fail_msg("made:\n%.*s\n%s has:\n%.*s", SLICE_ARGS(a), path, SLICE_ARGS(b));
    }
    buf_release(&kept);
}

static void make_both(const char *from, const char *to)
{
    struct objects o;
    const struct json *lists[2 + GATEWAY_KINDS][24], *addresses, *nodes;
    struct model m;
    struct gateways g;
    struct buf text = {0};
    read_objects(from, &o);
    const struct view view = {service, slice_next, certificate, &o, reference};
    struct host_owners owners;
    const struct model_input in = {.owners = &owners,
                                   .ingresses = lists[0],
                                   .ingress_count = of_kind(&o, "Ingress", lists[0]),
                                   .classes = lists[1],
                                   .class_count = of_kind(&o, "IngressClass", lists[1]),
                                   .view = view};
    assert_ok(json_parse(o.doc, SLICE("[{\"ip\":\"192.0.2.1\"}]"), (struct json **)&addresses, NULL));
    assert_ok(json_parse(o.doc, SLICE("[{\"nodeName\":\"a\",\"addresses\":[\"fd00::1\",\"10.0.0.1\"]}]"),
                         (struct json **)&nodes, NULL));
    struct gateway_input gateways = {
        .addresses = addresses, .nodes = nodes, .http_port = 80, .https_port = 443, .view = view};
    for (size_t k = 0; k < GATEWAY_KINDS; k++)
        gateways.of[k] = (struct gateway_objects){lists[2 + k], of_kind(&o, gateway_names[k].kind, lists[2 + k])};
    gateways_settle_hosts(&in, &gateways, &(struct host_record){}, &owners);
    host_owners_assume_written(&owners);
    model_make(&in, &m);
    gateways_make(&gateways, &m, &g);
    sites_make(&m, &g);
    print_all(&m, &g, &text);
    for (size_t i = 0; i < g.status_count; i++) {
        char *way = mem_printf("%s %.*s", g.statuses[i].resource,
                               SLICE_ARGS(json_string_at(g.statuses[i].object, "metadata.name")));
        print_conditions(g.statuses[i].status, way, &text);
        mem_free(way);
    }
    compare(&text, to);
    gateways_release(&g);
    model_release(&m);
    host_owners_release(&owners);
    buf_release(&text);
    json_doc_free(o.doc);
}

static void ingresses(void **state)
{
    (void)state;
    make_both("tests/data/ingress.yaml", "tests/data/ingress.haproxy");
}

static void gateways(void **state)
{
    (void)state;
    make_both("tests/data/gateway.yaml", "tests/data/gateway.haproxy");
}

static void gateway_lists_have_limits(void **state)
{
    static const struct {
        unsigned listeners, parents, hostnames;
        const char *expected;
    } rows[] = {
        {64, 32, 16, "httproutes g: Accepted=True"},
        {65, 1, 1, "gateways: Accepted=False Invalid: listeners: at most 64 are supported"},
        {1, 33, 1, "httproutes g: Accepted=False UnsupportedValue: parentRefs: at most 32 are supported"},
        {1, 1, 17, "httproutes g: Accepted=False UnsupportedValue: hostnames: at most 16 are supported"},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct json_doc *d = json_doc_new();
        struct json *all = NULL;
        struct buf text = {0}, conditions = {0};
        struct model m;
        struct gateways g;
        buf_append_str(&text, "[{metadata: {name: c}, spec: {controllerName: " INGRESS_CONTROLLER "}},"
                              "{metadata: {name: g}, spec: {gatewayClassName: c, listeners: [");
        for (unsigned n = 0; n < rows[i].listeners; n++)
            buf_printf(&text, "{name: l%u, protocol: HTTP, port: 80, hostname: h%u.example},", n, n);
        buf_append_str(&text, "]}}, {metadata: {name: r}, spec: {parentRefs: [");
        for (unsigned n = 0; n < rows[i].parents; n++)
            buf_printf(&text, "{name: g, sectionName: l%u},", n);
        buf_append_str(&text, "], hostnames: [");
        for (unsigned n = 0; n < rows[i].hostnames; n++)
            buf_printf(&text, "h%u.example,", n);
        buf_append_str(&text, "]}}]");
        struct buf json = {0};
        assert_ok(yaml_to_json(buf_slice(&text), &json, NULL));
        assert_ok(json_parse(d, buf_slice(&json), &all, NULL));
        const struct json *o[] = {json_element(all, 0), json_element(all, 1), json_element(all, 2)};
        const struct gateway_input in = {{{o, 1}, {o + 1, 1}, {o + 2, 1}}, .http_port = 80};
        model_make(&(struct model_input){.ingresses = o, .classes = o}, &m);
        gateways_make(&in, &m, &g);
        for (size_t k = 0; k < g.status_count; k++)
            print_conditions(g.statuses[k].status, g.statuses[k].resource, &conditions);
        if (strstr(conditions.data, rows[i].expected) == NULL)
            fail_msg("expected %s: %.900s", rows[i].expected, conditions.data);
        gateways_release(&g);
        model_release(&m);
        buf_release(&text);
        buf_release(&json);
        buf_release(&conditions);
        json_doc_free(d);
    }
}

static void without_a_class(void **state)
{
    (void)state;
    struct json_doc *d = json_doc_new();
    for (int i = 0; i < 2; i++) {
        struct json *class, *ingress;
        struct model m;
        char *text =
            mem_printf("{\"metadata\":{\"name\":\"c\",\"annotations\":{\"ingressclass.kubernetes.io/is-default-class\":"
                       "\"%s\"}},\"spec\":{\"controller\":\"keelson.io/ingress\"}}",
                       i == 0 ? "false" : "true");
        assert_ok(json_parse(d, slice_str(text), &class, NULL));
        assert_ok(json_parse(d, SLICE("{\"metadata\":{\"name\":\"i\"},\"spec\":{\"rules\":[]}}"), &ingress, NULL));
        const struct json *classes[] = {class}, *ingresses[] = {ingress};
        model_make(&(struct model_input){ingresses, classes, 1, .class_count = 1}, &m);
        assert_int_equal(m.served_count, i);
        model_release(&m);
        mem_free(text);
    }
    json_doc_free(d);
}

/* Only what says something else is written, and a condition keeps the time since when it is so. */
static void times_of_conditions(void **state)
{
    (void)state;
    static const char old[] =
        "{\"parents\":[{\"parentRef\":{\"name\":\"a\"},\"controllerName\":\"" INGRESS_CONTROLLER "\",\"conditions\":["
        "{\"type\":\"Accepted\",\"status\":\"True\",\"reason\":\"Accepted\","
        "\"lastTransitionTime\":\"2026-01-01T00:00:00Z\"}]}]}";
    static const char again[] =
        "{\"parents\":[{\"parentRef\":{\"name\":\"a\"},\"controllerName\":\"" INGRESS_CONTROLLER "\",\"conditions\":["
        "{\"type\":\"Accepted\",\"status\":\"%s\",\"reason\":\"Accepted\"}]}]}";
    struct json_doc *d = json_doc_new();
    struct json *before, *after;
    assert_ok(json_parse(d, SLICE(old), &before, NULL));
    for (int i = 0; i < 2; i++) {
        char *text = mem_printf(again, i == 0 ? "True" : "False");
        assert_ok(json_parse(d, slice_str(text), &after, NULL));
        assert_int_equal(gateway_status_differs(d, after, before, "2026-02-02T00:00:00Z"), i == 1);
        const struct json *condition =
            json_element(json_get(json_element(json_get(after, "parents"), 0), "conditions"), 0);
        assert_slice_equal(json_string_at(condition, "lastTransitionTime"),
                           i == 0 ? "2026-01-01T00:00:00Z" : "2026-02-02T00:00:00Z");
        mem_free(text);
    }
    json_doc_free(d);
}

/* --- pods that come and go --- */

struct pods {
    struct backends backends;
    struct arena arena;
    struct backend web;
};

static void set_pods(struct pods *p, const char **servers, size_t count)
{
    p->backends.arena = &p->arena;
    p->web = (struct backend){
        .name = "ns_web_80", .section = "", .server_options = " proto h2", .servers = servers, .server_count = count};
    map_put(&p->backends.by_name, SLICE("ns_web_80"), &p->web);
}

static bool change_pods(struct servers *s, const struct backends *b, struct buf *commands)
{
    buf_reset(commands);
    return servers_enable(s, b, commands) && servers_disable(s, b, commands);
}

static void pods_are_commands(UNUSED void **state)
{
    const char *two[] = {"10.0.0.1:80", "10.0.0.2:80"}, *others[] = {"10.0.0.2:80", "[fd00::3]:80"};
    const struct {
        const char **pods, *commands;
    } steps[] = {
        {two, ""},
        {others, "add server ns_web_80/fd00::3:80 [fd00::3]:80 proto h2;enable server ns_web_80/fd00::3:80;"
                 "disable server ns_web_80/10.0.0.1:80"},
        {two, "enable server ns_web_80/10.0.0.1:80;disable server ns_web_80/fd00::3:80"},
    };
    struct pods p = {};
    SCOPED(servers_release) struct servers s = {};
    SCOPED(buf_release) struct buf commands = {};

    set_pods(&p, two, 2);
    assert_false(change_pods(&s, &p.backends, &commands)); /* a backend that nobody has laid out */
    servers_lay(&s, &p.backends);
    for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
        set_pods(&p, steps[i].pods, 2);
        assert_true(change_pods(&s, &p.backends, &commands));
        assert_slice_equal(buf_slice(&commands), steps[i].commands);
    }

    assert_true(change_pods(&s, &(struct backends){}, &commands)); /* no rule has the backend any more */
    assert_string_equal(commands.data, "disable server ns_web_80/10.0.0.1:80;disable server ns_web_80/10.0.0.2:80");
    map_release(&p.backends.by_name);
}

static void disabled_servers_are_limited(UNUSED void **state)
{
    struct pods p = {};
    SCOPED(servers_release) struct servers s = {};
    SCOPED(buf_release) struct buf commands = {};

    set_pods(&p, NULL, 0);
    servers_lay(&s, &p.backends);
    for (int disabled = 0; disabled <= SERVERS_DISABLED_MAX + 2; disabled++) {
        SCOPED_TEXT char *address = mem_printf("10.0.0.1:%d", disabled + 1);
        set_pods(&p, (const char *[]){address}, 1);
        assert_int_equal(change_pods(&s, &p.backends, &commands), disabled <= SERVERS_DISABLED_MAX + 1);
    }
    map_release(&p.backends.by_name);
}

static void new_backends_take_spares(UNUSED void **state)
{
    const char *pod = "10.0.0.1:80";
    struct backend all[7] = {{.name = "ns_old_80", .section = "    a\n"}};
    struct backends b = {0};
    struct servers s = {0};
    struct buf commands = {0};
    char names[ARRAY_LEN(all)][16];
    map_put(&b.by_name, slice_str(all[0].name), &all[0]);
    servers_lay(&s, &b);
    for (size_t i = 1; i < ARRAY_LEN(all); i++) {
        (void)snprintf(names[i], sizeof names[i], "ns_new_%zu", i);
        all[i] = (struct backend){.name = names[i],
                                  .section = i == 6 ? "    b\n" : "    a\n",
                                  .server_options = "",
                                  .servers = &pod,
                                  .server_count = 1};
        map_put(&b.by_name, slice_str(names[i]), &all[i]);
        assert_int_equal(servers_enable(&s, &b, &commands),
                         i <= 4); /* the fifth finds none, the sixth none that fits */
        if (i == 1)
            assert_string_equal(commands.data, "add map routes.map ns_new_1 spare-1;add server spare-1/10.0.0.1:80 "
                                               "10.0.0.1:80;enable server spare-1/10.0.0.1:80");
        if (i == 5)
            servers_lay(&s, &b);
    }
    servers_release(&s);
    map_release(&b.by_name);
    buf_release(&commands);
}

static void commands_stand_in_lines_that_can_be_read(void **state)
{
    (void)state;
    struct pods p = {0};
    struct servers s = {0};
    struct buf commands = {0};
    const char *before[400], *after[400];
    for (int i = 0; i < 400; i++) {
        before[i] = mem_printf("10.0.%d.%d:8080", i / 200, i % 200);
        after[i] = mem_printf("10.1.%d.%d:8080", i / 200, i % 200);
    }
    set_pods(&p, before, 400);
    servers_lay(&s, &p.backends);
    set_pods(&p, after, 100);
    assert_true(change_pods(&s, &p.backends, &commands));
    const char *const verbs[] = {"add", "enable"};
    size_t lines = 0, words = 0;
    for (struct slice rest = buf_slice(&commands); rest.size > 0; lines++) {
        struct slice line = slice_cut(&rest, '\n');
        assert_in_range(line.size, 1, COMMAND_LINE_BYTES_MAX);
        for (; line.size > 0; words++)
            assert_true(
                slice_has_prefix(slice_cut(&line, ';'), slice_str(words >= 200 ? "disable" : verbs[words % 2])));
    }
    assert_in_range(lines, 3, 8);
    assert_int_equal(words, 100 * 2 + 400);
    for (int i = 0; i < 400; i++) {
        mem_free((void *)(uintptr_t)before[i]);
        mem_free((void *)(uintptr_t)after[i]);
    }
    servers_release(&s);
    map_release(&p.backends.by_name);
    buf_release(&commands);
}

static void put_site(struct route_map *t, const char *key, size_t bytes)
{
    struct json_doc *d = json_doc_new();
    char *text = mem_printf("%0*d", (int)bytes, 0);
    route_map_put(t, slice_str(key), json_new_str(d, text));
    mem_free(text);
    json_doc_free(d);
}

/* The router must never find a site whose pieces are missing, unless the version has changed. */
static void rules_change_by_commands(UNUSED void **state)
{
    struct route_map old = {0}, new = {0};
    struct buf commands = {0}, order = {0};
    put_site(&old, "same", 9000);
    put_site(&old, "changed", 1000);
    put_site(&old, "removed", 1);
    put_site(&new, "same", 9000);
    put_site(&new, "changed", 8000);
    put_site(&new, "added", 1);
    route_map_finish(&old);
    route_map_finish(&new);
    route_map_changes(ROUTE_MAP_FILE, &old, &old, &commands);
    assert_int_equal(commands.size, 0);
    route_map_changes(ROUTE_MAP_FILE, &old, &new, &commands);
    for (struct slice lines = buf_slice(&commands); lines.size > 0;) {
        struct slice line = slice_cut(&lines, '\n');
        assert_in_range(line.size, 1, COMMAND_LINE_BYTES_MAX);
        while (line.size > 0) {
            const struct slice command = slice_cut(&line, ';');
            const char *key = command.data + strlen("add map routes.map ");
            buf_printf(&order, "%.3s %.*s, ", command.data, key[0] == '=' ? 1 : (int)strcspn(key, " "), key);
        }
    }
    assert_string_equal(order.data, "add =, add =, set changed, add added, del removed, set version, del =, ");
    route_map_release(&old);
    route_map_release(&new);
    buf_release(&commands);
    buf_release(&order);
}

/* --- certificates --- */

static void put_secret(struct certificates *c, const char *name, const struct buf *certificate_pem,
                       const struct buf *key_pem)
{
    struct buf text = {0};
    struct json_doc *d = json_doc_new();
    struct json *secret;
    buf_append_str(&text, "{\"data\":{\"tls.crt\":\"");
    base64_append(&text, buf_slice(certificate_pem));
    buf_append_str(&text, "\",\"tls.key\":\"");
    base64_append(&text, buf_slice(key_pem));
    buf_append_str(&text, "\"}}");
    assert_ok(json_parse(d, buf_slice(&text), &secret, NULL));
    certificates_put(c, slice_str(name), secret);
    json_doc_free(d);
    buf_release(&text);
}

static void broken_certificates_are_told(void **state)
{
    (void)state;
    struct certificates c = {0};
    struct buf pem[4] = {{0}};
    struct err why;
    char folder[] = "/tmp/ingress-test-XXXXXX", path[4][64];
    static const char *const files[] = {"a.crt", "a.key", "b.crt", "b.key"};
    assert_non_null(mkdtemp(folder));
    for (size_t i = 0; i < 4; i++)
        (void)snprintf(path[i], sizeof path[i], "%s/%s", folder, files[i]);
    assert_ok(pki_make_ca("a", time(NULL), 30, path[0], path[1], NULL));
    assert_ok(pki_make_ca("b", time(NULL), 30, path[2], path[3], NULL));
    for (size_t i = 0; i < 4; i++)
        assert_ok(text_file_read(path[i], &pem[i], NULL));
    put_secret(&c, "ns/good", &pem[0], &pem[1]);
    put_secret(&c, "ns/mixed", &pem[0], &pem[3]);
    put_secret(&c, "ns/empty", &(struct buf){0}, &pem[1]);
    assert_ok(certificates_check(&c, SLICE("ns/good"), &why));
    assert_int_equal(certificates_pem(&c, SLICE("ns/good")).size, pem[0].size + pem[1].size);
    /* HAProxy would read what follows the certificate or the key, too, and refuse it. */
    buf_append_str(&pem[1], "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n");
    buf_append_slice(&pem[0], buf_slice(&pem[3]));
    put_secret(&c, "ns/extra", &pem[0], &pem[1]);
    assert_true(slice_equal(certificates_pem(&c, SLICE("ns/extra")), certificates_pem(&c, SLICE("ns/good"))));
    assert_int_equal(certificates_check(&c, SLICE("ns/mixed"), &why), ERR_TLS);
    assert_non_null(strstr(why.message, "no private key that matches the certificate"));
    assert_int_equal(certificates_pem(&c, SLICE("ns/mixed")).size, 0);
    assert_int_equal(certificates_check(&c, SLICE("ns/empty"), &why), ERR_TLS);
    assert_string_equal(why.message, "the Secret has no tls.crt");
    certificates_put(&c, SLICE("ns/good"), NULL);
    assert_int_equal(certificates_check(&c, SLICE("ns/good"), &why), ERR_NOT_FOUND);
    certificates_release(&c);
    for (size_t i = 0; i < 4; i++) {
        buf_release(&pem[i]);
        assert_ok(unlink(path[i]));
    }
    assert_ok(rmdir(folder));
}

/* `text` has the form "name=text;…". */
static struct map files_of(const char *text)
{
    struct map files = {0};
    for (struct slice rest = slice_str(text); rest.size > 0;) {
        struct slice file = slice_cut(&rest, ';');
        struct buf *added = files_add(&files, slice_cut(&file, '='));
        buf_append_slice(added, file);
    }
    return files;
}

#define COMMIT(file) "show ssl cert *" file ";commit ssl cert " file ";show ssl cert " file "\n"

static void effects_confirm_certificates(UNUSED void **state)
{
    static const struct {
        const char *line, *response;
        bool confirms;
    } cases[] = {
        {COMMIT("/s/d"), "SHA1 FingerPrint: AB\n\nAny words\n\nSHA1 FingerPrint: AB\n", true},
        {COMMIT("/s/d"), "SHA1 FingerPrint: AB\n\nSuccess!\n\nSHA1 FingerPrint: CD\n", false},
        {COMMIT("/s/d"), "SHA1 FingerPrint: AB\n\nSuccess!\n", false},
        {"show ssl crt-list -n /s/l.list", "# /s/l.list\n/s/d:1\n/s/a:2 x\n", true},
        {"show ssl crt-list -n /s/l.list", "# /s/l.list\n/s/d:1 x:2\n/s/a:12\n", false},
        {"enable server a/b", "Any words\n", true},
    };
    SCOPED(files_release) struct map files = files_of("l.list=d\na x\n");
    SCOPED(certificate_lists_release) struct certificate_lists lists = {};

    certificate_lists_lay(&lists, &files);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_int_equal(certificate_lists_confirms(&lists, slice_str(cases[i].line), slice_str(cases[i].response)),
                         cases[i].confirms);
}

static void certificates_change_by_commands(UNUSED void **state)
{
    static const struct {
        const char *files, *commands; /* NULL: it needs a load */
    } steps[] = {
        {"l.list=d\na x\n;d=D\n;a=A\n", NULL},
        {"l.list=d\na x\n;d=D\n;a=A\n", ""},
        {"l.list=d\na x\n;d=E\n;a=A\n", "set ssl cert /s/d <<\nE\n\n" COMMIT("/s/d")},
        {"l.list=d\nb y\na x z\n;d=E\n;a=A\n;b=B\n",
         "new ssl cert /s/b\nset ssl cert /s/b <<\nB\n\n" COMMIT(
             "/s/b") "add ssl crt-list /s/l.list <<\n/s/b y\n\n"
                     "add ssl crt-list /s/l.list <<\n/s/a x z\n\nshow ssl crt-list -n /s/l.list\ndel ssl crt-list "
                     "/s/l.list /s/a:2\n"},
        {"l.list=d\nb y\n;d=E\n;b=B\n", "del ssl crt-list /s/l.list /s/a:4\ndel ssl cert /s/a\n"},
        {"l.list=d\nb [ca-file c] y\n;d=E\n;b=B\n", NULL},
        {"l.list=d\nb y\nb y\n;d=E\n;b=B\n", NULL},
        {"l.list=d\n;d=E\n", NULL},            /* one of the two lines would stay */
        {"l.list=b\n;d=E\n;b=B\n", NULL},      /* another default */
        {"l.list=b\n;d=E\n;b=B\n;c=CA", NULL}, /* a file that no list has */
    };
    struct certificate_lists lists = {.by_name = {.entries = NULL}};
    struct map old = {0};
    for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
        struct map new = files_of(steps[i].files);
        struct buf commands = {0};
        assert_int_equal(certificate_lists_change(&lists, &old, &new, "/s", &commands), steps[i].commands != NULL);
        if (steps[i].commands == NULL)
            certificate_lists_lay(&lists, &new);
        else
            assert_slice_equal(buf_slice(&commands), steps[i].commands);
        buf_release(&commands);
        files_release(&old);
        old = new;
    }
    files_release(&old);
    certificate_lists_release(&lists);
}

/* --- objects that HAProxy refuses --- */

#define SUSPECTS 7

static void put_suspect(struct map *objects, unsigned number, const char *spec)
{
    struct object *o;
    char *text = mem_printf("{\"metadata\":{\"namespace\":\"n\",\"name\":\"i%u\",\"uid\":\"%u\"},\"spec\":\"%s\"}",
                            number, number, spec);
    assert_ok(object_new(slice_str(text), &o, NULL));
    object_unref(map_put(objects, slice_str(o->key), o));
    mem_free(text);
}

/* A bit for each object that the next configuration omits. */
static unsigned omitted(struct quarantine *q, const struct input *live)
{
    const struct input in = quarantine_input(q, live);
    struct map excluded = {0};
    unsigned bits = 0;
    quarantine_exclude(q, &in, &excluded);
    for (unsigned i = 0; i < SUSPECTS; i++)
        bits |= (unsigned)(map_get(&excluded, slice_of(&(char){(char)('0' + i)}, 1)) != NULL) << i;
    map_release(&excluded);
    return bits;
}

static void exactly_the_refused_objects_are_omitted(void **state)
{
    (void)state;
    struct map objects = {0}, none = {0};
    struct map_entry *e;
    const struct certificates certificates = {.by_secret = {.entries = NULL}};
    struct input live = {{&objects}, &certificates};
    for (size_t k = 1; k < INPUT_KINDS; k++)
        live.objects[k] = &none;
    for (unsigned bad = 0; bad < 1u << SUSPECTS; bad++) {
        struct quarantine q = {0};
        for (unsigned i = 0; i < SUSPECTS; i++)
            put_suspect(&objects, i, "first");
        quarantine_begin(&q, &live);
        put_suspect(&objects, 0, "changed meanwhile");
        for (int checks = 0; q.state == QUARANTINE_CHECKING; checks++) {
            assert_in_range(checks, 0, 4 * __builtin_popcount(bad));
            assert_true(quarantine_checked(&q, (bad & ~omitted(&q, &live)) != 0 ? "refused" : NULL));
        }
        assert_int_equal(omitted(&q, &live), bad);
        quarantine_end(&q);
        assert_int_equal(omitted(&q, &live), bad & ~1u);

        quarantine_retry(&q, &live);
        assert_true(quarantine_checked(&q, NULL));
        quarantine_end(&q);
        assert_int_equal(omitted(&q, &live), 0);
        quarantine_release(&q);
    }
    struct quarantine q = {0}; /* no object is to blame for a refusal of every configuration */
    quarantine_begin(&q, &live);
    while (quarantine_checked(&q, "refused"))
        continue;
    assert_int_equal(omitted(&q, &live), 0);
    quarantine_release(&q);
    for (size_t at = 0; (e = map_next(&objects, &at)) != NULL;)
        object_unref(e->value);
    map_release(&objects);
}

/* --- where Ingresses are reached --- */

static void put_node(struct map *nodes, const char *name, const char *ready, const char *address)
{
    struct object *o;
    struct buf reduced = {0};
    char *text =
        mem_printf("{\"metadata\":{\"name\":\"%s\"},\"status\":{\"conditions\":[{\"type\":\"Ready\",\"status\":"
                   "\"%s\"}],\"addresses\":[{\"type\":\"Hostname\",\"address\":\"%s\"},{\"type\":\"InternalIP\","
                   "\"address\":\"%s\"}]}}",
                   name, ready, name, address);
    nodes_reduce(slice_str(text), &reduced);
    assert_ok(object_new(buf_slice(&reduced), &o, NULL));
    object_unref(map_put(nodes, slice_str(name), o));
    mem_free(text);
    buf_release(&reduced);
}

static void addresses_of_nodes(void **state)
{
    (void)state;
    struct map nodes = {0};
    struct buf out = {0};
    size_t rank;
    struct map_entry *e;
    put_node(&nodes, "c", "True", "10.0.0.3");
    put_node(&nodes, "a", "Unknown", "10.0.0.1");
    put_node(&nodes, "b", "True", "10.0.0.2");
    nodes_addresses(&nodes, "c", &out, &rank);
    assert_string_equal(out.data, "[{\"ip\":\"10.0.0.2\"},{\"ip\":\"10.0.0.3\"}]");
    assert_int_equal(rank, 1);
    put_node(&nodes, "b", "False", "10.0.0.2");
    put_node(&nodes, "c", "False", "10.0.0.3");
    buf_reset(&out);
    nodes_addresses(&nodes, "a", &out, &rank); /* none answers: all may again */
    assert_string_equal(out.data, "[{\"ip\":\"10.0.0.1\"},{\"ip\":\"10.0.0.2\"},{\"ip\":\"10.0.0.3\"}]");
    assert_int_equal(rank, 0);
    for (size_t at = 0; (e = map_next(&nodes, &at)) != NULL;)
        object_unref(e->value);
    map_release(&nodes);
    buf_release(&out);
}

/* The route is rejected for its filter, so its paths respond with an error wherever it is attached. */
static size_t paths_closed_by_a_route_in(const char *namespace)
{
    char *text = mem_printf("[{metadata: {name: c}, spec: {controllerName: " INGRESS_CONTROLLER "}},"
                            "{metadata: {name: g, namespace: shop},"
                            " spec: {gatewayClassName: c, listeners: [{name: l, protocol: HTTP, port: 80}]}},"
                            "{metadata: {name: r, namespace: %s}, spec: {parentRefs: [{name: g, namespace: shop}],"
                            " rules: [{filters: [{type: ExtensionRef}], backendRefs: [{kind: Other, name: web}]}]}}]",
                            namespace);
    struct json_doc *d = json_doc_new();
    struct buf json = {0};
    struct json *all;
    assert_ok(yaml_to_json(slice_str(text), &json, NULL));
    assert_ok(json_parse(d, buf_slice(&json), &all, NULL));

    const struct json *o[] = {json_element(all, 0), json_element(all, 1), json_element(all, 2)};
    struct model m;
    struct gateways g;
    model_make(&(struct model_input){.ingresses = o, .classes = o}, &m);
    gateways_make(&(struct gateway_input){{{o, 1}, {o + 1, 1}, {o + 2, 1}}, .http_port = 80}, &m, &g);
    const size_t count = g.match_count;

    gateways_release(&g);
    model_release(&m);
    json_doc_free(d);
    buf_release(&json);
    mem_free(text);
    return count;
}

static void a_rejected_route_closes_paths_only_where_it_is_allowed(UNUSED void **state)
{
    assert_int_equal(paths_closed_by_a_route_in("shop"), 1);
    assert_int_equal(paths_closed_by_a_route_in("other"), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_rejected_route_closes_paths_only_where_it_is_allowed),
        cmocka_unit_test(ingresses),
        cmocka_unit_test(gateways),
        cmocka_unit_test(without_a_class),
        cmocka_unit_test(gateway_lists_have_limits),
        cmocka_unit_test(times_of_conditions),
        cmocka_unit_test(pods_are_commands),
        cmocka_unit_test(disabled_servers_are_limited),
        cmocka_unit_test(new_backends_take_spares),
        cmocka_unit_test(commands_stand_in_lines_that_can_be_read),
        cmocka_unit_test(rules_change_by_commands),

        cmocka_unit_test(broken_certificates_are_told),
        cmocka_unit_test(certificates_change_by_commands),
        cmocka_unit_test(effects_confirm_certificates),
        cmocka_unit_test(exactly_the_refused_objects_are_omitted),
        cmocka_unit_test(addresses_of_nodes),
    };
    return RUN_TESTS(tests);
}
