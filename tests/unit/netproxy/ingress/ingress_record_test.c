/* Whole passes of the ingress: a host belongs to the namespace that first served it. The API is simulated: it stores
 * the record if its version matches, and tells which namespaces are gone. */
#include "tests/test.h"

#include "common/encoding/yaml.h"
#include "common/env/random.h"
#include "common/kube/ingress_nginx.h"
#include "netproxy/ingress/pass.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define RECORD_KEY SLICE(CLAIMS_NAMESPACE "/" INGRESS_CLAIMS_NAME)
#define HOST "a.b.test"
#define PASSES_MAX 6 /* a new wildcard can welcome an object that the same pass has refused */

static const char *const namespaces[] = {"owner", "stranger", "third", "infra"};
static struct pass p;
static unsigned versions; /* also the objects' ages and UIDs */

/* --- the cluster --- */

static void put_json(enum input_kind kind, struct slice json)
{
    struct object *o = NULL;
    assert_ok(object_new(json, &o, NULL));
    object_unref(map_put(&p.snapshot.objects[kind], slice_str(o->key), o));
}

/* The pass borrows from the objects, so each change begins with this. */
static void renew_pass(void)
{
    const struct pass next = {.config = p.config,
                              .doc = json_doc_new(),
                              .snapshot = p.snapshot,
                              .memory = p.memory,
                              .lacks_gateways = p.lacks_gateways};

    p.snapshot = (struct snapshot){};
    p.memory = (struct record_memory){};
    pass_release(&p);
    p = next;
}

PRINTF_ARGS(5, 6)
static void put(enum input_kind kind, const char *namespace, const char *name, const char *shares, const char *rest,
                ...)
{
    SCOPED(buf_release) struct buf json = {};
    char fields[1024];
    va_list arguments;
    va_start(arguments, rest);
    (void)vsnprintf(fields, sizeof fields, rest, arguments);
    va_end(arguments);

    versions++;
    SCOPED_TEXT char *yaml =
        mem_printf("{metadata: {namespace: '%s', name: '%s', uid: u%u, resourceVersion: '%u', creationTimestamp:"
                   " '%u-01-01T00:00:00Z', annotations: {" OWNER_SHARES_ANNOTATION ": '%s'}}, %s}",
                   namespace, name, versions, versions, 2000 + versions, shares, fields);
    renew_pass();
    assert_ok(yaml_to_json(slice_str(yaml), &json, NULL));
    put_json(kind, buf_slice(&json));
}

static void discard(enum input_kind kind, const char *namespace, const char *name)
{
    SCOPED_TEXT char *key = mem_printf("%s%s%s", namespace, namespace[0] == '\0' ? "" : "/", name);
    renew_pass();
    object_unref(map_remove(&p.snapshot.objects[kind], slice_str(key)));
}

/* Each object is named after its host. */
static void put_ingress(const char *namespace, const char *host, const char *shares)
{
    put(INPUT_INGRESSES, namespace, host, shares,
        "spec: {ingressClassName: x, rules: [{host: '%s', http: {paths: [{path: /%s, pathType: Prefix}]}}]}", host,
        namespace);
}

static void put_route(const char *namespace, const char *host, const char *gateway)
{
    put(INPUT_HTTP_ROUTES, namespace, host, "",
        "spec: {rules: [{}], hostnames: ['%s'], parentRefs: [{namespace: %s, name: g}]}", host, gateway);
}

static void put_gateway(const char *namespace, const char *host)
{
    put(INPUT_GATEWAYS, namespace, "g", "",
        "spec: {gatewayClassName: x, listeners: [{name: l, port: 80, protocol: HTTP, %s: '%s',"
        " allowedRoutes: {namespaces: {from: All}}}]}",
        host[0] == '\0' ? "other" : "hostname", host);
}

static void put_namespace(const char *name) { put(INPUT_NAMESPACES, "", name, "", "spec: {}"); }

static void put_queue(const char *lines)
{
    put(INPUT_CLAIMS, CLAIMS_NAMESPACE, INGRESS_CLAIMS_NAME, "", "data: {claims: \"%s\", seen: '1 0 0 0 0'}", lines);
}

static struct json *stored_record(void)
{
    const struct object *o = map_get(&p.snapshot.objects[INPUT_CLAIMS], RECORD_KEY);
    return o == NULL ? NULL : object_tree(o, p.doc);
}

static struct slice stored_text(const char *key)
{
    return json_string(json_get(json_get(stored_record(), "data"), key));
}

