#include "common/base.h"

#include "apiserver/verbs/managed/managed.h"
#include "apiserver/fields/convert.h"
#include "apiserver/fields/schema.h"
#include "apiserver/kinds/kinds.h"
#include "common/env/clock.h"
#include "common/map.h"

#include <stdlib.h>

#define UNINDEXED_ENTRIES_MAX 16
#define ANCIENT "ancient-changes"

void managed_release(struct managed *m)
{
    mem_free(m->list);
    arena_clear(&m->arena);
    *m = (struct managed){.list = NULL};
}

static struct managed_entry *append(struct managed *m, const struct managed_entry *e)
{
    if (m->count == m->capacity) {
        m->capacity = m->capacity == 0 ? 8 : m->capacity * 2;
        m->list = mem_realloc(m->list, m->capacity * sizeof *m->list);
    }
    m->list[m->count] = *e;
    return &m->list[m->count++];
}

/* Sets are kept by the names of what is stored, and told by those of the version that their owner speaks. */
static const struct field_set *rename_fields(struct arena *a, struct slice api_version, const struct field_set *s, bool tell)
{
    char version[API_VERSION_MAX];
    for (const struct kind *const *k = kinds_all(); s != NULL && *k != NULL; k++) {
        if ((*k)->renamed == NULL || !slice_is(api_version, kinds_api_version(*k, version)))
            continue;
        for (const struct renamed_field *r = (*k)->renamed; r->own != NULL; r++) {
            const struct field_set *from = field_set_path(a, tell ? r->stored : r->own);
            if (field_set_intersection(a, s, from) != NULL)
                s = field_set_union(a, field_set_difference(a, s, from), field_set_path(a, tell ? r->own : r->stored));
        }
    }
    return s;
}

/* An applier is one whatever version it speaks. */
static bool same_identity(const struct managed_entry *a, const struct managed_entry *b)
{
    return a->apply == b->apply && slice_equal(a->manager, b->manager) && slice_equal(a->subresource, b->subresource) &&
           (a->apply || slice_equal(a->api_version, b->api_version));
}

static size_t find_or_append(struct managed *m, const struct managed_entry *wanted)
{
    for (size_t i = 0; i < m->count; i++)
        if (same_identity(&m->list[i], wanted))
            return i;
    append(m, wanted);
    return m->count - 1;
}

static void identity_text(const struct managed_entry *e, bool with_version, struct buf *out)
{
    buf_reset(out);
    buf_printf(out, "%d %zu %zu ", e->apply, e->manager.size, e->subresource.size);
    buf_append_slice(out, e->manager);
    buf_append_slice(out, e->subresource);
    buf_append_slice(out, with_version ? e->api_version : SLICE(""));
}

/* find_or_append for a long list. `places`: identity → index plus one. */
static size_t index_or_append(struct managed *m, struct map *places, const struct managed_entry *e)
{
    struct buf key = {0};
    identity_text(e, !e->apply, &key);
    size_t place = (size_t)(uintptr_t)map_get(places, buf_slice(&key));
    if (place == 0) {
        append(m, e);
        place = m->count;
        (void)map_put(places, buf_slice(&key), (void *)(uintptr_t)place); /* it was not there */
    }
    buf_release(&key);
    return place - 1;
}

