/* Adds and announces load balancer addresses; see announcer.h.
 *
 *   listing ──▶ idle ◀──▶ changing
 *
 * The listing finds the addresses of an earlier netproxy by their label. It is repeated after changes, to tell ours
 * from the host's own. Commands run one at a time, with retries. */
#include "common/base.h"

#include "common/closing.h"
#include "common/map.h"
#include "common/mem.h"
#include "netproxy/services/announcer.h"
#include "netproxy/services/ipvs_rules.h"
#include "netproxy/services/model.h"

#include <stdio.h>

#define LABEL "lo:balanced"
#define COMMAND_WAIT_MS 10000
#define LISTING_BYTES_MAX (64 * 1024 * 1024) /* over half a million addresses */
#define ANNOUNCE_MS 1000                     /* between two announcements; neighbors ignore earlier ones */
#define ANNOUNCE_TIMES 3                     /* for each new address, because one may be lost */
#define WORDS_MAX 12

enum announcer_state { ANNOUNCER_NEW, ANNOUNCER_LISTING, ANNOUNCER_IDLE, ANNOUNCER_CHANGING };

struct held {
    unsigned left;                    /* remaining announcements */
    char device[NEIGHBOR_DEVICE_MAX]; /* empty: the address is the host's own */
};

struct announcer {
    struct env *env;
    char *node_name;
    struct announcer_link link;
    struct map services;           /* "namespace/name" → its address, a char * */
    struct map wanted;             /* address → number of Services with it; two can overlap in a handover */
    struct map held;               /* address → struct held *: those on the host */
    struct map added[IP_FAMILIES]; /* the sets of announcer_added */
    bool lists_again;
    enum announcer_state state;
    struct proc_run command;
    const char *words[WORDS_MAX];
    char *address, *with_bits; /* arguments of the running command */
    char device[NEIGHBOR_DEVICE_MAX];
    bool adds; /* otherwise it deletes */
    struct timer again, announce_next;
    struct deferred end;
    struct closing close;
};

/* Only the canonical form, which `ip` prints. */
static bool is_address(struct slice text)
{
    char canonical[IP_TEXT_MAX];
    return model_ipv4(text) || (model_is_of(text, IP_V6, canonical) && slice_is(text, canonical));
}

struct slice announced_address(const struct json *service, struct slice node_name)
{
    const struct json *first = json_element(json_at(service, "status.loadBalancer.ingress"), 0);
    if (slice_is(json_string_at(first, "ipMode"), "Proxy")) /* such as a node's own address */
        return (struct slice){NULL, 0};
    struct slice node = json_string(json_get(json_at(service, "metadata.annotations"), MODEL_NODE_ANNOTATION)),
                 ip = json_string_at(first, "ip");
    bool here =
        node.size > 0 && slice_equal(node, node_name) && slice_is(json_string_at(service, "spec.type"), "LoadBalancer");
    return here && is_address(ip) ? ip : (struct slice){NULL, 0};
}

/* --- wanted addresses --- */

static void count(struct announcer *a, struct slice address, int by)
{
    uintptr_t n = (uintptr_t)map_get(&a->wanted, address) + (uintptr_t)by;
    if (n == 0)
        (void)map_remove(&a->wanted, address); /* the value is a number, not a pointer */
    else
        (void)map_put(&a->wanted, address, (void *)n);
}

void announcer_put(struct announcer *a, struct slice key, const struct json *service)
{
    struct slice now = announced_address(service, slice_str(a->node_name));
    char *before = map_get(&a->services, key);
    if (before == NULL ? now.size == 0 : slice_is(now, before))
        return;
    if (now.size > 0)
        count(a, now, 1);
    if (before != NULL)
        count(a, slice_str(before), -1);
    if (now.size > 0)
        (void)map_put(&a->services, key, mem_slice_dup(now));
    else
        (void)map_remove(&a->services, key);
    mem_free(before);
}

/* --- the host's addresses --- */

static void hold(struct announcer *a, struct slice address, struct slice device, unsigned announce_next)
{
    struct held *h = map_get(&a->held, address);
    if (h == NULL) {
        h = NEW(struct held);
        (void)map_put(&a->held, address, h); /* there was none */
    }
    h->left = announce_next;
    (void)snprintf(h->device, sizeof h->device, "%.*s", SLICE_ARGS(device));
    if (announce_next > 0 && !timer_armed(&a->announce_next))
        loop_timer_start(&a->env->loop, &a->announce_next, 0);
}

