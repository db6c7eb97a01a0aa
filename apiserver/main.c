#include "common/base.h"

#include "apiserver/apiserver.h"
#include "apiserver/auth/authn/token_file.h"
#include "apiserver/auth/servers.h"
#include "apiserver/proxy/pod_routes.h"
#include "apiserver/command_line.h"
#include "apiserver/encryption/vault.h"
#include "apiserver/process_count.h"
#include "apiserver/write/admission_config.h"
#include "common/uv/http_server.h"
#include "common/crypto/jwt.h"
#include "common/crypto/tls.h"
#include "common/process/health.h"
#include "common/process/tls_watch.h"
#include "common/http/http_gateway.h"
#include "common/uv/uv_env.h"
#include "common/uv/uv_net.h"
#include "common/uv/uv_loop_calls.h"
#include "common/uv/uv_notify.h"
#include "common/uv/uv_seed.h"
#include "common/uv/uv_siblings.h"
#include "common/zone.h"
#include "common/process/version.h"

#include <stdio.h>
#include <stdlib.h>

#define FINISH_LOOK_MS 20
#define FINISH_LOOKS_MAX 250 /* five seconds */
#define READY_LOOK_MS 50

/* Settings of jemalloc (see the Makefile). With a few arenas the loop seldom waits for a worker's lock. What watches and long lists leave behind goes
 * back to the system also when nothing else happens. */
const char *malloc_conf = "narenas:4,background_thread:true,max_background_threads:1,dirty_decay_ms:5000";
int mallctl(const char *name, void *old, size_t *old_size, void *new, size_t new_size) __attribute__((weak));

struct process {
    struct uv_env *uv;
    struct uv_siblings siblings;
    struct http_server *http; /* NULL: it does not listen yet */
    struct http_server_options http_options;
    struct timer listen;
    struct err failure; /* code 0: none */
    struct health *health; /* may be NULL */
    struct apiserver *api; /* NULL in a spare, and after its close */
    struct apiserver_options api_options;
    struct store_client *store;
    struct tls *store_tls, *server_tls, *kubelet_tls, *unverified_kubelet_tls;
    struct pod_routes pod_routes;
    struct tls_watch credentials;
    struct jwt_key *token_key;
    struct buf client_ca, proxy_ca;
    struct {
        const char *client_ca, *proxy_ca;
    } files;
    struct auth_settings auth;
    struct admission_config *admission;
    struct audit *audit;
    struct vault *vault;
    bool stopping;
    struct timer stop;
    unsigned shutdown_delay; /* ms */
    unsigned finish_looks;
};

static void vault_closed(void *arg) { uv_env_stop(((struct process *)arg)->uv); }
static void store_closed(void *arg) { vault_close(((struct process *)arg)->vault, vault_closed, arg); }
static void audit_closed(void *arg) { store_client_close(((struct process *)arg)->store, store_closed, arg); }

/* The first process waits for the others. It writes their last audit events, and they would be killed if it exited. */
static void close_if_last(struct process *p)
{
    if (p->api != NULL || p->siblings.running > 0)
        return;
    uv_siblings_ignore(&p->siblings);
    audit_close(p->audit, audit_closed, p);
}

static void api_closed(void *arg)
{
    struct process *p = arg;
    p->api = NULL;
    close_if_last(p);
}

static void health_closed(void *arg) { apiserver_close(((struct process *)arg)->api, api_closed, arg); }
static void http_closed(void *arg) { health_close(((struct process *)arg)->health, health_closed, arg); }

/* Requests under way are answered first, if that does not take long. */
static void stop(struct timer *t)
{
    struct process *p = container_of(t, struct process, stop);
    if (p->http == NULL) {
        http_closed(p);
        return;
    }
    if (http_server_works(p->http) && p->finish_looks < FINISH_LOOKS_MAX) {
        p->finish_looks++;
        loop_timer_start(&uv_env_env(p->uv)->loop, t, FINISH_LOOK_MS);
        return;
    }
    http_server_close(p->http, http_closed, p);
}

