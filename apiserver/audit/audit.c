/* Builds the audit event of a request, stage by stage, and passes it to the log and the webhook.
 *
 * Invariants:
 * - A request has at most one event, also if it is restarted. `r->audit` is NULL if the policy does not log it.
 * - The policy is consulted once, for the authenticated user, so impersonation cannot lower the level.
 * - Each stage is logged at most once, and all have the same auditID. audit_over logs the last, and frees the event.
 * - A Secret's value is logged only by a rule that asks for the bodies of the resource `secrets`.
 * - Auditing never fails or delays a request: an event that the log cannot take is dropped and counted. */
#include "common/base.h"

#include "apiserver/audit/audit.h"
#include "apiserver/audit/log.h"
#include "apiserver/audit/policy.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/kinds/shared/shared.h"
#include "apiserver/request/request.h"
#include "apiserver/request/selected_name.h"
#include "common/closing.h"
#include "common/encoding/yaml.h"
#include "common/env/clock.h"
#include "common/kube/archive_api.h"
#include "common/mem.h"
#include "common/siblings.h"
#include "common/text_file.h"

#include <ctype.h>

#define FORWARDED_MAX 16
#define AGENT_BYTES_MAX 1024
#define COLLECT_BYTES ((size_t)1024 * 1024) /* from each sibling in one event-loop iteration */

struct audit {
    struct env *env;
    struct audit_policy *policy;
    struct audit_log *log;       /* may be NULL */
    struct audit_sender *sender; /* may be NULL */
    struct siblings *siblings;   /* may be NULL */
    struct deferred collect;
    struct metric *events, *dropped;
    struct closing close;
};

struct audit_event {
    struct audit_choice choice;
    struct json_doc *doc;
    struct json *event;
    char id[UUID_TEXT_SIZE];
    bool started, refused; /* refused: authentication failed */
    bool is_of_secrets;    /* the request names that resource */
};

int audit_directory(const struct audit_flags *f, char ret[AUDIT_DIRECTORY_MAX], bool *ret_wanted, struct err *reterr)
{
    const char *slash = f->path == NULL ? NULL : strrchr(f->path, '/');
    size_t size = slash == NULL ? 0 : (size_t)(slash - f->path);
    *ret_wanted = f->path != NULL;
    if ((f->path == NULL && f->webhook.config_file == NULL) != (f->policy_file == NULL))
        return err_set(
            reterr, ERR_BAD_REQUEST,
            "--audit-policy-file must be given together with --audit-log-path or --audit-webhook-config-file");
    if (f->days_max < 0 || f->files_max < 0 || f->megabytes_max < 0 || f->days_max > 100000 || f->files_max > 1000000 ||
        f->megabytes_max > 1000000)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "--audit-log-maxage must be 0 to 100000, and --audit-log-maxbackup and --audit-log-maxsize must "
                       "be 0 to 1000000");
    if (f->path != NULL && (strcmp(f->path, "-") == 0 || size >= AUDIT_DIRECTORY_MAX))
        return err_set(reterr, ERR_BAD_REQUEST, "--audit-log-path must name a file");
    memcpy(ret, slash == NULL ? "." : size == 0 ? "/" : f->path, MAX(size, (size_t)1));
    ret[MAX(size, (size_t)1)] = '\0';
    return 0;
}

/* A maximum size of 0 means 100 MiB, as in Kubernetes. */
static int log_open(struct env *env, const struct audit_flags *f, struct audit_log **ret, struct err *reterr)
{
    const char *slash = strrchr(f->path, '/');
    struct audit_log_options o = {.name = slash == NULL ? f->path : slash + 1,
                                  .bytes_max = (uint64_t)(f->megabytes_max == 0 ? 100 : f->megabytes_max) * 1024 * 1024,
                                  .files_max = (unsigned)f->files_max,
                                  .age_max_ms = (uint64_t)f->days_max * 86400000};
    return audit_log_new(env, &o, ret, reterr);
}

