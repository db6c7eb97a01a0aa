/* Each fault is one function and one row. Outages add up. Of two slow faults on one thing, the later setting counts. */
#include "common/base.h"

#include "tests/sim/cluster/faults.h"

#include "tests/sim/cluster/http.h"
#include "tests/sim/cluster/network.h"
#include "tests/sim/cluster/node_runtime.h"
#include "tests/sim/cluster/programs.h"
#include "tests/sim/cluster/timeline.h"
#include "tests/sim/cluster/users.h"

#define HEALTHY_CACHE_AGE_US (2 * SECOND)
#define UPSET_CACHE_AGE_US (90 * SECOND)

static struct injection {
    bool is_on;
    uint64_t ended_us;
    struct process *process;
} injections[STEPS_MAX];

static struct injection *injection_of(const struct step *s) { return &injections[s - world.run->script->steps]; }

static void count(unsigned *in_force, bool is_on) { *in_force = is_on ? *in_force + 1 : *in_force - 1; }

/* --- targets --- */

static struct host *any_host(const struct step *s) { return &world.hosts[s->subject % (world.host_count - 1)]; }
static struct process *any_process(const struct step *s)
{
    return &world.processes[s->subject % (world.process_count - 1)];
}

static struct process *a_leader(const struct step *s)
{
    const enum program program = s->variant % 3 == 0 ? PROGRAM_SCHEDULER : PROGRAM_CONTROLLERS;
    FOR_EACH_PROCESS(p)
    {
        if (p->program == program && program_leads(p))
            return p;
    }
    return world_master(s->subject)->processes[program];
}

/* --- processes --- */

static const char *crash(const struct step *s, bool is_on, struct process *target)
{
    struct injection *i = injection_of(s);
    if (is_on) {
        i->process = target;
        process_hold(target);
    } else {
        process_release(i->process);
    }
    return TEXT("%s is killed", i->process->name);
}

static const char *crash_any(const struct step *s, bool is_on) { return crash(s, is_on, any_process(s)); }
static const char *crash_leader(const struct step *s, bool is_on) { return crash(s, is_on, a_leader(s)); }

static const char *restart_agent(const struct step *s, UNUSED bool is_on)
{
    struct process *p = world_node(s->subject)->processes[PROGRAM_AGENT];
    process_hold(p);
    process_release(p);
    return TEXT("%s restarts", p->name);
}

static const char *stop_leader(const struct step *s, UNUSED bool is_on)
{
    program_terminate(a_leader(s));
    return TEXT("%s gets SIGTERM", a_leader(s)->name);
}

static void pause_for(struct process *p, uint64_t duration_us)
{
    if (p->node->up)
        p->node->paused_until_us = MAX(p->node->paused_until_us, world_now() + duration_us);
}

static const char *freeze(const struct step *s, bool is_on)
{
    struct injection *i = injection_of(s);
    if (is_on) {
        i->process = s->variant % 2 == 0 ? a_leader(s) : any_process(s);
        pause_for(i->process, s->duration_us);
    }
    return TEXT("%s is frozen", i->process->name);
}

static unsigned stall_ms_of(const struct step *s) { return ONE_OF(s->variant, 50, 200, 500); }

static void stall(void *injection)
{
    const struct injection *i = injection;
    const struct step *s = &world.run->script->steps[i - injections];
    if (!i->is_on)
        return;

    const uint64_t stall_us = world_below(stall_ms_of(s) * MS);
    if (any_process(s)->node->paused_until_us < world_now())
        pause_for(any_process(s), stall_us);
    world_later(stall_us + 5 * MS, stall, injection);
}

static const char *slow_process(const struct step *s, UNUSED bool is_on)
{
    stall(injection_of(s));
    return TEXT("%s waits up to %u ms for each time slice", any_process(s)->name, stall_ms_of(s));
}

static const char *kill_container(const struct step *s, UNUSED bool is_on)
{
    node_runtime_kill(world_node(s->subject), s->variant);
    return TEXT("a container on %s is killed", world_node(s->subject)->name);
}

/* --- hosts --- */

static void switch_power(struct host *h, bool is_cut)
{
    if (is_cut)
        world_power_off(h);
    else
        world_power_on(h);
}

static const char *cut_power(const struct step *s, bool is_on)
{
    switch_power(any_host(s), is_on);
    return TEXT("%s has no power", any_host(s)->name);
}

