/* Finds what depends on a default that 1.2.0 had only for its own new clusters; see review.h. */
#include "common/base.h"
#include "tools/keelson/upgrade/review.h"

#include <stdio.h>

#include "common/kube/flags/kube_flags.h"
#include "common/kube/path.h"
#include "common/mem.h"
#include "netproxy/ingress/gateway/gateway.h"
#include "tools/keelson/install/cluster_settings.h"
#include "tools/keelson/install/ingress_objects.h"
#include "tools/keelson/settings/older_forms.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/upgrade/package.h"

#define NETWORKING "/apis/networking.k8s.io/v1/"
#define RELEASE_METRIC "\nkeelson_build_info{version=\""

struct listing {
    struct json_doc *doc;
    struct json *items;
};

static int keep_item(void *listing, const struct json *item, UNUSED struct err *why)
{
    const struct listing *l = listing;
    json_append(l->items, json_copy(l->doc, item));
    return 0;
}

static int list(struct api *api, const char *path, struct json_doc *d, struct json **ret, struct err *reterr)
{
    SCOPED_TEXT char *paged = mem_printf("%s?limit=500", path);
    *ret = json_new_array(d);
    return api_each(api, paged, keep_item, &(struct listing){d, *ret}, reterr);
}

/* --- shared hosts --- */

static int list_into(struct api *api, const char *prefix, const char *resource, struct json_doc *d, struct json *lists,
                     struct err *reterr)
{
    SCOPED_TEXT char *path = mem_printf("%s%s", prefix, resource);
    struct json *items = NULL;
    const int rv = list(api, path, d, &items, reterr);
    json_set(d, lists, resource, items);
    return rv;
}

static int list_gateway_kind(struct api *api, const char *resource, struct json_doc *d, struct json *lists,
                             struct err *reterr)
{
    SCOPED_TEXT char *path =
        kube_path("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/%s." GATEWAY_GROUP, resource);
    struct json *definition = NULL;
    const int rv = api_get_optional(api, path, d, &definition, reterr);
    if (rv != 0 || gateway_served_version(definition).size == 0)
        return rv;

    SCOPED_TEXT char *prefix =
        kube_path("/apis/" GATEWAY_GROUP "/%.*s/", SLICE_ARGS(gateway_served_version(definition)));
    return list_into(api, prefix, resource, d, lists, reterr);
}

static int find_lost_hosts(struct api *api, const struct json *classes, struct buf *out, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *lists = json_new_object(d), *record = NULL;
    int rv = list_into(api, NETWORKING, "ingresses", d, lists, reterr);
    if (rv != 0 || json_size(json_get(lists, "ingresses")) == 0)
        return rv;

    json_set(d, lists, "ingressclasses", json_copy(d, classes));
    for (size_t k = 0; rv == 0 && k < GATEWAY_KINDS; k++)
        rv = list_gateway_kind(api, gateway_names[k].resource, d, lists, reterr);
    if (rv == 0)
        rv = list_into(api, "/api/v1/", "namespaces", d, lists, reterr);
    if (rv == 0)
        rv = api_get_optional(api, CLAIMS_COLLECTION "/" INGRESS_CLAIMS_NAME, d, &record, reterr);
    if (rv == 0)
        review_ingresses(lists, record, out);
    return rv;
}

/* Later releases isolate the hosts whatever the classes say, so there nothing is lost any more. */
static int find_shared_hosts(struct api *api, const struct json *classes, struct buf *out, struct err *reterr)
{
    SCOPED(buf_release) struct buf lines = {}, metrics = {};
    char release[64];
    int rv = find_lost_hosts(api, classes, &lines, reterr);
    if (lines.size == 0)
        return rv;

    rv = api_result(api_text(api, "/metrics", &metrics, reterr), reterr);
    const char *at = rv == 0 && metrics.size > 0 ? strstr(metrics.data, RELEASE_METRIC) : NULL;
    if (at == NULL || sscanf(at + strlen(RELEASE_METRIC), "%63[^\"]", release) != 1 ||
        !version_is_older(RELEASE_OLDEST, release))
        buf_append_slice(out, buf_slice(&lines));
    return rv;
}

/* --- egress policies --- */

struct masters {
    const struct json *addresses; /* those of the Endpoints kubernetes */
    struct review_servers *servers;
};

/* Policies have always covered a master without pods, because it is no pod's own node. */
static int see_node(void *masters, const struct json *node, UNUSED struct err *why)
{
    const struct masters *m = masters;
    struct review_servers *s = m->servers;
    for (struct json_iterator own = json_iterate(json_at(node, "status.addresses")); json_next(&own);)
        for (struct json_iterator i = json_iterate(m->addresses); json_next(&i);)
            if (slice_is(json_string_at(own.value, "type"), "InternalIP") && s->api_count < ARRAY_LEN(s->apis) &&
                slice_equal(json_string_at(own.value, "address"), json_string_at(i.value, "ip")))
                s->api_count += ip_read(json_string_at(i.value, "ip"), &s->apis[s->api_count]);
    return 0;
}

