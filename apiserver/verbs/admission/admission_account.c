/* What a new pod gets of its service account, and of time on nodes that fall silent. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/kinds/core/pod_uses.h"
#include "apiserver/verbs/admission/admission.h"
#include "apiserver/verbs/admission/default_tolerations.h"
#include "common/buf.h"

#define TOKEN_MOUNT "/var/run/secrets/kubernetes.io/serviceaccount"
#define TOKEN_VOLUME_PREFIX "kube-api-access-"
#define TOKEN_VOLUME                                                                                                   \
    "{\"name\":\"\",\"projected\":{\"sources\":[{\"serviceAccountToken\":{\"expirationSeconds\":3607,"                 \
    "\"path\":\"token\"}},{\"configMap\":{\"name\":\"kube-root-ca.crt\",\"items\":[{\"key\":\"ca.crt\","               \
    "\"path\":\"ca.crt\"}]}},{\"downwardAPI\":{\"items\":[{\"path\":\"namespace\",\"fieldRef\":"                       \
    "{\"apiVersion\":\"v1\",\"fieldPath\":\"metadata.namespace\"}}]}}],\"defaultMode\":420}}"
#define MIRROR_ANNOTATION "kubernetes.io/config.mirror"

struct slice admission_account_name(const struct json *pod)
{
    struct slice name = json_string_at(pod, "spec.serviceAccountName"),
                 old = json_string_at(pod, "spec.serviceAccount");
    return name.size > 0 ? name : old.size > 0 ? old : SLICE("default");
}

/* How many containers of the list lack the mount; with `volume` they get it. */
static size_t mount_token(struct json_doc *d, struct json *containers, const char *volume)
{
    size_t lacking = 0;
    struct json_iterator i = json_iterate(containers);
    while (json_next(&i)) {
        if (json_find(json_get(i.value, "volumeMounts"), "mountPath", SLICE(TOKEN_MOUNT)) != NULL)
            continue;
        lacking++;
        if (volume == NULL)
            continue;
        struct json *mount = json_new_object(d);
        json_set_str(d, mount, "name", volume);
        json_set_bool(d, mount, "readOnly", true);
        json_set_str(d, mount, "mountPath", TOKEN_MOUNT);
        member_append(d, i.value, "volumeMounts", mount);
    }
    return lacking;
}

static const char *token_volume_of(const struct json *spec)
{
    for (struct json_iterator i = json_iterate(json_get(spec, "volumes")); json_next(&i);)
        if (slice_has_prefix(json_string_at(i.value, "name"), SLICE(TOKEN_VOLUME_PREFIX)))
            return json_string_at(i.value, "name").data;
    return NULL;
}

/* It is there already when a webhook has put further containers in, and in the copy of a pod. */
static void add_volume(const struct verb_facts *v, struct json_doc *d, struct json *spec)
{
    if (token_volume_of(spec) == NULL) {
        struct buf name = {0};
        struct json *volume = NULL;
        int code = json_parse(d, SLICE(TOKEN_VOLUME), &volume, NULL);
        ASSERT(code == 0); /* written here */
        buf_append_str(&name, TOKEN_VOLUME_PREFIX);
        buf_append_str(&name, v->suffix);
        json_set_str(d, volume, "name", name.data);
        member_append(d, spec, "volumes", volume);
        buf_release(&name);
    }

    const char *name = token_volume_of(spec);
    mount_token(d, json_get(spec, "initContainers"), name);
    mount_token(d, json_get(spec, "containers"), name);
}

static bool wants_token(const struct verb_facts *v, const struct json *account, const struct json *spec)
{
    bool of_account = json_bool_at(account, "automountServiceAccountToken", true);
    return v->mounts_tokens && account != NULL && json_bool_at(spec, "automountServiceAccountToken", of_account);
}

static bool tolerates(const struct json *spec, const char *key)
{
    struct json_iterator i = json_iterate(json_get(spec, "tolerations"));
    while (json_next(&i)) {
        struct slice own = json_string_at(i.value, "key"), effect = json_string_at(i.value, "effect");
        if ((own.size == 0 || slice_is(own, key)) && (effect.size == 0 || slice_is(effect, "NoExecute")))
            return true;
    }
    return false;
}

static struct default_tolerations tolerations_of(const struct admission_view *view)
{
    if (view == NULL || view->tolerations == NULL)
        return (struct default_tolerations){TOLERATION_SECONDS, TOLERATION_SECONDS};
    return *view->tolerations;
}

