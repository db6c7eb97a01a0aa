/* Adds the owners of objects to a page; see archive_query.h. */
#include "common/base.h"
#include "apiserver/explain/archive_query.h"

#include "apiserver/cluster/cluster.h"
#include "apiserver/kinds/extension/extension.h"
#include "apiserver/request/request.h"
#include "common/encoding/json_scan.h"

/* An object whose kind is gone went with its CRD, so that stands for it. */
static const struct kind *owner_kind(struct api_request *r, struct slice api_version, struct slice name)
{
    const size_t slash = slice_find(api_version, '/');
    const struct slice group = slice_of(api_version.data, slash < api_version.size ? slash : 0);

    for (const struct kind *const *k = definitions_kinds(r->api); *k != NULL; k++)
        if (slice_is(group, (*k)->group) && slice_is(name, (*k)->name))
            return *k;
    return &kind_customresourcedefinition;
}

/* The names are copied, because a custom kind may go while the request waits. */
static void add_owner(struct archive_query *q, size_t dependent, const struct kind *k, struct slice uid)
{
    const struct archive_item owner = {
        .change.kv.mod_revision = q->items[dependent].change.kv.mod_revision,
        .key = {.group = arena_slice(&q->memory, slice_str(k->group)),
                .resource = arena_slice(&q->memory, slice_str(k->plural)),
                .namespace = k->namespaced ? q->items[dependent].key.namespace : SLICE("")},
        .owner = uid,
        .dependent = dependent,
    };
    ASSERT(uid.size > 0);

    ARRAY_GROW(q->items, q->count, q->capacity, 16);
    q->items[q->count++] = owner;
}

/* A token Secret goes with its ServiceAccount, but names it only in an annotation. */
static void add_account(struct archive_query *q, size_t dependent, struct slice secret)
{
    static const char *const path = "metadata.annotations";
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *annotations = NULL;
    struct slice text;
    if (json_pick(secret, &path, 1, &text, NULL) == 0 && text.size > 0)
        (void)json_parse(d, text, &annotations, NULL); /* the whole object has been checked */

    const struct slice uid = json_string(json_get(annotations, "kubernetes.io/service-account.uid"));
    if (uid.size > 0 && map_get(&q->asked, uid) != NULL)
        add_owner(q, dependent, owner_kind(q->request, SLICE("v1"), SLICE("ServiceAccount")),
                  arena_slice(&q->memory, uid));
}

void archive_query_add_owners(struct archive_query *q, size_t dependent, struct slice object)
{
    if (q->items[dependent].key.group.size == 0 && slice_is(q->items[dependent].key.resource, "secrets"))
        add_account(q, dependent, object);

    static const char *const path = "metadata.ownerReferences", *const names[] = {"uid", "apiVersion", "kind"};
    struct slice owners, reference, values[ARRAY_LEN(names)];
    if (json_pick(object, &path, 1, &owners, NULL) != 0 || !slice_has_prefix(owners, SLICE("[")))
        return;

    for (size_t at = 0; json_pick_element(owners, &at, &reference);) {
        if (json_pick(reference, names, ARRAY_LEN(names), values, NULL) != 0)
            continue;

        const struct slice uid = json_unquoted(values[0]);
        if (uid.size > 0 && map_get(&q->asked, uid) != NULL)
            add_owner(q, dependent, owner_kind(q->request, json_unquoted(values[1]), json_unquoted(values[2])), uid);
    }
}
