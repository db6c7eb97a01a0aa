/* Prints JSON from libyaml's events. Its document loader is not used: it has no limit on nesting and searches anchors
 * linearly, so its time grows with the square of the text. An alias repeats the JSON of its anchor. */
#include "common/base.h"

#include "common/encoding/json.h"
#include "common/encoding/base64.h"
#include "common/encoding/yaml_hint.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/encoding/yaml.h"
#include "common/encoding/yaml_scalar.h"

#include <yaml.h>

#define TAG_DIRECTIVES_BYTES_MAX 1024 /* libyaml compares each with all others, and copies a prefix for each use */
/* For each token, libyaml's scanner looks at every open "[" and "{". The work of an event is therefore their number plus
 * a constant. The limit allows a million events outside of brackets, more than an object that can be stored has. */
#define EVENT_WORK 16
#define WORK_MAX ((size_t)EVENT_WORK * 1024 * 1024)

/* Marks the merge key `<<` until the second pass. A quoted "<<" is an ordinary key. */
#define MERGE_KEY "\x01<<"
#define MERGE_KEY_JSON "\\u0001<<"

struct anchor {
    size_t at, size;   /* of a collection's JSON in `out` */
    struct slice text; /* of a scalar, which a key may refer to; data NULL: a collection */
    struct scalar value;
    bool open;         /* its collection has not ended yet */
};

struct walk {
    yaml_parser_t parser;
    yaml_event_t event; /* the current one */
    struct map anchors;
    struct arena memory; /* of the anchors */
    struct buf *out;
    size_t begin; /* size of `out` before */
    struct err *reterr;
    size_t bytes_max; /* of the result */
    size_t brackets, work;
    bool texts;  /* no scalar is a boolean or a number */
    bool merges; /* a merge key was printed */
};

/* A key is resolved like a value, and then quoted: `on` becomes "true", as in Kubernetes. */
static int print_scalar(struct walk *w, struct slice text, const struct scalar *value, bool is_key)
{
    if (value->type == SCALAR_STRING || (w->texts && (is_key || value->type != SCALAR_NULL)))
        json_print_string(text, w->out);
    else if (!scalar_print(value, is_key, w->out))
        return err_set(w->reterr, ERR_BAD_REQUEST, "yaml: line %zu: unsupported %s: %.100s; put it in quotes", w->event.start_mark.line + 1,
                       is_key ? "key" : "value", text.data);
    return 0;
}

static int next_event(struct walk *w)
{
    yaml_event_delete(&w->event);
    w->work += EVENT_WORK + w->brackets;
    if (w->work > WORK_MAX)
        return err_set(w->reterr, ERR_TOO_LARGE, "yaml: document has too many nodes for its depth");
    if (yaml_parser_parse(&w->parser, &w->event) != 0)
        return 0;
    return err_set(w->reterr, ERR_BAD_REQUEST, "yaml: line %zu: %s", w->parser.problem_mark.line + 1,
                   w->parser.problem == NULL ? "unreadable" : w->parser.problem);
}

/* NULL if the node has no anchor. A later anchor of the same name replaces it, as in Go. */
static struct anchor *anchor_new(struct walk *w, const yaml_char_t *name)
{
    if (name == NULL)
        return NULL;
    struct anchor *a = arena_alloc(&w->memory, sizeof *a);
    (void)map_put(&w->anchors, slice_str((const char *)name), a); /* the arena owns the replaced one */
    return a;
}

static bool has_tag(const struct walk *w, const char *tag)
{
    return w->event.data.scalar.tag != NULL && strcmp((const char *)w->event.data.scalar.tag, tag) == 0;
}