static void store(struct json *record)
{
    SCOPED(buf_release) struct buf text = {};
    SCOPED_TEXT char *version = mem_printf("%u", ++versions);
    const bool is_usable = host_record_is_usable(json_get(record, "data"), &(struct slice){});

    json_set_str(p.doc, json_get(record, "metadata"), "namespace", CLAIMS_NAMESPACE);
    json_set_str(p.doc, json_get(record, "metadata"), "resourceVersion", version);
    json_print(record, &text);
    renew_pass();
    put_json(INPUT_CLAIMS, buf_slice(&text));
    if (is_usable) {
        object_unref(p.memory.last);
        p.memory.last = object_ref(map_get(&p.snapshot.objects[INPUT_CLAIMS], RECORD_KEY));
    }
}

static void edit_claims(const char *text)
{
    struct json *record = stored_record();
    json_set_str(p.doc, json_get(record, "data"), CLAIMS_KEY, text);
    store(record);
}

/* A write without the stored version could undo that of another node. */
static void write_record(void)
{
    struct json *record = stored_record(), *patch = json_copy(p.doc, p.claims_record);
    if (record == NULL) {
        assert_null(json_get(patch, "data"));
        store(patch);
        return;
    }

    assert_true(json_equal(json_at(patch, "metadata.resourceVersion"), json_at(record, "metadata.resourceVersion")));
    struct json *data = json_ensure_object(p.doc, record, "data");
    for (struct json_iterator i = json_iterate(json_get(patch, "data")); json_next(&i);)
        if (json_type(i.value) == JSON_NULL)
            (void)json_remove_slice(data, i.key); /* it may be absent */
        else
            json_set_slice(p.doc, data, i.key, json_copy(p.doc, i.value));
    store(record);
}

static void run(void)
{
    renew_pass();
    pass_run(&p);
}

/* Runs passes, and stores their records, until one changes nothing. */
static void settle(void)
{
    for (int passes = 0; passes < PASSES_MAX; passes++) {
        run();
        if (p.claims_record == NULL)
            return;
        write_record();
    }
    fail_msg("the record keeps changing");
}

static void confirm_absences(void)
{
    struct map_entry *e;
    run();
    for (size_t at = 0; (e = map_next(&p.missing_namespaces, &at)) != NULL;)
        map_put(&p.memory.gone, map_key(e), &p);
}

static int begin(UNUSED void **state)
{
    static const struct config_options options = {
        .directory = "/state",
        .address = "0.0.0.0",
        .http_port = 80,
        .https_port = 443,
        .header_bytes = 32768,
        .user = "",
        .proxies = "",
        .proxy_protocol = "",
        .access_log = "",
        .metrics = "",
        .secret = "0123456789abcdef0123456789abcdeffedcba9876543210fedcba9876543210"};

    p = (struct pass){.config = &options};
    versions = 0;
    put(INPUT_INGRESS_CLASSES, "", "x", "", "spec: {controller: " INGRESS_CONTROLLER "}");
    put(INPUT_GATEWAY_CLASSES, "", "x", "", "spec: {controllerName: " INGRESS_CONTROLLER "}");
    for (size_t i = 0; i < ARRAY_LEN(namespaces); i++)
        put_namespace(namespaces[i]);
    return 0;
}

static int end(UNUSED void **state)
{
    pass_release(&p);
    return 0;
}

/* --- results --- */

static bool serves_ingress(const char *namespace, const char *host)
{
    for (const struct route *r = p.model.routes; r < p.model.routes + p.model.route_count; r++)
        if (slice_is(json_string_at(r->ingress, "metadata.namespace"), namespace) &&
            strcmp(r->host, host + (host[0] == '*')) == 0)
            return true;
    return false;
}

static bool serves_route(const char *namespace, const char *host)
{
    for (const struct gateway_match *m = p.gateways.matches; m < p.gateways.matches + p.gateways.match_count; m++)
        if (slice_is(json_string_at(m->rule, "namespace"), namespace) && slice_is(m->host, host))
            return true;
    return false;
}

static const char *owner_of(const char *host)
{
    const struct host_owner *owner = host_owners_find(p.model.owners, slice_str(host));
    return owner == NULL ? "" : owner->tenant->name.data;
}

static void assert_problem(const char *reason, const char *text)
{
    for (size_t i = 0; i < p.model.problem_count; i++)
        if (strcmp(p.model.problems[i].reason, reason) == 0 && strstr(p.model.problems[i].message, text) != NULL)
            return;
    fail_msg("no Event %s has \"%s\"", reason, text);
}

/* --- cases --- */

/* "stranger" waits for the host of "owner", whose Ingress is gone. */
static int begin_with_a_rival(void **state)
{
    begin(state);
    put_ingress("owner", HOST, "");
    settle();
    put_ingress("stranger", HOST, "");
    discard(INPUT_INGRESSES, "owner", HOST);
    settle();
    return 0;
}

