/* The masters' virtual address; see address.h. */
#include "common/base.h"
#include "tools/keelson/balancer/address.h"

#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "common/kube/client/leader.h"
#include "common/mem.h"
#include "common/crypto/tls.h"
#include "common/process/tls_watch.h"
#include "common/uv/uv_env.h"
#include "common/uv/uv_neighbor.h"
#include "tools/keelson/pki/certificates.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/balancer/duplicate.h"
#include "tools/keelson/membership/obsolete_masters.h"
#include "tools/keelson/health/report.h"
#include "tools/keelson/install/install.h"

#define LEASE "keelson-virtual-address"
#define RESPONSE_MS 200   /* for another holder */
#define ASK_AGAIN_MS 5000 /* while this master holds the address */
#define IN_USE "the virtual address %s is in use by the machine with the MAC address %.17s"
#define UNCHECKED "cannot check whether another machine has the virtual address"
#define FREE_PROBES 6 /* without a response, until a new address counts as free */
#define LOOK_MS 1000
#define PROBE_MS 900
#define PAUSE_MS 1500   /* a look that is so late may find the address expired */
#define FAILURES_MAX 2  /* consecutive failed probes until this master leaves the election */
#define ANNOUNCEMENTS 3 /* because one may be lost */
/* A master that cannot renew the Lease for RENEW_MS releases the address. If this process dies, the kernel
 * removes the address after LIFE_S, and at most OVERTIME_MS after that deadline. */
#define LEASE_MS 6000
#define RENEW_MS 4500
#define OVERTIME_MS 1000
#define RETRY_MS 800
#define LIFE_S 3
#define RESIGN_MS 3000
#define RESIGN_ATTEMPTS 8
_Static_assert(RENEW_MS + OVERTIME_MS < LEASE_MS, "two masters could hold the address at the same time");

/* --- validation --- */

int virtual_address_check(const char *address, char ret_device[IF_NAMESIZE], struct err *reterr)
{
    struct ip parsed;
    struct buf networks = {0};
    char unused[IF_NAMESIZE];
    if (!ip_read(slice_str(address), &parsed))
        return err_set(reterr, ERR_BAD_REQUEST, "the virtual address %s is not an IP address", address);
    int rv =
        neighbor_device(address, ret_device == NULL ? unused : ret_device, &networks)
            ? 0
            : err_set(reterr, ERR_BAD_REQUEST,
                      "the virtual address %s is not in any subnet of this host (%.300s), so it would be unreachable",
                      address, networks.size == 0 ? "it has none" : networks.data);
    buf_release(&networks);
    return rv;
}

int virtual_address_is_free(const char *address, struct err *reterr)
{
    char device[IF_NAMESIZE], canonical[IP_TEXT_MAX], mac[DUPLICATE_MAC_TEXT];
    struct ip parsed;
    struct err why;
    const int rv = virtual_address_check(address, device, reterr);
    if (rv != 0)
        return rv;
    (void)ip_read(slice_str(address), &parsed); /* it was checked above */
    ip_print(&parsed, canonical);
    if (install_has_address(canonical))
        return err_set(reterr, ERR_ADDRESS_IN_USE,
                       "the virtual address %s is already assigned to this host: choose an unused address", address);
    int found = 0;
    for (int i = 0; found <= 0 && i < FREE_PROBES; i++) {
        const int responses = duplicate_ask(&parsed, device, &why);
        sleep_ms(RESPONSE_MS);
        found = duplicate_found(responses, &parsed, mac, &why);
    }
    if (found < 0)
        (void)fprintf(stderr, "keelson: warning: " UNCHECKED ": %s\n", why.message);
    return found > 0 ? err_set(reterr, ERR_ADDRESS_IN_USE, IN_USE, address, mac) : 0;
}

/* --- the election --- */