/* The second one does not wait. A further process ignores it, because it gets each signal from systemd and from the first. */
static void on_signal(void *arg)
{
    struct process *p = arg;
    const bool waits = timer_armed(&p->stop);
    if (p->stopping && (!waits || !siblings_is_first(p->siblings.shared)))
        return;
    p->stopping = true;
    if (p->api == NULL) {
        close_if_last(p);
        return;
    }
    uv_siblings_stop(&p->siblings);
    loop_timer_stop(&uv_env_env(p->uv)->loop, &p->listen);
    apiserver_leave(p->api);
    if (p->http != NULL)
        http_server_retire(p->http);
    p->finish_looks = waits ? FINISH_LOOKS_MAX : 0;
    loop_timer_start(&uv_env_env(p->uv)->loop, &p->stop, waits ? 0 : p->shutdown_delay);
}

static void on_sibling_exit(void *arg)
{
    struct process *p = arg;
    if (!p->stopping)
        on_signal(p);
    close_if_last(p);
}

/* A spare has read the configuration together with the first process, so that a later edit cannot make them differ. */
static int open_api(struct process *p, struct err *why)
{
    p->api_options.client_ca = p->client_ca.data;
    p->api_options.proxy_ca = p->proxy_ca.data;

    const int code = apiserver_new(uv_env_env(p->uv), &p->api_options, &p->api, why);
    if (code == 0 && !siblings_is_first(p->siblings.shared))
        loop_timer_start(&uv_env_env(p->uv)->loop, &p->listen, 0);
    return code;
}

static void on_sibling_wake(void *arg)
{
    struct process *p = arg;
    const bool is_needed = p->api == NULL && !p->stopping && !siblings_is_spare(p->siblings.shared);
    if (is_needed && open_api(p, &p->failure) != 0) {
        on_signal(p);
        return;
    }
    audit_collect(p->audit);
    if (p->api != NULL)
        apiserver_wake(p->api);
}

/* A further process gets no connections before it is ready, because /readyz could not tell of it. A former spare
 * must also catch up with the reloads that it has missed. */
static void listen_when_ready(struct timer *t)
{
    struct process *p = container_of(t, struct process, listen);
    if (!apiserver_ready(p->api) || !auth_is_current(p->api) || !admission_config_is_current(p->admission))
        loop_timer_start(&uv_env_env(p->uv)->loop, t, READY_LOOK_MS);
    else if (http_server_new(p->uv, &p->http_options, &p->http, &p->failure) != 0)
        on_signal(p);
}

static bool is_ready(void *arg)
{
    const struct process *p = arg;
    return !p->stopping && apiserver_ready(p->api);
}

/* The other metrics require authorization, which the plain listener cannot do. */
static void loop_metrics(void *arg, struct buf *out) { health_loop_metrics("apiserver", &uv_env_env(((struct process *)arg)->uv)->loop, out); }

static void on_request(void *core, struct http_exchange *x) { api_handle(((struct process *)core)->api, x); }

static void on_head_only(void *core, struct http_exchange *x) { api_handle_head(((struct process *)core)->api, x); }

static void identify(void *core, const struct http_request *head, struct http_caller *ret)
{
    api_identify(((struct process *)core)->api, head, ret);
}

static void on_limit(void *core, enum http_server_limit which)
{
    api_front_limit(((struct process *)core)->api, which);
}

static int credentials(struct tls **ret, const char *cert, const char *key, const char *ca, enum tls_verify verify,
                       struct err *why)
{
    if (cert == NULL && ca == NULL)
        return 0; /* plain TCP: tests */
    return tls_new(&(struct tls_options){.certificate_file = cert, .key_file = key, .ca_file = ca, .verify = verify, .http2 = TLS_HTTP2},
                   ret, why);
}

/* Whose certificates this server takes, to tell extension servers of. */
static int read_authorities(const struct process *p, struct buf *client_ca, struct buf *proxy_ca, struct err *why)
{
    int code = p->files.client_ca == NULL ? 0 : tls_read_pem(p->files.client_ca, client_ca, why);
    if (code == 0 && p->files.proxy_ca != NULL)
        code = tls_read_pem(p->files.proxy_ca, proxy_ca, why);
    return code;
}