static void a_reinstalled_ingress_keeps_its_host(UNUSED void **state)
{
    assert_false(serves_ingress("stranger", HOST));
    assert_problem("Taken", "belongs to the namespace owner, by the line \"owner serves " HOST "\"");

    put_ingress("owner", HOST, "");
    run();
    assert_true(serves_ingress("owner", HOST));
    assert_false(serves_ingress("stranger", HOST));
}

static void only_the_api_tells_that_a_namespace_is_gone(UNUSED void **state)
{
    discard(INPUT_NAMESPACES, "", "owner");
    settle();
    assert_slice_equal(stored_text("claims"), "owner serves " HOST "\n");
    assert_slice_equal(stored_text("namespaces"), "owner u3\n");

    confirm_absences();
    settle();
    assert_true(serves_ingress("stranger", HOST));
    assert_slice_equal(stored_text("namespaces"), "stranger u4\n");
}

static void a_namespace_of_the_same_name_is_another(UNUSED void **state)
{
    put_namespace("owner");
    put_ingress("owner", HOST, "*");
    settle();
    assert_int_equal(p.model.route_count, 0);

    confirm_absences();
    settle();
    assert_string_equal(owner_of(HOST), "stranger");
    assert_false(serves_ingress("owner", HOST));
}

static void an_administrator_gives_a_host_away(UNUSED void **state)
{
    edit_claims("# a note\r\n\n  third \t serves  " HOST " \r\nowner serves " HOST);
    settle();
    assert_slice_equal(stored_text("claims"), "third serves " HOST "\n");
    assert_slice_equal(stored_text("namespaces"), "third u5\n");

    edit_claims("");
    settle();
    assert_true(serves_ingress("stranger", HOST));
}

static void a_bad_line_releases_nothing(UNUSED void **state)
{
    static const char *const lines[] = {"owner serve " HOST,
                                        "Owner serves " HOST,
                                        "owner serves A.b.test",
                                        "owner serves",
                                        "owner serves .",
                                        "owner " HOST,
                                        "owner serves https://" HOST,
                                        "owner serves c.test " HOST,
                                        "third serves c.test owner serves " HOST};
    put_ingress("owner", HOST, "");
    put_ingress("third", "new.test", "");
    for (size_t i = 0; i < ARRAY_LEN(lines); i++) {
        edit_claims(lines[i]);
        settle();
        assert_slice_equal(stored_text("claims"), lines[i]);
        assert_true(serves_ingress("owner", HOST));
        assert_false(serves_ingress("stranger", HOST));
        assert_problem("Invalid", lines[i]);
        assert_problem("NotRecorded", lines[i]);
    }

    edit_claims("owner serves " HOST " # corrected");
    settle();
    assert_true(serves_ingress("owner", HOST) && serves_ingress("third", "new.test"));
}

static void a_mistyped_namespace_releases_nothing(UNUSED void **state)
{
    edit_claims("onwer serves " HOST);
    confirm_absences();
    settle();
    assert_false(serves_ingress("stranger", HOST));
    assert_problem("Taken", "by the line \"onwer serves " HOST "\"");
}

static void a_record_of_only_claims_is_no_queue(UNUSED void **state)
{
    put(INPUT_CLAIMS, CLAIMS_NAMESPACE, INGRESS_CLAIMS_NAME, "", "data: {claims: 'owner serve " HOST "'}");
    settle();
    assert_false(serves_ingress("stranger", HOST));
    assert_problem("Invalid", "owner serve " HOST);

    edit_claims("onwer serves " HOST);
    confirm_absences();
    settle();
    assert_slice_equal(stored_text("claims"), "onwer serves " HOST "\n");
}

static void no_tenant_causes_a_bad_line(UNUSED void **state)
{
    SCOPED_TEXT char *longest = mem_printf(".%0252d", 0);
    const char *const aliases[] = {".", longest};
    for (size_t i = 0; i < ARRAY_LEN(aliases); i++) {
        SCOPED_TEXT char *json =
            mem_printf("{\"metadata\": {\"namespace\": \"stranger\", \"name\": \"a\", \"uid\": \"a\", "
                       "\"resourceVersion\": \"1\", \"annotations\": {\"" NGINX_PREFIX "server-alias\": \"%s\"}}, "
                       "\"spec\": {\"ingressClassName\": \"x\"}}",
                       aliases[i]);
        renew_pass();
        put_json(INPUT_INGRESSES, slice_str(json));
        settle();
        assert_true(host_record_is_usable(json_get(stored_record(), "data"), &(struct slice){}));
    }

    put_ingress("third", "new.test", "");
    settle();
    assert_true(serves_ingress("third", "new.test"));
}

static void a_deleted_record_is_written_again(UNUSED void **state)
{
    discard(INPUT_CLAIMS, CLAIMS_NAMESPACE, INGRESS_CLAIMS_NAME);
    run();
    assert_string_equal(owner_of(HOST), "owner");

    settle();
    assert_slice_equal(stored_text("claims"), "owner serves " HOST "\n");
}

