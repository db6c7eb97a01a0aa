/* Reads the signs of common/kube/slowness.h, and the nodes' reports; see slow_responses.h. */
#include "common/base.h"
#include "tools/keelson/health/slow_responses.h"

#include <stdio.h>
#include <sys/stat.h>
#include <time.h>

#include "common/crypto/tls.h"
#include "common/decimal.h"
#include "common/kube/slowness.h"
#include "common/map.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/membership/clocks.h"

#define RECENT_S 300
#define RECENTLY "in the last five minutes"
#define REQUEST_MS 5000
#define NODES_NAMED_MAX 10

/* Advances `rest` past the next recent sample of the metric. *ret_labels begins with the value of its first label. */
static bool next_recent(struct slice *rest, struct slice metric, struct slice *ret_labels)
{
    while (rest->size > 0) {
        struct slice value = slice_cut(rest, '\n'), series = slice_cut(&value, ' ');
        if (!slice_has_prefix(series, metric) || decimal_parse(value, INT64_MAX) < time(NULL) - RECENT_S)
            continue;

        (void)slice_cut(&series, '"');
        *ret_labels = series;
        return true;
    }
    return false;
}

/* Takes ownership of the text. */
static void add(const struct health_probe *f, char *text, struct json *list)
{
    json_append(list, json_new_string(f->d, slice_str(text)));
    mem_free(text);
}

/* --- links --- */

static char *slow_link_path(const struct cluster *c)
{
    return mem_printf("%s/apiservers" SLOW_LINK_SUFFIX, c->directory);
}

bool slow_responses_here(const struct cluster *c)
{
    struct stat file;
    SCOPED_TEXT char *path = slow_link_path(c);
    return stat(path, &file) == 0 && time_is_recent(file.st_mtime, time(NULL), RECENT_S);
}

/* `master` is NULL if it is not known. */
static void add_link(const struct health_probe *f, struct slice host, const char *master, struct json *list)
{
    add(f,
        mem_printf(
            "the link of %.*s is slow, or its master%s%s is overloaded: responses took a second or more " RECENTLY,
            SLICE_ARGS(host), master == NULL ? "" : " ", master == NULL ? "" : master),
        list);
}

/* The load balancer has recorded its address. Only a master knows its name. */
static const char *slow_master(const struct cluster *c, const struct health_probe *f)
{
    struct api_server servers[STORE_MEMBERS_MAX];
    SCOPED(buf_release) struct buf address = {0};
    SCOPED_TEXT char *path = slow_link_path(c);
    const size_t count = text_file_read(path, &address, NULL) == 0 ? health_probe_api_servers(c, f, servers) : 0;
    const char *name = address.size == 0 ? NULL : json_string(json_new_string(f->d, buf_slice(&address))).data;
    for (size_t i = 0; i < count; i++)
        name = slice_is(buf_slice(&address), servers[i].address) ? servers[i].master : name;

    return name;
}

static void add_nodes(const struct health_probe *f, struct json *list)
{
    unsigned count = 0;
    for (struct json_iterator i = json_iterate(f->nodes); json_next(&i);) {
        const struct slice name = json_string_at(i.value, "metadata.name");
        const bool is_slow = json_bool_at(health_probe_node_report(f, i.value), "slowLink", false);
        if (is_slow && node_is_ready(i.value) && !slice_is(name, f->host) && ++count <= NODES_NAMED_MAX)
            add_link(f, name, NULL, list);
    }

    if (count > NODES_NAMED_MAX)
        add(f, mem_printf("%u more nodes have a slow link", count - NODES_NAMED_MAX), list);
}

/* --- the masters of a local cluster --- */

static bool is_silent(const struct members_state *s, const struct member *master)
{
    char address[80];
    plan_store_address(master, address, sizeof address);
    for (const struct member_state *m = s->list; m < s->list + s->count; m++)
        if (strcmp(m->address, address) == 0)
            return !m->responds;
    return false;
}

/* No problem, because such a process may be starting, or out of reach only for this command. */
static void add_silent(const struct health_probe *f, const char *what, const struct member *master, struct json *list)
{
    add(f, mem_printf("the %s of %s runs, but does not respond", what, master->name), list);
}

static void add_silent_stores(const struct cluster *c, const struct health_probe *f, struct json *list)
{
    for (const struct member *m = c->members; m < c->members + c->masters; m++)
        if (is_silent(&f->masters, m) && process_state(c, m, "raftstore", NULL) == PROCESS_RUNNING)
            add_silent(f, "store", m, list);
}

/* Their ports are in the master's network namespace, so its API server relays the request. A process that does not run
 * refuses the connection. */
