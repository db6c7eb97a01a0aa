/* Semantic versions (semver.org): "1.2.3-rc.1+build". The error messages are Kubernetes'. */
#include "common/base.h"

#include "common/cel/functions.h"

#include <ctype.h>

#define S "kubernetes.Semver"

struct version {
    uint64_t numbers[3];
    struct slice prerelease; /* identifiers with dots between them; build metadata has no meaning and is dropped */
};

static bool is_numeric(struct slice s)
{
    for (size_t i = 0; i < s.size; i++)
        if (!isdigit((unsigned char)s.data[i]))
            return false;
    return true;
}

static bool is_identifier(struct slice s)
{
    for (size_t i = 0; i < s.size; i++)
        if (!isalnum((unsigned char)s.data[i]) && s.data[i] != '-')
            return false;
    return true;
}

static bool has(struct slice s, char c) { return slice_find(s, c) < s.size; }
static int order(uint64_t a, uint64_t b) { return (a > b) - (a < b); }

/* Numbers have no leading zeros, so the longer one is the larger. They come before words. */
static int compare_identifiers(struct slice a, struct slice b)
{
    if (is_numeric(a) != is_numeric(b))
        return is_numeric(a) ? -1 : 1;
    if (is_numeric(a) && a.size != b.size)
        return order(a.size, b.size);
    const int sign = slice_compare(a, b);
    return (sign > 0) - (sign < 0);
}

static int compare_versions(const struct version *a, const struct version *b)
{
    struct slice x = a->prerelease, y = b->prerelease;
    int sign = 0;
    for (size_t i = 0; i < 3 && sign == 0; i++)
        sign = order(a->numbers[i], b->numbers[i]);
    if (sign == 0 && (x.size == 0 || y.size == 0)) /* a release follows its prereleases */
        return order(x.size == 0, y.size == 0);
    while (sign == 0 && x.size > 0 && y.size > 0)
        sign = compare_identifiers(slice_cut(&x, '.'), slice_cut(&y, '.'));
    return sign != 0 ? sign : order(x.size, y.size);
}

static bool equal(const void *a, const void *b) { return compare_versions(a, b) == 0; }

static const struct cel_opaque class = {.type = {.kind = CEL_OPAQUE, .name = S}, .equal = equal};

/* Parsing. These functions return null, or an error. */

static struct cel_value read_number(struct cel_run *r, struct slice text, const char *name, uint64_t *ret)
{
    bool fits = true;
    if (!is_numeric(text))
        return cel_error_of(r, "Invalid character(s) found in %c%s number \"%.*s\"", tolower(name[0]), name + 1,
                            SLICE_ARGS(text));
    if (text.size > 1 && text.data[0] == '0')
        return cel_error_of(r, "%s number must not contain leading zeroes \"%.*s\"", name, SLICE_ARGS(text));
    *ret = 0;
    for (size_t i = 0; i < text.size && fits; i++)
        fits = !__builtin_mul_overflow(*ret, 10, ret) && !__builtin_add_overflow(*ret, text.data[i] - '0', ret);
    if (text.size == 0)
        return cel_error("strconv.ParseUint: parsing \"\": invalid syntax");
    return fits ? cel_null()
                : cel_error_of(r, "strconv.ParseUint: parsing \"%.*s\": value out of range", SLICE_ARGS(text));
}

static struct cel_value check_identifier(struct cel_run *r, struct slice one, bool prerelease)
{
    uint64_t number;
    if (one.size == 0)
        return cel_error(prerelease ? "Prerelease is empty" : "Build meta data is empty");
    if (!is_identifier(one))
        return cel_error_of(r, "Invalid character(s) found in %s \"%.*s\"",
                            prerelease ? "prerelease" : "build meta data", SLICE_ARGS(one));
    if (!prerelease || !is_numeric(one))
        return cel_null();
    if (one.size > 1 && one.data[0] == '0')
        return cel_error_of(r, "Numeric PreRelease version must not contain leading zeroes \"%.*s\"", SLICE_ARGS(one));
    return read_number(r, one, "Prerelease", &number);
}

static struct cel_value check_identifiers(struct cel_run *r, struct slice rest, bool prerelease)
{
    struct cel_value problem = cel_null();
    for (bool more = true; more && problem.kind != CEL_ERROR;) {
        more = has(rest, '.');
        problem = check_identifier(r, slice_cut(&rest, '.'), prerelease);
    }
    return problem;
}

