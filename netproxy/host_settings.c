/* One command for each setting of the host; see host_settings.h. */
#include "common/base.h"
#include "netproxy/host_settings.h"

#include "common/closing.h"
#include "common/mem.h"
#include "common/uv/uv_host_probe.h"
#include "netproxy/routes/route_table.h"
#include "netproxy/services/forwarding.h"
#include "netproxy/services/iptables.h"

#define COMMAND_WAIT_MS 10000
#define WORDS_MAX 8
#define SETTINGS_MAX 12
#define WHY_BYTES 200

#define ENABLE(sysctl) .name = sysctl, .holds = host_sysctl_is_on, .words = {"sysctl", "-qw", sysctl "=1"}

enum failure { FAILURE_STOPS, FAILURE_WARNS, FAILURE_IS_USUAL };

struct setting {
    bool is_due;
    const char *name;
    bool (*holds)(const char *name); /* NULL: it is set only once */
    const char *words[WORDS_MAX];
    enum failure failure;
    const char *warning; /* the message with FAILURE_WARNS; NULL: a general one */
    bool has_held;
};

struct host_settings {
    struct host_settings_options o;
    struct buf conntrack_script;
    struct setting settings[SETTINGS_MAX], *running;
    struct proc_run command;
    struct deferred end;
    struct closing close;
};

static void list_settings(struct host_settings *h)
{
    const struct host_settings_options *o = &h->o;
    const bool four = o->cidr != NULL, six = o->cidr6 != NULL;
    const struct setting all[SETTINGS_MAX] = {
        {o->hands_over, "disabled parts", .words = {"sh", "-c", iptables_hand_over_script}},
        {o->former_dns_address != NULL, .words = {"ip", "addr", "del", o->former_dns_address, "dev", "lo"},
         .failure = FAILURE_IS_USUAL},

        /* Pods may run before the API responds, and so before there are tunnels. */
        {o->encrypts && four, o->cidr,
         .words = {"ip", "route", "replace", "unreachable", o->cidr, "proto", ROUTE_PROTOCOL}},
        {o->encrypts && six, o->cidr6,
         .words = {"ip", "route", "replace", "unreachable", o->cidr6, "proto", ROUTE_PROTOCOL}},

        {four, "net.ipv4.ip_forward", host_sysctl_is_on, .words = {"sh", "-c", FORWARDING_IPV4_SCRIPT}},
        {six, "net.ipv6.conf.all.forwarding", host_sysctl_is_on, .words = {"sh", "-c", FORWARDING_IPV6_SCRIPT}},
        {four, ENABLE("net.ipv4.conf.all.route_localnet")}, /* for node ports on 127.0.0.1 */

        /* Replies between pods of one bridge must pass the rules that translated the request. The module may be built
         * in, loaded by systemd, or absent. */
        {true, .words = {"modprobe", "-q", "br_netfilter"}, .failure = FAILURE_IS_USUAL},
        {true, ENABLE("net.bridge.bridge-nf-call-iptables"), .failure = FAILURE_WARNS,
         .warning =
             "the kernel lacks br_netfilter, so NetworkPolicies and Services do not work between the pods of one "
             "bridge: run modprobe br_netfilter"},
        {six, ENABLE("net.bridge.bridge-nf-call-ip6tables"), .failure = FAILURE_IS_USUAL},

        {h->conntrack_script.size > 0, "the limits of connection tracking",
         .words = {"sh", "-c", h->conntrack_script.data}, .failure = FAILURE_WARNS},
        {o->dns_address[0] != '\0', o->dns_address, host_has_address,
         .words = {"ip", "addr", "replace", o->dns_address, "dev", "lo"}},
    };
    memcpy(h->settings, all, sizeof all);
}

static size_t first_due(const struct host_settings *h)
{
    size_t i = 0;
    while (i < SETTINGS_MAX && !h->settings[i].is_due)
        i++;
    return i;
}

static void continue_after(struct host_settings *h, struct setting *s, const struct err *why)
{
    if (why->code != 0 && s->failure == FAILURE_STOPS) {
        h->o.applied(h->o.arg, why);
        return;
    }
    if (why->code != 0)
        log_warn(h->o.env->log, s->warning != NULL ? s->warning : "cannot change a setting of the host",
                 "reason=\"%s\"", why->message);

    s->is_due = false;
    s->has_held = s->has_held || (s->holds != NULL && s->holds(s->name));
    host_settings_apply(h);
}

static void on_exit_of_command(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct host_settings *h = run->data;
    struct setting *s = h->running;
    struct err why = {0};
    h->running = NULL;

    const bool has_failed = status != 0 || exit->code != 0 || exit->signal != 0;
    if (has_failed && s->failure != FAILURE_IS_USUAL) {
        buf_append_str(&run->errors, status != 0 ? run->err.message : "");
        (void)err_set(&why, ERR_IO, "%s: %.*s", s->name, WHY_BYTES, run->errors.data);
    }
    buf_release(&run->output);
    buf_release(&run->errors);

    if (h->close.begun)
        loop_defer(&h->o.env->loop, &h->end);
    else
        continue_after(h, s, &why);
}

void host_settings_apply(struct host_settings *h)
{
    ASSERT(h->running == NULL);

    const size_t next = first_due(h);
    if (next == SETTINGS_MAX) {
        h->o.applied(h->o.arg, NULL);
        return;
    }

    h->running = &h->settings[next];
    h->command = (struct proc_run){.argv = h->running->words,
                                   .stdout_fd = -1,
                                   .stderr_fd = -1,
                                   .timeout_ms = COMMAND_WAIT_MS,
                                   .done = on_exit_of_command,
                                   .data = h};
    proc_run(&h->o.env->proc, &h->command);
}

const char *host_settings_take_lost(struct host_settings *h)
{
    for (struct setting *s = h->settings; s < h->settings + SETTINGS_MAX; s++) {
        if (s->has_held && !s->is_due && !s->holds(s->name)) {
            s->is_due = true;
            return s->name;
        }
    }
    return NULL;
}

bool host_settings_are_due(const struct host_settings *h) { return h->running == NULL && first_due(h) < SETTINGS_MAX; }

static void end(struct deferred *d)
{
    struct host_settings *h = container_of(d, struct host_settings, end);
    buf_release(&h->conntrack_script);
    closing_free(h->close, h);
}

struct host_settings *host_settings_new(const struct host_settings_options *o)
{
    struct host_settings *h = NEW(struct host_settings);
    h->o = *o;
    deferred_init(&h->end, end);

    conntrack_limits_script(&o->conntrack, CONNTRACK_DIRECTORY, &h->conntrack_script);
    list_settings(h);
    return h;
}

void host_settings_close(struct host_settings *h, void (*closed)(void *arg), void *arg)
{
    closing_begin(&h->close, closed, arg);
    if (h->running != NULL)
        proc_run_kill(&h->o.env->proc, &h->command);
    else
        loop_defer(&h->o.env->loop, &h->end);
}
