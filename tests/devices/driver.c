/* A device plugin, a DRA driver and a client of the pod resources API, for end-to-end tests.
 *
 *   device-driver plugin|registry-plugin RESOURCE DATA
 *   device-driver v1.DRAPlugin|v1beta1.DRAPlugin NAME DATA
 *   device-driver List|GetAllocatableResources|Get [POD]
 *
 * Files in the directory DATA, with JSON for the tables below, describe its devices:
 *
 *   devices      the stream of ListAndWatch or NodeWatchResources; it is sent again when it changes
 *   ID           what Allocate returns for that device      CLAIM        what NodePrepareResources returns for it
 *   preferred    what GetPreferredAllocation returns        hang-METHOD  that method never responds
 *   calls        gets a line for each call
 *
 * The tables are written after each api.proto, apart from the agent's: a number that is wrong in one of them shows. */
#include "common/base.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/http/grpc_serving.h"
#include "common/text_file.h"
#include "common/uv/uv_env.h"
#include "nodeagent/host/grpc_query.h"

#define KUBELET "/var/lib/kubelet"
#define TICK_MS 100

/* clang-format off */
#define MAP(n, key) {.number = (n), .name = (key), .type = PROTOBUF_MAP}
GRPC_EMPTY_MESSAGE(none);
GRPC_MESSAGE(info, "PluginInfo", GRPC_STRING(1, "type"), GRPC_STRING(2, "name"), GRPC_STRINGS(4, "versions"));
GRPC_MESSAGE(status, "RegistrationStatus", GRPC_BOOL(1, "registered"), GRPC_STRING(2, "error"));
GRPC_MESSAGE(registration, "RegisterRequest", GRPC_STRING(1, "version"), GRPC_STRING(2, "endpoint"), GRPC_STRING(3, "resource"));
GRPC_MESSAGE(options, "DevicePluginOptions", GRPC_BOOL(1, "pre_start"), GRPC_BOOL(2, "preferred"));
GRPC_MESSAGE(numa, "NUMANode", GRPC_INT(1, "id"));
GRPC_MESSAGE(topology, "TopologyInfo", GRPC_OBJECTS(1, "nodes", numa));
GRPC_MESSAGE(device, "Device", GRPC_STRING(1, "id"), GRPC_STRING(2, "health"), GRPC_OBJECT(3, "topology", topology));
GRPC_MESSAGE(devices, "ListAndWatchResponse", GRPC_OBJECTS(1, "devices", device));
GRPC_MESSAGE(ids, "a container's devices", GRPC_STRINGS(1, "ids"), GRPC_STRINGS(2, "must"), GRPC_INT(3, "size"));
GRPC_MESSAGE(container_ids, "the devices of one container", GRPC_OBJECT(1, "container", ids));
GRPC_MESSAGE(mount, "Mount", GRPC_STRING(1, "container"), GRPC_STRING(2, "host"), GRPC_BOOL(3, "read_only"));
GRPC_MESSAGE(node, "DeviceSpec", GRPC_STRING(1, "container"), GRPC_STRING(2, "host"), GRPC_STRING(3, "permissions"));
GRPC_MESSAGE(cdi, "CDIDevice", GRPC_STRING(1, "name"));
GRPC_MESSAGE(allocation, "ContainerAllocateResponse", MAP(1, "envs"), GRPC_OBJECTS(2, "mounts", mount),
             GRPC_OBJECTS(3, "devices", node), MAP(4, "annotations"), GRPC_OBJECTS(5, "cdi", cdi));
