/* Parses and evaluates JSON paths. */
#include "common/base.h"

#include "apiserver/fields/print/json_path.h"

#include <stdio.h>
#include <stdlib.h>

#define WORK_MAX 1000000 /* bytes of the path and values that one search looks at; `..` and unions multiply them */

/* One step, cut from the front of a path. */
struct step {
    enum { STEP_NAME, STEP_SLICE, STEP_ALL, STEP_DESCENT, STEP_UNION, STEP_FILTER } kind;
    struct buf name;          /* STEP_NAME, without its escapes */
    int64_t from, to, stride; /* STEP_SLICE; negative bounds count from the end */
    struct slice members;     /* STEP_UNION: separated by commas */
    struct slice left, right; /* STEP_FILTER: a path, and a path or a literal */
    struct slice comparison;  /* empty: `left` must exist */
};

static bool ends_name(char c) { return c == '.' || c == '[' || c == ' '; }

/* Appends a name up to its end, or with `whole` all of the text. Returns the rest. */
static struct slice unescape(struct slice text, bool whole, struct buf *out)
{
    size_t i = 0;
    buf_append(out, "", 0);
    for (; i < text.size && (whole || !ends_name(text.data[i])); i++) {
        i += text.data[i] == '\\' && i + 1 < text.size ? 1 : 0;
        buf_append_char(out, text.data[i]);
    }
    return slice_from(text, i);
}

/* Parses a quoted string into `ret`, without its quotes. False: there is none. */
static bool quoted(struct slice text, struct slice *ret)
{
    if (text.size < 2 || (text.data[0] != '"' && text.data[0] != '\'') || text.data[text.size - 1] != text.data[0])
        return false;
    *ret = slice_of(text.data + 1, text.size - 2);
    return true;
}

static bool is_comparing(char c) { return c == '=' || c == '!' || c == '<' || c == '>'; }

/* `?(@.type=="Ready")` */
static int filter_step(struct slice text, struct step *ret, struct err *reterr)
{
    if (!slice_has_prefix(text, SLICE("?(")) || text.data[text.size - 1] != ')')
        return err_set(reterr, ERR_INVALID, "a filter must have the form ?(@.name==\"value\")");
    const struct slice inside = slice_of(text.data + 2, text.size - 3);
    size_t at = 0, end;
    while (at < inside.size && !is_comparing(inside.data[at]))
        at++;
    for (end = at; end < inside.size && is_comparing(inside.data[end]);)
        end++;
    ret->kind = STEP_FILTER;
    ret->left = slice_trim(slice_of(inside.data, at));
    ret->comparison = slice_of(inside.data + at, end - at);
    ret->right = slice_trim(slice_from(inside, end));
    return slice_find(inside, '?') < at ? err_set(reterr, ERR_INVALID, "filters cannot be nested") : 0;
}

/* An empty text leaves *ret as it is. */
static bool read_bound(struct slice text, int64_t *ret)
{
    const bool minus = text.size > 0 && text.data[0] == '-';
    int64_t value = 0;
    for (size_t i = minus; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9' || i > 9)
            return false;
        value = value * 10 + (text.data[i] - '0');
    }
    if (text.size > 0)
        *ret = minus ? -value : value;
    return text.size != 1 || !minus;
}

/* `1`, `1:3`, `-2:`, `::2`. An empty one is `0`. */
static int slice_step(struct slice text, struct step *ret, struct err *reterr)
{
    struct slice rest = text;
    *ret = (struct step){.kind = STEP_SLICE, .to = INT32_MAX, .stride = 1};
    bool valid = read_bound(slice_cut(&rest, ':'), &ret->from);
    if (rest.data != NULL)
        valid = valid && read_bound(slice_cut(&rest, ':'), &ret->to) && read_bound(rest, &ret->stride);
    else if (ret->from != -1)
        ret->to = ret->from + 1;
    if (!valid || ret->stride <= 0)
        return err_set(reterr, ERR_INVALID, "invalid array index %.*s", (int)MIN(text.size, (size_t)40), text.data);
    return 0;
}

/* What brackets hold, other than a filter or a union. */
static int member_step(struct slice text, struct step *ret, struct err *reterr)
{
    struct slice name;
    *ret = (struct step){.kind = STEP_NAME};
    if (!quoted(text, &name))
        return slice_step(slice_is(text, "*") ? SLICE(":") : text, ret, reterr);
    (void)unescape(name, true, &ret->name); /* nothing is left */
    return 0;
}

/* The position of the closing bracket. Brackets inside quotes do not count. */
static size_t bracket_end(struct slice s)
{
    char quote = '\0';
    size_t depth = 0;
    for (size_t i = 0; i < s.size; i++) {
        char c = s.data[i];
        if (quote != '\0')
            quote = c == quote ? '\0' : quote;
        else if (c == '"' || c == '\'')
            quote = c;
        else if (c == '[')
            depth++;
        else if (c == ']' && --depth == 0)
            return i;
    }
    return s.size;
}

static int bracket_step(struct slice *rest, struct step *ret, struct err *reterr)
{
    size_t end = bracket_end(*rest);
    if (end == rest->size)
        return err_set(reterr, ERR_INVALID, "unterminated array");
    struct slice inside = slice_trim(slice_of(rest->data + 1, end - 1));
    *rest = slice_from(*rest, end + 1);
    if (inside.size > 0 && inside.data[0] == '?')
        return filter_step(inside, ret, reterr);
    if (slice_find(inside, ',') == inside.size)
        return member_step(inside, ret, reterr);
    *ret = (struct step){.kind = STEP_UNION, .members = inside};
    return 0;
}

