/* Reads Kubernetes' AdmissionConfiguration (--admission-control-config-file), once, for main.c. The directories
 * of static manifests that it names are reloaded. */
#ifndef APISERVER_ADMISSION_CONFIG_H
#define APISERVER_ADMISSION_CONFIG_H

#include "apiserver/verbs/admission/pod_security.h"
#include "common/base.h"
#include "common/err.h"
#include "common/process/config_watch.h"

#define STATIC_SOURCES 4 /* webhooks and policies, each mutating and validating */

struct log;

struct static_source {
    struct config_watch watch; /* its `file` is the directory */
    const struct kind *kind, *binding;
    struct static_manifests *manifests; /* NULL: the plugin has no directory */
    uint64_t reloads;
};

struct admission_config {
    struct json_doc *doc;
    const struct json *plugins;                  /* the file's entries */
    struct security_settings security;           /* configures PodSecurity */
    struct webhook_users *mutating, *validating; /* credentials for webhooks; may be NULL */
    struct static_source sources[STATIC_SOURCES];
};

/* An error names the file and the field. */
int admission_config_read(const char *file, struct admission_config **ret, struct err *reterr);
void admission_config_free(struct admission_config *c); /* accepts NULL */
/* Warns of the settings of plugins that are not among the `running` ones. Accepts NULL. */
void admission_config_warn(const struct admission_config *c, uint64_t running, struct log *log);

/* A directory with a mistake leaves its previous objects in use. All three accept NULL. */
void admission_config_follow(struct admission_config *c, struct env *env, struct metrics *metrics);
void admission_config_stop(struct admission_config *c);
bool admission_config_is_current(const struct admission_config *c); /* no change is pending or was refused */

#endif
