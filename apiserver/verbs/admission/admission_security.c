/* The admission plugin PodSecurity. A namespace's labels select the levels to enforce, to warn of and to audit. The
 * configuration gives the defaults and the exemptions. */
#include "common/base.h"

#include "apiserver/fields/user.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/admission/admission.h"
#include "apiserver/verbs/admission/pod_security.h"
#include "common/kube/fields.h"
#include "common/map.h"
#include "common/mem.h"

#define PREFIX "pod-security.kubernetes.io/"
#define PODS_MAX 1000 /* existing pods that are checked when a namespace becomes stricter */

const struct security_settings security_settings_default = {.defaults = {{SECURITY_PRIVILEGED, SECURITY_LATEST},
                                                                         {SECURITY_PRIVILEGED, SECURITY_LATEST},
                                                                         {SECURITY_PRIVILEGED, SECURITY_LATEST}}};

static const struct security_settings *settings_of(const struct admission *a)
{
    return a->v->view->security != NULL ? a->v->view->security : &security_settings_default;
}

typedef struct slice label_fn(const void *arg, const char *key);

/* A label `enforce` without a label `warn` also raises the level for warnings. */
static struct security_policies policy_of(const struct admission *a, label_fn *label, const void *arg)
{
    struct security_policies p = settings_of(a)->defaults;
    struct slice level = label(arg, PREFIX "enforce"), version = label(arg, PREFIX "enforce-version"),
                 warn = label(arg, PREFIX "warn"), warn_version = label(arg, PREFIX "warn-version");
    bool good = level.data != NULL && security_level_parse(level, &p.enforce.level);
    if (version.data != NULL)
        (void)security_version_parse(version, &p.enforce.version); /* latest, if it is invalid */
    if (warn.data != NULL && !security_level_parse(warn, &p.warn.level))
        p.warn.level = SECURITY_PRIVILEGED;
    if (warn_version.data != NULL)
        (void)security_version_parse(warn_version, &p.warn.version); /* the same */
    if (warn.data == NULL && good && p.enforce.level > p.warn.level) {
        p.warn.level = p.enforce.level;
        if (warn_version.data == NULL)
            p.warn.version = p.enforce.version;
    }
    level = label(arg, PREFIX "audit");
    version = label(arg, PREFIX "audit-version");
    if (level.data != NULL && !security_level_parse(level, &p.audit.level))
        p.audit.level = SECURITY_PRIVILEGED;
    if (version.data != NULL)
        (void)security_version_parse(version, &p.audit.version);
    return p;
}

/* --- pods, and what makes them --- */

static struct slice label_of_namespace(const void *arg, const char *key)
{
    const struct admission *a = arg;
    return a->v->view->label(a->v->view, a->v->namespace, key);
}

/* An update is checked only if it changes images or adds containers. */
static bool runs_the_same(const struct admission *a)
{
    static const char *const lists[] = {"containers", "initContainers", "ephemeralContainers"};
    if (a->old == NULL)
        return false;
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        const struct json *now = json_get(json_get(a->object, "spec"), lists[l]),
                          *was = json_get(json_get(a->old, "spec"), lists[l]);
        if (json_size(now) != json_size(was))
            return false;
        struct json_iterator i = json_iterate(now), k = json_iterate(was);
        while (json_next(&i) && json_next(&k))
            if (!slice_equal(json_string_at(i.value, "image"), json_string_at(k.value, "image")))
                return false;
    }
    return true;
}

/* Prints "violates PodSecurity "baseline:latest": …". False: there is no violation. */
static bool violates(struct security_policy p, const struct json *pod, const char *how, struct buf *out)
{
    SCOPED(buf_release) struct buf why = {0};
    bool good = p.level == SECURITY_PRIVILEGED || security_allows(p, pod, true, &why);
    if (!good) {
        buf_printf(out, "%s PodSecurity \"", how);
        security_policy_print(p, out);
        buf_printf(out, "\": %s", why.data);
    }
    return !good;
}

static void log_policy(const struct remarks *r, const struct security_policies *p, const struct json *pod, bool enforce)
{
    struct buf text = {0};
    if (r->all == NULL)
        return;
    security_policy_print(p->enforce, &text);
    if (enforce)
        remark(r, PREFIX "enforce-policy", buf_slice(&text));
    buf_reset(&text);
    if (violates(p->audit, pod, "would violate", &text))
        remark(r, PREFIX "audit-violations", buf_slice(&text));
    buf_release(&text);
}