static void trust_anew(void *arg)
{
    struct process *p = arg;
    struct buf client_ca = {0}, proxy_ca = {0};
    struct err why;
    const int code = read_authorities(p, &client_ca, &proxy_ca, &why);
    if (code != 0)
        log_warn(uv_env_env(p->uv)->log, "cannot reload the CAs; extension servers still get the previous ones", "why=\"%s\"", why.message);
    const bool changed = !slice_equal(buf_slice(&client_ca), buf_slice(&p->client_ca)) ||
                         !slice_equal(buf_slice(&proxy_ca), buf_slice(&p->proxy_ca));
    if (code == 0 && changed && !p->stopping) {
        const struct buf old[] = {p->client_ca, p->proxy_ca};
        p->client_ca = client_ca;
        p->proxy_ca = proxy_ca;
        if (p->api != NULL)
            apiserver_trust(p->api, client_ca.data, proxy_ca.data);
        client_ca = old[0];
        proxy_ca = old[1];
    }
    buf_release(&client_ca);
    buf_release(&proxy_ca);
}

static void resume_reading(void *arg) { store_client_resume(((struct process *)arg)->store); }

/* What becomes of requests and of what they store. */
static int start_keeping(struct process *p, const struct command_line *o, struct err *why)
{
    char folder[AUDIT_DIRECTORY_MAX];
    bool audits;
    struct env *env = uv_env_env(p->uv);
    int code = audit_directory(&o->audit, folder, &audits, why);
    if (code == 0 && audits)
        code = uv_env_add_files(p->uv, folder, why);
    if (code == 0 && o->audit.policy_file != NULL)
        code = audit_new(env, &o->audit, &p->audit, why);
    if (code == 0 && o->encryption_config != NULL)
        code = vault_new(env, o->encryption_config, o->encryption_reload, &p->vault, why);
    return code;
}

static const char *agent_of_pod(void *routes, const char *address) { return pod_routes_find(routes, address); }

/* Without a signing key the last key file is the only one: it may replace a key that must not be trusted any more. */
static int read_token_keys(struct process *p, const struct command_line *o, struct err *why)
{
    if (o->signing_key_file == NULL) {
        const int code = o->service_account_key_file == NULL ? 0 : jwt_key_load(o->service_account_key_file, &p->token_key, why);
        return code == ERR_TLS ? err_wrap(why, code, "without --service-account-signing-key-file") : code;
    }

    int code = jwt_key_load(o->signing_key_file, &p->token_key, why);
    for (size_t i = 0; code == 0 && i < o->given.count; i++)
        if (strcmp(o->given.all[i].name, "service-account-key-file") == 0)
            code = jwt_key_trust(p->token_key, o->given.all[i].value, why);
    return code;
}

