/* Typed access to a scenario's YAML, with the line of each error. */
#include "common/base.h"
#include "tools/keelson/scenario/reader.h"

#include <stdio.h>

#include "common/duration.h"
#include "common/encoding/yaml.h"
#include "common/encoding/yaml_hint.h"

#define DURATION_MAX_MS (3600 * 1000)

char *scenario_printf(struct json_doc *d, const char *format, ...)
{
    va_list arguments, again;
    va_start(arguments, format);
    va_copy(again, arguments);

    const size_t size = (size_t)vsnprintf(NULL, 0, format, arguments) + 1;
    char *text = json_doc_alloc(d, size);
    (void)vsnprintf(text, size, format, again);

    va_end(again);
    va_end(arguments);
    return text;
}

static struct json *unless_null(struct json *v) { return json_type(v) == JSON_NULL ? NULL : v; }

static int parse_document(struct scenario_reader *r, struct json **ret)
{
    SCOPED(buf_release) struct buf json = {}, repeated = {};
    struct json *documents = NULL;
    int rv = yaml_documents_to_json(r->text, &json, &r->error);
    if (rv == 0)
        rv = json_parse(r->doc, buf_slice(&json), &documents, &r->error);
    if (rv != 0)
        return rv;

    yaml_repeated_keys(r->text, &repeated);
    if (repeated.size > 0) {
        const char *first = repeated.data + strspn(repeated.data, "\n ");
        return err_set(&r->error, ERR_BAD_REQUEST, "%.*s", (int)strcspn(first, "\n"), first);
    }

    for (struct json_iterator i = json_iterate(documents); json_next(&i);)
        if (i.position > 1 && unless_null(i.value) != NULL)
            return err_set(&r->error, ERR_BAD_REQUEST,
                           "a scenario is one YAML document: put manifests into files, and apply those");
    *ret = unless_null(json_element(documents, 0));
    return 0;
}

struct scenario_node scenario_node_root(struct scenario_reader *r)
{
    struct scenario_node root = {.reader = r, .path = "", .key = "a scenario"};
    if (parse_document(r, &root.value) == 0 && root.value == NULL)
        scenario_node_refuse(root, "the file is empty");
    return root;
}

static const char *path_below(struct scenario_node n, const char *part)
{
    return scenario_printf(n.reader->doc, "%s%s%s", n.path, n.path[0] == '\0' ? "" : ".", part);
}

struct scenario_node scenario_node_member(struct scenario_node n, const char *key)
{
    return (struct scenario_node){n.reader, unless_null(json_get(n.value, key)), path_below(n, key), key};
}

size_t scenario_node_count(struct scenario_node n, size_t count_max)
{
    const size_t count = json_type(n.value) == JSON_ARRAY ? json_size(n.value) : n.value != NULL;
    if (count > count_max)
        scenario_node_refuse(n, "%s has %zu entries, and the limit is %zu", n.key, count, count_max);
    return n.reader->error.code == 0 ? count : 0;
}

struct scenario_node scenario_node_item(struct scenario_node n, size_t index)
{
    if (json_type(n.value) != JSON_ARRAY)
        return n;

    return (struct scenario_node){n.reader, unless_null(json_element(n.value, index)),
                                  path_below(n, scenario_printf(n.reader->doc, "%zu", index)),
                                  scenario_printf(n.reader->doc, "an entry of %s", n.key)};
}

unsigned scenario_node_line(struct scenario_node n)
{
    return n.reader->error.code != 0 ? 1 : MAX(yaml_line_of(n.reader->text, n.path), 1u);
}

void scenario_node_refuse(struct scenario_node n, const char *format, ...)
{
    if (n.reader->error.code != 0)
        return;

    char cause[ERR_MESSAGE_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(cause, sizeof cause, format, arguments);
    va_end(arguments);

    const unsigned line = scenario_node_line(n);
    (void)err_set(&n.reader->error, ERR_BAD_REQUEST, "line %u: %s", line, cause);
    yaml_hint(n.reader->text, &n.reader->error);
}

static bool is_among(const char *keys, struct slice key)
{
    for (struct slice rest = slice_str(keys); rest.size > 0;)
        if (slice_equal(slice_trim(slice_cut(&rest, ',')), key))
            return true;
    return false;
}

void scenario_node_check_keys(struct scenario_node n, const char *keys)
{
    if (json_type(n.value) != JSON_OBJECT) {
        scenario_node_refuse(n, "%s must be a map with keys among: %s", n.key, keys);
        return;
    }

    for (struct json_iterator i = json_iterate(n.value); json_next(&i);)
        if (!is_among(keys, i.key))
            scenario_node_refuse(scenario_node_member(n, i.key.data), "unknown key \"%.80s\": %s can have %s",
                                 i.key.data, n.key, keys);
}

const char *scenario_node_text(struct scenario_node n)
{
    const struct slice text = json_string(n.value);
    if (n.value == NULL || (text.data != NULL && slice_trim(text).size == 0))
        scenario_node_refuse(n, "%s needs a value", n.key);
    else if (text.data == NULL)
        scenario_node_refuse(n, "%s must be text: put it in quotes", n.key);
    else if (strlen(text.data) != text.size)
        scenario_node_refuse(n, "%s has a NUL character", n.key);
    return n.reader->error.code == 0 ? text.data : "";
}

const char *scenario_node_text_or(struct scenario_node n, const char *fallback)
{
    return n.value == NULL ? fallback : scenario_node_text(n);
}

unsigned scenario_node_number(struct scenario_node n, unsigned least, unsigned most, unsigned fallback)
{
    const int64_t number = json_int_or(n.value, -1);
    if (number >= least && number <= most)
        return (unsigned)number;

    if (n.value != NULL)
        scenario_node_refuse(n, "%s must be a whole number from %u to %u", n.key, least, most);
    return fallback;
}

unsigned scenario_node_ms(struct scenario_node n, unsigned fallback)
{
    const struct slice text = json_type(n.value) == JSON_NUMBER ? json_number_text(n.value) : json_string(n.value);
    const int64_t ms = duration_parse_ms(scenario_printf(n.reader->doc, "%.*s", SLICE_ARGS(text)), DURATION_MAX_MS);
    if (text.size > 0 && ms > 0)
        return (unsigned)ms;

    if (n.value != NULL)
        scenario_node_refuse(n, "%s must be a duration from 1ms to 1h, such as 500ms or 10s", n.key);
    return fallback;
}

bool scenario_node_bool(struct scenario_node n)
{
    if (n.value != NULL && json_type(n.value) != JSON_BOOL)
        scenario_node_refuse(n, "%s must be true or false", n.key);
    return json_bool(n.value, false);
}
