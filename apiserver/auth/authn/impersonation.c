/* Replaces the user of a request with the one in its Impersonate-* headers, for core.c. The verb `impersonate` allows
 * that for every request. A constrained mode needs `impersonate:MODE` on the identity, and `impersonate-on:MODE:VERB`
 * on what the request does. */
#include "common/base.h"

#include "apiserver/auth/authn/authn.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/request/request.h"
#include "common/kube/names.h"

#include <stdio.h>
#include <strings.h>

#define EXTRA_HEADER "Impersonate-Extra-"
#define AUTHENTICATION "authentication.k8s.io"
#define NODE_PREFIX "system:node:"
#define MANY_VALUES 4 /* for this many groups or extra values, a permission on the name "*" is tried first */
#define GROUP_RESPONSES_KEPT 16
#define EXTRA_KEYS_MAX 128 /* each header's key is compared with all earlier ones, before any permission is checked */

/* One attempt to authorize the impersonation. */
struct attempt {
    struct api_request *r;
    struct user caller;
    const struct user *wanted;
    const char *verb;
    bool constrained;
    struct failure *f;
};

/* Any other name, even with the prefix, is that of an ordinary user. */
static bool split_account(struct slice user, struct slice *ret_namespace, struct slice *ret_name)
{
    if (!slice_has_prefix(user, SLICE(ACCOUNT_PREFIX)))
        return false;
    struct slice name = slice_from(user, strlen(ACCOUNT_PREFIX)), namespace = slice_cut(&name, ':');
    if (name.size == 0 || name_check_label(namespace, NULL) != 0 || name_check_subdomain(name, NULL) != 0)
        return false;
    *ret_namespace = namespace;
    *ret_name = name;
    return true;
}

static bool is_account(struct slice user)
{
    struct slice namespace, name;
    return split_account(user, &namespace, &name);
}

static struct slice node_name(struct slice user) { return slice_from(user, strlen(NODE_PREFIX)); }

static bool is_node(struct slice user)
{
    return slice_has_prefix(user, SLICE(NODE_PREFIX)) && name_check_subdomain(node_name(user), NULL) == 0;
}

/* --- permissions on the identity --- */

static struct attributes about(const struct attempt *t, const char *resource, struct slice name)
{
    const bool core = !t->constrained && strcmp(resource, "uids") != 0 && strcmp(resource, "userextras") != 0;
    return (struct attributes){.is_resource = true,
                               .verb = slice_str(t->verb),
                               .group = core ? SLICE("") : SLICE(AUTHENTICATION),
                               .version = core ? SLICE("") : SLICE("v1"),
                               .resource = slice_str(resource),
                               .name = name};
}

static bool allows(const struct attempt *t, const struct attributes *a)
{
    return authorizer_allows(t->r->api->authorizer, &t->caller, a, NULL);
}

/* `why` (may be NULL) refuses it whatever the permissions are. */
static int require(const struct attempt *t, const struct attributes *a, const char *why)
{
    if (!json_utf8(a->name)) /* it would be stored in objects and written to the audit log */
        return failure_set(t->f, ERR_BAD_REQUEST, "cannot impersonate %s whose name is not UTF-8", a->resource.data);
    if (why == NULL && allows(t, a))
        return 0;
    return failure_set(
        t->f, ERR_FORBIDDEN,
        "%s%s%s \"%.*s\" is forbidden: User \"%.*s\" cannot %s resource \"%s%s%.*s\" in API group \"%s\" "
        "%s%.*s%s%s%s",
        a->resource.data, a->group.size == 0 ? "" : ".", a->group.data, SLICE_ARGS(a->name), SLICE_ARGS(t->caller.name),
        t->verb, a->resource.data, a->subresource.size > 0 ? "/" : "", SLICE_ARGS(a->subresource), a->group.data,
        a->namespace.size > 0 ? "in the namespace \"" : "at the cluster scope", SLICE_ARGS(a->namespace),
        a->namespace.size > 0 ? "\"" : "", why == NULL ? "" : ": ", why == NULL ? "" : why);
}

