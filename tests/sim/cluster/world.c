/* Creates the hosts, and starts and kills their processes. A killed process runs no further code. */
#include "common/base.h"

#include "tests/sim/cluster/world.h"

#include "common/crypto/tls.h"
#include "tests/sim/cluster/archiver.h"
#include "tests/sim/cluster/http.h"
#include "tests/sim/cluster/network.h"
#include "tests/sim/cluster/node_runtime.h"
#include "tests/sim/cluster/programs.h"
#include "tests/sim/cluster/timeline.h"
#include "tests/sim/cluster/virtual_address.h"

#define EPOCH_MS 1800000000000
#define RESTART_US (2 * SECOND)

struct world world;

/* --- time --- */

struct call {
    struct sim_event event;
    void (*call)(void *arg);
    void *arg;
};

void world_retain(const void *memory) { *LASTING(const void *) = memory; }

static void call_run(UNUSED struct sim *s, struct sim_event *e)
{
    struct call *c = container_of(e, struct call, event);
    c->call(c->arg);
    mem_free(c);
}

static void call_drop(UNUSED struct sim *s, struct sim_event *e) { world_retain(e); }

static struct sim_event *schedule(uint64_t delay_us, void (*call)(void *arg), void *arg)
{
    struct call *c = NEW(struct call);
    *c = (struct call){{.run = call_run, .drop = call_drop}, call, arg};
    sim_schedule(&world.sim, &c->event, delay_us);
    return &c->event;
}

void world_later(uint64_t delay_us, void (*call)(void *arg), void *arg) { schedule(delay_us, call, arg); }

void process_later(struct process *p, uint64_t delay_us, void (*call)(void *arg), void *arg)
{
    struct sim_event *e = schedule(delay_us, call, arg);
    e->node = p->node;
    e->generation = p->node->generation;
}

bool world_pass(uint64_t duration_us)
{
    sim_run_until(&world.sim, world_now() + duration_us);
    return world.sim.violation[0] == '\0';
}

int64_t world_wall_ms(const struct host *h) { return EPOCH_MS + (int64_t)(world_now() / MS) + h->clock_offset_ms; }

static uint64_t monotonic_ns(UNUSED void *process) { return world_now() * 1000; }
static int64_t wall_ms(void *process) { return world_wall_ms(((struct process *)process)->host); }

/* --- processes --- */

struct process *process_of(const struct env *env) { return env->clock.impl; }

static void forget_loop(struct sim_loop *loop)
{
    for (struct heap_node *timer; (timer = heap_min(&loop->timers)) != NULL;) {
        heap_remove(&loop->timers, timer);
        world_retain(timer);
    }

    struct list *never = LASTING(struct list);
    list_init(never);
    list_splice(never, &loop->deferred);
}

void process_hold(struct process *p)
{
    if (p->holds++ > 0)
        return;

    p->node->up = false;
    p->node->generation++;
    p->node->paused_until_us = 0;

    network_abandon(p);
    fake_disk_crash(&p->node->disk);
    forget_loop(&p->node->loop);
    *LASTING(struct incarnation) = p->run;
    p->run = (struct incarnation){0};
}

void process_release(struct process *p)
{
    ASSERT(p->holds > 0);
    if (--p->holds > 0)
        return;

    p->node->up = true;
    p->node->generation++;
    p->run.started_us = world_now();

    fake_disk_restart(&p->node->disk);
    http_client_attach(p);
    program_start(p);
    sim_node_drain(p->node);
}

static void restart(void *process) { process_release(process); }

static void reap(void *process)
{
    process_hold(process);
    world_later(RESTART_US, restart, process);
}

void process_exit(struct process *p)
{
    network_abandon(p);
    process_later(p, 0, reap, p);
}

static void add_process(struct host *h, enum program program)
{
    static const struct clock_ops clock = {monotonic_ns, wall_ms};
    struct process *p = h->processes[program] = &world.processes[world.process_count++];
    *p = (struct process){.node = sim_host_add(&world.sim), .host = h, .program = program, .holds = 1};
    program_identify(p);

    p->node->up = false;
    p->node->log = (struct log){p->name, world.run->is_verbose ? LOG_INFO : LOG_WARN, wall_ms, timeline_log, p};
    p->node->env.clock = (struct clock){&clock, p};
    p->node->env.net = network_of(p);
}

/* --- hosts --- */

void world_power_off(struct host *h)
{
    h->power_cuts++;
    h->boots++;
    for (enum program i = 0; i < PROGRAM_COUNT; i++)
        if (h->processes[i] != NULL)
            process_hold(h->processes[i]);

    node_runtime_lose_power(h);
    archiver_lose_power(h);
    virtual_address_lose_power(h);
}

void world_power_on(struct host *h)
{
    h->power_cuts--;
    for (enum program i = 0; i < PROGRAM_COUNT; i++)
        if (h->processes[i] != NULL)
            world_later(world_below(SECOND), restart, h->processes[i]);
}

static void add_host(const char *name, enum program first, enum program last)
{
    const size_t index = world.host_count++;
    struct host *h = &world.hosts[index];
    *h = (struct host){.index = index, .name = name, .ip = TEXT("192.0.2.%zu", index + 1), .power_cuts = 1};

    for (enum program i = first; i <= last; i++)
        if (i != PROGRAM_KEEPER || world.shape->has_virtual_address)
            add_process(h, i);
    world_power_on(h);
}

void world_begin(const struct run *run, struct outcome *outcome)
{
    world.run = run;
    world.shape = &run->script->shape;
    world.outcome = outcome;
    sim_init(&world.sim, &(struct sim_options){.seed = run->script->seed, .members = 1});

    const int rv = tls_new(&(struct tls_options){.verify = TLS_VERIFY_NONE}, &world.tls, NULL);
    ASSERT(rv == 0);

    for (size_t i = 0; i < world.shape->masters; i++)
        add_host(TEXT("m%zu", i), PROGRAM_STORE, PROGRAM_BALANCER);
    for (size_t i = 0; i < world.shape->nodes; i++)
        add_host(TEXT("n%zu", i), PROGRAM_BALANCER, PROGRAM_AGENT);
    add_host("desk", PROGRAM_USER, PROGRAM_USER);
}
