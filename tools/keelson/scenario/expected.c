/* Flattens objects into fields, and compares those. Objects with generated names share their fields, so a field has a
 * sorted list of values. The field whose path is only the resource counts the objects. */
#include "common/base.h"
#include "tools/keelson/scenario/expected.h"

#include <stdlib.h>

#include "common/env/clock.h"
#include "common/env/random.h"

#define TOKEN_VOLUME "kube-api-access-" /* admission gives each pod one, with a random suffix */
#define LINES_MAX 12
#define VALUES_SHOWN_BYTES 200

struct expected_field {
    char *object, *path; /* "configmaps default/web" and "configmaps.data.mode" */
    bool counts_objects;
    char **values;
    size_t count, capacity;
};

static void field_free(struct expected_field *f)
{
    for (size_t i = 0; i < f->count; i++)
        mem_free(f->values[i]);
    mem_free(f->values);
    mem_free(f->object);
    mem_free(f->path);
    mem_free(f);
}

static void fields_release(struct map *fields) { MAP_RELEASE_WITH(fields, field_free); }

/* --- names --- */

static bool has_name(const struct map *names, struct slice resource, struct slice name)
{
    SCOPED_TEXT char *key = mem_printf("%.*s %.*s", SLICE_ARGS(resource), SLICE_ARGS(name));
    return map_get(names, slice_str(key)) != NULL;
}

static void add_name(struct map *names, struct slice resource, struct slice name)
{
    SCOPED_TEXT char *key = mem_printf("%.*s %.*s", SLICE_ARGS(resource), SLICE_ARGS(name));
    if (name.size > 0)
        map_count(names, slice_str(key), true);
}

static void collect_names(const struct json *snapshots, struct map *ret)
{
    for (struct json_iterator step = json_iterate(snapshots); json_next(&step);)
        for (struct json_iterator list = json_iterate(step.value); json_next(&list);)
            for (struct json_iterator i = json_iterate(list.value); json_next(&i);) {
                add_name(ret, list.key, json_string_at(i.value, "metadata.name"));
                add_name(ret, list.key, json_string_at(i.value, "metadata.generateName"));
                add_name(ret, SLICE("namespaces"), json_string_at(i.value, "metadata.namespace"));
            }
}

static void learn_names(struct expected *e, const struct json *first, const struct json *second)
{
    SCOPED(map_release) struct map names = {}, others = {};
    collect_names(first, &names);
    collect_names(second, &others);

    const struct map_entry *name;
    for (size_t at = 0; (name = map_next(&names, &at)) != NULL;) {
        struct slice key = map_key(name);
        if (map_get(&others, key) != NULL)
            map_count(&e->fixed_names, key, true);
        else
            map_count(&e->generating, slice_cut(&key, ' '), true);
    }
}

static bool is_generated(const struct expected *e, struct slice resource, struct slice name)
{
    return name.size > 0 && map_get(&e->generating, resource) != NULL && !has_name(&e->fixed_names, resource, name);
}

/* --- fields --- */

struct flattening {
    const struct expected *expected;
    struct map aliases; /* what a UID or a generated name stands for */
    struct map *fields;
    struct arena arena;
    struct buf path;
    const char *object;
    int64_t generation;
};

/* Gives aliases to the object's UID and name, and returns the object's label. */
static char *introduce(struct flattening *f, struct slice resource, const struct json *object)
{
    struct slice name = json_string_at(object, "metadata.name");
    struct slice namespace = json_string_at(object, "metadata.namespace");
    const struct slice prefix = json_string_at(object, "metadata.generateName");
    if (is_generated(f->expected, resource, name)) {
        const int prefix_size = is_generated(f->expected, resource, prefix) ? 0 : (int)prefix.size;
        char *alias = arena_printf(&f->arena, "%.*s*", prefix_size, prefix.data);
        (void)map_put(&f->aliases, name, alias);
        name = slice_str(alias);
    }
    if (is_generated(f->expected, SLICE("namespaces"), namespace))
        namespace = SLICE("*");

    char *label = arena_printf(&f->arena, "%.*s %.*s%s%.*s", SLICE_ARGS(resource), SLICE_ARGS(namespace),
                               namespace.size > 0 ? "/" : "", SLICE_ARGS(name));
    const struct slice uid = json_string_at(object, "metadata.uid");
    if (uid.size > 0)
        (void)map_put(&f->aliases, uid, arena_printf(&f->arena, "the UID of %s", label));
    return label;
}

static bool is_uuid(struct slice text)
{
    return text.size == UUID_TEXT_SIZE - 1 && strspn(text.data, "0123456789abcdef-") == text.size &&
           text.data[8] == '-';
}

static struct slice alias_of(const struct flattening *f, struct slice text)
{
    const char *alias = map_get(&f->aliases, text);
    int64_t time_us;
    if (alias != NULL)
        return slice_str(alias);
    if (slice_has_prefix(text, SLICE(TOKEN_VOLUME)))
        return SLICE(TOKEN_VOLUME "*");
    if (is_uuid(text))
        return SLICE("a UID");
    return time_parse(text, &time_us) == 0 ? SLICE("a time") : text;
}

