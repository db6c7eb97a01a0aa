/* Paths with their operations. What clients look for: the parameters `fieldValidation` and `dryRun` and the media types
 * of a patch, by x-kubernetes-group-version-kind; generators of clients read the rest. */
#include "common/base.h"

#include "apiserver/discovery/openapi_parts.h"
#include "apiserver/kinds/kinds.h"

#include <ctype.h>
#include <stdio.h>

enum reads { LISTS = 1, CREATES = 2, UPDATES = 4, PATCHES = 8, DELETES = 16, WATCHES = 32 };

static const struct parameter {
    const char *name, *type, *doc;
    unsigned of; /* of enum reads */
} parameters[] = {
    {"allowWatchBookmarks", "boolean", "Send BOOKMARK events, which carry only the current resourceVersion.", WATCHES},
    {"continue", "string", "Continue token from the previous page.", LISTS},
    {"dryRun", "string", "All: run every stage, but do not store the result.", CREATES | UPDATES | PATCHES | DELETES},
    {"fieldManager", "string", "Name of the manager of the fields that this request sets.", CREATES | UPDATES | PATCHES},
    {"fieldSelector", "string", "Only objects whose fields have these values.", LISTS},
    {"fieldValidation", "string", "What to do about unknown and duplicate fields: Ignore, Warn or Strict.",
     CREATES | UPDATES | PATCHES},
    {"force", "boolean", "For an apply: take ownership of conflicting fields.", PATCHES},
    {"gracePeriodSeconds", "integer", "Seconds that the object has to terminate; 0 deletes it immediately.", DELETES},
    {"ignoreStoreReadErrorWithClusterBreakingPotential", "boolean", "Delete the object even if it cannot be read.", DELETES},
    {"labelSelector", "string", "Only objects with these labels.", LISTS},
    {"limit", "integer", "Maximum number of objects in the response; a continue token fetches the rest.", LISTS},
    {"orphanDependents", "boolean", "Deprecated, see propagationPolicy: orphan the dependents.", DELETES},
    {"propagationPolicy", "string", "How dependents are deleted: Orphan, Background or Foreground.", DELETES},
    {"resourceVersion", "string", "The resourceVersion that the response must satisfy.", LISTS},
    {"resourceVersionMatch", "string", "How resourceVersion is matched: Exact or NotOlderThan.", LISTS},
    {"sendInitialEvents", "boolean", "For a watch: begin with the existing objects, followed by a bookmark.", LISTS},
    {"shardSelector", "string", "Ignored, because the feature is disabled.", LISTS},
    {"timeoutSeconds", "integer", "Timeout of a list or watch, in seconds.", LISTS},
    {"watch", "boolean", "Send changes as they happen instead of a list.", WATCHES},
};

static const struct stream_parameter {
    const char *subresources; /* with commas between them */
    const char *name, *type, *doc;
} stream_parameters[] = {
    {"exec", "command", "string", "The program, or one of its arguments. No shell reads it."},
    {"attach,exec,log", "container", "string", "Name of the container, if the pod has several."},
    {"log", "follow", "boolean", "Keep sending new lines."},
    {"log", "insecureSkipTLSVerifyBackend", "boolean", "Do not verify the node's certificate."},
    {"log", "limitBytes", "integer", "Maximum size of the response."},
    {"proxy", "path", "string", "Path on the target server."},
    {"portforward", "ports", "integer", "Ports to forward over a WebSocket."},
    {"log", "previous", "boolean", "Send the log of the container's previous run."},
    {"log", "sinceSeconds", "integer", "Only lines of so many last seconds."},
    {"attach,exec", "stderr", "boolean", "Connect the standard error."},
    {"attach,exec", "stdin", "boolean", "Connect the standard input."},
    {"attach,exec", "stdout", "boolean", "Connect the standard output."},
    {"log", "tailLines", "integer", "Only so many last lines."},
    {"log", "timestamps", "boolean", "Begin each line with its time."},
    {"attach,exec", "tty", "boolean", "Use a terminal."},
};