/* `event` is NULL if only its text is at hand. The first process counts the events of all. */
static void deliver(struct audit *a, const struct json *event, struct slice line)
{
    if (!siblings_is_first(a->siblings)) {
        metric_add(a->dropped, !siblings_send(a->siblings, line));
        return;
    }
    metric_add(a->log == NULL || audit_log_write(a->log, line) ? a->events : a->dropped, 1);
    if (a->sender != NULL)
        audit_sender_add(a->sender, event, line);
}

/* True if more may be waiting. */
static bool collect_some(struct audit *a, size_t bytes_max)
{
    SCOPED(buf_release) struct buf line = {0};
    bool has_more = false;
    for (size_t i = 1; a->siblings != NULL && a->siblings->own == 0 && i < a->siblings->count; i++) {
        size_t bytes = 0;
        for (; bytes < bytes_max && siblings_receive(a->siblings, i, &line); bytes += line.size)
            deliver(a, NULL, buf_slice(&line));
        has_more = has_more || bytes >= bytes_max;
    }
    return has_more;
}

static void collect(struct deferred *d)
{
    struct audit *a = container_of(d, struct audit, collect);
    if (collect_some(a, COLLECT_BYTES))
        audit_collect(a);
}

void audit_collect(struct audit *a)
{
    if (a != NULL)
        loop_defer(&a->env->loop, &a->collect);
}

int audit_new(struct env *env, const struct audit_flags *f, struct audit **ret, struct err *reterr)
{
    struct audit *a = NEW(struct audit);
    SCOPED(buf_release) struct buf text = {0};
    const bool is_first = siblings_is_first(f->siblings);
    a->env = env;
    a->siblings = f->siblings;
    deferred_init(&a->collect, collect);
    int code = text_file_read(f->policy_file, &text, reterr);
    if (code == 0 && (code = audit_policy_parse(buf_slice(&text), &a->policy, reterr)) != 0)
        (void)err_wrap(reterr, code, "%s", f->policy_file); /* returns the same code */
    if (code == 0 && is_first && f->webhook.config_file != NULL)
        code = audit_sender_new(env, &f->webhook, &a->sender, reterr);
    if (code == 0 && is_first && f->path != NULL)
        code = log_open(env, f, &a->log, reterr);
    if (code == 0) {
        *ret = a;
    } else {
        audit_sender_free(a->sender);
        audit_policy_free(a->policy);
        mem_free(a);
    }
    return code;
}

void audit_metrics(struct audit *a, struct metrics *m)
{
    if (a == NULL)
        return;
    if (a->sender != NULL)
        audit_sender_metrics(a->sender, m);
    a->events = m == NULL ? NULL : metrics_counter(m, "apiserver_audit_event_total", "Audit events that were logged.");
    a->dropped = m == NULL ? NULL
                           : metrics_counter(m, "apiserver_audit_dropped_total",
                                             "Audit events that were dropped because the disk was too slow.");
}

static void log_closed(void *arg)
{
    struct audit *a = arg;
    audit_policy_free(a->policy);
    closing_free(a->close, a);
}

static void sender_closed(void *arg)
{
    struct audit *a = arg;
    if (a->log != NULL)
        audit_log_close(a->log, log_closed, a);
    else
        log_closed(a);
}

void audit_close(struct audit *a, void (*closed)(void *arg), void *arg)
{
    if (a == NULL) {
        closed(arg);
        return;
    }
    closing_begin(&a->close, closed, arg);
    loop_undefer(&a->env->loop, &a->collect);
    (void)collect_some(a, SIBLINGS_OUTBOX_BYTES);
    if (a->sender != NULL)
        audit_sender_close(a->sender, sender_closed, a);
    else
        sender_closed(a);
}

static void log_stage(struct api_request *r, enum audit_stage stage)
{
    struct audit *a = r->api->audit;
    struct audit_event *e = r->audit;
    char when[TIME_TEXT_MAX];
    struct buf line = {0};
    if (e->choice.omitted[stage])
        return;
    time_format(clock_wall_ms(&a->env->clock) * 1000, 6, when);
    json_set_str(e->doc, e->event, "stage", audit_stage_names[stage]);
    json_set_str(e->doc, e->event, "stageTimestamp", when);
    json_print(e->event, &line);
    deliver(a, e->event, buf_slice(&line));
    buf_release(&line);
}

