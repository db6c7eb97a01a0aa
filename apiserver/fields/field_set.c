#include "common/base.h"

#include "apiserver/fields/field_set.h"
#include "apiserver/fields/lookup.h"

#include <stdlib.h>

#define INSERTION_SORT_MAX 16

/* Fields come before keys, values and indices, as SMD sorts them. */
static size_t rank(struct slice element)
{
    static const char order[] = "fkvi";
    const char *at = element.size == 0 ? NULL : strchr(order, element.data[0]);
    return at == NULL ? sizeof order : (size_t)(at - order);
}

int field_element_order(struct slice a, struct slice b)
{
    if (a.size > 0 && b.size > 0 && a.data[0] == b.data[0])
        return slice_compare(a, b);
    size_t x = rank(a), y = rank(b);
    return x != y ? (x > y) - (x < y) : slice_compare(a, b);
}

/* ---- elements ---- */

struct slice field_element_name(struct arena *a, struct slice name)
{
    char *text = arena_alloc(a, name.size + 3);
    memcpy(text, "f:", 2);
    if (name.size > 0)
        memcpy(text + 2, name.data, name.size);
    return (struct slice){text, name.size + 2};
}

static void print_sorted(const struct json *object, struct buf *out)
{
    struct sorted_member *members = members_sorted(object);
    buf_append_char(out, '{');
    for (size_t k = 0; k < json_size(object); k++) {
        buf_append_str(out, k > 0 ? "," : "");
        json_print_string(members[k].key, out);
        buf_append_char(out, ':');
        field_value_print(members[k].value, out);
    }
    buf_append_char(out, '}');
    mem_free(members);
}

/* Almost all text is: then it stands in JSON as it is. */
static bool is_plain(struct slice text)
{
    bool plain = true;
    for (size_t i = 0; plain && i < text.size; i++) {
        const char c = text.data[i];
        plain = c > '>' ? c < 0x7f && c != '\\' : c >= ' ' && c != '"' && c != '&' && c != '<' && c != '>';
    }
    return plain;
}

/* Go escapes the characters of HTML, and clients compare these texts. */
static void print_escaped(const struct json *v, struct buf *out)
{
    struct buf text = {0};
    json_print(v, &text);
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == '<' || text.data[i] == '>' || text.data[i] == '&')
            buf_printf(out, "\\u%04x", (unsigned)text.data[i]);
        else
            buf_append_char(out, text.data[i]);
    }
    buf_release(&text);
}

void field_value_print(const struct json *v, struct buf *out)
{
    const struct slice text = json_string(v);
    int64_t number;
    struct json_iterator i = json_iterate(v);
    switch (json_type(v)) {
    case JSON_OBJECT: print_sorted(v, out); break;
    case JSON_ARRAY:
        buf_append_char(out, '[');
        while (json_next(&i)) {
            if (i.position > 1)
                buf_append_char(out, ',');
            field_value_print(i.value, out);
        }
        buf_append_char(out, ']');
        break;
    case JSON_NUMBER:
        if (json_int(v, &number)) {
            buf_append_int(out, number);
            break;
        }
        json_print(v, out);
        break;
    case JSON_NONE: buf_append_str(out, "null"); break;
    default:
        if (text.data == NULL || !is_plain(text)) {
            print_escaped(v, out);
            break;
        }
        buf_append_char(out, '"');
        buf_append_slice(out, text);
        buf_append_char(out, '"');
    }
}

static struct slice element_of(struct arena *a, const char *prefix, const struct json *v)
{
    struct buf text = {0};
    buf_append_str(&text, prefix);
    field_value_print(v, &text);
    struct slice made = arena_slice(a, buf_slice(&text));
    buf_release(&text);
    return made;
}

static int by_name(const void *a, const void *b)
{
    return slice_compare(((const struct field_key *)a)->name, ((const struct field_key *)b)->name);
}

