/* Takes Services, EndpointSlices and NetworkPolicies through netproxy's models: they come, change and go. */
#include "common/base.h"

#include "tests/samples/samples.h"

#include "netproxy/book.h"
#include "netproxy/digest.h"
#include "netproxy/dns_zone.h"
#include "netproxy/policy_book.h"

static struct object *digested(const struct json *tree, void (*digest)(struct slice json, struct buf *out))
{
    struct buf text = {0}, kept = {0};
    struct object *o = NULL;
    json_print(tree, &text);
    digest(buf_slice(&text), &kept);
    ASSERT(object_new(buf_slice(&kept), &o, NULL) == 0);
    buf_release(&text);
    buf_release(&kept);
    return o;
}

/* --- Services --- */

static void rule_changed(UNUSED void *arg, UNUSED const struct rule *before, UNUSED const struct rule *after) {}

static size_t slices_of(const struct object *service, const struct json *all, struct json_doc *d,
                        const struct json **ret)
{
    size_t count = 0;
    for (struct json_iterator i = json_iterate(all); json_next(&i);) {
        if (!slice_equal(json_string(json_get(json_at(i.value, "metadata.labels"), "kubernetes.io/service-name")),
                         service->name))
            continue;
        struct object *slice = digested(i.value, digest_endpoint_slice);
        ret[count++] = object_tree(slice, d);
        object_unref(slice);
    }
    return count;
}

static void feed_service(const struct json *tree, const struct json *all_slices, struct book *book,
                         struct dns_zone *zone)
{
    struct json_doc *d = json_doc_new();
    struct object *o = digested(tree, digest_service);
    const struct json *service = object_tree(o, d),
                      **slices = mem_alloc((json_size(all_slices) + 1) * sizeof(struct json *));
    const size_t count = slices_of(o, all_slices, d, slices);
    for (int round = 0; round < 3; round++) {
        const bool gone = round == 2;
        struct rules rules;
        model_rules(&(struct model_input){&service, !gone, slices, count, "n1", NULL, "z1", IP_V4}, &rules);
        book_put(book, slice_str(o->key), &rules, rule_changed, NULL);
        dns_zone_put(zone, slice_str(o->key), gone ? NULL : service, slices, count);
    }
    mem_free(slices);
    object_unref(o);
    json_doc_free(d);
}

/* --- policies --- */

static void set(UNUSED void *arg, UNUSED const char *name, UNUSED bool with_ports, UNUSED const char *comment) {}
static void remove_named(UNUSED void *arg, UNUSED const char *name) {}
static void element(UNUSED void *arg, UNUSED const char *name, UNUSED const struct ip *address, UNUSED uint16_t port,
                    UNUSED bool there)
{
}
static void chain(UNUSED void *arg, UNUSED enum policy_way way, UNUSED const char *name,
                  UNUSED const struct policy_match *rules, UNUSED size_t count)
{
}
static void ask(UNUSED void *arg, UNUSED enum policy_way way, UNUSED unsigned place, UNUSED const struct ip *address,
                UNUSED const char *before, UNUSED const char *after)
{
}
static void isolate(UNUSED void *arg, UNUSED enum policy_way way, UNUSED const struct ip *address, UNUSED bool isolated)
{
}
static void whole(UNUSED void *arg) {}

static const struct policy_table no_kernel = {set, remove_named, element, chain, remove_named, ask, isolate, whole};

static void put_policy(struct policy_book *b, const struct object *o)
{
    ASSERT(policy_book_policy(b, o, NULL) == 0); /* netproxy can read whatever the API server accepts */
}

static void remove_policy(struct policy_book *b, const struct object *o)
{
    policy_book_no_policy(b, slice_str(o->key));
}

static void feed_policies(const struct json *cluster)
{
    static const struct {
        const char *plural;
        void (*digest)(struct slice json, struct buf *out);
        void (*apply)(struct policy_book *b, const struct object *o);
    } steps[] = {
        {"pods", policy_digest_pod, policy_book_pod},
        {"networkpolicies", policy_digest_policy, put_policy},
        {"namespaces", policy_digest_namespace, policy_book_namespace},
        {"networkpolicies", policy_digest_policy, remove_policy},
    };
    struct policy_book book;
    policy_book_init(&book, IP_V4, "n1", &no_kernel, NULL);
    for (size_t k = 0; k < ARRAY_LEN(steps); k++)
        for (struct json_iterator i = json_iterate(json_get(cluster, steps[k].plural)); json_next(&i);) {
            struct object *o = digested(i.value, steps[k].digest);
            steps[k].apply(&book, o);
            object_unref(o);
        }
    policy_book_release(&book);
}

void sample_feed_netproxy(const struct json *cluster)
{
    struct book book = {0};
    struct dns_zone zone;
    dns_zone_init(&zone, "cluster.local");
    for (struct json_iterator i = json_iterate(json_get(cluster, "services")); json_next(&i);)
        feed_service(i.value, json_get(cluster, "endpointslices"), &book, &zone);
    dns_zone_release(&zone);
    book_release(&book);
    feed_policies(cluster);
}