/* Blanks, and the signs for the current and the root object, select nothing. */
static struct slice skip_signs(struct slice path)
{
    while (path.size > 0 && (path.data[0] == ' ' || path.data[0] == '@' || path.data[0] == '$'))
        path = slice_from(path, 1);
    return path;
}

static int next_step(struct slice *rest, struct step *ret, struct err *reterr)
{
    int code = 0;
    *ret = (struct step){.kind = STEP_NAME};
    if (slice_has_prefix(*rest, SLICE(".."))) {
        ret->kind = STEP_DESCENT;
        *rest = slice_from(*rest, 2);
        return 0;
    }
    if (rest->data[0] == '.')
        *rest = slice_from(*rest, 1);
    if (rest->size > 0 && rest->data[0] == '[') {
        code = bracket_step(rest, ret, reterr);
    } else {
        *rest = unescape(*rest, false, &ret->name);
        ret->kind = slice_is(buf_slice(&ret->name), "*") ? STEP_ALL : STEP_NAME;
    }
    *rest = skip_signs(*rest);
    return code;
}

int json_path_check(struct slice path, struct err *reterr)
{
    size_t steps = 0;
    int code = 0;
    for (path = skip_signs(path); code == 0 && path.size > 0;) {
        struct step s;
        code = next_step(&path, &s, reterr);
        if (code == 0 && ++steps > JSON_PATH_STEPS_MAX)
            code = err_set(reterr, ERR_INVALID, "it has more than %d steps", JSON_PATH_STEPS_MAX);
        buf_release(&s.name);
    }
    return code;
}

struct search {
    size_t work, depth;
};

static const struct json *first(struct search *x, struct slice path, const struct json *v);

static struct slice scalar_text(const struct json *v)
{
    if (json_type(v) == JSON_BOOL)
        return json_bool(v, false) ? SLICE("true") : SLICE("false");
    return json_type(v) == JSON_NUMBER ? json_number_text(v) : json_string(v);
}

static double number_of(struct slice text)
{
    char digits[64];
    (void)snprintf(digits, sizeof digits, "%.*s", SLICE_ARGS(text)); /* further digits change no double */
    return strtod(digits, NULL);
}

static bool passes(struct search *x, const struct step *s, const struct json *v)
{
    const struct json *left = first(x, skip_signs(s->left), v);
    struct slice right = s->right;
    if (left == NULL || s->comparison.size == 0)
        return left != NULL;
    if (!quoted(right, &right) && right.size > 0 && (right.data[0] == '@' || right.data[0] == '.'))
        right = scalar_text(first(x, skip_signs(right), v));
    const struct slice text = scalar_text(left);
    if (text.data == NULL || right.data == NULL)
        return false;
    const double difference =
        json_type(left) == JSON_NUMBER ? number_of(text) - number_of(right) : slice_compare(text, right);
    if (slice_is(s->comparison, "!="))
        return difference != 0;
    const char sign = difference < 0 ? '<' : difference > 0 ? '>' : '=';
    return slice_find(s->comparison, sign) < s->comparison.size;
}

static bool in_slice(const struct step *s, int64_t index, int64_t size)
{
    const int64_t from = s->from < 0 ? s->from + size : s->from, to = s->to < 0 ? s->to + size : s->to;
    return from >= 0 && index >= from && index < to && (index - from) % s->stride == 0;
}

static const struct json *first_after(struct search *x, const struct step *s, struct slice rest, const struct json *v)
{
    const struct json *found = NULL;
    if (s->kind == STEP_NAME)
        return first(x, rest, json_get_slice(v, buf_slice(&s->name)));
    for (struct slice members = s->members; members.data != NULL && found == NULL && x->work < WORK_MAX;) {
        struct step member;
        if (member_step(slice_trim(slice_cut(&members, ',')), &member, NULL) == 0)
            found = first_after(x, &member, rest, v);
        buf_release(&member.name);
    }
    if (s->kind == STEP_DESCENT)
        found = first(x, rest, v);
    if (s->kind == STEP_UNION || (s->kind != STEP_ALL && s->kind != STEP_DESCENT && json_type(v) != JSON_ARRAY))
        return found;
    for (struct json_iterator i = json_iterate(v); found == NULL && x->work++ < WORK_MAX && json_next(&i);) {
        if (s->kind == STEP_DESCENT)
            found = first_after(x, s, rest, i.value);
        else if (s->kind == STEP_ALL ||
                 (s->kind == STEP_FILTER ? passes(x, s, i.value)
                                         : in_slice(s, (int64_t)i.position - 1, (int64_t)json_size(v))))
            found = first(x, rest, i.value);
    }
    return found;
}

static const struct json *first(struct search *x, struct slice path, const struct json *v)
{
    struct step s;
    if (v == NULL || path.size == 0)
        return v;
    x->work += path.size;
    if (x->work >= WORK_MAX || x->depth > 2 * JSON_PATH_STEPS_MAX)
        return NULL;
    x->depth++;
    const struct json *found = next_step(&path, &s, NULL) == 0 ? first_after(x, &s, path, v) : NULL;
    x->depth--;
    buf_release(&s.name);
    return found;
}

const struct json *json_path_first(struct slice path, const struct json *v)
{
    return first(&(struct search){.work = 0}, skip_signs(path), v);
}

bool json_path_simple(struct slice path, struct buf *out)
{
    bool simple = path.size > 0 && path.data[0] == '.';
    while (simple && path.size > 0) {
        struct step s;
        simple = next_step(&path, &s, NULL) == 0 && s.kind == STEP_NAME && s.name.size > 0 &&
                 slice_find(buf_slice(&s.name), '.') == s.name.size;
        if (simple)
            buf_printf(out, "%s%s", out->size == 0 ? "" : ".", s.name.data);
        buf_release(&s.name);
    }
    return simple;
}
