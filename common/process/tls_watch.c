#include "common/base.h"

#include "common/process/tls_watch.h"

#include "common/crypto/tls.h"
#include "common/env/beat.h"

static bool look(struct tls_watch *w, struct tls *t)
{
    const struct tls_options *files = tls_files(t);
    const char *name = files->certificate_file != NULL ? files->certificate_file : files->ca_file;
    struct err why;
    int rv = tls_refresh(t, &why);
    if (rv > 0)
        log_info(w->env->log, "reloaded the TLS credentials: new connections use them", "file=%s", name);
    else if (rv < 0)
        log_warn(w->env->log, "cannot load the changed TLS credentials: keeping the old ones", "file=%s why=\"%s\"", name, why.message);
    return rv > 0;
}

static void due(struct timer *t)
{
    struct tls_watch *w = container_of(t, struct tls_watch, timer);
    loop_timer_start(&w->env->loop, &w->timer, beat_delay_ms(&w->env->clock, TLS_WATCH_MS, 0));
    bool any = false;
    for (size_t i = 0; i < w->count; i++)
        any |= look(w, w->all[i]);
    if (any && w->changed != NULL)
        w->changed(w->arg);
}

void tls_watch_start(struct tls_watch *w, struct env *env)
{
    *w = (struct tls_watch){.env = env};
    timer_init(&w->timer, due);
    loop_timer_start(&env->loop, &w->timer, TLS_WATCH_MS);
}

void tls_watch_on_change(struct tls_watch *w, void (*changed)(void *arg), void *arg)
{
    w->changed = changed;
    w->arg = arg;
}

void tls_watch_add(struct tls_watch *w, struct tls *t)
{
    if (t == NULL)
        return;
    ASSERT(w->count < TLS_WATCH_MAX);
    w->all[w->count++] = t;
}

void tls_watch_stop(struct tls_watch *w)
{
    if (w->env != NULL)
        loop_timer_stop(&w->env->loop, &w->timer);
}