static void a_host_is_not_served_before_its_line(UNUSED void **state)
{
    put_gateway("infra", "*.test");
    put_ingress("third", "new.test", "");
    put_route("third", "route.test", "infra");
    run();
    assert_int_equal(p.model.route_count + p.gateways.match_count, 0);
    assert_problem("NotRecorded", "new.test is not served: its line in the ConfigMap");

    settle();
    assert_true(serves_ingress("third", "new.test") && serves_route("third", "route.test"));
}

static void one_namespace_cannot_fill_the_record(UNUSED void **state)
{
    SCOPED(buf_release) struct buf json = {};
    buf_append_str(&json, "{\"metadata\":{\"namespace\":\"third\",\"name\":\"x\"},\"spec\":{\"ingressClassName\":\"x\","
                          "\"rules\":[{}");
    for (int i = 0; i < 5000; i++)
        buf_printf(&json, ",{\"host\":\"%0200d.test\"}", i);
    buf_append_str(&json, "]}}");
    put_json(INPUT_INGRESSES, buf_slice(&json));
    settle();
    assert_in_range(stored_text("claims").size, OWNERS_BYTES_MAX / 2 - 1000, OWNERS_BYTES_MAX / 2 + 100);
    assert_problem("NotRecorded", "this namespace has used its share");

    put_ingress("stranger", "small.test", "");
    settle();
    assert_true(serves_ingress("stranger", "small.test"));
}

static size_t stored_bytes(void)
{
    return stored_text("claims").size + stored_text("namespaces").size + stored_text("gateways").size;
}

/* The rival's Ingress is older than that of "third", whose line is the last one that 1.2.0 had room for. */
static void a_full_queue_leaves_room_for_others(UNUSED void **state)
{
    SCOPED(buf_release) struct buf lines = {};
    for (int i = 0; lines.size < 900 * 1024 - 250; i++)
        buf_printf(&lines, "third serves %0200d.test\n", i);
    buf_append_str(&lines, "third serves " HOST "\n");
    put_ingress("owner", HOST, "");
    put_ingress("third", HOST, "");
    put_queue("");
    edit_claims(lines.data);
    settle();

    put_ingress("stranger", "small.test", "");
    put_ingress("third", "more.test", "");
    settle();
    assert_true(serves_ingress("stranger", "small.test") && serves_ingress("third", HOST));
    assert_false(serves_ingress("third", "more.test"));
    assert_true(slice_has_prefix(stored_text("claims"), buf_slice(&lines)));
}

/* Each route names a Gateway of another namespace, whose UID is recorded too. */
static void the_record_fits_in_a_config_map(UNUSED void **state)
{
    SCOPED(buf_release) struct buf lines = {};
    for (int i = 0; lines.size < 1024 * 1024 - 2000; i++)
        buf_printf(&lines, "third serves %0200d.test\n", i);
    put_ingress("owner", HOST, "");
    settle();
    edit_claims(lines.data);

    for (int i = 0; i < 40; i++) {
        SCOPED_TEXT char *tenant = mem_printf("t%d", i);
        SCOPED_TEXT char *gateway = mem_printf("g%060d", i);
        put_namespace(tenant);
        put_namespace(gateway);
        put_gateway(gateway, "");
        put_route(tenant, tenant, gateway);
    }
    settle();
    assert_in_range(stored_bytes(), 1024 * 1024 - 400, 1024 * 1024);
}

static void neighbours_outlast_the_first_route(UNUSED void **state)
{
    put_gateway("infra", HOST);
    put_route("owner", HOST, "infra");
    put_route("third", HOST, "infra");
    put_gateway("stranger", HOST);
    put_route("stranger", HOST, "stranger");
    settle();

    discard(INPUT_HTTP_ROUTES, "owner", HOST);
    discard(INPUT_GATEWAYS, "infra", "g");
    settle();
    assert_int_equal(p.gateways.match_count, 0);

    put_gateway("infra", HOST);
    settle();
    assert_true(serves_route("third", HOST));
    assert_false(serves_route("stranger", HOST));
}

static void a_route_takes_no_listeners_host_to_its_own_gateway(UNUSED void **state)
{
    put_gateway("infra", "*.b.test");
    put_route("third", "*.b.test", "infra");
    settle();

    put_gateway("third", "*.b.test");
    put_route("third", "*.b.test", "third");
    put_route("owner", HOST, "infra");
    settle();
    assert_true(serves_route("owner", HOST));
}