struct operation {
    const char *verb, *method, *action; /* our verb, HTTP's method, and what the action is called in the document */
    const char *word;                   /* first word of its id */
    unsigned reads;
    bool has_body, on_collection;
};
static const struct operation operations[] = {
    {"list", "get", "list", "list", LISTS | WATCHES, false, true},
    {"create", "post", "post", "create", CREATES, true, true},
    {"deletecollection", "delete", "deletecollection", "delete", LISTS | DELETES, true, true},
    {"get", "get", "get", "read", 0, false, false},
    {"update", "put", "put", "replace", UPDATES, true, false},
    {"patch", "patch", "patch", "patch", PATCHES, true, false},
    {"delete", "delete", "delete", "delete", DELETES, true, false},
    {"head", "head", "connect", "connect", 0, false, false},       /* of proxies only */
    {"options", "options", "connect", "connect", 0, false, false}, /* likewise */
};

struct place {
    const struct kind *kind;
    const struct subresource *sub; /* NULL: the object or the collection */
    bool namespaced, named;        /* in this path */
    bool behind;                   /* a proxy's, with the path behind it */
    const struct published *body;
};

static struct json *parameter(struct openapi *o, const char *in, const char *name, const char *type, const char *doc)
{
    struct json *p = json_new_object(o->d), *schema = o->v3 ? json_new_object(o->d) : p;
    json_set_str(o->d, p, "name", name);
    json_set_str(o->d, p, "in", in);
    json_set_str(o->d, p, "description", doc);
    if (strcmp(in, "path") == 0)
        json_set_bool(o->d, p, "required", true);
    json_set_str(o->d, schema, "type", type);
    json_set_bool(o->d, schema, "uniqueItems", true);
    if (o->v3)
        json_set(o->d, p, "schema", schema);
    return p;
}

static void set_strings(struct openapi *o, struct json *object, const char *key, const char *const *values)
{
    struct json *list = json_new_array(o->d);
    for (; *values != NULL; values++)
        json_append(list, json_new_str(o->d, *values));
    json_set(o->d, object, key, list);
}

static const char *const any_type[] = {"*/*", NULL};
static const char *const patches[] = {"application/json-patch+json", "application/merge-patch+json",
                                      "application/strategic-merge-patch+json", "application/apply-patch+yaml", NULL};

static const char *const custom_patches[] = {"application/json-patch+json", "application/merge-patch+json",
                                             "application/apply-patch+yaml", NULL};

/* v3: {media type: {schema}} */
static struct json *content(struct openapi *o, const char *const *types, const struct json *schema)
{
    struct json *content = json_new_object(o->d);
    for (; *types != NULL; types++) {
        struct json *media = json_new_object(o->d);
        json_set(o->d, media, "schema", json_copy(o->d, schema));
        json_set(o->d, content, *types, media);
    }
    return content;
}

static bool is_connection(const struct place *p) { return p->sub != NULL && p->sub->connects != CONNECTS_NOT; }
static bool is_log(const struct place *p) { return p->sub != NULL && strcmp(p->sub->name, "log") == 0; }

static struct json *of_type(struct openapi *o, const char *type)
{
    struct json *schema = json_new_object(o->d);
    json_set_str(o->d, schema, "type", type);
    return schema;
}

static struct json *object_schema(struct openapi *o, const struct published *body)
{
    return body == NULL ? of_type(o, "object") : openapi_reference(o, body);
}

static struct json *request_schema(struct openapi *o, const struct operation *op, const struct place *p)
{
    if (op->reads & PATCHES)
        return openapi_patch_reference(o);
    return object_schema(o, op->reads & DELETES ? published_find(o->types, &type_delete_options) : p->body);
}

static struct json *response_schema(struct openapi *o, const struct operation *op, const struct place *p)
{
    if (is_connection(p) || is_log(p))
        return of_type(o, "string");
    if ((op->reads & DELETES) && (op->on_collection || !p->kind->delete_answers_object))
        return openapi_status_reference(o);
    return op->reads & LISTS ? openapi_list_reference(o, p->kind) : object_schema(o, p->body);
}

static void set_body(struct openapi *o, const struct operation *op, const struct place *p, struct json *operation,
                     struct json *list)
{
    bool custom = p->kind->type->rules != NULL; /* by this kubectl knows how to patch */
    const char *const *types = op->reads & PATCHES ? (custom ? custom_patches : patches) : any_type;
    if (!o->v3)
        set_strings(o, operation, "consumes", is_connection(p) ? any_type : types);
    if (!op->has_body || is_connection(p))
        return;

