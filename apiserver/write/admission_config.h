/* Reads Kubernetes' AdmissionConfiguration (--admission-control-config-file), once, for main.c. */
#ifndef APISERVER_ADMISSION_CONFIG_H
#define APISERVER_ADMISSION_CONFIG_H

#include "apiserver/verbs/admission/pod_security.h"
#include "common/base.h"
#include "common/err.h"

struct log;

struct admission_config {
    struct json_doc *doc;
    const struct json *plugins;                  /* the file's entries */
    struct security_settings security;           /* configures PodSecurity */
    struct webhook_users *mutating, *validating; /* credentials for webhooks; may be NULL */
};

/* An error names the file and the field. */
int admission_config_read(const char *file, struct admission_config **ret, struct err *reterr);
void admission_config_free(struct admission_config *c); /* accepts NULL */
/* Warns of the settings of plugins that are not among the `running` ones. Accepts NULL. */
void admission_config_warn(const struct admission_config *c, uint64_t running, struct log *log);

#endif
