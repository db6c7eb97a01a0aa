/* Maintains our chains in the host's firewall; see firewall.h.
 *
 *   idle ──▶ listing ──▶ writing ──▶ idle        one variant of iptables at a time
 *               └───────────────────▲
 *
 * The checksum of a variant is taken before it is listed. So any later change, our own included, causes one more
 * listing. */
#include "common/base.h"

#include "common/backoff.h"
#include "common/closing.h"
#include "common/iptables_chain.h"
#include "common/mem.h"
#include "netproxy/services/backend.h"
#include "netproxy/services/firewall.h"
#include "netproxy/services/iptables.h"

#define COMMAND_WAIT_MS 30000
#define RETRY_MIN_MS 200
#define RETRY_MAX_MS 60000

enum firewall_state { FIREWALL_IDLE, FIREWALL_LISTING, FIREWALL_WRITING };

struct firewall {
    struct env *env;
    struct netfilter *kernel;
    struct firewall_needs needs[IP_FAMILIES];
    struct {
        uint64_t sum;      /* checksum at the last listing */
        bool written;      /* by this process, whose options may differ from the previous one's */
        unsigned retry_ms; /* 0: the last command succeeded */
        uint64_t retry_at_ms;
    } known[IPTABLES_VARIANTS];
    enum firewall_state state;
    bool removes; /* created by firewall_remove */
    size_t current;
    struct proc_run command;
    const char *words[5];
    struct buf input;
    struct timer retry;
    struct deferred end;
    struct closing close;
};

/* --- changes --- */

/* The mark covers connections to a Service where neither end is a pod, such as from a node port to another host. The
 * rules have only matches that iptables still reads after nft has saved and loaded them. */
void firewall_changes(const struct firewall_needs *needs, struct slice listing, bool rewrite, struct buf *out)
{
    static const char *const protocols[] = {"udp", "tcp"};
    SCOPED(buf_release) struct buf rules = {0}, changes = {0};
    buf_printf(&rules,
               "-A KEELSON-FORWARD -s %s -j ACCEPT\n-A KEELSON-FORWARD -d %s -j ACCEPT\n"
               "-A KEELSON-FORWARD -m mark --mark %#x/%#x -j ACCEPT\n",
               needs->cidr, needs->cidr, BACKEND_MASQUERADE, BACKEND_MASQUERADE);
    iptables_chain_put(listing, "FORWARD", "KEELSON-FORWARD", buf_slice(&rules), rewrite, &changes);
    buf_reset(&rules);
    for (size_t i = 0; needs->dns_address != NULL && i < ARRAY_LEN(protocols); i++)
        buf_printf(&rules, "-A KEELSON-INPUT -s %s -d %s -p %s --dport %u -j ACCEPT\n", needs->cidr, needs->dns_address,
                   protocols[i], needs->dns_port);
    iptables_chain_put(listing, "INPUT", "KEELSON-INPUT", buf_slice(&rules), rewrite, &changes);
    if (changes.size > 0)
        buf_printf(out, "*filter\n%sCOMMIT\n", changes.data);
}

/* --- carrying it out --- */

/* 0: this variant holds no firewall. */
static uint64_t sum_of(struct firewall *f, const struct iptables_variant *v)
{
    static const char *const chains[] = {"FORWARD", "INPUT", "KEELSON-FORWARD", "KEELSON-INPUT"};
    if (f->needs[v->family].cidr == NULL)
        return 0;
    if (v->legacy)
        return netfilter_legacy(v->family, "filter");
    if (!netfilter_has_chain(f->kernel, v->family, "filter", "FORWARD") &&
        !netfilter_has_chain(f->kernel, v->family, "filter", "INPUT"))
        return 0;
    uint64_t sum = netfilter_table(f->kernel, v->family, "filter");
    for (size_t i = 0; i < ARRAY_LEN(chains); i++)
        sum = sum * 31 + netfilter_rules(f->kernel, v->family, "filter", chains[i]);
    return sum;
}

static void commanded(struct proc_run *run, int status, const struct proc_exit *exit);
static void removal_commanded(struct proc_run *run, int status, const struct proc_exit *exit);

static void command(struct firewall *f, enum firewall_state state)
{
    const struct iptables_variant *v = &iptables_variants[f->current];
    const bool lists = state == FIREWALL_LISTING;
    const char *const words[] = {lists ? v->list : v->restore, "-w", "10", lists ? "-S" : "--noflush", NULL};
    memcpy(f->words, words, sizeof words);
    f->state = state;
    f->command = (struct proc_run){.argv = f->words,
                                   .input = buf_slice(&f->input),
                                   .stdout_fd = -1,
                                   .stderr_fd = -1,
                                   .timeout_ms = COMMAND_WAIT_MS,
                                   .output_bytes_max = IPTABLES_LISTING_BYTES_MAX,
                                   .done = f->removes ? removal_commanded : commanded,
                                   .data = f};
    proc_run(&f->env->proc, &f->command);
}

