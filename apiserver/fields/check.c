/* Paths, kinds and texts of validation errors. Values are shown as JSON, which is what users of Kubernetes see and search
 * for. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "common/mem.h"

#include <stdio.h>

static const struct {
    const char *reason, *text;
} kinds[] = {
    [CHECK_REQUIRED] = {"FieldValueRequired", "Required value"},
    [CHECK_INVALID] = {"FieldValueInvalid", "Invalid value"},
    [CHECK_NOT_SUPPORTED] = {"FieldValueNotSupported", "Unsupported value"},
    [CHECK_DUPLICATE] = {"FieldValueDuplicate", "Duplicate value"},
    [CHECK_FORBIDDEN] = {"FieldValueForbidden", "Forbidden"},
    [CHECK_TOO_LONG] = {"FieldValueTooLong", "Too long"},
    [CHECK_TOO_MANY] = {"FieldValueTooMany", "Too many"},
    [CHECK_TYPE] = {"FieldValueTypeInvalid", "Invalid value"},
    [CHECK_NOT_FOUND] = {"FieldValueNotFound", "Not found"},
};

const char *check_reason(enum check_kind kind) { return kinds[kind].reason; }

void check_clear(struct check *c)
{
    for (size_t i = 0; i < c->count; i++) {
        mem_free(c->errors[i].path);
        mem_free(c->errors[i].body);
    }
    mem_free(c->errors);
    c->errors = NULL;
    buf_release(&c->path);
    c->count = c->bytes = 0;
}

/* A full list may have lost errors. If its own were then removed, an invalid object would pass. */
static bool is_full(const struct check *c) { return c->count == CHECK_ERRORS_MAX || c->bytes >= CHECK_BYTES_MAX; }

static void discard(struct check *c, struct check_error *e)
{
    c->bytes -= MIN(c->bytes, strlen(e->body));
    mem_free(e->path);
    mem_free(e->body);
}

/* "a[12].b" and "a[3].b" are one place. */
static bool same_place(const char *a, const char *b)
{
    for (; *a == *b && *a != '\0'; a++, b++) {
        if (*a != '[')
            continue;
        while (a[1] >= '0' && a[1] <= '9')
            a++;
        while (b[1] >= '0' && b[1] <= '9')
            b++;
    }
    return *a == *b;
}

void check_forgive(struct check *c, const struct check *before)
{
    size_t kept = 0;
    if (is_full(c) && !is_full(before))
        return;
    for (size_t i = 0; i < c->count; i++) {
        bool known = false;
        for (size_t k = 0; k < before->count && !known; k++)
            known = before->errors[k].kind == c->errors[i].kind && strcmp(before->errors[k].body, c->errors[i].body) == 0 &&
                    same_place(before->errors[k].path, c->errors[i].path);
        if (!known) {
            c->errors[kept++] = c->errors[i];
            continue;
        }
        discard(c, &c->errors[i]);
    }
    c->count = kept;
}

void check_at_most(struct check *c, const struct json *v, size_t most)
{
    if (json_size(v) > most)
        check_fail(c, CHECK_TOO_MANY, NULL, "must have at most %zu items", most);
}

static bool is_at_or_below(const struct check *c, const struct check_error *e)
{
    return strncmp(e->path, c->path.data, c->path.size) == 0 && strchr(".[", e->path[c->path.size]) != NULL; /* or its end */
}

void check_supersede(struct check *c, const char *field)
{
    const size_t mark = check_enter(c, field);
    for (size_t i = 0; i < c->count; i++)
        c->errors[i].superseded |= is_at_or_below(c, &c->errors[i]);
    check_leave(c, mark);
}

void check_drop_superseded(struct check *c)
{
    size_t kept = 0;
    bool others = false;
    for (size_t i = 0; i < c->count; i++)
        others |= !c->errors[i].superseded;
    for (size_t i = 0; i < c->count; i++) {
        if (!others || !c->errors[i].superseded) {
            c->errors[kept++] = c->errors[i];
            continue;
        }
        discard(c, &c->errors[i]);
    }
    c->count = kept;
}

void check_forbid(struct check *c, const char *field, const char *text)
{
    check_supersede(c, field);
    check_fail_at(c, field, CHECK_FORBIDDEN, NULL, "%s", text);
}