/* The bytes of a !!binary scalar, which may span lines. */
static int decode_binary(struct walk *w, struct slice text, struct buf *out)
{
    struct buf packed = {0};
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] != '\n' && text.data[i] != ' ')
            buf_append_char(&packed, text.data[i]);
    buf_append(out, "", 0);
    const bool good = base64_decode(buf_slice(&packed), out) == 0 && json_utf8(buf_slice(out));
    buf_release(&packed);
    return good ? 0 : err_set(w->reterr, ERR_BAD_REQUEST, "yaml: line %zu: !!binary value is not UTF-8 text in base64", w->event.start_mark.line + 1);
}

/* The tag of a type makes even quoted text a value of that type. Any other tag makes it a string. */
static int resolve_tagged(struct walk *w, struct slice text, struct scalar *ret)
{
    static const char *const tags[] = {
        [SCALAR_NULL] = YAML_NULL_TAG, [SCALAR_BOOL] = YAML_BOOL_TAG, [SCALAR_INT] = YAML_INT_TAG, [SCALAR_FLOAT] = YAML_FLOAT_TAG};
    for (enum scalar_type type = SCALAR_NULL; type <= SCALAR_FLOAT; type++) {
        if (!has_tag(w, tags[type]))
            continue;
        *ret = scalar_resolve(text);
        if (ret->type != type && !(ret->type == SCALAR_INT && type == SCALAR_FLOAT))
            return err_set(w->reterr, ERR_BAD_REQUEST, "yaml: line %zu: cannot decode `%.100s` as a !!%s", w->event.start_mark.line + 1,
                           text.data, strrchr(tags[type], ':') + 1);
        ret->type = type;
    }
    return 0;
}

static int print_scalar_event(struct walk *w, bool is_key)
{
    struct slice text = slice_of(w->event.data.scalar.value, w->event.data.scalar.length);
    struct buf decoded = {0};
    const bool binary = has_tag(w, "tag:yaml.org,2002:binary");
    const bool plain = w->event.data.scalar.style == YAML_PLAIN_SCALAR_STYLE && w->event.data.scalar.tag == NULL;
    struct scalar value = plain ? scalar_resolve(text) : (struct scalar){.type = SCALAR_STRING};
    int rv = binary ? decode_binary(w, text, &decoded) : resolve_tagged(w, text, &value);
    struct anchor *a = anchor_new(w, w->event.data.scalar.anchor);
    if (binary)
        text = rv == 0 ? buf_slice(&decoded) : SLICE("");
    if (is_key && slice_is(text, "<<") && (plain || has_tag(w, "tag:yaml.org,2002:merge"))) {
        w->merges = true;
        buf_append_str(w->out, "\"" MERGE_KEY_JSON "\"");
    } else if (rv == 0) {
        rv = print_scalar(w, text, &value, is_key);
    }
    if (a != NULL)
        *a = (struct anchor){.text = slice_of(arena_strdup(&w->memory, text), text.size), .value = value};
    buf_release(&decoded);
    return rv;
}

static int key_is_no_scalar(struct walk *w)
{
    return err_set(w->reterr, ERR_BAD_REQUEST, "yaml: line %zu: a key is not a scalar", w->event.start_mark.line + 1);
}

static int print_alias(struct walk *w, bool is_key)
{
    const char *name = (const char *)w->event.data.alias.anchor;
    const struct anchor *a = map_get(&w->anchors, slice_str(name));
    if (a == NULL)
        return err_set(w->reterr, ERR_BAD_REQUEST, "yaml: unknown anchor '%.100s' referenced", name);
    if (a->open)
        return err_set(w->reterr, ERR_BAD_REQUEST, "yaml: anchor '%.100s' value contains itself", name);
    if (a->text.data != NULL)
        return print_scalar(w, a->text, &a->value, is_key);
    if (is_key)
        return key_is_no_scalar(w);
    buf_reserve(w->out, a->size); /* first, so that the source does not move */
    buf_append(w->out, w->out->data + a->at, a->size);
    return 0;
}

static int print_node(struct walk *w, unsigned depth, bool is_key);