GRPC_MESSAGE(allocated, "AllocateResponse", GRPC_OBJECT(1, "container", allocation));
GRPC_MESSAGE(claim, "Claim", GRPC_STRING(1, "namespace"), GRPC_STRING(2, "uid"), GRPC_STRING(3, "name"));
GRPC_MESSAGE(claims, "a request with one claim", GRPC_OBJECT(1, "claim", claim));
GRPC_MESSAGE(claimed, "Device", GRPC_STRINGS(1, "requests"), GRPC_STRING(2, "pool"), GRPC_STRING(3, "device"), GRPC_STRINGS(4, "cdi"));
GRPC_MESSAGE(result, "NodePrepareResourceResponse", GRPC_OBJECTS(1, "devices", claimed), GRPC_STRING(2, "error"));
GRPC_MESSAGE(entry, "a map entry", GRPC_STRING(1, "uid"), GRPC_OBJECT(2, "result", result));
GRPC_MESSAGE(results, "a response for one claim", GRPC_OBJECT(1, "claim", entry));
GRPC_MESSAGE(identifier, "DeviceIdentifier", GRPC_STRING(1, "pool"), GRPC_STRING(2, "name"));
GRPC_MESSAGE(health, "DeviceHealth", GRPC_OBJECT(1, "device", identifier), GRPC_INT(2, "health"), GRPC_INT(4, "timeout"), GRPC_STRING(5, "message"));
GRPC_MESSAGE(healths, "NodeWatchResourcesResponse", GRPC_OBJECTS(1, "devices", health));
GRPC_MESSAGE(held, "ContainerDevices", GRPC_STRING(1, "resource"), GRPC_STRINGS(2, "ids"), GRPC_OBJECT(3, "topology", topology));
GRPC_MESSAGE(of_claim, "ClaimResource", GRPC_OBJECTS(1, "cdi", cdi), GRPC_STRING(2, "driver"), GRPC_STRING(3, "pool"), GRPC_STRING(4, "device"));
GRPC_MESSAGE(dynamic, "DynamicResource", GRPC_STRING(2, "claim"), GRPC_STRING(3, "namespace"), GRPC_OBJECTS(4, "resources", of_claim));
GRPC_MESSAGE(container, "ContainerResources", GRPC_STRING(1, "name"), GRPC_OBJECTS(2, "devices", held), GRPC_OBJECTS(5, "claims", dynamic));
GRPC_MESSAGE(pod, "PodResources", GRPC_STRING(1, "name"), GRPC_STRING(2, "namespace"), GRPC_OBJECTS(3, "containers", container));
GRPC_MESSAGE(pods, "ListPodResourcesResponse", GRPC_OBJECTS(1, "pods", pod));
GRPC_MESSAGE(allocatable, "AllocatableResourcesResponse", GRPC_OBJECTS(1, "devices", held));
/* clang-format on */

struct driver {
    struct uv_env *uv;
    struct env *env;
    const char *mode, *name, *data;
    char *file, *socket;
    struct net_listener *listener;
    struct list streams;
    struct timer tick;
    struct grpc_call call;
    struct buf request;
    bool must_register, is_calling;
};

struct connection {
    struct driver *driver;
    struct net_conn net;
    struct http2_serving serving;
};

struct call {
    struct grpc_serving grpc;
    struct driver *driver;
    struct list link;
    const struct protobuf_message *streams; /* its messages */
    struct buf sent;
};

static bool is_plugin(const struct driver *s) { return strstr(s->mode, "plugin") != NULL; }

/* NULL: the file is missing, or is just being written. */
static struct json *data_read(const struct driver *s, const char *name, struct json_doc *d)
{
    struct buf text = {0};
    struct json *tree = NULL;
    char *path = mem_printf("%s/%s", s->data, name);
    if (text_file_read(path, &text, NULL) == 0)
        (void)json_parse(d, buf_slice(&text), &tree, NULL);
    buf_release(&text);
    mem_free(path);
    return tree;
}

/* --- methods: each returns its response, or NULL for an error --- */

static struct json *do_nothing(struct driver *s, const struct json *request, struct json_doc *d)
{
    (void)s;
    (void)request;
    return json_new_object(d);
}