void check_move(struct check *c, const char *field, const char *to)
{
    if (to == NULL && is_full(c))
        return;
    size_t kept = 0, mark = check_enter(c, field), size = c->path.size;
    for (size_t i = 0; i < c->count; i++) {
        struct check_error *e = &c->errors[i];
        if (is_at_or_below(c, e)) {
            char *moved = to == NULL ? NULL : mem_printf("%s%s", to, e->path + size);
            mem_free(e->path);
            e->path = moved;
        }
        if (e->path != NULL)
            c->errors[kept++] = *e;
        else
            discard(c, e);
    }
    c->count = kept;
    check_leave(c, mark);
}

size_t check_enter(struct check *c, const char *field)
{
    size_t mark = c->path.size;
    if (*field == '\0')
        return mark;
    if (mark != 0)
        buf_append_char(&c->path, '.');
    buf_append_str(&c->path, field);
    return mark;
}

size_t check_enter_index(struct check *c, size_t index)
{
    size_t mark = c->path.size;
    buf_append_char(&c->path, '[');
    buf_append_int(&c->path, (int64_t)index);
    buf_append_char(&c->path, ']');
    return mark;
}

size_t check_enter_key(struct check *c, struct slice key)
{
    size_t mark = c->path.size;
    buf_append_char(&c->path, '[');
    buf_append_slice(&c->path, key);
    buf_append_char(&c->path, ']');
    return mark;
}

size_t check_enter_item(struct check *c, const char *list, size_t index)
{
    const size_t mark = check_enter(c, list);
    (void)check_enter_index(c, index); /* `mark` undoes it */
    return mark;
}

size_t check_enter_entry(struct check *c, const char *map, struct slice key)
{
    const size_t mark = check_enter(c, map);
    (void)check_enter_key(c, key); /* `mark` undoes it */
    return mark;
}

void check_member(struct check *c, const struct json *v, const char *field,
                  void (*rule)(struct check *c, const struct json *value))
{
    const struct json *member = json_at(v, field);
    if (member == NULL)
        return;
    const size_t mark = check_enter(c, field);
    rule(c, member);
    check_leave(c, mark);
}

void check_leave(struct check *c, size_t mark)
{
    ASSERT(mark <= c->path.size);
    c->path.size = mark;
    if (c->path.data != NULL)
        c->path.data[mark] = '\0';
}

/* Go's JSON encoder escapes the characters of HTML. A plain string does not pass through it. */
static void append_value(const struct json *bad, struct buf *out)
{
    struct buf text = {0};
    if (json_type(bad) == JSON_STRING) {
        json_print_string(json_string(bad), out);
        return;
    }
    if (bad == NULL)
        buf_append_str(&text, "null");
    else
        json_print(bad, &text);
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] == '<' || text.data[i] == '>' || text.data[i] == '&')
            buf_printf(out, "\\u%04x", (unsigned)text.data[i]);
        else
            buf_append_char(out, text.data[i]);
    buf_release(&text);
}

static struct check_error *next_error(struct check *c)
{
    if (c->errors == NULL)
        c->errors = mem_alloc(CHECK_ERRORS_MAX * sizeof c->errors[0]);
    return &c->errors[c->count++];
}

static void add(struct check *c, enum check_kind kind, struct buf *body, const char *detail)
{
    if (*detail != '\0')
        buf_printf(body, ": %s", detail);
    if (is_full(c)) {
        buf_release(body);
        return;
    }
    c->bytes += body->size;
    /* A path without any name is written "[]" by Go's field package. */
    char *path = c->path.size == 0 ? mem_strdup("[]") : mem_slice_dup(buf_slice(&c->path));
    *next_error(c) = (struct check_error){.kind = kind, .path = path, .body = mem_slice_dup(buf_slice(body))};
    buf_release(body);
}

static bool shows_value(enum check_kind kind)
{
    return kind != CHECK_REQUIRED && kind != CHECK_FORBIDDEN && kind != CHECK_TOO_LONG && kind != CHECK_TOO_MANY;
}

static void fail(struct check *c, enum check_kind kind, const struct json *bad, const char *format, va_list args)
{
    char detail[1024];
    if (is_full(c)) /* the value may be long */
        return;
    (void)vsnprintf(detail, sizeof detail, format, args); /* cut when longer */
    struct buf body = {0};
    buf_append_str(&body, kinds[kind].text);
    if (shows_value(kind)) {
        buf_append_str(&body, ": ");
        append_value(bad, &body);
    }
    add(c, kind, &body, detail);
}

