/* What a write asks for: its verb, the options of its query or body, the object or the patch. Nothing is looked up yet.
 */
#include "common/base.h"

#include "apiserver/verbs/admission/admission.h"
#include "apiserver/cache/continue_token.h"
#include "apiserver/verbs/managed/managed.h"
#include "apiserver/fields/go_text.h"
#include "apiserver/write/write_parts.h"
#include "common/kube/query.h"
#include "common/encoding/yaml.h"
#include "common/kube/owner_precondition.h"

static const struct kind *body_kind(const struct api_request *r)
{
    const struct subresource *s = r->route.sub;
    if (s == NULL || strcmp(s->kind, r->route.kind->name) == 0)
        return r->route.kind;
    return kinds_find_name(slice_str(s->group), slice_str(s->version), slice_str(s->kind));
}

static int parse_object(struct api_request *r)
{
    const struct kind *k = body_kind(r);
    struct json *tree = NULL;
    ASSERT(k != NULL); /* tables name only kinds there are */
    int code = request_parse_body(r, k, &tree);
    r->write->body = tree;
    return code;
}

static int fail_repeated_keys(struct api_request *r)
{
    struct buf text = {0};
    buf_append_str(&text, "error strict decoding YAML: error converting YAML to JSON: yaml: unmarshal errors:");
    yaml_repeated_keys(request_http(r)->body, &text);
    int code = failure_set_text(&r->failure, ERR_BAD_REQUEST, buf_slice(&text));
    buf_release(&text);
    return code;
}

/* Most clients send JSON, which the JSON parser reads faster. */
static int parse_yaml(struct json_doc *d, struct slice body, struct json **ret, struct err *reterr)
{
    if (yaml_reads_as_json(body) && json_parse(d, body, ret, NULL) == 0)
        return 0;

    struct buf text = {0};
    int code = yaml_to_json(body, &text, reterr);
    if (code == 0)
        code = json_parse(d, buf_slice(&text), ret, reterr);
    buf_release(&text);
    return code;
}

/* The configuration that is applied: YAML, and so JSON, of exactly the kind that the endpoint takes. */
static int parse_apply(struct api_request *r)
{
    const struct kind *k = body_kind(r);
    struct buf text = {0};
    struct err why;
    struct json *tree = NULL;
    char version[API_VERSION_MAX];
    if (!request_query(r, "fieldManager", &text) || text.size == 0) {
        check_fail_at(&r->failure.check, "fieldManager", CHECK_REQUIRED, NULL, "is required for apply patch");
        buf_release(&text);
        return failure_options(&r->failure, "PatchOptions");
    }
    r->write->force = query_bool(request_http(r)->query, "force");
    buf_reset(&text);
    int code = parse_yaml(r->doc, request_http(r)->body, &tree, &why);
    if (code != 0)
        code = failure_set(&r->failure, ERR_BAD_REQUEST, "error decoding YAML: %s", why.message);
    else if (json_type(tree) != JSON_OBJECT)
        code = failure_set(
            &r->failure, ERR_BAD_REQUEST,
            "error decoding YAML: error unmarshaling JSON: while decoding JSON: the configuration is not an object");
    else if (json_type(json_at(tree, "metadata.managedFields")) > JSON_NULL)
        code = failure_set(&r->failure, ERR_BAD_REQUEST, "metadata.managedFields must be nil");
    else if (!slice_is(json_string_at(tree, "apiVersion"), kinds_api_version(k, version)) ||
             !slice_is(json_string_at(tree, "kind"), k->name))
        code = failure_set(&r->failure, ERR_BAD_REQUEST, "invalid object type: %s%.*s, Kind=%.*s",
                           memchr(version, '/', strlen(version)) == NULL ? "/" : "",
                           SLICE_ARGS(json_string_at(tree, "apiVersion")), SLICE_ARGS(json_string_at(tree, "kind")));
    else if (r->write->strict && json_duplicate(tree, &text))
        code = fail_repeated_keys(r);
    buf_release(&text);
    r->write->body = tree;
    return code;
}