static int require_name(const struct attempt *t)
{
    const struct slice name = t->wanted->name;
    struct attributes a = about(t, "users", name);
    if (split_account(name, &a.namespace, &a.name))
        a.resource = SLICE("serviceaccounts");
    else if (t->constrained && is_node(name))
        a = about(t, "nodes", strcmp(t->verb, "impersonate:associated-node") == 0 ? SLICE("*") : node_name(name));
    return require(t, &a, NULL);
}

/* A webhook is asked about each group, and the request restarts after each response. It continues with the group at
 * `next` if the responses about earlier ones have become many. */
static void note_allowed(struct pending_webhooks *asked, struct group_progress *progress, size_t next)
{
    if (asked->missing != NULL || asked->is_cut || asked->count < progress->first + GROUP_RESPONSES_KEPT)
        return;
    progress->allowed = next;
    pending_webhooks_keep(asked, progress->first);
}

static int require_groups(const struct attempt *t)
{
    struct attributes a = about(t, "groups", SLICE("*"));
    const bool all = t->constrained && t->wanted->group_count >= MANY_VALUES && allows(t, &a);
    struct pending_webhooks *asked = &t->r->asked;
    struct group_progress *progress = &asked->groups[t->constrained];
    if (!progress->has_begun && asked->missing == NULL)
        *progress = (struct group_progress){.first = asked->count, .has_begun = true};

    int code = 0;
    for (size_t i = progress->allowed; i < t->wanted->group_count && code == 0; i++) {
        const char *why = NULL;
        a.name = t->wanted->groups[i];
        if (t->constrained && a.name.size == 0)
            why = "impersonating the empty string group is not allowed";
        if (t->constrained && slice_is(a.name, "system:masters"))
            why = "impersonating the system:masters group is not allowed";
        code = all && why == NULL && json_utf8(a.name) ? 0 : require(t, &a, why);
        if (code == 0)
            note_allowed(asked, progress, i + 1);
    }
    return code;
}

/* A key must be a domain and a path, in lower case. */
static const char *extra_problem(struct slice key, struct slice value)
{
    struct slice path = key;
    bool good = name_check_subdomain(slice_cut(&path, '/'), NULL) == 0 && path.size > 0;
    for (size_t i = 0; i < path.size && good; i++)
        good = path.data[i] != '\0' && strchr("abcdefghijklmnopqrstuvwxyz0123456789/-._~%!$&'()*+,;=:", path.data[i]);
    if (!good)
        return "impersonating an invalid key in extra is not allowed";
    return value.size == 0 ? "impersonating the empty string value in extra is not allowed" : NULL;
}

static int require_extra(const struct attempt *t)
{
    struct attributes a = about(t, "userextras", SLICE("*"));
    size_t count = 0;
    int code = 0;
    for (struct json_iterator key = json_iterate(t->wanted->extra); json_next(&key);)
        count += json_size(key.value);
    a.subresource = SLICE("*");
    const bool all = t->constrained && count >= MANY_VALUES && allows(t, &a);
    for (struct json_iterator key = json_iterate(t->wanted->extra); json_next(&key);) {
        for (struct json_iterator value = json_iterate(key.value); code == 0 && json_next(&value);) {
            a.subresource = key.key;
            a.name = json_string(value.value);
            const char *why = t->constrained ? extra_problem(key.key, a.name) : NULL;
            code = all && why == NULL && json_utf8(a.name) ? 0 : require(t, &a, why);
        }
    }
    return code;
}

/* The user, each group, each extra value and the uid need a permission of their own. */
static int require_identity(const struct attempt *t)
{
    const struct attributes uid = about(t, "uids", t->wanted->uid);
    int code = require_name(t);
    code = code != 0 ? code : require_groups(t);
    code = code != 0 ? code : require_extra(t);
    return code != 0 || t->wanted->uid.size == 0 ? code : require(t, &uid, NULL);
}

