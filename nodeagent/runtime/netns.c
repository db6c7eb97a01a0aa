/*   add:     first plugin ─▶ … ─▶ last ─▶ done          remove:   last plugin ─▶ … ─▶ first ─▶ done
 * Each gets what the one before has answered. One that fails fails the add; the caller's removal then clears all of it away. */
#include "common/base.h"
#include "nodeagent/runtime/netns.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "common/carried.h"
#include "common/encoding/base64.h"
#include "common/encoding/json.h"
#include "common/kube/fields.h"
#include "common/kube/quantity.h"
#include "common/mem.h"
#include "nodeagent/host/host.h"
#include "nodeagent/runtime/cni_config.h"
#include "nodeagent/runtime/runtime_work.h"

#define CRI_CACHE "/var/lib/cni/results"
#define RECORD_BYTES_MAX (1024 * 1024)
#define RATE_MIN 1000 /* bits per second; both limits are Kubernetes' */
#define RATE_MAX 1000000000000000
#define BURST_BITS_MIN (8 * 128 * 1024) /* more than one offloaded TCP segment */

/* --- what is kept until the pod is gone, so that also a later agent can take it away --- */

/* ports-ID, bandwidth-ID: host ports and rate limits in the agent's own network. network-ID: the network that was chosen, with its arguments. */
static char *record_file(const struct netns_call *c, const char *what) { return mem_printf("%s/cni/%s-%s", c->o->root, what, c->id); }

static int record_write(struct netns_call *c)
{
    char *file = record_file(c, c->own ? "ports" : "network"), *folder = mem_printf("%s/cni", c->o->root);
    struct json *record = json_new_object(c->doc);
    int rv = host_mkdirs(folder, 0755, &c->err);
    json_set(c->doc, record, "network", json_copy(c->doc, c->network));
    json_set_str(c->doc, record, "args", c->args);
    if (c->ports != NULL)
        json_set(c->doc, record, "ports", json_copy(c->doc, c->ports));
    if (c->result != NULL)
        json_set(c->doc, record, "result", json_copy(c->doc, c->result));
    if (c->bandwidth != NULL)
        json_set(c->doc, record, "bandwidth", json_copy(c->doc, c->bandwidth));
    if (rv == 0 && c->own && c->bandwidth != NULL) {
        char *limits = record_file(c, "bandwidth");
        rv = host_json_write(limits, c->bandwidth, 0600, &c->err);
        mem_free(limits);
    }
    if (rv == 0 && (!c->own || c->ports != NULL))
        rv = host_json_write(file, c->own ? c->ports : record, 0600, &c->err);
    mem_free(file);
    mem_free(folder);
    return rv;
}

static struct json *record_read(struct netns_call *c, const char *what)
{
    struct json *record = NULL;
    char *file = record_file(c, what);
    (void)host_json_read(file, RECORD_BYTES_MAX, c->doc, &record, NULL); /* absent, or not JSON and so not ours */
    mem_free(file);
    return record;
}

/* Also those that could not be read. */
static int record_remove(struct netns_call *c)
{
    static const char *const kinds[] = {"ports", "network", "bandwidth"};
    int rv = 0;

    for (size_t i = 0; i < ARRAY_LEN(kinds) && rv == 0; i++) {
        char *file = record_file(c, kinds[i]), *temporary = file_temporary_name(file);
        (void)host_remove_empty(temporary, NULL); /* only an interrupted write leaves it */
        rv = host_remove_empty(file, &c->err);
        mem_free(file);
        mem_free(temporary);
    }
    return rv;
}

static bool has_record(const struct netns_call *c) { return !c->own || c->ports != NULL || c->bandwidth != NULL; }