struct holder {
    const struct cluster *c;
    struct uv_env *uv;
    struct env *env;
    struct tls *tls;
    struct tls_watch credentials;
    struct kube_client *client, *balanced; /* to this master's API server; to any ready one */
    struct kube_call resignation;
    unsigned resignations_left;
    struct leader *leader; /* NULL: this master cannot serve the address */
    bool leaving;          /* leaving the election, temporarily or permanently */
    struct http_call probe;
    char api_url[128], balancer_url[64], device[IF_NAMESIZE];
    struct timer look;
    unsigned failures, announcements;
    struct ip address;
    struct timer ask; /* runs while this master has the Lease */
    int responses;    /* the socket of duplicate_ask, while `asks` */
    struct err ask_error;
    bool asks, has, ends, is_contested, is_unchecked;
};

/* An IPv6 address is deprecated at once, so that the host's own connections do not come from it. */
static void renew(struct holder *h)
{
    char address[80], lifetime[16];
    struct err why;
    const uint64_t now_ms = clock_monotonic_ms(&h->env->clock), deadline_ms = leader_deadline_ms(h->leader);
    if (now_ms >= deadline_ms)
        return;

    (void)snprintf(address, sizeof address, "%s/%d", h->c->virtual_address, h->c->ipv6 ? 128 : 32);
    (void)snprintf(lifetime, sizeof lifetime, "%d", MIN(LIFE_S, (int)((deadline_ms - now_ms + OVERTIME_MS) / 1000)));
    if (host_run(&why, "ip", "addr", "replace", address, "dev", h->device, "valid_lft", lifetime, "preferred_lft",
                 h->c->ipv6 ? "0" : lifetime, h->c->ipv6 ? "nodad" : NULL, NULL) != 0)
        log_error(h->env->log, "cannot assign the virtual address", "reason=\"%s\"", why.message);
    else if (h->announcements > 0 && neighbor_announce(h->c->virtual_address, &why) != 0)
        log_warn(h->env->log, "cannot announce the virtual address", "reason=\"%s\"", why.message);
    h->announcements -= h->announcements > 0;
}

static void assign(struct holder *h)
{
    h->has = true;
    h->announcements = ANNOUNCEMENTS;
    log_info(h->env->log, "this master holds the virtual address", "address=%s", h->c->virtual_address);
    renew(h);
}

static void release(struct holder *h)
{
    char address[80];
    (void)snprintf(address, sizeof address, "%s/%d", h->c->virtual_address, h->c->ipv6 ? 128 : 32);
    (void)host_run(NULL, "ip", "addr", "del", address, "dev", h->device, NULL); /* otherwise it expires soon */
    h->has = false;
    log_info(h->env->log, "this master released the virtual address", "address=%s", h->c->virtual_address);
}

/* `mac` is the other holder's; NULL: there is none. */
static void set_contested(struct holder *h, const char *mac)
{
    struct err why;
    if (mac != NULL && !h->is_contested) {
        (void)err_set(&why, ERR_ADDRESS_IN_USE, IN_USE, h->c->virtual_address, mac);
        log_error(h->env->log, "another machine has the virtual address", "mac=%s", mac);
        report_task(h->c, VIRTUAL_ADDRESS_TASK, &why);
    } else if (mac == NULL) {
        report_task(h->c, VIRTUAL_ADDRESS_TASK, NULL);
    }
    h->is_contested = mac != NULL;
}

/* If the check fails, the master still takes the address, because the API would otherwise be unreachable. But a failed
 * check is no evidence that a known holder has gone. */
