/* Defaults and rules of pods and pod templates that depend on more than one field. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/schema.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/types.h"
#include "common/kube/amounts.h"
#include "common/kube/quantity.h"

void fill_container(struct json_doc *d, struct json *v)
{
    if (json_string_at(v, "imagePullPolicy").size == 0)
        json_set_str(d, v, "imagePullPolicy", image_is_latest(json_string_at(v, "image")) ? "Always" : "IfNotPresent");
}

void fill_image_volume(struct json_doc *d, struct json *v)
{
    if (json_string_at(v, "pullPolicy").size == 0)
        json_set_str(d, v, "pullPolicy", image_is_latest(json_string_at(v, "reference")) ? "Always" : "IfNotPresent");
}

void check_image_volume(struct check *c, const struct json *v)
{
    if (json_string_at(v, "reference").size == 0)
        check_fail_at(c, "reference", CHECK_REQUIRED, NULL, "%s", "");
}

/* What has a limit and no request requests its limit; in pods only, not in templates. */
static void fill_requests(struct json_doc *d, struct json *v)
{
    if (json_size(json_get(v, "limits")) > 0)
        members_fill(d, json_ensure_object(d, v, "requests"), json_get(v, "limits"));
}

/* In pods only, too. */
static void fill_host_ports(struct json_doc *d, struct json *containers)
{
    struct json_iterator i = json_iterate(containers);
    while (json_next(&i)) {
        struct json_iterator p = json_iterate(json_get(i.value, "ports"));
        while (json_next(&p)) {
            if (json_int_at(p.value, "hostPort", 0) == 0)
                json_set_int(d, p.value, "hostPort", json_int_at(p.value, "containerPort", 0));
        }
    }
}

void fill_pod_spec(struct json_doc *d, struct json *v)
{
    struct slice name = json_string_at(v, "serviceAccountName"), old = json_string_at(v, "serviceAccount");
    if (name.size == 0 && old.size > 0)
        json_set_string(d, v, "serviceAccountName", old);
    if (name.size > 0)
        json_set_string(d, v, "serviceAccount", name);
}

/* Of one resource: what all containers ask for together, and what they may have. */
struct share {
    __int128 request, limit;
    bool everywhere; /* every container has a limit */
};

static __int128 amount(const struct json *container, const char *path, const char *resource)
{
    struct quantity q;
    struct slice text = json_string(json_get(json_at(container, path), resource));
    return text.size > 0 && quantity_parse(text, &q, NULL) == 0 && q.nano > 0 ? q.nano : 0;
}

static struct share share_of(const struct json *spec, const char *resource)
{
    static const char *const lists[] = {"containers", "initContainers"};
    struct share s = {.everywhere = true};
    if (pod_has_own_resources(spec)) {
        s.limit = amount(spec, "resources.limits", resource);
        return (struct share){amount(spec, "resources.requests", resource), s.limit, s.limit > 0};
    }
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        struct json_iterator i = json_iterate(json_get(spec, lists[l]));
        while (json_next(&i)) {
            __int128 limit = amount(i.value, "resources.limits", resource);
            s.everywhere &= limit > 0;
            s.limit += limit;
            s.request += amount(i.value, "resources.requests", resource);
        }
    }
    return s;
}

/* Guaranteed, Burstable or BestEffort: what the node agent and people read from status.qosClass. Nothing of a resource
 * is as good as no word about it. */
const char *pod_qos_class(const struct json *spec)
{
    const struct share cpu = share_of(spec, "cpu"), memory = share_of(spec, "memory");
    if (cpu.request + cpu.limit + memory.request + memory.limit == 0)
        return "BestEffort";
    bool guaranteed = cpu.everywhere && memory.everywhere && cpu.request == cpu.limit && memory.request == memory.limit;
    return guaranteed ? "Guaranteed" : "Burstable";
}

void fill_pod(struct json_doc *d, struct json *v)
{
    static const char *const lists[] = {"containers", "initContainers"};
    struct json *spec = json_ensure_object(d, v, "spec");
    if (json_get(spec, "enableServiceLinks") == NULL)
        json_set_bool(d, spec, "enableServiceLinks", true);
    if (json_int_at(spec, "terminationGracePeriodSeconds", 0) < 0)
        json_set_int(d, spec, "terminationGracePeriodSeconds", 1);
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        struct json_iterator i = json_iterate(json_get(spec, lists[l]));
        while (json_next(&i))
            fill_requests(d, json_ensure_object(d, i.value, "resources"));
        if (json_bool_at(spec, "hostNetwork", false)) /* templates keep what they say */
            fill_host_ports(d, json_get(spec, lists[l]));
    }
}