static int print_collection(struct walk *w, unsigned depth)
{
    const bool mapping = w->event.type == YAML_MAPPING_START_EVENT;
    const yaml_event_type_t end = mapping ? YAML_MAPPING_END_EVENT : YAML_SEQUENCE_END_EVENT;
    struct anchor *a = anchor_new(w, mapping ? w->event.data.mapping_start.anchor : w->event.data.sequence_start.anchor);
    const bool flow = mapping ? w->event.data.mapping_start.style == YAML_FLOW_MAPPING_STYLE
                              : w->event.data.sequence_start.style == YAML_FLOW_SEQUENCE_STYLE;
    const size_t at = w->out->size;
    int rv;
    w->brackets += flow;
    if (a != NULL)
        a->open = true;
    buf_append_char(w->out, mapping ? '{' : '[');
    for (size_t n = 0; (rv = next_event(w)) == 0 && w->event.type != end; n++) {
        if (n > 0)
            buf_append_char(w->out, mapping && n % 2 == 1 ? ':' : ',');
        rv = print_node(w, depth + 1, mapping && n % 2 == 0);
        if (rv != 0)
            return rv;
    }
    w->brackets -= flow;
    buf_append_char(w->out, mapping ? '}' : ']');
    if (a != NULL)
        *a = (struct anchor){.at = at, .size = w->out->size - at};
    return rv;
}

/* Prints the node that begins with the current event. */
static int print_node(struct walk *w, unsigned depth, bool is_key)
{
    if (depth > JSON_DEPTH_MAX || w->out->size - w->begin > w->bytes_max)
        return err_set(w->reterr, ERR_TOO_LARGE, "yaml: document is nested deeper than %d or longer than %zu bytes as JSON",
                       JSON_DEPTH_MAX, w->bytes_max);
    switch (w->event.type) {
    case YAML_SCALAR_EVENT: return print_scalar_event(w, is_key);
    case YAML_ALIAS_EVENT: return print_alias(w, is_key);
    case YAML_MAPPING_START_EVENT:
    case YAML_SEQUENCE_START_EVENT: return is_key ? key_is_no_scalar(w) : print_collection(w, depth);
    default: return err_set(w->reterr, ERR_BAD_REQUEST, "yaml: document is malformed");
    }
}

static int print_document(struct walk *w)
{
    int rv = next_event(w); /* the stream's start */
    if (rv == 0)
        rv = next_event(w);
    if (rv == 0 && w->event.type == YAML_STREAM_END_EVENT) {
        buf_append_str(w->out, "null");
        return 0;
    }
    if (rv == 0)
        rv = next_event(w);
    if (rv == 0)
        rv = print_node(w, 0, false);
    return rv == 0 ? next_event(w) : rv; /* the document's end */
}

/* An empty document, as after a final "---", is allowed. */
static int refuse_more_documents(struct walk *w)
{
    int rv = 0;
    while (rv == 0 && w->event.type != YAML_STREAM_END_EVENT && w->event.type != YAML_NO_EVENT) {
        const bool is_empty = w->event.type == YAML_SCALAR_EVENT && w->event.data.scalar.length == 0;
        if (w->event.type != YAML_DOCUMENT_START_EVENT && w->event.type != YAML_DOCUMENT_END_EVENT && !is_empty)
            return err_set(w->reterr, ERR_BAD_REQUEST, "yaml: line %zu: only one document is allowed: remove the ---",
                           w->event.start_mark.line + 1);
        rv = next_event(w);
    }
    return rv;
}

static void parser_open(yaml_parser_t *parser, struct slice text)
{
    if (yaml_parser_initialize(parser) == 0)
        PANIC("out of memory for a YAML parser");
    yaml_parser_set_input_string(parser, (const unsigned char *)(text.size == 0 ? "" : text.data), text.size);
}