/* The usual element, k:{"name":"value"}, without a buffer. */
static struct slice plain_key(struct arena *a, struct slice name, struct slice value)
{
    char *text = arena_alloc(a, sizeof "k:{\"\":\"\"}" + name.size + value.size);
    char *end = mempcpy(stpcpy(text, "k:{\""), name.data, name.size);
    end = mempcpy(stpcpy(end, "\":\""), value.data, value.size);
    return slice_of(text, (size_t)(stpcpy(end, "\"}") - text));
}

struct slice field_element_keys(struct arena *a, struct field_key *keys, size_t n)
{
    const struct slice only = json_string(n == 1 ? keys[0].value : NULL);
    if (only.data != NULL && is_plain(only) && is_plain(keys[0].name))
        return plain_key(a, keys[0].name, only);

    struct buf text = {0};
    if (n > 1)
        qsort(keys, n, sizeof *keys, by_name);
    buf_append_str(&text, "k:{");
    for (size_t i = 0; i < n; i++) {
        buf_append_str(&text, i > 0 ? "," : "");
        json_print_string(keys[i].name, &text);
        buf_append_char(&text, ':');
        if (keys[i].value != NULL)
            field_value_print(keys[i].value, &text);
        else
            buf_append_str(&text, keys[i].text);
    }
    buf_append_char(&text, '}');
    struct slice made = arena_slice(a, buf_slice(&text));
    buf_release(&text);
    return made;
}

struct slice field_element_value(struct arena *a, const struct json *value) { return element_of(a, "v:", value); }

/* ---- levels ---- */

void field_nodes_add(struct field_nodes *n, struct slice element, bool member, const struct field_set *children)
{
    if (!member && children == NULL)
        return;
    if (n->count == n->capacity) {
        n->capacity = n->capacity == 0 ? 8 : n->capacity * 2;
        n->list = mem_realloc(n->list, n->capacity * sizeof *n->list);
    }
    n->list[n->count++] = (struct field_node){element, member, children};
}

static int by_element(const void *a, const void *b)
{
    return field_element_order(((const struct field_node *)a)->element, ((const struct field_node *)b)->element);
}

/* A level has few, and many of them in order. */
static void sort_nodes(struct field_node *list, size_t n)
{
    size_t ordered = 1;
    while (ordered < n && by_element(&list[ordered - 1], &list[ordered]) <= 0)
        ordered++;
    if (ordered < n && n > INSERTION_SORT_MAX) {
        qsort(list, n, sizeof *list, by_element);
        return;
    }
    for (size_t i = ordered; i < n; i++) {
        const struct field_node next = list[i];
        size_t at = i;
        for (; at > 0 && by_element(&list[at - 1], &next) > 0; at--)
            list[at] = list[at - 1];
        list[at] = next;
    }
}

static struct field_set *set_alloc(struct arena *a, size_t count)
{
    struct field_set *s = arena_alloc(a, sizeof *s + count * sizeof s->nodes[0]);
    s->count = 0;
    return s;
}

void field_nodes_flatten_repeated(struct field_nodes *n)
{
    if (n->count > 1)
        sort_nodes(n->list, n->count);
    for (size_t i = 1; i < n->count; i++)
        if (slice_equal(n->list[i - 1].element, n->list[i].element))
            n->list[i - 1].children = n->list[i].children = NULL;
}

const struct field_set *field_nodes_set(struct field_nodes *n, struct arena *a)
{
    if (n->count == 0)
        return NULL;
    struct field_set *s = set_alloc(a, n->count);
    sort_nodes(n->list, n->count);
    for (size_t i = 0; i < n->count; i++) {
        struct field_node *last = s->count == 0 ? NULL : &s->nodes[s->count - 1];
        if (last != NULL && slice_equal(last->element, n->list[i].element)) {
            last->member |= n->list[i].member;
            last->children = field_set_union(a, last->children, n->list[i].children);
        } else {
            s->nodes[s->count++] = n->list[i];
        }
    }
    mem_free(n->list);
    *n = (struct field_nodes){0};
    return s;
}

/* ---- operations ---- */

static void set_push(struct field_set *s, struct slice element, bool member, const struct field_set *children)
{
    if (member || children != NULL)
        s->nodes[s->count++] = (struct field_node){element, member, children};
}