/* The burst is a tenth of a second. containerd passes 4 Gbit, within which no limit applies. */
static int bandwidth_read(struct netns_call *c, const struct json *annotations)
{
    static const struct {
        const char *annotation, *rate, *burst;
    } rows[] = {{"kubernetes.io/ingress-bandwidth", "ingressRate", "ingressBurst"},
                {"kubernetes.io/egress-bandwidth", "egressRate", "egressBurst"}};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct json *text = json_get(annotations, rows[i].annotation);
        struct quantity q;
        if (text == NULL)
            continue;
        const int64_t rate = quantity_parse(json_string(text), &q, NULL) == 0 ? quantity_value(q) : 0;
        if (rate < RATE_MIN || rate > RATE_MAX)
            return err_set(&c->err, ERR_BAD_REQUEST, "annotation %s must be a rate from 1k to 1P bits per second, such as 10M",
                           rows[i].annotation);
        if (c->bandwidth == NULL)
            c->bandwidth = json_new_object(c->doc);
        json_set_int(c->doc, c->bandwidth, rows[i].rate, rate);
        json_set_int(c->doc, c->bandwidth, rows[i].burst, MIN(MAX(rate / 10, (int64_t)BURST_BITS_MIN), (int64_t)UINT32_MAX));
    }
    return 0;
}

static struct json *ports_of(const struct pod *p, struct json_doc *d)
{
    struct json *mappings = json_new_array(d);
    for (size_t i = 0; i < p->port_count; i++) {
        struct json *mapping = json_new_object(d);
        json_set_int(d, mapping, "hostPort", p->ports[i].host_port);
        json_set_int(d, mapping, "containerPort", p->ports[i].container_port);
        json_set_str(d, mapping, "protocol", p->ports[i].protocol);
        if (*p->ports[i].host_ip != '\0')
            json_set_str(d, mapping, "hostIP", p->ports[i].host_ip);
        json_append(mappings, mapping);
    }
    return mappings;
}

/* --- one plugin --- */

static void run_release(struct netns_call *c)
{
    for (size_t i = 0; i < ARRAY_LEN(c->environment); i++)
        mem_free(c->environment[i]);
    mem_free(c->program);
    buf_release(&c->conf);
    buf_release(&c->run.output);
    buf_release(&c->run.errors);
}

static void finish(struct netns_call *c, int status)
{
    if (status == 0 && c->adding && !c->own)
        status = record_write(c);
    else if (status == 0 && !c->adding)
        status = record_remove(c);
    json_doc_free(c->doc);
    mem_free(c->id);
    mem_free(c->args);
    mem_free(c->namespace);
    c->done(c, status, status == 0 ? NULL : &c->err);
}

bool netns_result_addresses(const struct json *result, bool ipv6_first, char ret[ADDRESSES_TEXT_MAX])
{
    ret[0] = '\0';
    for (struct json_iterator i = json_iterate(json_get(result, "ips")); json_next(&i);) {
        const int64_t index = json_int_at(i.value, "interface", -1);
        const struct json *interface = index < 0 ? NULL : json_element(json_get(result, "interfaces"), (size_t)index);
        if (interface == NULL || slice_is(json_string_at(interface, "name"), "eth0"))
            addresses_add(ret, json_string_at(i.value, "address"), ipv6_first);
    }
    addresses_add(ret, json_string_at(result, "ip4.ip"), ipv6_first); /* before version 0.3.0 */
    addresses_add(ret, json_string_at(result, "ip6.ip"), ipv6_first);
    return ret[0] != '\0';
}

static unsigned timeout_ms(const struct netns_call *c) { return c->o->request_ms * (c->adding ? 2 : 1); }

/* The specification's error is {"msg": …, "details": …} on standard output. Plugins also write plain text, to either stream. */
static void put_cause(const struct netns_call *c, const struct json *answer, struct buf *out)
{
    const struct slice message = json_string_at(answer, "msg"), errors = runtime_words(&c->run.errors);
    const struct slice other = errors.size > 0 ? errors : runtime_words(&c->run.output);
    const struct slice parts[] = {message.size > 0 ? message : other, json_string_at(answer, "details")};
    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        if (parts[i].size > 0)
            buf_printf(out, ": %.*s", SLICE_ARGS(parts[i]));
}