/* `places` NULL: the list is short. */
static int read_entry(struct managed *m, const struct json *v, size_t index, bool lazily, struct map *places,
                      struct err *reterr)
{
    struct slice operation = json_string_at(v, "operation"), type = json_string_at(v, "fieldsType");
    struct managed_entry e = {
        .manager = arena_slice(&m->arena, json_string_at(v, "manager")),
        .api_version = arena_slice(&m->arena, json_string_at(v, "apiVersion")),
        .time = arena_slice(&m->arena, json_string_at(v, "time")),
        .subresource = arena_slice(&m->arena, json_string_at(v, "subresource")),
        .apply = slice_is(operation, "Apply"),
    };
    if (!e.apply && !slice_is(operation, "Update"))
        return err_set(reterr, ERR_BAD_REQUEST, "operation must be `Apply` or `Update`");
    if (e.api_version.size == 0)
        return err_set(reterr, ERR_BAD_REQUEST, "apiVersion must not be empty");
    if (!slice_is(type, "FieldsV1"))
        return err_set(reterr, ERR_BAD_REQUEST,
                       type.size == 0 ? "missing fieldsType in managed fields entry %zu"
                                      : "invalid fieldsType in managed fields entry %zu",
                       index);
    const struct json *fields = json_get(v, "fieldsV1");
    if (lazily && json_size(fields) > 0)
        e.unread = fields;
    int code = fields == NULL || lazily ? 0 : field_set_parse(&m->arena, fields, &e.fields, reterr);
    if (code != 0)
        return code;
    e.fields = rename_fields(&m->arena, e.api_version, e.fields, false);
    size_t at = places == NULL ? find_or_append(m, &e) : index_or_append(m, places, &e); /* of two of one identity the later counts */
    m->list[at] = e;
    return 0;
}

static int read_list(struct managed *m, const struct json *list, bool lazily, struct err *reterr)
{
    struct json_iterator i = json_iterate(list);
    struct map places = {0};
    int code = 0;
    while (code == 0 && json_type(list) == JSON_ARRAY && json_next(&i))
        code = read_entry(m, i.value, i.position - 1, lazily, json_size(list) > UNINDEXED_ENTRIES_MAX ? &places : NULL, reterr);
    map_release(&places);
    if (code != 0)
        managed_release(m);
    return code;
}

int managed_read(struct managed *m, const struct json *list, struct err *reterr)
{
    return read_list(m, list, false, reterr);
}

int managed_read_stored(struct managed *m, const struct json *list, struct err *reterr)
{
    return read_list(m, list, true, reterr);
}

const struct field_set *managed_fields(struct managed *m, struct managed_entry *e)
{
    if (e->unread != NULL && field_set_parse(&m->arena, e->unread, &e->fields, NULL) != 0)
        e->fields = NULL;
    else if (e->unread != NULL)
        e->fields = rename_fields(&m->arena, e->api_version, e->fields, false);
    e->unread = NULL;
    return e->fields;
}

/* An entry that owns nothing of the set is not even read. */
static bool may_own(struct managed *m, const struct managed_entry *e, const struct field_set *s)
{
    return e->unread == NULL || field_set_touches(e->unread, managed_told(m, e, s));
}

const struct field_set *managed_owned(struct managed *m, struct managed_entry *e, const struct field_set *s)
{
    return may_own(m, e, s) ? field_set_intersection(&m->arena, managed_fields(m, e), s) : NULL;
}

void managed_subtract(struct managed *m, struct managed_entry *e, const struct field_set *s)
{
    if (may_own(m, e, s))
        e->fields = field_set_difference(&m->arena, managed_fields(m, e), s);
}

static int64_t seconds_of(struct slice time)
{
    int64_t us;
    return time.size > 0 && time_parse(time, &us) == 0 ? us / 1000000 : 0;
}

static int entry_order(const void *a, const void *b)
{
    const struct managed_entry *x = a, *y = b;
    int64_t p = seconds_of(x->time), q = seconds_of(y->time);
    int order = (x->apply ? 0 : 1) - (y->apply ? 0 : 1);
    if (order == 0)
        order = (p > q) - (p < q);
    if (order == 0)
        order = slice_compare(x->manager, y->manager);
    if (order == 0)
        order = slice_compare(x->api_version, y->api_version);
    return order != 0 ? order : slice_compare(x->subresource, y->subresource);
}

const struct field_set *managed_told(struct managed *m, const struct managed_entry *e, const struct field_set *s)
{
    return rename_fields(&m->arena, e->api_version, s, true);
}

