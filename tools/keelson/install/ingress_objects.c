/* The IngressClass nginx, and the CRDs of the Gateway API; see ingress_objects.h. */
#include "common/base.h"
#include "tools/keelson/install/ingress_objects.h"

#include "common/kube/merge_patch.h"
#include "common/encoding/yaml.h"
#include "common/kube/ingress_nginx.h"

#define CLASSES "/apis/networking.k8s.io/v1/ingressclasses"
#define DEFINITIONS "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"

/* ccache:disable, because it does not notice that an embedded file has changed. */
static const unsigned char gateway_definitions[] = {
#embed "../../../examples/gateway-definitions.yaml"
};

/* The ConfigMap's name is configurable, so it is known by its keys. */
static int print_guards(void *out, const struct json *map, UNUSED struct err *reterr)
{
    for (struct json_iterator i = json_iterate(json_get(map, "data")); json_next(&i);)
        if (nginx_is_global_guard(i.key, json_string(i.value)))
            buf_printf(out,
                       "the class nginx: %.*s in the ConfigMap %.*s/%.*s may restrict access to all Ingresses, and "
                       "keelson would not enforce it. Annotate each Ingress instead, and remove that key\n",
                       SLICE_ARGS(i.key), SLICE_ARGS(json_string_at(map, "metadata.namespace")),
                       SLICE_ARGS(json_string_at(map, "metadata.name")));
    return 0;
}

int nginx_print_global_guards(struct api *a, struct buf *out, struct err *reterr)
{
    const int rv = api_each(a, "/api/v1/configmaps?limit=20", print_guards, out, reterr);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "the class nginx");
}

int nginx_refuse_global_guards(struct api *a, struct err *reterr)
{
    SCOPED(buf_release) struct buf lines = {};
    const int rv = nginx_print_global_guards(a, &lines, reterr);
    if (rv != 0 || lines.size == 0)
        return rv;

    struct slice rest = buf_slice(&lines);
    const struct slice first = slice_cut(&rest, '\n');
    return err_set(reterr, ERR_CONFLICT, "%.*s", SLICE_ARGS(first));
}

/* An existing class keeps its controller, which cannot be changed. */
static int set_nginx_class(struct api *a, bool is_served, struct json_doc *d, struct err *reterr)
{
    struct json *class = json_new_object(d), *response;
    json_set(d, json_ensure_object(d, class, "metadata.annotations"), NGINX_CLASS_ANNOTATION,
             is_served ? json_new_str(d, "true") : json_new_null(d));
    int status = api_request(a, "GET", CLASSES "/nginx", NULL, d, &response, reterr);
    if (status == 200 && merge_patch_changes(class, response))
        status = api_request(a, "PATCH", CLASSES "/nginx", class, d, &response, reterr);
    if (status == 200 && is_served && !slice_is(json_string_at(response, "spec.controller"), NGINX_CONTROLLER))
        return err_set(reterr, ERR_CONFLICT, "ingress.nginx: the IngressClass nginx belongs to %.*s: delete it",
                       SLICE_ARGS(json_string_at(response, "spec.controller")));
    if (status == 404 && is_served) {
        json_set_str(d, json_get(class, "metadata"), "name", "nginx");
        json_set_str(d, json_ensure_object(d, class, "spec"), "controller", NGINX_CONTROLLER);
        status = api_request(a, "POST", CLASSES, class, d, &response, reterr);
    }
    return status == 404 || status == 409 ? 0 : api_result(status, reterr);
}

/* Ours must not mix with the project's own CRDs, whose next release could not replace them. */
static int add_definitions(struct api *a, struct json_doc *d, struct err *reterr)
{
    struct json *response, *all = NULL;
    struct buf text = {0};
    const int status =
        api_request(a, "GET", DEFINITIONS "/gatewayclasses.gateway.networking.k8s.io", NULL, d, &response, reterr);
    if (status == 200 &&
        json_get(json_at(response, "metadata.annotations"), "gateway.networking.k8s.io/bundle-version") != NULL)
        return 0;
    int rv = status == 404 ? 0 : api_result(status, reterr);
    if (rv == 0 &&
        (rv = yaml_documents_to_json(slice_of(gateway_definitions, sizeof gateway_definitions), &text, reterr)) == 0)
        rv = json_parse(d, buf_slice(&text), &all, reterr);
    for (struct json_iterator i = json_iterate(all); rv == 0 && json_next(&i);) {
        buf_reset(&text);
        json_print(i.value, &text);
        rv = api_make(a, DEFINITIONS, text.data, reterr);
    }
    buf_release(&text);
    return rv;
}

int ingress_objects_publish(struct api *a, const struct cluster *c, bool served_nginx, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    int rv = c->gateway_api ? add_definitions(a, d, reterr) : 0;
    if (rv == 0 && c->ingress_nginx && !served_nginx)
        rv = nginx_refuse_global_guards(a, reterr);
    if (rv == 0 && (c->ingress_nginx || served_nginx))
        rv = set_nginx_class(a, c->ingress_nginx, d, reterr);
    return rv;
}