static struct json *user_json(struct json_doc *d, const struct user *u)
{
    struct json *user = json_new_object(d);
    member_set_nonempty(d, user, "username", u->name);
    member_set_nonempty(d, user, "uid", u->uid);
    if (u->group_count > 0)
        json_set(d, user, "groups", user_groups(u, d));
    if (json_size(u->extra) > 0)
        json_set(d, user, "extra", json_copy(d, u->extra));
    return user;
}

static bool is_address(struct slice s)
{
    bool good = s.size > 0 && s.size < NET_ADDRESS_MAX;
    for (size_t i = 0; i < s.size && good; i++)
        good = isxdigit((unsigned char)s.data[i]) || s.data[i] == '.' || s.data[i] == ':';
    return good;
}

/* "10.0.0.1:80" or "[::1]:80". */
static struct slice host_of(struct slice address)
{
    const char *colon = address.size == 0 ? NULL : memrchr(address.data, ':', address.size);
    const struct slice host = colon == NULL ? SLICE("") : slice_of(address.data, (size_t)(colon - address.data));
    return host.size > 2 && host.data[0] == '[' ? slice_of(host.data + 1, host.size - 2) : host;
}

/* The source IPs: those in the proxy headers, then the peer's address. */
static struct json *sources(struct json_doc *d, const struct http_request *q)
{
    struct json *list = json_new_array(d);
    struct slice rest = http_header_get(q->headers, q->header_count, "X-Forwarded-For");
    const struct slice real = http_header_get(q->headers, q->header_count, "X-Real-Ip");
    const struct slice peer = host_of(slice_str(q->remote_address));
    while (rest.size > 0 && json_size(list) < FORWARDED_MAX) {
        struct slice one = slice_trim(slice_cut(&rest, ','));
        if (is_address(one))
            json_append(list, json_new_string(d, one));
    }

    if (is_address(real) && !json_has_slice(list, real))
        json_append(list, json_new_string(d, real));
    const size_t count = json_size(list);
    if (peer.size > 0 && (count == 0 || !slice_equal(json_string(json_element(list, count - 1)), peer)))
        json_append(list, json_new_string(d, peer));
    return list;
}

/* Anonymous clients could otherwise rotate the log away with few requests. */
static void set_agent(struct audit_event *e, struct slice agent)
{
    SCOPED(buf_release) struct buf text = {0};
    buf_append(&text, agent.data, MIN(agent.size, (size_t)AGENT_BYTES_MAX));
    buf_append_str(&text, agent.size > AGENT_BYTES_MAX ? "...TRUNCATED" : "");
    member_set_nonempty(e->doc, e->event, "userAgent", buf_slice(&text));
}

static struct json *object_reference(struct json_doc *d, const struct route *route, struct slice name)
{
    struct json *ref = json_new_object(d);
    member_set_nonempty(d, ref, "resource", route->resource);
    member_set_nonempty(d, ref, "namespace", route->namespace);
    member_set_nonempty(d, ref, "name", name);
    member_set_nonempty(d, ref, "apiGroup", route->group);
    member_set_nonempty(d, ref, "apiVersion", route->version);
    member_set_nonempty(d, ref, "subresource", route->subresource);
    return ref;
}

/* The policy's omitManagedFields also applies to the items of a list. */
static void without_managers(struct json *object)
{
    struct json_iterator i = json_iterate(json_get(object, "items"));
    struct json *metadata = json_get(object, "metadata");
    if (json_type(metadata) == JSON_OBJECT)
        (void)json_remove(metadata, "managedFields");
    while (json_type(i.container) == JSON_ARRAY && json_next(&i))
        without_managers(i.value);
}

/* A Secret may be sent to a wrong path, for which the policy has another level. */
static bool has_secret(const struct json *object)
{
    for (struct json_iterator i = json_iterate(json_get(object, "items")); json_next(&i);)
        if (has_secret(i.value))
            return true;
    return slice_is(json_string_at(object, "kind"), "Secret") && slice_is(json_string_at(object, "apiVersion"), "v1");
}