static void a_listener_keeps_only_foreign_routes_away(UNUSED void **state)
{
    put_gateway("infra", "*.b.test");
    put_gateway("stranger", "");
    put_route("stranger", HOST, "stranger");
    put_ingress("owner", HOST, "");
    settle();
    assert_true(serves_ingress("owner", HOST));
    assert_false(serves_route("stranger", HOST));
}

static void a_listener_opens_no_host_of_a_wildcard(UNUSED void **state)
{
    put_ingress("owner", "*.b.test", "");
    put_gateway("owner", HOST);
    put_ingress("stranger", HOST, "");
    settle();
    assert_string_equal(owner_of(HOST), "owner");
    assert_problem("Taken", "belongs to the Ingress owner/");
}

/* The younger Ingress is first in the queue. Only "third" has the wildcard's consent. */
static void a_queue_becomes_its_owners(UNUSED void **state)
{
    put_ingress("stranger", HOST, "");
    put_ingress("owner", HOST, "");
    put_ingress("stranger", "x.c.test", "");
    put_ingress("third", "y.c.test", "");
    put_ingress("owner", "*.c.test", "third");
    put_queue("owner serves " HOST "\\nstranger serves " HOST "\\nowner serves *.c.test\\nstranger serves x.c.test\\n"
              "third serves y.c.test\\nthird secures *.d.test\\nthird serves detached.test\\n");
    run();
    assert_true(serves_ingress("owner", HOST) && serves_ingress("third", "y.c.test"));

    settle();
    assert_slice_equal(stored_text("claims"), "owner serves " HOST "\nthird serves y.c.test\nowner serves *.c.test\n"
                                              "third secures *.d.test\nthird serves detached.test\n");
    assert_null(stored_text("seen").data);
}

static void a_queue_keeps_the_neighbours_of_a_detached_route(UNUSED void **state)
{
    put_gateway("infra", "");
    put_route("third", HOST, "infra");
    put_queue("owner serves " HOST "\\nthird serves " HOST "\\nowner inherits " HOST " x infra\\n");
    settle();
    assert_string_equal(owner_of(HOST), "owner");
    assert_true(serves_route("third", HOST));
}

static void the_first_record_waits_for_all_routes(UNUSED void **state)
{
    put_ingress("stranger", HOST, "");
    p.lacks_gateways = true;
    run();
    assert_true(p.lacks_record);
    assert_null(p.claims_record);

    put_queue("owner serves " HOST "\\nstranger serves " HOST);
    run();
    assert_null(p.claims_record);
    assert_string_equal(owner_of(HOST), "owner");
}

/* --- histories, beside a reference that knows a pattern only as a set of hosts --- */

#define NOBODY (-1)
#define TENANTS ((int)ARRAY_LEN(namespaces))
#define PATTERNS ((int)ARRAY_LEN(patterns))

static const char *const probes[] = {HOST,          "c.b.test",   "d.e.b.test", "x.test",
                                     "free.b.test", "y.z.b.test", "free.test"};

/* From the narrowest. */
static const struct {
    const char *text;
    unsigned hosts; /* a bit for each probe */
    bool for_ingresses, for_routes;
} patterns[] = {
    {HOST, 0x01, true, true},      {"c.b.test", 0x02, true, true},  {"d.e.b.test", 0x04, true, true},
    {"x.test", 0x08, true, true},  {"*.b.test", 0x13, true, false}, {"*.b.test", 0x37, false, true},
    {"*.test", 0x7f, false, true},
};

struct wish {
    int tenant, pattern, gateway, guest; /* an Ingress has no gateway */
};

static struct reference_model {
    struct wish wishes[64]; /* the oldest first */
    int count;
    bool has_gateway[ARRAY_LEN(namespaces)];
    struct line {
        int tenant, gateway;
    } lines[ARRAY_LEN(patterns)];
} r;

static bool is_attached(const struct wish *w) { return w->gateway == NOBODY || r.has_gateway[w->gateway]; }

static int line_for(unsigned hosts)
{
    for (int i = 0; i < PATTERNS; i++)
        if (r.lines[i].tenant != NOBODY && (patterns[i].hosts & hosts) == hosts)
            return i;
    return NOBODY;
}

/* The owner's oldest attached object for the line, through that Gateway if one is given. */
static const struct wish *speaker(int line, int gateway)
{
    for (const struct wish *w = r.wishes; w < r.wishes + r.count; w++)
        if (w->pattern == line && w->tenant == r.lines[line].tenant && is_attached(w) &&
            (gateway == NOBODY || w->gateway == gateway))
            return w;
    return NULL;
}

static bool is_welcome(const struct wish *w, int line)
{
    if (r.lines[line].tenant == w->tenant)
        return true;
    if (w->gateway != NOBODY)
        return w->gateway == r.lines[line].gateway;
    return speaker(line, NOBODY) != NULL && speaker(line, NOBODY)->guest == w->tenant;
}