static void drop_empty(struct managed *m)
{
    size_t kept = 0;
    for (size_t i = 0; i < m->count; i++)
        if (m->list[i].fields != NULL || m->list[i].unread != NULL)
            m->list[kept++] = m->list[i];
    m->count = kept;
}

static struct json *entry_json(struct managed *m, struct json_doc *d, const struct managed_entry *e)
{
    struct json *o = json_new_object(d);
    json_set_string(d, o, "manager", e->manager);
    json_set_str(d, o, "operation", e->apply ? "Apply" : "Update");
    json_set_string(d, o, "apiVersion", e->api_version);
    if (e->time.size > 0)
        json_set_string(d, o, "time", e->time);
    json_set_str(d, o, "fieldsType", "FieldsV1");
    json_set(d, o, "fieldsV1", e->unread != NULL ? json_alias(d, e->unread)
                                             : field_set_json(d, managed_told(m, e, e->fields)));
    if (e->subresource.size > 0)
        json_set_string(d, o, "subresource", e->subresource);
    return o;
}

struct json *managed_json(struct managed *m, struct json_doc *d)
{
    drop_empty(m);
    if (m->count == 0)
        return NULL;
    qsort(m->list, m->count, sizeof *m->list, entry_order);
    struct json *list = json_new_array(d);
    for (size_t i = 0; i < m->count; i++)
        json_append(list, entry_json(m, d, &m->list[i]));
    return list;
}

static struct slice now_text(struct managed *m, const struct managed_writer *w)
{
    char text[TIME_TEXT_MAX];
    time_format(w->now_us, 0, text);
    return arena_slice(&m->arena, slice_str(text));
}

static size_t entry_for(struct managed *m, const struct managed_writer *w, const char *manager, const char *subresource,
                        bool apply)
{
    char version[API_VERSION_MAX];
    struct managed_entry wanted = {
        .manager = arena_slice(&m->arena, slice_str(manager)),
        .api_version = arena_slice(&m->arena, slice_str(kinds_api_version(w->kind, version))),
        .subresource = arena_slice(&m->arena, slice_str(subresource)),
        .apply = apply,
    };
    size_t at = find_or_append(m, &wanted);
    m->list[at].api_version = wanted.api_version;
    m->list[at].time = now_text(m, w);
    return at;
}

static const char *manager_of(const struct managed_writer *w)
{
    return w->manager != NULL && *w->manager != '\0' ? w->manager : "unknown";
}

const struct managed_entry *managed_applier(const struct managed *m, const struct managed_writer *w)
{
    const struct managed_entry wanted = {
        .manager = slice_str(manager_of(w)), .subresource = slice_str(w->subresource), .apply = true};
    for (size_t i = 0; i < m->count; i++)
        if (same_identity(&m->list[i], &wanted))
            return &m->list[i];
    return NULL;
}

size_t managed_entry_of(struct managed *m, const struct managed_writer *w, bool apply)
{
    return entry_for(m, w, manager_of(w), w->subresource, apply);
}

size_t managed_entry_named(struct managed *m, const struct managed_writer *w, const char *manager)
{
    return entry_for(m, w, manager, w->subresource, false);
}

const struct kind *managed_version(const struct managed_writer *w, const struct managed_entry *e)
{
    return w->kind->versions == NULL ? w->stored : convert_version_named(w->kind, e->api_version);
}

void managed_fit(struct managed *m, const struct managed_writer *w)
{
    if (w->kind->versions == NULL)
        return;
    for (size_t i = 0; i < m->count; i++) {
        struct managed_entry *e = &m->list[i];
        const struct kind *version = managed_version(w, e);
        const struct field_set *fields = managed_fields(m, e);
        e->fields = version == NULL ? NULL : typed_fit(&m->arena, version->type, fields);
    }
    drop_empty(m);
}