static void add_value(struct flattening *f, struct slice value, bool counts_objects)
{
    SCOPED_TEXT char *key = mem_printf("%s\n%s", f->object, f->path.data);
    struct expected_field *field = map_get(f->fields, slice_str(key));
    if (field == NULL) {
        field = NEW(struct expected_field);
        *field = (struct expected_field){
            .object = mem_strdup(f->object), .path = mem_strdup(f->path.data), .counts_objects = counts_objects};
        (void)map_put(f->fields, slice_str(key), field);
    }

    ARRAY_GROW(field->values, field->count, field->capacity, 2);
    field->values[field->count++] = mem_slice_dup(value);
}

static void add_scalar(struct flattening *f, const struct json *v)
{
    SCOPED(buf_release) struct buf text = {};
    if (slice_has_suffix(buf_slice(&f->path), SLICE(".observedGeneration")))
        buf_append_str(&text, json_int_or(v, 0) == f->generation ? "current" : "outdated");
    else if (json_type(v) == JSON_STRING)
        json_print_string(alias_of(f, json_string(v)), &text);
    else
        json_print(v, &text);
    add_value(f, buf_slice(&text), false);
}

static bool is_bookkeeping(struct slice path)
{
    static const char *const paths[] = {"metadata.name",          "metadata.namespace",  "metadata.uid",
                                        "metadata.managedFields", "metadata.generation", "metadata.resourceVersion"};
    (void)slice_cut(&path, '.');
    for (size_t i = 0; i < ARRAY_LEN(paths); i++)
        if (slice_is(path, paths[i]))
            return true;
    return false;
}

/* An element of a list is known by its name or its type, if it has one. */
static struct slice element_key(const struct json *element)
{
    const struct slice name = json_string_at(element, "name");
    return name.size > 0 ? name : json_string_at(element, "type");
}

static void flatten_value(struct flattening *f, const struct json *v)
{
    if (is_bookkeeping(buf_slice(&f->path)))
        return;
    if (json_type(v) != JSON_OBJECT && json_type(v) != JSON_ARRAY) {
        if (json_type(v) != JSON_NULL)
            add_scalar(f, v);
        return;
    }

    const size_t size = f->path.size;
    for (struct json_iterator i = json_iterate(v); json_next(&i);) {
        const struct slice key = json_type(v) == JSON_OBJECT ? i.key : element_key(i.value);
        if (key.size > 0)
            buf_printf(&f->path, ".%.*s", SLICE_ARGS(alias_of(f, key)));
        flatten_value(f, i.value);
        f->path.data[f->path.size = size] = '\0';
    }
}

static int by_text(const void *a, const void *b) { return strcmp(*(char *const *)a, *(char *const *)b); }

static struct map flatten(const struct expected *e, const struct json *snapshot)
{
    struct map fields = {};
    struct flattening f = {.expected = e, .fields = &fields};
    for (struct json_iterator list = json_iterate(snapshot); json_next(&list);)
        for (struct json_iterator i = json_iterate(list.value); json_next(&i);)
            (void)introduce(&f, list.key, i.value); /* an earlier object may refer to it */

    for (struct json_iterator list = json_iterate(snapshot); json_next(&list);)
        for (struct json_iterator i = json_iterate(list.value); json_next(&i);) {
            f.object = introduce(&f, list.key, i.value);
            f.generation = json_int_at(i.value, "metadata.generation", 0);
            buf_reset(&f.path);
            buf_append_slice(&f.path, list.key);
            add_value(&f, SLICE("exists"), true);
            flatten_value(&f, i.value);
        }

    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&fields, &at)) != NULL;) {
        struct expected_field *field = entry->value;
        qsort(field->values, field->count, sizeof *field->values, by_text);
    }

    map_release(&f.aliases);
    buf_release(&f.path);
    arena_clear(&f.arena);
    return fields;
}

/* --- differences --- */

static size_t count_of(const struct expected_field *f) { return f == NULL ? 0 : f->count; }

static bool fields_are_equal(const struct expected_field *a, const struct expected_field *b)
{
    if (count_of(a) != count_of(b))
        return false;
    for (size_t i = 0; i < count_of(a); i++)
        if (strcmp(a->values[i], b->values[i]) != 0)
            return false;
    return true;
}

static bool is_ignored(const struct expected *e, struct slice path)
{
    for (struct json_iterator i = json_iterate(e->ignored); json_next(&i);) {
        const struct slice prefix = json_string(i.value);
        if (slice_has_prefix(path, prefix) && (path.size == prefix.size || path.data[prefix.size] == '.'))
            return true;
    }
    return map_get(&e->varying, path) != NULL;
}

struct difference {
    const struct expected_field *field; /* either of the two */
    const struct expected_field *wanted, *found;
};