/* The parser reads all directives in one step, so they are measured on the scanner's tokens first. */
static bool has_too_many_directives(struct slice text)
{
    yaml_parser_t parser;
    yaml_token_t token;
    size_t bytes = 0;
    bool more = true;
    parser_open(&parser, text);
    while (more && bytes <= TAG_DIRECTIVES_BYTES_MAX && yaml_parser_scan(&parser, &token) != 0) {
        if (token.type == YAML_TAG_DIRECTIVE_TOKEN)
            bytes += token.end_mark.index - token.start_mark.index;
        else
            more = token.type == YAML_STREAM_START_TOKEN || token.type == YAML_VERSION_DIRECTIVE_TOKEN;
        yaml_token_delete(&token);
    }
    yaml_parser_delete(&parser);
    return bytes > TAG_DIRECTIVES_BYTES_MAX;
}

/* --- merge keys (https://yaml.org/type/merge.html) --- */

static struct json *merged(struct json_doc *d, const struct json *v);

/* Adds the members of `from` whose keys are not `taken`. A key that `from` repeats stays repeated, for strict decoding.
 * Each member is copied once, however deep the merges nest. False: a merged value is not a mapping. */
static bool merge_into(struct json_doc *d, struct json *out, const struct json *from, struct map *taken)
{
    bool good = json_type(from) == JSON_OBJECT;
    for (struct json_iterator i = json_iterate(from); good && json_next(&i);) {
        const void *owner = map_get(taken, i.key);
        if (slice_is(i.key, MERGE_KEY) || (owner != NULL && owner != from))
            continue;
        struct json *value = merged(d, i.value);
        (void)map_put(taken, i.key, i.container); /* the same owner, if it was there */
        good = value != NULL;
        if (good)
            json_add_slice(d, out, i.key, value);
    }
    for (struct json_iterator i = json_iterate(from); good && json_next(&i);) {
        if (slice_is(i.key, MERGE_KEY) && json_type(i.value) != JSON_ARRAY)
            good = merge_into(d, out, i.value, taken);
        else if (slice_is(i.key, MERGE_KEY))
            for (struct json_iterator k = json_iterate(i.value); good && json_next(&k);)
                good = merge_into(d, out, k.value, taken);
    }
    return good;
}

/* A copy without merge keys; NULL: one of them is invalid. */
static struct json *merged(struct json_doc *d, const struct json *v)
{
    if (json_type(v) == JSON_OBJECT) {
        struct json *out = json_new_object(d);
        struct map taken = {0};
        const bool good = merge_into(d, out, v, &taken);
        map_release(&taken);
        return good ? out : NULL;
    }
    if (json_type(v) != JSON_ARRAY)
        return json_share(d, v);
    struct json *list = json_new_array(d);
    for (struct json_iterator i = json_iterate(v); json_next(&i);) {
        struct json *element = merged(d, i.value);
        if (element == NULL)
            return NULL;
        json_append(list, element);
    }
    return list;
}

static int resolve_merges(struct walk *w)
{
    struct json_doc *d = json_doc_new();
    struct json *tree = NULL;
    int rv = json_parse(d, slice_from(buf_slice(w->out), w->begin), &tree, w->reterr);
    if (rv == 0 && (tree = merged(d, tree)) == NULL)
        rv = err_set(w->reterr, ERR_BAD_REQUEST, "yaml: map merge requires map or sequence of maps as the value");
    if (rv == 0) {
        w->out->size = w->begin;
        json_print(tree, w->out);
    }
    json_doc_free(d);
    return rv;
}

static int print_documents(struct walk *w)
{
    int rv = next_event(w); /* the stream's start */
    buf_append_char(w->out, '[');
    for (bool first = true; rv == 0 && (rv = next_event(w)) == 0 && w->event.type != YAML_STREAM_END_EVENT; first = false) {
        buf_append_str(w->out, first ? "" : ",");
        map_release(&w->anchors); /* an alias cannot refer to another document */
        w->work = 0;
        if ((rv = next_event(w)) == 0 && (rv = print_node(w, 0, false)) == 0)
            rv = next_event(w); /* the document's end */
    }
    buf_append_char(w->out, ']');
    return rv;
}

