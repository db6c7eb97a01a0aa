/* Reads the output of `iptables -S` and writes input for iptables-restore; see iptables_chain.h. */
#include "common/base.h"

#include "common/iptables_chain.h"

#include <stdio.h>

const struct iptables_variant iptables_variants[IPTABLES_VARIANTS] = {
    {"iptables-nft", "iptables-nft-restore", IP_V4, false},
    {"iptables-legacy", "iptables-legacy-restore", IP_V4, true},
    {"ip6tables-nft", "ip6tables-nft-restore", IP_V6, false},
    {"ip6tables-legacy", "ip6tables-legacy-restore", IP_V6, true},
};

/* A rule that ends the chain for every packet, or after which ufw logs every packet as blocked. */
static bool is_default(struct slice rule)
{
    return slice_is(rule, "-j DROP") || slice_has_prefix(rule, SLICE("-j REJECT")) ||
           slice_has_prefix(rule, SLICE("-j ufw-after-logging-")) ||
           slice_has_prefix(rule, SLICE("-j ufw6-after-logging-"));
}

struct chain_state {
    bool exists;           /* our chain */
    unsigned rules;        /* rules in our chain */
    unsigned jumps, place; /* to our chain; the number of the last such rule */
    unsigned before;       /* others' rules before the default */
};

static struct chain_state read_chain(struct slice listing, const char *hook, const char *own)
{
    struct chain_state s = {.rules = 0};
    char jump[40];
    unsigned number = 0;
    bool ended = false;
    (void)snprintf(jump, sizeof jump, "-j %s", own);
    while (listing.size > 0) {
        struct slice rule = slice_cut(&listing, '\n');
        const struct slice verb = slice_cut(&rule, ' '), chain = slice_cut(&rule, ' ');
        s.exists = s.exists || slice_is(chain, own);
        if (!slice_is(verb, "-A"))
            continue;
        s.rules += slice_is(chain, own);
        if (!slice_is(chain, hook))
            continue;
        number++;
        ended = ended || is_default(rule);
        if (slice_is(rule, jump)) {
            s.jumps++;
            s.place = number;
        } else if (!ended) {
            s.before++;
        }
    }
    return s;
}

void iptables_chain_put(struct slice listing, const char *hook, const char *own, struct slice rules, bool rewrite,
                        struct buf *out)
{
    const struct chain_state s = read_chain(listing, hook, own);
    unsigned count = 0;
    for (size_t i = 0; i < rules.size; i++)
        count += rules.data[i] == '\n';
    if (!rewrite && s.rules == count && s.jumps == 1 && s.place == s.before + 1)
        return;
    buf_printf(out, ":%s - [0:0]\n", own);
    buf_append_slice(out, rules);
    for (unsigned i = 0; i < s.jumps; i++)
        buf_printf(out, "-D %s -j %s\n", hook, own);
    buf_printf(out, "-I %s %u -j %s\n", hook, s.before + 1, own);
}

void iptables_chain_remove(struct slice listing, const char *hook, const char *own, struct buf *out)
{
    const struct chain_state s = read_chain(listing, hook, own);
    for (unsigned i = 0; i < s.jumps; i++)
        buf_printf(out, "-D %s -j %s\n", hook, own);
    if (s.exists)
        buf_printf(out, "-F %s\n-X %s\n", own, own);
}
