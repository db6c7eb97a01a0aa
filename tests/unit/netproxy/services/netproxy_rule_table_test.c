#include "tests/test.h"

#include "netproxy/services/rule_table.h"
#include "common/nft/conntrack.h"
#include "netproxy/services/changed_services.h"

#include <stdio.h>

/* What rule_table_put told, one rule after the other: "address:port before>after", services by name. */
struct told {
    struct rule_table book;
    struct buf text;
};

static void changed(void *arg, const struct rule *before, const struct rule *after)
{
    struct told *t = arg;
    const struct rule *any = after != NULL ? after : before;
    buf_printf(&t->text, "%s:%u %s>%s;", any->address, any->port, before == NULL ? "" : before->comment,
               after == NULL ? "" : after->comment);
}

/* A service with a cluster address of its own and the external address 1.2.3.4, and these endpoints: "2,3,5". */
static const char *put(struct told *t, const char *name, const char *cluster_ip, const char *endpoints)
{
    struct json_doc *d = json_doc_new();
    struct json *service, *slice;
    struct rules rules = {0};
    struct buf text = {0};
    struct slice rest = slice_str(endpoints == NULL ? "" : endpoints);
    char *key = mem_printf("ns/%s", name);
    buf_printf(&text,
               "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"ns\"},\"spec\":{\"clusterIP\":\"%s\",\"externalIPs\":["
               "\"1.2.3.4\"],"
               "\"ports\":[{\"port\":80}]}}",
               name, cluster_ip);
    assert_ok(json_parse(d, buf_slice(&text), &service, NULL));
    buf_reset(&text);
    buf_printf(&text,
               "{\"metadata\":{\"namespace\":\"ns\",\"labels\":{\"kubernetes.io/"
               "service-name\":\"%s\"}},\"ports\":[{\"port\":80}],"
               "\"endpoints\":[",
               name);
    while (rest.size > 0) {
        struct slice one = slice_cut(&rest, ',');
        buf_printf(&text, "{\"addresses\":[\"10.244.1.%.*s\"]}%s", SLICE_ARGS(one), rest.size > 0 ? "," : "");
    }
    buf_append_str(&text, "]}");
    assert_ok(json_parse(d, buf_slice(&text), &slice, NULL));
    const struct json *services = service, *slices = slice;
    if (endpoints != NULL)
        model_rules(&(struct model_input){&services, 1, &slices, 1, "n1", NULL, NULL, IP_V4, NULL}, &rules);
    buf_reset(&t->text);
    buf_append_str(&t->text, "");
    rule_table_put(&t->book, slice_str(key), &rules, changed, t);
    buf_append_char(&t->text, '\0');
    buf_release(&text);
    json_doc_free(d);
    mem_free(key);
    return t->text.data;
}

static void end(struct told *t)
{
    rule_table_release(&t->book);
    buf_release(&t->text);
}

static void one_address_two_services(void **state)
{
    (void)state;
    struct told t = {0};
    assert_string_equal(put(&t, "b", "10.96.0.2", "2"), "1.2.3.4:80 >ns/b;10.96.0.2:80 >ns/b;");
    assert_string_equal(put(&t, "b", "10.96.0.2", "2"), "");
    assert_string_equal(put(&t, "c", "10.96.0.3", "3"), "10.96.0.3:80 >ns/c;");
    assert_string_equal(put(&t, "a", "10.96.0.1", "4"), "1.2.3.4:80 ns/b>ns/a;10.96.0.1:80 >ns/a;");
    assert_string_equal(put(&t, "b", "10.96.0.2", NULL), "10.96.0.2:80 ns/b>;");
    assert_string_equal(put(&t, "a", "10.96.0.1", NULL), "1.2.3.4:80 ns/a>ns/c;10.96.0.1:80 ns/a>;");
    assert_string_equal(put(&t, "c", "10.96.0.3", NULL), "1.2.3.4:80 ns/c>;10.96.0.3:80 ns/c>;");
    assert_int_equal(t.book.services.size, 0);
    assert_int_equal(t.book.claims.size, 0);
    end(&t);
}

static void places(struct told *t, const char *endpoints, const char *wanted)
{
    char seen[64] = "";
    (void)put(t, "web", "10.96.0.1", endpoints);
    const struct rules *r = map_get(&t->book.services, SLICE("ns/web"));
    for (size_t i = 0; i < r->rules[1].endpoint_count; i++) {
        const char *address = r->rules[1].endpoints[i].address;
        (void)snprintf(seen + strlen(seen), sizeof seen - strlen(seen), "%s%s", i == 0 ? "" : ",",
                       address + strlen("10.244.1."));
    }
    assert_string_equal(seen, wanted);
}

static void endpoints_keep_their_places(void **state)
{
    (void)state;
    struct told t = {0};
    places(&t, "2,3,4,5", "2,3,4,5");
    places(&t, "3,4,5", "5,3,4");
    places(&t, "1,3,4,5", "5,3,4,1");
    places(&t, "7", "7");
    places(&t, "", "");
    places(&t, "8,9", "8,9");
    end(&t);
}