static int convert(struct slice text, int (*print)(struct walk *w), bool texts, struct buf *out, struct err *reterr)
{
    struct walk w = {.out = out, .begin = out->size, .reterr = reterr, .texts = texts,
                     .bytes_max = YAML_JSON_TIMES_MAX * text.size + YAML_JSON_BYTES_FREE};
    if (has_too_many_directives(text))
        return err_set(reterr, ERR_TOO_LARGE, "yaml: %%TAG directives are longer than %d bytes", TAG_DIRECTIVES_BYTES_MAX);
    parser_open(&w.parser, text);
    int rv = print(&w);
    if (w.parser.problem != NULL)
        yaml_hint(text, reterr);
    if (rv == 0 && w.merges)
        rv = resolve_merges(&w);
    if (rv == 0 && texts)
        rv = refuse_more_documents(&w);
    yaml_event_delete(&w.event);
    yaml_parser_delete(&w.parser);
    map_release(&w.anchors);
    arena_clear(&w.memory);
    return rv;
}

int yaml_to_json(struct slice text, struct buf *out, struct err *reterr) { return convert(text, print_document, false, out, reterr); }

int yaml_documents_to_json(struct slice text, struct buf *out, struct err *reterr) { return convert(text, print_documents, false, out, reterr); }

int yaml_to_json_texts(struct slice text, struct buf *out, struct err *reterr) { return convert(text, print_document, true, out, reterr); }

/* --- lines --- */

/* Returns what follows `name` in the path; data is NULL if the path does not begin with it. */
static struct slice path_below(struct slice path, struct slice name)
{
    if (path.size == 0 || !slice_has_prefix(path, name) || (path.size > name.size && path.data[name.size] != '.'))
        return (struct slice){0};
    return slice_from(path, MIN(path.size, name.size + 1));
}

/* Reads the node that begins with the current event. */
static int find_line(struct walk *w, struct slice path, unsigned depth, unsigned *line)
{
    const bool mapping = w->event.type == YAML_MAPPING_START_EVENT;
    const yaml_event_type_t end = mapping ? YAML_MAPPING_END_EVENT : YAML_SEQUENCE_END_EVENT;
    if (!mapping && w->event.type != YAML_SEQUENCE_START_EVENT)
        return 0;
    int rv = depth > JSON_DEPTH_MAX ? ERR_TOO_LARGE : 0;
    for (int64_t n = 0; rv == 0 && (rv = next_event(w)) == 0 && w->event.type != end; n++) {
        char room[DECIMAL_TEXT_SIZE];
        if (mapping && w->event.type != YAML_SCALAR_EVENT)
            return ERR_BAD_REQUEST;
        const struct slice below = path_below(
            path, mapping ? slice_of(w->event.data.scalar.value, w->event.data.scalar.length) : decimal_text(n, room));
        if (below.data != NULL)
            *line = (unsigned)w->event.start_mark.line + 1;
        rv = mapping ? next_event(w) : 0;
        if (rv == 0)
            rv = find_line(w, below, depth + 1, line);
    }
    return rv;
}

unsigned yaml_line_of(struct slice text, const char *path)
{
    struct walk w = {.out = NULL};
    unsigned line = 0;
    int rv = has_too_many_directives(text) ? ERR_TOO_LARGE : 0;
    parser_open(&w.parser, text);
    for (int i = 0; rv == 0 && i < 3; i++) /* the starts of the stream, the document and its node */
        rv = next_event(&w);
    if (rv == 0)
        (void)find_line(&w, slice_str(path), 0, &line); /* a later error leaves the line that was found */
    yaml_event_delete(&w.event);
    yaml_parser_delete(&w.parser);
    return line;
}

#define REPEATED_KEYS_BYTES_MAX 4096

