/* Merge patch (RFC 7386) and strategic merge patch. The latter walks target and patch along the type's table. A
 * field's row says whether a list is merged, by which key, and whether a map drops the keys that the patch does not
 * retain. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/fields/patch/patch.h"
#include "apiserver/fields/patch/patch_list.h"
#include "apiserver/fields/schema.h"
#include "common/mem.h"

#include <stdlib.h>

/* Members keep their order. New ones follow in the order of the patch. */
struct json *patch_merge(struct json_doc *d, const struct json *target, const struct json *patch)
{
    if (json_type(patch) != JSON_OBJECT)
        return json_copy(d, patch);
    struct json *out = json_new_object(d);
    const struct json *old = json_type(target) == JSON_OBJECT ? target : NULL;
    struct json_iterator i = json_iterate(old);
    while (json_next(&i)) {
        const struct json *change = json_get_slice(patch, i.key);
        if (json_type(change) != JSON_NULL)
            json_add_slice(d, out, i.key, change == NULL ? json_alias(d, i.value) : patch_merge(d, i.value, change));
    }
    i = json_iterate(patch);
    while (json_next(&i))
        if (json_type(i.value) != JSON_NULL && json_get_slice(old, i.key) == NULL)
            json_add_slice(d, out, i.key, patch_merge(d, NULL, i.value));
    return out;
}

struct merger {
    struct json_doc *d;
    struct err *reterr;
};

static int merge_object(struct merger *m, const struct type *t, const struct json *target, const struct json *patch,
                        struct json **ret);

static bool is_directive(struct slice key)
{
    return slice_is(key, "$patch") || slice_is(key, "$retainKeys") ||
           slice_has_prefix(key, SLICE("$setElementOrder/")) ||
           slice_has_prefix(key, SLICE("$deleteFromPrimitiveList/"));
}

/* A copy of `patch` without directives at any depth, for an element that did not exist. */
static struct json *plain_copy(struct json_doc *d, const struct json *patch)
{
    if (json_type(patch) == JSON_OBJECT) {
        struct json *out = json_new_object(d);
        struct json_iterator i = json_iterate(patch);
        while (json_next(&i)) {
            if (json_type(i.value) != JSON_NULL && !is_directive(i.key))
                json_set_slice(d, out, i.key, plain_copy(d, i.value));
        }
        return out;
    }
    if (json_type(patch) != JSON_ARRAY)
        return json_copy(d, patch);
    struct json *out = json_new_array(d);
    struct json_iterator i = json_iterate(patch);
    while (json_next(&i)) {
        if (json_type(i.value) == JSON_OBJECT && json_string_at(i.value, "$patch").data != NULL)
            continue;
        json_append(out, plain_copy(d, i.value));
    }
    return out;
}

