/* Decides by the ReferenceGrants whether an object may refer to another namespace. */
#include "common/base.h"

#include "netproxy/ingress/gateway/gateway_parts.h"

#define ENTRIES_MAX 16 /* in `from` and in `to`, as in the Gateway API */

static struct slice key_of(struct gateway_work *w, struct slice from_kind, struct slice from_namespace,
                           struct slice to_kind, struct slice to_namespace, struct slice name)
{
    /* The grant's own namespace comes first, so that its other texts cannot stand for another namespace. */
    return slice_str(arena_printf(&w->model->arena, "%.*s %.*s %.*s %.*s %.*s", SLICE_ARGS(to_namespace),
                                  SLICE_ARGS(from_kind), SLICE_ARGS(from_namespace), SLICE_ARGS(to_kind),
                                  SLICE_ARGS(name)));
}

static bool is_short(const struct json *entry)
{
    return json_string_at(entry, "kind").size + json_string_at(entry, "namespace").size +
               json_string_at(entry, "name").size <=
           320;
}

static void add_grant(struct gateway_work *w, const struct json *grant)
{
    if (MAX(json_size(json_at(grant, "spec.from")), json_size(json_at(grant, "spec.to"))) > ENTRIES_MAX)
        model_problem(w->model, grant, "NotSupported",
                      arena_printf(&w->model->arena, "only the first %d entries of from and to count", ENTRIES_MAX));
    for (struct json_iterator from = json_iterate(json_at(grant, "spec.from"));
         json_next(&from) && from.position <= ENTRIES_MAX;)
        for (struct json_iterator to = json_iterate(json_at(grant, "spec.to"));
             json_next(&to) && to.position <= ENTRIES_MAX;)
            if (slice_is(json_string_at(from.value, "group"), GATEWAY_GROUP) &&
                json_string_at(to.value, "group").size == 0 && is_short(from.value) && is_short(to.value))
                map_put(&w->grants,
                        key_of(w, json_string_at(from.value, "kind"), json_string_at(from.value, "namespace"),
                               json_string_at(to.value, "kind"), json_string_at(grant, "metadata.namespace"),
                               json_string_at(to.value, "name")),
                        w);
}

void grants_read(struct gateway_work *w)
{
    for (size_t i = 0; i < w->in->of[GATEWAY_GRANTS].count; i++)
        add_grant(w, w->in->of[GATEWAY_GRANTS].all[i]);
}

bool grants_allow(struct gateway_work *w, enum gateway_kind kind, const struct json *from, const char *to_kind,
                  const struct json *reference)
{
    const struct slice own = json_string_at(from, "metadata.namespace"), other = gateway_namespace_of(reference, from);
    const struct slice names[] = {SLICE(""), json_string_at(reference, "name")};
    bool is_allowed = slice_equal(own, other);
    for (size_t i = 0; !is_allowed && model_is_host(other) && i < ARRAY_LEN(names); i++)
        is_allowed = map_get(&w->grants, key_of(w, slice_str(gateway_names[kind].kind), own, slice_str(to_kind), other,
                                                names[i])) != NULL;
    return is_allowed;
}