/* --- constrained modes --- */

static bool has_only_name(const struct user *u) { return u->uid.size == 0 && u->group_count == 0 && u->extra == NULL; }

static bool fits_any_node(const struct user *caller UNUSED, const struct user *wanted)
{
    return has_only_name(wanted) && is_node(wanted->name);
}

/* The caller is a ServiceAccount whose token names that node. */
static bool fits_own_node(const struct user *caller, const struct user *wanted)
{
    const struct json *nodes = json_get(caller->extra, "authentication.kubernetes.io/node-name");
    return fits_any_node(caller, wanted) && is_account(caller->name) && json_size(nodes) == 1 &&
           json_has_slice(nodes, node_name(wanted->name));
}

static bool fits_account(const struct user *caller UNUSED, const struct user *wanted)
{
    return has_only_name(wanted) && is_account(wanted->name);
}

static bool fits_user(const struct user *caller UNUSED, const struct user *wanted)
{
    return !is_node(wanted->name) && !is_account(wanted->name);
}

static const struct mode_row {
    const char *verb, *prefix; /* on the identity; of the verb on the request */
    bool (*fits)(const struct user *caller, const struct user *wanted);
} constrained_modes[] = {
    {"impersonate:associated-node", "impersonate-on:associated-node:", fits_own_node},
    {"impersonate:arbitrary-node", "impersonate-on:arbitrary-node:", fits_any_node},
    {"impersonate:serviceaccount", "impersonate-on:serviceaccount:", fits_account},
    {"impersonate:user-info", "impersonate-on:user-info:", fits_user},
};

/* A webhook sees only the keys of the caller's extra values, so that its response holds for all nodes. */
static const struct json *extra_keys(struct json_doc *d, const struct json *extra)
{
    struct json *shown = json_new_object(d);
    struct sorted_member *members = members_sorted(extra);
    for (size_t i = 0; i < json_size(extra); i++)
        member_append(d, shown, "authentication.kubernetes.io/associated-node-keys",
                      json_new_string(d, members[i].key));
    mem_free(members);
    return shown;
}

/* Sets r->impersonation if a mode allows the request. `f` gets the refusal of an identity for an allowed action. */
static bool try_constrained(struct api_request *r, const struct user *wanted, struct failure *f)
{
    for (size_t i = 0; i < ARRAY_LEN(constrained_modes) && r->asked.missing == NULL; i++) {
        const struct mode_row *mode = &constrained_modes[i];
        struct attempt t = {r, r->user, wanted, mode->verb, true, f};
        struct ruling ruling = {.brief = true};
        struct failure refusal = {.code = 0};
        char verb[64];
        if (!mode->fits(&r->user, wanted))
            continue;
        if (mode->fits == fits_own_node)
            t.caller.extra = extra_keys(r->doc, r->user.extra);
        (void)snprintf(verb, sizeof verb, "%s%s", mode->prefix, route_verb_name(&r->route)); /* fits */
        const int code =
            authorize_verb(r->api->authorizer, &t.caller, &r->route, &r->x->request, verb, &ruling, &refusal);
        ruling_release(&ruling);
        failure_release(&refusal);
        if (code == 0 && require_identity(&t) == 0) {
            r->impersonation = mode->verb;
            return true;
        }
    }
    return false;
}

/* Only for a node does a constrained mode give another identity, with the group system:nodes. For all others the plain
 * verb comes first, which saves its users the further checks. */
