/* The hosts and processes of one simulated Kubernetes cluster; README.md has the design.
 *
 * Each history runs in a process of its own (run.c), so there is one world, and it is never freed. */
#ifndef TESTS_SIM_CLUSTER_WORLD_H
#define TESTS_SIM_CLUSTER_WORLD_H

#include "common/base.h"
#include "common/mem.h"
#include "tests/sim/cluster/run.h"
#include "tests/sim/sim.h"

#define SECOND (1000 * MS)
#define MINUTE (60 * SECOND)
#define HOSTS_MAX (MASTERS_MAX + NODES_MAX + 1)
#define CLUSTER_ID "000000000000000000000000000000c1"

enum program {
    PROGRAM_STORE,
    PROGRAM_APISERVER,
    PROGRAM_CONTROLLERS,
    PROGRAM_SCHEDULER,
    PROGRAM_ARCHIVER,
    PROGRAM_KEEPER, /* only its task for the virtual address */
    PROGRAM_BALANCER,
    PROGRAM_AGENT,
    PROGRAM_USER,
    PROGRAM_COUNT
};

struct process {
    struct sim_node *node; /* its event loop, env and disk */
    struct host *host;
    enum program program;
    const char *name;
    const char *user, *group; /* as in its certificate */
    unsigned holds;           /* faults that keep it down */

    struct incarnation { /* zeroed at each start */
        void *component;
        struct http2_calls *calls;
        uint64_t started_us;
        bool has_led, is_stopping;
    } run;
};

/* A host's link has the same delay and rate in both directions. */
struct link {
    uint64_t delay_us, bytes_per_s; /* a rate of 0 is unlimited */
    uint64_t sending_until_us, receiving_until_us;
};

struct host {
    size_t index;
    const char *name, *ip;
    struct process *processes[PROGRAM_COUNT]; /* NULL: it does not have that program */
    struct link link;
    unsigned power_cuts, full_disks, cuts[HOSTS_MAX]; /* faults in force; `cuts` stop packets to that host */
    unsigned boots;
    int64_t clock_offset_ms;
};

struct world {
    struct sim sim;
    const struct run *run;
    const struct shape *shape;
    struct outcome *outcome;
    struct arena arena;
    struct tls *tls; /* only a token: network.c simulates the handshake */

    struct host hosts[HOSTS_MAX]; /* masters, nodes, and the users' host */
    struct process processes[SIM_PROCESSES_MAX];
    size_t host_count, process_count;
    bool has_booted;
};

extern struct world world;

#define TEXT(...) arena_printf(&world.arena, __VA_ARGS__)
#define LASTING(type) ((type *)arena_alloc(&world.arena, sizeof(type)))
#define FOR_EACH_PROCESS(p) for (struct process *p = world.processes; p < world.processes + world.process_count; p++)

static inline uint64_t world_now(void) { return world.sim.now_us; }
static inline uint64_t world_below(uint64_t limit) { return sim_below(&world.sim, limit); }
static inline struct host *world_master(size_t n) { return &world.hosts[n % world.shape->masters]; }
static inline struct host *world_node(size_t n) { return &world.hosts[world.shape->masters + n % world.shape->nodes]; }

void world_begin(const struct run *run, struct outcome *outcome); /* starts all processes */
bool world_pass(uint64_t duration_us);                            /* false: an invariant is violated */
void world_later(uint64_t delay_us, void (*call)(void *arg), void *arg);
/* A crashed process frees nothing. Its memory stays reachable, so that the leak check sees only real leaks. */
void world_retain(const void *memory);

int64_t world_wall_ms(const struct host *h);
void world_power_off(struct host *h);
void world_power_on(struct host *h);

struct process *process_of(const struct env *env);
void process_hold(struct process *p);    /* kills it, if it runs */
void process_release(struct process *p); /* starts it, unless another fault holds it */
void process_exit(struct process *p);    /* from its own code; its supervisor starts it again */
/* Calls on its event loop, unless it is down or dies first. */
void process_later(struct process *p, uint64_t delay_us, void (*call)(void *arg), void *arg);

#endif