static bool has_exempt_class(const struct admission *a, const struct json *pod)
{
    return json_has_slice(settings_of(a)->runtime_classes, json_string_at(pod, "spec.runtimeClassName"));
}

/* The reason, as the audit event has it; NULL: the pod is not exempt. */
static const char *exemption(const struct admission *a, const struct json *pod)
{
    if (json_has_slice(settings_of(a)->namespaces, a->v->namespace))
        return "namespace";
    if (a->v->user != NULL && json_has_slice(settings_of(a)->usernames, a->v->user->name))
        return "user";
    return has_exempt_class(a, pod) ? "runtimeClass" : NULL;
}

static int validate_pod(const struct admission *a, const struct json *pod, bool enforce, struct failure *f)
{
    const char *exempt = exemption(a, pod);
    if (exempt != NULL) {
        remark(&a->v->remarks, PREFIX "exempt", slice_str(exempt));
        return 0;
    }
    struct security_policies p = policy_of(a, label_of_namespace, a);
    SCOPED(buf_release) struct buf text = {0};
    int code = 0;
    log_policy(&a->v->remarks, &p, pod, enforce);
    if (enforce && violates(p.enforce, pod, "violates", &text))
        code = admission_forbid(a, f, "%s", text.data);
    else if (a->v->notes != NULL && violates(p.warn, pod, "would violate", &text))
        strict_note(a->v->notes, mem_strdup(text.data));
    return code;
}

/* --- the labels themselves --- */

static struct slice label_of_object(const void *arg, const char *key)
{
    return json_string(json_get(json_at(arg, "metadata.labels"), key));
}

/* An invalid label that `old` has too may stay. */
static void check_labels(struct check *c, const struct json *namespace, const struct json *old)
{
    static const char *const levels[] = {PREFIX "enforce", PREFIX "audit", PREFIX "warn"}, *const versions[] = {
                                                                                               PREFIX "enforce-version",
                                                                                               PREFIX "audit-version",
                                                                                               PREFIX "warn-version"};
    for (size_t i = 0; i < 2 * ARRAY_LEN(levels); i++) {
        const char *key = i % 2 == 0 ? levels[i / 2] : versions[i / 2];
        struct slice value = label_of_object(namespace, key);
        enum security_level level;
        int version;
        if (value.data == NULL ||
            (i % 2 == 0 ? security_level_parse(value, &level) : security_version_parse(value, &version)))
            continue;
        if (label_of_object(old, key).data != NULL && slice_equal(value, label_of_object(old, key)))
            continue;
        size_t mark = check_enter(c, "metadata.labels");
        (void)check_enter_key(c, slice_str(key)); /* left together */
        check_fail_text(c, CHECK_INVALID, value, "%s",
                        i % 2 == 0 ? "must be one of privileged, baseline, restricted"
                                   : "must be \"latest\" or \"v1.x\"");
        check_leave(c, mark);
    }
}

/* The pods that have the same violations. */
struct offenders {
    struct slice first; /* by name, as the list is */
    size_t count;
};

static void group_offenders(const struct admission *a, struct security_policy p, const struct json *const *pods,
                            size_t count, struct map *groups)
{
    SCOPED(buf_release) struct buf why = {0};
    for (size_t i = 0; i < count; i++) {
        buf_reset(&why);
        if (has_exempt_class(a, pods[i]) || security_allows(p, pods[i], false, &why))
            continue;

        struct offenders *o = map_get(groups, buf_slice(&why));
        if (o == NULL) {
            o = NEW(struct offenders);
            o->first = json_string_at(pods[i], "metadata.name");
            (void)map_put(groups, buf_slice(&why), o); /* the key is new */
        }
        o->count++;
    }
}

static char *describe_offenders(const struct offenders *o, const char *why)
{
    if (o->count == 1)
        return mem_printf("%.*s: %s", SLICE_ARGS(o->first), why);
    return mem_printf("%.*s (and %zu other pod%s): %s", SLICE_ARGS(o->first), o->count - 1, o->count == 2 ? "" : "s",
                      why);
}

