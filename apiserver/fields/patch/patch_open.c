/* Indexes large containers for a JSON patch. */
#include "common/base.h"

#include "apiserver/fields/patch/patch_open.h"
#include "common/mem.h"

#define OPEN_FROM 64 /* smaller containers are walked */
#define RUN_MAX 512

struct run {
    size_t count;
    struct json *values[RUN_MAX];
};

struct opened {
    struct map members; /* an object's members, in order */
    struct run **runs;  /* a list's elements; no run is empty */
    size_t run_count, count;
};

static struct slice address(const struct json *const *c) { return slice_of((const char *)c, sizeof *c); }

/* --- runs --- */

/* The run that contains element `index` or would get it, and the position in that run. */
static size_t run_of(const struct opened *p, size_t *index)
{
    size_t at = 0;
    while (at + 1 < p->run_count && *index > p->runs[at]->count - 1)
        *index -= p->runs[at++]->count;
    return at;
}

static void run_add(struct opened *p, size_t at)
{
    p->runs = mem_realloc(p->runs, (p->run_count + 1) * sizeof *p->runs);
    memmove(p->runs + at + 1, p->runs + at, (p->run_count - at) * sizeof *p->runs);
    p->runs[at] = NEW(struct run);
    p->run_count++;
}

static void run_split(struct opened *p, size_t at)
{
    run_add(p, at + 1);
    struct run *full = p->runs[at], *half = p->runs[at + 1];
    half->count = full->count / 2;
    full->count -= half->count;
    memcpy(half->values, full->values + full->count, half->count * sizeof half->values[0]);
}

static void insert(struct opened *p, size_t index, struct json *value)
{
    size_t at = run_of(p, &index);
    if (p->runs[at]->count == RUN_MAX) {
        run_split(p, at);
        if (index > p->runs[at]->count)
            index -= p->runs[at++]->count;
    }
    struct run *r = p->runs[at];
    memmove(r->values + index + 1, r->values + index, (r->count - index) * sizeof r->values[0]);
    r->values[index] = value;
    r->count++;
    p->count++;
}

static void take_out(struct opened *p, size_t index)
{
    size_t at = run_of(p, &index);
    struct run *r = p->runs[at];
    r->count--;
    p->count--;
    memmove(r->values + index, r->values + index + 1, (r->count - index) * sizeof r->values[0]);
    if (r->count > 0 || p->run_count == 1)
        return;
    mem_free(r);
    p->run_count--;
    memmove(p->runs + at, p->runs + at + 1, (p->run_count - at) * sizeof *p->runs);
}

/* --- opening and closing --- */

static void opened_free(struct opened *p)
{
    map_release(&p->members);
    for (size_t i = 0; i < p->run_count; i++)
        mem_free(p->runs[i]);
    mem_free(p->runs);
    mem_free(p);
}

static struct opened *found(const struct patch_open *o, const struct json *c)
{
    return o->containers.size == 0 ? NULL : map_get(&o->containers, address(&c));
}

/* NULL for a small container. An opened one stays in the tree, but is empty there. */
static struct opened *opened(struct patch_open *o, struct json *c)
{
    struct opened *p = found(o, c);
    if (p != NULL || json_size(c) < OPEN_FROM)
        return p;
    p = NEW(struct opened);
    if (json_type(c) == JSON_ARRAY)
        run_add(p, 0);
    struct json_iterator i = json_iterate(c);
    while (json_next(&i)) {
        if (json_type(c) == JSON_OBJECT)
            (void)map_put(&p->members, i.key, i.value); /* names are unique: verb_patch checks that */
        else
            insert(p, p->count, i.value);
        json_iterator_remove(&i);
    }
    const struct json *key = c;
    (void)map_put(&o->containers, address(&key), p); /* the key is new */
    return p;
}

static void write_back(struct patch_open *o, struct json *c, const struct opened *p)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&p->members, &i)) != NULL;)
        json_add_slice(o->doc, c, map_key(e), e->value);
    for (size_t i = 0; i < p->run_count; i++)
        for (size_t k = 0; k < p->runs[i]->count; k++)
            json_append(c, p->runs[i]->values[k]);
}

void patch_close(struct patch_open *o, struct json *v)
{
    const struct json *key = v;
    if (o->containers.size == 0 || (json_type(v) != JSON_OBJECT && json_type(v) != JSON_ARRAY))
        return;
    struct opened *p = map_remove(&o->containers, address(&key));
    if (p != NULL) {
        write_back(o, v, p);
        opened_free(p);
    }
    struct json_iterator i = json_iterate(v);
    while (json_next(&i))
        patch_close(o, i.value);
}

void patch_open_release(struct patch_open *o)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&o->containers, &i)) != NULL;)
        opened_free(e->value);
    map_release(&o->containers);
}

/* --- as with any container --- */

size_t patch_size(struct patch_open *o, const struct json *c)
{
    const struct opened *p = found(o, c);
    return p == NULL ? json_size(c) : p->count + p->members.size;
}

struct json *patch_member(struct patch_open *o, struct json *object, struct slice name)
{
    const struct opened *p = opened(o, object);
    return p == NULL ? json_get_slice(object, name) : map_get(&p->members, name);
}

void patch_member_set(struct patch_open *o, struct json *object, struct slice name, struct json *value)
{
    struct opened *p = opened(o, object);
    if (p == NULL)
        json_set_slice(o->doc, object, name, value);
    else
        (void)map_put(&p->members, name, value); /* replaces in place, or appends */
}

void patch_member_remove(struct patch_open *o, struct json *object, struct slice name)
{
    struct opened *p = opened(o, object);
    if (p == NULL)
        (void)json_remove_slice(object, name); /* it may be absent */
    else
        (void)map_remove(&p->members, name);
}

struct json *patch_element(struct patch_open *o, struct json *array, size_t index)
{
    const struct opened *p = opened(o, array);
    return p == NULL ? json_element(array, index) : p->runs[run_of(p, &index)]->values[index];
}

void patch_element_set(struct patch_open *o, struct json *array, size_t index, struct json *value)
{
    struct opened *p = opened(o, array);
    if (p == NULL)
        json_replace_element(array, index, value);
    else
        p->runs[run_of(p, &index)]->values[index] = value;
}

void patch_element_remove(struct patch_open *o, struct json *array, size_t index)
{
    struct opened *p = opened(o, array);
    if (p == NULL)
        json_remove_element(array, index);
    else
        take_out(p, index);
}

void patch_element_insert(struct patch_open *o, struct json *array, size_t index, struct json *value)
{
    struct opened *p = opened(o, array);
    if (p == NULL)
        json_insert(array, index, value);
    else
        insert(p, index, value);
}