/* Reads the node that begins with the current event. */
static int find_repeated_keys(struct walk *w, unsigned depth)
{
    const bool mapping = w->event.type == YAML_MAPPING_START_EVENT;
    const yaml_event_type_t end = mapping ? YAML_MAPPING_END_EVENT : YAML_SEQUENCE_END_EVENT;
    if (!mapping && w->event.type != YAML_SEQUENCE_START_EVENT)
        return 0;
    struct map seen = {0};
    struct buf key = {0};
    int rv = depth > JSON_DEPTH_MAX ? ERR_TOO_LARGE : 0;
    while (rv == 0 && (rv = next_event(w)) == 0 && w->event.type != end) {
        buf_reset(&key);
        if (mapping && w->event.type == YAML_SCALAR_EVENT)
            json_print_string(slice_of(w->event.data.scalar.value, w->event.data.scalar.length), &key);
        rv = mapping ? next_event(w) : 0;
        const size_t line = w->event.start_mark.line + 1; /* of the value */
        if (rv == 0)
            rv = find_repeated_keys(w, depth + 1);
        if (key.size > 0 && map_put(&seen, buf_slice(&key), w) != NULL &&
            w->out->size - w->begin < REPEATED_KEYS_BYTES_MAX)
            buf_printf(w->out, "\n  line %zu: key %s already set in map", line, key.data);
    }
    buf_release(&key);
    map_release(&seen);
    return rv;
}

void yaml_repeated_keys(struct slice text, struct buf *out)
{
    struct walk w = {.out = out, .begin = out->size};
    int rv = has_too_many_directives(text) ? ERR_TOO_LARGE : 0;
    parser_open(&w.parser, text);
    for (int i = 0; rv == 0 && i < 3; i++) /* the starts of the stream, the document and its node */
        rv = next_event(&w);
    if (rv == 0)
        (void)find_repeated_keys(&w, 0); /* a later error leaves what was found */
    yaml_event_delete(&w.event);
    yaml_parser_delete(&w.parser);
}

/* --- JSON, which YAML nearly includes --- */

#define INTEGER_DIGITS_MAX 18
#define SIMPLE_KEY_BYTES_MAX 1000 /* libyaml looks 1024 characters ahead for a key's colon */

/* Returns the position after the closing quote, or 0. YAML folds or refuses some characters, and refuses surrogates. */
static size_t plain_string_end(struct slice text, size_t begin)
{
    for (size_t at = begin + 1; at + 1 < text.size; at++) {
        const unsigned char c = (unsigned char)text.data[at];
        if (c == '"')
            return text.data[at + 1] == ':' && at - begin > SIMPLE_KEY_BYTES_MAX ? 0 : at + 1;
        if (c >= 0x7f || (c == '\\' && text.data[++at] == 'u' && !slice_has_prefix(slice_from(text, at), SLICE("u00"))))
            return 0;
    }
    return 0;
}

/* The same for a number. YAML writes fractions, exponents, -0 and long integers in another way. */
static size_t plain_integer_end(struct slice text, size_t begin)
{
    size_t at = begin;
    while (at < text.size && text.data[at] >= '0' && text.data[at] <= '9')
        at++;

    const bool is_negative_zero = text.data[begin - 1] == '-' && text.data[begin] == '0';
    const bool continues = at < text.size && strchr(".eE", text.data[at]) != NULL;
    return is_negative_zero || continues || at - begin > INTEGER_DIGITS_MAX ? 0 : at;
}

bool yaml_reads_as_json(struct slice text)
{
    size_t at = slice_has_prefix(text, SLICE("{")) ? 1 : 0;

    while (at != 0 && at < text.size) {
        const char c = text.data[at];
        if (c == '"')
            at = plain_string_end(text, at);
        else if (c >= '0' && c <= '9')
            at = plain_integer_end(text, at);
        else if (c == '\t' || (c == ':' && text.data[at - 1] != '"'))
            at = 0;
        else
            at++;
    }
    return at != 0;
}