void check_take(struct check *c, const struct check *from)
{
    for (size_t i = 0; i < from->count && !is_full(c); i++) {
        const struct check_error *e = &from->errors[i];
        c->bytes += strlen(e->body);
        *next_error(c) = (struct check_error){e->kind, mem_strdup(e->path), mem_strdup(e->body), e->superseded};
    }
}

void check_fail(struct check *c, enum check_kind kind, const struct json *bad, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    fail(c, kind, bad, format, args);
    va_end(args);
}

void check_fail_at(struct check *c, const char *field, enum check_kind kind, const struct json *bad, const char *format,
                   ...)
{
    size_t mark = check_enter(c, field);
    va_list args;
    va_start(args, format);
    fail(c, kind, bad, format, args);
    va_end(args);
    check_leave(c, mark);
}

void check_fail_text(struct check *c, enum check_kind kind, struct slice bad, const char *format, ...)
{
    char detail[1024];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(detail, sizeof detail, format, args); /* cut when longer */
    va_end(args);
    struct buf body = {0};
    buf_printf(&body, "%s: ", kinds[kind].text);
    json_print_string(bad, &body);
    add(c, kind, &body, detail);
}

void check_fail_text_at(struct check *c, const char *field, enum check_kind kind, struct slice bad, const char *format,
                        ...)
{
    char detail[1024];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(detail, sizeof detail, format, args); /* cut when longer */
    va_end(args);
    size_t mark = check_enter(c, field);
    check_fail_text(c, kind, bad.data == NULL ? SLICE("") : bad, "%s", detail);
    check_leave(c, mark);
}

void check_fail_shown(struct check *c, const char *field, enum check_kind kind, const char *shown, const char *format,
                      ...)
{
    char detail[1024];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(detail, sizeof detail, format, args); /* cut when longer */
    va_end(args);
    struct buf body = {0};
    size_t mark = check_enter(c, field);
    buf_printf(&body, "%s%s%s", kinds[kind].text, shown == NULL ? "" : ": ", shown == NULL ? "" : shown);
    add(c, kind, &body, detail);
    check_leave(c, mark);
}

static void quoted_list(const char *const *allowed, struct buf *out)
{
    for (size_t i = 0; allowed[i] != NULL; i++)
        buf_printf(out, "%s\"%s\"", i == 0 ? "" : ", ", allowed[i]);
}

void check_fail_one_of(struct check *c, const struct json *bad, const char *const *allowed)
{
    struct buf list = {0};
    if (bad == NULL) { /* Go has "" for an absent string */
        check_fail_one_of_text(c, SLICE(""), allowed);
        return;
    }
    quoted_list(allowed, &list);
    check_fail(c, CHECK_NOT_SUPPORTED, bad, "supported values: %.*s", (int)list.size, list.data);
    buf_release(&list);
}

void check_fail_one_of_text(struct check *c, struct slice bad, const char *const *allowed)
{
    SCOPED(buf_release) struct buf list = {0};
    quoted_list(allowed, &list);
    check_fail_text(c, CHECK_NOT_SUPPORTED, bad, "supported values: %.*s", (int)list.size, list.data);
}

void check_fail_one_of_at(struct check *c, const char *field, const struct json *bad, const char *const *allowed)
{
    size_t mark = check_enter(c, field);
    check_fail_one_of(c, bad, allowed);
    check_leave(c, mark);
}

/* The message tells each error once; the causes of the Status hold them all. */
static bool said_before(const struct check *c, size_t index)
{
    for (size_t i = 0; i < index; i++)
        if (strcmp(c->errors[i].path, c->errors[index].path) == 0 &&
            strcmp(c->errors[i].body, c->errors[index].body) == 0)
            return true;
    return false;
}

void check_message(const struct check *c, struct buf *out)
{
    size_t begin = out->size, told = 0;
    buf_append_char(out, '[');
    for (size_t i = 0; i < c->count; i++) {
        if (said_before(c, i))
            continue;
        buf_printf(out, "%s%s: %s", told++ == 0 ? "" : ", ", c->errors[i].path, c->errors[i].body);
    }
    if (told > 1)
        buf_append_char(out, ']');
    else
        memmove(out->data + begin, out->data + begin + 1, out->size-- - begin); /* with its terminator */
}