static int parse_patch(struct api_request *r)
{
    static const struct {
        const char *type;
        enum patch_type patch;
    } types[] = {{"application/merge-patch+json", PATCH_TYPE_MERGE},
                 {"application/strategic-merge-patch+json", PATCH_TYPE_STRATEGIC},
                 {"application/json-patch+json", PATCH_TYPE_JSON}};
    struct err why;
    struct json *tree = NULL;
    const struct http_request *q = request_http(r);
    struct slice type = request_content_type(r);
    if (slice_is(type, "application/apply-patch+yaml")) {
        r->write->patch = PATCH_TYPE_APPLY;
        return parse_apply(r);
    }
    bool strategic = r->route.kind->type->rules == NULL; /* a schema does not say how lists are patched */
    for (size_t i = 0; i < ARRAY_LEN(types); i++) {
        if (!slice_is(type, types[i].type) || (types[i].patch == PATCH_TYPE_STRATEGIC && !strategic))
            continue;
        r->write->patch = types[i].patch;
        if (request_parse_json(r, q->body, &tree, &why) != 0)
            return failure_set(&r->failure, ERR_BAD_REQUEST, "error decoding patch: %s", why.message);
        r->write->body = types[i].patch == PATCH_TYPE_STRATEGIC ? go_numbers(r->doc, tree) : tree; /* so it accepts 3.0 for an integer */
        return r->write->body != NULL ? 0 : failure_set(&r->failure, ERR_BAD_REQUEST, "error decoding patch: a number is too large");
    }
    return failure_set(
        &r->failure, ERR_MEDIA_TYPE,
        "the body of the request was in an unknown format - accepted media types include: application/json-patch+json, "
        "application/merge-patch+json, %sapplication/apply-patch+yaml",
        strategic ? "application/strategic-merge-patch+json, " : "");
}

/* Query parameters and DeleteOptions are checked before anything else is looked at; all errors are told at once. */
static void check_dry_run(struct api_request *r, const struct json *list)
{
    struct check *c = &r->failure.check;
    struct json_iterator i = json_iterate(list);
    bool good = true;
    while (json_next(&i))
        good &= slice_is(json_string(i.value), "All");
    if (!good)
        check_fail_at(c, "dryRun", CHECK_NOT_SUPPORTED, list, "supported values: \"All\"");
    r->write->dry_run = json_size(list) > 0;
}

static void check_propagation(struct api_request *r, const struct json *options)
{
    static const char *const allowed[] = {"Foreground", "Background", "Orphan", "nil", NULL};
    struct delete_options *o = &r->write->options;
    struct check *c = &r->failure.check;
    const struct json *policy = json_get(options, "propagationPolicy"), *orphan = json_get(options, "orphanDependents");
    struct slice word = json_string(policy);
    if (policy != NULL && orphan != NULL)
        check_fail_at(c, "propagationPolicy", CHECK_INVALID, policy,
                      "orphanDependents and deletionPropagation cannot be both set");
    if (slice_is(word, "Background"))
        o->propagation = PROPAGATE_BACKGROUND;
    else if (slice_is(word, "Foreground"))
        o->propagation = PROPAGATE_FOREGROUND;
    else if (slice_is(word, "Orphan") || (policy == NULL && json_bool(orphan, false)))
        o->propagation = PROPAGATE_ORPHAN;
    else if (policy == NULL && orphan != NULL)
        o->propagation = PROPAGATE_BACKGROUND; /* also of a kind that would leave them */
    else if (policy != NULL) {
        size_t mark = check_enter(c, "propagationPolicy");
        check_fail_one_of(c, policy, allowed);
        check_leave(c, mark);
    }
}

#define IGNORE_READ_ERROR "ignoreStoreReadErrorWithClusterBreakingPotential"

static void check_ignore_read_error(struct api_request *r, const struct json *options)
{
    static const char *const others[] = {"propagationPolicy", "orphanDependents", "gracePeriodSeconds", "preconditions"};
    const struct json *value = json_get(options, IGNORE_READ_ERROR);
    struct check *c = &r->failure.check;
    for (size_t i = 0; i < ARRAY_LEN(others); i++)
        if (json_get(options, others[i]) != NULL)
            check_fail_at(c, IGNORE_READ_ERROR, CHECK_INVALID, value, "cannot be set together with .%s", others[i]);
    if (r->write->collection)
        check_fail_at(c, IGNORE_READ_ERROR, CHECK_INVALID, value,
                      "is not allowed with DELETECOLLECTION, try again after removing the option");
}

static int delete_options_rest(struct api_request *r, const struct json *options)
{
    struct write *w = r->write;
    if (json_get(options, "gracePeriodSeconds") != NULL) /* a negative one is the shortest there is */
        w->options.grace_seconds = MAX(json_int_at(options, "gracePeriodSeconds", 0), (int64_t)-1);
    if (json_get(options, "gracePeriodSeconds") != NULL && w->options.grace_seconds < 0)
        w->options.grace_seconds = 1;
    w->options.cascades = json_type(json_get(options, "orphanDependents")) == JSON_BOOL &&
                          !json_bool_at(options, "orphanDependents", true);
    w->ignores_read_error = json_bool_at(options, IGNORE_READ_ERROR, false);
    w->options.uid = json_string_at(options, "preconditions.uid");
    w->options.resource_version = json_string_at(options, "preconditions.resourceVersion");
    if (w->ignores_read_error)
        check_ignore_read_error(r, options);
    check_propagation(r, options);
    check_dry_run(r, json_get(options, "dryRun"));
    return r->failure.check.count == 0 ? 0 : failure_options(&r->failure, "DeleteOptions");
}