static int start(struct process *p, const struct command_line *o, struct cgroup_limits resources, struct err *why)
{
    int code;
    const size_t processes = p->siblings.shared == NULL ? 1 : p->siblings.shared->count;
    p->uv = uv_env_new("apiserver", o->level);
    version_log(uv_env_env(p->uv)->log);
    kube_flags_warn(&o->given, uv_env_env(p->uv)->log);
    uv_env_add_http(p->uv);
    uv_env_add_workers(p->uv, (size_t)o->workers);
    zone_local(SLICE(""), 0, &(struct tm){0}); /* its first call changes the environment, which no worker may do */
    if ((code = credentials(&p->store_tls, o->store_cert, o->store_key, o->store_ca, TLS_VERIFY_PEER, why)) != 0 ||
        (code = credentials(&p->server_tls, o->tls_cert, o->tls_key, o->client_ca, TLS_VERIFY_IF_GIVEN, why)) != 0 ||
        (code = credentials(&p->kubelet_tls, o->kubelet_cert, o->kubelet_key, o->kubelet_ca,
                            o->kubelet_insecure_tls ? TLS_VERIFY_NONE : TLS_VERIFY_PEER, why)) != 0 ||
        (code = credentials(&p->unverified_kubelet_tls, o->kubelet_cert, o->kubelet_key, o->kubelet_ca, TLS_VERIFY_NONE, why)) != 0)
        return code;
    if (o->isolated)
        uv_net_isolate(uv_env_net(p->uv), o->endpoints, o->endpoint_count);
    if (o->tunnel_to_pods && o->kubelet_cert == NULL)
        return err_set(why, ERR_BAD_REQUEST, "--tunnel-to-pods needs --kubelet-cert, with which node agents admit this API server");
    if (o->tunnel_to_pods)
        uv_net_use_gateways(uv_env_net(p->uv), &(struct uv_net_gateways){&http_gateway_ops, p->kubelet_tls, agent_of_pod, &p->pod_routes});
    if (p->server_tls != NULL && (code = tls_restrict(p->server_tls, &o->tls_policy, why)) != 0)
        return code;
    if ((code = read_token_keys(p, o, why)) != 0)
        return code;
    p->files.client_ca = o->client_ca;
    p->files.proxy_ca = o->auth.proxy_ca;
    if ((code = read_authorities(p, &p->client_ca, &p->proxy_ca, why)) != 0)
        return code;
    if (o->admission_config != NULL && (code = admission_config_read(o->admission_config, &p->admission, why)) != 0)
        return code;
    if ((code = auth_settings_read(&o->auth, &p->auth, why)) != 0 || (code = start_keeping(p, o, why)) != 0)
        return code;
    struct env *env = uv_env_env(p->uv);
    if (!o->auth.anonymous && p->auth.authentication.anonymous)
        log_warn(env->log, "--anonymous-auth=false has no effect, because the file enables anonymous requests", "file=%s",
                 o->auth.authentication_config);
    if (token_file_skipped_line(p->auth.tokens) > 0)
        log_warn(env->log, "ignoring lines with an empty token", "file=%s first_line=%d", o->auth.token_file,
                 token_file_skipped_line(p->auth.tokens));
    struct tls *const all[] = {p->store_tls, p->server_tls, p->kubelet_tls, p->unverified_kubelet_tls, p->auth.proxies};
    tls_watch_start(&p->credentials, env);
    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        tls_watch_add(&p->credentials, all[i]);
    struct store_client_options store = {
        .endpoints = o->endpoints, .endpoint_count = o->endpoint_count, .tls = p->store_tls, .codec = vault_codec(p->vault),
        .own_address = o->advertise};
    p->store = store_client_new(env, &store);
    vault_on_keys(p->vault, resume_reading, p);
    struct apiserver_options api = {.store = p->store,
                                    .siblings = p->siblings.shared,
                                    .store_tls = p->store_tls,
                                    .kubelet_tls = p->kubelet_tls,
                                    .unverified_kubelet_tls = p->unverified_kubelet_tls,
                                    .pod_routes = o->tunnel_to_pods ? &p->pod_routes : NULL,
                                    .advertise = o->advertise,
                                    .component_metrics = o->component_metrics,
                                    .archive_directory = slice_str(o->archive_directory).size > 0 ? o->archive_directory : NULL,
                                    .archive_key_file = o->archive_key_file,
                                    .service_networks = o->service_networks,
                                    .proxy_certificate_file = o->proxy_cert,
                                    .proxy_key_file = o->proxy_key,
                                    .repair_ms = o->service_repair_interval,
                                    .enabled_plugins = o->enabled_plugins,
                                    .disabled_plugins = o->disabled_plugins,
                                    .admission = p->admission,
                                    .event_ttl_ms = o->event_ttl,
                                    .emulated_minor = o->emulated_minor,
                                    .strict_data = o->strict_data,
                                    .compaction_ms = o->compaction_interval,
                                    .calls = uv_loop_calls(p->uv),
                                    .job_weight_min = (size_t)MAX(o->worker_threshold, (int64_t)1),
                                    .unfair = !o->fairness,
                                    .reads_max = o->reads_max == 0 ? UINT32_MAX : (unsigned)o->reads_max,
                                    .mutations_max = o->mutations_max == 0 ? UINT32_MAX : (unsigned)o->mutations_max,
                                    .history_versions = o->history_versions,
                                    .events_bytes_max = recent_events_bytes(resources, processes),
                                    .token_key = p->token_key,
                                    .auth = &p->auth,
                                    .audit = p->audit,
                                    .vault = p->vault,
                                    .node_ports = o->node_ports,
                                    .tolerations = &o->tolerations,
                                    .audiences = o->audiences,
                                    .jwks_uri = o->jwks_uri,
                                    .exact_token_lifetime = !o->extends_tokens,
                                    .issuer = o->service_account_issuer};
    p->api_options = api;
    if (!siblings_is_spare(p->siblings.shared) && (code = open_api(p, why)) != 0)
        return code;
    if (o->check_config)
        _Exit(0); /* the loop has not run, so there is nothing to close */
    p->http_options = (struct http_server_options){
        .address = o->listen, .shared = p->siblings.shared != NULL, .siblings = p->siblings.shared,
        .tls = p->server_tls, .on_request = on_request, .core = p, .on_limit = on_limit, .proxies = p->auth.proxies,
        .large_heads = true, .is_patient = api_is_patient,
        .identify = identify, .on_head_only = on_head_only, .bodies_bytes_max = request_bodies_bytes(resources)};
    tls_watch_on_change(&p->credentials, trust_anew, p);
    static const struct uv_siblings_callbacks sibling_callbacks = {on_sibling_exit, on_sibling_wake};
    uv_siblings_start(&p->siblings, p->uv, &sibling_callbacks, p);
    if (!siblings_is_first(p->siblings.shared))
        return 0;
    if ((code = http_server_new(p->uv, &p->http_options, &p->http, why)) != 0 || o->listen_http == NULL || o->listen_http[0] == '\0')
        return code;
    const struct health_options health = {.address = o->listen_http, .ready = is_ready, .metrics = loop_metrics, .arg = p};
    return health_new(p->uv, &health, &p->health, why);
}

