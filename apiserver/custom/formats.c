/* The string formats of a CRD's schema, for validate.c. */
#include "common/base.h"

#include "apiserver/custom/custom.h"
#include "apiserver/custom/parts.h"
#include "common/cel/json_value.h"
#include "common/env/clock.h"
#include "common/kube/names.h"

#include <ctype.h>
#include <stdio.h>

#define BYTE "(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])"
#define IPV4 BYTE "(\\." BYTE "){3}"
#define IPV6 "[0-9a-fA-F]*:[0-9a-fA-F:]*:[0-9a-fA-F:.]*"
#define DATE "[0-9]{4}-[0-9]{2}-[0-9]{2}"
#define DATE_TIME "^" DATE "[Tt]([01][0-9]|2[0-3]):[0-5][0-9]:[0-5][0-9]([.,][0-9]+)?([Zz]|[+-][0-9]{2}:[0-9]{2})$"
#define HEX "[0-9a-fA-F]"
#define UUID(version, variant) "^" HEX "{8}-?" HEX "{4}-?" version HEX "{3}-?" variant HEX "{3}-?" HEX "{12}$"

static bool day_exists(struct slice text)
{
    char midnight[32];
    int64_t us;
    (void)snprintf(midnight, sizeof midnight, "%.10sT00:00:00Z", text.data); /* fits */
    return time_parse(slice_str(midnight), &us) == 0;
}

static bool is_duration(struct slice text)
{
    int64_t ns;
    return cel_schema_duration(text, &ns);
}

/* Ten digits with the weights 1 to 10, or thirteen with the weights 1 and 3 in turn. */
static bool isbn_adds_up(struct slice text)
{
    unsigned count = 0, rising = 0, alternating = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] != 'X' && !isdigit((unsigned char)text.data[i]))
            continue;
        const unsigned digit = text.data[i] == 'X' ? 10 : (unsigned)(text.data[i] - '0');
        alternating += digit * (count % 2 == 0 ? 1 : 3);
        rising += digit * ++count;
    }
    return count == 10 ? rising % 11 == 0 : alternating % 10 == 0;
}

/* Luhn's check: from the right, every second digit counts as the digit sum of its double. */
static bool card_adds_up(struct slice text)
{
    unsigned count = 0, sum = 0;
    for (size_t i = text.size; i-- > 0;) {
        if (!isdigit((unsigned char)text.data[i]))
            continue;
        const unsigned digit = (unsigned)(text.data[i] - '0') * (count++ % 2 + 1);
        sum += digit / 10 + digit % 10;
    }
    return sum % 10 == 0;
}

static bool is_long_name(struct slice text) { return name_check_subdomain(text, NULL) == 0; }
static bool is_short_name(struct slice text) { return name_check_label(text, NULL) == 0; }

#define ISBN10 "[ -]*([0-9][ -]*){9}[0-9X][ -]*"
#define ISBN13 "[ -]*([0-9][ -]*){13}"

static const struct format {
    const char *name, *pattern;  /* NULL: any text */
    bool (*holds)(struct slice); /* a further check of a text that matches; NULL: none */
} formats[] = {
    {"bsonobjectid", "^" HEX "{24}$", NULL},
    {"byte", "^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$", NULL},
    {"cidr", "^(" IPV4 "/([12]?[0-9]|3[0-2])|" IPV6 "/([1-9]?[0-9]|1[01][0-9]|12[0-8]))$", NULL},
    {"creditcard", "^[^0-9]*([0-9][^0-9]*){13,16}$", card_adds_up},
    {"date", "^" DATE "$", day_exists},
    {"date-time", DATE_TIME, day_exists},
    {"datetime", DATE_TIME, day_exists},
    {"duration", NULL, is_duration},
    {"email", "^[^@]+@[^@ ]+$", NULL},
    {"hexcolor", "^#?(" HEX "{3}|" HEX "{6})$", NULL},
    {"hostname",
     "^([a-zA-Z0-9_]([a-zA-Z0-9_-]{0,62}[a-zA-Z0-9_])?)(\\.[a-zA-Z0-9_]([a-zA-Z0-9_-]{0,62}[a-zA-Z0-9_])?)*\\.?$",
     NULL},
    {"ipv4", "^" IPV4 "$", NULL},
    {"ipv6", "^" IPV6 "$", NULL},
    {"isbn", "^(" ISBN10 "|" ISBN13 ")$", isbn_adds_up},
    {"isbn10", "^" ISBN10 "$", isbn_adds_up},
    {"isbn13", "^" ISBN13 "$", isbn_adds_up},
    {"k8s-long-name", NULL, is_long_name},
    {"k8s-short-name", NULL, is_short_name},
    {"mac", "^(" HEX "{2}([:-]" HEX "{2}){5}(([:-]" HEX "{2}){2})?|" HEX "{4}(\\." HEX "{4}){2,3})$", NULL},
    {"password", NULL, NULL},
    {"rgbcolor", "^rgb\\(\\s*" BYTE "(\\s*,\\s*" BYTE "){2}\\s*\\)$", NULL},
    {"ssn", "^[0-9]{3}[- ][0-9]{2}[- ][0-9]{4}$", NULL},
    {"uri", "^([a-zA-Z][a-zA-Z0-9+.-]*:.*|/.*)$", NULL},
    {"uuid", UUID(HEX, HEX), NULL},
    {"uuid3", UUID("3", HEX), NULL},
    {"uuid4", UUID("4", "[89abAB]"), NULL},
    {"uuid5", UUID("5", "[89abAB]"), NULL},
};

bool custom_format_fits(struct custom_compiled *compiled, struct slice format, struct slice text)
{
    for (const struct format *f = formats; f < formats + ARRAY_LEN(formats); f++)
        if (slice_is(format, f->name))
            return (f->pattern == NULL || custom_pattern_matches(compiled, slice_str(f->pattern), text)) &&
                   (f->holds == NULL || f->holds(text));
    return true;
}

bool custom_format_is_known(struct slice type, struct slice format)
{
    if (slice_is(type, "integer"))
        return slice_is(format, "int32") || slice_is(format, "int64");
    if (slice_is(type, "number"))
        return slice_is(format, "float") || slice_is(format, "double");
    for (size_t i = 0; i < ARRAY_LEN(formats) && (type.size == 0 || slice_is(type, "string")); i++)
        if (slice_is(format, formats[i].name))
            return true;
    return false;
}
