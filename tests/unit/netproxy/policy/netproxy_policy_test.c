/* Network policies by three accounts: what the book tells a table that is as strict as the kernel's, what that table
 * then lets through, and what the words of the API say about the same objects, read plainly. */
#include "tests/test.h"

#include "common/encoding/json.h"
#include "common/kube/client/netproxy_reduce.h"
#include "common/kube/selector.h"
#include "netproxy/policy/index.h"

#include <stdio.h>
#include <stdlib.h>

/* --- a table --- */

struct table {
    struct map things; /* "set NAME", "in NAME ADDRESS PORT", "ask WAY PLACE ADDRESS", "isolated WAY ADDRESS" */
    struct map chains; /* name → struct chain * */
    size_t chain_changes, element_changes;
    const char *stays; /* a thing that is there whenever the kernel may have the table as it is */
};

struct chain {
    enum policy_direction way;
    size_t count;
    struct policy_match rules[];
};

static void want(struct table *t, bool there, char *key)
{
    if ((map_get(&t->things, slice_str(key)) != NULL) != there)
        fail_msg("%s is%s there", key, there ? " not" : "");
}

static void put(struct table *t, char *key, const char *value, bool there)
{
    want(t, !there, key);
    mem_free(there ? map_put(&t->things, slice_str(key), mem_strdup(value)) : map_remove(&t->things, slice_str(key)));
    mem_free(key);
}

static void set(void *arg, const char *name, bool with_ports, const char *comment)
{
    assert_true(strlen(comment) > 0);
    put(arg, mem_printf("set %s", name), with_ports ? "ports" : "pods", true);
}

static void in_use(struct table *t, const char *name)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&t->chains, &at)) != NULL;) {
        const struct chain *c = e->value;
        for (size_t i = 0; i < c->count; i++)
            if ((c->rules[i].peers != NULL && strcmp(c->rules[i].peers, name) == 0) ||
                (c->rules[i].ports != NULL && strcmp(c->rules[i].ports, name) == 0) ||
                (c->rules[i].chain != NULL && strcmp(c->rules[i].chain, name) == 0))
                fail_msg("%s goes, and %s asks it", name, e->key);
    }
    for (size_t at = 0; (e = map_next(&t->things, &at)) != NULL;)
        if (strncmp(e->key, "ask", 3) == 0 && strcmp(e->value, name) == 0)
            fail_msg("%s goes, and %s leads there", name, e->key);
}

static void no_set(void *arg, const char *name)
{
    struct table *t = arg;
    char *of = mem_printf("in %s ", name);
    struct map_entry *e;
    in_use(t, name);
    for (size_t at = 0; (e = map_next(&t->things, &at)) != NULL;)
        if (strncmp(e->key, of, strlen(of)) == 0)
            mem_free(map_remove(&t->things, map_key(e)));
    mem_free(of);
    put(t, mem_printf("set %s", name), NULL, false);
}

static void element(void *arg, const char *name, const struct ip *at, uint16_t port, bool there)
{
    struct table *t = arg;
    const uint32_t address = ip_to_v4(at);
    char *key = mem_printf("set %s", name);
    want(t, true, key);
    mem_free(key);
    t->element_changes++;
    put(t, mem_printf("in %s %u %u", name, address, port), "", there);
}

static void chain(void *arg, enum policy_direction way, const char *name, const struct policy_match *rules,
                  size_t count)
{
    struct table *t = arg;
    struct chain *c = mem_alloc(sizeof *c + count * sizeof *rules);
    c->way = way;
    c->count = count;
    if (count > 0)
        memcpy(c->rules, rules, count * sizeof *rules);
    t->chain_changes++;
    assert_null(map_put(&t->chains, slice_str(name), c));
}

static void no_chain(void *arg, const char *name)
{
    struct table *t = arg;
    struct chain *c = map_remove(&t->chains, slice_str(name));
    assert_non_null(c);
    mem_free(c);
    in_use(t, name);
    t->chain_changes++;
}

static void ask(void *arg, enum policy_direction way, unsigned place, const struct ip *at, const char *before,
                const char *after)
{
    struct table *t = arg;
    const uint32_t address = ip_to_v4(at);
    char *key = mem_printf("ask %d %u %u", (int)way, place, address);
    const char *now = map_get(&t->things, slice_str(key));
    assert_true(before == NULL ? now == NULL : now != NULL && strcmp(now, before) == 0);
    assert_true(after == NULL || map_get(&t->chains, slice_str(after)) != NULL);
    mem_free(map_remove(&t->things, slice_str(key)));
    if (after != NULL)
        map_put(&t->things, slice_str(key), mem_strdup(after));
    mem_free(key);
    t->element_changes++;
}

