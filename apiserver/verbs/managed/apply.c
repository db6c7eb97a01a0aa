#include "common/base.h"

#include "apiserver/verbs/managed/apply.h"
#include "apiserver/fields/convert.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/schema.h"
#include "apiserver/kinds/kinds.h"

#include <stdlib.h>

#define LAST_APPLIED "kubectl.kubernetes.io/last-applied-configuration"
#define ANNOTATIONS_BYTES_MAX (256 * 1024) /* validation refuses more */

/* One apply under way. */
struct applying {
    const struct apply_options *o;
    struct json_doc *d;
    const struct type *type;
    struct managed managed;
    size_t own; /* the applier's entry */
    const struct json *live, *config;
};

static int check_config(struct applying *x, struct failure *f)
{
    struct buf lines = {0}, text = {0};
    const struct kind *k = x->o->writer.kind;
    typed_complaints(k->type, x->config, &lines);
    if (lines.size == 0 && k != x->o->writer.stored) {
        struct json *own = json_copy(x->d, x->config);
        convert_to_stored(k, x->d, own);
        x->config = own;
    }
    if (lines.size == 0)
        return 0;
    struct slice rest = buf_slice(&lines);
    bool many = memchr(lines.data, '\n', lines.size) != NULL;
    if (many)
        buf_append_str(&text, "errors:");
    while (rest.data != NULL) {
        struct slice line = slice_cut(&rest, '\n');
        buf_printf(&text, "%s%.*s", many ? "\n  " : "", SLICE_ARGS(line));
    }
    int code =
        failure_set(f, ERR_UNEXPLAINED, "failed to create typed patch object (%.*s/%.*s; %s/%s, Kind=%s): %s",
                    SLICE_ARGS(json_string_at(x->config, "metadata.namespace")), SLICE_ARGS(x->o->name), k->group, k->version, k->name, text.data);
    buf_release(&lines);
    buf_release(&text);
    return code;
}

/* Who wrote an object that nobody tracked is not known. */
static void track_untracked(struct applying *x)
{
    struct typed_changes c;
    struct json *empty = NULL;
    int code = schema_decode(x->d, x->type, json_new_object(x->d), NULL, &empty, NULL);
    ASSERT(code == 0); /* an empty object has no wrong types */
    managed_changes(&x->managed, &x->o->writer, empty, x->live, &c);
    const struct field_set *all =
        managed_countable(&x->managed, &x->o->writer, field_set_union(&x->managed.arena, c.modified, c.added));
    size_t at = managed_entry_named(&x->managed, &x->o->writer, "before-first-apply");
    x->managed.list[at].fields = all;
}

/* ---- pruning ---- */

/* An object on its way through the versions of its managers. */
struct versioned {
    const struct kind *version;
    const struct json *object;
};

/* Every conversion leads through the applier's version, as in Kubernetes. */
static int move_to(struct applying *x, struct versioned *v, const struct kind *version, struct err *reterr)
{
    const struct managed_writer *w = &x->o->writer;
    while (v->version != version) {
        const struct kind *next = v->version == w->stored ? version : w->stored;
        struct json *converted = NULL;
        int code = versions_convert(w->versions, x->d, v->object, v->version, next, &converted, reterr);
        if (code != 0)
            return code;
        *v = (struct versioned){next, converted};
    }
    return 0;
}

static const struct field_set *named_fields(struct applying *x, struct versioned v)
{
    struct arena *a = &x->managed.arena;
    return typed_named(a, v.version->type, typed_fields(a, v.version->type, v.object));
}

static const struct field_set *owned_in(struct applying *x, const struct kind *version)
{
    struct arena *a = &x->managed.arena;
    const struct field_set **sets = mem_alloc(x->managed.count * sizeof(struct field_set *));
    char text[API_VERSION_MAX];
    const struct slice name = slice_str(kinds_api_version(version, text));
    size_t count = 0;
    for (size_t i = 0; i < x->managed.count; i++)
        if (version->versions == NULL || slice_equal(x->managed.list[i].api_version, name))
            sets[count++] = managed_fields(&x->managed, &x->managed.list[i]);
    const struct field_set *owned = field_set_union_all(a, sets, count);
    mem_free(sets);
    return owned == NULL ? NULL : typed_named(a, version->type, owned);
}

/* Gives `pruned` back what the managers of one version own of `whole`. */
static int restore_owned(struct applying *x, const struct kind *version, struct versioned *whole,
                         struct versioned *pruned, struct err *reterr)
{
    struct arena *a = &x->managed.arena;
    const struct field_set *owned = owned_in(x, version);
    if (owned == NULL)
        return 0;
    int code = move_to(x, whole, version, reterr);
    if (code == 0)
        code = move_to(x, pruned, version, reterr);
    if (code != 0)
        return code;
    const struct field_set *kept = field_set_union(a, named_fields(x, *pruned), owned);
    pruned->object =
        typed_without(x->d, version->type, whole->object, field_set_difference(a, named_fields(x, *whole), kept));
    return 0;
}