    struct json *body = json_new_object(o->d);
    if (!(op->reads & DELETES))
        json_set_bool(o->d, body, "required", true);
    if (o->v3) {
        json_set(o->d, body, "content", content(o, types, request_schema(o, op, p)));
        json_set(o->d, operation, "requestBody", body);
        return;
    }
    json_set_str(o->d, body, "name", "body");
    json_set_str(o->d, body, "in", "body");
    json_set(o->d, body, "schema", request_schema(o, op, p));
    json_append(list, body);
}

static void set_responses(struct openapi *o, const struct operation *op, const struct place *p, struct json *operation)
{
    /* Each further type would repeat the schema in OpenAPI 3. */
    static const char *const json_only[] = {"application/json", NULL}, *const text[] = {"text/plain", NULL};
    const char *const *types = is_log(p) ? text : json_only;
    if (is_connection(p))
        types = any_type;

    struct json *responses = json_new_object(o->d), *ok = json_new_object(o->d), *refused = json_new_object(o->d);
    struct json *schema = response_schema(o, op, p);
    json_set_str(o->d, ok, "description", "OK");
    json_set_str(o->d, refused, "description", "Unauthorized");
    json_set(o->d, ok, o->v3 ? "content" : "schema", o->v3 ? content(o, types, schema) : schema);
    json_set(o->d, responses, "200", ok);
    if (!is_connection(p) && (op->reads & (CREATES | UPDATES | PATCHES)))
        json_set(o->d, responses, "201", json_copy(o->d, ok));
    if (!is_connection(p) && (op->reads == CREATES || op->reads == DELETES))
        json_set(o->d, responses, "202", json_copy(o->d, ok));
    json_set(o->d, responses, "401", refused);
    json_set(o->d, operation, "responses", responses);
    if (!o->v3)
        set_strings(o, operation, "produces", types);
}

/* "apps" → "Apps", "rbac.authorization.k8s.io" → "RbacAuthorization", "v1" → "V1" */
static void camel(struct buf *out, struct slice words)
{
    if (words.size > strlen(".k8s.io") && slice_is(slice_from(words, words.size - strlen(".k8s.io")), ".k8s.io"))
        words.size -= strlen(".k8s.io");
    bool first = true;
    for (size_t i = 0; i < words.size; i++) {
        if (isalnum((unsigned char)words.data[i]))
            buf_append_char(out, first ? (char)toupper((unsigned char)words.data[i]) : words.data[i]);
        first = !isalnum((unsigned char)words.data[i]);
    }
}

/* "replaceAppsV1NamespacedDeploymentScale", "listAppsV1DeploymentForAllNamespaces": unique in the document. */
static void set_id(struct openapi *o, const struct operation *op, const struct place *p, struct json *operation)
{
    struct buf id = {0};
    const struct kind *k = p->kind;
    bool named = p->sub != NULL && p->sub->connects;
    buf_append_str(&id, named ? "connect" : op->word);
    camel(&id, slice_str(*k->group == '\0' ? "core" : k->group));
    camel(&id, slice_str(k->version));
    if (named)
        camel(&id, slice_str(op->method));
    if (strcmp(op->verb, "deletecollection") == 0)
        buf_append_str(&id, "Collection");
    buf_append_str(&id, p->namespaced ? "Namespaced" : "");
    buf_append_str(&id, k->name);
    if (p->sub != NULL)
        camel(&id, slice_str(p->sub->name));
    if (p->behind)
        buf_append_str(&id, "WithPath");
    if (k->namespaced && !p->namespaced)
        buf_append_str(&id, "ForAllNamespaces");
    json_set_string(o->d, operation, "operationId", buf_slice(&id));
    buf_release(&id);
}

static struct json *operation_new(struct openapi *o, const struct operation *op, const struct place *p)
{
    struct json *operation = json_new_object(o->d), *list = json_new_array(o->d), *tags = json_new_array(o->d);
    const struct kind *k = p->kind;
    struct buf tag = {0};
    camel(&tag, slice_str(*k->group == '\0' ? "core" : k->group));
    tag.data[0] = (char)tolower((unsigned char)tag.data[0]);
    buf_printf(&tag, "_%s", k->version);
    json_append(tags, json_new_string(o->d, buf_slice(&tag)));
    buf_release(&tag);
    json_set(o->d, operation, "tags", tags);
    set_id(o, op, p, operation);
    set_body(o, op, p, operation, list);
    for (size_t i = 0; i < ARRAY_LEN(parameters); i++) {
        const struct parameter *q = &parameters[i];
        if ((q->of & op->reads) && !is_connection(p))
            json_append(list, parameter(o, "query", q->name, q->type, q->doc));
    }
    if (json_size(list) > 0) /* an empty list would not survive a round trip through Go's types */
        json_set(o->d, operation, "parameters", list);
    set_responses(o, op, p, operation);
    json_set_str(o->d, operation, "x-kubernetes-action", p->sub != NULL && p->sub->connects ? "connect" : op->action);
    json_set(o->d, operation, "x-kubernetes-group-version-kind",
             p->sub != NULL && *p->sub->kind != '\0' ? openapi_gvk(o, p->sub->group, p->sub->version, p->sub->kind)
                                                     : openapi_gvk(o, k->group, k->version, k->name));
    return operation;
}