static void announce_next(struct timer *t)
{
    struct announcer *a = container_of(t, struct announcer, announce_next);
    struct map_entry *e;
    struct err why;
    bool more = false;
    for (size_t at = 0; (e = map_next(&a->held, &at)) != NULL;) {
        struct held *h = e->value;
        if (h->left == 0)
            continue;
        if (a->link.announce(e->key, &why) != 0)
            log_warn(a->env->log, "cannot announce a load balancer address", "reason=\"%s\"", why.message);
        more = --h->left > 0 || more;
    }
    if (more)
        loop_timer_start(&a->env->loop, &a->announce_next, ANNOUNCE_MS);
}

static struct map *added_of(struct announcer *a, struct slice address)
{
    return &a->added[model_ipv4(address) ? IP_V4 : IP_V6];
}

/* An address of `from` that is not in `in`. */
static bool find_missing(const struct map *from, const struct map *in, struct slice *ret)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(from, &at)) != NULL;) {
        *ret = map_key(e);
        if (map_get(in, *ret) == NULL)
            return true;
    }
    return false;
}

static bool differ(const struct map *a, const struct map *b)
{
    struct slice address;
    return a->size != b->size || find_missing(a, b, &address);
}

static void release_families(struct map addresses[IP_FAMILIES])
{
    map_release(&addresses[IP_V4]);
    map_release(&addresses[IP_V6]);
}

/* "1: lo    inet 10.9.0.1/32 scope global lo:balanced…" or "2: eth0    inet6 fd00::9/128 metric 7777 …". */
static void read_list(struct announcer *a, struct slice text)
{
    struct map before[IP_FAMILIES], others = {0};
    memcpy(before, a->added, sizeof before);
    memset(a->added, 0, sizeof a->added);
    while (text.size > 0) {
        struct slice line = slice_cut(&text, '\n'), word = {NULL, 0};
        (void)slice_cut(&line, ' '); /* the index */
        const struct slice device = slice_cut(&line, ' ');
        while (line.size > 0 && !slice_has_prefix(word, SLICE("inet")))
            word = slice_cut(&line, ' ');
        word = slice_cut(&line, '/'); /* the address of a peer may follow */
        const struct slice address = slice_cut(&word, ' '),
                           mark = model_ipv4(address) ? SLICE(" " LABEL) : SLICE(" metric " ANNOUNCER_METRIC " ");
        const bool is_ours =
            is_address(address) && line.size > 0 && memmem(line.data, line.size, mark.data, mark.size) != NULL;
        if (is_ours && map_get(&a->held, address) == NULL)
            hold(a, address, device, 0);
        if (!slice_is(device, IPVS_DEVICE)) /* that has the addresses of all Services */
            (void)map_put(is_ours ? added_of(a, address) : &others, address, a);
    }

    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&others, &at)) != NULL;)
        (void)map_remove(added_of(a, map_key(e)), map_key(e));
    map_release(&others);
    if ((differ(&before[IP_V4], &a->added[IP_V4]) || differ(&before[IP_V6], &a->added[IP_V6])) && !a->close.begun)
        a->link.listed(a->link.arg);
    release_families(before);
}

/* --- one command at a time --- */

static void next(struct announcer *a);

static void release_values(struct map *m)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(m, &at)) != NULL;)
        mem_free(e->value);
    map_release(m);
    *m = (struct map){.entries = NULL};
}

static void end(struct deferred *d)
{
    struct announcer *a = container_of(d, struct announcer, end);
    release_values(&a->services);
    release_values(&a->held);
    map_release(&a->wanted);
    release_families(a->added);
    mem_free(a->node_name);
    closing_free(a->close, a);
}

static void changed(struct announcer *a)
{
    log_info(a->env->log, a->adds ? "acquired a load balancer address" : "released a load balancer address",
             "address=%s", a->address);
    if (a->adds)
        hold(a, slice_str(a->address), slice_str(a->device), ANNOUNCE_TIMES);
    else
        mem_free(map_remove(&a->held, slice_str(a->address)));
}

static void commanded(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct announcer *a = run->data;
    bool good = status == 0 && exit->code == 0 && exit->signal == 0, listing = a->state == ANNOUNCER_LISTING;
    if (!good && !a->close.begun)
        log_error(a->env->log, "cannot update the load balancer addresses", "address=%s reason=\"%.*s\"",
                  listing ? "" : a->address,
                  status != 0 ? (int)strlen(run->err.message) : (int)MIN(run->errors.size, (size_t)200),
                  status != 0             ? run->err.message
                  : run->errors.size == 0 ? ""
                                          : run->errors.data);
    else if (good && listing)
        read_list(a, buf_slice(&run->output));
    else if (good)
        changed(a);
    buf_release(&run->output);
    buf_release(&run->errors);
    mem_free(a->address);
    mem_free(a->with_bits);
    a->address = a->with_bits = NULL;
    a->state = good ? ANNOUNCER_IDLE : ANNOUNCER_NEW;
    if (a->close.begun) {
        loop_defer(&a->env->loop, &a->end);
    } else if (good) {
        next(a);
    } else {
        release_values(&a->held); /* another program may have changed them: list again */
        loop_timer_start(&a->env->loop, &a->again, ANNOUNCE_MS);
    }
}