/* What the applier had before, has no more and no other manager has goes away. An item or field stays while anything
 * below it has an owner, and what never had one is not the applier's to take. Each set counts in its own version. */
static int prune(struct applying *x, struct versioned *merged, const struct managed_entry *previous, struct err *reterr)
{
    struct arena *a = &x->managed.arena;
    const struct kind *first = managed_version(&x->o->writer, previous);
    int code = move_to(x, merged, first, reterr);
    if (code != 0)
        return code;
    const struct field_set *last = typed_named(a, first->type, previous->fields);
    struct versioned whole = *merged, pruned = {first, typed_without(x->d, first->type, merged->object, last)};
    code = restore_owned(x, first, &whole, &pruned, reterr);
    for (const struct kind *const *v = first->versions; code == 0 && v != NULL && *v != NULL; v++)
        code = *v == first ? 0 : restore_owned(x, *v, &whole, &pruned, reterr);
    if (code == 0)
        code = move_to(x, &pruned, first, reterr);
    if (code != 0)
        return code;
    const struct field_set *gone = field_set_difference(a, named_fields(x, *merged), named_fields(x, pruned));
    merged->object = typed_without(x->d, first->type, merged->object, field_set_intersection(a, gone, last));
    return move_to(x, merged, x->o->writer.stored, reterr);
}

/* ---- conflicts ---- */

struct conflict {
    const struct managed_entry *entry;
    const struct field_set *fields;
};

struct telling {
    struct failure *f;
    struct buf who, text;
    bool alone;
};

/* `"kubectl-edit" with subresource "scale" using apps/v1` */
static void who_text(const struct managed_entry *e, struct buf *out)
{
    buf_reset(out);
    json_print_string(e->manager, out);
    if (e->subresource.size > 0) {
        buf_append_str(out, " with subresource ");
        json_print_string(e->subresource, out);
    }
    if (!e->apply)
        buf_printf(out, " using %.*s", SLICE_ARGS(e->api_version));
}

static void tell_one(void *arg, struct slice path)
{
    struct telling *t = arg;
    struct buf message = {0};
    buf_printf(&message, "conflict with %s", t->who.data);
    failure_cause(t->f, "FieldManagerConflict", buf_slice(&message), path);
    buf_printf(&t->text, t->alone ? "%.*s" : "\n- %.*s", SLICE_ARGS(path));
    buf_release(&message);
}

static void count_one(void *arg, struct slice path)
{
    (void)path;
    ++*(size_t *)arg;
}

static int by_who(const void *a, const void *b)
{
    const struct managed_entry *x = ((const struct conflict *)a)->entry, *y = ((const struct conflict *)b)->entry;
    int order = slice_compare(x->manager, y->manager);
    if (order == 0)
        order = y->apply - x->apply;
    if (order == 0 && !x->apply)
        order = slice_compare(x->api_version, y->api_version);
    return order != 0 ? order : slice_compare(y->subresource, x->subresource);
}

static int refuse(struct conflict *conflicts, size_t n, struct failure *f)
{
    struct telling t = {.f = f};
    size_t count = 0;
    qsort(conflicts, n, sizeof *conflicts, by_who);
    for (size_t i = 0; i < n; i++)
        field_set_each(conflicts[i].fields, count_one, &count);
    t.alone = count == 1;
    buf_printf(&t.text, "Apply failed with %zu conflict%s: ", count, t.alone ? "" : "s");
    for (size_t i = 0; i < n; i++) {
        who_text(conflicts[i].entry, &t.who);
        buf_printf(&t.text, "%s%s %s:%s", i > 0 ? "\n" : "", t.alone ? "conflict with" : "conflicts with", t.who.data,
                   t.alone ? " " : "");
        field_set_each(conflicts[i].fields, tell_one, &t);
    }
    failure_set_text(f, ERR_CONFLICT, buf_slice(&t.text));
    buf_release(&t.who);
    buf_release(&t.text);
    return ERR_CONFLICT;
}