static void isolate(void *arg, enum policy_direction way, const struct ip *address, bool isolated)
{
    put(arg, mem_printf("isolated %d %u", (int)way, ip_to_v4(address)), "", isolated);
}

static void whole(void *arg)
{
    const struct table *t = arg;
    assert_true(t->stays == NULL || map_get(&t->things, slice_str(t->stays)) != NULL);
}

static const struct policy_table fake = {set, no_set, element, chain, no_chain, ask, isolate, whole};

static void table_release(struct table *t)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&t->things, &at)) != NULL;)
        mem_free(e->value);
    for (size_t at = 0; (e = map_next(&t->chains, &at)) != NULL;)
        mem_free(e->value);
    map_release(&t->things);
    map_release(&t->chains);
}

struct connection {
    uint32_t client, server;
    uint8_t protocol;
    uint16_t port;
};

static bool has(const struct table *t, char *key)
{
    const bool there = map_get(&t->things, slice_str(key)) != NULL;
    mem_free(key);
    return there;
}

static bool chain_accepts(const struct table *t, const char *name, const struct connection *c)
{
    const struct chain *asked = map_get(&t->chains, slice_str(name));
    assert_non_null(asked);
    const uint32_t other = asked->way == POLICY_INGRESS ? c->client : c->server;
    const struct ip its = ip_of_v4(other);
    for (size_t i = 0; i < asked->count; i++) {
        const struct policy_match *m = &asked->rules[i];
        if ((m->peers != NULL ? has(t, mem_printf("in %s %u 0", m->peers, other))
                              : m->addresses.first.size == 0 || ip_range_has(&m->addresses, &its)) &&
            (m->protocol == 0 || m->protocol == c->protocol) &&
            (m->ports != NULL ? has(t, mem_printf("in %s %u %u", m->ports, c->server, c->port))
                              : c->port >= m->first_port && c->port <= m->last_port) &&
            (m->chain == NULL || chain_accepts(t, m->chain, c)))
            return true;
    }
    return false;
}

static bool table_passes(const struct table *t, const struct connection *c)
{
    for (int way = 0; way < POLICY_DIRECTIONS; way++) {
        const uint32_t pod = way == POLICY_INGRESS ? c->server : c->client;
        bool accepted = c->client == c->server || !has(t, mem_printf("isolated %d %u", way, pod));
        for (unsigned place = 0; !accepted && place < 32; place++) {
            char *key = mem_printf("ask %d %u %u", way, place, pod);
            const char *asked = map_get(&t->things, slice_str(key));
            accepted = asked != NULL && chain_accepts(t, asked, c);
            mem_free(key);
        }
        if (!accepted)
            return false;
    }
    return true;
}

/* --- a small world, and the words of the API --- */

#define SPACES 3
#define PODS 12
#define POLICIES 8

struct world {
    struct table table;
    struct policy_index book;
    struct json_doc *docs[SPACES + PODS + POLICIES];
    const struct json *objects[SPACES + PODS + POLICIES]; /* NULL: not there */
    uint32_t random;
    unsigned version;
};

static unsigned below(struct world *w, unsigned n)
{
    w->random = w->random * 1664525 + 1013904223;
    return (w->random >> 8) % n;
}

static const struct json **space_at(struct world *w, unsigned i) { return &w->objects[i]; }
static const struct json **pod_at(struct world *w, unsigned i) { return &w->objects[SPACES + i]; }
static const struct json **policy_at(struct world *w, unsigned i) { return &w->objects[SPACES + PODS + i]; }

static uint32_t number_of(struct slice address)
{
    unsigned a[4];
    char text[16] = {0};
    memcpy(text, address.data, address.size);
    assert_int_equal(sscanf(text, "%u.%u.%u.%u", &a[0], &a[1], &a[2], &a[3]), 4);
    return a[0] << 24 | a[1] << 16 | a[2] << 8 | a[3];
}

/* A finished pod still shows its address, which another pod may have by now. */
static bool has_finished(const struct json *pod)
{
    const struct slice phase = json_string_at(pod, "status.phase");
    return slice_is(phase, "Succeeded") || slice_is(phase, "Failed");
}