static void ask(struct timer *t)
{
    struct holder *h = container_of(t, struct holder, ask);
    char mac[DUPLICATE_MAC_TEXT];
    h->asks = !h->asks;
    if (h->asks) {
        h->responses = duplicate_ask(&h->address, h->device, &h->ask_error);
        loop_timer_start(&h->env->loop, t, RESPONSE_MS);
        return;
    }
    const int result = duplicate_found(h->responses, &h->address, mac, &h->ask_error);
    if (result < 0 && !h->is_unchecked)
        log_warn(h->env->log, UNCHECKED, "reason=\"%s\"", h->ask_error.message);
    h->is_unchecked = result < 0;
    if (h->is_unchecked && h->is_contested) {
        loop_timer_start(&h->env->loop, t, LOOK_MS);
        return;
    }
    const bool found = result > 0;
    if (found && h->has && obsolete_masters_have_precedence(h->c))
        release(h);
    else if (!found && (!h->has || h->is_contested)) /* neighbors may have learned the other holder */
        assign(h);
    set_contested(h, found ? mac : NULL);
    loop_timer_start(&h->env->loop, t, found ? LOOK_MS : ASK_AGAIN_MS);
}

static void *take(void *arg)
{
    struct holder *h = arg;
    h->resignations_left = RESIGN_ATTEMPTS;
    ask(&h->ask);
    return h;
}

/* The address is removed before the Lease is released. */
static void give_up(void *session, void (*closed)(void *arg), void *arg)
{
    struct holder *h = session;
    if (h->has)
        release(h);
    if (h->asks && h->responses >= 0)
        (void)close(h->responses);
    h->asks = false;
    loop_timer_stop(&h->env->loop, &h->ask);
    set_contested(h, NULL);
    closed(arg);
}

static void stand(struct holder *h)
{
    h->leader = leader_new(h->client, &(struct leader_options){.lease = LEASE,
                                                               .identity = h->c->host,
                                                               .lease_ms = LEASE_MS,
                                                               .renew_ms = RENEW_MS,
                                                               .retry_ms = RETRY_MS,
                                                               .start = take,
                                                               .close = give_up,
                                                               .arg = h});
}

static void left(void *arg)
{
    struct holder *h = arg;
    h->leader = NULL;
    h->leaving = false;
    if (h->ends)
        uv_env_stop(h->uv);
}

static void leave(struct holder *h)
{
    if (h->leader != NULL && !h->leaving) {
        h->leaving = true;
        leader_close(h->leader, left, h);
    }
}

static void resigned(struct kube_call *call, int status, struct slice body UNUSED, const struct err *why UNUSED)
{
    struct holder *h = call->data;
    if (status == 0 || status == ERR_INVALID) /* or the Lease has another holder */
        h->resignations_left = 0;
    loop_timer_start(&h->env->loop, &h->look, RESPONSE_MS);
}

/* Slow writes of a sick master have lengthened its Lease, and its own API server cannot release that. No look runs
 * meanwhile, so this master does not stand again. */
static void resign(struct holder *h)
{
    ASSERT(h->leader == NULL && !h->has);
    struct buf patch = {0};
    buf_append_str(&patch, "[{\"op\":\"test\",\"path\":\"/spec/holderIdentity\",\"value\":");
    json_print_string(slice_str(h->c->host), &patch);
    buf_append_str(&patch, "},{\"op\":\"replace\",\"path\":\"/spec/holderIdentity\",\"value\":\"\"}]");

    h->resignations_left--;
    h->resignation = (struct kube_call){.done = resigned, .data = h, .timeout_ms = RESIGN_MS, .gives_up = true};
    kube_patch(h->balanced, &h->resignation, "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/" LEASE,
               KUBE_PATCH_JSON, buf_slice(&patch));
    buf_release(&patch);
}

static void conclude(struct holder *h, bool ready)
{
    h->failures = ready ? 0 : h->failures + 1;
    if (h->ends)
        return;
    if (!ready && h->leader == NULL && h->resignations_left > 0) {
        resign(h);
        return;
    }
    if (ready && h->leader == NULL)
        stand(h);
    else if (h->failures >= FAILURES_MAX)
        leave(h);
    loop_timer_start(&h->env->loop, &h->look, LOOK_MS);
}