/* Adds an object as JSON. An unreadable or oversized object is omitted. */
static void set_object(struct audit_event *e, const char *name, struct slice json)
{
    struct json *tree = NULL;
    if (json.size == 0 || json.size > AUDIT_OBJECT_BYTES_MAX || json_parse(e->doc, json, &tree, NULL) != 0)
        return;
    if (!e->is_of_secrets && has_secret(tree))
        return;
    if (e->choice.omits_managed)
        without_managers(tree);
    json_set(e->doc, e->event, name, tree);
}

static const struct type *body_type(const struct route *r)
{
    if (r->verb == ROUTE_DELETE || r->verb == ROUTE_DELETECOLLECTION)
        return &type_delete_options;

    const struct subresource *s = r->sub;
    const struct kind *own =
        s == NULL ? NULL : kinds_find_name(slice_str(s->group), slice_str(s->version), slice_str(s->kind));
    return (own != NULL ? own : r->kind)->type;
}

/* A body may be JSON, YAML or protobuf. */
static void set_request(struct api_request *r)
{
    struct slice type = request_content_type(r), body = r->x->request.body;
    struct json *tree = NULL;
    SCOPED(buf_release) struct buf text = {0};
    if (slice_is(type, "application/apply-patch+yaml") && !yaml_reads_as_json(body)) {
        if (yaml_to_json(body, &text, NULL) == 0)
            set_object(r->audit, "requestObject", buf_slice(&text));
    } else if (r->route.kind == NULL || body.size == 0 || r->route.verb == ROUTE_PATCH ||
               slice_is(type, "application/json")) {
        set_object(r->audit, "requestObject", body);
    } else if (request_body_tree(r, body_type(&r->route), &tree) == 0) {
        json_print(tree, &text);
        set_object(r->audit, "requestObject", buf_slice(&text));
    }

    failure_release(&r->failure); /* the handler reports the error itself */
}

void audit_credential(struct api_request *r, const struct user *u)
{
    struct audit_event *e = r->audit;
    for (struct json_iterator i = json_iterate(u->remarks); e != NULL && json_next(&i);)
        json_set_slice(e->doc, json_ensure_object(e->doc, e->event, "annotations"), i.key, json_copy(e->doc, i.value));
}

/* As in Kubernetes, a client may choose the ID with Audit-Id, to follow one request through several servers. */
static void event_make(struct api_request *r, const struct audit_choice *choice, struct slice name)
{
    const struct http_request *q = &r->x->request;
    struct audit_event *e = NEW(struct audit_event);
    struct slice given = http_header_get(q->headers, q->header_count, "Audit-Id");
    char when[TIME_TEXT_MAX];
    SCOPED(buf_release) struct buf uri = {0};
    r->audit = e;
    e->choice = *choice;
    e->is_of_secrets = r->route.group.size == 0 && slice_is(r->route.resource, "secrets");
    e->doc = json_doc_new();
    e->event = json_new_object(e->doc);
    random_uuid(&r->api->env->random, e->id);
    if (given.size > 0 && given.size < sizeof e->id) {
        memcpy(e->id, given.data, given.size);
        e->id[given.size] = '\0';
    }
    time_format(clock_wall_ms(&r->api->env->clock) * 1000, 6, when);
    json_set_str(e->doc, e->event, "kind", "Event");
    json_set_str(e->doc, e->event, "apiVersion", "audit.k8s.io/v1");
    json_set_str(e->doc, e->event, "level", audit_level_names[choice->level]);
    json_set_str(e->doc, e->event, "auditID", e->id);
    json_set_str(e->doc, e->event, "stage", "");
    buf_printf(&uri, "%.*s%s%.*s", SLICE_ARGS(q->path), q->query.size > 0 ? "?" : "", SLICE_ARGS(q->query));
    json_set_string(e->doc, e->event, "requestURI", buf_slice(&uri));
    json_set_str(e->doc, e->event, "verb", route_verb_name(&r->route));
    json_set(e->doc, e->event, "user", user_json(e->doc, &r->user));
    json_set(e->doc, e->event, "sourceIPs", sources(e->doc, q));
    set_agent(e, http_header_get(q->headers, q->header_count, "User-Agent"));
    if (r->route.is_resource)
        json_set(e->doc, e->event, "objectRef", object_reference(e->doc, &r->route, name));
    json_set_str(e->doc, e->event, "requestReceivedTimestamp", when);
    audit_credential(r, &r->user);
}