static bool is_one_of(struct slice element, const char *const *names)
{
    while (*names != NULL && !slice_is(element, *names))
        names++;
    return *names != NULL;
}

/* Without what is never tracked: what the server alone writes, and what every object has. What is below it stays. */
static const struct field_set *tracked(struct arena *a, const struct field_set *s, const char *const *never,
                                       const char *const *never_below_metadata)
{
    struct field_nodes n = {0};
    for (size_t i = 0; s != NULL && i < s->count; i++) {
        const struct field_node *f = &s->nodes[i];
        const struct field_set *below = f->children;
        if (never_below_metadata != NULL && slice_is(f->element, "f:metadata"))
            below = tracked(a, below, never_below_metadata, NULL);
        field_nodes_add(&n, f->element, f->member && !is_one_of(f->element, never), below);
    }
    return field_nodes_set(&n, a);
}

/* What the endpoint does not write: its half of an object that has a status of its own. */
static const struct field_set *not_written(struct arena *a, const struct managed_writer *w)
{
    struct field_nodes n = {0};
    bool has_status = kinds_subresource(w->kind, SLICE("status")) != NULL;
    bool writes_status = w->subresource != NULL && strcmp(w->subresource, "status") == 0;
    for (const struct field *f = type_fields(managed_type(w)); has_status && f->name != NULL; f++) {
        bool is_status = strcmp(f->name, "status") == 0;
        bool shared = strcmp(f->name, "metadata") == 0 && w->kind->versions == NULL;
        if ((!shared && is_status != writes_status) || (w->kind->spec_has_no_manager && strcmp(f->name, "spec") == 0))
            field_nodes_add(&n, field_element_name(a, slice_str(f->name)), true, NULL);
    }
    return field_nodes_set(&n, a);
}

/* Without the metadata that a write of the status leaves as it is. */
static const struct field_set *without_kept(struct arena *a, const struct managed_writer *w, const struct field_set *s)
{
    static const struct {
        enum kept_metadata flag;
        const char *element;
    } members[] = {{KEPT_FINALIZERS, "f:finalizers"}, {KEPT_LABELS, "f:labels"}, {KEPT_OWNERS, "f:ownerReferences"}};
    struct field_nodes kept = {0}, root = {0};
    if (w->subresource == NULL || field_set_find(s, SLICE("f:metadata")) == NULL || strcmp(w->subresource, "status") != 0)
        return s;

    for (size_t i = 0; i < ARRAY_LEN(members); i++)
        if (w->stored->status_keeps & members[i].flag)
            field_nodes_add(&kept, slice_str(members[i].element), true, NULL);
    field_nodes_add(&root, SLICE("f:metadata"), false, field_nodes_set(&kept, a));
    return field_set_without(a, s, field_nodes_set(&root, a));
}

const struct field_set *managed_countable(struct managed *m, const struct managed_writer *w, const struct field_set *s)
{
    static const char *const root[] = {"f:apiVersion", "f:kind", "f:metadata", NULL};
    static const char *const metadata[] = {"f:name",
                                           "f:namespace",
                                           "f:creationTimestamp",
                                           "f:deletionTimestamp",
                                           "f:deletionGracePeriodSeconds",
                                           "f:selfLink",
                                           "f:uid",
                                           "f:generation",
                                           "f:managedFields",
                                           "f:resourceVersion",
                                           NULL};
    s = tracked(&m->arena, field_set_without(&m->arena, s, not_written(&m->arena, w)), root, metadata);
    return without_kept(&m->arena, w, s);
}

void managed_changes(struct managed *m, const struct managed_writer *w, const struct json *before,
                     const struct json *after, struct typed_changes *ret)
{
    const struct field_set *others = not_written(&m->arena, w);
    typed_compare(&m->arena, managed_type(w), others, before, after, ret);
}