static void command(struct announcer *a, enum announcer_state state, const char *const words[WORDS_MAX])
{
    a->state = state;
    a->lists_again = state == ANNOUNCER_CHANGING;
    memcpy(a->words, words, sizeof a->words);
    a->command = (struct proc_run){.argv = a->words,
                                   .stdout_fd = -1,
                                   .stderr_fd = -1,
                                   .timeout_ms = COMMAND_WAIT_MS,
                                   .output_bytes_max = LISTING_BYTES_MAX,
                                   .done = commanded,
                                   .data = a};
    proc_run(&a->env->proc, &a->command);
}

static void list(struct announcer *a)
{
    command(a, ANNOUNCER_LISTING, (const char *const[WORDS_MAX]){"ip", "-o", "addr", "show"});
}

/* A device has an IPv6 address only once, so our commands would take over the host's own, and later delete it. */
static void follow_own_addresses(struct announcer *a)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&a->wanted, &at)) != NULL;)
        if (!model_ipv4(map_key(e)) && map_get(&a->held, map_key(e)) == NULL && a->link.has(e->key))
            hold(a, map_key(e), SLICE(""), 0);

    for (size_t at = 0; (e = map_next(&a->held, &at)) != NULL;)
        if (((const struct held *)e->value)->device[0] == '\0' && map_get(&a->wanted, map_key(e)) == NULL)
            mem_free(map_remove(&a->held, map_key(e)));
}

static void next(struct announcer *a)
{
    struct slice address;
    if (a->state != ANNOUNCER_IDLE)
        return;
    follow_own_addresses(a);
    a->adds = find_missing(&a->wanted, &a->held, &address);
    if (!a->adds && !find_missing(&a->held, &a->wanted, &address)) {
        if (a->lists_again)
            list(a);
        return;
    }
    a->address = mem_slice_dup(address);
    a->with_bits = mem_printf("%s/%d", a->address, model_ipv4(address) ? 32 : 128);
    const struct held *held = map_get(&a->held, address);
    (void)snprintf(a->device, sizeof a->device, "%s", held == NULL ? "lo" : held->device);
    if (!a->adds) {
        command(a, ANNOUNCER_CHANGING,
                (const char *const[WORDS_MAX]){"ip", "addr", "del", a->with_bits, "dev", a->device});
    } else if (model_ipv4(address)) {
        command(a, ANNOUNCER_CHANGING,
                (const char *const[WORDS_MAX]){"ip", "addr", "replace", a->with_bits, "dev", "lo", "label", LABEL});
    } else { /* only the interface that has it responds to solicitations; a deprecated address is never a source */
        (void)a->link.device(a->address, a->device, NULL);
        command(a, ANNOUNCER_CHANGING,
                (const char *const[WORDS_MAX]){"ip", "addr", "replace", a->with_bits, "dev", a->device, "metric",
                                               ANNOUNCER_METRIC, "nodad", "preferred_lft", "0"});
    }
}

void announcer_sync(struct announcer *a)
{
    if (a->state == ANNOUNCER_NEW)
        list(a);
    else
        next(a);
}

bool announcer_repair(struct announcer *a)
{
    const size_t before = a->held.size;
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&a->held, &at)) != NULL;)
        if (map_get(&a->wanted, map_key(e)) != NULL && !a->link.has(e->key))
            mem_free(map_remove(&a->held, map_key(e)));

    if (before == 0)
        return false;
    a->lists_again = true;
    next(a);
    return a->held.size < before;
}

static void try_again(struct timer *t) { announcer_sync(container_of(t, struct announcer, again)); }

/* --- the component --- */

struct announcer *announcer_new(struct env *env, const char *node_name, struct announcer_link link)
{
    struct announcer *a = NEW(struct announcer);
    a->env = env;
    a->node_name = mem_strdup(node_name);
    a->link = link;
    timer_init(&a->again, try_again);
    timer_init(&a->announce_next, announce_next);
    deferred_init(&a->end, end);
    return a;
}

size_t announcer_held(const struct announcer *a) { return a->held.size; }
const struct map *announcer_added(const struct announcer *a, enum ip_family family) { return &a->added[family]; }

void announcer_close(struct announcer *a, void (*closed)(void *arg), void *arg)
{
    closing_begin(&a->close, closed, arg);
    loop_timer_stop(&a->env->loop, &a->again);
    loop_timer_stop(&a->env->loop, &a->announce_next);
    if (a->state == ANNOUNCER_LISTING || a->state == ANNOUNCER_CHANGING)
        proc_run_kill(&a->env->proc, &a->command);
    else
        loop_defer(&a->env->loop, &a->end);
}