/* The archive's changes include Secrets, so a policy that logs lists of Secrets logs that path too. */
static struct audit_choice choose(const struct api_request *r, const struct user *user, struct slice name)
{
    struct attributes a = {.is_resource = r->route.is_resource,
                           .verb = slice_str(route_verb_name(&r->route)),
                           .group = r->route.group,
                           .resource = r->route.resource,
                           .subresource = r->route.subresource,
                           .namespace = r->route.namespace,
                           .name = name,
                           .path = r->x->request.path};
    const struct audit_choice choice = audit_policy_choose(r->api->audit->policy, user, &a);
    if (choice.level != AUDIT_NONE || !slice_is(a.path, ARCHIVE_CHANGES_PATH))
        return choice;

    a = (struct attributes){.is_resource = true, .verb = SLICE("list"), .resource = SLICE("secrets")};
    return audit_policy_choose(r->api->audit->policy, user, &a);
}

/* As in Kubernetes, only API objects are logged. Other paths, a pod's log and a proxy can carry any content. */
static bool logs_bodies(const struct api_request *r, enum audit_level least)
{
    return r->audit->choice.level >= least && r->route.is_resource && !slice_is(r->route.subresource, "proxy") &&
           !slice_is(r->route.subresource, "log");
}

void audit_received(struct api_request *r)
{
    if (r->api->audit == NULL || r->audit != NULL) /* a restarted request is already logged */
        return;
    bool refused = r->failure.code != 0;
    struct buf scratch = {0};
    const struct slice name = request_selected_name(r, &scratch);
    const struct audit_choice choice = choose(r, refused ? NULL : &r->user, name);
    if (choice.level != AUDIT_NONE) {
        if (refused)
            r->user = (struct user){.group_count = 0};
        event_make(r, &choice, name);
    }
    buf_release(&scratch);
    if (r->audit == NULL)
        return;

    r->audit->refused = refused;
    if (refused)
        return;
    log_stage(r, AUDIT_RECEIVED);
    if (logs_bodies(r, AUDIT_REQUEST))
        set_request(r);
}

void audit_acts_as(struct api_request *r)
{
    struct audit_event *e = r->audit;
    if (e != NULL && http_header_get(r->x->request.headers, r->x->request.header_count, "Impersonate-User").size > 0)
        json_set(e->doc, e->event, "impersonatedUser", user_json(e->doc, &r->user));
    if (e != NULL && r->impersonation != NULL)
        json_set_str(e->doc, json_ensure_object(e->doc, e->event, "authenticationMetadata"), "impersonationConstraint",
                     r->impersonation);
}

/* Decoders, validation and admission quote the values that they refuse. The authorizer does not see them. */
static bool may_quote_secret(const struct audit_event *e, int status)
{
    const struct json *decision = json_get(json_get(e->event, "annotations"), "authorization.k8s.io/decision");
    return e->is_of_secrets && e->choice.level < AUDIT_REQUEST && slice_is(json_string(decision), "allow") &&
           status != 404 && status != 409;
}

/* Records the Status of a failure, and only the code of other responses. */
static void set_status(struct audit_event *e, int status, struct slice body)
{
    static const char *const logged[] = {"status", "message", "reason", "details"};
    struct json *response = NULL, *out = json_new_object(e->doc);
    json_set(e->doc, out, "metadata", json_new_object(e->doc));
    if (status >= 400 && body.size > 0 && json_parse(e->doc, body, &response, NULL) == 0) {
        for (size_t i = 0; i < ARRAY_LEN(logged); i++) {
            if (json_get(response, logged[i]) != NULL)
                json_set(e->doc, out, logged[i], json_copy(e->doc, json_get(response, logged[i])));
        }
    }
    if (may_quote_secret(e, status)) {
        (void)json_remove(out, "message");
        (void)json_remove(out, "details");
    }
    json_set_int(e->doc, out, "code", status);
    json_set(e->doc, e->event, "responseStatus", out);
}