static const struct json *pod_with(struct world *w, uint32_t address)
{
    for (unsigned i = 0; i < PODS; i++)
        if (*pod_at(w, i) != NULL && !has_finished(*pod_at(w, i)) &&
            number_of(json_string_at(*pod_at(w, i), "status.podIP")) == address)
            return *pod_at(w, i);
    return NULL;
}

static bool selects(const struct json *selector, const struct json *object)
{
    struct selector s;
    assert_ok(selector_from_json(selector, &s, NULL));
    const bool matches = selector_matches_json(&s, json_at(object, "metadata.labels"));
    selector_release(&s);
    return matches;
}

static bool network_has(struct slice cidr, uint32_t address)
{
    const unsigned bits = (unsigned)strtoul(memchr(cidr.data, '/', cidr.size) + 1, NULL, 10);
    const uint32_t mask = bits == 0 ? 0 : UINT32_MAX << (32 - bits);
    return (number_of(slice_cut(&cidr, '/')) & mask) == (address & mask);
}

static bool peer_is(struct world *w, const struct json *policy, const struct json *peer, uint32_t address)
{
    const struct json *block = json_get(peer, "ipBlock"), *pod = pod_with(w, address), *home = NULL;
    const struct json *namespaces = json_get(peer, "namespaceSelector"), *pods = json_get(peer, "podSelector");
    if (block != NULL) {
        struct json_iterator i = json_iterate(json_get(block, "except"));
        while (json_next(&i))
            if (network_has(json_string(i.value), address))
                return false;
        return network_has(json_string_at(block, "cidr"), address);
    }
    if (pod == NULL)
        return false;
    const struct slice space = json_string_at(pod, "metadata.namespace");
    for (unsigned i = 0; i < SPACES; i++)
        if (*space_at(w, i) != NULL && slice_equal(json_string_at(*space_at(w, i), "metadata.name"), space))
            home = *space_at(w, i);
    return (namespaces != NULL ? home != NULL && selects(namespaces, home)
                               : slice_equal(space, json_string_at(policy, "metadata.namespace"))) &&
           (pods == NULL || selects(pods, pod));
}

static uint8_t number_of_protocol(struct slice s) { return slice_is(s, "UDP") ? POLICY_UDP : POLICY_TCP; }

static bool port_is(struct world *w, const struct json *port, const struct connection *c)
{
    const struct json *number = json_get(port, "port"), *server = pod_with(w, c->server);
    if (number_of_protocol(json_string_at(port, "protocol")) != c->protocol)
        return false;
    if (json_type(number) != JSON_STRING) {
        const int64_t first = json_int_or(number, 0);
        return number == NULL || (c->port >= first && c->port <= json_int_at(port, "endPort", first));
    }
    struct json_iterator containers = json_iterate(json_at(server, "spec.containers"));
    while (json_next(&containers)) {
        struct json_iterator i = json_iterate(json_get(containers.value, "ports"));
        while (json_next(&i))
            if (slice_equal(json_string_at(i.value, "name"), json_string(number)) &&
                json_int_at(i.value, "containerPort", 0) == c->port &&
                number_of_protocol(json_string_at(i.value, "protocol")) == c->protocol)
                return true;
    }
    return false;
}

static bool rule_allows(struct world *w, const struct json *policy, const struct json *rule, const char *who,
                        uint32_t other, const struct connection *c)
{
    struct json_iterator peers = json_iterate(json_get(rule, who)), ports = json_iterate(json_get(rule, "ports"));
    bool peer = json_size(json_get(rule, who)) == 0, port = json_size(json_get(rule, "ports")) == 0;
    while (!peer && json_next(&peers))
        peer = peer_is(w, policy, peers.value, other);
    while (!port && json_next(&ports))
        port = port_is(w, ports.value, c);
    return peer && port;
}

static bool words_pass(struct world *w, const struct connection *c)
{
    static const char *const types[] = {"Ingress", "Egress"}, *const rules[] = {"ingress", "egress"},
                             *const who[] = {"from", "to"};
    for (int way = 0; way < POLICY_DIRECTIONS && c->client != c->server; way++) {
        const struct json *pod = pod_with(w, way == POLICY_INGRESS ? c->server : c->client);
        const uint32_t other = way == POLICY_INGRESS ? c->client : c->server;
        bool isolated = false, allowed = false;
        if (pod == NULL || !slice_is(json_string_at(pod, "spec.nodeName"), "n1"))
            continue;
        for (unsigned i = 0; i < POLICIES; i++) {
            const struct json *policy = *policy_at(w, i);
            bool about = false;
            if (policy == NULL ||
                !slice_equal(json_string_at(policy, "metadata.namespace"), json_string_at(pod, "metadata.namespace")) ||
                !selects(json_at(policy, "spec.podSelector"), pod))
                continue;
            struct json_iterator t = json_iterate(json_at(policy, "spec.policyTypes"));
            while (json_next(&t))
                about |= slice_is(json_string(t.value), types[way]);
            isolated |= about;
            struct json_iterator r = json_iterate(json_get(json_get(policy, "spec"), rules[way]));
            while (about && json_next(&r))
                allowed |= rule_allows(w, policy, r.value, who[way], other, c);
        }
        if (isolated && !allowed)
            return false;
    }
    return true;
}

