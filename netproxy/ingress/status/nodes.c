/* The addresses and rank of ingress nodes; see nodes.h. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/kube/client/reduce.h"
#include "common/kube/object.h"
#include "common/mem.h"
#include "netproxy/ingress/status/nodes.h"

#include <stdlib.h>

static const struct reduce_field node_fields[] = {
    REDUCE_IDENTITY,
    {.path = "status.conditions"},
    {.path = "status.addresses"},
};
static const struct reduction node_table = {REDUCE_FIELDS(node_fields)};

void nodes_reduce(struct slice json, struct buf *out) { reduce_write(&node_table, json, out); }

bool nodes_same(const struct object *old, const struct object *new)
{
    static const char *const paths[] = {"status.addresses"};
    struct slice a, b;
    return old->ready == new->ready && json_pick(bytes_slice(old->json), paths, 1, &a, NULL) == 0 &&
           json_pick(bytes_slice(new->json), paths, 1, &b, NULL) == 0 && slice_equal(a, b);
}

/* Prefers the node's external address. */
static struct slice address_of(const struct json *node)
{
    struct slice inner = {NULL, 0};
    struct json_iterator i = json_iterate(json_at(node, "status.addresses"));
    while (json_next(&i)) {
        if (slice_is(json_string_at(i.value, "type"), "ExternalIP"))
            return json_string_at(i.value, "address");
        if (slice_is(json_string_at(i.value, "type"), "InternalIP") && inner.size == 0)
            inner = json_string_at(i.value, "address");
    }
    return inner;
}

static int by_name(const void *a, const void *b)
{
    return strcmp((*(struct object *const *)a)->key, (*(struct object *const *)b)->key);
}

/* The list ends with NULL. Free it. */
static struct object **usable_nodes(const struct map *nodes)
{
    struct object **list = mem_alloc((nodes->size + 1) * sizeof *list);
    struct map_entry *e;
    size_t count = 0;
    for (int takes_all = 0; count == 0 && takes_all < 2; takes_all++)
        for (size_t at = 0; (e = map_next(nodes, &at)) != NULL;)
            if (takes_all || ((struct object *)e->value)->ready == OBJECT_READY)
                list[count++] = e->value;
    qsort(list, count, sizeof(struct object *), by_name);
    list[count] = NULL;
    return list;
}

void nodes_addresses(const struct map *nodes, const char *name, struct buf *out, size_t *ret_rank)
{
    struct object **list = usable_nodes(nodes);
    *ret_rank = 0;
    buf_append_char(out, '[');
    for (size_t i = 0, printed = 0; list[i] != NULL; i++) {
        SCOPED_DOC struct json_doc *d = json_doc_new();
        const struct slice address = address_of(object_tree(list[i], d));
        *ret_rank += strcmp(list[i]->key, name) < 0;
        if (address.size > 0)
            buf_printf(out, "%s{\"ip\":\"%.*s\"}", printed++ > 0 ? "," : "", SLICE_ARGS(address));
    }
    buf_append_char(out, ']');
    mem_free(list);
}

void nodes_endpoints(const struct map *nodes, struct buf *out)
{
    struct object **list = usable_nodes(nodes);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *all = json_new_array(d);
    for (size_t i = 0; list[i] != NULL; i++) {
        struct json *one = json_new_object(d), *addresses = json_new_array(d);
        for (struct json_iterator k = json_iterate(json_at(object_tree(list[i], d), "status.addresses"));
             json_next(&k);)
            if (slice_is(json_string_at(k.value, "type"), "InternalIP") && json_get(k.value, "address") != NULL)
                json_append(addresses, json_copy(d, json_get(k.value, "address")));
        json_set_str(d, one, "nodeName", list[i]->key);
        json_set(d, one, "addresses", addresses);
        json_append(all, one);
    }
    json_print(all, out);
    mem_free(list);
}