/* A plugin that succeeds answers with {"ips": [{"address": "10.244.1.2/24"}]}. */
static int answer_read(struct netns_call *c, const struct proc_exit *exit)
{
    const char *name = strrchr(c->program, '/') + 1;
    struct json *answer = NULL;
    (void)json_parse(c->doc, buf_slice(&c->run.output), &answer, NULL); /* it may print nothing, or plain text */
    if (exit->signal == 0 && exit->code == 0) {
        c->result = c->adding && answer != NULL ? answer : c->result;
        return 0;
    }
    if (exit->signal == SIGKILL && clock_monotonic_ms(&c->env->clock) >= c->late_ms)
        return err_set(&c->err, ERR_TIMEOUT, "network plugin \"%s\" did not respond within %u s (see --runtime-request-timeout)",
                       name, timeout_ms(c) / 1000);

    SCOPED(buf_release) struct buf cause = {};
    if (exit->signal != 0)
        buf_printf(&cause, "was killed by signal %d", exit->signal);
    else
        buf_printf(&cause, "failed with exit code %d", exit->code);
    put_cause(c, answer, &cause);
    return err_set(&c->err, ERR_UNAVAILABLE, "network plugin \"%s\" %s", name, cause.data);
}

static void put_conf(const struct netns_call *c, const struct json *plugin, struct buf *out)
{
    struct json *conf = json_copy(c->doc, plugin);
    json_set_string(c->doc, conf, "cniVersion", json_string_at(c->network, "cniVersion"));
    json_set_string(c->doc, conf, "name", json_string_at(c->network, "name"));
    if (c->result != NULL)
        json_set(c->doc, conf, "prevResult", json_copy(c->doc, c->result));
    const struct {
        const char *name;
        const struct json *value;
    } capabilities[] = {{"portMappings", c->ports}, {"bandwidth", c->bandwidth}, {"io.kubernetes.cri.pod-annotations", c->annotations}};
    for (size_t i = 0; i < ARRAY_LEN(capabilities); i++)
        if (capabilities[i].value != NULL && json_bool(json_get(json_get(plugin, "capabilities"), capabilities[i].name), false))
            json_set(c->doc, json_ensure_object(c->doc, conf, "runtimeConfig"), capabilities[i].name, json_copy(c->doc, capabilities[i].value));
    json_print(conf, out);
}

/* The folders stand with ':' between them, as CNI_PATH has it. */
static char *program_of(const struct netns_call *c, struct slice type)
{
    struct host_stat st;
    for (struct slice rest = slice_str(c->o->plugins); rest.size > 0;) {
        const struct slice folder = slice_cut(&rest, ':');
        char *program = mem_printf("%.*s/%.*s", SLICE_ARGS(folder), SLICE_ARGS(type));
        if (host_stat(program, &st) == 0)
            return program;
        mem_free(program);
    }
    return NULL;
}

static void on_done(struct proc_run *run, int status, const struct proc_exit *exit);

static void run_plugin(struct netns_call *c, const struct json *plugin)
{
    const struct slice type = json_string_at(plugin, "type");
    c->program = type.size == 0 || slice_find(type, '/') < type.size ? NULL : program_of(c, type);
    if (c->program == NULL) {
        finish(c, err_set(&c->err, ERR_UNAVAILABLE, "network plugin \"%.*s\" not found in %s", SLICE_ARGS(type), c->o->plugins));
        return;
    }
    c->environment[0] = mem_printf("CNI_COMMAND=%s", c->adding ? "ADD" : "DEL");
    c->environment[1] = mem_printf("CNI_CONTAINERID=%s", c->id);
    c->environment[2] = mem_printf("CNI_NETNS=%s", c->namespace);
    c->environment[3] = mem_strdup("CNI_IFNAME=eth0");
    c->environment[4] = mem_printf("CNI_PATH=%s", c->o->plugins);
    c->environment[5] = mem_printf("CNI_ARGS=%s", c->args);
    c->environment[6] = mem_strdup("PATH=/usr/sbin:/usr/bin:/sbin:/bin:" CARRIED_PROGRAMS);
    c->environment[7] = NULL;
    c->argv[0] = c->program;
    c->argv[1] = NULL;
    c->conf = (struct buf){0};
    put_conf(c, plugin, &c->conf);
    c->run = (struct proc_run){.argv = c->argv, .environment = (const char *const *)c->environment,
                               .input = buf_slice(&c->conf), .stdout_fd = -1, .stderr_fd = -1,
                               .timeout_ms = timeout_ms(c), .done = on_done, .data = c};
    c->late_ms = clock_monotonic_ms(&c->env->clock) + timeout_ms(c) * 9ull / 10; /* the loop's timers may be early */
    proc_run(&c->env->proc, &c->run);
}