/* What kubectl applied on the client's side is kubectl's: fields that still have the values of its annotation. */
static const struct field_set *own_by_annotation(struct applying *x)
{
    struct arena *a = &x->managed.arena;
    struct slice text = json_string(json_get(json_at(x->live, "metadata.annotations"), LAST_APPLIED));
    struct json *last = NULL;
    struct typed_changes c;
    if (!slice_is(slice_str(x->o->writer.manager), "kubectl") || text.size == 0 ||
        json_parse(x->d, text, &last, NULL) != 0 || json_type(last) != JSON_OBJECT)
        return NULL;
    typed_compare(a, x->type, NULL, last, x->live, &c);
    const struct field_set *s = typed_fields(a, x->type, last);
    s = field_set_difference(a, s, c.modified);
    s = field_set_difference(a, s, c.added);
    return field_set_difference(a, s, c.removed);
}

/* The others lose what changes or goes; without force that is refused, unless it is the same client's. */
static int take_over(struct applying *x, const struct json *object, struct failure *f)
{
    struct arena *a = &x->managed.arena;
    struct managed_losses losses;
    struct err why;
    if (managed_losses(&x->managed, &x->o->writer, x->live, object, &losses, &why) != 0)
        return failure_set(f, ERR_UNEXPLAINED, "failed to convert the object for its managers: %s", why.message);
    const struct field_set *allowed = x->o->force ? NULL : own_by_annotation(x);
    struct conflict *conflicts = mem_alloc((x->managed.count + 1) * sizeof *conflicts);
    size_t n = 0;
    for (size_t i = 0; i < x->managed.count; i++) {
        struct managed_entry *e = &x->managed.list[i];
        if (i == x->own)
            continue;
        const struct field_set *both = managed_owned(&x->managed, e, losses.of_entry[i].changed);
        const struct field_set *real = field_set_difference(a, both, allowed);
        if (real != NULL && !x->o->force)
            conflicts[n++] = (struct conflict){e, managed_told(&x->managed, e, real)};
    }
    int code = n == 0 ? 0 : refuse(conflicts, n, f);
    mem_free(conflicts);
    for (size_t i = 0; i < x->managed.count && code == 0; i++) {
        struct managed_entry *e = &x->managed.list[i];
        if (i == x->own)
            continue;
        managed_subtract(&x->managed, e, losses.of_entry[i].changed);
        managed_subtract(&x->managed, e, losses.of_entry[i].removed);
    }
    return code;
}

static size_t bytes_of(const struct json *annotations)
{
    size_t bytes = 0;
    for (struct json_iterator i = json_iterate(annotations); json_next(&i);)
        bytes += i.key.size + json_string(i.value).size;
    return bytes;
}

/* The annotation of client-side apply, where it is used, stays in step with what kubectl applies on this side. */
static void follow_annotation(struct applying *x, struct json *object)
{
    struct json *annotations = json_at(object, "metadata.annotations");
    struct buf text = {0};
    if (!slice_is(slice_str(x->o->writer.manager), "kubectl") ||
        json_string(json_get(annotations, LAST_APPLIED)).size == 0)
        return;
    struct json *config = json_copy(x->d, x->config);
    (void)json_remove(json_at(config, "metadata.annotations"), LAST_APPLIED); /* absent is as good */
    field_value_print(config, &text);
    buf_append_char(&text, '\n');
    json_set_string(x->d, annotations, LAST_APPLIED, buf_slice(&text));
    if (bytes_of(annotations) > ANNOTATIONS_BYTES_MAX) /* that limit is why large objects move to this side */
        (void)json_remove(annotations, LAST_APPLIED);
    buf_release(&text);
}

/* `live` has no resourceVersion, but the configuration may name it. */
static bool changes_nothing(struct applying *x, struct json *object)
{
    struct json *metadata = json_get(object, "metadata"), *version = json_get(metadata, "resourceVersion");
    if (version == NULL || json_at(x->live, "metadata.resourceVersion") != NULL)
        return json_equal(object, x->live);
    struct json *bare = object_shallow_copy(x->d, object);
    (void)json_remove(json_get(bare, "metadata"), "resourceVersion"); /* it is there */
    return json_equal(bare, x->live);
}

/* Labels and the like that the applier has emptied are null in `merged`, and absent once it is decoded. Kubernetes
 * compares before it decodes, so the manager of the map itself keeps it. */
static const struct json *with_emptied_metadata(struct applying *x, const struct json *decoded, const struct json *merged)
{
    struct json *copy = NULL;
    for (struct json_iterator i = json_iterate(json_get(merged, "metadata")); json_next(&i);) {
        if (json_type(i.value) != JSON_NULL || json_size(json_get_slice(json_get(x->live, "metadata"), i.key)) == 0)
            continue;
        copy = copy != NULL ? copy : json_share(x->d, decoded);
        json_set_slice(x->d, json_ensure_object(x->d, copy, "metadata"), i.key, json_new_null(x->d));
    }
    return copy != NULL ? copy : decoded;
}