static void add_silent_leaders(struct api *a, const struct health_probe *f, const struct member *master,
                               struct json *list)
{
    struct err why;
    if (api_text(a, "/metrics?component=controllers", NULL, &why) == ERR_TIMEOUT)
        add_silent(f, "controllers' process", master, list);
    if (api_text(a, "/metrics?component=scheduler", NULL, &why) == ERR_TIMEOUT)
        add_silent(f, "scheduler", master, list);
}

/* --- API servers and their webhooks --- */

/* master_checks.c judges the API servers of installed hosts. */
static void ask_api_servers(const struct cluster *c, const struct health_probe *f, struct buf *metrics,
                            struct json *list)
{
    struct tls *tls = cluster_identity(c, "ca", "admin", NULL);
    struct api_server servers[STORE_MEMBERS_MAX];
    const size_t count = tls == NULL ? 0 : health_probe_api_servers(c, f, servers);
    for (size_t i = 0; i < count; i++) {
        SCOPED_API struct api *a =
            api_open(&(struct api_options){.address = servers[i].address, .tls = tls, .timeout_ms = REQUEST_MS});
        struct err why;
        const int status = api_text(a, "/metrics", metrics, &why);
        if (!c->installed && status == 200)
            add_silent_leaders(a, f, &c->members[i], list);
        else if (!c->installed && status == ERR_TIMEOUT &&
                 process_state(c, &c->members[i], "apiserver", NULL) == PROCESS_RUNNING)
            add_silent(f, "API server", &c->members[i], list);
    }
    tls_unref(tls);
}

static char *describe_slow(struct slice labels)
{
    const struct slice name = slice_cut(&labels, '"');
    return mem_printf("the webhook %.*s is slow: a call took a second or more " RECENTLY, SLICE_ARGS(name));
}

static char *describe_failed(struct slice labels)
{
    const struct slice configuration = slice_cut(&labels, '"');
    (void)slice_cut(&labels, '"');
    const struct slice name = slice_cut(&labels, '"');
    return mem_printf("the webhook %.*s has failed " RECENTLY ", and requests were refused; if that blocks its own "
                      "repair, let requests pass until it runs: kubectl patch %.*s -p "
                      "'{\"webhooks\":[{\"name\":\"%.*s\",\"failurePolicy\":\"Ignore\"}]}'",
                      SLICE_ARGS(name), SLICE_ARGS(configuration), SLICE_ARGS(name));
}

/* Several API servers may name the same webhook. */
static void add_webhooks(const struct health_probe *f, struct slice metrics, struct slice metric,
                         char *(*describe)(struct slice labels), struct json *list)
{
    SCOPED(map_release) struct map named = {0};
    for (struct slice labels; next_recent(&metrics, metric, &labels);)
        if (map_put(&named, labels, list) == NULL)
            add(f, describe(labels), list);
}

static void add_api_servers(const struct cluster *c, const struct health_probe *f, struct json *list)
{
    SCOPED(buf_release) struct buf metrics = {0};
    ask_api_servers(c, f, &metrics, list);
    add_webhooks(f, buf_slice(&metrics), SLICE(SLOW_WEBHOOK_METRIC), describe_slow, list);
    add_webhooks(f, buf_slice(&metrics), SLICE(FAILED_WEBHOOK_METRIC), describe_failed, list);
}

/* --- all --- */

struct collecting {
    const struct health_probe *facts;
    struct json *list;
};

static void add_delay(void *arg, const char *remedy, const char *problem)
{
    const struct collecting *to = arg;
    add(to->facts, mem_printf("%s; %s", problem, remedy), to->list);
}

struct json *slow_responses_collect(const struct cluster *c, const struct health_probe *f)
{
    struct json *list = json_new_array(f->d);
    verdict_on_delays(f, &(struct verdict){add_delay, &(struct collecting){f, list}});
    verdict_on_hosts(f, &(struct verdict){add_delay, &(struct collecting){f, list}});
    if (!c->installed)
        add_silent_stores(c, f, list);
    if (f->link_is_slow)
        add_link(f, slice_str(f->host), slow_master(c, f), list);
    add_nodes(f, list);
    if (f->pods.code != 0)
        add(f, mem_printf("not all pending pods were checked: %s", f->pods.message), list);
    if (cluster_has_master(c) && (f->api.code == 0 || !c->installed))
        add_api_servers(c, f, list);
    return list;
}

void slow_responses_print(const struct cluster *c, const struct health_probe *f)
{
    for (struct json_iterator i = json_iterate(slow_responses_collect(c, f)); json_next(&i);)
        (void)printf("warning: %s\n", json_string(i.value).data);
}
