/* Parses and evaluates JSON paths. */
#include "common/base.h"

#include "apiserver/fields/print/json_path.h"

/* One step, cut from the front of a path. */
struct step {
    enum { STEP_NAME, STEP_INDEX, STEP_ALL, STEP_FILTER } kind;
    struct buf name;     /* STEP_NAME, without its escapes */
    int64_t index;       /* STEP_INDEX; negative ones count from the end */
    struct slice path;   /* STEP_FILTER: after the '@' */
    struct slice wanted; /* the string or number to match; data NULL: any value */
    bool differs;        /* != */
};

static bool ends_name(char c) { return c == '.' || c == '[' || c == ' '; }

static int name_step(struct slice *rest, struct step *ret, struct err *reterr)
{
    size_t i = 0;
    for (; i < rest->size && !ends_name(rest->data[i]); i++) {
        i += rest->data[i] == '\\' && i + 1 < rest->size ? 1 : 0;
        buf_append_char(&ret->name, rest->data[i]);
    }
    *rest = slice_from(*rest, i);
    ret->kind = ret->name.size == 1 && ret->name.data[0] == '*' ? STEP_ALL : STEP_NAME;
    return ret->name.size > 0 ? 0 : err_set(reterr, ERR_INVALID, "a name is missing");
}

/* Parses a quoted string into `ret`, without its quotes. False: there is none. */
static bool quoted(struct slice text, struct slice *ret)
{
    if (text.size < 2 || (text.data[0] != '"' && text.data[0] != '\'') || text.data[text.size - 1] != text.data[0])
        return false;
    *ret = slice_of(text.data + 1, text.size - 2);
    return true;
}

/* `?(@.type=="Ready")` */
static int filter_step(struct slice text, struct step *ret, struct err *reterr)
{
    if (!slice_has_prefix(text, SLICE("?(@")) || text.data[text.size - 1] != ')')
        return err_set(reterr, ERR_INVALID, "a filter must have the form ?(@.name==\"value\")");
    struct slice inside = slice_of(text.data + 3, text.size - 4);
    size_t at = 0;
    while (at + 1 < inside.size && !(inside.data[at + 1] == '=' && (inside.data[at] == '=' || inside.data[at] == '!')))
        at++;
    bool compares = at + 1 < inside.size;
    ret->kind = STEP_FILTER;
    ret->path = slice_trim(compares ? slice_of(inside.data, at) : inside);
    if (!compares)
        return 0;
    ret->differs = inside.data[at] == '!';
    ret->wanted = slice_trim(slice_from(inside, at + 2));
    (void)quoted(ret->wanted, &ret->wanted); /* a number has no quotes */
    return 0;
}

static int index_step(struct slice text, struct step *ret, struct err *reterr)
{
    bool minus = text.size > 0 && text.data[0] == '-';
    struct slice digits = minus ? slice_from(text, 1) : text;
    ret->kind = STEP_INDEX;
    if (digits.size == 0 || digits.size > 9)
        return err_set(reterr, ERR_INVALID, "invalid array index %.*s", (int)MIN(text.size, (size_t)40), text.data);
    for (size_t i = 0; i < digits.size; i++) {
        if (digits.data[i] < '0' || digits.data[i] > '9')
            return err_set(reterr, ERR_INVALID, "invalid array index %.*s", (int)MIN(text.size, (size_t)40), text.data);
        ret->index = ret->index * 10 + (digits.data[i] - '0');
    }
    ret->index = minus ? -ret->index : ret->index;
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
    struct slice name;
    if (end == rest->size)
        return err_set(reterr, ERR_INVALID, "unterminated array");
    struct slice inside = slice_trim(slice_of(rest->data + 1, end - 1));
    *rest = slice_from(*rest, end + 1);
    if (slice_is(inside, "*")) {
        ret->kind = STEP_ALL;
        return 0;
    }
    if (inside.size > 0 && inside.data[0] == '?')
        return filter_step(inside, ret, reterr);
    if (!quoted(inside, &name))
        return index_step(inside, ret, reterr);
    ret->kind = STEP_NAME;
    buf_append_slice(&ret->name, name);
    return 0;
}

static int next_step(struct slice *rest, struct step *ret, struct err *reterr)
{
    *ret = (struct step){.kind = STEP_NAME};
    if (rest->data[0] == '[')
        return bracket_step(rest, ret, reterr);
    if (rest->data[0] == '.')
        *rest = slice_from(*rest, 1);
    if (rest->size > 0 && rest->data[0] == '[')
        return bracket_step(rest, ret, reterr);
    return name_step(rest, ret, reterr);
}

int json_path_check(struct slice path, struct err *reterr)
{
    size_t steps = 0;
    int code = 0;
    while (code == 0 && path.size > 0) {
        struct step s;
        code = next_step(&path, &s, reterr);
        if (code == 0 && s.kind == STEP_FILTER)
            code = json_path_check(s.path, reterr);
        if (code == 0 && ++steps > JSON_PATH_STEPS_MAX)
            code = err_set(reterr, ERR_INVALID, "it has more than %d steps", JSON_PATH_STEPS_MAX);
        buf_release(&s.name);
    }
    return code;
}

struct match {
    const struct step *step;
    bool found;
};

static void match_one(void *arg, const struct json *v)
{
    struct match *m = arg;
    struct buf text = {0};
    if (json_type(v) == JSON_STRING)
        buf_append_slice(&text, json_string(v));
    else
        json_print(v, &text);
    m->found =
        m->found || m->step->wanted.data == NULL || slice_equal(buf_slice(&text), m->step->wanted) != m->step->differs;
    buf_release(&text);
}

static bool passes(const struct step *s, const struct json *v)
{
    struct match m = {.step = s};
    json_path_each(s->path, v, match_one, &m);
    return m.found;
}

void json_path_each(struct slice path, const struct json *v, void (*each)(void *arg, const struct json *v), void *arg)
{
    struct step s;
    if (v == NULL)
        return;
    if (path.size == 0) {
        each(arg, v);
        return;
    }
    int code = next_step(&path, &s, NULL);
    if (code == 0 && s.kind == STEP_NAME)
        json_path_each(path, json_get_slice(v, buf_slice(&s.name)), each, arg);
    else if (code == 0 && s.kind == STEP_INDEX && json_type(v) == JSON_ARRAY && s.index >= -(int64_t)json_size(v))
        json_path_each(path, json_element(v, (size_t)(s.index < 0 ? s.index + (int64_t)json_size(v) : s.index)), each,
                       arg);
    struct json_iterator i = json_iterate(v);
    while (code == 0 && (s.kind == STEP_ALL || s.kind == STEP_FILTER) && json_next(&i))
        if (s.kind == STEP_ALL || passes(&s, i.value))
            json_path_each(path, i.value, each, arg);
    buf_release(&s.name);
}

bool json_path_simple(struct slice path, struct buf *out)
{
    bool simple = path.size > 0 && path.data[0] == '.';
    while (simple && path.size > 0) {
        struct step s;
        simple = next_step(&path, &s, NULL) == 0 && s.kind == STEP_NAME &&
                 slice_find(buf_slice(&s.name), '.') == s.name.size;
        if (simple)
            buf_printf(out, "%s%s", out->size == 0 ? "" : ".", s.name.data);
        buf_release(&s.name);
    }
    return simple;
}
