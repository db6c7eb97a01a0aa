#include "common/base.h"

#include "common/kube/client/multiplex.h"
#include "common/kube/client/process.h"
#include "common/text_file.h"
#include "common/uv/uv_seed.h"
#include "scheduler/cycle/profile.h"
#include "scheduler/scheduler.h"

#include <stdlib.h>

struct me {
    struct scheduler *scheduler;
    const char *config_file;
    bool check_config;
    struct scheduler_config config;
};

static int read_config(struct me *me, struct err *reterr)
{
    struct buf text = {0};
    int code = text_file_read(me->config_file, &text, reterr);
    if (code == 0)
        code = scheduler_config_read(buf_slice(&text), &me->config, reterr);
    buf_release(&text);
    return code == 0 ? 0 : err_wrap(reterr, code, "--config %s", me->config_file);
}

static int start(void *component, struct kube_process *p, struct err *reterr)
{
    struct me *me = component;
    const int code = me->config_file == NULL ? 0 : read_config(me, reterr);
    if (code != 0)
        return code;
    if (me->config.unknown_keys.size > 0)
        log_warn(p->env->log, "the profiles of --config have unknown keys, which are ignored", "keys=%s", me->config.unknown_keys.data);
    if (me->check_config)
        _Exit(0); /* the loop has not run, so there is nothing to close */
    kube_client_multiplex(p->client); /* a takeover restarts every watch, and must not wait for as many handshakes */
    me->scheduler = scheduler_new(p->env, &(struct scheduler_options){
                                              .client = p->client,
                                              .identity = p->identity,
                                              .lease_ms = p->lease_ms, .renew_ms = p->renew_ms, .retry_ms = p->retry_ms,
                                              .config = me->config_file != NULL ? &me->config : NULL,
                                          });
    return 0;
}

static void metrics(void *component, struct buf *out)
{
    struct me *me = component;
    scheduler_metrics(me->scheduler, out);
}

static void close_scheduler(void *component, void (*closed)(void *arg), void *arg)
{
    struct me *me = component;
    scheduler_close(me->scheduler, closed, arg);
}

int main(int argc, char **argv)
{
    uv_seed_tables();
    struct me me = {.config_file = NULL};
    const struct flag flags[] = {
        {"config", FLAG_TEXT, &me.config_file, "KubeSchedulerConfiguration file with profiles, plugin weights, extenders and backoff", 0, NULL},
        {"check-config", FLAG_BOOL, &me.check_config, "check the flags and the file of --config, and exit without scheduling", 0, NULL},
        {0},
    };
    const struct kube_process_spec spec = {
        .component = "scheduler",
        .counterpart = "kube-scheduler",
        .elects = true,
        .usage = "scheduler: assigns pending pods to nodes\nusage: scheduler --apiservers URL,URL --ca FILE --cert FILE --key FILE",
        .listen_http = "127.0.0.1:10259",
        .calls_max = SCHEDULER_CALLS_MAX,
        .flags = flags,
        .start = start,
        .metrics = metrics,
        .close = close_scheduler,
    };
    int code = kube_process_main(&spec, &me, argc, argv);
    scheduler_config_release(&me.config);
    return code;
}