static void reference_settle(void)
{
    for (int i = 0; i < PATTERNS; i++)
        if (speaker(i, r.lines[i].gateway) == NULL || r.lines[i].gateway == NOBODY)
            r.lines[i].gateway = speaker(i, NOBODY) == NULL ? r.lines[i].gateway : speaker(i, NOBODY)->gateway;

    for (const struct wish *w = r.wishes; w < r.wishes + r.count; w++) {
        const int line = line_for(patterns[w->pattern].hosts);
        if (is_attached(w) && line != w->pattern && (line == NOBODY || is_welcome(w, line)))
            r.lines[w->pattern] = (struct line){w->tenant, w->gateway};
    }
}

static void compare(uint64_t seed, int step)
{
    for (size_t i = 0; i < ARRAY_LEN(probes); i++) {
        const int line = line_for(1u << i);
        if (strcmp(owner_of(probes[i]), line == NOBODY ? "" : namespaces[r.lines[line].tenant]) != 0)
            fail_msg("SEED=%llu, step %d: %s belongs to \"%s\"", (unsigned long long)seed, step, probes[i],
                     owner_of(probes[i]));
    }

    for (const struct wish *w = r.wishes; w < r.wishes + r.count; w++) {
        const int line = line_for(patterns[w->pattern].hosts);
        const bool is_served =
            (w->gateway == NOBODY ? serves_ingress : serves_route)(namespaces[w->tenant], patterns[w->pattern].text);
        if (is_served != (is_attached(w) && line != NOBODY && is_welcome(w, line)))
            fail_msg("SEED=%llu, step %d: %s of %s is %s", (unsigned long long)seed, step, patterns[w->pattern].text,
                     namespaces[w->tenant], is_served ? "served" : "not served");
    }
}

static void remove_wish(int at)
{
    const struct wish w = r.wishes[at];
    discard(w.gateway == NOBODY ? INPUT_INGRESSES : INPUT_HTTP_ROUTES, namespaces[w.tenant], patterns[w.pattern].text);
    memmove(r.wishes + at, r.wishes + at + 1, (size_t)(--r.count - at) * sizeof w);
}

static void add_wish(struct wish w)
{
    for (int i = r.count - 1; i >= 0; i--)
        if (r.wishes[i].tenant == w.tenant && r.wishes[i].pattern == w.pattern &&
            (r.wishes[i].gateway == NOBODY) == (w.gateway == NOBODY))
            remove_wish(i);

    r.wishes[r.count++] = w;
    if (w.gateway == NOBODY)
        put_ingress(namespaces[w.tenant], patterns[w.pattern].text, w.guest == NOBODY ? "" : namespaces[w.guest]);
    else
        put_route(namespaces[w.tenant], patterns[w.pattern].text, namespaces[w.gateway]);
}

static void set_gateway(int tenant, bool exists)
{
    r.has_gateway[tenant] = exists;
    if (exists)
        put_gateway(namespaces[tenant], "");
    else
        discard(INPUT_GATEWAYS, namespaces[tenant], "g");
}

static void replace_namespace(int tenant)
{
    for (int i = r.count - 1; i >= 0; i--)
        if (r.wishes[i].tenant == tenant)
            remove_wish(i);
    set_gateway(tenant, false);
    put_namespace(namespaces[tenant]);
    confirm_absences();

    for (struct line *l = r.lines; l < r.lines + PATTERNS; l++) {
        l->tenant = l->tenant == tenant ? NOBODY : l->tenant;
        l->gateway = l->gateway == tenant ? NOBODY : l->gateway;
    }
}

static void release(int pattern)
{
    SCOPED(buf_release) struct buf kept = {};
    SCOPED_TEXT char *key =
        mem_printf(" %s %s", patterns[pattern].for_ingresses ? "serves" : "routes", patterns[pattern].text);
    if (stored_text("claims").size == 0)
        return;

    for (struct slice rest = stored_text("claims"); rest.size > 0;) {
        const struct slice line = slice_cut(&rest, '\n');
        buf_printf(&kept, "%.*s\n", SLICE_ARGS(slice_has_suffix(line, slice_str(key)) ? SLICE("") : line));
    }
    edit_claims(kept.data);
    r.lines[pattern].tenant = NOBODY;
}

