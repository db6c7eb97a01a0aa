/* Asks what the caller may list in all namespaces. The archive shows no trace of other objects of a deleted namespace
 * or CRD, whatever a RoleBinding allows now; see session.h. */
#include "common/base.h"
#include "tools/keelson/undo/session.h"

/* Sets `*ret` to `resource` if the caller may not list it. */
static int review(struct undo_session *s, const char *resource, const char **ret, struct err *reterr)
{
    struct json_doc *d = s->graph.doc;
    struct json *body = json_new_object(d), *attributes = json_ensure_object(d, body, "spec.resourceAttributes");
    struct slice rest = slice_str(resource);
    json_set_str(d, body, "apiVersion", "authorization.k8s.io/v1");
    json_set_str(d, body, "kind", "SelfSubjectAccessReview");
    json_set_str(d, attributes, "verb", "list");
    json_set_string(d, attributes, "resource", slice_cut(&rest, '.'));
    json_set_string(d, attributes, "group", rest);

    struct undo_request r = {
        .method = "POST", .path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", .body = body};
    const int rv = api_result(undo_send(s, &r, d), &r.why);
    if (rv != 0)
        return err_set(reterr, rv, "ask for your permissions: %s", r.why.message);

    if (!json_bool_at(r.response, "status.allowed", false))
        *ret = resource;
    return 0;
}

static int review_namespaced(struct undo_session *s, const char **ret, struct err *reterr)
{
    const char *wildcard = NULL;
    int rv = review(s, "*.*", &wildcard, reterr);
    if (rv != 0 || wildcard == NULL)
        return rv;

    struct discovered all = {0};
    rv = discovery_list(&s->discovery, &all, reterr);
    for (struct json_iterator i = json_iterate(all.resources); rv == 0 && *ret == NULL && json_next(&i);)
        if (json_bool_at(i.value, "namespaced", false) && resource_is_collected(i.value))
            rv = review(s, json_string_at(i.value, "fullName").data, ret, reterr);
    return rv;
}

int undo_find_hidden_contents(struct undo_session *s, struct err *reterr)
{
    int rv = 0;
    UNDO_EACH (o, &s->graph) {
        if (rv != 0 || undo_loss(o) == NULL)
            continue;
        if (undo_is(o, NAMESPACES))
            rv = review_namespaced(s, &o->forbidden, reterr);
        else if (undo_is(o, CRDS))
            rv = review(s, o->name, &o->forbidden, reterr);
    }
    return rv;
}