/* --- what happens there --- */

static const char *one_of(struct world *w, const char *const *texts, unsigned n) { return texts[below(w, n)]; }

#define ONE_OF(w, ...)                                                                                                 \
    one_of((w), (const char *const[]){__VA_ARGS__}, sizeof((const char *const[]){__VA_ARGS__}) / sizeof(char *))

static void write_rules(struct world *w, const char *way, const char *who, struct buf *out)
{
    buf_printf(out, ",\"%s\":[", way);
    for (unsigned i = below(w, 3); i > 0; i--) {
        buf_printf(out, "{\"%s\":[", who);
        for (unsigned k = below(w, 4); k > 0; k--)
            buf_printf(
                out, "%s%s",
                ONE_OF(w, "{\"podSelector\":{}}", "{\"podSelector\":{\"matchLabels\":{\"a\":\"1\"}}}",
                       "{\"namespaceSelector\":{}}", "{\"namespaceSelector\":{\"matchLabels\":{\"a\":\"1\"}}}",
                       "{\"namespaceSelector\":{\"matchLabels\":{\"a\":\"2\"}},\"podSelector\":{"
                       "\"matchExpressions\":[{\"key\":\"a\",\"operator\":\"Exists\"}]}}",
                       "{\"ipBlock\":{\"cidr\":\"10.0.0.0/24\",\"except\":[\"10.0.0.4/30\",\"10.0.0.6/32\",\"10.0."
                       "0.9/32\"]}}",
                       "{\"ipBlock\":{\"cidr\":\"0.0.0.0/0\",\"except\":[\"10.0.0.0/28\"]}}"),
                k == 1 ? "" : ",");
        buf_append_str(out, "],\"ports\":[");
        for (unsigned k = below(w, 3); k > 0; k--)
            buf_printf(out, "%s%s",
                       ONE_OF(w, "{\"port\":80}", "{\"port\":80,\"endPort\":90}", "{\"port\":\"web\"}",
                              "{\"protocol\":\"UDP\"}", "{\"protocol\":\"UDP\",\"port\":\"web\"}"),
                       k == 1 ? "" : ",");
        buf_printf(out, "]}%s", i == 1 ? "" : ",");
    }
    buf_append_char(out, ']');
}

static void write_object(struct world *w, unsigned i, struct buf *out)
{
    const char *labels = ONE_OF(w, "{}", "{\"a\":\"1\"}", "{\"a\":\"2\"}", "{\"a\":\"1\",\"b\":\"1\"}");
    if (i < SPACES) {
        buf_printf(out, "{\"metadata\":{\"name\":\"s%u\",\"uid\":\"u\",\"resourceVersion\":\"%u\",\"labels\":%s}}", i,
                   ++w->version, labels);
    } else if (i < SPACES + PODS) {
        buf_printf(out,
                   "{\"metadata\":{\"name\":\"p%u\",\"namespace\":\"s%u\",\"uid\":\"u\",\"resourceVersion\":\"%u\","
                   "\"labels\":%s},\"spec\":{\"nodeName\":\"n%u\",\"containers\":[{\"name\":\"c\",\"ports\":[%s]}]},"
                   "\"status\":{\"podIP\":\"10.0.0.%u\",\"phase\":\"%s\"}}",
                   i, i % SPACES, ++w->version, labels, 1 + below(w, 2),
                   ONE_OF(w, "", "{\"name\":\"web\",\"containerPort\":85}",
                          "{\"containerPort\":1},{\"name\":\"web\",\"containerPort\":95,\"protocol\":\"UDP\"}"),
                   i + 1, below(w, 6) > 0 ? ONE_OF(w, "Pending", "Running") : ONE_OF(w, "Succeeded", "Failed"));
    } else {
        buf_printf(out,
                   "{\"metadata\":{\"name\":\"q%u\",\"namespace\":\"s%u\",\"uid\":\"u\",\"resourceVersion\":\"%u\"},"
                   "\"spec\":{\"podSelector\":%s,\"policyTypes\":[%s]",
                   i, i % SPACES, ++w->version,
                   ONE_OF(w, "{}", "{\"matchLabels\":{\"a\":\"1\"}}", "{\"matchLabels\":{\"b\":\"1\"}}"),
                   ONE_OF(w, "\"Ingress\"", "\"Egress\"", "\"Ingress\",\"Egress\""));
        write_rules(w, "ingress", "from", out);
        write_rules(w, "egress", "to", out);
        buf_append_str(out, "}}");
    }
}