struct differences {
    struct difference *of;
    size_t count, capacity;
    struct map miscounted; /* objects, whose fields then say nothing more */
};

static void differences_release(struct differences *all)
{
    mem_free(all->of);
    map_release(&all->miscounted);
}

/* An object's count comes before its other fields. */
static void note(const struct expected *e, struct difference d, struct differences *all)
{
    if (fields_are_equal(d.wanted, d.found) || is_ignored(e, slice_str(d.field->path)) ||
        map_get(&all->miscounted, slice_str(d.field->object)) != NULL)
        return;

    if (d.field->counts_objects)
        map_count(&all->miscounted, slice_str(d.field->object), true);
    ARRAY_GROW(all->of, all->count, all->capacity, 8);
    all->of[all->count++] = d;
}

static struct differences differences_of(const struct expected *e, const struct map *wanted, const struct map *found)
{
    struct differences all = {};
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(wanted, &at)) != NULL;)
        note(e, (struct difference){entry->value, entry->value, map_get(found, map_key(entry))}, &all);

    for (size_t at = 0; (entry = map_next(found, &at)) != NULL;)
        if (map_get(wanted, map_key(entry)) == NULL)
            note(e, (struct difference){entry->value, NULL, entry->value}, &all);
    return all;
}

static void print_values(const struct expected_field *f, struct buf *out)
{
    SCOPED(buf_release) struct buf text = {};
    for (size_t i = 0; i < count_of(f); i++)
        buf_printf(&text, "%s%s", i > 0 ? ", " : "", f->values[i]);

    struct slice shown = slice_of(text.data, MIN(text.size, (size_t)VALUES_SHOWN_BYTES));
    while (!json_utf8(shown))
        shown.size--;
    buf_printf(out, "%.*s%s", SLICE_ARGS(f == NULL ? SLICE("absent") : shown), shown.size < text.size ? "…" : "");
}

static void print_difference(const struct difference *d, struct buf *out)
{
    buf_printf(out, "\n  %s", d->field->object);
    if (d->field->counts_objects && d->found == NULL) {
        buf_append_str(out, " is missing");
    } else if (d->field->counts_objects && d->wanted == NULL) {
        buf_append_str(out, " should not exist");
    } else if (d->field->counts_objects) {
        buf_printf(out, ": %zu exist instead of %zu", d->found->count, d->wanted->count);
    } else if (slice_has_prefix(slice_str(d->field->path), SLICE("secrets.data."))) {
        buf_printf(out, ": %s differs", strchr(d->field->path, '.') + 1);
    } else {
        buf_printf(out, ": %s is ", strchr(d->field->path, '.') + 1);
        print_values(d->found, out);
        buf_append_str(out, " instead of ");
        print_values(d->wanted, out);
    }
}

size_t expected_compare(const struct expected *e, size_t step, const struct json *snapshot, struct buf *out)
{
    ASSERT(step < e->step_count);
    SCOPED(fields_release) struct map found = flatten(e, snapshot);
    SCOPED(differences_release) struct differences all = differences_of(e, &e->steps[step], &found);

    for (size_t i = 0; i < MIN(all.count, (size_t)LINES_MAX); i++)
        print_difference(&all.of[i], out);
    if (all.count > LINES_MAX)
        buf_printf(out, "\n  and %zu more", all.count - LINES_MAX);
    return all.count;
}

static int learn_step(struct expected *e, size_t step, const struct json *other, struct err *reterr)
{
    SCOPED(fields_release) struct map found = flatten(e, other);
    SCOPED(differences_release) struct differences all = differences_of(e, &e->steps[step], &found);

    for (size_t i = 0; i < all.count; i++) {
        const struct difference *d = &all.of[i];
        if (d->field->counts_objects)
            return err_set(reterr, ERR_CONFLICT,
                           "after step %zu, one run without faults has %zu of %s, and another has %zu", step,
                           count_of(d->wanted), d->field->object, count_of(d->found));
        map_count(&e->varying, slice_str(d->field->path), true);
    }
    return 0;
}

int expected_learn(const struct json *first, const struct json *second, const struct json *ignored,
                   struct expected *ret, struct err *reterr)
{
    *ret = (struct expected){.ignored = ignored, .step_count = json_size(first)};
    ret->steps = mem_zalloc(ret->step_count * sizeof *ret->steps);
    learn_names(ret, first, second);

    int rv = 0;
    for (size_t step = 0; rv == 0 && step < ret->step_count; step++) {
        ret->steps[step] = flatten(ret, json_element(first, step));
        rv = learn_step(ret, step, json_element(second, step), reterr);
    }
    return rv;
}

void expected_release(struct expected *e)
{
    for (size_t step = 0; step < e->step_count; step++)
        fields_release(&e->steps[step]);
    mem_free(e->steps);
    map_release(&e->fixed_names);
    map_release(&e->generating);
    map_release(&e->varying);
    *e = (struct expected){};
}