/* Existing pods stay. Each distinct violation gets one warning. */
static void warn_of_pods(const struct admission *a, struct security_policy p)
{
    const struct slice name = json_string_at(a->object, "metadata.name");
    const struct json *const *pods;
    const size_t n = a->v->view->list(a->v->view, &kind_pod, name, NULL, &pods);
    struct map groups = {0};
    SCOPED(buf_release) struct buf level = {0};
    const struct map_entry *e;
    if (n > PODS_MAX)
        strict_note(a->v->notes, mem_printf("new PodSecurity enforce level only checked against the first %d of %zu "
                                            "existing pods",
                                            PODS_MAX, n));

    group_offenders(a, p, pods, MIN(n, (size_t)PODS_MAX), &groups);
    security_policy_print(p, &level);
    if (groups.size > 0)
        strict_note(a->v->notes,
                    mem_printf("existing pods in namespace \"%.*s\" violate the new PodSecurity enforce level \"%s\"",
                               SLICE_ARGS(name), level.data));
    for (size_t i = 0; (e = map_next(&groups, &i)) != NULL;)
        strict_note(a->v->notes, describe_offenders(e->value, e->key));

    MAP_RELEASE_WITH(&groups, mem_free);
}

static bool is_same(struct security_policy a, struct security_policy b)
{
    return a.level == b.level && (a.level == SECURITY_PRIVILEGED || a.version == b.version);
}

/* The labels of an exempt namespace have no effect. */
static void warn_of_exemption(const struct admission *a, const struct security_policies *p)
{
    const struct security_policies *defaults = &settings_of(a)->defaults;
    const struct {
        const char *level, *version;
        struct security_policy policy, fallback;
    } modes[] = {{PREFIX "enforce", PREFIX "enforce-version", p->enforce, defaults->enforce},
                 {PREFIX "audit", PREFIX "audit-version", p->audit, defaults->audit},
                 {PREFIX "warn", PREFIX "warn-version", p->warn, defaults->warn}};
    SCOPED(buf_release) struct buf text = {0};
    bool differs = false;
    for (size_t i = 0; i < ARRAY_LEN(modes); i++) {
        differs |= !is_same(modes[i].policy, modes[i].fallback);
        if (modes[i].policy.level == SECURITY_PRIVILEGED || (label_of_object(a->object, modes[i].level).data == NULL &&
                                                             label_of_object(a->object, modes[i].version).data == NULL))
            continue;
        buf_printf(&text, "%s%s=", text.size > 0 ? ", " : "", modes[i].level + strlen(PREFIX));
        security_policy_print(modes[i].policy, &text);
    }
    if (differs && text.size > 0)
        strict_note(a->v->notes,
                    mem_printf("namespace \"%.*s\" is exempt from Pod Security, and the policy (%s) will be ignored",
                               SLICE_ARGS(json_string_at(a->object, "metadata.name")), text.data));
}

static int validate_namespace(const struct admission *a, struct failure *f)
{
    check_labels(&f->check, a->object, a->old);
    if (f->check.count > 0)
        return failure_invalid(f, a->v->kind, json_string_at(a->object, "metadata.name"));

    const struct security_policies all = policy_of(a, label_of_object, a->object);
    const struct security_policy now = all.enforce, was = policy_of(a, label_of_object, a->old).enforce;
    bool stricter = now.level > was.level || now.version != was.version;
    if (a->v->notes == NULL || (a->old != NULL && (!stricter || now.level == SECURITY_PRIVILEGED)))
        return 0;
    if (json_has_slice(settings_of(a)->namespaces, json_string_at(a->object, "metadata.name")))
        warn_of_exemption(a, &all);
    else if (a->old != NULL)
        warn_of_pods(a, now);
    return 0;
}

int admission_security(const struct admission *a, struct failure *f)
{
    const char *sub = a->v->subresource, *path = a->v->kind->pod_spec;
    if (a->v->view == NULL)
        return 0;
    if (a->v->kind == &kind_namespace)
        return sub == NULL ? validate_namespace(a, f) : 0;
    if (a->v->kind == &kind_pod) {
        bool writes_spec = sub == NULL || strcmp(sub, "ephemeralcontainers") == 0 || strcmp(sub, "resize") == 0;
        return writes_spec && !runs_the_same(a) ? validate_pod(a, a->object, true, f) : 0;
    }
    if (path == NULL || sub != NULL)
        return 0;
    /* The template is the parent of the spec. */
    SCOPED_TEXT char *template = mem_slice_dup(slice_of(path, strlen(path) - strlen(".spec")));
    return validate_pod(a, json_at(a->object, template), false, f);
}
