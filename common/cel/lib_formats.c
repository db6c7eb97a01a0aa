/* Kubernetes' named formats: format.dns1123Label().validate(s) returns the errors of s, or none. */
#include "common/base.h"

#include "common/encoding/base64.h"
#include "common/cel/functions.h"
#include "common/cel/text.h"
#include "common/cel/url.h"
#include "common/kube/names.h"

typedef int check_function(struct slice s, struct err *reterr);

/* Checks a name prefix, which may end with a dash. */
static int prefix_check(struct slice s, check_function *check, struct err *reterr)
{
    struct buf whole = {0};
    if (s.size < 2 || s.data[s.size - 1] != '-' || s.size > NAME_SUBDOMAIN_MAX + 1)
        return check(s, reterr);
    buf_append(&whole, s.data, s.size - 2);
    buf_append_char(&whole, 'a');
    int code = check(buf_slice(&whole), reterr);
    buf_release(&whole);
    return code;
}

static int label_prefix(struct slice s, struct err *reterr) { return prefix_check(s, name_check_label, reterr); }
static int subdomain_prefix(struct slice s, struct err *reterr)
{
    return prefix_check(s, name_check_subdomain, reterr);
}
static int label1035_prefix(struct slice s, struct err *reterr)
{
    return prefix_check(s, name_check_label1035, reterr);
}

static int uri(struct slice s, struct err *reterr)
{
    struct url ignored;
    const char *wrong = url_parse(s, &ignored);
    return wrong == NULL ? 0 : err_set(reterr, ERR_INVALID, "parse \"%.*s\": %s", SLICE_ARGS(s), wrong);
}

/* 32 digits, with dashes in the usual places or without any of them. */
static int uuid(struct slice s, struct err *reterr)
{
    size_t digits = 0;
    bool good = true;
    for (size_t i = 0; i < s.size && good; i++) {
        char c = s.data[i];
        bool place = digits == 8 || digits == 12 || digits == 16 || digits == 20;
        if (c == '-' && place && i > 0 && s.data[i - 1] != '-')
            continue;
        good = (c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'f');
        digits++;
    }
    return good && digits == 32 ? 0 : err_set(reterr, ERR_INVALID, "does not match the UUID format");
}

static int byte(struct slice s, struct err *reterr)
{
    SCOPED(buf_release) struct buf out = {0};
    bool good =
        s.size % 4 == 0 && slice_find(s, '-') == s.size && slice_find(s, '_') == s.size && base64_decode(s, &out) == 0;
    return good ? 0 : err_set(reterr, ERR_INVALID, "invalid base64");
}

static bool is_time(struct slice s)
{
    struct arena arena = {0};
    struct cel_run run = {.arena = &arena};
    bool good = cel_timestamp_parse(&run, s).kind == CEL_TIMESTAMP;
    arena_clear(&arena);
    return good;
}

static int date(struct slice s, struct err *reterr)
{
    char text[] = "0000-00-00T00:00:00Z";
    if (s.size == 10)
        memcpy(text, s.data, 10);
    return s.size == 10 && is_time(SLICE(text)) ? 0 : err_set(reterr, ERR_INVALID, "invalid date");
}

static int date_time(struct slice s, struct err *reterr)
{
    return is_time(s) ? 0 : err_set(reterr, ERR_INVALID, "invalid datetime");
}

struct format {
    const char *name;
    check_function *check;
};

#define FORMATS(X)                                                                                                     \
    X(dns1123Label, name_check_label)                                                                                  \
    X(dns1123Subdomain, name_check_subdomain)                                                                          \
    X(dns1035Label, name_check_label1035)                                                                              \
    X(qualifiedName, name_check_qualified)                                                                             \
    X(dns1123LabelPrefix, label_prefix)                                                                                \
    X(dns1123SubdomainPrefix, subdomain_prefix)                                                                        \
    X(dns1035LabelPrefix, label1035_prefix)                                                                            \
    X(labelValue, name_check_label_value)                                                                              \
    X(uri, uri)                                                                                                        \
    X(uuid, uuid)                                                                                                      \
    X(byte, byte)                                                                                                      \
    X(date, date)                                                                                                      \
    X(datetime, date_time)

enum {
#define X(name, check) FORMAT_##name,
    FORMATS(X)
#undef X
};

static const struct format formats[] = {
#define X(name, check) {#name, check},
    FORMATS(X)
#undef X
};

static bool equal(const void *a, const void *b) { return a == b; }

static const struct cel_opaque class = {.type = {.kind = CEL_OPAQUE, .name = "kubernetes.NamedFormat"}, .equal = equal};

static struct cel_value made(const struct format *f)
{
    return (struct cel_value){.kind = CEL_OPAQUE, .opaque = {&class, f}};
}

static struct cel_value named(struct cel_run *r, const struct cel_value *a)
{
    for (size_t i = 0; i < ARRAY_LEN(formats); i++)
        if (slice_is(a[0].text, formats[i].name))
            return cel_optional_of(r, made(&formats[i]));
    return cel_optional_none();
}

static struct cel_value validate(struct cel_run *r, const struct cel_value *a)
{
    struct err why;
    const struct format *f = a[0].opaque.data;
    if (f->check(a[1].text, &why) == 0)
        return cel_optional_none();
    struct cel_value text = cel_string(slice_str(arena_strdup(r->arena, slice_str(why.message))));
    return cel_optional_of(r, cel_list_of(r, arena_dup(r->arena, &text, sizeof text), 1));
}

#define X(name, check)                                                                                                 \
    static struct cel_value format_##name(struct cel_run *r UNUSED, const struct cel_value *a UNUSED)                  \
    {                                                                                                                  \
        return made(&formats[FORMAT_##name]);                                                                          \
    }
FORMATS(X)
#undef X

const struct cel_function cel_formats[] = {
#define X(name, check) {"format." #name, "() kubernetes.NamedFormat", format_##name, COST_ONE},
    FORMATS(X)
#undef X
        {"format.named", "(string) optional_type(kubernetes.NamedFormat)", named, COST_ONE},
    {"validate", ".(kubernetes.NamedFormat, string) optional_type(list(string))", validate, COST_TEXT},
    {0},
};