static struct managed_loss loss_in(struct managed *m, const struct managed_writer *w, const struct json *before,
                                   const struct json *after)
{
    struct typed_changes c;
    managed_changes(m, w, before, after, &c);
    return (struct managed_loss){field_set_union(&m->arena, c.modified, c.added), c.removed};
}

static int loss_in_version(struct managed *m, const struct managed_writer *w, const struct kind *version,
                           const struct json *const objects[2], struct managed_loss *ret, struct err *reterr)
{
    struct json_doc *d = json_doc_new();
    struct json *before = NULL, *after = NULL;
    struct managed_writer there = *w;
    there.kind = there.stored = version;
    int code = versions_convert(w->versions, d, objects[0], w->stored, version, &before, reterr);
    if (code == 0)
        code = versions_convert(w->versions, d, objects[1], w->stored, version, &after, reterr);
    if (code == 0)
        *ret = loss_in(m, &there, before, after);
    json_doc_free(d);
    return code;
}

int managed_losses(struct managed *m, const struct managed_writer *w, const struct json *before,
                   const struct json *after, struct managed_losses *ret, struct err *reterr)
{
    const struct json *const objects[2] = {before, after};
    struct map compared = {0}; /* apiVersion → the loss of an entry that has it */
    int code = 0;
    ret->own = loss_in(m, w, before, after);
    ret->of_entry = arena_alloc(&m->arena, (m->count + 1) * sizeof *ret->of_entry);
    const bool converts = w->kind->versions != NULL &&
                          managed_countable(m, w, field_set_union(&m->arena, ret->own.changed, ret->own.removed)) != NULL;
    for (size_t i = 0; i < m->count; i++) {
        const struct kind *version = converts ? managed_version(w, &m->list[i]) : w->stored;
        ret->of_entry[i] = ret->own;
        if (version == w->stored || versions_wait(w->versions))
            continue;
        const struct managed_loss *known = map_put(&compared, m->list[i].api_version, &ret->of_entry[i]);
        if (known != NULL) {
            ret->of_entry[i] = *known;
            continue;
        }
        int failed = loss_in_version(m, w, version, objects, &ret->of_entry[i], reterr);
        code = failed != 0 ? failed : code;
    }
    map_release(&compared);
    return code;
}

/* For each update that owns something, the index of the next one of its version; 0: none. */
static size_t *link_versions(struct managed *m)
{
    size_t *next = arena_alloc(&m->arena, m->count * sizeof *next);
    struct map later = {0};
    for (size_t i = m->count; i-- > 0;)
        if (!m->list[i].apply && managed_fields(m, &m->list[i]) != NULL)
            next[i] = (size_t)(uintptr_t)map_put(&later, m->list[i].api_version, (void *)(uintptr_t)i);
    map_release(&later);
    return next;
}

/* While there are too many updates, the two oldest of one version become one entry; it keeps the younger's time. */
static void cap_updates(struct managed *m)
{
    size_t updates = 0;
    drop_empty(m);
    for (size_t i = 0; i < m->count; i++)
        updates += m->list[i].apply ? 0 : 1;
    if (updates <= MANAGER_UPDATES_MAX)
        return;
    qsort(m->list, m->count, sizeof *m->list, entry_order);
    const size_t *next = link_versions(m);
    const struct field_set **sets = arena_alloc(&m->arena, m->count * sizeof(struct field_set *));
    for (size_t i = 0; i < m->count; i++) {
        struct managed_entry *e = &m->list[i];
        size_t count = 1;
        sets[0] = e->fields;
        for (size_t k = next[i]; e->fields != NULL && k != 0; k = next[k]) {
            /* Of two entries with that name, the next read would drop one. */
            if (updates <= MANAGER_UPDATES_MAX && !(count > 1 && slice_is(m->list[k].manager, ANCIENT)))
                continue;
            e->manager = SLICE(ANCIENT);
            e->subresource = (struct slice){NULL, 0};
            e->time = m->list[k].time;
            sets[count++] = m->list[k].fields;
            m->list[k].fields = NULL;
            updates--;
        }
        e->fields = field_set_union_all(&m->arena, sets, count);
    }
    drop_empty(m);
}