static const char *cut_all_power(UNUSED const struct step *s, bool is_on)
{
    for (size_t i = 0; i + 1 < world.host_count; i++)
        switch_power(&world.hosts[i], is_on);
    return "no host has power";
}

static const char *jump_clock(const struct step *s, bool is_on)
{
    const long seconds = (long)ONE_OF(s->variant, 5, 120, 86400) * (s->variant % 2 == 0 ? 1 : -1);
    any_host(s)->clock_offset_ms += (is_on ? seconds : -seconds) * 1000;
    return TEXT("the clock of %s is off by %+ld s", any_host(s)->name, seconds);
}

static struct fake_disk *disk_of(const struct host *master) { return &master->processes[PROGRAM_STORE]->node->disk; }

static const char *fill_disk(const struct step *s, bool is_on)
{
    struct host *h = world_master(s->subject);
    count(&h->full_disks, is_on);
    disk_of(h)->writes_until_full = is_on ? ONE_OF(s->variant, 0, 1, 20) : 0;
    return TEXT("the disk of %s is full", h->name);
}

static const char *slow_disks(const struct step *s, bool is_on)
{
    const unsigned sync_ms = ONE_OF(s->variant, 20, 100, 450, 800, 2000);
    const size_t disks = s->variant % 2 == 0 ? 1 : world.shape->masters;
    for (size_t i = 0; i < disks; i++) {
        struct fake_disk *d = disk_of(world_master(s->subject + i));
        d->latency_min_us = is_on ? sync_ms * MS : 100;
        d->latency_max_us = d->latency_min_us + 1400;
    }
    return TEXT("each sync takes %u ms on %s", sync_ms, disks == 1 ? world_master(s->subject)->name : "all masters");
}

/* --- the network --- */

static const char *isolate(const struct step *s, bool is_on)
{
    struct host *h = any_host(s);
    const bool is_one_way = s->variant % 4 == 0;
    for (struct host *other = world.hosts; other < world.hosts + world.host_count; other++) {
        if (other != h)
            count(&other->cuts[h->index], is_on);
        if (other != h && !is_one_way)
            count(&h->cuts[other->index], is_on);
    }
    return TEXT("%s %s", h->name, is_one_way ? "receives nothing" : "is cut off");
}

/* Clients still reach it. */
static const char *split_masters(const struct step *s, bool is_on)
{
    struct host *h = world_master(s->subject);
    const size_t others = 1 + s->variant % (world.shape->masters - 1);
    for (size_t i = 1; i <= others; i++) {
        struct host *other = world_master(s->subject + i);
        count(&h->cuts[other->index], is_on);
        count(&other->cuts[h->index], is_on);
    }
    return TEXT("%s is cut off from the next %zu masters", h->name, others);
}

static const char *reset_connections(const struct step *s, UNUSED bool is_on)
{
    network_reset(any_process(s));
    return TEXT("the connections of %s are reset", any_process(s)->name);
}

static const char *narrow_node_link(const struct step *s, bool is_on)
{
    const unsigned mbits = ONE_OF(s->variant, 1, 2, 5);
    world_node(s->subject)->link.bytes_per_s = is_on ? mbits * 125000 : 0;
    return TEXT("the link of %s has %u Mbit/s", world_node(s->subject)->name, mbits);
}

static const char *delay_node_link(const struct step *s, bool is_on)
{
    const unsigned round_trip_ms = ONE_OF(s->variant, 300, 1300, 2000);
    world_node(s->subject)->link.delay_us = is_on ? round_trip_ms * MS / 2 : 0;
    return TEXT("a round trip to %s takes %u ms", world_node(s->subject)->name, round_trip_ms);
}

static const char *delay_master_links(const struct step *s, bool is_on)
{
    const unsigned round_trip_ms = ONE_OF(s->variant, 20, 100, 300);
    for (size_t i = 0; i < world.shape->masters; i++)
        world_master(i)->link.delay_us = is_on ? round_trip_ms * MS / 4 : 0;
    return TEXT("a round trip between masters takes %u ms", round_trip_ms);
}

/* --- requests --- */

static const char *lose_messages(const struct step *s, bool is_on)
{
    const unsigned percent = ONE_OF(s->variant, 2, 5, 12);
    front_faults.loss_permille = is_on ? percent * 10 : 0;
    return TEXT("%u %% of requests, responses and watch events are lost", percent);
}

