#include "common/base.h"

#include "common/kube/taint.h"

#include "common/buf.h"
#include "common/mem.h"

#define UNINDEXED_MAX 16

/* Their addresses are in the order of the list. */
struct indexed_toleration {
    const struct json *json;
};

static bool tolerates(const struct json *toleration, const struct json *taint)
{
    struct slice key = json_string_at(toleration, "key"), effect = json_string_at(toleration, "effect");
    struct slice operator= json_string_at(toleration, "operator");
    if (effect.size > 0 && !slice_equal(effect, json_string_at(taint, "effect")))
        return false;
    if (key.size > 0 && !slice_equal(key, json_string_at(taint, "key")))
        return false;
    if (slice_is(operator, "Exists"))
        return true; /* without a key: everything */
    bool equal = operator.size == 0 || slice_is(operator, "Equal");
    return equal && key.size > 0 && slice_equal(json_string_at(toleration, "value"), json_string_at(taint, "value"));
}

const struct json *taint_tolerated_by(const struct json *taint, const struct json *tolerations)
{
    struct json_iterator i = json_iterate(tolerations);
    while (json_next(&i))
        if (tolerates(i.value, taint))
            return i.value;
    return NULL;
}

/* `value` NULL: the operator Exists. */
static struct slice index_key(struct slice effect, struct slice key, const struct slice *value, struct buf *out)
{
    buf_reset(out);
    buf_append(out, (size_t[]){effect.size, key.size, value != NULL}, 3 * sizeof(size_t));
    buf_append_slice(out, effect);
    buf_append_slice(out, key);
    if (value != NULL)
        buf_append_slice(out, *value);
    return buf_slice(out);
}

void tolerations_init(struct tolerations *t, const struct json *list, const struct json *taints)
{
    struct buf text = {0};
    *t = (struct tolerations){.list = list};
    if (json_size(taints) <= UNINDEXED_MAX || json_size(list) <= UNINDEXED_MAX)
        return;
    t->all = mem_alloc(json_size(list) * sizeof *t->all);
    for (struct json_iterator i = json_iterate(list); json_next(&i);) {
        const struct slice how = json_string_at(i.value, "operator"), value = json_string_at(i.value, "value");
        const bool exists = slice_is(how, "Exists");
        const struct slice key =
            index_key(json_string_at(i.value, "effect"), json_string_at(i.value, "key"), exists ? NULL : &value, &text);
        t->all[i.position - 1].json = i.value;
        if ((exists || how.size == 0 || slice_is(how, "Equal")) && map_get(&t->index, key) == NULL)
            (void)map_put(&t->index, key, &t->all[i.position - 1]); /* it was not there */
    }
    buf_release(&text);
}

const struct json *tolerations_find(const struct tolerations *t, const struct json *taint)
{
    if (t->all == NULL)
        return taint_tolerated_by(taint, t->list);
    const struct slice effects[] = {json_string_at(taint, "effect"), {NULL, 0}};
    const struct slice key = json_string_at(taint, "key"), value = json_string_at(taint, "value");
    const struct {
        struct slice key;
        const struct slice *value;
    } forms[] = {{key, &value}, {key, NULL}, {{NULL, 0}, NULL}};
    const struct indexed_toleration *first = NULL;
    struct buf text = {0};
    for (size_t e = 0; e < ARRAY_LEN(effects); e++)
        for (size_t f = 0; f < ARRAY_LEN(forms); f++) {
            const struct indexed_toleration *one =
                map_get(&t->index, index_key(effects[e], forms[f].key, forms[f].value, &text));
            if (one != NULL && (first == NULL || one < first) && tolerates(one->json, taint))
                first = one;
        }
    buf_release(&text);
    return first == NULL ? NULL : first->json;
}

void tolerations_release(struct tolerations *t)
{
    if (t->all == NULL)
        return;
    map_release(&t->index);
    mem_free(t->all);
}

bool taints_tolerated(const struct json *taints, const struct json *tolerations, const char *effect)
{
    struct tolerations t;
    bool all = true;
    tolerations_init(&t, tolerations, taints);
    for (struct json_iterator i = json_iterate(taints); all && json_next(&i);)
        all = !taint_has_effect(i.value, effect) || tolerations_find(&t, i.value) != NULL;
    tolerations_release(&t);
    return all;
}

bool taint_has_effect(const struct json *taint, const char *effect)
{
    return slice_is(json_string_at(taint, "effect"), effect);
}
