/* Refuses a write that would drop a restriction of ingress-nginx; see admission_nginx.h.
 *
 * Nothing tells ingress-nginx's ConfigMap from a tenant's, so the ingress cannot close Ingresses for it. A refusal
 * reaches the writer and harms no Ingress. What was stored before stays writable. */
#include "common/base.h"

#include "apiserver/verbs/admission/admission_nginx.h"

#include "apiserver/kinds/kinds.h"
#include "common/kube/ingress_nginx.h"

static size_t list_all(const struct admission *a, const struct kind *k, const struct json *const **ret)
{
    return a->v->view->list(a->v->view, k, SLICE(""), NULL, ret);
}

static void check_map(const struct admission *a, struct buf *out)
{
    for (struct json_iterator i = json_iterate(json_get(a->object, "data")); out->size == 0 && json_next(&i);) {
        if (!nginx_is_global_guard(i.key, json_string(i.value)) ||
            json_equal(i.value, json_get_slice(json_get(a->old, "data"), i.key)))
            continue;

        const struct json *const *classes;
        const size_t count = list_all(a, &kind_ingressclass, &classes);
        for (size_t c = 0; c < count; c++)
            if (nginx_may_configure(a->object, classes[c]))
                nginx_print_guard(a->object, i.key, classes[c], out);
    }
}

static void check_class(const struct admission *a, struct buf *out)
{
    if (!nginx_is_served(a->object) ||
        (nginx_is_served(a->old) && slice_equal(nginx_named_map(a->old), nginx_named_map(a->object))))
        return;

    struct slice name = nginx_named_map(a->object);
    if (name.size > 0) { /* the tenants' ConfigMaps may be many, large or unreadable */
        const struct slice namespace = slice_cut(&name, '/');
        if (name.size > 0)
            nginx_print_guards(a->v->view->get(a->v->view, &kind_configmap, namespace, name), a->object, out);
        return;
    }

    const struct json *const *maps;
    const size_t count = list_all(a, &kind_configmap, &maps);
    for (size_t i = 0; out->size == 0 && i < count; i++)
        nginx_print_guards(maps[i], a->object, out);
}

int admission_nginx_guards(const struct admission *a, struct failure *f)
{
    SCOPED(buf_release) struct buf lines = {};
    if (a->v->view != NULL && a->v->kind == &kind_configmap)
        check_map(a, &lines);
    if (a->v->view != NULL && a->v->kind == &kind_ingressclass)
        check_class(a, &lines);

    struct slice rest = buf_slice(&lines);
    const struct slice first = slice_cut(&rest, '\n');
    return first.size == 0 ? 0 : admission_forbid(a, f, "%.*s", SLICE_ARGS(first));
}