static void take_precondition(struct api_request *r, struct json *options, const char *name)
{
    struct buf text = {0};
    if (request_query(r, name, &text) && text.size > 0)
        json_set_string(r->doc, json_ensure_object(r->doc, options, "preconditions"), name, buf_slice(&text));
    buf_release(&text);
}

/* DeleteOptions stand in the body, or in the query where there is none. */
static int parse_delete(struct api_request *r)
{
    struct write *w = r->write;
    struct json *tree = NULL, *options = NULL;
    struct buf text = {0};
    struct err why;
    int code = 0;
    w->options.grace_seconds = -1;
    if (request_http(r)->body.size > 0) {
        code = request_body_tree(r, &type_delete_options, &tree);
        w->options.owners = json_copy(r->doc, json_get(json_get(tree, "preconditions"), OWNER_PRECONDITION));
        if (code == 0 && schema_decode(r->doc, &type_delete_options, tree, NULL, &options, &why) != 0)
            code = failure_from(&r->failure, &why);
    } else {
        options = json_new_object(r->doc);
        take_precondition(r, options, "uid");
        if (!w->collection) /* there it is the version of the list */
            take_precondition(r, options, "resourceVersion");
        if (request_query(r, "propagationPolicy", &text))
            json_set_string(r->doc, options, "propagationPolicy", buf_slice(&text));
        if (request_query(r, IGNORE_READ_ERROR, &text))
            json_set_bool(r->doc, options, IGNORE_READ_ERROR, query_bool(request_http(r)->query, IGNORE_READ_ERROR));
        if (request_query(r, "orphanDependents", &text))
            json_set_bool(r->doc, options, "orphanDependents", query_bool(request_http(r)->query, "orphanDependents"));
        if (request_query(r, "dryRun", &text)) {
            json_set(r->doc, options, "dryRun", json_new_array(r->doc));
            json_append(json_get(options, "dryRun"), json_new_string(r->doc, buf_slice(&text)));
        }
        code = request_query_int(r, "gracePeriodSeconds", -1, &w->options.grace_seconds);
        if (request_query(r, "gracePeriodSeconds", &text) && text.size > 0)
            json_set_int(r->doc, options, "gracePeriodSeconds", w->options.grace_seconds);
        buf_release(&text);
    }
    if (code != 0)
        return code;
    return delete_options_rest(r, options);
}

/* POST pods/NAME/eviction: a deletion with the options inside. */
int write_parse_eviction(struct api_request *r, const struct json *body)
{
    struct write *w = r->write;
    struct json *eviction = NULL;
    struct err why;
    int code = 0;
    w->options = (struct delete_options){.evicts = true, .grace_seconds = -1};
    if (schema_decode(r->doc, kind_eviction.type, body, NULL, &eviction, &why) != 0)
        code = decode_failure(&r->failure, &kind_eviction, &why);
    struct slice name = json_string_at(eviction, "metadata.name");
    if (code == 0 && name.size > 0 && !slice_equal(name, r->route.name))
        code =
            failure_set(&r->failure, ERR_BAD_REQUEST, "name in URL does not match name in Eviction object");
    if (code == 0 && json_bool_at(eviction, "deleteOptions." IGNORE_READ_ERROR, false)) {
        check_fail_shown(&r->failure.check, "deleteOptions." IGNORE_READ_ERROR, CHECK_INVALID, "true",
                         "can not be set for pod eviction, try after removing the option");
        code = failure_invalid(&r->failure, &kind_eviction, r->route.name);
    }
    bool query = w->dry_run;
    if (code == 0)
        code = delete_options_rest(r, json_get(eviction, "deleteOptions"));
    w->dry_run = w->dry_run || query; /* either may ask for it, and no mutation makes a dry run real */
    return code;
}

static int parse_eviction(struct api_request *r)
{
    int code = parse_object(r);
    r->write->kind = WRITE_DELETE;
    r->write->evicting = true;
    return code != 0 ? code : write_parse_eviction(r, r->write->body);
}

static void check_field_manager(struct api_request *r, bool force)
{
    struct buf text = {0};
    struct check *c = &r->failure.check;
    if (force)
        check_fail_at(c, "force", CHECK_FORBIDDEN, NULL, "may not be specified for non-apply patch");
    if (request_query(r, "fieldManager", &text) && text.size > MANAGER_NAME_MAX)
        check_fail_at(c, "fieldManager", CHECK_TOO_LONG, NULL, "may not be more than %d bytes", MANAGER_NAME_MAX);
    for (size_t i = 0; i < text.size; i++) {
        if ((unsigned char)text.data[i] >= ' ' && text.data[i] != 127)
            continue;
        check_fail_at(c, "fieldManager", CHECK_INVALID, json_new_string(r->doc, buf_slice(&text)),
                      "invalid character U+%04X (at position %zu)", (unsigned)(unsigned char)text.data[i], i);
    }
    buf_release(&text);
}