static const char *lag(const struct step *s, bool is_on, const char *watches)
{
    const unsigned lag_ms = ONE_OF(s->variant, 300, 3000, 15000);
    front_faults.lag_us = is_on ? lag_ms * MS : 0;
    return TEXT("the watches of %s lag by %u ms", watches, lag_ms);
}

static const char *lag_resource(const struct step *s, bool is_on)
{
    static const char *const resources[] = {
        "pods",
        "nodes",
        "replicasets",
        "deployments",
        "statefulsets",
        "jobs",
        "configmaps",
        "persistentvolumeclaims",
        "persistentvolumes",
        "services",
    };
    front_faults.lagging = resources[s->subject % ARRAY_LEN(resources)];
    return lag(s, is_on, front_faults.lagging);
}

static const char *lag_some(const struct step *s, bool is_on)
{
    front_faults.lagging_hashes = is_on ? s->subject : 0;
    return lag(s, is_on, "some resources and clients");
}

static const char *slow_webhooks(const struct step *s, bool is_on)
{
    const unsigned delay_ms = ONE_OF(s->variant, 1000, 3000, 6000);
    for (size_t i = 0; i < WEBHOOK_COUNT; i++)
        webhook_faults[i].delay_us = is_on ? delay_ms * MS : 0;
    return TEXT("each webhook takes %u ms", delay_ms);
}

static const char *hang_webhook(UNUSED const struct step *s, bool is_on)
{
    count(&webhook_faults[WEBHOOK_IGNORE].hangs, is_on);
    return "the webhook with Ignore does not respond";
}

static const char *stop_webhooks(UNUSED const struct step *s, bool is_on)
{
    for (size_t i = 0; i < WEBHOOK_COUNT; i++)
        count(&webhook_faults[i].refusals, is_on);
    return "the webhooks are down";
}

const struct fault faults[] = {
    {crash_any, FAULT_OUTAGE, UPSETS_ALL, 2, NULL},
    {crash_leader, FAULT_OUTAGE, UPSETS_LEADERS, 2, NULL},
    {stop_leader, FAULT_INSTANT, UPSETS_LEADERS, 1, NULL},
    {restart_agent, FAULT_INSTANT, 0, 5, NULL},
    {kill_container, FAULT_INSTANT, 0, 1, NULL},
    {freeze, FAULT_OUTAGE, UPSETS_ALL, 1, NULL},
    {cut_power, FAULT_OUTAGE, UPSETS_ALL, 2, NULL},
    {cut_all_power, FAULT_OUTAGE, UPSETS_ALL, 1, NULL},
    {jump_clock, FAULT_OUTAGE, 0, 1, NULL},
    {fill_disk, FAULT_OUTAGE, UPSETS_ALL, 1, NULL},
    {isolate, FAULT_OUTAGE, UPSETS_ALL, 1, NULL},
    {split_masters, FAULT_OUTAGE, UPSETS_ALL, 1, NULL},
    {reset_connections, FAULT_INSTANT, UPSETS_LEADERS, 1, NULL},
    {lose_messages, FAULT_OUTAGE, UPSETS_ALL, 2, NULL},
    {stop_webhooks, FAULT_LONG, 0, 4, &operation_set_webhooks},

    {slow_process, FAULT_SLOW, UPSETS_LEADERS, 1, NULL},
    {slow_disks, FAULT_SLOW, UPSETS_LEADERS, 2, NULL},
    {narrow_node_link, FAULT_SLOW, 0, 3, NULL},
    {delay_node_link, FAULT_SLOW, 0, 2, NULL},
    {delay_master_links, FAULT_SLOW, 0, 1, NULL},
    {lag_resource, FAULT_SLOW, 0, 2, NULL},
    {lag_some, FAULT_SLOW, 0, 5, NULL},
    {slow_webhooks, FAULT_SLOW, 0, 2, &operation_set_webhooks},
    {hang_webhook, FAULT_SLOW, 0, 2, &operation_set_webhooks},
};
const size_t fault_count = ARRAY_LEN(faults);

/* --- one sick master --- */

static struct process *server_of(const struct step *s)
{
    return world_master(s->subject)->processes[ONE_OF(s->variant, PROGRAM_STORE, PROGRAM_APISERVER)];
}

