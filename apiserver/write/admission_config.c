/* Parses an AdmissionConfiguration. Each plugin that can be configured is a row of `plugins`. */
#include "common/base.h"

#include "apiserver/kinds/kinds.h"
#include "apiserver/proxy/webhook_users.h"
#include "apiserver/verbs/admission/admission.h"
#include "apiserver/write/admission_config.h"
#include "apiserver/write/static_manifests.h"
#include "common/kube/config_directory.h"
#include "common/kube/config_file.h"
#include "common/kube/fields.h"
#include "common/kube/names.h"

#define LEVELS "privileged, baseline, restricted"
#define SECURITY_GROUP "pod-security.admission.config.k8s.io"
#define QUOTA_GROUP "resourcequota.admission.k8s.io"

static const struct config_field default_fields[] = {
    {.name = "enforce", .values = LEVELS},
    {.name = "enforce-version"},
    {.name = "audit", .values = LEVELS},
    {.name = "audit-version"},
    {.name = "warn", .values = LEVELS},
    {.name = "warn-version"},
    {0},
};
static const struct config_field exemption_fields[] = {
    {.name = "usernames", .type = CONFIG_TEXTS},
    {.name = "runtimeClasses", .type = CONFIG_TEXTS},
    {.name = "namespaces", .type = CONFIG_TEXTS},
    {0},
};
static const struct config_field security_fields[] = {
    {.name = "defaults", .type = CONFIG_OBJECT, .fields = default_fields},
    {.name = "exemptions", .type = CONFIG_OBJECT, .fields = exemption_fields},
    {0},
};
static const struct config_kind security_kind = {
    "PodSecurityConfiguration", SECURITY_GROUP "/v1, " SECURITY_GROUP "/v1beta1, " SECURITY_GROUP "/v1alpha1",
    security_fields};

static const struct config_field webhook_fields[] = {
    {.name = "kubeConfigFile"},
    {.name = "staticManifestsDir"},
    {0},
};
static const struct config_kind webhook_kind = {"WebhookAdmissionConfiguration", CONFIG_GROUP "/v1", webhook_fields};

static const struct config_field policy_fields[] = {{.name = "staticManifestsDir"}, {0}};

static const struct config_field quota_fields[] = {
    {.name = "limitedResources", .type = CONFIG_REFUSED, .why = "use a ValidatingAdmissionPolicy instead"}, {0}};
static const struct config_kind quota_kind = {"ResourceQuotaConfiguration", CONFIG_GROUP "/v1", quota_fields};
static const struct config_kind older_quota_kind = {"Configuration", QUOTA_GROUP "/v1beta1, " QUOTA_GROUP "/v1alpha1",
                                                    quota_fields};

static const struct config_field entry_fields[] = {
    {.name = "name", .required = true}, {.name = "path"}, {.name = "configuration", .type = CONFIG_OBJECT}, {0}};
static const struct config_field root_fields[] = {{.name = "plugins", .type = CONFIG_OBJECTS, .fields = entry_fields},
                                                  {0}};
static const struct config_kind file_kind = {"AdmissionConfiguration", CONFIG_GROUP "/v1, apiserver.k8s.io/v1alpha1",
                                             root_fields};

static int take_default(const struct json *defaults, const char *mode, struct security_policy *to, struct err *reterr)
{
    SCOPED_TEXT char *name = mem_printf("%s-version", mode);
    const struct slice level = json_string_at(defaults, mode), version = json_string_at(defaults, name);
    if (level.size > 0)
        (void)security_level_parse(level, &to->level); /* it was checked */
    return version.size == 0 || security_version_parse(version, &to->version)
               ? 0
               : err_set(reterr, ERR_BAD_REQUEST, "defaults.%s-version: must be \"latest\" or \"v1.x\"", mode);
}

static int check_names(const struct json *config, const char *path, int (*check)(struct slice, struct err *),
                       struct err *reterr)
{
    struct err why;
    for (struct json_iterator i = json_iterate(json_at(config, path)); json_next(&i);)
        if (check(json_string(i.value), &why) != 0)
            return err_set(reterr, ERR_BAD_REQUEST, "%s[%zu]: %s", path, i.position - 1, why.message);
    return 0;
}

