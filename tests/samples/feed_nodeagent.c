/* Takes each pod through the node agent's pure steps, from parsing to the runtime's configuration. */
#include "common/base.h"

#include "tests/samples/samples.h"

#include "nodeagent/runtime/oci_spec.h"
#include "nodeagent/node/pod_admission_rules.h"
#include "nodeagent/runtime/pod_etc.h"
#include "nodeagent/cri/config.h"
#include "nodeagent/volume/volume_files.h"

static const struct environment_facts facts = {"10.244.0.2", "10.0.0.1", 4000, 1 << 30, 1 << 30, NULL, NULL, NULL};
static const struct host_facts host = {
    .cpu_count = 4, .memory_bytes = 1 << 30, .open_files_max = 1024, .capabilities = 0xffffffff};

static void resolve_references(struct pod_data *data, const struct json *cluster)
{
    for (struct pod_ref *r = data->refs; r < data->refs + data->count; r++) {
        const char *plural = r->kind == POD_REF_CONFIG_MAP ? "configmaps" : r->kind == POD_REF_SECRET ? "secrets" : "";
        for (struct json_iterator i = json_iterate(json_get(cluster, plural)); json_next(&i);)
            if (slice_is(json_string_at(i.value, "metadata.name"), r->name))
                r->tree = i.value;
        r->status = r->tree == NULL ? err_set(&r->why, ERR_NOT_FOUND, "not found") : 0;
    }
}

/* Errors are results like any other here, so all of them are ignored. */
void sample_configure_container(const struct pod *p, const struct pod_container *c, const struct pod_data *data)
{
    struct json_doc *d = json_doc_new();
    struct json *image = NULL, *config = NULL;
    struct buf out = {0};
    struct err why;
    size_t skipped = 0;
    ASSERT(json_parse(d, SLICE("{\"config\":{\"Entrypoint\":[\"/run\"],\"Env\":[\"PATH=/bin\"]}}"), &image, NULL) == 0);
    const struct oci_spec_options oci = {.pod = p,
                                         .container = c,
                                         .image = image,
                                         .cgroup = "/x",
                                         .data = data,
                                         .facts = facts,
                                         .hostname = "h",
                                         .sandbox_pid = 7,
                                         .host = &host};
    const struct cri_config_options cri = {.pod = p,
                                           .container = c,
                                           .node = "n1",
                                           .cgroup = "/x",
                                           .logs = "/l",
                                           .host = &host,
                                           .hostname = "h",
                                           .image = image,
                                           .seccomp_path = "/s",
                                           .data = data,
                                           .facts = facts,
                                           .ret_skipped = &skipped};
    (void)oci_spec_build(&oci, &out, &why);
    if (c == NULL)
        (void)cri_config_sandbox(d, &cri);
    else
        (void)cri_config_container(d, &cri, &config, &why);
    buf_release(&out);
    json_doc_free(d);
}

void sample_configure_volumes(const struct pod *p, const struct pod_data *data)
{
    const struct pod_etc_options etc = {p, facts.pod_ip, "10.96.0.10", "cluster.local",
                                        SLICE("nameserver 10.0.0.53\n")};
    struct buf out = {0};
    struct err why;
    (void)pod_resolver_build(&etc, &out);
    pod_hosts_build(&etc, &out);
    buf_release(&out);
    for (size_t i = 0; i < p->volume_count; i++) {
        struct volume_files files = {0};
        if (p->volumes[i].kind == POD_VOLUME_FILES)
            (void)volume_files_build(&files, p, &p->volumes[i], data, &facts, &why);
        volume_files_release(&files);
    }
}

/* A pod is its own neighbour, so that admission compares its ports and requests with as many others. */
static void admit(const struct pod *p, const struct json *cluster)
{
    struct arena arena = {0};
    const struct pod_admission_node empty = {.object = json_element(json_get(cluster, "nodes"), 0)};
    (void)pod_admission_decide(p, &empty, &arena);
    (void)pod_admission_decide(p, &(struct pod_admission_node){.object = empty.object, .pods = &p, .pod_count = 1},
                               &arena);
    arena_clear(&arena);
}

static void start(const struct pod *p, const struct pod_data *data)
{
    sample_configure_volumes(p, data);
    sample_configure_container(p, NULL, data);
    for (size_t k = 0; k < p->container_count; k++)
        sample_configure_container(p, &p->containers[k], data);
}

void sample_feed_nodeagent(const struct json *cluster)
{
    for (struct json_iterator i = json_iterate(json_get(cluster, "pods")); json_next(&i);) {
        struct buf text = {0};
        struct pod *p = NULL;
        struct pod_data *data = NULL;
        struct err why;
        json_print(i.value, &text);
        if (pod_parse(buf_slice(&text), &p, &why) == 0 && pod_data_new(p, &data, &why) == 0) {
            admit(p, cluster);
            resolve_references(data, cluster);
            if (p->unsupported == NULL) /* as in pod_sync */
                start(p, data);
        }
        pod_data_free(data);
        pod_free(p);
        buf_release(&text);
    }
}