static void tell(struct world *w, unsigned i, struct slice text)
{
    struct buf kept = {0};
    struct object *o;
    if (i < SPACES)
        netproxy_reduce_namespace(text, &kept);
    else if (i < SPACES + PODS)
        netproxy_reduce_pod(text, &kept);
    else
        netproxy_reduce_policy(text, &kept);
    assert_ok(object_new(buf_slice(&kept), &o, NULL));
    if (i < SPACES)
        policy_index_namespace(&w->book, o);
    else if (i < SPACES + PODS)
        policy_index_pod(&w->book, o);
    else
        assert_ok(policy_index_policy(&w->book, o, NULL));
    object_unref(o);
    buf_release(&kept);
}

static void forget(struct world *w, unsigned i)
{
    char key[32];
    snprintf(key, sizeof key, i < SPACES ? "s%u" : i < SPACES + PODS ? "s%2$u/p%1$u" : "s%2$u/q%1$u", i, i % SPACES);
    if (i < SPACES)
        policy_index_no_namespace(&w->book, slice_str(key));
    else if (i < SPACES + PODS)
        policy_index_no_pod(&w->book, slice_str(key));
    else
        policy_index_no_policy(&w->book, slice_str(key));
}

static void change(struct world *w, unsigned i)
{
    struct buf text = {0};
    struct json *object;
    const bool goes = w->objects[i] != NULL && below(w, 3) == 0;
    json_doc_free(w->docs[i]);
    w->docs[i] = NULL;
    w->objects[i] = NULL;
    if (goes) {
        forget(w, i);
        return;
    }
    write_object(w, i, &text);
    w->docs[i] = json_doc_new();
    if (json_parse(w->docs[i], buf_slice(&text), &object, NULL) != 0)
        fail_msg("the test writes %s", text.data);
    w->objects[i] = object;
    tell(w, i, buf_slice(&text));
    buf_release(&text);
}

static void compare(struct world *w, uint32_t seed, unsigned step)
{
    for (unsigned i = 0; i < 40; i++) {
        const struct connection c = {.client = (10u << 24) + 1 + below(w, SPACES + PODS + 4),
                                     .server = (10u << 24) + 1 + below(w, SPACES + PODS + 4),
                                     .protocol = below(w, 2) == 0 ? POLICY_TCP : POLICY_UDP,
                                     .port = (uint16_t)(80 + 5 * below(w, 4))};
        const bool words = words_pass(w, &c);
        if (table_passes(&w->table, &c) != words)
            fail_msg("seed %u step %u: %u → %u protocol %u port %u must%s pass", seed, step, c.client & 255,
                     c.server & 255, c.protocol, c.port, words ? "" : " not");
    }
}

static void end(struct world *w)
{
    policy_index_release(&w->book);
    table_release(&w->table);
    for (size_t i = 0; i < ARRAY_LEN(w->docs); i++)
        json_doc_free(w->docs[i]);
}

static void as_the_words_say(void **state)
{
    (void)state;
    for (uint32_t seed = 1; seed <= 25; seed++) {
        struct world w = {.random = seed};
        policy_index_init(&w.book, IP_V4, "n1", &fake, &w.table);
        for (unsigned step = 0; step < 150; step++) {
            change(&w, below(&w, ARRAY_LEN(w.objects)));
            compare(&w, seed, step);
        }
        /* A table that is told everything anew is the same. */
        struct table first = w.table;
        struct map_entry *e;
        w.table = (struct table){0};
        policy_index_all(&w.book);
        assert_int_equal(w.table.things.size, first.things.size);
        for (size_t at = 0; (e = map_next(&first.things, &at)) != NULL;)
            want(&w.table, true, e->key);
        compare(&w, seed, 1000);
        table_release(&first);
        /* What goes leaves nothing. */
        for (unsigned i = ARRAY_LEN(w.objects); i-- > 0;)
            forget(&w, i);
        assert_int_equal(w.table.things.size + w.table.chains.size, 0);
        assert_int_equal(w.book.spaces.size + w.book.classes.size + w.book.set_names.size, 0);
        end(&w);
    }
}