static int take_security(struct admission_config *c, struct json *config, struct err *reterr)
{
    struct security_settings *s = &c->security;
    int code = config_file_check(&security_kind, config, reterr);
    const struct json *defaults = json_get(config, "defaults");
    s->usernames = json_at(config, "exemptions.usernames");
    s->runtime_classes = json_at(config, "exemptions.runtimeClasses");
    s->namespaces = json_at(config, "exemptions.namespaces");
    code = code != 0 ? code : take_default(defaults, "enforce", &s->defaults.enforce, reterr);
    code = code != 0 ? code : take_default(defaults, "audit", &s->defaults.audit, reterr);
    code = code != 0 ? code : take_default(defaults, "warn", &s->defaults.warn, reterr);
    code = code != 0 ? code : check_names(config, "exemptions.namespaces", name_check_label, reterr);
    return code != 0 ? code : check_names(config, "exemptions.runtimeClasses", name_check_subdomain, reterr);
}

static int take_users(struct webhook_users **to, struct json *config, struct err *reterr)
{
    int code = config_file_check(&webhook_kind, config, reterr);
    const struct slice file = json_string_at(config, "kubeConfigFile");
    if (code != 0 || file.size == 0)
        return code;
    code = file.data[0] == '/' ? webhook_users_read(file.data, to, reterr)
                               : err_set(reterr, ERR_BAD_REQUEST, "must be an absolute file path");
    return code == 0 ? 0 : err_wrap(reterr, code, "kubeConfigFile");
}

static int reload(struct config_watch *w, struct err *reterr)
{
    struct static_source *s = container_of(w, struct static_source, watch);
    struct static_manifests *fresh;
    const int code = static_manifests_read(w->file, s->kind, s->binding, &fresh, reterr);
    if (code != 0)
        return code; /* after ERR_BUSY the stamp differs again, so another reload follows */

    static_manifests_unref(s->manifests);
    s->manifests = fresh;
    s->reloads++;
    return 0;
}

/* `binding` is NULL for webhooks. */
static int take_directory(struct admission_config *c, const struct json *config, const struct kind *kind,
                          const struct kind *binding, struct err *reterr)
{
    const struct slice directory = json_string_at(config, "staticManifestsDir");
    if (directory.size == 0)
        return 0;
    if (directory.data[0] != '/')
        return err_set(reterr, ERR_BAD_REQUEST, "staticManifestsDir: must be an absolute file path");

    struct static_source *s = c->sources;
    while (s->kind != NULL) /* each plugin has only one entry */
        s++;
    *s = (struct static_source){.watch = {.file = directory.data,
                                          .topic = "manifest_admission",
                                          .stamp = config_directory_stamp(directory.data),
                                          .stamp_of = config_directory_stamp,
                                          .reload = reload},
                                .kind = kind,
                                .binding = binding};
    const int code = reload(&s->watch, reterr);
    return code == 0 ? 0 : err_wrap(reterr, code, "staticManifestsDir");
}

static int take_mutating(struct admission_config *c, struct json *config, struct err *reterr)
{
    const int code = take_users(&c->mutating, config, reterr);
    return code != 0 ? code : take_directory(c, config, &kind_mutatingwebhookconfiguration, NULL, reterr);
}

static int take_validating(struct admission_config *c, struct json *config, struct err *reterr)
{
    const int code = take_users(&c->validating, config, reterr);
    return code != 0 ? code : take_directory(c, config, &kind_validatingwebhookconfiguration, NULL, reterr);
}

static int take_policies(struct admission_config *c, struct json *config, const struct kind *policy,
                         const struct kind *binding, struct err *reterr)
{
    SCOPED_TEXT char *name = mem_printf("%sConfiguration", policy->name);
    const int code = config_file_check(&(struct config_kind){name, CONFIG_GROUP "/v1", policy_fields}, config, reterr);
    return code != 0 ? code : take_directory(c, config, policy, binding, reterr);
}

static int take_mutating_policies(struct admission_config *c, struct json *config, struct err *reterr)
{
    return take_policies(c, config, &kind_mutatingadmissionpolicy, &kind_mutatingadmissionpolicybinding, reterr);
}

static int take_validating_policies(struct admission_config *c, struct json *config, struct err *reterr)
{
    return take_policies(c, config, &kind_validatingadmissionpolicy, &kind_validatingadmissionpolicybinding, reterr);
}

static int take_quota(struct admission_config *c, struct json *config, struct err *reterr)
{
    (void)c;
    const bool is_older = slice_is(json_string_at(config, "kind"), older_quota_kind.name);
    return config_file_check(is_older ? &older_quota_kind : &quota_kind, config, reterr);
}

