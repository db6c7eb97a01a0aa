/* Syncs unpacked layers to disk; see image_sync.h. */
#include "common/base.h"
#include "nodeagent/image/image_sync.h"

#include "common/mem.h"
#include "nodeagent/host/host.h"

#define ARGUMENTS_MAX 256 /* layers per helper; further layers wait for the next */
#define SYNC_TIMEOUT_MS 600000

struct image_sync {
    struct env *env;
    char *layers, *self;
    unsigned delay_ms;
    struct timer timer;
    struct proc_run run;
    struct arena arena; /* memory for the arguments */
    const char **argv;  /* NULL: no helper runs */
    size_t argc;
    bool is_closed;
};

static void sync_free(struct image_sync *s)
{
    mem_free(s->layers);
    mem_free(s->self);
    mem_free(s);
}

static void arguments_release(struct image_sync *s)
{
    arena_clear(&s->arena);
    s->argv = NULL;
}

static void on_synced(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct image_sync *s = run->data;
    if (!s->is_closed && (status < 0 || exit->code != 0 || exit->signal != 0))
        log_warn(s->env->log, "cannot sync unpacked layers", "why=%.*s", (int)MIN(run->errors.size, (size_t)200),
                 run->errors.data == NULL ? "" : run->errors.data);
    buf_release(&run->output);
    buf_release(&run->errors);
    arguments_release(s);
    if (s->is_closed)
        sync_free(s);
    else
        image_sync_soon(s); /* layers may have been published meanwhile */
}

static void add_if_unsynced(void *arg, const char *name)
{
    struct image_sync *s = arg;
    const bool is_published = strchr(name, '.') == NULL;
    const char *path = arena_printf(&s->arena, "%s/%s", s->layers, name);
    if (is_published && s->argc < ARGUMENTS_MAX && host_layer_state(path) == HOST_LAYER_UNSYNCED)
        s->argv[s->argc++] = path;
}

static void on_timer(struct timer *t)
{
    struct image_sync *s = container_of(t, struct image_sync, timer);
    s->argv = arena_alloc(&s->arena, (ARGUMENTS_MAX + 1) * sizeof *s->argv);
    s->argv[0] = s->self;
    s->argv[1] = "sync-layers";
    s->argc = 2;
    (void)host_list(s->layers, add_if_unsynced, s, NULL); /* the store has created it */
    if (s->argc == 2) {
        arguments_release(s);
        return;
    }
    s->run = (struct proc_run){
        .argv = s->argv, .stdout_fd = -1, .stderr_fd = -1, .timeout_ms = SYNC_TIMEOUT_MS, .done = on_synced, .data = s};
    proc_run(&s->env->proc, &s->run);
}

void image_sync_soon(struct image_sync *s)
{
    if (s->argv == NULL && !timer_armed(&s->timer))
        loop_timer_start(&s->env->loop, &s->timer, s->delay_ms);
}

struct image_sync *image_sync_new(struct env *env, const char *layers, const char *self, unsigned delay_ms)
{
    struct image_sync *s = NEW(struct image_sync);
    *s = (struct image_sync){.env = env, .layers = mem_strdup(layers), .self = mem_strdup(self), .delay_ms = delay_ms};
    timer_init(&s->timer, on_timer);
    return s;
}

void image_sync_free(struct image_sync *s)
{
    if (s == NULL)
        return;
    loop_timer_stop(&s->env->loop, &s->timer);
    s->is_closed = true;
    if (s->argv == NULL)
        sync_free(s);
}
