/* Which spellings of a quantity are stored, and which differences between two objects are only spellings. */
#include "common/base.h"

#include "apiserver/fields/quantity_spelling.h"
#include "common/decimal.h"
#include "common/kube/quantity.h"

#include <ctype.h>

/* --- stored spellings --- */

#define DECIMAL_DIGITS_MAX 18 /* Kubernetes prints longer numbers anew */
#define BINARY_DIGITS_MAX 14  /* less three for each power of 1024 */

static struct slice cut_digits(struct slice *text)
{
    size_t n = 0;
    while (n < text->size && isdigit((unsigned char)text->data[n]))
        n++;

    const struct slice digits = slice_of(text->data, n);
    *text = slice_from(*text, n);
    return digits;
}

static bool cut_any(struct slice *text, const char *characters)
{
    const bool found = text->size > 0 && strchr(characters, text->data[0]) != NULL;
    *text = slice_from(*text, found ? 1 : 0);
    return found;
}

/* The power of ten of a suffix. A binary suffix counts as its decimal namesake. */
static int64_t power_of(struct slice suffix)
{
    static const char letters[] = "num kMGTPE";
    if (suffix.size == 0)
        return 0;
    if (suffix.size == 1 || suffix.data[1] == 'i')
        return 3 * (strchr(letters, suffix.data[0] == 'K' ? 'k' : suffix.data[0]) - letters) - 9;

    suffix = slice_from(suffix, 1);
    const bool negative = suffix.data[0] == '-';
    (void)cut_any(&suffix, "+-"); /* the sign is optional */
    return decimal_parse(suffix, INT32_MAX) * (negative ? -1 : 1);
}

bool quantity_spelling_stays(struct slice text, bool rounded)
{
    char digits[DECIMAL_DIGITS_MAX];
    (void)cut_any(&text, "+-"); /* the sign is optional */
    while (text.size > 0 && text.data[0] == '0')
        text = slice_from(text, 1);
    const struct slice whole = cut_digits(&text), fraction = cut_any(&text, ".") ? cut_digits(&text) : SLICE("");
    if (whole.size == 0 || whole.size + fraction.size > sizeof digits)
        return false;

    const int64_t scale = power_of(text) - (int64_t)fraction.size;
    if (slice_has_suffix(text, SLICE("i")))
        return fraction.size == 0 && (int64_t)whole.size + scale <= BINARY_DIGITS_MAX &&
               decimal_parse(whole, INT64_MAX) % 8 != 0;

    memcpy(digits, whole.data, whole.size);
    memcpy(digits + whole.size, fraction.data, fraction.size);
    return scale % 3 == 0 && scale >= (rounded ? -3 : -9) &&
           !slice_has_suffix(slice_of(digits, whole.size + fraction.size), SLICE("000"));
}

/* --- comparison ---
 *
 * These functions tell whether `was` has a respelled quantity. With a document, they also give it the new spelling. */

static bool is_respelled(const struct json *was, const struct json *now)
{
    struct quantity a, b;
    return json_type(now) == JSON_STRING && !json_same(now, was) && quantity_parse(json_string(now), &a, NULL) == 0 &&
           quantity_parse(json_string(was), &b, NULL) == 0 && quantity_compare(a, b) == 0;
}

/* Both maps are sorted by key. The map is replaced, because replacing a member ends an iteration. */
static bool align_map(struct json_doc *d, struct json *holder, const char *name, const struct json *now)
{
    struct json *out = d == NULL ? NULL : json_new_object(d);
    struct json_iterator i = json_iterate(json_get(holder, name)), other = json_iterate(now);
    bool more = json_next(&other), found = false;
    while (json_next(&i)) {
        while (more && slice_compare(other.key, i.key) < 0)
            more = json_next(&other);
        const bool respelled = more && slice_equal(other.key, i.key) && is_respelled(i.value, other.value);
        found |= respelled;
        if (d != NULL)
            json_add_slice(d, out, i.key, json_copy(d, respelled ? other.value : i.value));
    }

    if (d != NULL)
        json_set(d, holder, name, out);
    return found;
}

static bool align_object(struct json_doc *d, const struct type *t, struct json *was, const struct json *now);

static bool align_list(struct json_doc *d, const struct type *t, struct json *was, const struct json *now)
{
    struct json_iterator i = json_iterate(was), other = json_iterate(now);
    bool found = false;
    while (json_next(&i) && json_next(&other))
        found |= align_object(d, t, i.value, other.value);
    return found;
}

static bool align_member(struct json_doc *d, const struct field *f, struct json *holder, const struct json *now)
{
    struct json *was = json_get(holder, f->name);
    if (now == NULL || was == NULL || json_same(now, was))
        return false;
    if (f->type == FIELD_OBJECT && f->shape == FIELD_ONE)
        return align_object(d, f->object, was, now);
    if (f->type == FIELD_OBJECT)
        return f->shape == FIELD_LIST && align_list(d, f->object, was, now);
    if (f->shape == FIELD_MAP)
        return align_map(d, holder, f->name, now);
    if (!is_respelled(was, now))
        return false;

    if (d != NULL)
        json_set(d, holder, f->name, json_copy(d, now));
    return true;
}

static bool align_object(struct json_doc *d, const struct type *t, struct json *was, const struct json *now)
{
    bool found = false;
    for (const struct field *f = type_fields(t); f->name != NULL; f++) {
        if (f->flags & FIELD_INLINE)
            found |= align_object(d, f->object, was, now);
        else if ((f->type == FIELD_OBJECT || f->type == FIELD_QUANTITY) && strcmp(f->name, "metadata") != 0)
            found |= align_member(d, f, was, json_get(now, f->name));
    }
    return found;
}

const struct json *quantity_spelling_align(struct json_doc *d, const struct type *t, const struct json *old,
                                           const struct json *object)
{
    if (t->rules != NULL || !align_object(NULL, t, (struct json *)(uintptr_t)old, object)) /* this pass only reads */
        return old;

    struct json *copy = json_copy(d, old);
    (void)align_object(d, t, copy, object); /* known to be true */
    return copy;
}
