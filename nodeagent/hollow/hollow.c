/* The simulated nodes; see hollow.h. They start one after the other within one Lease interval, so that their
 * renewals are spread evenly. */
#include "common/base.h"

#include "nodeagent/hollow/hollow.h"

#include "common/closing.h"
#include "common/kube/client/process.h"
#include "common/kube/host_names.h"
#include "common/kube/version.h"
#include "common/mem.h"
#include "common/text_file.h"
#include "nodeagent/hollow/parts.h"
#include "nodeagent/node/report.h"
#include "common/kube/node_marks.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>

#define NODE_NETWORK 0xc6120000u /* 198.18.0.0/15 */
#define POD_NETWORK 0x64400000u  /* 100.64.0.0/10 */
/* Limits connections. With one for each of thousands of nodes, the TLS handshakes alone would exceed the request
 * timeouts. */
#define CALLS_MAX 32
#define BEGIN_TICK_MS 20
#define BEGIN_MS_EACH 4 /* so that registrations do not starve other API clients */
#define FEW_NODES 250   /* whose renewals need no spreading */
#define CPUS 32
#define MEMORY_BYTES ((uint64_t)256 << 30)
#define DISK_BYTES ((uint64_t)1 << 40)

struct hollow {
    struct env *env;
    struct kube_client *client;
    struct hollow_nodes nodes;
    struct hollow_pods *pods;
    size_t begun, open;
    uint64_t began_ms;
    struct timer begin;
    struct closing close;
};

bool hollow_wanted(int argc, char **argv)
{
    for (int i = 1; i < argc; i++)
        if (strcmp(argv[i], "--hollow") == 0 || strncmp(argv[i], "--hollow=", strlen("--hollow=")) == 0)
            return true;
    return false;
}

struct hollow_node *hollow_find(const struct hollow_nodes *n, struct slice name) { return map_get(&n->by_name, name); }

static void address_text(uint32_t address, char ret[16])
{
    const struct in_addr a = {htonl(address)};
    (void)inet_ntop(AF_INET, &a, ret, 16); /* fits */
}

void hollow_node_init(struct hollow_node *n, const char *prefix, uint32_t index)
{
    char first[16];
    ASSERT(strlen(prefix) <= HOLLOW_PREFIX_MAX && index < HOLLOW_NODES_MAX);
    *n = (struct hollow_node){.first = POD_NETWORK + index * HOLLOW_ADDRESSES};
    (void)snprintf(n->name, sizeof n->name, "%s-%u", prefix, index);
    (void)snprintf(n->user, sizeof n->user, "system:node:%s", n->name);
    address_text(NODE_NETWORK + index + 1, n->address);
    address_text(n->first, first);
    (void)snprintf(n->pod_cidr, sizeof n->pod_cidr, "%s/24", first);
}

/* `adopted` has a name on each line. */
static int name_nodes(struct hollow_nodes *n, const char *prefix, size_t numbered, struct slice adopted,
                      struct err *reterr)
{
    size_t most = numbered + 1;
    for (size_t i = 0; i < adopted.size; i++)
        most += adopted.data[i] == '\n';
    n->list = mem_alloc(MIN(most, (size_t)HOLLOW_NODES_MAX) * sizeof *n->list);
    while (n->count < numbered || adopted.size > 0) {
        const struct slice name = n->count < numbered ? SLICE("") : slice_cut(&adopted, '\n');
        if (n->count >= numbered && (name.size == 0 || hollow_find(n, name) != NULL))
            continue;
        if (n->first + n->count == HOLLOW_NODES_MAX || name.size >= HOLLOW_NAME_MAX)
            return err_set(reterr, ERR_BAD_REQUEST, "--adopt: a name is too long, or there are more than %d nodes",
                           HOLLOW_NODES_MAX);
        struct hollow_node *node = &n->list[n->count];
        hollow_node_init(node, prefix, (uint32_t)(n->first + n->count++));
        if (name.size > 0) {
            (void)snprintf(node->name, sizeof node->name, "%.*s", SLICE_ARGS(name));
            (void)snprintf(node->user, sizeof node->user, "system:node:%.*s", SLICE_ARGS(name));
        }
        (void)map_put(&n->by_name, slice_str(node->name), node);
    }
    return 0;
}

struct json *hollow_no_images(void *arg, struct json_doc *d, size_t max)
{
    (void)arg;
    (void)max;
    return json_new_array(d);
}

struct report_facts hollow_facts(const struct hollow_node *n)
{
    return (struct report_facts){.name = n->name,
                                 .node_ip = n->address,
                                 .pod_cidr = n->pod_cidr,
                                 .runtime_version = NODE_SIMULATED_RUNTIME,
                                 .agent_version = KUBE_PLAIN_VERSION,
                                 .port = 10250,
                                 .host = {.os_image = "Linux",
                                          .kernel = "hollow",
                                          .architecture = "amd64",
                                          .cpu_count = CPUS,
                                          .memory_bytes = MEMORY_BYTES,
                                          .disk_bytes = DISK_BYTES}};
}

static void begin_node(struct hollow *h, struct hollow_node *n)
{
    struct report_options o = {
        .env = h->env, .client = h->client, .as_node = n->user, .images = hollow_no_images, .facts = hollow_facts(n)};
    o.facts.volumes_folder = HOST_SIMULATED_VOLUMES;
    o.facts.labels = "keelson.io/simulated=true";
    n->report = report_new(&o);
    h->open++;
}

