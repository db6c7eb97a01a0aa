/* Reads a copy as it was imported, and again when its controllers have nothing left to do; see rehearsal.h. */
#include "common/base.h"
#include "tools/keelson/rehearsal/rehearsal.h"

#include <stdlib.h>

#include "common/kube/fields.h"
#include "common/kube/version.h"
#include "tools/keelson/api/discovery.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/inherit.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/upgrade/review.h"
#include "tools/keelson/rehearsal/findings.h"
#include "tools/keelson/settings/settings.h"

#define SETTLE_MS 300000
#define POLL_MS 300 /* longer than the controllers gather changes */
#define DEFINITIONS "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"

struct rehearsal {
    struct api *api;
    struct json_doc *doc;
    struct json *resources; /* those that are compared */
    struct findings findings;
};

static int get(struct rehearsal *r, const char *path, struct json **ret, struct err *reterr)
{
    const int rv = api_get(r->api, path, r->doc, ret, reterr);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "read %.150s of the copy", path);
}

/* --- resources --- */

/* Events and Leases change all the time. What cannot be watched is not stored. */
static bool is_compared(const struct json *resource)
{
    if (list_has("events events.events.k8s.io leases.coordination.k8s.io", json_string_at(resource, "fullName")))
        return false;
    return json_has(json_get(resource, "verbs"), "watch");
}

static bool needs_webhook(const struct json *definitions, struct slice name)
{
    const struct json *definition = json_find(json_get(definitions, "items"), "metadata.name", name);
    return slice_is(json_string_at(definition, "spec.conversion.strategy"), "Webhook");
}

static int find_resources(struct rehearsal *r, struct err *reterr)
{
    struct discovery dc = {.api = r->api, .d = r->doc, .responses = json_new_object(r->doc)};
    struct discovered all = {0};
    struct json *definitions = NULL;
    int rv = discovery_list(&dc, &all, reterr);
    if (rv == 0)
        rv = get(r, DEFINITIONS, &definitions, reterr);

    for (struct json_iterator i = json_iterate(all.failures); rv == 0 && json_next(&i);)
        if (json_int_at(i.value, "status", 0) != 503) /* which is the response for an aggregated API */
            rv = err_set(reterr, ERR_UNAVAILABLE, "%s: %s", i.key.data, json_string_at(i.value, "message").data);

    for (struct json_iterator i = json_iterate(all.resources); json_next(&i);) {
        const struct slice name = json_string_at(i.value, "fullName");
        const bool is_converted = needs_webhook(definitions, name);
        if (is_converted)
            findings_add(&r->findings, FINDING_UNCHECKED, "resources with a conversion webhook", name);
        if (is_converted || !is_compared(i.value))
            json_iterator_remove(&i);
    }
    r->resources = all.resources;
    return rv;
}

/* --- objects --- */

static void take_page(struct rehearsal *r, const struct json *resource, const struct json *page, struct map *objects)
{
    for (struct json_iterator i = json_iterate(json_get(page, "items")); json_next(&i);) {
        json_set_string(r->doc, i.value, "kind", json_string_at(resource, "kind"));
        json_set_string(r->doc, i.value, "apiVersion", json_string_at(resource, "groupVersion"));
        (void)map_put(objects, json_string_at(i.value, "metadata.uid"), i.value); /* UIDs are unique */
    }
}

static int read_resource(struct rehearsal *r, const struct json *resource, int64_t revision, struct map *objects,
                         struct err *reterr)
{
    struct slice next = {0};
    int rv;
    do {
        SCOPED(buf_release) struct buf path = {0};
        struct json *page = NULL;
        discovery_path(json_string_at(resource, "groupVersion"), json_string_at(resource, "name"), SLICE(""), &path);
        if (next.size > 0)
            buf_printf(&path, "?limit=500&continue=%s", next.data); /* base64url needs no escape */
        else
            buf_printf(&path, "?limit=500&resourceVersionMatch=Exact&resourceVersion=%lld", (long long)revision);

        rv = get(r, path.data, &page, reterr);
        take_page(r, resource, page, objects);
        next = json_string_at(page, "metadata.continue");
    } while (rv == 0 && next.size > 0);
    return rv;
}

static int read_all(struct rehearsal *r, int64_t revision, struct map *objects, struct err *reterr)
{
    int rv = 0;
    for (struct json_iterator i = json_iterate(r->resources); rv == 0 && json_next(&i);)
        rv = read_resource(r, i.value, revision, objects, reterr);
    return rv;
}

/* --- the controllers --- */

/* Sets *ret to the store's revision if the controllers are idle, and otherwise to 0. */
static int poll_controllers(struct rehearsal *r, struct api *controllers, int64_t *ret, struct err *reterr)
{
    SCOPED(buf_release) struct buf metrics = {0};
    struct json *list = NULL;
    int rv = api_result(api_text(controllers, "/metrics", &metrics, reterr), reterr);
    if (rv == 0 && metrics.size > 0 && strstr(metrics.data, "\ncontrollers_idle 1\n") != NULL)
        rv = get(r, "/api/v1/namespaces?limit=1", &list, reterr);

    const struct slice revision = json_string_at(list, "metadata.resourceVersion");
    *ret = revision.size == 0 ? 0 : strtoll(revision.data, NULL, 10);
    return rv;
}