static int authorize_impersonation(struct api_request *r, const struct user *wanted)
{
    struct failure plain = {.code = 0}, constrained = {.code = 0};
    const struct attempt t = {r, r->user, wanted, "impersonate", false, &plain};
    const bool node = fits_any_node(&r->user, wanted);
    bool allowed = node && try_constrained(r, wanted, &constrained);
    const bool pending = r->asked.missing != NULL;
    if (!allowed)
        allowed = require_identity(&t) == 0 && !pending;
    if (!allowed && !node && plain.code == ERR_FORBIDDEN)
        allowed = try_constrained(r, wanted, &constrained);
    const struct failure *shown = constrained.code != 0 ? &constrained : &plain;
    int code = 0;
    if (!allowed && shown->code != 0)
        code = failure_set_text(&r->failure, shown->code, buf_slice(&shown->message));
    else if (!allowed) /* the request restarts when the authorization webhook has responded */
        code = failure_set(&r->failure, ERR_FORBIDDEN, "the permission to impersonate is not known");
    failure_release(&plain);
    failure_release(&constrained);
    return code;
}

/* --- the wanted user --- */

/* Groups that come with the name. */
static void add_implied_groups(struct api_request *r, struct user *u)
{
    struct slice namespace, name;
    if (r->impersonation != NULL && is_node(u->name))
        user_add_group(u, r->doc, SLICE("system:nodes"));
    if (u->group_count == 0 && split_account(u->name, &namespace, &name)) {
        SCOPED(buf_release) struct buf text = {0};
        buf_printf(&text, "system:serviceaccounts:%.*s", SLICE_ARGS(namespace));
        user_add_group(u, r->doc, SLICE("system:serviceaccounts"));
        user_add_group(u, r->doc, json_string(json_new_string(r->doc, buf_slice(&text))));
    }
    if (user_in_group(u, SLICE("system:unauthenticated")))
        return;
    if (slice_is(u->name, "system:anonymous"))
        user_add_group(u, r->doc, SLICE("system:unauthenticated"));
    else if (!user_in_group(u, SLICE("system:authenticated")))
        user_add_group(u, r->doc, SLICE("system:authenticated"));
}

static bool is_extra(const struct http_header *h)
{
    return h->name.size > strlen(EXTRA_HEADER) && strncasecmp(h->name.data, EXTRA_HEADER, strlen(EXTRA_HEADER)) == 0;
}

static int read_groups_and_extra(struct api_request *r, struct user *wanted)
{
    const struct http_request *q = &r->x->request;
    struct json *extra = NULL;
    for (size_t i = 0; i < q->header_count; i++) {
        const struct http_header *h = &q->headers[i];
        if (is_extra(h)) {
            wanted->extra = extra = extra != NULL ? extra : json_new_object(r->doc);
            (void)user_add_extra(r->doc, extra, slice_from(h->name, strlen(EXTRA_HEADER)), h->value); /* key unused */
            if (json_size(extra) > EXTRA_KEYS_MAX)
                return failure_set(&r->failure, ERR_BAD_REQUEST, "cannot impersonate more than %d keys of extra",
                                   EXTRA_KEYS_MAX);
        } else if (http_header_is(h, "Impersonate-Group")) {
            if (wanted->group_count == USER_GROUPS_MAX - 1) /* one more comes with every user */
                return failure_set(&r->failure, ERR_BAD_REQUEST, "cannot impersonate more than %d groups",
                                   USER_GROUPS_MAX - 1);
            user_add_group(wanted, r->doc, h->value);
        }
    }
    return 0;
}

int impersonate(struct api_request *r)
{
    const struct http_request *q = &r->x->request;
    struct user wanted = {.name = http_header_get(q->headers, q->header_count, "Impersonate-User"),
                          .uid = http_header_get(q->headers, q->header_count, "Impersonate-Uid"),
                          .asked = &r->asked,
                          .basis = &r->basis};
    r->impersonation = NULL;
    int code = read_groups_and_extra(r, &wanted);
    if (code != 0 || (wanted.name.size == 0 && has_only_name(&wanted)))
        return code;
    if (wanted.name.size == 0)
        return failure_set(&r->failure, ERR_BAD_REQUEST,
                           "requested impersonation of groups, uids or extras without impersonating a user");
    if ((code = authorize_impersonation(r, &wanted)) != 0)
        return code;
    add_implied_groups(r, &wanted);
    r->user = wanted;
    return 0;
}