/* These two serve the virtual address. */
static struct process *frontend_of(const struct step *s)
{
    return world_master(s->subject)->processes[ONE_OF(s->variant, PROGRAM_BALANCER, PROGRAM_KEEPER)];
}

static const char *freeze_process(const struct step *s, bool is_on, struct process *target)
{
    if (is_on)
        pause_for(target, s->duration_us);
    return TEXT("%s is frozen", target->name);
}

static const char *crash_server(const struct step *s, bool is_on) { return crash(s, is_on, server_of(s)); }
static const char *freeze_server(const struct step *s, bool is_on) { return freeze_process(s, is_on, server_of(s)); }
static const char *crash_frontend(const struct step *s, bool is_on) { return crash(s, is_on, frontend_of(s)); }
static const char *freeze_frontend(const struct step *s, bool is_on)
{
    return freeze_process(s, is_on, frontend_of(s));
}

static const char *hang_disk(const struct step *s, bool is_on)
{
    struct fake_disk *d = disk_of(world_master(s->subject));
    d->latency_min_us = is_on ? s->duration_us : 100;
    d->latency_max_us = d->latency_min_us + 1400;
    return TEXT("the disk of %s hangs", world_master(s->subject)->name);
}

static const char *split_from_all(const struct step *s, bool is_on)
{
    return split_masters(&(struct step){.subject = s->subject, .variant = (unsigned)world.shape->masters - 2}, is_on);
}

const struct fault master_faults[] = {
    {crash_server, FAULT_OUTAGE, UPSETS_ALL, 1, NULL},    {freeze_server, FAULT_OUTAGE, UPSETS_ALL, 1, NULL},
    {hang_disk, FAULT_OUTAGE, UPSETS_ALL, 1, NULL},       {fill_disk, FAULT_OUTAGE, UPSETS_ALL, 1, NULL},
    {cut_power, FAULT_OUTAGE, UPSETS_ALL, 1, NULL},       {isolate, FAULT_OUTAGE, UPSETS_ALL, 1, NULL},
    {split_from_all, FAULT_OUTAGE, UPSETS_ALL, 1, NULL},  {crash_frontend, FAULT_OUTAGE, UPSETS_ALL, 1, NULL},
    {freeze_frontend, FAULT_OUTAGE, UPSETS_ALL, 1, NULL},
};
const size_t master_fault_count = ARRAY_LEN(master_faults);

/* --- faults in force --- */

static void end(void *injection)
{
    struct injection *i = injection;
    const struct step *s = &world.run->script->steps[i - injections];
    i->is_on = false;
    i->ended_us = world_now();
    timeline_add("fault ends", "%s", s->fault->set(s, false));
}

void faults_inject(const struct step *s)
{
    struct injection *i = injection_of(s);
    i->is_on = s->fault->course != FAULT_INSTANT;
    i->ended_us = world_now();
    timeline_add(TEXT("step %td: fault", i - injections), "%s", s->fault->set(s, true));

    if (s->duration_us != 0)
        world_later(s->duration_us, end, i);
}

bool faults_have_subject(size_t subject)
{
    for (size_t i = 0; i < world.run->script->step_count; i++)
        if (injections[i].is_on && world.run->script->steps[i].subject == subject)
            return true;
    return false;
}

uint64_t faults_last(enum upset upset)
{
    const struct script *script = world.run->script;
    uint64_t last_us = 0;
    for (size_t i = 0; i < script->step_count; i++) {
        const struct fault *f = script->steps[i].fault;
        if (f != NULL && ((f->upsets | UPSETS_CACHES) & upset) != 0)
            last_us = MAX(last_us, injections[i].is_on ? world_now() : injections[i].ended_us);
    }
    return last_us;
}

bool faults_excuse(enum upset upset, uint64_t aftermath_us)
{
    const uint64_t last_us = faults_last(upset);
    return last_us != 0 && world_now() <= last_us + aftermath_us;
}

uint64_t faults_cache_horizon(void)
{
    const uint64_t age_us =
        faults_excuse(UPSETS_CACHES, UPSET_CACHE_AGE_US) ? UPSET_CACHE_AGE_US : HEALTHY_CACHE_AGE_US;
    return world_now() - MIN(world_now(), age_us);
}