/* --- which UDP entries are stale --- */

#define CLIENT 0x0af40102
#define SERVICE 0x0a600005
#define NODE 0xac1e0065
#define POD_1 0x0af40203
#define POD_2 0x0af40204

struct entry_case {
    uint32_t to;
    uint16_t port;
    uint32_t from; /* whose answer is expected */
    uint16_t from_port;
    uint32_t answer_to;
    bool stale;
};

static void stale_entries(void **state)
{
    (void)state;
    static const struct entry_case cases[] = {
        {SERVICE, 53, SERVICE, 53, CLIENT, true},            /* sent before there was a service */
        {SERVICE, 53, SERVICE, 53, NODE, true},              /* the same, masqueraded on its way out */
        {SERVICE, 53, POD_1, 5353, CLIENT, true},            /* it has left */
        {SERVICE, 53, POD_2, 5353, CLIENT, false},           /* it serves */
        {SERVICE, 54, SERVICE, 54, CLIENT, false},           /* another service's */
        {NODE, 30053, NODE, 30053, CLIENT, true},            /* a node port, before there was one */
        {NODE, 30053, POD_1, 5353, NODE, true},              /* it has left */
        {NODE, 30053, POD_2 + 1, 5353, NODE, true},          /* it left while netproxy was down */
        {NODE, 30053, POD_2, 5353, NODE, false},             /* it serves */
        {0x08080808, 30053, 0x08080808, 30053, NODE, false}, /* a server elsewhere, reached by masquerading */
    };
    struct conntrack_changes c = {0};
    for (unsigned i = 0; i < 2; i++) {
        const struct ip address = i == 0 ? ip_of_v4(SERVICE) : (struct ip){.size = 0}, one = ip_of_v4(POD_1),
                        two = ip_of_v4(POD_2);
        uint16_t port = i == 0 ? 53 : 30053;
        conntrack_service(&c, &address, port);
        conntrack_endpoint(&c, &(struct conntrack_flow){address, one, port, 5353}, false);
        conntrack_endpoint(&c, &(struct conntrack_flow){address, two, port, 5353}, false);
        conntrack_endpoint(&c, &(struct conntrack_flow){address, two, port, 5353}, true);
    }
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct entry_case *e = &cases[i];
        struct conntrack_tuple original = {ip_of_v4(CLIENT), ip_of_v4(e->to), 40000, e->port, 17},
                               reply = {ip_of_v4(e->from), ip_of_v4(e->answer_to), e->from_port, 40000, 17};
        if (conntrack_is_stale(&c, &original, &reply) != e->stale)
            fail_msg("case %zu: stale %d wanted", i, e->stale);
        original.protocol = 6;
        assert_false(conntrack_is_stale(&c, &original, &reply));
    }
    conntrack_release(&c);
}

/* --- which services changed --- */

static struct object *object(const char *name, const char *service)
{
    struct object *o;
    char text[256];
    (void)snprintf(
        text, sizeof text,
        "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"ns\",\"labels\":{\"kubernetes.io/service-name\":\"%s\"}}}",
        name, service);
    assert_ok(object_new(slice_str(text), &o, NULL));
    return o;
}

static void next_is(struct changed_services *w, const char *key, bool there, size_t slices)
{
    struct changed_service s;
    struct slice found;
    assert_true(changed_services_any(w));
    assert_true(changed_services_next(w, &found, &s));
    assert_true(slice_is(found, key));
    assert_int_equal(s.service != NULL, there);
    assert_int_equal(s.slice_count, slices);
}

static void slices_and_their_services(void **state)
{
    (void)state;
    struct changed_services w = {0};
    struct slice key;
    struct changed_service s;
    struct object *web = object("web", ""), *slice = object("web-1", "web"), *moved = object("web-1", "api");
    changed_services_put_slice(&w, NULL, slice);
    changed_services_put_service(&w, NULL, web);
    next_is(&w, "ns/web", true, 1);
    changed_services_put_slice(&w, slice, moved); /* while the round goes on */
    next_is(&w, "ns/web", true, 0);
    next_is(&w, "ns/api", false, 1);
    assert_false(changed_services_any(&w));
    assert_false(changed_services_next(&w, &key, &s));
    changed_services_put_service(&w, web, NULL);
    changed_services_put_slice(&w, moved, NULL);
    next_is(&w, "ns/web", false, 0);
    next_is(&w, "ns/api", false, 0);
    assert_int_equal(w.services.size, 0);
    changed_services_release(&w);
    object_unref(web);
    object_unref(slice);
    object_unref(moved);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_address_two_services),
        cmocka_unit_test(endpoints_keep_their_places),
        cmocka_unit_test(stale_entries),
        cmocka_unit_test(slices_and_their_services),
    };
    return RUN_TESTS(tests);
}
