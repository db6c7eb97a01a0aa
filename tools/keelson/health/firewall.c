/* Analyzes a firewall's listing; see firewall.h. */
#include "common/base.h"
#include "tools/keelson/health/firewall.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

enum hook { HOOK_INPUT, HOOK_FORWARD, HOOK_OUTPUT };

/* One line of either syntax. */
struct line {
    struct slice text; /* without its chain */
    enum hook hook;
    bool in_base_chain;
};

struct reader {
    struct slice rest;
    struct line line;
};

static bool has(struct slice text, const char *part)
{
    return text.size > 0 && memmem(text.data, text.size, part, strlen(part)) != NULL;
}

/* Chains other than base chains are classified by their names, as ufw, firewalld and Docker choose them. */
static enum hook hook_named(struct slice name)
{
    char lower[64] = "";
    for (size_t i = 0; i < MIN(name.size, sizeof lower - 1); i++)
        lower[i] = (char)tolower((unsigned char)name.data[i]);
    if (strstr(lower, "forward") != NULL || strstr(lower, "fwd") != NULL || strstr(lower, "docker") != NULL)
        return HOOK_FORWARD;
    return strstr(lower, "output") != NULL || strstr(lower, "_out") != NULL ? HOOK_OUTPUT : HOOK_INPUT;
}

static bool next_line(struct reader *r)
{
    if (r->rest.size == 0)
        return false;
    struct slice text = slice_trim(slice_cut(&r->rest, '\n')), after = text, first = slice_cut(&after, ' ');
    if (slice_is(first, "-A") || slice_has_prefix(first, SLICE(":"))) {
        const struct slice chain = first.data[0] == ':' ? slice_from(first, 1) : slice_cut(&after, ' ');
        r->line = (struct line){after, hook_named(chain), slice_is(chain, "INPUT") || slice_is(chain, "FORWARD")};
    } else if (slice_is(first, "chain")) {
        r->line = (struct line){.hook = hook_named(after)};
    } else if (slice_is(first, "type") && has(text, " hook ")) {
        r->line = (struct line){text,
                                has(text, " hook input ")     ? HOOK_INPUT
                                : has(text, " hook forward ") ? HOOK_FORWARD
                                                              : HOOK_OUTPUT,
                                true};
    } else {
        r->line.text = text;
    }
    return true;
}

/* A policy, or a rule without a condition. */
static bool drops_all(const struct line *l)
{
    static const char *const beginnings[] = {"DROP ", "-j DROP", "-j REJECT", "drop", "reject"};
    bool drops = has(l->text, "policy drop") ||
                 ((slice_has_prefix(l->text, SLICE("counter ")) || slice_has_prefix(l->text, SLICE("log "))) &&
                  (has(l->text, " drop") || has(l->text, " reject")));
    for (size_t i = 0; i < ARRAY_LEN(beginnings); i++)
        drops = drops || slice_has_prefix(l->text, slice_str(beginnings[i]));
    return drops && l->in_base_chain;
}

static bool is_closed(struct slice listing, enum hook hook)
{
    for (struct reader r = {.rest = listing}; next_line(&r);)
        if (r.line.hook == hook && drops_all(&r.line))
            return true;
    return false;
}

/* firewalld sends a source to the chain of its zone. */
static bool accepts(struct slice rule)
{
    return (has(rule, "-j ACCEPT") || has(rule, "accept") || has(rule, "_trusted")) && !has(rule, "policy accept");
}

static bool names_pods(struct slice rule, const char *pods) { return has(rule, pods) || has(rule, "cni0"); }

/* Parses "--dport 6443", "--dports 22,2379:2380", "dport { 22, 2379-2380 }" or "dport @set". */
static bool lists_port(struct slice rule, unsigned long port)
{
    char text[1024];
    const char *at = memmem(rule.data, rule.size, "dport", strlen("dport"));
    (void)snprintf(text, sizeof text, "%.*s", (int)(rule.data + rule.size - at), at);
    char *next = text + strcspn(text, " ");
    for (;;) {
        next += strspn(next, " {,");
        if (!isdigit((unsigned char)*next))
            return *next == '@';
        const unsigned long first = strtoul(next, &next, 10);
        const unsigned long last = *next == ':' || *next == '-' ? strtoul(next + 1, &next, 10) : first;
        if (first <= port && port <= last)
            return true;
    }
}

static bool opens(struct slice rule, const char *pods, const char *protocol, unsigned port, bool from_pods)
{
    const bool names_protocol = has(rule, "tcp") || has(rule, "udp") || has(rule, "icmp") || has(rule, "-p ");
    const bool names_source = has(rule, "-s ") || has(rule, "saddr ") || has(rule, "-i ") || has(rule, "iif");
    if (!accepts(rule) || has(rule, "-i lo ") || has(rule, "\"lo\"") || (names_protocol && !has(rule, protocol)) ||
        (names_source && names_pods(rule, pods) != from_pods))
        return false;
    return has(rule, "dport") ? lists_port(rule, port) : names_source;
}

bool firewall_blocks_port(struct slice listing, const char *pods, const char *protocol, unsigned port, bool from_pods)
{
    for (struct reader r = {.rest = listing}; next_line(&r);)
        if (r.line.hook == HOOK_INPUT && opens(r.line.text, pods, protocol, port, from_pods))
            return false;
    return is_closed(listing, HOOK_INPUT);
}

bool firewall_blocks_forwarding(struct slice listing, const char *pods)
{
    for (struct reader r = {.rest = listing}; next_line(&r);)
        if (r.line.hook == HOOK_FORWARD && accepts(r.line.text) && names_pods(r.line.text, pods))
            return false;
    return is_closed(listing, HOOK_FORWARD);
}

bool firewall_has_former_rules(struct slice ruleset)
{
    bool is_forward = false;
    while (ruleset.size > 0) {
        const struct slice line = slice_trim(slice_cut(&ruleset, '\n'));
        if (slice_has_prefix(line, SLICE("chain ")))
            is_forward = slice_has_prefix(line, SLICE("chain KEELSON-FORWARD "));
        if (slice_has_prefix(line, SLICE("chain CNI-HOSTPORT-")) ||
            (is_forward && slice_has_prefix(line, SLICE("ct mark "))))
            return true;
    }
    return false;
}
