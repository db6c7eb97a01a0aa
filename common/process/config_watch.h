/* Reloads one configuration file of the API server when it changes. It compares the file's stamp every second, logs
 * each result, and counts it in Kubernetes' metrics. Zero-initialised is stopped. */
#ifndef COMMON_PROCESS_CONFIG_WATCH_H
#define COMMON_PROCESS_CONFIG_WATCH_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/metrics.h"
#include "common/text_file.h"

#define CONFIG_WATCH_MS 1000
#define CONFIG_WATCH_LATER 1

struct config_watch {
    const char *file, *topic; /* borrowed; such as "authentication" */
    struct file_stamp stamp;  /* taken before the file was last read, so that no change is missed */
    struct file_stamp (*stamp_of)(const char *file); /* NULL: file_stamp */
    /* Returns 0, an error that leaves the previous settings in use, or CONFIG_WATCH_LATER to be called again. */
    int (*reload)(struct config_watch *w, struct err *reterr);
    struct metrics *metrics; /* may be NULL, and may change */

    struct env *env; /* private from here on */
    struct timer timer;
    bool has_failed; /* the last reload */
};

void config_watch_start(struct config_watch *w, struct env *env);
bool config_watch_is_current(const struct config_watch *w); /* the settings in use are those of the file */
void config_watch_stop(struct config_watch *w);

#endif
