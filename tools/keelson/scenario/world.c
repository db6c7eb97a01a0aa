/* Keeps the store's values as objects, and gives them to CEL. */
#include "common/base.h"
#include "tools/keelson/scenario/world.h"

#include "common/cel/cel.h"
#include "tools/keelson/manifests/documents.h"

#define COST_MAX (100 * CEL_COST_MAX) /* a rule often joins two lists */

struct world_object {
    struct json_doc *doc;
    struct json *json;
};

static void world_object_free(struct world_object *o)
{
    json_doc_free(o->doc);
    mem_free(o);
}

static bool is_in_scope(const struct scenario *s, struct slice namespace)
{
    if (namespace.size == 0)
        return true;
    return s->namespace != NULL ? slice_is(namespace, s->namespace) : !slice_has_prefix(namespace, SLICE("kube-"));
}

static const char *built_in_prefix(const char *plural)
{
    static const char *const irregular[][2] = {{"nodes", "minions"},
                                               {"ingresses", "ingress"},
                                               {"services", "services/specs"},
                                               {"endpoints", "services/endpoints"},
                                               {"replicationcontrollers", "controllers"}};
    for (size_t i = 0; i < ARRAY_LEN(irregular); i++)
        if (strcmp(plural, irregular[i][0]) == 0)
            return irregular[i][1];
    return plural;
}

/* A value that cannot be read names no kind, so its key must tell whether it matters. */
static int refuse_unreadable(const struct world *w, struct slice key, struct err *reterr)
{
    for (size_t i = 0; i < w->scenario->resource_count; i++) {
        const char *plural = w->scenario->resources[i].plural;
        SCOPED_TEXT char *built_in = mem_printf("/registry/%s/", built_in_prefix(plural));
        SCOPED_TEXT char *custom = mem_printf("/registry/%.*s/%s/", SLICE_ARGS(w->resources[i].group), plural);
        if (slice_has_prefix(key, slice_str(built_in)) || slice_has_prefix(key, slice_str(custom)))
            return err_set(reterr, ERR_FORMAT, "line %u: the store has %s encrypted: remove them from objects",
                           w->scenario->resources[i].line, plural);
    }
    return 0;
}

static void take_old(struct world_object *old, struct world_write *ret)
{
    if (old == NULL)
        return;

    ret->old_object = old->json;
    ret->old_doc = old->doc;
    mem_free(old);
}

static void apply_deletion(struct world *w, struct slice key, struct world_write *ret)
{
    for (size_t i = 0; i < w->scenario->resource_count; i++) {
        struct world_object *old = map_remove(&w->resources[i].objects, key);
        if (old != NULL)
            *ret = (struct world_write){.verb = "delete", .resource = w->scenario->resources[i].plural};
        take_old(old, ret);
    }
}

int world_apply(struct world *w, const struct kv_event *event, struct world_write *ret, struct err *reterr)
{
    *ret = (struct world_write){};
    if (event->is_delete) {
        apply_deletion(w, event->kv.key, ret);
        return 0;
    }

    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *object;
    if (json_parse(d, event->kv.value, &object, NULL) != 0)
        return refuse_unreadable(w, event->kv.key, reterr);
    if (!is_in_scope(w->scenario, json_string_at(object, "metadata.namespace")))
        return 0;

    for (size_t i = 0; i < w->scenario->resource_count; i++) {
        struct world_resource *r = &w->resources[i];
        if (!slice_equal(json_string_at(object, "kind"), r->kind) || !slice_equal(documents_group(object), r->group))
            continue;

        char room[DECIMAL_TEXT_SIZE];
        json_set_string(d, json_ensure_object(d, object, "metadata"), "resourceVersion",
                        decimal_text(event->kv.mod_revision, room));
        struct world_object *old =
            map_put(&r->objects, event->kv.key, mem_dup(&(struct world_object){d, object}, sizeof *old));
        d = NULL;

        *ret = (struct world_write){
            .verb = old == NULL ? "create" : "update", .resource = w->scenario->resources[i].plural, .object = object};
        take_old(old, ret);
        break;
    }
    return 0;
}

void world_write_release(struct world_write *write) { json_doc_free(write->old_doc); }

void world_write_describe(const struct world_write *write, struct buf *out)
{
    const struct json *object = write->object != NULL ? write->object : write->old_object;
    const struct slice namespace = json_string_at(object, "metadata.namespace");
    buf_printf(out, "%s %s %.*s%s%.*s", write->verb, write->resource, SLICE_ARGS(namespace),
               namespace.size > 0 ? "/" : "", SLICE_ARGS(json_string_at(object, "metadata.name")));
}

static struct cel_value objects_value(struct cel_run *run, const struct map *objects)
{
    struct cel_value *items = arena_alloc(run->arena, (objects->size + 1) * sizeof *items);
    size_t count = 0;
    const struct map_entry *e;
    for (size_t at = 0; (e = map_next(objects, &at)) != NULL;)
        items[count++] = cel_from_json(run, ((const struct world_object *)e->value)->json, cel_type_plain(CEL_DYN));
    return cel_list_of(run, items, count);
}

static struct cel_value write_value(struct cel_run *run, const struct world_write *write)
{
    const struct cel_entry entries[] = {
        {cel_string(SLICE("verb")), cel_string(slice_str(write->verb))},
        {cel_string(SLICE("resource")), cel_string(slice_str(write->resource))},
        {cel_string(SLICE("author")), cel_string(write->author)},
        {cel_string(SLICE("object")), cel_from_json(run, write->object, cel_type_plain(CEL_DYN))},
        {cel_string(SLICE("oldObject")), cel_from_json(run, write->old_object, cel_type_plain(CEL_DYN))},
    };
    return cel_map_of(run, arena_dup(run->arena, entries, sizeof entries), ARRAY_LEN(entries));
}

bool world_satisfies(const struct world *w, const struct cel_program *rule, const struct world_write *write,
                     struct err *ret_why)
{
    SCOPED(arena_clear) struct arena arena = {};
    SCOPED(cel_run_end) struct cel_run run = {};
    struct cel_value variables[SCENARIO_RESOURCES_MAX + 1];
    cel_run_begin(&run, &arena, COST_MAX);

    for (size_t i = 0; i < w->scenario->resource_count; i++)
        variables[i] = objects_value(&run, &w->resources[i].objects);
    if (write != NULL)
        variables[w->scenario->resource_count] = write_value(&run, write);

    const struct cel_value result = cel_eval(&run, rule, variables);
    if (result.kind == CEL_ERROR)
        (void)err_set(ret_why, ERR_INVALID, "cannot be evaluated (%.*s)", SLICE_ARGS(result.text));
    else if (result.kind != CEL_BOOL)
        (void)err_set(ret_why, ERR_INVALID, "is neither true nor false");
    else if (!result.boolean)
        (void)err_set(ret_why, ERR_INVALID, "is false");
    return result.kind == CEL_BOOL && result.boolean;
}

struct json *world_snapshot(const struct world *w, struct json_doc *d)
{
    struct json *state = json_new_object(d);
    for (size_t i = 0; i < w->scenario->resource_count; i++) {
        struct json *list = json_new_array(d);
        const struct map_entry *e;
        for (size_t at = 0; (e = map_next(&w->resources[i].objects, &at)) != NULL;)
            json_append(list, json_copy(d, ((const struct world_object *)e->value)->json));
        json_set(d, state, w->scenario->resources[i].plural, list);
    }
    return state;
}

void world_release(struct world *w)
{
    for (size_t i = 0; i < ARRAY_LEN(w->resources); i++)
        MAP_RELEASE_WITH(&w->resources[i].objects, world_object_free);
}
