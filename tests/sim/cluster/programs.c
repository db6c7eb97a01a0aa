/* Starts each component with the settings that `keelson` and its main.c give it, apart from the limits of the shape. */
#include "common/base.h"

#include "tests/sim/cluster/programs.h"

#include "apiserver/apiserver.h"
#include "common/kube/client/multiplex.h"
#include "common/kube/host_names.h"
#include "controllers/controllers.h"
#include "nodeagent/nodeagent.h"
#include "raftstore/client.h"
#include "raftstore/raftstore.h"
#include "scheduler/scheduler.h"
#include "tests/sim/cluster/archiver.h"
#include "tests/sim/cluster/http.h"
#include "tests/sim/cluster/timeline.h"
#include "tests/sim/cluster/users.h"
#include "tests/sim/cluster/virtual_address.h"
#include "tools/keelson/balancer/balancer.h"

#define STORE_PORT "2379"
#define PEER_PORT "2380"
#define SEGMENT_BYTES (1024 * 1024)

static struct err failure;

static void require(const struct process *p, int status)
{
    if (status != 0)
        PANIC("%s does not start: %s", p->name, failure.message);
}

/* --- addresses --- */

static const char *list_masters(const char *port, bool has_ids)
{
    const char *list = "";
    for (size_t i = 0; i < world.shape->masters; i++)
        list = TEXT("%s,%s%s:%s", list, has_ids ? TEXT("%016zx=", i + 1) : "", world_master(i)->ip, port);
    return list + 1;
}

static size_t api_endpoints(const struct process *p, const char *ret[MASTERS_MAX])
{
    if (world.shape->has_balancers && p->program != PROGRAM_USER) {
        ret[0] = TEXT("https://%s:" BALANCER_PORT, p->host->ip);
        return 1;
    }

    for (size_t i = 0; i < world.shape->masters; i++)
        ret[i] = TEXT("https://%s:" API_PORT, world_master(i)->ip);
    return world.shape->masters;
}

struct kube_client *program_api_client(struct process *p, size_t calls_max)
{
    const char *endpoints[MASTERS_MAX];
    const struct kube_client_options o = {
        .endpoints = endpoints,
        .endpoint_count = api_endpoints(p, endpoints),
        .tls = world.tls,
        .user_agent = TEXT("keelson-%s", strchr(p->name, '/') + 1),
        .calls_max = calls_max,
    };

    struct kube_client *client = kube_client_new(&p->node->env, &o);
    kube_client_multiplex(client);
    world_retain(client);
    return client;
}

struct store_client *program_store_client(struct process *p)
{
    const char *endpoint = TEXT("%s:" STORE_PORT, p->host->ip);
    const char *all[MASTERS_MAX];
    struct store_client_options o = {.endpoints = &endpoint, .endpoint_count = 1};

    if (!world.shape->has_balancers) {
        for (size_t i = 0; i < world.shape->masters; i++)
            all[i] = TEXT("%s:" STORE_PORT, world_master(i)->ip);
        o = (struct store_client_options){.endpoints = all, .endpoint_count = world.shape->masters};
    }
    return store_client_new(&p->node->env, &o);
}

/* --- the programs --- */

static void on_store_failed(void *process, const struct err *why)
{
    struct process *p = process;
    if (why->code != ERR_NO_SPACE)
        timeline_violation("no process fails", "", "%s: %s", p->name, why->message);

    timeline_add(p->name, "exits: %s", why->message);
    process_exit(p);
}

static int report_space(void *disk, struct disk_space *ret, UNUSED struct err *reterr)
{
    const struct host *h = process_of(&((struct fake_disk *)disk)->node->env)->host;
    *ret = (struct disk_space){.total_bytes = 1ull << 36, .free_bytes = h->full_disks > 0 ? 4096 : 1ull << 35};
    return 0;
}

static void start_store(struct process *p)
{
    struct disk_ops *disk = arena_dup(&world.arena, p->node->env.disk.ops, sizeof *disk);
    disk->space = report_space;
    p->node->env.disk.ops = disk;

    struct raftstore_options o = {
        .name = p->host->name,
        .peer_address = TEXT("%s:" PEER_PORT, p->host->ip),
        .client_address = TEXT("%s:" STORE_PORT, p->host->ip),
        .segment_bytes = SEGMENT_BYTES,
        .snapshot_log_bytes = world.shape->snapshot_log_bytes,
        .failed = on_store_failed,
        .arg = p,
    };
    require(p, raftstore_parse_ids(&o, TEXT("%016zx", p->host->index + 1), CLUSTER_ID, &failure));
    require(p,
            raftstore_parse_members(&o, list_masters(PEER_PORT, true), list_masters(STORE_PORT, true), NULL, &failure));

    struct raftstore *store = NULL;
    require(p, raftstore_new(&p->node->env, &o, &store, &failure));
    p->run.component = store;
}

