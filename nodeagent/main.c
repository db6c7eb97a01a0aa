/* nodeagent: flags, the real env, run. `nodeagent shim …` is the parent of one container, see host_linux_shim.c. */
#include "common/base.h"
#include "nodeagent/nodeagent.h"

#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/process/flags.h"
#include "common/process/health.h"
#include "common/process/oom_score.h"
#include "common/uv/http_server.h"
#include "common/mem.h"
#include "common/crypto/tls.h"
#include "common/process/tls_watch.h"
#include "common/uv/uv_workers.h"
#include "common/uv/uv_notify.h"
#include "common/uv/uv_power.h"
#include "common/uv/uv_seed.h"
#include "common/process/version.h"
#include "nodeagent/hollow/hollow.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/host_expose.h"
#include "nodeagent/host/netns_mounts.h"
#include "nodeagent/command/image_command.h"
#include "nodeagent/options.h"
#include "nodeagent/server/server.h"
#include "nodeagent/server/server_auth.h"
#include "nodeagent/server/streams.h"

#define TRIM_MS 10000

struct process {
    struct uv_env *uv;
    struct nodeagent *agent;
    struct http_server *server;
    struct health *health; /* may be NULL */
    struct tls_watch credentials;
    struct timer trim;
    bool closing;
};

/* libc keeps freed memory below the top of its heap. The deletion of 900 finished pods would leave 35 MiB there. */
static void on_trim(struct timer *timer)
{
    const struct process *p = container_of(timer, struct process, trim);
    (void)malloc_trim(0);
    loop_timer_start(&uv_env_env(p->uv)->loop, timer, TRIM_MS);
}

static void on_closed(void *arg) { uv_env_stop(((struct process *)arg)->uv); }
static void on_health_closed(void *arg) { nodeagent_close(((struct process *)arg)->agent, on_closed, arg); }
static void on_server_closed(void *arg) { health_close(((struct process *)arg)->health, on_health_closed, arg); }

static void on_signal(void *arg)
{
    struct process *p = arg;
    if (!p->closing) {
        streams_interrupt(p->agent);
        http_server_close(p->server, on_server_closed, p);
    }
    p->closing = true;
    tls_watch_stop(&p->credentials);
    loop_timer_stop(&uv_env_env(p->uv)->loop, &p->trim);
}

static void on_power(void *arg)
{
    struct process *p = arg;
    if (!p->closing)
        nodeagent_stop_pods(p->agent, on_signal, p);
}

/* Its reader may be a pager. */
static bool is_log(const struct http_exchange *x) { return slice_has_prefix(x->request.path, SLICE("/containerLogs/")); }

static bool is_ready(void *arg)
{
    const struct process *p = arg;
    return !p->closing && nodeagent_ready(p->agent);
}

/* The other metrics require authorization, which the plain listener cannot do. */
static void loop_metrics(void *arg, struct buf *out) { health_loop_metrics("nodeagent", &uv_env_env(((struct process *)arg)->uv)->loop, out); }

/* For the built-in runtime. A node that shares its machine leaves the machine's CNI configurations alone. */
static int mounts_enter(struct options *o, struct err *reterr)
{
    const bool has_machine = host_namespace_is_machines("net");
    const int names = has_machine ? host_netns_directory_clone(reterr) : -1;
    int rv = has_machine && names < 0 ? names : host_mounts_enter(o->root, reterr);
    if (rv == 0)
        rv = host_netns_directory_attach(names, reterr);
    o->cni_builtin_dir = has_machine ? HOST_CNI_CONFIGS : arena_printf(&o->arena, "%s/cni/net.d", o->root);
    return rv < 0 || has_machine || o->cni_conf_dir != NULL ? rv : host_cni_directory_cover(o->cni_builtin_dir, reterr);
}