/* --- single things --- */

static void tell_pod(struct policy_index *b, const char *name, const char *labels, const char *address)
{
    struct object *o;
    char *text =
        mem_printf("{\"metadata\":{\"name\":\"%s\",\"namespace\":\"s\",\"uid\":\"u\",\"resourceVersion\":\"1\","
                   "\"labels\":{%s}},\"spec\":{\"nodeName\":\"n1\"},\"status\":{\"podIP\":\"%s\"}}",
                   name, labels, address);
    assert_ok(object_new(slice_str(text), &o, NULL));
    policy_index_pod(b, o);
    object_unref(o);
    mem_free(text);
}

static int try_policy(struct policy_index *b, const char *name, const char *spec)
{
    struct object *o;
    char *text =
        mem_printf("{\"metadata\":{\"name\":\"%s\",\"namespace\":\"s\",\"uid\":\"u\",\"resourceVersion\":\"1\"},"
                   "\"spec\":%s}",
                   name, spec);
    assert_ok(object_new(slice_str(text), &o, NULL));
    const int status = policy_index_policy(b, o, NULL);
    object_unref(o);
    mem_free(text);
    return status;
}

static void tell_policy(struct policy_index *b, const char *name, const char *spec)
{
    assert_ok(try_policy(b, name, spec));
}

#define ISOLATED "isolated 0 167772161" /* 10.0.0.1 */

/* Chains are made by policies alone, and a pod is as guarded as before while it gets other labels. */
static void pods_are_elements(void **state)
{
    (void)state;
    struct table t = {0};
    struct policy_index b;
    policy_index_init(&b, IP_V4, "n1", &fake, &t);
    tell_policy(&b, "q",
                "{\"podSelector\":{},\"ingress\":[{\"from\":[{\"podSelector\":{\"matchLabels\":{\"a\":\"1\"}}}]}]}");
    const size_t chains = t.chain_changes;
    tell_pod(&b, "p", "\"a\":\"1\"", "10.0.0.1");
    assert_int_equal(t.element_changes, 2); /* in the set of peers, and its policy */
    assert_true(has(&t, mem_strdup(ISOLATED)));
    t.stays = ISOLATED;
    tell_pod(&b, "p", "\"a\":\"2\"", "10.0.0.1");
    t.stays = "in pods-2 167772161 0";
    tell_pod(&b, "p", "\"a\":\"1\"", "10.0.0.1");
    tell_pod(&b, "p", "\"a\":\"1\",\"b\":\"1\"", "10.0.0.1");
    t.stays = NULL;
    policy_index_no_pod(&b, SLICE("s/p"));
    assert_false(has(&t, mem_strdup(ISOLATED)));
    assert_int_equal(t.chain_changes, chains);
    policy_index_release(&b);
    table_release(&t);
}

/* A pod of a dead node may still say an address that another one has. */
static void one_address_twice(void **state)
{
    (void)state;
    struct table t = {0};
    struct policy_index b;
    policy_index_init(&b, IP_V4, "n1", &fake, &t);
    tell_policy(&b, "q", "{\"podSelector\":{\"matchLabels\":{\"a\":\"1\"}}}");
    tell_pod(&b, "p", "\"a\":\"1\"", "10.0.0.1");
    tell_pod(&b, "other", "", "10.0.0.1");
    assert_false(has(&t, mem_strdup(ISOLATED)));
    policy_index_no_pod(&b, SLICE("s/other"));
    assert_true(has(&t, mem_strdup(ISOLATED)));
    tell_pod(&b, "other", "", "10.0.0.1");
    policy_index_no_pod(&b, SLICE("s/p"));
    policy_index_no_pod(&b, SLICE("s/other"));
    assert_false(has(&t, mem_strdup(ISOLATED)));
    assert_int_equal(b.addresses.size + b.displaced, 0);
    policy_index_release(&b);
    table_release(&t);
}

