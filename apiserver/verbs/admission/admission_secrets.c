/* Limits a pod to the Secrets that its ServiceAccount lists, for the ServiceAccount plugin (admission_account.c). */
#include "common/base.h"

#include "apiserver/verbs/admission/admission.h"
#include "common/map.h"
#include "common/mem.h"

#define ENFORCE_ANNOTATION "kubernetes.io/enforce-mountable-secrets"
#define NOT_LISTED "=\"%.*s\" is not allowed because service account %.*s does not reference that "

struct mountable {
    const struct admission *admission;
    struct slice account;
    struct map secrets, pull_secrets; /* sets of names; both the lists and a pod's references may be long */
    struct failure *failure;
};

/* Any value that Go's strconv.ParseBool does not read as true disables the limit. */
static bool is_enforced(const struct json *account)
{
    static const char *const yes[] = {"1", "t", "T", "true", "TRUE", "True"};
    const struct slice value = json_string(json_get(json_at(account, "metadata.annotations"), ENFORCE_ANNOTATION));
    for (size_t i = 0; i < ARRAY_LEN(yes); i++)
        if (slice_is(value, yes[i]))
            return true;
    return false;
}

static void add_names(struct map *set, const struct json *references)
{
    for (struct json_iterator i = json_iterate(references); json_next(&i);)
        (void)map_put(set, json_string_at(i.value, "name"), i.value); /* a name may be listed twice */
}

/* `reference` may be NULL. */
static bool is_unlisted(const struct map *set, const struct json *reference, const char *key, struct slice *ret_name)
{
    *ret_name = json_string_at(reference, key);
    return reference != NULL && map_get(set, *ret_name) == NULL;
}

/* Frees `use`. For an ephemeral container, Kubernetes responds with 500 instead of 403. */
static int refuse_use(const struct mountable *l, char *use, struct slice secret)
{
    SCOPED_TEXT char *text = mem_printf("%s referencing secret.secretName" NOT_LISTED "secret", use, SLICE_ARGS(secret),
                                        SLICE_ARGS(l->account));
    const int code = l->admission->old == NULL ? admission_forbid(l->admission, l->failure, "%s", text)
                                               : failure_set(l->failure, ERR_UNEXPLAINED, "%s", text);
    mem_free(use);
    return code;
}

static int check_container(const struct mountable *l, const struct json *container, const char *type)
{
    const struct slice name = json_string_at(container, "name");
    struct slice secret;
    for (struct json_iterator i = json_iterate(json_get(container, "env")); json_next(&i);)
        if (is_unlisted(&l->secrets, json_at(i.value, "valueFrom.secretKeyRef"), "name", &secret))
            return refuse_use(l,
                              mem_printf("%s %.*s with envVar %.*s", type, SLICE_ARGS(name),
                                         SLICE_ARGS(json_string_at(i.value, "name"))),
                              secret);

    for (struct json_iterator i = json_iterate(json_get(container, "envFrom")); json_next(&i);)
        if (is_unlisted(&l->secrets, json_get(i.value, "secretRef"), "name", &secret))
            return refuse_use(l, mem_printf("%s %.*s with envFrom", type, SLICE_ARGS(name)), secret);
    return 0;
}

static int check_containers(const struct mountable *l, const char *path, const char *type)
{
    int code = 0;
    for (struct json_iterator i = json_iterate(json_at(l->admission->object, path)); code == 0 && json_next(&i);)
        code = check_container(l, i.value, type);
    return code;
}

/* As in Kubernetes, projected volumes and the credentials of storage drivers are not limited. */
static int check_volumes(const struct mountable *l)
{
    struct slice secret;
    for (struct json_iterator i = json_iterate(json_at(l->admission->object, "spec.volumes")); json_next(&i);)
        if (is_unlisted(&l->secrets, json_get(i.value, "secret"), "secretName", &secret))
            return admission_forbid(l->admission, l->failure, "volume with secret.secretName" NOT_LISTED "secret",
                                    SLICE_ARGS(secret), SLICE_ARGS(l->account));
    return 0;
}

static int check_pull_secrets(const struct mountable *l)
{
    struct slice secret;
    for (struct json_iterator i = json_iterate(json_at(l->admission->object, "spec.imagePullSecrets")); json_next(&i);)
        if (is_unlisted(&l->pull_secrets, i.value, "name", &secret))
            return admission_forbid(l->admission, l->failure, "imagePullSecrets[%zu].name" NOT_LISTED "imagePullSecret",
                                    i.position - 1, SLICE_ARGS(secret), SLICE_ARGS(l->account));
    return 0;
}

static int check_new_pod(const struct mountable *l)
{
    int code = check_volumes(l);
    code = code == 0 ? check_containers(l, "spec.initContainers", "init container") : code;
    code = code == 0 ? check_containers(l, "spec.containers", "container") : code;
    return code == 0 ? check_pull_secrets(l) : code;
}

int admission_mountable_secrets(const struct admission *a, const struct json *account, struct failure *f)
{
    if (!is_enforced(account))
        return 0;

    struct mountable l = {.admission = a, .account = json_string_at(account, "metadata.name"), .failure = f};
    add_names(&l.secrets, json_get(account, "secrets"));
    add_names(&l.pull_secrets, json_get(account, "imagePullSecrets"));
    const int code =
        a->old == NULL ? check_new_pod(&l) : check_containers(&l, "spec.ephemeralContainers", "ephemeral container");

    map_release(&l.secrets);
    map_release(&l.pull_secrets);
    return code;
}