static void probe(struct holder *h, const char *url, struct tls *tls,
                  void (*done)(struct http_call *, int, const struct err *))
{
    buf_release(&h->probe.response);
    buf_release(&h->probe.content_type);
    h->probe =
        (struct http_call){.method = "GET", .url = url, .tls = tls, .timeout_ms = PROBE_MS, .done = done, .data = h};
    http_call_start(&h->env->http, &h->probe);
}

/* Only a hang counts. A balancer that has exited is restarted, and during an upgrade it serves without this port. */
static void balancer_probed(struct http_call *call, int status, const struct err *why UNUSED)
{
    conclude(call->data, status != ERR_TIMEOUT);
}

static void api_probed(struct http_call *call, int status, const struct err *why UNUSED)
{
    struct holder *h = call->data;
    if (status == 0 && call->http_status == 200)
        probe(h, h->balancer_url, NULL, balancer_probed);
    else
        conclude(h, false);
}

static bool is_changed(const struct holder *h)
{
    struct cluster now = {0};
    return cluster_load(h->c->directory, &now, NULL) != 0 || strcmp(now.virtual_address, h->c->virtual_address) != 0;
}

static void look(struct timer *t)
{
    struct holder *h = container_of(t, struct holder, look);
    const bool has_paused = clock_monotonic_ms(&h->env->clock) >= t->deadline_ms + PAUSE_MS;
    if (h->has)
        renew(h);
    if (is_changed(h)) {
        h->ends = true;
        leave(h);
        if (h->leader == NULL)
            uv_env_stop(h->uv);
        return;
    }

    /* A host that runs only in bursts can keep the Lease, but cannot serve the address. */
    if (has_paused)
        conclude(h, false);
    else
        probe(h, h->api_url, h->tls, api_probed);
}

int64_t virtual_address_due_s(const struct cluster *c)
{
    return c->masters > 0 && !c->trial && c->virtual_address[0] != '\0' ? time(NULL) : 0;
}

static struct kube_client *client_of(const struct holder *h, const char *address)
{
    char *url = mem_printf("https://%s", address);
    const char *const endpoints[] = {url};
    struct kube_client *client = kube_client_new(
        h->env, &(struct kube_client_options){
                    .endpoints = endpoints, .endpoint_count = 1, .tls = h->tls, .user_agent = "keelson-keeper"});
    mem_free(url);
    return client;
}

int virtual_address_run(const struct cluster *c, struct err *reterr)
{
    struct holder h = {.c = c};
    char own[80], endpoint[96], balancer[32];
    int rv = virtual_address_check(c->virtual_address, h.device, reterr);
    if (rv == 0) /* the apiserver's certificate must include the address */
        rv = renewal_run(c, reterr);
    h.tls = rv == 0 ? cluster_identity(c, "ca", "admin", reterr) : NULL;
    if (h.tls == NULL)
        return rv != 0 ? rv : ERR_TLS;
    (void)ip_read(slice_str(c->virtual_address), &h.address); /* it was checked above */
    plan_api_address(&c->members[0], own, sizeof own);
    plan_endpoint(c, endpoint, sizeof endpoint);
    /* All masters share a KMS, and serve most requests without it. */
    (void)snprintf(h.api_url, sizeof h.api_url, "https://%s/readyz?exclude=kms-providers", own);
    plan_health_address(c, plan_find(c, "balance"), "balance", balancer, sizeof balancer);
    (void)snprintf(h.balancer_url, sizeof h.balancer_url, "http://%s/livez", balancer);
    h.uv = uv_env_new("keeper", LOG_INFO);
    uv_env_add_http(h.uv);
    h.env = uv_env_env(h.uv);
    h.client = client_of(&h, own);
    h.balanced = client_of(&h, endpoint);
    tls_watch_start(&h.credentials, h.env);
    tls_watch_add(&h.credentials, h.tls);
    timer_init(&h.look, look);
    loop_timer_start(&h.env->loop, &h.look, 0);
    timer_init(&h.ask, ask);
    uv_env_run(h.uv, NULL, NULL);
    return rv; /* the exit frees memory and connections */
}