static const struct plugin {
    const char *name;
    int (*take)(struct admission_config *c, struct json *config, struct err *reterr);
} plugins[] = {
    {"PodSecurity", take_security},
    {"MutatingAdmissionWebhook", take_mutating},
    {"ValidatingAdmissionWebhook", take_validating},
    {"MutatingAdmissionPolicy", take_mutating_policies},
    {"ValidatingAdmissionPolicy", take_validating_policies},
    {"ResourceQuota", take_quota},
};

static int take_entry(struct admission_config *c, const char *file, const struct json *entry, struct err *reterr)
{
    const struct slice name = json_string_at(entry, "name"), path = json_string_at(entry, "path");
    struct json *config = json_get(entry, "configuration");
    const struct plugin *p = plugins;
    while (p < plugins + ARRAY_LEN(plugins) && !slice_is(name, p->name))
        p++;
    if (p == plugins + ARRAY_LEN(plugins))
        return err_set(reterr, ERR_BAD_REQUEST, "name: settings of the plugin %s are not supported: remove this entry",
                       name.data);
    if (json_find(c->plugins, "name", name) != entry)
        return err_set(reterr, ERR_BAD_REQUEST, "name: Duplicate value: \"%s\"", name.data);
    if (config != NULL) /* it overrides the path, as in Kubernetes */
        return config_inside(reterr, p->take(c, config, reterr), "configuration");
    if (path.size == 0)
        return 0;
    const char *own = config_path(c->doc, file, path);
    int code = config_file_read(c->doc, own, &config, reterr);
    if (code == 0 && (code = p->take(c, config, reterr)) != 0)
        (void)err_wrap(reterr, code, "%s", own); /* the code stays */
    return code == 0 ? 0 : err_wrap(reterr, code, "path");
}

static int take(struct admission_config *c, const char *file, struct json *root, struct err *reterr)
{
    int code = config_file_check(&file_kind, root, reterr);
    c->plugins = json_get(root, "plugins");
    for (struct json_iterator i = json_iterate(c->plugins); code == 0 && json_next(&i);)
        code = config_inside(reterr, take_entry(c, file, i.value, reterr), "plugins[%zu]", i.position - 1);
    return code == 0 ? 0 : err_wrap(reterr, code, "%s", file);
}

int admission_config_read(const char *file, struct admission_config **ret, struct err *reterr)
{
    struct admission_config *c = NEW(struct admission_config);
    struct json *root = NULL;
    c->doc = json_doc_new();
    c->security = security_settings_default;
    int code = config_file_read(c->doc, file, &root, reterr);
    code = code != 0 ? code : take(c, file, root, reterr);
    if (code == 0)
        *ret = c;
    else
        admission_config_free(c);
    return code;
}

void admission_config_free(struct admission_config *c)
{
    if (c == NULL)
        return;
    webhook_users_free(c->mutating);
    webhook_users_free(c->validating);
    for (size_t i = 0; i < STATIC_SOURCES; i++)
        static_manifests_unref(c->sources[i].manifests);
    json_doc_free(c->doc);
    mem_free(c);
}

void admission_config_warn(const struct admission_config *c, uint64_t running, struct log *log)
{
    for (struct json_iterator i = json_iterate(c == NULL ? NULL : c->plugins); json_next(&i);) {
        const char *name = json_string_at(i.value, "name").data;
        if (!admission_plugin_runs(running, name))
            log_warn(log, "the settings of a disabled admission plugin have no effect", "plugin=%s", name);
    }
}

void admission_config_follow(struct admission_config *c, struct env *env, struct metrics *metrics)
{
    for (size_t i = 0; c != NULL && i < STATIC_SOURCES && c->sources[i].kind != NULL; i++) {
        c->sources[i].watch.metrics = metrics;
        config_watch_start(&c->sources[i].watch, env);
    }
}

void admission_config_stop(struct admission_config *c)
{
    for (size_t i = 0; c != NULL && i < STATIC_SOURCES; i++)
        config_watch_stop(&c->sources[i].watch);
}

bool admission_config_is_current(const struct admission_config *c)
{
    for (size_t i = 0; c != NULL && i < STATIC_SOURCES; i++)
        if (!config_watch_is_current(&c->sources[i].watch))
            return false;
    return true;
}