int admission_tolerations(const struct admission *a, struct failure *f)
{
    static const char *const keys[] = {"node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"};
    const struct default_tolerations given = tolerations_of(a->v->view);
    const int64_t seconds[] = {given.not_ready_s, given.unreachable_s};
    struct json_doc *d = a->d;
    (void)f; /* it refuses nothing */
    if (a->v->kind != &kind_pod || a->v->subresource != NULL)
        return 0; /* an update that sets others does not take away those that every pod has */
    struct json *spec = json_ensure_object(d, a->object, "spec");
    for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
        if (tolerates(spec, keys[i]))
            continue;
        struct json *toleration = json_new_object(d);
        json_set_str(d, toleration, "key", keys[i]);
        json_set_str(d, toleration, "operator", "Exists");
        json_set_str(d, toleration, "effect", "NoExecute");
        json_set_int(d, toleration, "tolerationSeconds", seconds[i]);
        member_append(d, spec, "tolerations", toleration);
    }
    return 0;
}

static void note_secret(void *arg, enum pod_use use, struct slice name)
{
    (void)name;
    *(bool *)arg |= use == POD_USES_SECRET;
}

static bool projects_token(const struct json *spec)
{
    struct json_iterator volume = json_iterate(json_get(spec, "volumes"));
    while (json_next(&volume)) {
        struct json_iterator source = json_iterate(json_at(volume.value, "projected.sources"));
        while (json_next(&source))
            if (json_get(source.value, "serviceAccountToken") != NULL)
                return true;
    }
    return false;
}

/* What a node mirrors runs already, from a file: it has no account, and nothing that only an account may read. */
static int judge_mirror(const struct admission *a, struct failure *f)
{
    const struct json *spec = json_get(a->object, "spec");
    bool secret = false;
    if (json_string_at(spec, "serviceAccountName").size > 0)
        return admission_forbid(a, f, "a mirror pod may not reference service accounts");
    pod_uses(spec, json_string_at(a->object, "metadata.name"), note_secret, &secret);
    if (secret)
        return admission_forbid(a, f, "a mirror pod may not reference secrets");
    return projects_token(spec)
               ? admission_forbid(a, f, "a mirror pod may not use ServiceAccountToken volume projections")
               : 0;
}

static bool is_mirror(const struct json *pod)
{
    return json_get(json_at(pod, "metadata.annotations"), MIRROR_ANNOTATION) != NULL;
}

/* v->account is the one that the request's body names. A webhook or a policy may have chosen another since. */
static const struct json *account_of(const struct admission *a)
{
    const struct verb_facts *v = a->v;
    const struct slice name = admission_account_name(a->object);
    if (v->view == NULL || slice_equal(name, json_string_at(v->account, "metadata.name")))
        return v->account;
    return v->view->get(v->view, &kind_serviceaccount, v->namespace, name);
}

static int check_account(const struct admission *a, const struct json *account, struct failure *f)
{
    const struct slice name = admission_account_name(a->object);
    if (account == NULL && (a->v->mounts_tokens || !slice_is(name, "default")))
        return admission_forbid(a, f, "error looking up service account %.*s/%.*s: serviceaccount \"%.*s\" not found",
                                SLICE_ARGS(a->v->namespace), SLICE_ARGS(name), SLICE_ARGS(name));
    return admission_mountable_secrets(a, account, f);
}

int admission_service_account(const struct admission *a, struct failure *f)
{
    const struct verb_facts *v = a->v;
    struct json_doc *d = a->d;
    if (v->kind != &kind_pod || a->old != NULL)
        return 0;
    struct json *spec = json_ensure_object(d, a->object, "spec");
    if (is_mirror(a->object))
        return judge_mirror(a, f);

    const struct json *account = account_of(a);
    json_set_string(d, spec, "serviceAccountName", admission_account_name(a->object));
    json_set_string(d, spec, "serviceAccount", json_string_at(spec, "serviceAccountName"));
    if (json_size(json_get(spec, "imagePullSecrets")) == 0 && json_size(json_get(account, "imagePullSecrets")) > 0)
        json_set(d, spec, "imagePullSecrets", json_copy(d, json_get(account, "imagePullSecrets")));
    size_t lacking = mount_token(d, json_get(spec, "initContainers"), NULL);
    lacking += mount_token(d, json_get(spec, "containers"), NULL);
    if (lacking > 0 && wants_token(v, account, spec))
        add_volume(v, d, spec);
    return check_account(a, account, f);
}

int admission_account_validate(const struct admission *a, struct failure *f)
{
    const bool is_ephemeral = a->v->subresource != NULL && strcmp(a->v->subresource, "ephemeralcontainers") == 0;
    if (a->v->kind != &kind_pod || (a->old != NULL && !is_ephemeral))
        return 0;
    return is_mirror(a->object) ? judge_mirror(a, f) : check_account(a, account_of(a), f);
}