int main(int argc, char **argv)
{
    uv_seed_tables();
    if (version_is_asked("apiserver", argc, argv))
        return 0;
    struct process p = {.uv = NULL};
    struct command_line o;
    struct err why;
    bool help = false;
    int code = command_line_parse(argc, argv, &o, &help, &why);
    if (help) {
        command_line_help();
        kube_flags_release(&o.given);
        return 0;
    }
    timer_init(&p.stop, stop);
    timer_init(&p.listen, listen_when_ready);
    p.shutdown_delay = o.shutdown_delay;
    const struct cgroup_limits resources = uv_siblings_resources();
    if (code == 0)
        code = uv_siblings_fork(&p.siblings, o.processes > 0 ? (size_t)o.processes : process_count_default(resources), o.processes == 0 || o.processes_on_demand, &why);
    if (o.workers == 0 && p.siblings.shared != NULL)
        o.workers = (int64_t)worker_count_default(resources, p.siblings.shared->count);
    o.audit.siblings = p.siblings.shared;
    const bool is_first = siblings_is_first(p.siblings.shared);
    if (!is_first && mallctl != NULL) /* jemalloc disables it in a child; without it, freed memory returns later */
        (void)mallctl("background_thread", NULL, NULL, &(bool){true}, sizeof(bool));
    if (code == 0 && (code = start(&p, &o, resources, &why)) == 0) {
        if (is_first)
            uv_notify_start(p.uv, is_ready, &p);
        uv_env_run(p.uv, on_signal, &p);
    }
    if (code != 0) {
        fprintf(stderr, "apiserver: %s\n", why.message);
        exit(1); /* nothing was served: the process's end releases what start made */
    }
    tls_watch_stop(&p.credentials);
    uv_env_free(p.uv);
    tls_unref(p.store_tls);
    tls_unref(p.server_tls);
    tls_unref(p.kubelet_tls);
    tls_unref(p.unverified_kubelet_tls);
    pod_routes_release(&p.pod_routes);
    jwt_key_free(p.token_key);
    buf_release(&p.client_ca);
    buf_release(&p.proxy_ca);
    auth_settings_release(&p.auth);
    admission_config_free(p.admission);
    kube_flags_release(&o.given);
    if (p.failure.code != 0)
        fprintf(stderr, "apiserver: %s\n", p.failure.message);
    return p.failure.code != 0 || p.siblings.failed;
}
