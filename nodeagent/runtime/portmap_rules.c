/* Removes portmap's rules with iptables, or with nft if a saved ruleset has made them native; see portmap_rules.h. */
#include "common/base.h"
#include "nodeagent/runtime/portmap_rules.h"

#include "common/map.h"
#include "common/mem.h"
#include "common/uv/uv_netfilter.h"

#define DISPATCH "CNI-HOSTPORT-DNAT"
#define COMMAND_WAIT_MS 30000
#define RETRY_MS 5000

struct portmap_rules {
    struct env *env;
    const char *pod_cidr;
    struct netfilter *kernel;
    struct family {
        uint64_t sum; /* the table's checksum before the last command */
        bool is_known, is_due;
    } families[IP_FAMILIES], *current; /* NULL: no command runs */
    uint64_t retry_at_ms;
    const char *words[7];
    struct buf input;
    struct proc_run command;
    void (*stopped)(void *arg); /* NULL: not stopping */
    void *stopped_arg;
};

/* Arguments: "ip" or "ip6", and 1 to remove unused shared chains in any case. Later they may be those of a plugin that is
 * adding its first port. Prints the table if iptables cannot read it. A rule with further conditions is not keelson's. */
static const char script[] =
    "rules=$($1tables -w 10 -t nat -S) || exec nft -a list table $1 nat\n"
    "printf '%s\\n' \"$rules\" | awk -v unused=$2 '\n"
    "    /^-A " DISPATCH
    " -p [a-z]+ -m comment [^ ]+ .dnat name: ..keelson.. id: [^ ]+ -m multiport [^ ]+ [^ ]+ -j / {\n"
    "        own[$NF]; unused = 1; sub(/^-A/, \"-D\"); print; next }\n"
    "    /^-A " DISPATCH " / { others = 1 }\n"
    "    /^-A [A-Z]+ .*-j CNI-HOSTPORT-/ { sub(/^-A/, \"-D\"); jumps = jumps $0 \"\\n\" }\n"
    "    /^-N CNI-HOSTPORT-/ { shared[$2] }\n"
    "    BEGIN { print \"*nat\" }\n"
    "    END { if (unused && !others) { printf \"%s\", jumps; for (c in shared) own[c] }\n"
    "        for (c in own) print \"-F \" c; for (c in own) print \"-X \" c; print \"COMMIT\" }' |\n"
    "    $1tables-restore -w 10 --noflush\n";

/* --- native rules --- */

/* Empty if the line lacks `mark`. */
static struct slice word_after(struct slice line, const char *mark)
{
    const char *at = line.size == 0 ? NULL : memmem(line.data, line.size, mark, strlen(mark));
    struct slice rest = at == NULL ? SLICE("") : slice_from(line, (size_t)(at - line.data) + strlen(mark));
    return slice_cut(&rest, ' ');
}

/* `target` is "10.244.0.2:80" or "[fd00::2]:80". */
static bool is_own(struct slice target, const char *pod_cidr)
{
    const bool is_v6 = slice_has_prefix(target, SLICE("["));
    struct slice rest = slice_from(target, is_v6);
    struct ip_range network;
    struct ip address;
    if (!ip_read(slice_cut(&rest, is_v6 ? ']' : ':'), &address))
        return false;
    for (rest = slice_str(pod_cidr); rest.size > 0;)
        if (ip_network_read(slice_cut(&rest, ','), &network) && ip_range_has(&network, &address))
            return true;
    return false;
}

struct reader {
    struct slice rest, line, chain;
};

static bool next_line(struct reader *r)
{
    const bool has_more = r->rest.size > 0;
    r->line = slice_cut(&r->rest, '\n');
    if (slice_has_prefix(r->line, SLICE("\tchain ")))
        r->chain = word_after(r->line, "chain ");
    return has_more;
}

/* The comments that name a rule's network do not survive every version of nft, so its target decides. */
static void find_others(struct slice listing, const char *pod_cidr, struct map *ret_chains)
{
    for (struct reader r = {.rest = listing}; next_line(&r);) {
        const struct slice target = word_after(r.line, "dnat to ");
        const bool is_other = target.size > 0 ? !is_own(target, pod_cidr) : word_after(r.line, "xt target ").size > 0;
        if (is_other && slice_has_prefix(r.chain, SLICE("CNI-DN-")))
            map_put(ret_chains, r.chain, ret_chains);
    }
}

static bool goes(struct slice chain, const struct map *others)
{
    if (slice_has_prefix(chain, SLICE("CNI-HOSTPORT-")))
        return others->size == 0;
    return slice_has_prefix(chain, SLICE("CNI-DN-")) && map_get(others, chain) == NULL;
}

