/* Finds values of lists without walking them each time. Few are looked through, many are found
 * by their hash, so that short lists cost nothing. What is looked through is borrowed and does not change meanwhile.
 */
#ifndef APISERVER_LOOKUP_H
#define APISERVER_LOOKUP_H

#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/json.h"
#include "common/map.h"

#define LOOKUP_FEW 16

/* Gives `to` copies of the members of `from` that it lacks. */
void members_fill(struct json_doc *d, struct json *to, const struct json *from);

/* The values of a list, equal as json_equal has it. */
struct values {
    const struct json *list;
    struct map many;
};
void values_init(struct values *v, const struct json *list); /* NULL has none */
bool values_have(const struct values *v, const struct json *value);
void values_release(struct values *v);

/* What came by so far. Zero-initialised is empty. */
struct seen {
    struct map texts;
    struct buf text;
};
bool seen_before(struct seen *s, const struct json *value); /* and from now on it was */
bool seen_text_before(struct seen *s, struct slice text);
void seen_release(struct seen *s);

/* The elements of a list by the text of one of their members; of two the first. */
struct elements {
    const struct json *list;
    const char *key;
    struct map many;
};
void elements_init(struct elements *e, const struct json *list, const char *key); /* NULL has none */
struct json *elements_get(const struct elements *e, struct slice text);
void elements_release(struct elements *e);

/* Equal values have equal texts, others do not. */
void value_text(const struct json *value, struct buf *out);

#endif