/* In the agent's own network a plugin is not called for nothing. */
static bool is_skipped(const struct netns_call *c, struct slice type)
{
    return c->own && c->bandwidth == NULL && slice_is(type, "bandwidth");
}

/* The next one, or the end. */
static void go_on(struct netns_call *c)
{
    const struct json *plugins = json_get(c->network, "plugins"), *plugin = NULL;
    const size_t count = json_size(plugins);
    while (plugin == NULL && c->called < count) {
        plugin = json_element(plugins, c->adding ? c->called : count - 1 - c->called);
        c->called++;
        if (is_skipped(c, json_string_at(plugin, "type")))
            plugin = NULL;
    }
    if (plugin != NULL)
        run_plugin(c, plugin);
    else if (c->adding && !netns_result_addresses(c->result, c->o->ipv6_first, c->address))
        finish(c, err_set(&c->err, ERR_UNAVAILABLE, "network plugin returned no IP address"));
    else
        finish(c, 0);
}

static void on_done(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct netns_call *c = run->data;
    if (status < 0)
        c->err = run->err;
    else
        status = answer_read(c, exit);
    run_release(c);
    if (status == 0)
        go_on(c);
    else
        finish(c, status);
}

static void begin(struct env *env, const struct netns_options *o, const char *id, const char *namespace, struct netns_call *c)
{
    c->env = env;
    c->o = o;
    c->id = mem_strdup(id);
    c->doc = json_doc_new();
    c->network = c->result = c->ports = c->bandwidth = c->annotations = NULL;
    c->args = NULL;
    c->called = 0;
    c->namespace = mem_strdup(namespace);
}

static char *args_of(const struct pod *p, const char *id)
{
    return mem_printf("IgnoreUnknown=1;K8S_POD_NAMESPACE=%s;K8S_POD_NAME=%s;K8S_POD_INFRA_CONTAINER_ID=%s;K8S_POD_UID=%s",
                      p->namespace, p->name, id, p->uid);
}

void netns_add(struct env *env, const struct netns_options *o, const char *id, const char *namespace, const struct pod *p, struct netns_call *c)
{
    begin(env, o, id, namespace, c);
    c->adding = true;
    c->args = args_of(p, id);
    if (p->port_count > 0)
        c->ports = ports_of(p, c->doc);
    const struct json *annotations = json_at(p->tree, "metadata.annotations");
    int rv = bandwidth_read(c, annotations);
    if (rv == 0)
        rv = cni_config_load(o, c->doc, &c->network, &c->err);
    c->own = rv == 0 && json_equal(c->network, cni_config_builtin(o, c->doc));
    if (annotations != NULL && !c->own)
        c->annotations = json_copy(c->doc, annotations);
    if (rv == 0 && has_record(c)) /* before the first rule is made */
        rv = record_write(c);
    if (rv == 0)
        go_on(c);
    else
        finish(c, rv);
}

/* NULL: the built-in network. If a power cut has emptied the record, the present network is the best guess. */
static struct json *network_recall(struct netns_call *c, const struct pod *p)
{
    struct host_stat st;
    struct json *record = record_read(c, "network"), *network = NULL;
    char *file = record_file(c, "network"), *args = args_of(p, c->id);

    if (record == NULL && host_stat(file, &st) == 0 && cni_config_load(c->o, c->doc, &network, NULL) == 0) {
        record = json_new_object(c->doc);
        json_set(c->doc, record, "network", network);
        json_set_str(c->doc, record, "args", args);
    }

    mem_free(file);
    mem_free(args);
    return record;
}

void netns_remove(struct env *env, const struct netns_options *o, const char *id, const char *namespace, const struct pod *p, struct netns_call *c)
{
    begin(env, o, id, namespace, c);
    struct json *record = network_recall(c, p);
    c->adding = false;
    c->own = record == NULL;
    c->args = mem_slice_dup(json_string_at(record, "args"));
    c->network = c->own ? cni_config_builtin(o, c->doc) : json_get(record, "network");
    c->ports = c->own ? record_read(c, "ports") : json_get(record, "ports");
    c->bandwidth = c->own ? record_read(c, "bandwidth") : json_get(record, "bandwidth");
    c->result = json_get(record, "result");
    go_on(c);
}

