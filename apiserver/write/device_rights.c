/* Authorizes changes of a ResourceClaim's status; see device_rights.h. */
#include "common/base.h"

#include "apiserver/write/device_rights.h"
#include "apiserver/auth/authz/authz.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/write/write_parts.h"

#include <stdio.h>

#define VERB_TEXT_MAX 32

static bool differs(const struct json *a, const struct json *b, const char *path)
{
    return json_at(a, path) == NULL ? json_at(b, path) != NULL : !json_equal(json_at(a, path), json_at(b, path));
}

static struct attributes attributes_of(const char *verb, const char *subresource)
{
    return (struct attributes){.is_resource = true,
                               .verb = slice_str(verb),
                               .group = slice_str(kind_resourceclaim.group),
                               .version = slice_str(kind_resourceclaim.version),
                               .resource = slice_str(kind_resourceclaim.plural),
                               .subresource = slice_str(subresource)};
}

/* The permission must hold in all namespaces, because an allocation takes devices from all of them. */
static void check_binding_right(struct api_request *r, const char *verb)
{
    const struct attributes a = attributes_of(verb, "binding");
    if (!authorizer_allows(r->api->authorizer, &r->user, &a, NULL))
        check_fail_at(&r->failure.check, "status.allocation", CHECK_FORBIDDEN, NULL,
                      "changing status.allocation or status.reservedFor requires resource=\"resourceclaims/binding\", "
                      "verb=\"%s\" permission: resourceclaims.resource.k8s.io is forbidden: User \"%.*s\" cannot %s "
                      "resource \"resourceclaims/binding\" in API group \"resource.k8s.io\" at the cluster scope",
                      verb, SLICE_ARGS(r->user.name), verb);
}

static const struct json *only(const struct json *list) { return json_size(list) == 1 ? json_element(list, 0) : NULL; }

/* Is the user a pod on the one node that the claim is allocated for? */
static bool runs_on_claims_node(const struct user *u, const struct json *claim)
{
    const struct json *term = only(json_at(claim, "status.allocation.nodeSelector.nodeSelectorTerms")),
                      *field = only(json_get(term, "matchFields"));
    const struct slice node = json_string(only(json_get(field, "values")));
    return node.size > 0 && json_get(term, "matchExpressions") == NULL &&
           slice_is(json_string_at(field, "key"), "metadata.name") &&
           slice_is(json_string_at(field, "operator"), "In") &&
           slice_has_prefix(u->name, SLICE("system:serviceaccount:")) &&
           slice_equal(json_string(only(json_get(u->extra, "authentication.kubernetes.io/node-name"))), node);
}

static void check_driver_right(struct api_request *r, const char *verb, struct slice driver, bool local)
{
    char associated[VERB_TEXT_MAX], arbitrary[VERB_TEXT_MAX];
    (void)snprintf(associated, sizeof associated, "associated-node:%s", verb); /* fits */
    (void)snprintf(arbitrary, sizeof arbitrary, "arbitrary-node:%s", verb);
    struct attributes a = attributes_of(associated, "driver");
    a.namespace = r->route.namespace;
    a.name = driver;
    if (local && authorizer_allows(r->api->authorizer, &r->user, &a, NULL))
        return;
    a.verb = slice_str(arbitrary);
    if (!authorizer_allows(r->api->authorizer, &r->user, &a, NULL))
        check_fail_at(&r->failure.check, "status.devices", CHECK_FORBIDDEN, NULL,
                      "changing status.devices requires resource=\"resourceclaims/driver\", verb=\"[%s%s%s]\" "
                      "permission: resourceclaims.resource.k8s.io \"%.*s\" is forbidden: User \"%.*s\" cannot %s "
                      "resource \"resourceclaims/driver\" in API group \"resource.k8s.io\" in the namespace \"%.*s\"",
                      local ? associated : "", local ? " " : "", arbitrary, SLICE_ARGS(driver),
                      SLICE_ARGS(r->user.name), local ? associated : arbitrary, SLICE_ARGS(a.namespace));
}

/* A report that only one of the two versions has was added, changed or removed. */
static void check_reports(struct api_request *r, const char *verb, const struct json *claim, const struct json *old)
{
    const struct json *const lists[] = {json_at(claim, "status.devices"), json_at(old, "status.devices")};
    const bool local = runs_on_claims_node(&r->user, claim);
    struct names drivers = {.count = 0};
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        struct values others;
        values_init(&others, lists[1 - l]);
        for (struct json_iterator i = json_iterate(lists[l]); json_next(&i);)
            if (!values_have(&others, i.value) && names_add(&drivers, json_string_at(i.value, "driver")))
                check_driver_right(r, verb, json_string_at(i.value, "driver"), local);
        values_release(&others);
    }
    names_release(&drivers);
}

int device_rights_check(struct api_request *r, const struct json *object, const struct json *old)
{
    if (r->route.kind != &kind_resourceclaim || r->route.sub == NULL)
        return 0;
    const char *verb = route_verb_name(&r->route);
    if (differs(object, old, "status.allocation") || differs(object, old, "status.reservedFor"))
        check_binding_right(r, verb);
    if (json_at(object, "status.allocation") != NULL) /* a deallocation takes the reports along */
        check_reports(r, verb, object, old);
    return r->failure.check.count == 0 ? 0 : failure_invalid(&r->failure, r->route.kind, buf_slice(&r->write->name));
}