static int open_all(struct process *p, struct options *o, struct err *reterr)
{
    struct tls *client = NULL, *server = NULL;
    char self[4096];
    struct tls_options files = {.certificate_file = o->cert, .key_file = o->key, .ca_file = o->ca};
    struct tls_options server_files = {
        .certificate_file = o->server_cert, .key_file = o->server_key, .ca_file = o->ca, .verify = TLS_VERIFY_IF_GIVEN};
    struct err unprotected = {0};
    (void)oom_score_set(0, OOM_SCORE_NODE, &unprotected); /* first, so that the holder of the mounts inherits it */
    int machine_mounts = host_machine_mounts(reterr);
    int rv = MIN(machine_mounts, 0);
    if (rv == 0)
        rv = host_self_program(self, sizeof self, reterr);
    if (rv == 0)
        rv = tls_new(&files, &client, reterr);
    if (rv == 0)
        rv = tls_new(&server_files, &server, reterr);
    if (rv == 0)
        rv = tls_restrict(server, &o->tls_policy, reterr);
    if (rv == 0) /* last: an agent with wrong files leaves no mounts on the machine */
        rv = o->runtime_endpoint != NULL ? host_mounts_share(o->root, reterr) : mounts_enter(o, reterr);
    if (rv < 0)
        goto out;
    host_expose_sweep(o->root); /* before the loop runs, because it may unmount */
    p->uv = uv_env_new("nodeagent", o->level);
    version_log(uv_env_env(p->uv)->log);
    uv_env_add_http(p->uv);
    uv_env_add_proc(p->uv);
    uv_env_add_idle_workers(p->uv);
    if (unprotected.code != 0)
        log_info(uv_env_env(p->uv)->log, "running without protection from the OOM killer", "why=\"%s\"", unprotected.message);
    kube_flags_warn(&o->given, uv_env_env(p->uv)->log);
    if (o->ignored != NULL)
        log_warn(uv_env_env(p->uv)->log, "settings of the KubeletConfiguration have no effect", "settings=\"%s\"", o->ignored);
    struct nodeagent_options agent = agent_options_component(o, client, self);
    agent.machine_mounts = machine_mounts;
    agent.server_tls = server;
    rv = nodeagent_new(uv_env_env(p->uv), &agent, &p->agent, reterr);
    if (rv < 0)
        goto out;
    struct http_server_options http = {.address = o->listen, .tls = server, .on_request = nodeagent_handle, .core = p->agent,
                                       .identify = server_auth_identify, .on_head_only = nodeagent_handle,
                                       .is_patient = is_log};
    rv = http_server_new(p->uv, &http, &p->server, reterr);
    const struct health_options health = {.address = o->listen_http, .ready = is_ready, .metrics = loop_metrics, .arg = p};
    if (rv == 0 && o->listen_http != NULL && o->listen_http[0] != '\0') /* only now: a process with threads cannot join a mount namespace */
        rv = health_new(p->uv, &health, &p->health, reterr);
    if (rv < 0)
        goto out;
    tls_watch_start(&p->credentials, uv_env_env(p->uv));
    tls_watch_add(&p->credentials, client); /* agent and server hold on to them */
    tls_watch_add(&p->credentials, server);
out:
    tls_unref(client);
    tls_unref(server);
    return rv;
}

int main(int argc, char **argv)
{
    uv_seed_tables();
    if (version_is_asked("nodeagent", argc, argv))
        return 0;
    struct process p = {0};
    struct options o;
    struct err err;
    int rv = host_helper_main(argc, argv);
    if (rv >= 0)
        return rv;
    if (argc > 1 && strcmp(argv[1], "image") == 0)
        return image_command_main(argc - 1, argv + 1);
    if (hollow_wanted(argc, argv))
        return hollow_main(argc, argv);
    rv = agent_options_parse(argc, argv, getenv, &o, &err);
    if (rv > 0) {
        agent_options_release(&o);
        return 0;
    }
    if (rv == 0)
        rv = open_all(&p, &o, &err);
    if (rv < 0) {
        (void)fprintf(stderr, "nodeagent: %s\n", err.message);
        agent_options_release(&o);
        exit(rv == ERR_BAD_REQUEST ? 2 : 1); /* the end of the process releases what is open */
    }
    uv_notify_start(p.uv, is_ready, &p);
    uv_power_watch(p.uv, on_power, &p);
    timer_init(&p.trim, on_trim);
    loop_timer_start(&uv_env_env(p.uv)->loop, &p.trim, TRIM_MS);
    uv_env_run(p.uv, on_signal, &p);
    uv_env_free(p.uv);
    agent_options_release(&o);
    return 0;
}