static void take_step(struct prng *prng)
{
    const int tenant = (int)(prng_next(prng) % TENANTS), other = (int)(prng_next(prng) % TENANTS),
              pattern = (int)(prng_next(prng) % PATTERNS), choice = (int)(prng_next(prng) % 20);

    if (choice < 5 && patterns[pattern].for_ingresses)
        add_wish((struct wish){tenant, pattern, NOBODY, choice < 2 ? other : NOBODY});
    else if (choice < 10 && patterns[pattern].for_routes)
        add_wish((struct wish){tenant, pattern, choice < 8 ? TENANTS - 1 : other, NOBODY});
    else if (choice < 14 && r.count > 0)
        remove_wish((int)(prng_next(prng) % (unsigned)r.count));
    else if (choice < 16)
        set_gateway(tenant, !r.has_gateway[tenant]);
    else if (choice == 16)
        replace_namespace(tenant);
    else if (choice < 19)
        release(pattern);
    else
        discard(INPUT_CLAIMS, CLAIMS_NAMESPACE, INGRESS_CLAIMS_NAME);
}

static uint64_t first_seed(void) { return getenv("SEED") == NULL ? 1 : strtoull(getenv("SEED"), NULL, 10); }
static uint64_t seed_count(void) { return getenv("SEEDS") == NULL ? 100 : strtoull(getenv("SEEDS"), NULL, 10); }

/* Several steps can pass before a write succeeds. Meanwhile no host gets an owner. */
static void random_histories(void **state)
{
    for (uint64_t seed = first_seed(); seed < first_seed() + seed_count(); seed++) {
        struct prng prng;
        prng_seed(&prng, seed);
        begin(state);
        r = (struct reference_model){};
        for (int i = 0; i < PATTERNS; i++)
            r.lines[i] = (struct line){NOBODY, NOBODY};
        set_gateway(TENANTS - 1, true);

        for (int step = 0; step < 40; step++) {
            take_step(&prng);
            run();
            for (size_t i = 0; i < ARRAY_LEN(probes); i++)
                assert_true(line_for(1u << i) != NOBODY || owner_of(probes[i])[0] == '\0');
            if (prng_next(&prng) % 4 == 0)
                continue;
            settle();
            for (int i = 0; i < PASSES_MAX; i++)
                reference_settle();
            compare(seed, step);
        }
        end(state);
    }
}

/* --- any text where a tenant can name a host --- */

/* It is the inside of a JSON string. A quarter of the texts are near the limit of a name's length. */
static char *random_name(struct prng *prng)
{
    static const char *const parts[] = {".", ".", "*.", "*.", "a",   "b.test", "www.", "*",       "-",      "A",
                                        " ", ",", "#",  "/",  "\\n", "\\t",    "\\r",  "\\u0000", "\\u00e9"};
    const size_t choices = prng_next(prng) % 2 == 0 ? 7 : ARRAY_LEN(parts);
    SCOPED(buf_release) struct buf name = {};

    for (uint64_t left = 1 + prng_next(prng) % 3; left > 0; left--)
        buf_append_str(&name, parts[prng_next(prng) % choices]);
    for (uint64_t size = prng_next(prng) % 4 == 0 ? 249 + prng_next(prng) % 7 : 0; name.size < size;)
        buf_append_char(&name, 'a');
    return mem_slice_dup(buf_slice(&name));
}

static void put_random_name(struct prng *prng)
{
    static const struct {
        enum input_kind kind;
        const char *annotation, *spec; /* ? is the name, ~ is a namespace, and ' is a double quote */
    } places[] = {
        {INPUT_INGRESSES, "'" NGINX_PREFIX "server-alias': '?'", "'ingressClassName': 'x'"},
        {INPUT_INGRESSES, "'" NGINX_PREFIX "from-to-www-redirect': 'true'",
         "'ingressClassName': 'x', 'rules': [{'host': '?'}]"},
        {INPUT_INGRESSES, "", "'ingressClassName': 'x', 'tls': [{'hosts': ['?']}]"},
        {INPUT_HTTP_ROUTES, "", "'rules': [{}], 'hostnames': ['?'], 'parentRefs': [{'namespace': '~', 'name': 'g'}]"},
        {INPUT_HTTP_ROUTES, "", "'rules': [{}], 'parentRefs': [{'namespace': '~', 'name': 'g'}]"},
        {INPUT_HTTP_ROUTES, "", "'hostnames': ['b.test'], 'parentRefs': [{'namespace': '?', 'name': 'g'}]"},
        {INPUT_GATEWAYS, "",
         "'gatewayClassName': 'x', 'listeners': [{'name': 'l', 'port': 80, 'protocol': 'HTTP', 'hostname': '?',"
         " 'allowedRoutes': {'namespaces': {'from': 'All'}}}]"},
    };
    auto const place = places[prng_next(prng) % ARRAY_LEN(places)];
    SCOPED(buf_release) struct buf json = {};
    SCOPED_TEXT char *name = random_name(prng);
    SCOPED_TEXT char *form =
        mem_printf("{'metadata': {'namespace': '~', 'name': 'g', 'annotations': {%s}}, 'spec': {%s}}", place.annotation,
                   place.spec);

    for (const char *c = form; *c != '\0'; c++)
        if (*c == '?' || *c == '~')
            buf_append_str(&json, *c == '?' ? name : namespaces[prng_next(prng) % TENANTS]);
        else
            buf_append_char(&json, *c == '\'' ? '"' : *c);
    renew_pass();
    put_json(place.kind, buf_slice(&json));
}