static void begin_some(struct timer *t)
{
    struct hollow *h = container_of(t, struct hollow, begin);
    const uint64_t span_ms =
        MAX(h->nodes.count > FEW_NODES ? NODE_LEASE_RENEW_MS : (uint64_t)1, (uint64_t)h->nodes.count * BEGIN_MS_EACH);
    const uint64_t past_ms = clock_monotonic_ms(&h->env->clock) - h->began_ms;
    const size_t due = (size_t)MIN((uint64_t)h->nodes.count, past_ms * h->nodes.count / span_ms + 1);
    while (h->begun < due)
        begin_node(h, &h->nodes.list[h->begun++]);
    if (h->begun < h->nodes.count)
        loop_timer_start(&h->env->loop, &h->begin, BEGIN_TICK_MS);
    else
        log_info(h->env->log, "all hollow nodes have started", "nodes=%zu", h->nodes.count);
}

/* --- process --- */

struct flags_of_hollow {
    int64_t count, first;
    const char *prefix, *adopt;
    struct hollow hollow;
};

static int start(void *component, struct kube_process *p, struct err *reterr)
{
    struct flags_of_hollow *f = component;
    struct hollow *h = &f->hollow;
    if (f->count < (f->adopt == NULL) || f->count > HOLLOW_NODES_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "--hollow %lld must be from 1 to %d", (long long)f->count,
                       HOLLOW_NODES_MAX);
    if (strlen(f->prefix) == 0 || strlen(f->prefix) > HOLLOW_PREFIX_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "--name '%s' must have 1 to %d characters", f->prefix,
                       HOLLOW_PREFIX_MAX);
    if (f->first < 0 || f->first > HOLLOW_NODES_MAX - f->count)
        return err_set(reterr, ERR_BAD_REQUEST, "--first-number %lld must be from 0 to %lld", (long long)f->first,
                       (long long)(HOLLOW_NODES_MAX - f->count));
    h->nodes.first = (size_t)f->first;
    h->env = p->env;
    h->client = p->client;
    struct buf adopted = {0};
    int rv = f->adopt == NULL ? 0 : text_file_read(f->adopt, &adopted, reterr);
    if (rv == 0)
        rv = name_nodes(&h->nodes, f->prefix, (size_t)f->count, buf_slice(&adopted), reterr);
    buf_release(&adopted);
    if (rv != 0)
        return rv;
    h->pods = hollow_pods_new(h->env, h->client, &h->nodes);
    h->began_ms = clock_monotonic_ms(&h->env->clock);
    timer_init(&h->begin, begin_some);
    loop_timer_start(&h->env->loop, &h->begin, 0);
    return 0;
}

static bool ready(void *component)
{
    const struct hollow *h = &((struct flags_of_hollow *)component)->hollow;
    return h->begun == h->nodes.count && hollow_pods_synced(h->pods);
}

static void metrics(void *component, struct buf *out)
{
    const struct hollow *h = &((struct flags_of_hollow *)component)->hollow;
    buf_printf(out, "# TYPE hollow_nodes gauge\nhollow_nodes %zu\n", h->begun);
    hollow_pods_metrics(h->pods, out);
}

static void one_closed(void *arg)
{
    struct hollow *h = arg;
    if (--h->open > 0)
        return;
    map_release(&h->nodes.by_name);
    mem_free(h->nodes.list);
    closing_end(h->close);
}

static void close_hollow(void *component, void (*closed)(void *arg), void *arg)
{
    struct hollow *h = &((struct flags_of_hollow *)component)->hollow;
    closing_begin(&h->close, closed, arg);
    loop_timer_stop(&h->env->loop, &h->begin);
    h->open++; /* the pods */
    for (size_t i = 0; i < h->begun; i++)
        report_close(h->nodes.list[i].report, one_closed, h);
    hollow_pods_close(h->pods, one_closed, h);
}

int hollow_main(int argc, char **argv)
{
    struct flags_of_hollow f = {.prefix = "hollow"};
    const struct flag flags[] = {
        {.name = "hollow", .type = FLAG_INT, .target = &f.count, .help = "number of simulated nodes"},
        {.name = "name",
         .type = FLAG_TEXT,
         .target = &f.prefix,
         .help = "prefix of the node names, which are NAME-0, NAME-1 and so on"},
        {.name = "first-number",
         .type = FLAG_INT,
         .target = &f.first,
         .help = "number of the first node, which also determines its addresses"},
        {.name = "adopt",
         .type = FLAG_TEXT,
         .target = &f.adopt,
         .help = "file with the names of further nodes to simulate, one on each line"},
        {0},
    };
    const struct kube_process_spec spec = {
        .component = "nodeagent",
        .usage =
            "nodeagent --hollow: simulates nodes that report their pods as running without starting containers\nusage: "
            "nodeagent --hollow N --apiservers URL,URL --ca FILE --cert FILE --key FILE (an administrator's)",
        .listen_http = "127.0.0.1:10249",
        .calls_max = CALLS_MAX,
        .flags = flags,
        .start = start,
        .ready = ready,
        .metrics = metrics,
        .close = close_hollow,
    };
    return kube_process_main(&spec, &f, argc, argv);
}