static void start_apiserver(struct process *p)
{
    const struct apiserver_options o = {
        .store = program_store_client(p),
        .advertise = TEXT("%s:" API_PORT, p->host->ip),
        .archive_directory = TEXT("%s/%s", world.run->directory, p->host->name),
        .archive_key_file = TEXT("%064d", 0), /* the archiver's key itself */
        .compaction_ms = world.shape->compaction_ms,
        .reads_max = 2 * world.shape->requests_max,
        .mutations_max = world.shape->requests_max,
    };

    struct apiserver *api = NULL;
    require(p, apiserver_new(&p->node->env, &o, &api, &failure));
    p->run.component = api;
    http_front_listen(p);
}

static const char *identity_of(const struct process *p) { return TEXT("%s_%u", p->host->name, p->node->generation); }

static void start_controllers(struct process *p)
{
    struct address_pool pool = {0};
    require(p, address_pool_parse(SLICE("198.51.100.1-198.51.100.3"), &pool, &failure));

    const struct controllers_options o = {
        .client = program_api_client(p, 0),
        .identity = identity_of(p),
        .root_ca = SLICE("PEM"),
        .pool = &pool,
        .finished_pods = world.shape->finished_pods,
    };
    p->run.component = controllers_new(&p->node->env, &o);
}

static void start_scheduler(struct process *p)
{
    const size_t calls_max = world.shape->scheduler_calls != 0 ? world.shape->scheduler_calls : SCHEDULER_CALLS_MAX;
    const struct scheduler_options o = {.client = program_api_client(p, calls_max), .identity = identity_of(p)};
    p->run.component = scheduler_new(&p->node->env, &o);
}

static void start_balancer(struct process *p)
{
    const char *further = p->host->processes[PROGRAM_KEEPER] != NULL ? "," VIRTUAL_IP ":" API_PORT : "";
    const struct balancer_options o = {
        .listen = TEXT("%s:" BALANCER_PORT "%s", p->host->ip, further),
        .targets = list_masters(API_PORT, false),
        .one_master = p->host->processes[PROGRAM_AGENT] != NULL,
    };
    if (world.shape->has_balancers)
        require(p, balancer_start(&p->node->env, world.tls, &o, &failure));
}

static void start_agent(struct process *p)
{
    const char *endpoints[MASTERS_MAX];
    const struct nodeagent_options o = {
        .name = p->host->name,
        .node_ip = p->host->ip,
        .endpoints = endpoints,
        .endpoint_count = api_endpoints(p, endpoints),
        .tls = world.tls,
        .root = TEXT("/%s", p->host->name),
        .volumes_folder = HOST_SIMULATED_VOLUMES,
        .pods_max = 110,
        .manifests_every_ms = 20000,
        .pod_cidr = TEXT("10.244.%zu.0/24", p->host->index),
        .cgroup_root = "keelson",
        .self = "nodeagent",
        .port = 10250,
    };

    struct nodeagent *agent = NULL;
    require(p, nodeagent_new(&p->node->env, &o, &agent, &failure));
    p->run.component = agent;
}

static const struct {
    const char *name, *user, *group;
    void (*start)(struct process *p);
} programs[PROGRAM_COUNT] = {
    [PROGRAM_STORE] = {"store", "", "", start_store},
    [PROGRAM_APISERVER] = {"apiserver", "", "", start_apiserver},
    [PROGRAM_CONTROLLERS] = {"controllers", "system:kube-controller-manager", "", start_controllers},
    [PROGRAM_SCHEDULER] = {"scheduler", "system:kube-scheduler", "", start_scheduler},
    [PROGRAM_ARCHIVER] = {"archiver", "", "", archiver_start},
    [PROGRAM_KEEPER] = {"keeper", "admin", "system:masters", virtual_address_start},
    [PROGRAM_BALANCER] = {"balancer", "keelson:balance", "", start_balancer},
    [PROGRAM_AGENT] = {"nodeagent", "system:node:", "system:nodes", start_agent},
    [PROGRAM_USER] = {"user", USER_NAME, "system:masters", users_start},
};

void program_identify(struct process *p)
{
    p->name = TEXT("%s/%s", p->host->name, programs[p->program].name);
    p->user = TEXT("%s%s", programs[p->program].user, p->program == PROGRAM_AGENT ? p->host->name : "");
    p->group = programs[p->program].group;
}

void program_start(struct process *p) { programs[p->program].start(p); }

/* --- leaders --- */

bool program_leads(const struct process *p)
{
    if (p->run.component == NULL || p->run.is_stopping)
        return false;
    if (p->program == PROGRAM_CONTROLLERS)
        return controllers_leads(p->run.component);
    return p->program == PROGRAM_SCHEDULER && scheduler_leads(p->run.component);
}

static void on_closed(void *process) { process_exit(process); }

static void on_signal(void *process)
{
    struct process *p = process;
    if (p->run.is_stopping)
        return;

    p->run.is_stopping = true;
    if (p->program == PROGRAM_CONTROLLERS)
        controllers_close(p->run.component, on_closed, p);
    else
        scheduler_close(p->run.component, on_closed, p);
}

void program_terminate(struct process *p)
{
    ASSERT(p->program == PROGRAM_CONTROLLERS || p->program == PROGRAM_SCHEDULER);
    process_later(p, 0, on_signal, p);
}