/* Pruning converts the object to the version of each manager, and a conversion may lose fields. */
static bool needs_conversion(const struct applying *x, const struct managed_entry *previous)
{
    const struct managed_writer *w = &x->o->writer;
    bool differs = managed_version(w, previous) != w->stored;
    for (size_t i = 0; i < x->managed.count; i++)
        differs |= managed_version(w, &x->managed.list[i]) != w->stored;
    return differs;
}

/* Gives the applier the fields of its configuration, and prunes those that it has given up. */
static int replace_own_fields(struct applying *x, struct managed_entry *previous, struct versioned *merged, struct err *reterr)
{
    struct managed *m = &x->managed;
    struct managed_entry *own = &m->list[x->own];
    const struct field_set *all = typed_fields(&m->arena, x->type, x->config);
    const struct field_set *counted = managed_countable(m, &x->o->writer, all);

    /* Most applies name the same fields as the last one. The entry then stays as it is written. */
    if (slice_equal(own->api_version, previous->api_version) && field_set_is_written(managed_told(m, own, counted), own->unread))
        return 0;

    /* Also what is not tracked, such as the name: what holds it must not go with what the applier gave up beside it. */
    own->unread = NULL;
    own->fields = all;
    const struct field_set *before = managed_fields(m, previous);
    const bool prunes = before != NULL && (field_set_difference(&m->arena, before, all) != NULL || needs_conversion(x, previous));
    const int code = prunes ? prune(x, merged, previous, reterr) : 0;
    own->fields = counted;
    return code;
}

static int merge(struct applying *x, struct managed_entry *previous, struct json **ret, struct failure *f)
{
    const struct managed_writer *w = &x->o->writer;
    struct managed_entry *own = &x->managed.list[x->own];
    struct err why;
    struct json *live = object_shallow_copy(x->d, x->live), *object = NULL;
    (void)json_remove(json_get(live, "metadata"), "managedFields"); /* absent is as good */
    x->live = live;
    struct versioned merged = {w->stored, typed_merge(x->d, x->type, live, x->config)};
    if (replace_own_fields(x, previous, &merged, &why) != 0)
        return failure_set(f, ERR_UNEXPLAINED, "failed to prune fields: %s", why.message);
    if (schema_decode_next(x->d, x->type, live, merged.object, NULL, &object, &why) != 0)
        return failure_set(f, ERR_BAD_REQUEST, "%s", why.message);
    int code = take_over(x, with_emptied_metadata(x, object, merged.object), f);
    if (code != 0)
        return code;
    if (changes_nothing(x, object))
        own->time = previous->time;
    else if (x->type->rules != NULL) /* an unchanged one must not gain the defaults of the applier's version */
        schema_default(x->d, x->type, object);
    follow_annotation(x, object);
    struct json *list = managed_json(&x->managed, x->d);
    if (list != NULL)
        json_set(x->d, json_ensure_object(x->d, object, "metadata"), "managedFields", list);
    *ret = object;
    return 0;
}

static int apply(struct applying *x, struct json **ret, struct failure *f)
{
    const struct managed_writer *w = &x->o->writer;
    struct json *empty = NULL;
    struct err why;
    int code = check_config(x, f);
    if (code != 0)
        return code;
    if (managed_read_stored(&x->managed, json_at(x->live, "metadata.managedFields"), &why) != 0)
        return failure_set(f, ERR_UNEXPLAINED, "failed to decode managed fields: %s", why.message);
    if (x->live == NULL) {
        code = schema_decode(x->d, x->type, json_new_object(x->d), NULL, &empty, &why);
        ASSERT(code == 0); /* an empty object has no wrong types */
        x->live = empty;
    } else if (x->managed.count == 0) {
        track_untracked(x);
    }
    managed_fit(&x->managed, w);
    const struct managed_entry *found = managed_applier(&x->managed, w);
    struct managed_entry previous = found != NULL ? *found : (struct managed_entry){.apply = true};
    x->own = managed_entry_of(&x->managed, w, true);
    return merge(x, &previous, ret, f);
}

int apply_config(const struct apply_options *o, struct json_doc *d, const struct json *live, const struct json *config,
                 struct json **ret, struct failure *f)
{
    /* With a conversion webhook this runs many times, and only the last run's trees are needed. */
    struct json_doc *scratch = o->writer.kind->webhook != NULL ? json_doc_new() : NULL;
    struct applying x = {
        .o = o, .d = scratch != NULL ? scratch : d, .type = managed_type(&o->writer), .live = live, .config = config};
    struct json *object = NULL;
    int code = apply(&x, &object, f);
    if (code == 0)
        *ret = scratch != NULL ? json_copy(d, object) : object;
    managed_release(&x.managed);
    json_doc_free(scratch);
    return code;
}