/* After a reboot, a pod's status may still have the address that another pod's port has by now. */
static void a_claim_outranks_every_status(void **state UNUSED)
{
    const struct ip address = ip_of_v4((10u << 24) + 1);
    struct table t = {0};
    struct policy_index b;
    policy_index_init(&b, IP_V4, "n1", &fake, &t);
    tell_policy(&b, "q", "{\"podSelector\":{\"matchLabels\":{\"a\":\"1\"}},\"ingress\":[{}]}");
    tell_pod(&b, "earlier", "", "10.0.0.1");
    assert_true(table_passes(&t, &(struct connection){9, (10u << 24) + 1, POLICY_TCP, 80}));

    policy_index_claim(&b, SLICE("port 7"), SLICE("s"), NULL, &address);
    t.stays = ISOLATED;
    tell_pod(&b, "later", "\"a\":\"1\"", "10.0.0.1");
    assert_false(table_passes(&t, &(struct connection){9, (10u << 24) + 1, POLICY_TCP, 80}));
    assert_int_equal(policy_index_owner(&b, &address, SLICE("s/later")), POLICY_OWNER_OTHER);

    policy_index_claim(&b, SLICE("port 8"), SLICE("s"), NULL, &address);
    policy_index_no_pod(&b, SLICE("port 8"));
    assert_int_equal(policy_index_owner(&b, &address, SLICE("port 7")), POLICY_OWNER_ITSELF);

    t.stays = NULL;
    policy_index_no_pod(&b, SLICE("port 7"));
    policy_index_no_pod(&b, SLICE("s/earlier"));
    policy_index_no_pod(&b, SLICE("s/later"));
    assert_int_equal(b.addresses.size + b.displaced, 0);
    policy_index_release(&b);
    table_release(&t);
}

static bool may_connect(const struct table *t, uint32_t client)
{
    return table_passes(t, &(struct connection){(10u << 24) + client, (10u << 24) + 1, POLICY_TCP, 80});
}

/* A pod gets another address when its sandbox is replaced, as after a reboot. */
static void policies_follow_a_pods_new_address(void **state UNUSED)
{
    struct table t = {0};
    struct policy_index b;
    policy_index_init(&b, IP_V4, "n1", &fake, &t);
    tell_policy(&b, "q",
                "{\"podSelector\":{},\"ingress\":[{\"from\":[{\"podSelector\":{\"matchLabels\":{\"a\":\"1\"}}}]}]}");
    tell_pod(&b, "server", "", "10.0.0.9");
    tell_pod(&b, "client", "\"a\":\"1\"", "10.0.0.2");

    tell_pod(&b, "server", "", "10.0.0.1");
    assert_true(has(&t, mem_strdup(ISOLATED)));
    assert_true(may_connect(&t, 2));

    tell_pod(&b, "client", "\"a\":\"1\"", "10.0.0.3");
    assert_true(may_connect(&t, 3));
    assert_false(may_connect(&t, 2));
    policy_index_release(&b);
    table_release(&t);
}

static void long_selectors_hold(void **state)
{
    struct table t = {0};
    struct policy_index b;
    struct buf spec = {0};
    (void)state;
    buf_append_str(&spec, "{\"podSelector\":{},\"ingress\":[{\"from\":[{\"podSelector\":{\"matchExpressions\":[");
    for (int i = 0; i < 100; i++)
        buf_printf(&spec, "{\"key\":\"k%d\",\"operator\":\"DoesNotExist\"},", i);
    buf_append_str(&spec, "{\"key\":\"a\",\"operator\":\"In\",\"values\":[\"0\"");
    for (int i = 1; i < 2000; i++)
        buf_printf(&spec, ",\"%d\"", i);
    buf_append_str(&spec, "]}]}}]}]}");
    policy_index_init(&b, IP_V4, "n1", &fake, &t);
    tell_policy(&b, "q", spec.data);
    tell_pod(&b, "server", "", "10.0.0.1");
    tell_pod(&b, "listed", "\"a\":\"1500\"", "10.0.0.2");
    tell_pod(&b, "unlisted", "\"a\":\"2000\"", "10.0.0.3");
    tell_pod(&b, "excluded", "\"a\":\"1\",\"k99\":\"\"", "10.0.0.4");
    assert_true(may_connect(&t, 2));
    assert_false(may_connect(&t, 3));
    assert_false(may_connect(&t, 4));
    buf_release(&spec);
    policy_index_release(&b);
    table_release(&t);
}