static struct json *do_info(struct driver *s, const struct json *request, struct json_doc *d)
{
    struct json *response = do_nothing(s, request, d), *versions = json_new_array(d);
    json_append(versions, json_new_str(d, is_plugin(s) ? "v1beta1" : s->mode));
    if (!is_plugin(s))
        json_append(versions, json_new_str(d, strcmp(s->mode, "v1.DRAPlugin") == 0 ? "v1.DRAResourceHealth"
                                                                                   : "v1alpha1.DRAResourceHealth"));
    json_set_str(d, response, "type", is_plugin(s) ? "DevicePlugin" : "DRAPlugin");
    json_set_str(d, response, "name", s->name);
    json_set(d, response, "versions", versions);
    return response;
}

static struct json *do_options(struct driver *s, const struct json *request, struct json_doc *d)
{
    struct json *response = do_nothing(s, request, d);
    json_set_bool(d, response, "pre_start", true);
    json_set_bool(d, response, "preferred", data_read(s, "preferred", d) != NULL);
    return response;
}

static struct json *do_prefer(struct driver *s, const struct json *request, struct json_doc *d)
{
    (void)request;
    return data_read(s, "preferred", d);
}

/* Repeated keys are written one after the other, which protobuf merges. */
static struct json *do_allocate(struct driver *s, const struct json *request, struct json_doc *d)
{
    struct json *response = json_new_object(d), *all = json_ensure_object(d, response, "container");
    for (struct json_iterator id = json_iterate(json_at(request, "container.ids")); json_next(&id);) {
        const struct json *one = data_read(s, json_string(id.value).data, d);
        if (one == NULL)
            return NULL;
        for (struct json_iterator at = json_iterate(one); json_next(&at);)
            json_add_slice(d, all, at.key, json_copy(d, at.value));
    }
    return response;
}

static struct json *do_unprepare(struct driver *s, const struct json *request, struct json_doc *d)
{
    struct json *response = do_nothing(s, request, d);
    json_set_string(d, json_ensure_object(d, response, "claim"), "uid", json_string_at(request, "claim.uid"));
    (void)json_ensure_object(d, response, "claim.result");
    return response;
}

static struct json *do_prepare(struct driver *s, const struct json *request, struct json_doc *d)
{
    struct json *response = do_unprepare(s, request, d),
                *given = data_read(s, json_string_at(request, "claim.name").data, d);
    if (given == NULL)
        json_set_str(d, json_at(response, "claim.result"), "error", "the device is warming up");
    else
        json_set(d, json_get(response, "claim"), "result", given);
    return response;
}

static const struct method {
    const char *name;
    const struct protobuf_message *request, *response;
    struct json *(*run)(struct driver *s, const struct json *request, struct json_doc *d); /* NULL: a stream */
} methods[] = {
    {"GetInfo", &none, &info, do_info},
    {"NotifyRegistrationStatus", &status, &none, do_nothing},
    {"GetDevicePluginOptions", &none, &options, do_options},
    {"ListAndWatch", &none, &devices, NULL},
    {"GetPreferredAllocation", &container_ids, &container_ids, do_prefer},
    {"Allocate", &container_ids, &allocated, do_allocate},
    {"PreStartContainer", &ids, &none, do_nothing},
    {"NodePrepareResources", &claims, &results, do_prepare},
    {"NodeUnprepareResources", &claims, &results, do_unprepare},
    {"NodeWatchResources", &none, &healths, NULL},
};

/* --- the server --- */

static void message_send(struct call *c, const struct protobuf_message *m, const struct json *value)
{
    size_t mark;
    protobuf_write(m, value, grpc_message_begin(&c->grpc, &mark));
    grpc_message_end(&c->grpc, mark);
}

static void call_note(const struct call *c, const struct json *request)
{
    struct buf line = {0};
    char *path = mem_printf("%s/calls", c->driver->data);
    FILE *file = fopen(path, "ae");
    json_print(request, &line);
    ASSERT(file != NULL);
    (void)fprintf(file, "%s %s\n", c->grpc.method, line.data);
    (void)fclose(file);
    buf_release(&line);
    mem_free(path);
}