static int by_key(const void *a, const void *b)
{
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

/* Prints a decoded value as Go's %v does: map[a:1 b:[x y]]. */
static void go_text(const struct json *v, struct buf *out)
{
    struct json_iterator i = json_iterate(v);
    size_t n = json_size(v), at = 0;
    if (json_type(v) == JSON_STRING) {
        buf_append_slice(out, json_string(v));
        return;
    }
    if (json_type(v) != JSON_ARRAY && json_type(v) != JSON_OBJECT) {
        json_print(v, out);
        return;
    }
    struct slice *keys = mem_alloc((n + 1) * sizeof *keys);
    buf_append_str(out, json_type(v) == JSON_ARRAY ? "[" : "map[");
    while (json_type(v) == JSON_ARRAY && json_next(&i)) {
        buf_append_str(out, i.position > 1 ? " " : "");
        go_text(i.value, out);
    }
    while (json_type(v) == JSON_OBJECT && at < n && json_next(&i))
        keys[at++] = i.key;
    qsort(keys, at, sizeof *keys, by_key);
    for (size_t k = 0; k < at; k++) {
        buf_printf(out, "%s%.*s:", k > 0 ? " " : "", SLICE_ARGS(keys[k]));
        go_text(json_get_slice(v, keys[k]), out);
    }
    buf_append_char(out, ']');
    mem_free(keys);
}

static int no_key(struct merger *m, const struct field *f, const struct json *element)
{
    SCOPED(buf_release) struct buf text = {0};
    go_text(element, &text);
    return err_set(m->reterr, ERR_UNEXPLAINED, "map: %.*s does not contain declared merge key: %s",
                   (int)MIN(text.size, (size_t)200), text.data, f->merge_key);
}

static bool is_deletion(const struct json *element) { return slice_is(json_string_at(element, "$patch"), "delete"); }

static int merge_element(struct merger *m, const struct field *f, struct patch_list *out, const struct json *element)
{
    const struct json *key = json_get(element, f->merge_key);
    struct json *merged = NULL;
    if (json_type(element) != JSON_OBJECT || key == NULL)
        return no_key(m, f, element);
    size_t at = patch_list_find(out, key);
    if (is_deletion(element)) {
        for (; at != SIZE_MAX; at = out->items[at].next) /* all elements with that key */
            out->items[at].value = NULL;
        return 0;
    }
    int code = 0;
    if (at == SIZE_MAX)
        merged = plain_copy(m->d, element);
    else
        code = merge_object(m, f->object, out->items[at].value, element, &merged);
    if (code != 0)
        return code;
    if (at == SIZE_MAX) {
        patch_list_append(out, merged, true);
    } else {
        out->items[at].value = merged;
        out->items[at].fresh = true;
    }
    return 0;
}

/* Merges lists of scalars by adding the missing ones. */
static struct json *merge_primitives(struct merger *m, const struct json *target, const struct json *patch)
{
    struct patch_list out;
    struct json_iterator i = json_iterate(patch);
    patch_list_init(&out, NULL, target);
    while (json_next(&i))
        if (patch_list_find(&out, i.value) == SIZE_MAX)
            patch_list_append(&out, i.value, false);
    struct json *made = patch_list_ordered(&out, patch, target, m->d);
    patch_list_release(&out);
    return made;
}

static int merge_list(struct merger *m, const struct field *f, const struct json *target, const struct json *patch,
                      struct json **ret)
{
    if (f->type != FIELD_OBJECT || json_find(patch, "$patch", SLICE("replace")) != NULL) {
        *ret = f->type != FIELD_OBJECT ? merge_primitives(m, target, patch) : plain_copy(m->d, patch);
        return 0;
    }
    struct patch_list out;
    int code = 0;
    patch_list_init(&out, f->merge_key, target);
    /* Deletions apply to the old list. kubectl puts them last, also where another element with that key stays. */
    for (struct json_iterator i = json_iterate(patch); code == 0 && json_next(&i);)
        code = is_deletion(i.value) ? merge_element(m, f, &out, i.value) : 0;
    for (struct json_iterator i = json_iterate(patch); code == 0 && json_next(&i);)
        code = is_deletion(i.value) ? 0 : merge_element(m, f, &out, i.value);
    if (code == 0)
        *ret = patch_list_ordered(&out, patch, target, m->d);
    patch_list_release(&out);
    return code;
}

/* --- directives --- */

static struct json *without(struct merger *m, const struct json *list, const struct json *gone)
{
    struct json *out = json_new_array(m->d);
    struct json_iterator i = json_iterate(list);
    struct values values;
    values_init(&values, gone);
    while (json_next(&i))
        if (!values_have(&values, i.value))
            json_append(out, json_copy(m->d, i.value));
    values_release(&values);
    return out;
}

/* Applies the patch's directives for the list `key`. `value` is the new list, and `live` the original one. */
static struct json *arrange(struct merger *m, const struct type *t, struct slice key, const struct json *patch,
                            const struct json *live, struct json *value)
{
    static const char *const words[] = {"$deleteFromPrimitiveList/", "$setElementOrder/"};
    const struct json *given[ARRAY_LEN(words)];
    struct buf name = {0};
    if (json_type(value) != JSON_ARRAY)
        return value;
    for (size_t i = 0; i < ARRAY_LEN(words); i++) {
        buf_reset(&name);
        buf_printf(&name, "%s%.*s", words[i], SLICE_ARGS(key));
        given[i] = json_get_slice(patch, buf_slice(&name));
    }
    buf_release(&name);
    const struct field *f = t == NULL || given[1] == NULL ? NULL : schema_field(t, key);
    if (given[0] != NULL)
        value = without(m, value, given[0]);
    if (f == NULL || (f->type == FIELD_OBJECT && f->merge_key == NULL))
        return value;
    struct patch_list list;
    patch_list_init(&list, f->type == FIELD_OBJECT ? f->merge_key : NULL, value);
    value = patch_list_ordered(&list, given[1], live, m->d);
    patch_list_release(&list);
    return value;
}

static int check_directive(struct merger *m, const struct json *keys, const struct json_iterator *i)
{
    bool list = json_type(i->value) == JSON_ARRAY;
    if (!is_directive(i->key) && json_type(i->value) != JSON_NULL && keys != NULL &&
        json_get_slice(keys, i->key) == NULL)
        return err_set(m->reterr, ERR_BAD_REQUEST, "$retainKeys must contain all keys that the patch sets: %.*s",
                       SLICE_ARGS(i->key));
    return !is_directive(i->key) || slice_is(i->key, "$patch") || list
               ? 0
               : err_set(m->reterr, ERR_BAD_REQUEST, "%.*s is not a list", SLICE_ARGS(i->key));
}

/* $retainKeys as an object with those members; NULL: the patch has none. */
static struct json *retained(struct merger *m, const struct json *patch)
{
    const struct json *keys = json_get(patch, "$retainKeys");
    struct json_iterator i = json_iterate(keys);
    struct json *out = json_type(keys) == JSON_ARRAY ? json_new_object(m->d) : NULL;
    while (out != NULL && json_next(&i))
        if (json_type(i.value) == JSON_STRING)
            json_add_slice(m->d, out, json_string(i.value), json_new_null(m->d));
    return out;
}

static int merge_field(struct merger *m, const struct type *t, struct slice key, const struct json *target,
                       const struct json *patch, struct json **ret)
{
    const struct field *f = t == NULL ? NULL : schema_field(t, key);
    if (json_type(patch) == JSON_OBJECT && (f == NULL || f->patch != PATCH_WHOLE)) {
        bool object = f != NULL && f->type == FIELD_OBJECT && f->shape == FIELD_ONE;
        return merge_object(m, object ? f->object : NULL, target, patch, ret);
    }
    if (json_type(patch) == JSON_ARRAY && json_type(target) == JSON_ARRAY && f != NULL && (f->patch & PATCH_MERGE))
        return merge_list(m, f, target, patch, ret);
    *ret = plain_copy(m->d, patch);
    return 0;
}

static int unknown_word(struct merger *m, struct slice word, const struct json *patch)
{
    SCOPED(buf_release) struct buf text = {0};
    go_text(patch, &text);
    return err_set(m->reterr, ERR_UNEXPLAINED, "unknown patch type: %.*s in map: %.*s", SLICE_ARGS(word),
                   (int)MIN(text.size, (size_t)200), text.data);
}

/* An object that is being merged. Each member is built once, in its final position. */
struct merging {
    const struct type *type;
    const struct json *old, *patch, *kept; /* kept NULL: all members are retained */
    bool directed;                         /* the patch has directives */
    struct json *out;
};

static int merge_member(struct merger *m, struct merging *x, struct slice key, const struct json *target,
                        const struct json *change)
{
    struct json *made = NULL;
    int code = 0;
    if (json_type(change) == JSON_NULL || (x->kept != NULL && json_get_slice(x->kept, key) == NULL))
        return 0;
    if (change == NULL)
        made = x->directed ? json_copy(m->d, target) : json_alias(m->d, target);
    else
        code = merge_field(m, x->type, key, target, change, &made);
    if (code == 0)
        json_add_slice(m->d, x->out, key, x->directed ? arrange(m, x->type, key, x->patch, target, made) : made);
    return code;
}

static int merge_members(struct merger *m, struct merging *x)
{
    struct json_iterator i = json_iterate(x->patch);
    int code = 0;
    while (code == 0 && json_next(&i)) {
        code = check_directive(m, x->kept, &i);
        x->directed |= is_directive(i.key);
    }
    i = json_iterate(x->old);
    while (code == 0 && json_next(&i))
        code = merge_member(m, x, i.key, i.value, is_directive(i.key) ? NULL : json_get_slice(x->patch, i.key));
    i = json_iterate(x->patch);
    while (code == 0 && json_next(&i))
        if (!is_directive(i.key) && json_get_slice(x->old, i.key) == NULL)
            code = merge_member(m, x, i.key, NULL, i.value);
    return code;
}

static int merge_object(struct merger *m, const struct type *t, const struct json *target, const struct json *patch,
                        struct json **ret)
{
    struct slice word = json_string_at(patch, "$patch");
    if (slice_is(word, "replace") || slice_is(word, "delete")) {
        *ret = slice_is(word, "replace") ? plain_copy(m->d, patch) : json_new_object(m->d);
        return 0;
    }
    if (word.data != NULL && !slice_is(word, "merge"))
        return unknown_word(m, word, patch);
    struct merging x = {.type = t,
                        .old = json_type(target) == JSON_OBJECT ? target : NULL,
                        .patch = patch,
                        .kept = retained(m, patch),
                        .out = json_new_object(m->d)};
    int code = merge_members(m, &x);
    *ret = x.out;
    return code;
}

int patch_strategic(struct json_doc *d, const struct type *t, const struct json *target, const struct json *patch,
                    struct json **ret, struct err *reterr)
{
    struct merger m = {d, reterr};
    if (json_type(patch) != JSON_OBJECT)
        return patch_wrong_type(patch, "map[string]interface {}", reterr);
    return merge_object(&m, t, target, patch, ret);
}
