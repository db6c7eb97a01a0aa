/* The checks of keelson doctor for states in which this host's processes cannot work, so that their own checks would
 * only mislead: an unfinished command, a retired master, a lost address, and a pod range that another node has. */
#include "common/base.h"
#include "tools/keelson/doctor/doctor.h"

#include "common/mem.h"
#include "tools/keelson/install/install.h"
#include "tools/keelson/membership/retirement.h"
#include "tools/keelson/state/unfinished.h"

static void report_unfinished(void *arg, const char *arguments)
{
    struct doctor *d = arg;
    SCOPED_TEXT char *remedy = mem_printf("on %s: keelson %s", d->c->host.name, arguments);
    doctor_report(d, remedy, "keelson %.*s is still running on this host, or has not finished",
                  (int)strcspn(arguments, " "), arguments);
}

static bool unfinished(struct doctor *d, const char *command)
{
    SCOPED(buf_release) struct buf arguments = {0};
    const bool is = unfinished_is(d->c, command) && unfinished_read(d->c, &arguments);
    if (is)
        report_unfinished(d, arguments.data);
    return is;
}

/* init, and all commands of older releases, leave no record but `exists`. */
static bool never_finished(struct doctor *d)
{
    if (!d->c->exists)
        report_unfinished(d, install_is_founder(d->c) ? "init" : "join");
    return !d->c->exists;
}

/* Leaves a placeholder if the host has no address, or several. */
static void suggest_address(const struct cluster *c, char ret[IP_TEXT_MAX])
{
    if (install_find_address(c->ipv6, ret, NULL) != 0)
        memcpy(ret, "ADDRESS", sizeof "ADDRESS");
}

static bool retired(struct doctor *d)
{
    const struct cluster *c = d->c;
    const enum retirement s = retirement_check(c);
    struct buf remedy = {0};
    char address[IP_TEXT_MAX];
    if (s == RETIREMENT_NONE)
        return false;
    buf_printf(&remedy, "on a master: keelson token --master\non %s: the printed command%s", c->host.name,
               c->host.witness ? ", with --witness in place of --master" : "");
    if (!install_has_address(c->members[0].address)) {
        suggest_address(c, address);
        buf_printf(&remedy, ", %s --address %s", c->host.witness ? "and" : "with", address);
    }
    buf_printf(&remedy, "\nits old store is then set aside; to uninstall this host instead, run keelson down");
    doctor_report(d, remedy.data, "this %s %s", c->members[0].name, retirement_text(s));
    buf_release(&remedy);
    return true;
}

static bool lost_address(struct doctor *d)
{
    char address[IP_TEXT_MAX];
    if (install_has_address(d->c->members[0].address))
        return false;
    suggest_address(d->c, address);
    SCOPED_TEXT char *remedy = mem_printf("give the host that address again, or move it to its new one:\n"
                                          "on %s: keelson join --address %s",
                                          d->c->host.name, address);
    doctor_report(d, remedy, "this host no longer has its address %s", d->c->members[0].address);
    return true;
}

static struct slice name_of(const struct json *node) { return json_string_at(node, "metadata.name"); }

/* If two Nodes have one range, which older releases let happen, the older Node keeps it. */
static bool yields_to(const struct json *own, const struct json *other)
{
    const int order = slice_compare(json_string_at(own, "metadata.creationTimestamp"),
                                    json_string_at(other, "metadata.creationTimestamp"));
    return order > 0 || (order == 0 && slice_compare(name_of(own), name_of(other)) > 0);
}

static void judge_pod_range(struct doctor *d, const struct json *nodes)
{
    const struct cluster *c = d->c;
    const struct json *own = NULL, *holder = NULL;
    struct slice ranges = slice_str(c->host.pod_cidr);
    const struct slice range = slice_cut(&ranges, ',');
    for (struct json_iterator i = json_iterate(nodes); json_next(&i);)
        if (slice_is(name_of(i.value), c->host.name))
            own = i.value;
        else if (slice_equal(json_string_at(i.value, "spec.podCIDR"), range))
            holder = i.value;
    const struct slice given = json_string_at(own, "spec.podCIDR");
    const bool shared = slice_equal(given, range);
    if (given.size == 0 || (shared && (holder == NULL || !yields_to(own, holder))))
        return;
    SCOPED(buf_release) struct buf remedy = {0};
    if (shared)
        buf_printf(&remedy, "on a master: kubectl delete node %s\n", c->host.name);
    buf_printf(&remedy, "on %s: keelson join\nthis restarts the node's pods with new addresses", c->host.name);
    if (holder != NULL)
        doctor_report(d, remedy.data, "this node's pod range %.*s is taken by the node %.*s", SLICE_ARGS(range),
                      SLICE_ARGS(name_of(holder)));
    else
        doctor_report(d, remedy.data, "this node uses the pod range %.*s, but its Node has %.*s", SLICE_ARGS(range),
                      SLICE_ARGS(given));
}

static bool pod_range(struct doctor *d)
{
    const unsigned before = d->found;
    SCOPED_DOC struct json_doc *doc = json_doc_new();
    struct json *list;
    struct err why;
    if (d->c->host.pod_cidr[0] != '\0' && d->api != NULL &&
        api_request(d->api, "GET", "/api/v1/nodes", NULL, doc, &list, &why) == 200)
        judge_pod_range(d, json_get(list, "items"));
    return d->found > before;
}

enum doctor_scope doctor_host_state(struct doctor *d)
{
    if (!d->c->installed)
        return DOCTOR_ALL;
    if (unfinished(d, "down") || retired(d) || unfinished(d, "snapshot") || unfinished(d, "recover") || lost_address(d))
        return DOCTOR_MACHINE;
    unfinished_changes(d->c, report_unfinished, d);
    /* These need a working cluster, so its problems are shown too. */
    return unfinished(d, "join") || never_finished(d) || pod_range(d) ? DOCTOR_CLUSTER : DOCTOR_ALL;
}