struct cel_value cel_semver_parse(struct cel_run *r, struct slice text)
{
    static const char *const names[] = {"Major", "Minor", "Patch"};
    struct version v = {.numbers = {0}};
    struct slice parts[3];
    struct cel_value problem = cel_null();
    if (text.size == 0)
        return cel_error("Version string empty");
    for (size_t i = 0; i < 2; i++) {
        if (!has(text, '.'))
            return cel_error("No Major.Minor.Patch elements found");
        parts[i] = slice_cut(&text, '.');
    }
    const bool has_build = has(text, '+');
    v.prerelease = slice_cut(&text, '+');
    const bool has_prerelease = has(v.prerelease, '-');
    parts[2] = slice_cut(&v.prerelease, '-');
    for (size_t i = 0; i < 3 && problem.kind != CEL_ERROR; i++)
        problem = read_number(r, parts[i], names[i], &v.numbers[i]);
    if (problem.kind != CEL_ERROR && has_prerelease)
        problem = check_identifiers(r, v.prerelease, true);
    if (problem.kind != CEL_ERROR && has_build)
        problem = check_identifiers(r, text, false);
    if (problem.kind == CEL_ERROR)
        return problem;
    return (struct cel_value){.kind = CEL_OPAQUE, .opaque = {&class, arena_dup(r->arena, &v, sizeof v)}};
}

/* Drops a leading "v" and leading zeros, and adds a missing minor or patch number. */
static struct cel_value parse_normalized(struct cel_run *r, struct slice rest)
{
    struct buf text = {0};
    struct slice part = {NULL, 0};
    size_t count = 0;
    if (slice_has_prefix(rest, SLICE("v")))
        rest = slice_from(rest, 1);
    for (bool more = true; more; count++) {
        more = count < 2 && has(rest, '.');
        part = more ? slice_cut(&rest, '.') : rest;
        const bool trims = part.size > 1;
        while (trims && part.size > 0 && part.data[0] == '0')
            part = slice_from(part, 1);
        buf_append_str(&text, trims && (part.size == 0 || !isdigit((unsigned char)part.data[0])) ? "0" : "");
        buf_append_slice(&text, part);
        buf_append_str(&text, more ? "." : "");
    }
    buf_append_str(&text, count == 1 ? ".0.0" : count == 2 ? ".0" : "");
    const struct cel_value whole = cel_string_take(r, &text);
    if (count < 3 && (has(part, '+') || has(part, '-')))
        return cel_error("short version cannot contain PreRelease/Build meta data");
    return whole.kind == CEL_ERROR ? whole : cel_semver_parse(r, whole.text);
}

static struct cel_value semver(struct cel_run *r, const struct cel_value *a) { return cel_semver_parse(r, a[0].text); }

static struct cel_value semver_normalized(struct cel_run *r, const struct cel_value *a)
{
    return a[1].boolean ? parse_normalized(r, a[0].text) : semver(r, a);
}

static struct cel_value is_semver(struct cel_run *r, const struct cel_value *a)
{
    return cel_bool(semver(r, a).kind != CEL_ERROR);
}

static struct cel_value is_semver_normalized(struct cel_run *r, const struct cel_value *a)
{
    return cel_bool(semver_normalized(r, a).kind != CEL_ERROR);
}

static struct cel_value number(const struct cel_value *v, size_t index)
{
    return cel_int((int64_t)((const struct version *)v->opaque.data)->numbers[index]);
}

static struct cel_value major_number(struct cel_run *r UNUSED, const struct cel_value *a) { return number(a, 0); }
static struct cel_value minor_number(struct cel_run *r UNUSED, const struct cel_value *a) { return number(a, 1); }
static struct cel_value patch_number(struct cel_run *r UNUSED, const struct cel_value *a) { return number(a, 2); }

static struct cel_value compare(struct cel_run *r, const struct cel_value *a)
{
    const struct version *x = a[0].opaque.data, *y = a[1].opaque.data;
    return cel_work(r, x->prerelease.size + y->prerelease.size) ? cel_int(compare_versions(x, y)) : cel_ended();
}

static struct cel_value greater(struct cel_run *r, const struct cel_value *a)
{
    return cel_bool(compare(r, a).integer > 0);
}

static struct cel_value less(struct cel_run *r, const struct cel_value *a)
{
    return cel_bool(compare(r, a).integer < 0);
}

const struct cel_function cel_semvers[] = {
    {"semver", "(string) " S, semver, COST_TEXT},
    {"semver", "(string, bool) " S, semver_normalized, COST_TEXT},
    {"isSemver", "(string) bool", is_semver, COST_TEXT},
    {"isSemver", "(string, bool) bool", is_semver_normalized, COST_TEXT},
    {"major", ".(" S ") int", major_number, COST_ONE},
    {"minor", ".(" S ") int", minor_number, COST_ONE},
    {"patch", ".(" S ") int", patch_number, COST_ONE},
    {"compareTo", ".(" S ", " S ") int", compare, COST_ONE},
    {"isGreaterThan", ".(" S ", " S ") bool", greater, COST_ONE},
    {"isLessThan", ".(" S ", " S ") bool", less, COST_ONE},
    {0},
};