void firewall_check(struct firewall *f)
{
    const uint64_t now_ms = clock_monotonic_ms(&f->env->clock);
    for (size_t i = 0; f->state == FIREWALL_IDLE && i < IPTABLES_VARIANTS; i++) {
        const uint64_t sum = sum_of(f, &iptables_variants[i]);
        const bool failed = f->known[i].retry_ms > 0;
        if (sum == 0 || (sum == f->known[i].sum && !failed))
            continue;
        if (sum == f->known[i].sum && now_ms < f->known[i].retry_at_ms) {
            loop_timer_start(&f->env->loop, &f->retry, RETRY_MIN_MS);
            continue;
        }
        f->known[i].sum = sum;
        f->current = i;
        buf_reset(&f->input);
        command(f, FIREWALL_LISTING);
    }
}

/* The first failure is usually a firewall that was being reloaded. */
static void note_failure(struct firewall *f, const char *why)
{
    unsigned *retry_ms = &f->known[f->current].retry_ms;
    *retry_ms = backoff_next_ms(*retry_ms, RETRY_MIN_MS, RETRY_MAX_MS);
    f->known[f->current].retry_at_ms = clock_monotonic_ms(&f->env->clock) + *retry_ms;
    if (*retry_ms > RETRY_MIN_MS)
        log_error(f->env->log, "cannot let pod traffic through the host's firewall",
                  "program=%s reason=\"%.200s\" retry_ms=%u", f->words[0], why, *retry_ms);
}

static void commanded(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct firewall *f = run->data;
    const struct iptables_variant *v = &iptables_variants[f->current];
    const bool good = status == 0 && exit->code == 0 && exit->signal == 0, listed = f->state == FIREWALL_LISTING;
    f->state = FIREWALL_IDLE;
    if (good && listed)
        firewall_changes(&f->needs[v->family], buf_slice(&run->output), !f->known[f->current].written, &f->input);
    if (!good && !f->close.begun)
        note_failure(f, status != 0 ? run->err.message : run->errors.size == 0 ? "" : run->errors.data);
    buf_release(&run->output);
    buf_release(&run->errors);
    if (f->close.begun) {
        loop_defer(&f->env->loop, &f->end);
        return;
    }
    if (good && listed && f->input.size > 0) {
        command(f, FIREWALL_WRITING);
        return;
    }
    if (good)
        f->known[f->current].retry_ms = 0;
    if (good && !listed) {
        f->known[f->current].written = true;
        log_info(f->env->log, "the host's firewall lets pod traffic through", "program=%s", v->list);
    }
    firewall_check(f);
}

static void retry(struct timer *t) { firewall_check(container_of(t, struct firewall, retry)); }

static void end(struct deferred *d)
{
    struct firewall *f = container_of(d, struct firewall, end);
    buf_release(&f->input);
    closing_free(f->close, f);
}

struct firewall *firewall_new(struct env *env, struct netfilter *kernel, const struct firewall_needs needs[IP_FAMILIES])
{
    struct firewall *f = NEW(struct firewall);
    f->env = env;
    f->kernel = kernel;
    memcpy(f->needs, needs, sizeof f->needs);
    timer_init(&f->retry, retry);
    deferred_init(&f->end, end);
    return f;
}

void firewall_close(struct firewall *f, void (*closed)(void *arg), void *arg)
{
    closing_begin(&f->close, closed, arg);
    loop_timer_stop(&f->env->loop, &f->retry);
    if (f->state == FIREWALL_IDLE)
        loop_defer(&f->env->loop, &f->end);
    else
        proc_run_kill(&f->env->proc, &f->command);
}

/* --- removal --- */

static void remove_from(struct firewall *f, size_t variant)
{
    buf_reset(&f->input);
    for (f->current = variant; f->current < IPTABLES_VARIANTS; f->current++) {
        const struct iptables_variant *v = &iptables_variants[f->current];
        if (!v->legacy || netfilter_legacy(v->family, "filter") != 0) {
            command(f, FIREWALL_LISTING);
            return;
        }
    }
    loop_defer(&f->env->loop, &f->end);
}

static void removal_commanded(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct firewall *f = run->data;
    SCOPED(buf_release) struct buf changes = {0};
    if (f->state == FIREWALL_LISTING && status == 0 && exit->code == 0 && exit->signal == 0) {
        iptables_chain_remove(buf_slice(&run->output), "FORWARD", "KEELSON-FORWARD", &changes);
        iptables_chain_remove(buf_slice(&run->output), "INPUT", "KEELSON-INPUT", &changes);
    }
    buf_release(&run->output);
    buf_release(&run->errors);
    if (changes.size > 0) {
        buf_printf(&f->input, "*filter\n%sCOMMIT\n", changes.data);
        command(f, FIREWALL_WRITING);
    } else {
        remove_from(f, f->current + 1);
    }
}

void firewall_remove(struct env *env, void (*done)(void *arg), void *arg)
{
    struct firewall *f = NEW(struct firewall);
    *f = (struct firewall){.env = env, .removes = true};
    closing_begin(&f->close, done, arg);
    deferred_init(&f->end, end);
    remove_from(f, 0);
}
