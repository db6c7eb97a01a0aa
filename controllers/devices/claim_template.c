/* The claim-template controller creates a pod's ResourceClaims from their templates, and then names them in the pod's
 * status. The pod owns them. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/kube/fields.h"
#include "common/kube/resource_claim.h"
#include "controllers/devices/devices.h"
#include "controllers/framework/references.h"
#include "controllers/framework/shared.h"

#define COMPONENT "resource_claim"
#define FAILED "FailedResourceClaimCreation"
#define ALIAS "resource.kubernetes.io/pod-claim-name"
#define BURST 500
#define BASE_MAX 57 /* length of generateName */

static void pod_keys(const struct view *v, struct object *pod, controller_add_fn *add, void *arg)
{
    (void)v;
    if (!pod->deleting && pod_has_resource_claims(pod))
        add(arg, slice_str(pod->key));
}

static void claim_keys(const struct view *v, struct object *claim, controller_add_fn *add, void *arg)
{
    (void)v;
    controller_owner_key(claim, "Pod", add, arg);
}

static void template_keys(const struct view *v, struct object *template, controller_add_fn *add, void *arg)
{
    view_referring(v, "pods", TO_TEMPLATE, template->key, controller_add_key, &(struct controller_adder){add, arg});
}

static const struct controller_watch template_watches[] = {
    {.resource = "pods", .keys = pod_keys},
    {.resource = RESOURCE_CLAIMS, .keys = claim_keys, .matters = controller_never},
    {.resource = CLAIM_TEMPLATES, .keys = template_keys},
    {0},
};

struct making {
    const struct view *view;
    struct plan *plan;
    const struct object *pod;
    struct map by_alias, by_name; /* the claims that the pod controls */
    struct json *status;          /* the patch */
    size_t missing;               /* references to templates that do not exist */
};

/* Without a tree, since each claim is as large as its template. */
static struct slice alias_of(const struct object *claim)
{
    static const char *const path[] = {"metadata.annotations"};
    struct slice annotations, name, value;
    (void)json_pick(bytes_slice(claim->json), path, 1, &annotations, NULL); /* the cache has checked it */
    for (size_t at = 0; json_pick_member(annotations, &at, &name, &value);)
        if (slice_is(json_unquoted(name), ALIAS))
            return json_unquoted(value);
    return SLICE("");
}

static void note_claim(void *arg, struct object *claim)
{
    struct making *m = arg;
    if (claim->controller_uid == NULL || strcmp(claim->controller_uid, m->pod->uid) != 0 ||
        !slice_equal(claim->namespace, m->pod->namespace))
        return;
    (void)map_put(&m->by_alias, alias_of(claim), claim); /* any of several will do */
    (void)map_put(&m->by_name, claim->name, claim);
}

/* Long names are shortened in proportion, so that both stay recognizable. */
static char *base_name(struct arena *memory, struct slice pod, struct slice alias)
{
    const size_t size = pod.size + alias.size + 2;
    if (size <= BASE_MAX)
        return arena_printf(memory, "%.*s-%.*s-", SLICE_ARGS(pod), SLICE_ARGS(alias));
    pod.size = pod.size * BASE_MAX / size;
    pod.size -= pod.size > 0 && pod.data[pod.size - 1] == '.';
    return arena_printf(memory, "%.*s-%.*s", SLICE_ARGS(pod), (int)(alias.size * BASE_MAX / size), alias.data);
}

static void create(struct making *m, const struct claim_reference *r)
{
    struct plan *p = m->plan;
    const char *what = arena_printf(&p->arena, "PodResourceClaim %.*s: ", SLICE_ARGS(r->alias));
    const char *key = arena_printf(&p->arena, "%.*s/%.*s", SLICE_ARGS(m->pod->namespace), SLICE_ARGS(r->template));
    const struct object *template = view_get(m->view, CLAIM_TEMPLATES, slice_str(key));
    if (template == NULL && m->missing++ >= PLAN_TOLD_MAX) /* events must not fill the plan */
        return;
    const struct json *about = plan_about(p, "pods", m->pod);
    if (template == NULL) {
        plan_event_once(
            p, about, COMPONENT, "Warning", FAILED,
            arena_printf(&p->arena,
                         "%sresource claim template \"%.*s\": resourceclaimtemplate.resource.k8s.io \"%.*s\" not found",
                         what, SLICE_ARGS(r->template), SLICE_ARGS(r->template)),
            m->view->wall_us);
        return;
    }
    /* The template's spec has the claim's metadata and spec. */
    struct json *claim = json_ensure_object(p->doc, object_tree(template, p->doc), "spec");
    struct json *metadata = json_ensure_object(p->doc, claim, "metadata");
    json_set_str(p->doc, claim, "apiVersion", "resource.k8s.io/v1");
    json_set_str(p->doc, claim, "kind", "ResourceClaim");
    json_set_str(p->doc, metadata, "generateName", base_name(&p->arena, m->pod->name, r->alias));
    json_set_string(p->doc, json_ensure_object(p->doc, metadata, "annotations"), ALIAS, r->alias);
    json_set(p->doc, metadata, "ownerReferences", resource_claim_owners(p->doc, m->pod->name, m->pod->uid));
    json_remove(metadata, "name");
    plan_create(p, RESOURCE_CLAIMS, m->pod->namespace, claim);
    plan_told(p, &(struct plan_told){about, COMPONENT, NULL, NULL, false, FAILED, what});
}

static void ensure(void *arg, const struct claim_reference *r)
{
    struct making *m = arg;
    if (r->template.size == 0 || (!r->awaited && (r->name.size == 0 || map_get(&m->by_name, r->name) != NULL)))
        return;
    const struct object *claim = map_get(&m->by_alias, r->alias);
    if (claim == NULL) {
        if (plan_has_capacity(m->plan, BURST))
            create(m, r);
        return;
    }
    struct json_doc *d = m->plan->doc;
    struct json *entry = json_new_object(d);
    json_set_string(d, entry, "name", r->alias);
    json_set_string(d, entry, "resourceClaimName", claim->name);
    json_append(json_ensure_array(d, m->status, "resourceClaimStatuses"), entry);
}

static void template_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct making m = {.view = v, .plan = plan, .pod = view_get(v, "pods", key), .status = json_new_object(plan->doc)};
    if (m.pod == NULL || m.pod->deleting || m.pod->ended || !view_is_filled(v, RESOURCE_CLAIMS) ||
        !view_is_filled(v, CLAIM_TEMPLATES))
        return;
    view_owned(v, RESOURCE_CLAIMS, slice_str(m.pod->uid), note_claim, &m);
    resource_claim_references(object_tree(m.pod, plan->doc), ensure, &m);
    if (json_size(m.status) > 0) {
        plan_patch_status(plan, "pods", m.pod, m.status);
        plan_exact(plan, m.pod);
    }
    map_release(&m.by_alias);
    map_release(&m.by_name);
}

const struct controller controller_claim_template = {
    .name = "claim-template", .watches = template_watches, .reconcile = template_reconcile};
