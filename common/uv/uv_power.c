/* Watches for SIGPWR; see uv_power.h. */
#include "common/base.h"
#include "common/uv/uv_power.h"

#include <uv.h>

#include "common/mem.h"
#include "common/uv/uv_env.h"

struct power {
    uv_signal_t signal;
    void (*announced)(void *arg);
    void *arg;
};

static void on_signal(uv_signal_t *handle, UNUSED int number)
{
    const struct power *p = handle->data;
    p->announced(p->arg);
}

static void on_closed(uv_handle_t *handle) { mem_free(handle->data); }
static void power_close(void *signal) { uv_close(signal, on_closed); }

void uv_power_watch(struct uv_env *uv, void (*announced)(void *arg), void *arg)
{
    struct power *p = NEW(struct power);
    *p = (struct power){.announced = announced, .arg = arg};

    (void)uv_signal_init(uv_env_loop(uv), &p->signal); /* the loop has its pipe for signals already */
    p->signal.data = p;
    (void)uv_signal_start(&p->signal, on_signal, SIGPWR); /* it fails only for an invalid number */

    uv_unref((uv_handle_t *)&p->signal);
    uv_env_add(uv, power_close, &p->signal);
}