/* What such a container mounts, the whole machine has. */
static void check_propagation(struct check *c, const struct json *v)
{
    struct json_iterator i = json_iterate(json_get(v, "volumeMounts"));
    while (json_next(&i))
        if (slice_is(json_string_at(i.value, "mountPropagation"), "Bidirectional") &&
            !json_bool(json_at(v, "securityContext.privileged"), false))
            check_fail_at(c, "volumeMounts.mountPropagation", CHECK_FORBIDDEN, NULL,
                          "Bidirectional mount propagation is available only to privileged containers");
}

void check_container(struct check *c, const struct json *v)
{
    struct slice image = json_string_at(v, "image");
    check_propagation(c, v);
    if (image.size == 0)
        check_fail_at(c, "image", CHECK_REQUIRED, NULL, "%s", "");
    else if (c->pod && slice_trim(image).size != image.size) /* templates may have it, for whoever fills in an image */
        check_fail_at(c, "image", CHECK_INVALID, json_get(v, "image"), "must not have leading or trailing whitespace");
}

void check_env_var(struct check *c, const struct json *v)
{
    const struct json *from = json_get(v, "valueFrom");
    if (from == NULL)
        return;
    if (json_string_at(v, "value").size > 0)
        check_fail_shown(c, "valueFrom", CHECK_INVALID, "\"\"", "may not be specified when `value` is not empty");
    else if (json_size(from) == 0)
        check_fail_shown(c, "valueFrom", CHECK_INVALID, "\"\"",
                         "must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or "
                         "`fileKeyRef`");
    else if (json_size(from) > 1)
        check_fail_shown(c, "valueFrom", CHECK_INVALID, "\"\"", "may not have more than one field specified at a time");
}

/* Every member of a union but the first is one too many; returns how many there are. `noun`: "handler", "volume". */
static size_t check_union(struct check *c, const struct json *v, const char *const *members, const char *noun)
{
    size_t n = 0;
    for (; *members != NULL; members++) {
        if (json_get(v, *members) == NULL)
            continue;
        if (n++ == 0)
            continue;
        check_move(c, *members, NULL);
        check_fail_at(c, *members, CHECK_FORBIDDEN, NULL, "may not specify more than 1 %s type", noun);
    }
    return n;
}

void check_liveness(struct check *c, const struct json *v)
{
    const struct json *threshold = json_get(v, "successThreshold");
    if (json_int_or(threshold, 1) != 1)
        check_fail_at(c, "successThreshold", CHECK_INVALID, threshold, "must be 1");
}

void check_handler(struct check *c, const struct json *v)
{
    static const char *const members[] = {"exec", "httpGet", "tcpSocket", "grpc", "sleep", NULL};
    if (check_union(c, v, members, "handler") == 0)
        check_fail(c, CHECK_REQUIRED, NULL, "must specify a handler type");
    if (json_get(v, "exec") != NULL && json_size(json_at(v, "exec.command")) == 0)
        check_fail_at(c, "exec.command", CHECK_REQUIRED, NULL, "%s", "");
}

static size_t count_sources(const struct json *volume)
{
    struct json_iterator i = json_iterate(volume);
    size_t n = 0;
    while (json_next(&i))
        n += !slice_is(i.key, "name") && schema_field(&type_volume_source, i.key) != NULL;
    return n;
}

/* A volume that says no source is an empty folder. */
void fill_volume(struct json_doc *d, struct json *v)
{
    if (count_sources(v) == 0)
        json_set(d, v, "emptyDir", json_new_object(d));
}

void check_volume_source(struct check *c, const struct json *v)
{
    const char *members[VOLUME_SOURCES_MAX + 2] = {"emptyDir"}; /* looked at before all others */
    size_t n = 1;
    if (count_sources(v) == 1)
        return;
    for (const struct field *f = type_volume_source.fields; f->name != NULL && n <= VOLUME_SOURCES_MAX; f++)
        if (strcmp(f->name, members[0]) != 0)
            members[n++] = f->name;
    if (check_union(c, v, members, "volume") == 0)
        check_fail(c, CHECK_REQUIRED, NULL, "must specify a volume type");
}

void containers_text(const struct json *pod_spec, const char *field, struct buf *out)
{
    struct json_iterator i = json_iterate(json_get(pod_spec, "containers"));
    while (json_next(&i)) {
        if (i.position > 1)
            buf_append_char(out, ',');
        buf_append_slice(out, json_string(json_get(i.value, field)));
    }
}
