/* The IngressClass nginx, and the CRDs of the Gateway API; see ingress_objects.h. */
#include "common/base.h"
#include "tools/keelson/install/ingress_objects.h"

#include "common/kube/merge_patch.h"
#include "common/encoding/yaml.h"
#include "common/kube/ingress_nginx.h"

#include <stdio.h>

#define CLASSES "/apis/networking.k8s.io/v1/ingressclasses"
#define DEFINITIONS "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"

/* ccache:disable, because it does not notice that an embedded file has changed. */
static const unsigned char gateway_definitions[] = {
#embed "../../../examples/gateway-definitions.yaml"
};

struct search {
    const struct json *classes;
    struct buf *out;
};

static int print_guards(void *search, const struct json *map, UNUSED struct err *reterr)
{
    const struct search *s = search;
    for (struct json_iterator i = json_iterate(s->classes); json_next(&i);)
        nginx_print_guards(map, i.value, s->out);
    return 0;
}

int nginx_find_guards(struct api *a, struct buf *out, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *list = NULL;
    const int rv = api_get(a, CLASSES, d, &list, reterr);
    struct search s = {json_get(list, "items"), out};

    for (struct json_iterator i = json_iterate(s.classes); json_next(&i);)
        if (nginx_is_served(i.value))
            return api_each(a, "/api/v1/configmaps?limit=20", print_guards, &s, reterr);
    return rv;
}

/* Admission has not seen what 1.2.0 has stored, as in a backup. */
static void warn_of_guards(struct api *a)
{
    SCOPED(buf_release) struct buf lines = {};
    struct err why;
    if (nginx_find_guards(a, &lines, &why) != 0)
        buf_printf(&lines, "cannot look for restrictions of ingress-nginx: %s\n", why.message);

    for (struct slice rest = buf_slice(&lines); rest.size > 0;) {
        const struct slice line = slice_cut(&rest, '\n');
        (void)fprintf(stderr, "keelson: warning: %.*s\n", SLICE_ARGS(line));
    }
}

/* An existing class keeps its controller, which cannot be changed. Returns a status for api_result. */
static int set_nginx_class(struct api *a, bool is_served, const char *query, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED_TEXT char *all = mem_printf(CLASSES "%s", query);
    SCOPED_TEXT char *one = mem_printf(CLASSES "/nginx%s", query);
    struct json *class = json_new_object(d), *response;
    json_set(d, json_ensure_object(d, class, "metadata.annotations"), NGINX_CLASS_ANNOTATION,
             is_served ? json_new_str(d, "true") : json_new_null(d));
    int status = api_request(a, "GET", CLASSES "/nginx", NULL, d, &response, reterr);
    if (status == 200 && merge_patch_changes(class, response))
        status = api_request(a, "PATCH", one, class, d, &response, reterr);
    if (status == 200 && is_served && !slice_is(json_string_at(response, "spec.controller"), NGINX_CONTROLLER))
        return err_set(reterr, ERR_CONFLICT, "ingress.nginx: the IngressClass nginx belongs to %.*s: delete it",
                       SLICE_ARGS(json_string_at(response, "spec.controller")));
    if (status == 404 && is_served) {
        json_set_str(d, json_get(class, "metadata"), "name", "nginx");
        json_set_str(d, json_ensure_object(d, class, "spec"), "controller", NGINX_CONTROLLER);
        status = api_request(a, "POST", all, class, d, &response, reterr);
    }
    return status == 404 || status == 409 ? 200 : status;
}

int nginx_try_class(struct api *a, struct err *reterr)
{
    return api_result(set_nginx_class(a, true, "?dryRun=All", reterr), reterr);
}

/* Any tenant's ConfigMap can keep a deleted class from returning, and must not stop upgrades and other settings. */
static int publish_nginx_class(struct api *a, bool is_served, bool was_served, struct err *reterr)
{
    const int status = set_nginx_class(a, is_served, "", reterr);
    if (status != 403 || !is_served || !was_served)
        return api_result(status, reterr);

    (void)fprintf(stderr, "keelson: warning: the class nginx is not served: %s\nAfter that, apply the settings again\n",
                  reterr->message);
    return 0;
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
    if (rv == 0 && (c->ingress_nginx || served_nginx))
        rv = publish_nginx_class(a, c->ingress_nginx, served_nginx, reterr);
    if (rv == 0)
        warn_of_guards(a);
    return rv;
}