static void on_message(struct grpc_serving *g, struct slice message)
{
    struct call *c = container_of(g, struct call, grpc);
    const struct method *m = methods;
    while (m < methods + ARRAY_LEN(methods) - 1 && strcmp(m->name, strrchr(g->method, '/') + 1) != 0)
        m++;
    struct json_doc *d = json_doc_new();
    struct json *request = NULL;
    char *hang = mem_printf("%s/hang-%s", c->driver->data, m->name);
    const int rv = protobuf_read(d, m->request, message, &request, NULL);
    ASSERT(rv == 0);
    call_note(c, request);
    if (m->run == NULL) {
        c->streams = m->response;
        list_push_back(&c->driver->streams, &c->link);
    } else if (access(hang, F_OK) != 0) {
        const struct json *response = m->run(c->driver, request, d);
        if (response != NULL)
            message_send(c, m->response, response);
        grpc_finish(g, response == NULL ? GRPC_INTERNAL : GRPC_OK,
                    response == NULL ? SLICE("no such device") : SLICE(""));
    }
    mem_free(hang);
    json_doc_free(d);
}

static void on_nothing(struct grpc_serving *g) { (void)g; }

static void on_gone(struct grpc_serving *g)
{
    struct call *c = container_of(g, struct call, grpc);
    list_remove(&c->link);
    buf_release(&c->sent);
    mem_free(c);
}

static struct http2_exchange *on_begin(struct http2_serving *serving)
{
    static const struct grpc_serving_ops ops = {
        .called = on_nothing, .message = on_message, .sent_all = on_nothing, .gone = on_gone};
    struct call *c = NEW(struct call);
    c->driver = container_of(serving, struct connection, serving)->driver;
    c->grpc = (struct grpc_serving){.ops = &ops, .message_max = GRPC_MESSAGE_MAX};
    list_init(&c->link);
    return grpc_serving_begin(&c->grpc);
}

static struct connection *connection_of(struct net_conn *net) { return container_of(net, struct connection, net); }
static void on_over(struct http2_serving *s) { net_close(&s->env->net, s->conn, true); }
static void on_read(struct net_conn *net, struct slice bytes)
{
    http2_serving_read(&connection_of(net)->serving, bytes);
}
static void on_drain(struct net_conn *net) { http2_serving_drained(&connection_of(net)->serving); }

static void on_open(struct net_conn *net)
{
    struct connection *c = connection_of(net);
    c->serving = (struct http2_serving){.begin = on_begin, .over = on_over};
    http2_serving_begin(&c->serving, c->driver->env, net);
}

static void on_close(struct net_conn *net, const struct err *why)
{
    (void)why;
    http2_serving_end(&connection_of(net)->serving);
    mem_free(connection_of(net));
}

static struct net_conn *on_accept(struct net_listener *l)
{
    static const struct net_conn_callbacks callbacks = {
        .on_open = on_open, .on_read = on_read, .on_close = on_close, .on_drain = on_drain};
    struct connection *c = NEW(struct connection);
    c->driver = l->data;
    c->net.callbacks = &callbacks;
    return &c->net;
}

static void on_listener_closed(struct net_listener *l) { mem_free(l); }

static void listen_again(struct driver *s)
{
    struct err err;
    char *address = mem_printf("unix:%s", s->socket);
    if (s->listener != NULL)
        net_listener_close(&s->env->net, s->listener);
    (void)unlink(s->socket); /* of an earlier run */
    s->listener = NEW(struct net_listener);
    *s->listener = (struct net_listener){.on_accept = on_accept, .on_close = on_listener_closed, .data = s};
    if (net_listen(&s->env->net, s->listener, &(struct net_listen_options){.address = address}, &err) < 0)
        PANIC("%s", err.message);
    s->must_register = strcmp(s->mode, "plugin") == 0;
    mem_free(address);
}

/* --- the client --- */