/* --- the host ports that the agent maps --- */

struct cache_search {
    char *suffix;
    struct json_doc *doc;
    struct json *record;
};

/* containerd writes "HostPort" for "hostPort", which plugins in Go accept. */
static struct json *cached_ports(const struct json *entry, struct json_doc *d)
{
    static const char *const keys[] = {"hostPort", "containerPort", "protocol", "hostIP"};
    struct json *ports = json_new_array(d);
    for (struct json_iterator i = json_iterate(json_at(entry, "capabilityArgs.portMappings")); json_next(&i);) {
        struct json *port = json_new_object(d);
        for (struct json_iterator field = json_iterate(i.value); json_next(&field);)
            for (size_t k = 0; k < ARRAY_LEN(keys); k++)
                if (field.key.size == strlen(keys[k]) && strncasecmp(field.key.data, keys[k], field.key.size) == 0)
                    json_set(d, port, keys[k], json_copy(d, field.value));
        json_append(ports, port);
    }
    return ports;
}

/* An entry of libcni's cache has the network as base64, and the arguments of the ADD. */
static void on_cached(void *arg, const char *name)
{
    struct cache_search *s = arg;
    struct json *entry, *network;
    if (!slice_has_suffix(slice_str(name), slice_str(s->suffix)))
        return;

    SCOPED_TEXT char *file = mem_printf(CRI_CACHE "/%s", name);
    SCOPED(buf_release) struct buf config = {};
    if (host_json_read(file, RECORD_BYTES_MAX, s->doc, &entry, NULL) != 0 ||
        base64_decode(json_string_at(entry, "config"), &config) != 0 || json_parse(s->doc, buf_slice(&config), &network, NULL) != 0)
        return;
    s->record = json_new_object(s->doc);
    json_set(s->doc, s->record, "network", network);
    json_set(s->doc, s->record, "ports", cached_ports(entry, s->doc));
}

/* Returns {network, ports} as far as they are recorded, or NULL. Only a CRI runtime's sandbox has the file `id`. */
static struct json *sandbox_record(struct netns_call *c)
{
    SCOPED_TEXT char *file = mem_printf("%s/run/%s/sandbox/id", c->o->root, c->id);
    SCOPED(buf_release) struct buf id = {};
    if (host_read_file(file, 0, RECORD_BYTES_MAX, &id, NULL) == 0 && id.size > 0) {
        SCOPED_TEXT char *suffix = mem_printf("-%s-eth0", id.data);
        struct cache_search s = {.suffix = suffix, .doc = c->doc};
        (void)host_list(CRI_CACHE, on_cached, &s, NULL); /* a runtime may keep it elsewhere */
        return s.record;
    }

    struct json *ports = record_read(c, "ports"), *own = json_new_object(c->doc);
    if (ports == NULL)
        return record_read(c, "network");
    json_set(c->doc, own, "ports", ports);
    return own;
}

struct json *netns_host_ports(const char *root, const char *uid, const char *addresses, const struct pod *p, struct json_doc *d)
{
    SCOPED_TEXT char *id = mem_strdup(uid);
    SCOPED_TEXT char *lease = mem_printf("%s/cni/keelson/%.*s", root, SLICE_ARGS(addresses_first(addresses)));
    struct host_stat st;
    const struct json *record = sandbox_record(&(struct netns_call){.o = &(struct netns_options){.root = root}, .doc = d, .id = id});
    const struct json *portmap = json_find(json_at(record, "network.plugins"), "type", SLICE("portmap"));
    const bool is_mapped = portmap == NULL ? host_stat(lease, &st) == 0
                                           : json_size(json_get(portmap, "conditionsV4")) + json_size(json_get(portmap, "conditionsV6")) == 0 &&
                                                 json_bool_at(portmap, "capabilities.portMappings", false);
    if (!is_mapped)
        return NULL;
    return p != NULL ? ports_of(p, d) : json_copy(d, json_get(record, "ports"));
}
