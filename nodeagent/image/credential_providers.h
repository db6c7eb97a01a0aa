/* Runs the node's image credential provider plugins and caches their responses in memory. Both runtimes start a
 * query before each pull (image_pull.c, cri/cri.c). */
#ifndef NODEAGENT_IMAGE_CREDENTIAL_PROVIDERS_H
#define NODEAGENT_IMAGE_CREDENTIAL_PROVIDERS_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/list.h"
#include "common/mem.h"
#include "nodeagent/image/credential_plugin.h"
#include "nodeagent/image/image_ref.h"
#include "nodeagent/pod/pod_data.h"

#define CREDENTIAL_PLUGIN_TIMEOUT_MS 60000 /* as the kubelet's */
#define CREDENTIAL_CACHE_MAX 1024          /* responses */

struct credential_providers;

/* `config` is a file, or a directory of .json, .yaml and .yml files. `directory` has the plugins. The message of an
 * error names the file. */
int credential_providers_new(struct env *env, const char *config, const char *directory,
                             struct credential_providers **ret, struct err *reterr);
void credential_providers_free(struct credential_providers *p); /* NULL is fine; no query may be open */

/* Whether a provider with tokenAttributes matches one of the pod's images. If so, this adds the ServiceAccount and the
 * tokens to `wanted`. `p` and `wanted` may be NULL. */
bool credential_providers_want(const struct credential_providers *p, const struct pod *pod, struct pod_data *wanted);

/* The caller embeds it, sets the first group of fields and zeroes the rest. A plugin that fails is logged and
 * skipped. */
struct credential_query {
    struct env *env;
    struct credential_providers *providers; /* NULL: the node has none */
    struct image_ref ref;
    void (*done)(struct credential_query *q); /* once, also after a cancel; never inside a call */

    struct buf keyring; /* a keyring of credentials.h, which the query extends; the caller fills and releases it */
    const char *failed; /* the name of a plugin that failed, or NULL; valid as long as `providers` */
    char ignored[256];  /* names a file that registry_files_logins could not read, or is empty */

    size_t index;                        /* index of the current provider */
    struct json_doc *doc;                /* holds `identity` */
    struct credential_identity identity; /* for the current provider */
    enum { CREDENTIAL_QUERY_IDLE, CREDENTIAL_QUERY_RUNS, CREDENTIAL_QUERY_WAITS } state;
    bool canceled;
    struct list link;
    struct proc_run run;
    struct arena arena;
    struct deferred deferred;
};

void credential_query_start(struct credential_query *q);
void credential_query_cancel(struct credential_query *q); /* harmless before the start and after `done` */
/* If a plugin failed, adds that to the error of a pull. The plugin's output goes only to the log, because users can
 * read Events. */
void credential_query_explain(const struct credential_query *q, struct err *pull_error);

#endif