void portmap_rules_removal(struct slice listing, const char *pod_cidr, struct buf *out)
{
    SCOPED(map_release) struct map others = {};
    SCOPED(buf_release) struct buf deletions = {};
    const struct slice family = word_after(listing, "table ");
    find_others(listing, pod_cidr, &others);

    for (struct reader r = {.rest = listing}; next_line(&r);) {
        if (slice_has_prefix(r.line, SLICE("\tchain ")) && goes(r.chain, &others)) {
            buf_printf(out, "flush chain %.*s nat %.*s\n", SLICE_ARGS(family), SLICE_ARGS(r.chain));
            buf_printf(&deletions, "delete chain %.*s nat %.*s\n", SLICE_ARGS(family), SLICE_ARGS(r.chain));
        } else if (!goes(r.chain, &others) && goes(word_after(r.line, "jump "), &others)) {
            const struct slice handle = word_after(r.line, "# handle ");
            buf_printf(out, "delete rule %.*s nat %.*s handle %.*s\n", SLICE_ARGS(family), SLICE_ARGS(r.chain),
                       SLICE_ARGS(handle));
        }
    }
    buf_append_slice(out, buf_slice(&deletions));
}

/* --- the commands --- */

static void on_done(struct proc_run *run, int status, const struct proc_exit *exit);

static void run_words(struct portmap_rules *r)
{
    r->command =
        (struct proc_run){.argv = r->words,
                          .input = buf_slice(&r->input),
                          .stdout_fd = -1,
                          .stderr_fd = -1,
                          .timeout_ms = COMMAND_WAIT_MS,
                          .output_bytes_max = 64 * PROC_OUTPUT_MAX, /* the proxy mode iptables shares the table */
                          .done = on_done,
                          .data = r};
    proc_run(&r->env->proc, &r->command);
}

static void on_done(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct portmap_rules *r = run->data;
    const bool has_failed = status != 0 || exit->code != 0 || exit->signal != 0;
    buf_reset(&r->input);
    if (!has_failed)
        portmap_rules_removal(buf_slice(&run->output), r->pod_cidr, &r->input);
    if (has_failed && r->stopped == NULL) {
        buf_append_str(&run->errors, status != 0 ? run->err.message : "");
        log_error(r->env->log, "cannot remove portmap's former rules", "reason=\"%.200s\" retry_ms=%d",
                  run->errors.size > 0 ? run->errors.data : "", RETRY_MS);
        r->retry_at_ms = clock_monotonic_ms(&r->env->clock) + RETRY_MS;
    }
    buf_release(&run->output);
    buf_release(&run->errors);

    if (r->stopped != NULL) {
        r->stopped(r->stopped_arg);
    } else if (r->input.size > 0) {
        log_warn(r->env->log, "removing the host ports that a saved ruleset has brought back", "family=%s",
                 r->words[4]);
        memcpy(r->words, (const char *[]){"nft", "-f", "-", NULL}, 4 * sizeof *r->words);
        run_words(r);
    } else {
        r->current->is_due = has_failed;
        r->current->is_known = r->current->is_known || !has_failed;
        r->current = NULL;
    }
}

/* iptables-legacy tells only the size of its table. It does not get rules from a saved ruleset. */
static void inspect(struct portmap_rules *r, enum ip_family family)
{
    struct family *f = &r->families[family];
    const bool has_chain = netfilter_has_chain(r->kernel, family, "nat", DISPATCH);
    const uint64_t sum =
        has_chain ? netfilter_table(r->kernel, family, "nat") * 31 + netfilter_rules(r->kernel, family, "nat", DISPATCH)
                  : 0;
    f->is_due = has_chain ? f->is_due || sum != f->sum : !f->is_known && netfilter_legacy(family, "nat") != 0;
    f->is_known = f->is_known || !f->is_due;
    f->sum = sum;
}

void portmap_rules_check(struct portmap_rules *r)
{
    if (r->current != NULL || clock_monotonic_ms(&r->env->clock) < r->retry_at_ms)
        return;

    const bool has_changed = netfilter_changed(r->kernel);
    for (enum ip_family family = 0; family < IP_FAMILIES; family++) {
        struct family *f = &r->families[family];
        if (has_changed)
            inspect(r, family);
        if (!f->is_due || r->current != NULL)
            continue;

        const char *const words[] = {"sh", "-c", script, "sh", family == IP_V6 ? "ip6" : "ip", f->is_known ? "0" : "1",
                                     NULL};
        memcpy(r->words, words, sizeof words);
        r->current = f;
        run_words(r);
    }
}

struct portmap_rules *portmap_rules_new(struct env *env, const char *pod_cidr)
{
    struct portmap_rules *r = NEW(struct portmap_rules);
    *r = (struct portmap_rules){.env = env, .pod_cidr = pod_cidr, .kernel = netfilter_new()};
    return r;
}

void portmap_rules_stop(struct portmap_rules *r, void (*stopped)(void *arg), void *arg)
{
    r->stopped = stopped;
    r->stopped_arg = arg;
    if (r->current != NULL)
        proc_run_kill(&r->env->proc, &r->command);
    else
        stopped(arg);
}

void portmap_rules_free(struct portmap_rules *r)
{
    netfilter_free(r->kernel);
    buf_release(&r->input);
    mem_free(r);
}
