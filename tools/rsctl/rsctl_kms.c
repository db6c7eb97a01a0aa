/* Runs the clients of KMS plugins until they have responded; see rsctl_kms.h. */
#include "common/base.h"
#include "tools/rsctl/rsctl_kms.h"

#include "common/mem.h"
#include "common/uv/uv_env.h"

#define LOOK_MS 10

struct plugin {
    struct kms *kms;
    char *socket;
    unsigned timeout_ms;
};

static void wake(void *all) { uv_env_stop(((struct plugins *)all)->uv); }

static struct kms *find(void *arg, const struct kms_settings *s)
{
    struct plugins *all = arg;
    for (size_t i = 0; i < all->count; i++)
        if (kms_reconfigure(all->list[i].kms, s))
            return all->list[i].kms;

    if (all->uv == NULL)
        all->uv = uv_env_new("rsctl", LOG_ERROR);
    all->list = mem_realloc(all->list, (all->count + 1) * sizeof all->list[0]);
    all->list[all->count] =
        (struct plugin){kms_new(uv_env_env(all->uv), s, wake, all), mem_strdup(s->socket), s->timeout_ms};
    all->open_count++;
    return all->list[all->count++].kms;
}

void plugins_bind(struct plugins *all, struct providers *p) { providers_bind(p, find, all); }

void plugins_await_seeds(struct plugins *all)
{
    for (size_t i = 0; i < all->count; i++)
        while (kms_is_unwrapping(all->list[i].kms))
            uv_env_run(all->uv, NULL, NULL);
}

struct look {
    struct timer timer;
    struct plugins *all;
};

static void look_again(struct timer *t) { wake(container_of(t, struct look, timer)->all); }

/* A plugin is healthy after two calls: Status and Encrypt. */
static bool becomes_healthy(struct plugins *all, const struct plugin *p)
{
    struct env *env = uv_env_env(all->uv);
    const uint64_t deadline_ms = clock_monotonic_ms(&env->clock) + 2 * (uint64_t)p->timeout_ms;
    struct look look = {.all = all};
    timer_init(&look.timer, look_again);

    while (!kms_healthy(p->kms) && clock_monotonic_ms(&env->clock) < deadline_ms) {
        loop_timer_start(&env->loop, &look.timer, LOOK_MS);
        uv_env_run(all->uv, NULL, NULL);
        loop_timer_stop(&env->loop, &look.timer);
    }
    return kms_healthy(p->kms);
}

const char *plugins_find_failing(struct plugins *all)
{
    for (size_t i = 0; i < all->count; i++)
        if (!becomes_healthy(all, &all->list[i]))
            return all->list[i].socket;
    return NULL;
}

static void closed(void *arg)
{
    struct plugins *all = arg;
    all->open_count--;
    wake(all);
}

void plugins_release(struct plugins *all)
{
    for (size_t i = 0; i < all->count; i++) {
        kms_close(all->list[i].kms, closed);
        mem_free(all->list[i].socket);
    }
    while (all->open_count > 0)
        uv_env_run(all->uv, NULL, NULL);

    uv_env_free(all->uv);
    mem_free(all->list);
    *all = (struct plugins){0};
}