/* Tools that read Kubernetes' audit logs select events by these two annotations. */
void audit_decided(struct api_request *r, bool allowed, struct slice reason)
{
    struct audit_event *e = r->audit;
    if (e == NULL)
        return;
    struct json *notes = json_ensure_object(e->doc, e->event, "annotations");
    json_set_str(e->doc, notes, "authorization.k8s.io/decision", allowed ? "allow" : "forbid");
    json_set_string(e->doc, notes, "authorization.k8s.io/reason", reason.size == 0 ? SLICE("") : reason);
}

struct remarks audit_remarks(const struct api_request *r)
{
    const struct audit_event *e = r->audit;
    return e == NULL ? (struct remarks){NULL, NULL} : (struct remarks){e->doc, json_get(e->event, "annotations")};
}

/* The name of a new object may be known only from the response. */
static void set_name(const struct api_request *r, struct slice body)
{
    struct audit_event *e = r->audit;
    static const char *const paths[] = {"kind", "details.name", "metadata.name", "metadata.namespace", "metadata.uid"};
    struct json *response = NULL, *ref = json_get(e->event, "objectRef");
    if (r->route.verb != ROUTE_CREATE || r->route.name.size > 0 || ref == NULL || body.size == 0 ||
        json_parse_paths(e->doc, body, paths, ARRAY_LEN(paths), &response, NULL) != 0)
        return;
    bool refused = slice_is(json_string_at(response, "kind"), "Status");
    member_set_nonempty(e->doc, ref, "name", json_string_at(response, refused ? "details.name" : "metadata.name"));
    member_set_nonempty(e->doc, ref, "uid", json_string_at(response, "metadata.uid"));
}

/* A large list is streamed too, but is not a long-running request. */
static bool is_long(const struct route *r)
{
    return r->verb == ROUTE_WATCH || (r->sub != NULL && (r->sub->connects || strcmp(r->sub->name, "log") == 0));
}

/* Kubernetes logs ResponseStarted only for long-running requests, whose last stage may be hours away. */
void audit_started(struct api_request *r, int status)
{
    if (r->audit == NULL || r->audit->started)
        return;
    r->audit->started = true;
    set_status(r->audit, status, (struct slice){NULL, 0});
    if (is_long(&r->route))
        log_stage(r, AUDIT_STARTED);
}

bool audit_wants_response(const struct api_request *r) { return r->audit != NULL && logs_bodies(r, AUDIT_RESPONSE); }

void audit_response(struct api_request *r, struct slice json) { set_object(r->audit, "responseObject", json); }

void audit_answered(struct api_request *r, int status, struct slice body)
{
    struct audit_event *e = r->audit;
    if (e == NULL)
        return;
    set_status(e, status, body);
    set_name(r, body);
    if (audit_wants_response(r))
        audit_response(r, body);
}

/* A request without a response gets the status and message that Kubernetes records for it. */
void audit_over(struct api_request *r)
{
    struct audit_event *e = r->audit;
    if (e == NULL)
        return;
    if (json_get(e->event, "responseStatus") == NULL) {
        set_status(e, 200, (struct slice){NULL, 0});
        json_set_str(e->doc, json_get(e->event, "responseStatus"), "message", "Connection closed early");
    }
    log_stage(r, e->refused ? AUDIT_STARTED
                            : AUDIT_COMPLETE); /* the last stage of an unauthenticated request, as in Kubernetes */
    json_doc_free(e->doc);
    mem_free(e);
    r->audit = NULL;
}

const char *audit_id(const struct api_request *r) { return r->audit == NULL ? NULL : r->audit->id; }
