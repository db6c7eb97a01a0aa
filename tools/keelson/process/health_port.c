/* Opens a health listener as soon as its port is free; see health_port.h. */
#include "common/base.h"
#include "tools/keelson/process/health_port.h"

#include "common/uv/uv_env.h"

#define RETRY_MS 1000

static void try_open(struct timer *t)
{
    struct health_port *p = container_of(t, struct health_port, retry);
    struct env *env = uv_env_env(p->uv);
    struct err why;
    const int rv = health_new(p->uv, &p->options, &p->health, &why);
    if (rv != 0 && !p->has_warned)
        log_warn(env->log, "cannot serve health checks", "why=\"%s\"", why.message);
    p->has_warned = true;
    if (rv == ERR_ADDRESS_IN_USE)
        loop_timer_start(&env->loop, t, RETRY_MS);
}

void health_port_open(struct health_port *p, struct uv_env *uv, const struct health_options *o)
{
    *p = (struct health_port){.uv = uv, .options = *o};
    timer_init(&p->retry, try_open);
    if (o->address[0] != '\0')
        try_open(&p->retry);
}