static void unreadable_policies_isolate(void **state)
{
#define UNREADABLE "{\"matchExpressions\":[{\"key\":\"a\",\"operator\":\"Near\"}]}"
    static const char *const specs[] = {
        "{\"podSelector\":" UNREADABLE ",\"ingress\":[{}]}",
        "{\"podSelector\":{},\"ingress\":[{\"from\":[{\"podSelector\":" UNREADABLE "}]}]}",
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(specs); i++) {
        struct table t = {0};
        struct policy_index b;
        policy_index_init(&b, IP_V4, "n1", &fake, &t);
        tell_pod(&b, "server", "", "10.0.0.1");
        tell_pod(&b, "client", "", "10.0.0.2");
        assert_true(may_connect(&t, 2));
        assert_int_equal(try_policy(&b, "q", specs[i]), ERR_INVALID);
        assert_false(may_connect(&t, 2));
        policy_index_release(&b);
        table_release(&t);
    }
}

static void read_one(const char *spec, enum ip_family family, struct policy *ret)
{
    struct json_doc *d = json_doc_new();
    struct json *v;
    char *text = mem_printf("{\"spec\":%s}", spec);
    assert_ok(json_parse(d, slice_str(text), &v, NULL));
    assert_ok(policy_read(v, family, ret, NULL));
    mem_free(text);
    json_doc_free(d);
}

static void defaults(void **state)
{
    (void)state;
    static const struct {
        const char *spec;
        bool ingress, egress;
    } rows[] = {
        {"{\"podSelector\":{}}", true, false},
        {"{\"podSelector\":{},\"egress\":[{}]}", true, true},
        {"{\"podSelector\":{},\"egress\":[]}", true, false},
        {"{\"podSelector\":{},\"policyTypes\":[\"Egress\"]}", false, true},
        {"{\"podSelector\":{},\"policyTypes\":[\"Ingress\"],\"egress\":[{}]}", true, false},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct policy p;
        read_one(rows[i].spec, IP_V4, &p);
        assert_int_equal(p.directions[POLICY_INGRESS].applies, rows[i].ingress);
        assert_int_equal(p.directions[POLICY_EGRESS].applies, rows[i].egress);
        policy_release(&p);
    }
}

/* What is left between them, as one family sees it. */
static void exceptions(void **state)
{
    static const struct {
        enum ip_family family;
        const char *blocks, *left;
    } rows[] = {
        {IP_V4, "{'cidr':'192.168.7.9/16','except':['192.168.3.0/24','192.168.0.0/24','192.168.3.128/25']}",
         "192.168.1.0-192.168.2.255 192.168.4.0-192.168.255.255 "},
        {IP_V6, "{'cidr':'192.168.0.0/16'}", ""},
        {IP_V4, "{'cidr':'fd00::/8'}", ""},
        {IP_V6, "{'cidr':'fd00::/64','except':['fd00::/65','fd00::ffff:0:0:0/120']}",
         "fd00::8000:0:0:0-fd00::fffe:ffff:ffff:ffff fd00::ffff:0:0:100-fd00::ffff:ffff:ffff:ffff "},
        {IP_V6, "{'cidr':'::/0','except':['8000::/1']}", "::-7fff:ffff:ffff:ffff:ffff:ffff:ffff:ffff "},
        {IP_V4, "{'cidr':'10.0.0.0/8','except':['10.0.0.0/8']}", ""},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct policy p;
        struct buf seen = {0};
        char *spec = mem_printf("{'podSelector':{},'ingress':[{'from':[{'ipBlock':%s}]}]}", rows[i].blocks);
        for (char *c = spec; *c != '\0'; c++)
            *c = *c == '\'' ? '"' : *c;
        read_one(spec, rows[i].family, &p);
        const struct policy_rule *r = p.directions[POLICY_INGRESS].rules;
        assert_false(r->everybody);
        buf_append(&seen, "", 0);
        for (size_t k = 0; k < r->address_count; k++) {
            char first[IP_TEXT_MAX], last[IP_TEXT_MAX];
            ip_print(&r->addresses[k].first, first);
            ip_print(&r->addresses[k].last, last);
            buf_printf(&seen, "%s-%s ", first, last);
        }
        assert_string_equal(seen.data, rows[i].left);
        buf_release(&seen);
        policy_release(&p);
        mem_free(spec);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(as_the_words_say),
        cmocka_unit_test(pods_are_elements),
        cmocka_unit_test(one_address_twice),
        cmocka_unit_test(a_claim_outranks_every_status),
        cmocka_unit_test(policies_follow_a_pods_new_address),
        cmocka_unit_test(defaults),
        cmocka_unit_test(exceptions),
        cmocka_unit_test(long_selectors_hold),
        cmocka_unit_test(unreadable_policies_isolate),
    };
    return RUN_TESTS(tests);
}