static bool is_reset(const struct json *list)
{
    return json_type(list) == JSON_ARRAY &&
           (json_size(list) == 0 || (json_size(list) == 1 && json_size(json_element(list, 0)) == 0));
}

/* The list to begin with: the request's, or the stored one. A damaged one counts as none. */
static void begin(struct managed *m, const struct managed_writer *w, const struct json *live, const struct json *given)
{
    const struct json *stored = json_at(live, "metadata.managedFields");
    if (w->subresource == NULL && is_reset(given))
        return;
    if (w->subresource == NULL && !json_same(given, stored) && managed_read(m, given, NULL) == 0 && m->count > 0)
        return;
    if (managed_read_stored(m, stored, NULL) != 0)
        ASSERT(m->count == 0);
}

static void take(struct managed *m, const struct managed_writer *w, const struct json *live, const struct json *object)
{
    struct managed_losses losses;
    managed_fit(m, w);
    /* A conversion webhook that is down must not stop writes that need it only for this. */
    (void)managed_losses(m, w, live, object, &losses, NULL);
    for (size_t i = 0; i < m->count; i++) {
        managed_subtract(m, &m->list[i], losses.of_entry[i].changed);
        managed_subtract(m, &m->list[i], losses.of_entry[i].removed);
    }
    const struct field_set *set = managed_countable(m, w, losses.own.changed);
    if (set != NULL) {
        size_t own = managed_entry_of(m, w, false);
        m->list[own].fields = field_set_union(&m->arena, managed_fields(m, &m->list[own]), set);
    }
    cap_updates(m);
}

void managed_record(struct json_doc *d, const struct managed_writer *w, const struct json *live, struct json *object)
{
    struct managed m = {.list = NULL};
    struct json *meta = json_ensure_object(d, object, "metadata"), *empty = NULL;
    begin(&m, w, live, json_get(meta, "managedFields"));
    (void)json_remove(meta, "managedFields"); /* absent is as good */
    if (live == NULL) {
        int code = schema_decode(d, managed_type(w), json_new_object(d), NULL, &empty, NULL);
        ASSERT(code == 0); /* an empty object has no wrong types */
    }
    /* An object that is not tracked stays so until someone applies. */
    if (live == NULL || m.count > 0)
        take(&m, w, live == NULL ? empty : live, object);
    struct json *list = managed_json(&m, d);
    if (list != NULL)
        json_set(d, meta, "managedFields", list);
    managed_release(&m);
}

bool managed_same_but_times(const struct json *a, const struct json *b)
{
    if (json_size(a) != json_size(b))
        return false;
    struct json_iterator i = json_iterate(a), other = json_iterate(b);
    while (json_next(&i) && json_next(&other)) {
        static const char *const fields[] = {"manager", "operation", "apiVersion", "subresource", "fieldsV1"};
        for (size_t k = 0; k < ARRAY_LEN(fields); k++)
            if (!json_equal(json_get(i.value, fields[k]), json_get(other.value, fields[k])))
                return false;
    }
    return true;
}

static bool holds(const struct field_set *s, const struct field_set *path)
{
    const struct field_node *n = path == NULL ? NULL : field_set_find(s, path->nodes[0].element);
    return n != NULL && (path->nodes[0].member ? n->member : holds(n->children, path->nodes[0].children));
}

static const struct field_set *dotted_path(struct arena *a, struct slice rest)
{
    struct field_nodes n = {0};
    if (rest.data == NULL)
        return NULL;
    const struct slice name = slice_cut(&rest, '.');
    field_nodes_add(&n, field_element_name(a, name), rest.data == NULL, dotted_path(a, rest));
    return field_nodes_set(&n, a);
}

