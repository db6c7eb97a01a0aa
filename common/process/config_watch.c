/* Follows a configuration file; see config_watch.h. */
#include "common/base.h"

#include "common/env/beat.h"
#include "common/process/config_watch.h"

#include <stdio.h>

#define METRIC "apiserver_%s_config_controller_automatic_%s{status=\"%s\"}"

static void count(struct config_watch *w, const char *status)
{
    char name[160];
    if (w->metrics == NULL)
        return;
    (void)snprintf(name, sizeof name, METRIC, w->topic, "reloads_total", status); /* the words are constants */
    metric_add(metrics_counter(w->metrics, name, "Reloads of the configuration file."), 1);
    (void)snprintf(name, sizeof name, METRIC, w->topic, "reload_last_timestamp_seconds", status);
    metric_set(metrics_gauge(w->metrics, name, "Time of the last reload of the configuration file."),
               clock_wall_ms(&w->env->clock) / 1000);
}

static struct file_stamp stamp_now(const struct config_watch *w)
{
    return w->stamp_of != NULL ? w->stamp_of(w->file) : file_stamp(w->file);
}

static void look(struct timer *t)
{
    struct config_watch *w = container_of(t, struct config_watch, timer);
    const struct file_stamp stamp = stamp_now(w);
    struct err why;
    char message[128];
    loop_timer_start(&w->env->loop, &w->timer, beat_delay_ms(&w->env->clock, CONFIG_WATCH_MS, 0));
    const int code = file_stamp_same(w->stamp, stamp) ? CONFIG_WATCH_LATER : w->reload(w, &why);
    if (code == CONFIG_WATCH_LATER)
        return;
    w->stamp = stamp;
    w->has_failed = code != 0;
    count(w, code == 0 ? "success" : "failure");
    (void)snprintf(message, sizeof message, "%s the %s configuration%s", code == 0 ? "reloaded" : "cannot reload",
                   w->topic, code == 0 ? "" : "; the previous one stays in use"); /* fits */
    if (code == 0)
        log_info(w->env->log, message, "file=%s", w->file);
    else
        log_error(w->env->log, message, "why=\"%s\"", why.message);
}

void config_watch_start(struct config_watch *w, struct env *env)
{
    w->env = env;
    timer_init(&w->timer, look);
    loop_timer_start(&env->loop, &w->timer, CONFIG_WATCH_MS);
}

bool config_watch_is_current(const struct config_watch *w)
{
    return w->env == NULL || (!w->has_failed && file_stamp_same(w->stamp, stamp_now(w)));
}

void config_watch_stop(struct config_watch *w)
{
    if (w->env != NULL)
        loop_timer_stop(&w->env->loop, &w->timer);
}