/* The options of a POST, PUT or PATCH, which all stand in the query. */
static int parse_query(struct api_request *r)
{
    static const char *const levels[] = {"", "Ignore", "Strict", "Warn", NULL};
    const char *options = r->route.verb == ROUTE_CREATE   ? "CreateOptions"
                          : r->route.verb == ROUTE_UPDATE ? "UpdateOptions"
                                                                 : "PatchOptions";
    struct buf text = {0};
    struct check *c = &r->failure.check;
    struct slice type = request_content_type(r);
    check_field_manager(r, strcmp(options, "PatchOptions") == 0 && !slice_is(type, "application/apply-patch+yaml") &&
                               request_query(r, "force", &text));
    if (request_query(r, "dryRun", &text)) {
        struct json *list = json_new_array(r->doc);
        json_append(list, json_new_string(r->doc, buf_slice(&text)));
        check_dry_run(r, list);
    }
    r->warn = true;
    if (request_query(r, "fieldValidation", &text) && text.size > 0) {
        r->write->strict = strcmp(text.data, "Strict") == 0;
        r->warn = strcmp(text.data, "Warn") == 0;
        size_t mark = check_enter(c, "fieldValidation");
        if (!r->write->strict && !r->warn && strcmp(text.data, "Ignore") != 0)
            check_fail_one_of(c, json_new_string(r->doc, buf_slice(&text)), levels);
        check_leave(c, mark);
    }
    buf_release(&text);
    return c->count == 0 ? 0 : failure_options(&r->failure, options);
}

static void find_manager(struct api_request *r)
{
    struct slice agent = http_header_get(request_http(r)->headers, request_http(r)->header_count, "User-Agent");
    if (!request_query(r, "fieldManager", &r->write->manager) || r->write->manager.size == 0)
        managed_name_of_agent(agent, &r->write->manager);
}

/* A mistake here would delete more than the client has listed. */
static int parse_match(struct api_request *r, struct slice match)
{
    if (slice_is(match, "NotOlderThan"))
        return 0;
    const int code = request_query_revision(r, false, &r->write->list_revision);
    if (code != 0 || (slice_is(match, "Exact") && r->write->list_revision > 0))
        return code;
    check_fail_at(&r->failure.check, "resourceVersionMatch", CHECK_FORBIDDEN, NULL,
                  "must be NotOlderThan, or Exact with a resourceVersion other than \"0\"");
    return failure_options(&r->failure, "ListOptions");
}

/* Which objects a deletecollection is about: the query is that of a list. */
static int parse_collection(struct api_request *r)
{
    struct write *w = r->write;
    struct buf token = {0};
    int64_t revision;
    int code = request_selection(r, &w->selection);
    if (code == 0)
        code = request_query_int(r, "limit", 0, &w->limit);
    w->limit = MAX(w->limit, (int64_t)0); /* a negative limit is none */
    if (code == 0 && request_query(r, "continue", &token) && token.size > 0)
        code = continue_token_parse(buf_slice(&token), &revision, &w->start, &r->failure);
    if (code == 0 && request_query(r, "resourceVersionMatch", &token) && token.size > 0)
        code = parse_match(r, buf_slice(&token));
    buf_release(&token);
    return code;
}

int write_parse(struct api_request *r)
{
    struct write *w = r->write;
    const char *sub = r->route.sub == NULL ? "" : r->route.sub->name;
    bool scale = strcmp(sub, "scale") == 0;
    bool deletes = r->route.verb == ROUTE_DELETE || r->route.verb == ROUTE_DELETECOLLECTION;
    int code = deletes ? 0 : parse_query(r);
    if (code != 0)
        return code;
    find_manager(r);
    if (r->route.verb == ROUTE_CREATE) {
        if (strcmp(sub, "eviction") == 0)
            return parse_eviction(r);
        w->kind = strcmp(sub, "binding") == 0 ? WRITE_BIND : WRITE_CREATE;
        return parse_object(r);
    }
    if (r->route.verb == ROUTE_UPDATE) {
        w->kind = scale ? WRITE_SCALE : WRITE_UPDATE;
        return parse_object(r);
    }
    if (r->route.verb == ROUTE_PATCH) {
        w->kind = scale ? WRITE_SCALE_PATCH : WRITE_PATCH;
        return parse_patch(r);
    }
    w->kind = WRITE_DELETE;
    w->collection = r->route.verb == ROUTE_DELETECOLLECTION;
    code = parse_delete(r);
    return code == 0 && w->collection ? parse_collection(r) : code;
}
