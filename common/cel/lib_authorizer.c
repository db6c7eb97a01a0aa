/* authorizer.group('apps').resource('deployments').namespace('default').check('create').allowed() */
#include "common/base.h"

#include "common/cel/authorizer.h"
#include "common/cel/functions.h"
#include "common/kube/names.h"

#define TYPE(name) "kubernetes.authorization." name
#define AUTHORIZER TYPE("Authorizer")
#define PATH TYPE("PathCheck")
#define GROUP TYPE("GroupCheck")
#define RESOURCE TYPE("ResourceCheck")
#define DECISION TYPE("Decision")

/* The check as built so far. Each call returns a copy with one more part. */
struct question {
    const struct cel_authorizer *authorizer;
    struct cel_access access;
};

static bool same(const void *a, const void *b) { return a == b; }

#define CLASS(n, t) static const struct cel_opaque n = {.type = {.kind = CEL_OPAQUE, .name = t}, .equal = same}
CLASS(authorizer_class, AUTHORIZER);
CLASS(path_class, PATH);
CLASS(group_class, GROUP);
CLASS(resource_class, RESOURCE);
CLASS(decision_class, DECISION);

static struct cel_value made(struct cel_run *r, const struct cel_opaque *class, const struct question *q)
{
    return (struct cel_value){.kind = CEL_OPAQUE, .opaque = {class, arena_dup(r->arena, q, sizeof *q)}};
}

struct cel_value cel_authorizer_value(struct cel_run *r, const struct cel_authorizer *authorizer)
{
    return made(r, &authorizer_class, &(struct question){.authorizer = authorizer});
}

struct cel_value cel_resource_check_value(struct cel_run *r, const struct cel_authorizer *authorizer,
                                          const struct cel_access *access)
{
    return made(r, &resource_class, &(struct question){authorizer, *access});
}

static struct question get(const struct cel_value *v) { return *(const struct question *)v->opaque.data; }

static struct cel_value service_account(struct cel_run *r, const struct cel_value *a)
{
    struct question q = get(&a[0]);
    if (name_check_subdomain(a[2].text, NULL) != 0)
        return cel_error("Invalid service account name");
    if (name_check_label(a[1].text, NULL) != 0)
        return cel_error("Invalid service account namespace");
    q.access.account_namespace = a[1].text;
    q.access.account_name = a[2].text;
    return made(r, &authorizer_class, &q);
}

static struct cel_value path(struct cel_run *r, const struct cel_value *a)
{
    struct question q = get(&a[0]);
    if (slice_trim(a[1].text).size == 0)
        return cel_error("path must not be empty");
    q.access.path = a[1].text;
    return made(r, &path_class, &q);
}

static struct cel_value resource(struct cel_run *r, const struct cel_value *a)
{
    struct question q = get(&a[0]);
    if (slice_trim(a[1].text).size == 0)
        return cel_error("resource must not be empty");
    q.access.resource = a[1].text;
    return made(r, &resource_class, &q);
}

#define PART(part, class)                                                                                              \
    static struct cel_value part(struct cel_run *r, const struct cel_value *a)                                         \
    {                                                                                                                  \
        struct question q = get(&a[0]);                                                                                \
        q.access.part = a[1].text;                                                                                     \
        return made(r, &class, &q);                                                                                    \
    }
PART(group, group_class)
PART(subresource, resource_class)
PART(namespace, resource_class)
PART(name, resource_class)
PART(field_selector, resource_class)
PART(label_selector, resource_class)

static struct cel_value check(struct cel_run *r, const struct cel_value *a)
{
    struct question q = get(&a[0]);
    struct cel_decision *d = arena_alloc(r->arena, sizeof *d);
    q.access.verb = a[1].text;
    q.authorizer->decide(q.authorizer->impl, &q.access, d);
    d->reason = d->reason == NULL ? "" : arena_strdup(r->arena, slice_str(d->reason));
    d->error = d->error == NULL ? NULL : arena_strdup(r->arena, slice_str(d->error));
    return (struct cel_value){.kind = CEL_OPAQUE, .opaque = {&decision_class, d}};
}

static const struct cel_decision *decision(const struct cel_value *v) { return v->opaque.data; }

static struct cel_value allowed(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return cel_bool(decision(&a[0])->allowed && decision(&a[0])->error == NULL);
}

static struct cel_value reason(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return cel_string(slice_str(decision(&a[0])->reason));
}

static struct cel_value errored(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return cel_bool(decision(&a[0])->error != NULL);
}

static struct cel_value error(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return cel_string(slice_str(decision(&a[0])->error));
}

const struct cel_function cel_authorization[] = {
    {"serviceAccount", ".(" AUTHORIZER ", string, string) " AUTHORIZER, service_account, COST_ONE},
    {"path", ".(" AUTHORIZER ", string) " PATH, path, COST_ONE},
    {"group", ".(" AUTHORIZER ", string) " GROUP, group, COST_ONE},
    {"resource", ".(" GROUP ", string) " RESOURCE, resource, COST_ONE},
    {"subresource", ".(" RESOURCE ", string) " RESOURCE, subresource, COST_ONE},
    {"namespace", ".(" RESOURCE ", string) " RESOURCE, namespace, COST_ONE},
    {"name", ".(" RESOURCE ", string) " RESOURCE, name, COST_ONE},
    {"fieldSelector", ".(" RESOURCE ", string) " RESOURCE, field_selector, COST_ONE},
    {"labelSelector", ".(" RESOURCE ", string) " RESOURCE, label_selector, COST_ONE},
    {"check", ".(" PATH ", string) " DECISION, check, COST_CHECK},
    {"check", ".(" RESOURCE ", string) " DECISION, check, COST_CHECK},
    {"allowed", ".(" DECISION ") bool", allowed, COST_ONE},
    {"reason", ".(" DECISION ") string", reason, COST_ONE},
    {"errored", ".(" DECISION ") bool", errored, COST_ONE},
    {"error", ".(" DECISION ") string", error, COST_ONE},
    {0},
};