static const struct field_set *set_done(struct field_set *s) { return s->count == 0 ? NULL : s; }

const struct field_set *field_set_union(struct arena *a, const struct field_set *x, const struct field_set *y)
{
    if (x == NULL || y == NULL || x == y)
        return x == NULL ? y : x;
    struct field_set *s = set_alloc(a, x->count + y->count);
    size_t i = 0, j = 0;
    while (i < x->count || j < y->count) {
        int order = i == x->count   ? 1
                    : j == y->count ? -1
                                    : field_element_order(x->nodes[i].element, y->nodes[j].element);
        if (order < 0) {
            s->nodes[s->count++] = x->nodes[i++];
        } else if (order > 0) {
            s->nodes[s->count++] = y->nodes[j++];
        } else {
            const struct field_node *p = &x->nodes[i++], *q = &y->nodes[j++];
            set_push(s, p->element, p->member || q->member, field_set_union(a, p->children, q->children));
        }
    }
    return s;
}

const struct field_set *field_set_union_all(struct arena *a, const struct field_set *const *sets, size_t count)
{
    if (count < 2)
        return count == 0 ? NULL : sets[0];
    return field_set_union(a, field_set_union_all(a, sets, count / 2), field_set_union_all(a, sets + count / 2, count - count / 2));
}

/* The first position from `from` on whose element is not before `element`. The stride doubles, so a small set costs little
 * against a large one. */
static size_t skip_to(const struct field_set *s, size_t from, struct slice element)
{
    for (size_t stride = 1;;) {
        if (from + stride <= s->count && field_element_order(s->nodes[from + stride - 1].element, element) < 0) {
            from += stride;
            stride *= 2;
        } else if (stride > 1) {
            stride /= 2;
        } else {
            return from;
        }
    }
}

const struct field_set *field_set_intersection(struct arena *a, const struct field_set *x, const struct field_set *y)
{
    if (x == NULL || y == NULL || x == y)
        return x == y ? x : NULL;
    struct field_set *s = set_alloc(a, MIN(x->count, y->count));
    size_t i = 0, j = 0;
    while (i < x->count && j < y->count) {
        const struct field_node *p = &x->nodes[i], *q = &y->nodes[j];
        int order = field_element_order(p->element, q->element);
        if (order == 0)
            set_push(s, p->element, p->member && q->member, field_set_intersection(a, p->children, q->children));
        i = order < 0 ? skip_to(x, i + 1, q->element) : i + (order == 0);
        j = order > 0 ? skip_to(y, j + 1, p->element) : j + (order == 0);
    }
    return set_done(s);
}

/* `whole`: a member of `y` takes its subtree along. */
static const struct field_set *subtract(struct arena *a, const struct field_set *x, const struct field_set *y,
                                        bool whole)
{
    if (x == NULL || y == NULL)
        return x;
    struct field_set *s = set_alloc(a, x->count);
    for (size_t i = 0, j = 0; i < x->count; i++) {
        const struct field_node *p = &x->nodes[i];
        j = skip_to(y, j, p->element);
        const struct field_node *q = j < y->count && slice_equal(y->nodes[j].element, p->element) ? &y->nodes[j] : NULL;
        if (q == NULL)
            s->nodes[s->count++] = *p;
        else if (!whole || !q->member)
            set_push(s, p->element, p->member && !q->member, subtract(a, p->children, q->children, whole));
    }
    return set_done(s);
}

const struct field_set *field_set_difference(struct arena *a, const struct field_set *x, const struct field_set *y)
{
    return subtract(a, x, y, false);
}

const struct field_set *field_set_without(struct arena *a, const struct field_set *x, const struct field_set *y)
{
    return subtract(a, x, y, true);
}

bool field_set_equal(const struct field_set *x, const struct field_set *y)
{
    if (x == y)
        return true;
    if (x == NULL || y == NULL || x->count != y->count)
        return false;
    for (size_t i = 0; i < x->count; i++) {
        const struct field_node *p = &x->nodes[i], *q = &y->nodes[i];
        if (p->member != q->member || !slice_equal(p->element, q->element) ||
            !field_set_equal(p->children, q->children))
            return false;
    }
    return true;
}