/* One write may cause the next, so they must be idle twice at the same revision. */
static int await_controllers(struct rehearsal *r, const struct cluster *c, int64_t *ret_revision, struct err *reterr)
{
    SCOPED_TEXT char *address =
        mem_printf("127.0.0.1:%zu", (size_t)c->members[0].port_base + socket_range_of("controllers")->first);
    SCOPED_API struct api *controllers =
        api_open(&(struct api_options){.address = address, .plain = true, .timeout_ms = SETTLE_MS});
    const uint64_t deadline_ms = monotonic_ms() + SETTLE_MS;
    int64_t before = 0, now = 0;

    int rv = poll_controllers(r, controllers, &now, reterr);
    while (rv == 0 && (now == 0 || now != before)) {
        before = now;
        api_sleep(controllers, POLL_MS);
        rv = monotonic_ms() < deadline_ms ? poll_controllers(r, controllers, &now, reterr)
                                          : err_set(reterr, ERR_TIMEOUT, "they are busy after %d s", SETTLE_MS / 1000);
    }

    *ret_revision = now;
    return rv == 0 ? 0 : err_wrap(reterr, rv, "wait for the controllers of the copy");
}

/* --- the report --- */

static void note_extensions(struct findings *f, const struct map *objects)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(objects, &at)) != NULL;) {
        const struct slice kind = json_string_at(e->value, "kind"), name = json_string_at(e->value, "metadata.name");
        if (list_has("MutatingWebhookConfiguration ValidatingWebhookConfiguration", kind))
            findings_add(f, FINDING_UNCHECKED, "admission webhooks", name);
        if (slice_is(kind, "APIService") && json_at(e->value, "spec.service.name") != NULL)
            findings_add(f, FINDING_UNCHECKED, "aggregated APIs", name);
    }
}

/* An older source enforces only some of today's rules. */
static void note_strict_rules(struct rehearsal *r, unsigned minor)
{
    SCOPED(buf_release) struct buf lines = {0};
    if (minor < KUBE_MINOR_NUMBER)
        review_objects(r->api, &lines);

    for (struct slice rest = buf_slice(&lines); rest.size > 0;) {
        SCOPED_TEXT char *reason = mem_printf("strict rules apply to %.*s", (int)slice_find(rest, '\n'), rest.data);
        findings_add(&r->findings, FINDING_CHANGED, reason, SLICE(""));
        (void)slice_cut(&rest, '\n');
    }
}

static int conclude(const struct findings *f)
{
    SCOPED(buf_release) struct buf text = {0};
    findings_print(f, &text);
    (void)fputs(text.data, stdout);
    (void)fflush(stdout);

    return findings_are_safe(f) ? 0 : REHEARSAL_UNSAFE;
}

int rehearsal_begin(const struct source *s)
{
    const char *distribution = json_string_at(s->survey, "distribution").data;
    (void)printf("source: %s 1.%u%s, %lld keys at revision %lld\n", distribution != NULL ? distribution : "Kubernetes",
                 s->minor, json_get(s->survey, "minor") == NULL ? " (assumed)" : "",
                 (long long)json_int_at(s->survey, "totalKey", 0), (long long)json_int_at(s->survey, "revision", 0));
    for (struct json_iterator i = json_iterate(json_get(s->survey, "settings")); json_next(&i);)
        (void)printf("  %s: %s\n", i.key.data, json_string(i.value).data);
    if (json_size(json_get(s->survey, "refused")) == 0)
        return 0;

    struct findings f;
    findings_init(&f, s->doc, s->survey);
    findings_add(&f, FINDING_UNCHECKED, "the controllers, because the import would fail", SLICE(""));
    return conclude(&f);
}

static int compare(struct rehearsal *r, const struct source *s, const struct cluster *c, struct err *reterr)
{
    SCOPED(map_release) struct map before = {0}, after = {0};
    int64_t settled = 0;
    int rv = find_resources(r, reterr);
    if (rv == 0)
        rv = read_all(r, json_int_at(s->survey, "revision", 0) + TIMELINE_STEP, &before, reterr);
    if (rv == 0)
        rv = await_controllers(r, c, &settled, reterr);
    if (rv == 0)
        rv = read_all(r, settled, &after, reterr);

    if (rv == 0) {
        findings_compare(&r->findings, &before, &after);
        note_extensions(&r->findings, &before);
        note_strict_rules(r, s->minor);
    }
    return rv;
}

int rehearsal_run(const struct source *s, const struct cluster *c, struct err *reterr)
{
    ASSERT(s->foreign);
    struct rehearsal r = {.api = cluster_admin(c, reterr), .doc = json_doc_new()};
    findings_init(&r.findings, r.doc, s->survey);

    int rv = r.api == NULL ? ERR_TLS : compare(&r, s, c, reterr);
    if (rv == 0)
        rv = conclude(&r.findings);

    json_doc_free(r.doc);
    api_close(r.api);
    return rv;
}