static void path_text(const struct place *p, struct buf *out)
{
    const struct kind *k = p->kind;
    buf_printf(out, "%s%s/%s%s/%s", *k->group == '\0' ? "/api" : "/apis/", k->group, k->version,
               p->namespaced ? "/namespaces/{namespace}" : "", k->plural);
    if (p->named)
        buf_append_str(out, "/{name}");
    if (p->sub != NULL)
        buf_printf(out, "/%s%s", p->sub->name, p->behind ? "/{path}" : "");
}

static void add_path(struct openapi *o, const struct place *p, struct json *paths)
{
    struct json *item = json_new_object(o->d), *list = json_new_array(o->d);
    const char *verbs = p->sub != NULL ? p->sub->verbs : p->kind->verbs;
    struct buf path = {0};
    for (size_t i = 0; i < ARRAY_LEN(operations); i++) {
        const struct operation *op = &operations[i];
        bool here = p->sub != NULL || op->on_collection == !p->named;
        bool over_all = p->kind->namespaced && !p->namespaced && strcmp(op->verb, "list") != 0;
        bool proxied = p->sub != NULL && p->sub->connects == CONNECTS_PROXY && strcmp(op->action, "connect") == 0;
        if (here && !over_all && (proxied || kinds_has_verb(verbs, op->verb)))
            json_set(o->d, item, op->method, operation_new(o, op, p));
    }
    if (json_size(item) == 0)
        return;
    if (p->named)
        json_append(list, parameter(o, "path", "name", "string", "Name of the object."));
    if (p->behind)
        json_append(list, parameter(o, "path", "path", "string", "Path on the target server."));
    if (p->namespaced)
        json_append(list, parameter(o, "path", "namespace", "string", "Namespace of the object."));
    if (!is_connection(p))
        json_append(list, parameter(o, "query", "pretty", "string", "true: indent the response."));
    for (size_t i = 0; p->sub != NULL && i < ARRAY_LEN(stream_parameters); i++) {
        const struct stream_parameter *q = &stream_parameters[i];
        if (kinds_has_verb(q->subresources, p->sub->name))
            json_append(list, parameter(o, "query", q->name, q->type, q->doc));
    }
    json_set(o->d, item, "parameters", list);
    path_text(p, &path);
    json_set_slice(o->d, paths, buf_slice(&path), item);
    buf_release(&path);
}

static const struct published *sub_body(const struct openapi *o, const struct kind *of, const struct subresource *s)
{
    const struct kind *k = kinds_find_name(slice_str(s->group), slice_str(s->version), slice_str(s->kind));
    if (of->type->rules != NULL && strcmp(s->kind, of->name) == 0)
        k = of;
    return k == NULL || s->connects ? NULL : published_find(o->types, k->type);
}

static void add_sub(struct openapi *o, const struct kind *k, const struct subresource *s, struct json *paths)
{
    struct place p = {.kind = k, .sub = s, .namespaced = k->namespaced, .named = true, .body = sub_body(o, k, s)};
    add_path(o, &p, paths);
    p.behind = true;
    if (s->connects == CONNECTS_PROXY)
        add_path(o, &p, paths);
}

void openapi_paths(struct openapi *o, const struct kind *k, struct json *paths)
{
    const struct published *own = published_find(o->types, k->type);
    if (*k->plural == '\0')
        return;
    if (k->namespaced)
        add_path(o, &(struct place){.kind = k, .body = own}, paths);
    add_path(o, &(struct place){.kind = k, .namespaced = k->namespaced, .body = own}, paths);
    add_path(o, &(struct place){.kind = k, .namespaced = k->namespaced, .named = true, .body = own}, paths);
    for (const struct subresource *s = k->subresources; s != NULL && s->name != NULL; s++)
        add_sub(o, k, s, paths);
}