const struct field_node *field_set_find(const struct field_set *s, struct slice element)
{
    size_t low = 0, high = s == NULL ? 0 : s->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = field_element_order(s->nodes[middle].element, element);
        if (order == 0)
            return &s->nodes[middle];
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

static const struct field_set *path_rest(struct arena *a, struct slice rest)
{
    if (rest.data == NULL)
        return NULL;
    struct slice element = slice_cut(&rest, ' ');
    struct field_nodes n = {0};
    field_nodes_add(&n, element, rest.data == NULL, path_rest(a, rest));
    return field_nodes_set(&n, a);
}

const struct field_set *field_set_path(struct arena *a, const char *path)
{
    return path_rest(a, arena_slice(a, slice_str(path)));
}

/* ---- FieldsV1 ---- */

static bool index_text(struct slice s)
{
    for (size_t i = 0; i < s.size; i++)
        if ((s.data[i] < '0' || s.data[i] > '9') && !(i == 0 && s.data[i] == '-' && s.size > 1))
            return false;
    return s.size > 0 && s.size < 20;
}

/* The canonical element of a written one; size 0: of a kind that is not known. */
static int element_parse(struct arena *a, struct slice key, struct slice *ret, struct err *reterr)
{
    struct json *v = NULL;
    struct json_doc *d;
    int code = 0;
    *ret = (struct slice){NULL, 0};
    if (key.size < 2 || key.data[1] != ':')
        return err_set(reterr, ERR_BAD_REQUEST, "missing colon in the path element \"%.*s\"",
                       (int)MIN(key.size, (size_t)200), key.data);
    struct slice rest = slice_from(key, 2);
    switch (key.data[0]) {
    case 'f': *ret = arena_slice(a, key); return 0;
    case 'i':
        if (!index_text(rest))
            return err_set(reterr, ERR_BAD_REQUEST, "a list index must be a number, not \"%.*s\"",
                           (int)MIN(rest.size, (size_t)200), rest.data);
        *ret = arena_slice(a, key);
        return 0;
    case 'k':
    case 'v':
        d = json_doc_new();
        code = json_parse(d, rest, &v, reterr);
        if (code == 0 && key.data[0] == 'k' && (json_type(v) != JSON_OBJECT || json_size(v) == 0))
            code = err_set(reterr, ERR_BAD_REQUEST, "the key of a list item must be an object, not %.*s",
                           (int)MIN(rest.size, (size_t)200), rest.data);
        if (code == 0)
            *ret = element_of(a, key.data[0] == 'k' ? "k:" : "v:", v);
        json_doc_free(d);
        return code;
    default: return 0;
    }
}

static int parse_level(struct arena *a, const struct json *v, const struct field_set **ret, bool *ret_self,
                       struct err *reterr)
{
    struct field_nodes n = {0};
    struct json_iterator i = json_iterate(v);
    int code = 0;
    *ret = NULL;
    *ret_self = false;
    if (json_type(v) != JSON_OBJECT && json_type(v) != JSON_NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "fieldsV1 must contain only objects");
    while (code == 0 && json_type(v) == JSON_OBJECT && json_next(&i)) {
        const struct field_set *children = NULL;
        struct slice element;
        bool self;
        if (slice_is(i.key, ".")) {
            *ret_self = true;
            continue;
        }
        code = element_parse(a, i.key, &element, reterr);
        if (code == 0 && element.size > 0)
            code = parse_level(a, i.value, &children, &self, reterr);
        if (code == 0 && element.size > 0)
            field_nodes_add(&n, element, self || children == NULL, children);
    }
    const struct field_set *made = field_nodes_set(&n, a);
    if (code == 0)
        *ret = made;
    return code;
}

int field_set_parse(struct arena *a, const struct json *v, const struct field_set **ret, struct err *reterr)
{
    bool self;
    return parse_level(a, v, ret, &self, reterr);
}

static bool level_is_written(const struct field_set *s, bool has_self, const struct json *fields)
{
    const size_t count = s == NULL ? 0 : s->count;
    if (json_type(fields) != JSON_OBJECT || json_size(fields) != count + has_self)
        return false;

    struct json_iterator i = json_iterate(fields);
    if (has_self && !(json_next(&i) && slice_is(i.key, ".")))
        return false;
    for (size_t k = 0; k < count && json_next(&i); k++) {
        const struct field_node *n = &s->nodes[k];
        if (!slice_equal(i.key, n->element) || !level_is_written(n->children, n->member && n->children != NULL, i.value))
            return false;
    }
    return true;
}

bool field_set_is_written(const struct field_set *s, const struct json *fields) { return level_is_written(s, false, fields); }

static bool node_touches(const struct json *inner, const struct field_node *n)
{
    return inner != NULL && n != NULL &&
           ((n->member && (json_size(inner) == 0 || json_get(inner, ".") != NULL)) || field_set_touches(inner, n->children));
}

/* Walks the smaller of the two. */
bool field_set_touches(const struct json *fields, const struct field_set *s)
{
    bool touches = false;
    if (s != NULL && s->count <= json_size(fields)) {
        for (size_t i = 0; i < s->count && !touches; i++)
            touches = node_touches(json_get_slice(fields, s->nodes[i].element), &s->nodes[i]);
        return touches;
    }
    for (struct json_iterator i = json_iterate(fields); s != NULL && !touches && json_next(&i);)
        touches = node_touches(i.value, field_set_find(s, i.key));
    return touches;
}

static void print_level(struct json_doc *d, struct json *out, const struct field_set *s)
{
    for (size_t i = 0; s != NULL && i < s->count; i++) {
        const struct field_node *n = &s->nodes[i];
        struct json *inner = json_new_object(d);
        if (n->member && n->children != NULL)
            json_add_named(d, inner, ".", 1, json_new_object(d));
        print_level(d, inner, n->children);
        json_add_slice(d, out, n->element, inner);
    }
}

struct json *field_set_json(struct json_doc *d, const struct field_set *s)
{
    struct json *out = json_new_object(d);
    print_level(d, out, s);
    return out;
}

/* ---- as people read it ---- */

void field_element_text(struct slice element, struct buf *out)
{
    struct slice rest = slice_from(element, 2);
    struct json_doc *d = json_doc_new();
    struct json *keys = NULL;
    switch (element.data[0]) {
    case 'f': buf_printf(out, ".%.*s", SLICE_ARGS(rest)); break;
    case 'v':
        buf_append_str(out, "[=");
        if (json_parse(d, rest, &keys, NULL) == 0) /* canonical, so it is JSON */
            json_print(keys, out);
        buf_append_char(out, ']');
        break;
    case 'k':
        buf_append_char(out, '[');
        if (json_parse(d, rest, &keys, NULL) == 0) { /* canonical, so it is JSON */
            struct json_iterator i = json_iterate(keys);
            while (json_next(&i)) {
                buf_printf(out, "%s%.*s=", i.position > 1 ? "," : "", SLICE_ARGS(i.key));
                json_print(i.value, out);
            }
        }
        buf_append_char(out, ']');
        break;
    default: buf_printf(out, "[%.*s]", SLICE_ARGS(rest));
    }
    json_doc_free(d);
}

static void each_below(const struct field_set *s, struct buf *path, void (*each)(void *arg, struct slice path),
                       void *arg)
{
    /* The members of a level come before those below it, as in Kubernetes' messages. */
    for (size_t i = 0; s != NULL && i < 2 * s->count; i++) {
        const struct field_node *n = &s->nodes[i % s->count];
        size_t mark = path->size;
        field_element_text(n->element, path);
        if (i >= s->count)
            each_below(n->children, path, each, arg);
        else if (n->member)
            each(arg, buf_slice(path));
        path->size = mark;
        path->data[mark] = '\0';
    }
}

void field_set_each(const struct field_set *s, void (*each)(void *arg, struct slice path), void *arg)
{
    struct buf path = {0};
    buf_append(&path, "", 0);
    each_below(s, &path, each, arg);
    buf_release(&path);
}