/* The field of the replicas in a version of `k`. NULL: that version has no Scale. */
static const struct field_set *replicas_in(struct arena *a, const struct kind *k, struct slice api_version)
{
    if (k->versions == NULL)
        return dotted_path(a, SLICE("spec.replicas"));
    const struct kind *version = convert_version_named(k, api_version);
    return version == NULL || version->scale == NULL ? NULL : dotted_path(a, slice_str(version->scale->replicas));
}

static void read_or_none(struct managed *m, const struct json *list)
{
    if (managed_read(m, list, NULL) != 0) /* a damaged one counts as none */
        ASSERT(m->count == 0);
}

struct json *managed_of_scale(struct json_doc *d, const struct json *list, const struct kind *k)
{
    struct managed m = {.list = NULL};
    read_or_none(&m, list);
    const struct field_set *replicas = replicas_in(&m.arena, &kind_scale, SLICE(""));
    for (size_t i = 0; i < m.count; i++) {
        struct managed_entry *e = &m.list[i];
        e->fields = holds(e->fields, replicas_in(&m.arena, k, e->api_version)) ? replicas : NULL;
        e->api_version = SLICE("autoscaling/v1");
    }
    struct json *made = managed_json(&m, d);
    managed_release(&m);
    return made;
}

/* Takes the replicas from the entries of `m` that are not among `owners`. The others are marked there by `m`. */
static void keep_owners(struct managed *m, const struct kind *k, struct map *owners, bool changed)
{
    struct buf key = {0};
    for (size_t i = 0; i < m->count; i++) {
        struct managed_entry *e = &m->list[i];
        const struct field_set *replicas = replicas_in(&m->arena, k, e->api_version);
        if (!holds(e->fields, replicas))
            continue;
        identity_text(e, false, &key);
        if (map_get(owners, buf_slice(&key)) != NULL && (e->apply || !changed))
            (void)map_put(owners, buf_slice(&key), m); /* replaces the Scale's entry */
        else
            e->fields = field_set_difference(&m->arena, e->fields, replicas);
    }
    buf_release(&key);
}

struct json *managed_from_scale(struct json_doc *d, const struct json *list, const struct kind *k,
                                const struct json *scale_list, bool changed)
{
    struct managed m = {.list = NULL}, scale = {.list = NULL};
    struct map owners = {0};
    struct map_entry *owner;
    struct buf key = {0};
    char version[API_VERSION_MAX];
    read_or_none(&m, list);
    read_or_none(&scale, scale_list);
    for (size_t i = 0; i < scale.count; i++) {
        identity_text(&scale.list[i], false, &key);
        if (holds(scale.list[i].fields, replicas_in(&scale.arena, &kind_scale, SLICE(""))))
            (void)map_put(&owners, buf_slice(&key), &scale.list[i]); /* it has one entry in this version */
    }
    keep_owners(&m, k, &owners, changed);
    for (size_t i = 0; (owner = map_next(&owners, &i)) != NULL;) {
        if (owner->value == &m)
            continue;
        struct managed_entry added = *(struct managed_entry *)owner->value;
        added.api_version = slice_str(kinds_api_version(k, version));
        added.time = SLICE(""); /* as in Kubernetes */
        added.fields = replicas_in(&m.arena, k, added.api_version);
        const size_t at = find_or_append(&m, &added);
        m.list[at] = added;
    }
    struct json *made = managed_json(&m, d);
    buf_release(&key);
    map_release(&owners);
    managed_release(&scale);
    managed_release(&m);
    return made;
}

void managed_name_of_agent(struct slice user_agent, struct buf *out)
{
    struct slice word = slice_cut(&user_agent, '/');
    buf_reset(out);
    buf_append(out, "", 0);
    for (size_t i = 0; i < word.size && out->size < MANAGER_NAME_MAX; i++)
        if ((unsigned char)word.data[i] >= ' ' && (unsigned char)word.data[i] < 127)
            buf_append_char(out, word.data[i]);
}