static void find_dns(const struct cluster *c, struct review_servers *s)
{
    char address[IP_TEXT_MAX], ranges[RANGES_TEXT_MAX];
    struct ip_range pods;
    if (c->disable_dns || !ip_read(slice_str(plan_service_address(c, SERVICE_DNS, address)), &s->dns))
        return;

    for (struct slice rest = slice_str(plan_ranges(c, RANGE_PODS, ranges)); rest.size > 0;)
        if (ip_network_read(slice_cut(&rest, ','), &pods) && pods.first.size == s->dns.size)
            s->pods = pods;
}

static int find_egress_policies(const struct cluster *c, struct api *api, struct buf *out, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *policies = NULL, *system = NULL, *endpoints = NULL;
    int rv = list(api, NETWORKING "networkpolicies", d, &policies, reterr);
    if (rv != 0 || json_size(policies) == 0)
        return rv;

    rv = api_get(api, "/api/v1/namespaces/kube-system", d, &system, reterr);
    if (rv == 0)
        rv = api_get(api, "/api/v1/namespaces/default/endpoints/kubernetes", d, &endpoints, reterr);
    if (rv != 0)
        return rv;

    const struct json *subset = json_element(json_get(endpoints, "subsets"), 0);
    struct review_servers servers = {.system_labels = json_at(system, "metadata.labels"),
                                     .api_port = json_int_at(json_element(json_get(subset, "ports"), 0), "port", 0)};
    find_dns(c, &servers);
    rv = api_each(api, "/api/v1/nodes?limit=500", see_node, &(struct masters){json_get(subset, "addresses"), &servers},
                  reterr);
    if (rv == 0)
        review_egress(policies, &servers, out);
    return rv;
}

/* --- feature gates --- */

/* A component accepts only a gate's default, which a release of Kubernetes can change. */
static void find_refused_gates(const struct setting *s, const char *arguments, struct buf *out)
{
    SCOPED(buf_release) struct buf word = {};
    struct kube_flag given = {.name = "feature-gates"};
    if (!flag_table_flag(flag_table_counterpart(s->restarts), slice_str(given.name), &given.row))
        return;

    for (struct slice rest = slice_str(arguments); list_next(&rest, &word);) {
        struct slice value = buf_slice(&word);
        if (!list_has("--feature-gates -feature-gates", slice_cut(&value, '=')))
            continue;

        struct err why;
        given.value = value.data == NULL && list_next(&rest, &word) ? word.data : value.data;
        if (given.value != NULL && kube_flag_check(&given, &why) != 0)
            buf_printf(out, "%s: %s would not start: %s\n", s->key, s->restarts, why.message);
    }
}

/* --- all --- */

int review_unchosen(const struct cluster *c, const struct config *chosen, struct buf *out, struct err *reterr)
{
    static const char *const keys[] = {"policiesCoverNode", "archive.copy"};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED(buf_release) struct buf text = {};
    SCOPED_TEXT char *file = mem_printf("%s/cluster.json", c->directory);
    struct json *stored = NULL;
    int rv = text_file_read(file, &text, reterr);
    if (rv == 0)
        rv = older_forms_parse(d, buf_slice(&text), &stored, reterr);

    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(keys); i++)
        if (older_forms_turns_on(stored, NULL, keys[i]) &&
            (chosen == NULL || config_value(chosen, setting_find(keys[i])) == NULL))
            list_append(out, slice_str(keys[i]));
    return rv;
}

int review_defaults(const struct cluster *c, const struct config *chosen, struct api *api, struct buf *out,
                    struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED(buf_release) struct buf unchosen = {};
    struct cluster_settings published = {};
    struct json *classes = NULL;
    for (const struct setting *s = settings; s->key != NULL; s++)
        if (s->is_arguments && (chosen == NULL || config_value(chosen, s) == NULL))
            find_refused_gates(s, setting_field(s, c), out);

    int rv = list(api, NETWORKING "ingressclasses", d, &classes, reterr);
    if (rv == 0)
        rv = find_shared_hosts(api, classes, out, reterr);
    if (rv == 0)
        rv = review_unchosen(c, chosen, &unchosen, reterr);
    if (rv == 0)
        rv = nginx_find_guards(api, out, reterr);
    if (rv != 0)
        return rv;

    const bool may_cover = !c->disable_network_policy && list_has(unchosen.data, SLICE("policiesCoverNode")),
               may_copy = c->backup_command[0] != '\0' && list_has(unchosen.data, SLICE("archive.copy"));
    if (c->installed && (may_cover || may_copy)) /* the choice may have been applied on another master */
        rv = cluster_settings_fetch(api, c, d, &published, reterr);

    if (rv == 0 && may_cover && older_forms_turns_on(NULL, published.settings, "policiesCoverNode"))
        rv = find_egress_policies(c, api, out, reterr);
    if (rv == 0 && may_copy && older_forms_turns_on(NULL, published.settings, "archive.copy"))
        buf_append_str(out, "backup.command: it would also get the archive's files, and overwrite the backup unless it "
                            "keeps each file's name: choose archive.copy with keelson config apply\n");
    return rv;
}