static void call_start(struct driver *s, const char *address, const char *method, const char *const texts[3],
                       void (*done)(struct grpc_call *c, int status, const struct err *why))
{
    struct json_doc *d = json_doc_new();
    struct json *request = json_new_object(d);
    for (size_t i = 0; i < 3; i++) /* both requests are strings with the numbers 1 to 3 */
        json_set_str(d, request, registration.fields[i].name, texts[i]);
    buf_reset(&s->request);
    protobuf_write(&registration, request, &s->request);
    json_doc_free(d);
    s->is_calling = true;
    s->call = (struct grpc_call){.address = address,
                                 .method = method,
                                 .request = buf_slice(&s->request),
                                 .timeout_ms = 60000,
                                 .done = done,
                                 .data = s};
    grpc_call_start(s->env, &s->call);
}

static void on_registered(struct grpc_call *c, int rv, const struct err *why)
{
    struct driver *s = c->data;
    s->is_calling = false;
    s->must_register |= rv < 0;
    buf_release(&c->response);
    if (rv < 0 && c->code != GRPC_STATUS_NONE) {
        (void)fprintf(stderr, "%s\n", why->message);
        exit(1);
    }
}

static void on_pod_resources(struct grpc_call *c, int rv, const struct err *why)
{
    struct json *response = NULL;
    struct buf text = {0};
    if (rv == 0)
        rv = protobuf_read(json_doc_new(), strstr(c->method, "Allocatable") != NULL ? &allocatable : &pods,
                           buf_slice(&c->response), &response, NULL);
    if (rv == 0)
        json_print(response, &text);
    (void)printf("%s\n", rv == 0 ? text.data : why != NULL ? why->message : "the response is malformed");
    exit(rv != 0);
}

/* A restarted agent removes the socket of a device plugin. */
static void on_tick(struct timer *t)
{
    struct driver *s = container_of(t, struct driver, tick);
    if (s->listener == NULL || access(s->socket, F_OK) != 0)
        listen_again(s);
    if (s->must_register && !s->is_calling) {
        s->must_register = false;
        call_start(s, "unix:" KUBELET "/device-plugins/kubelet.sock", "/v1beta1.Registration/Register",
                   (const char *[]){"v1beta1", s->file, s->name}, on_registered);
    }
    struct json_doc *d = json_doc_new();
    const struct json *now = data_read(s, "devices", d);
    struct buf text = {0};
    if (now != NULL)
        json_print(now, &text);
    LIST_FOR_EACH(link, &s->streams)
    {
        struct call *c = container_of(link, struct call, link);
        if (now == NULL || slice_equal(buf_slice(&text), buf_slice(&c->sent)))
            continue;
        message_send(c, c->streams, now);
        buf_reset(&c->sent);
        buf_append_slice(&c->sent, buf_slice(&text));
    }
    buf_release(&text);
    json_doc_free(d);
    loop_timer_start(&s->env->loop, t, TICK_MS);
}

static void on_signal(void *arg)
{
    (void)unlink(((struct driver *)arg)->socket);
    exit(0);
}

int main(int argc, char **argv)
{
    if (argc < 2 || argc > 4) {
        (void)fprintf(stderr, "usage: device-driver MODE NAME DATA, or device-driver METHOD [POD]\n");
        return 2;
    }
    struct driver s = {.uv = uv_env_new("device-driver", LOG_ERROR), .mode = argv[1], .name = argc > 2 ? argv[2] : ""};
    s.env = uv_env_env(s.uv);
    list_init(&s.streams);
    timer_init(&s.tick, on_tick);
    if (argc == 4) {
        s.data = argv[3];
        s.file = mem_printf("%s.sock", strrchr(s.name, '/') == NULL ? s.name : strrchr(s.name, '/') + 1);
        s.socket =
            mem_printf(KUBELET "/%s/%s", strcmp(s.mode, "plugin") == 0 ? "device-plugins" : "plugins_registry", s.file);
        on_tick(&s.tick);
    } else {
        call_start(&s, "unix:" KUBELET "/pod-resources/kubelet.sock",
                   mem_printf("%s%s", s.mode[0] == '/' ? "" : "/v1.PodResourcesLister/", s.mode),
                   (const char *[]){s.name, argc > 2 ? "default" : "", ""}, on_pod_resources);
    }
    uv_env_run(s.uv, argc == 4 ? on_signal : NULL, &s);
    return 1;
}