static char *owners_text(const struct host_owners *o)
{
    SCOPED(buf_release) struct buf text = {};
    LIST_FOR_EACH(at, &o->lines)
    {
        const struct host_owner *line = container_of(at, struct host_owner, link);
        const struct slice gateway = line->gateway == NULL ? SLICE("") : line->gateway->name;
        buf_printf(&text, "%.*s %.*s %.*s %.*s\n", SLICE_ARGS(line->tenant->name), SLICE_ARGS(line->tenant->uid),
                   SLICE_ARGS(line->key), SLICE_ARGS(gateway));
    }
    return mem_slice_dup(buf_slice(&text));
}

/* The reader has no Ingress or route, so it knows only what the text says. */
static void write_and_read_back(uint64_t seed)
{
    SCOPED_TEXT char *printed = owners_text(&p.owners);
    write_record();

    const struct json *data = json_get(stored_record(), "data");
    SCOPED(host_owners_release) struct host_owners reader;
    host_owners_init(&reader, &p.snapshot.objects[INPUT_NAMESPACES]);
    host_record_settle(&(struct host_record){.data = data}, &reader);

    SCOPED_TEXT char *read = owners_text(&reader);
    if (!host_record_is_usable(data, &(struct slice){}) || strcmp(printed, read) != 0)
        fail_msg("SEED=%llu: the owners\n%sare read back as\n%s", (unsigned long long)seed, printed, read);
}

static void every_record_is_read_back(void **state)
{
    for (uint64_t seed = first_seed(); seed < first_seed() + seed_count(); seed++) {
        struct prng prng;
        prng_seed(&prng, seed);
        begin(state);
        put_gateway("infra", "");
        put_route("owner", HOST, "infra");
        settle();

        for (int step = 0; step < 20; step++) {
            put_random_name(&prng);
            run();
            for (int passes = 0; p.claims_record != NULL; passes++) {
                assert_true(passes < PASSES_MAX);
                write_and_read_back(seed);
                run();
            }
        }
        end(state);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_reinstalled_ingress_keeps_its_host, begin_with_a_rival, end),
        cmocka_unit_test_setup_teardown(only_the_api_tells_that_a_namespace_is_gone, begin_with_a_rival, end),
        cmocka_unit_test_setup_teardown(a_namespace_of_the_same_name_is_another, begin_with_a_rival, end),
        cmocka_unit_test_setup_teardown(an_administrator_gives_a_host_away, begin_with_a_rival, end),
        cmocka_unit_test_setup_teardown(a_bad_line_releases_nothing, begin_with_a_rival, end),
        cmocka_unit_test_setup_teardown(a_mistyped_namespace_releases_nothing, begin_with_a_rival, end),
        cmocka_unit_test_setup_teardown(a_record_of_only_claims_is_no_queue, begin_with_a_rival, end),
        cmocka_unit_test_setup_teardown(no_tenant_causes_a_bad_line, begin_with_a_rival, end),
        cmocka_unit_test_setup_teardown(a_deleted_record_is_written_again, begin_with_a_rival, end),
        cmocka_unit_test_setup_teardown(a_host_is_not_served_before_its_line, begin_with_a_rival, end),
        cmocka_unit_test_setup_teardown(one_namespace_cannot_fill_the_record, begin_with_a_rival, end),
        cmocka_unit_test_setup_teardown(a_full_queue_leaves_room_for_others, begin, end),
        cmocka_unit_test_setup_teardown(the_record_fits_in_a_config_map, begin, end),
        cmocka_unit_test_setup_teardown(neighbours_outlast_the_first_route, begin, end),
        cmocka_unit_test_setup_teardown(a_route_takes_no_listeners_host_to_its_own_gateway, begin, end),
        cmocka_unit_test_setup_teardown(a_listener_keeps_only_foreign_routes_away, begin, end),
        cmocka_unit_test_setup_teardown(a_listener_opens_no_host_of_a_wildcard, begin, end),
        cmocka_unit_test_setup_teardown(a_queue_becomes_its_owners, begin, end),
        cmocka_unit_test_setup_teardown(a_queue_keeps_the_neighbours_of_a_detached_route, begin, end),
        cmocka_unit_test_setup_teardown(the_first_record_waits_for_all_routes, begin, end),
        cmocka_unit_test(random_histories),
        cmocka_unit_test(every_record_is_read_back),
    };
    return RUN_TESTS(tests);
}
