/* A pod and the object that all its references resolve to, one a line, through the node agent's pure steps: a manifest, parsing,
 * volume files, and the configuration for each runtime. No file of a volume may leave its directory. */
#include "tests/fuzz/fuzz.h"

#include "nodeagent/runtime/oci_spec.h"
#include "nodeagent/cri/config.h"
#include "nodeagent/node/manifest.h"
#include "nodeagent/volume/volume_files.h"

static const struct host_facts host = {.capabilities = ~(uint64_t)0, .open_files_max = 1024, .memory_bytes = 1 << 30};
static const struct environment_facts facts = {"10.0.0.1", "10.0.0.2", 4000, 1 << 30, 1 << 30, NULL, NULL, NULL};

static void files_build(const struct pod *p, const struct pod_volume *volume, const struct pod_data *data)
{
    struct volume_files v = {0};
    const int rv = volume_files_build(&v, p, volume, data, &facts, &(struct err){0});
    for (size_t i = 0; rv == 0 && i < v.count; i++)
        ASSERT(pod_path_descends(v.files[i].path));
    volume_files_release(&v);
}

/* `c` NULL: the sandbox. */
static void configurations_build(const struct pod *p, const struct pod_container *c, const struct pod_data *data)
{
    struct json_doc *d = json_doc_new();
    struct json *image, *config;
    struct buf text = {0};
    struct err err;
    size_t skipped;
    ASSERT(json_parse(d, SLICE("{\"id\":\"i\",\"config\":{\"Cmd\":[\"sh\"]}}"), &image, NULL) == 0);
    const struct oci_spec_options own = {.pod = p,
                                         .container = c,
                                         .image = image,
                                         .cgroup = "/c",
                                         .data = data,
                                         .facts = facts,
                                         .hostname = "h",
                                         .sandbox_pid = 2,
                                         .host = &host};
    const struct cri_config_options cri = {.pod = p,
                                           .container = c,
                                           .node = "n",
                                           .cgroup = "/c",
                                           .logs = "/l",
                                           .host = &host,
                                           .hostname = "h",
                                           .image = image,
                                           .seccomp_path = "/s",
                                           .data = data,
                                           .facts = facts,
                                           .ret_skipped = &skipped};
    (void)oci_spec_build(&own, &text, &err);
    if (c == NULL)
        (void)cri_config_sandbox(d, &cri);
    else
        (void)cri_config_container(d, &cri, &config, &err);
    buf_release(&text);
    json_doc_free(d);
}

static void mirror_build(void *arg UNUSED, const char *key UNUSED, const char *uid UNUSED, struct slice pod)
{
    struct buf mirror = {0};
    manifest_mirror(pod, "n", SLICE("u"), &mirror);
    buf_release(&mirror);
}

/* No API server has validated a static pod. */
static void manifest_try(struct slice pod)
{
    struct buf list = {0};
    buf_append_str(&list, "{\"items\":[");
    buf_append_slice(&list, pod);
    buf_append_str(&list, "]}");
    (void)manifest_read(buf_slice(&list), &(struct manifest_source){"n", "file", "/m", 0}, mirror_build, NULL,
                        &(struct err){0});
    buf_release(&list);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice object = slice_of(data, size);
    const struct slice pod = slice_cut(&object, '\n');
    struct pod *p;
    struct pod_data *fetched;
    struct err err;
    manifest_try(pod);
    if (pod_parse(pod, &p, &err) < 0)
        return 0;
    if (p->unsupported == NULL && pod_data_new(p, &fetched, &err) == 0) {
        for (size_t i = 0; i < fetched->count; i++) {
            struct pod_ref *r = &fetched->refs[i];
            r->doc = json_doc_new();
            r->status = object.size > 0 && json_parse(r->doc, object, &r->tree, NULL) == 0 ? 0 : ERR_NOT_FOUND;
        }
        for (size_t i = 0; i < p->volume_count; i++)
            if (p->volumes[i].kind == POD_VOLUME_FILES)
                files_build(p, &p->volumes[i], fetched);
        configurations_build(p, NULL, fetched);
        for (size_t i = 0; i < p->container_count; i++)
            configurations_build(p, &p->containers[i], fetched);
        pod_data_free(fetched);
    }
    pod_free(p);
    return 0;
}

void fuzz_seeds(void (*add)(void *arg, const char *name, struct slice input), void *arg)
{
    /* Name, more of the spec, more of the container. Single quotes become double ones. */
    static const char *const seeds[][3] = {
        {"variables", "",
         "'command':['a','$(A)$$(B)'],'args':['$(R)'],'envFrom':[{'prefix':'P','secretRef':{'name':'s'}},"
         "{'configMapRef':{'name':'c','optional':true}}],'env':[{'name':'A','value':'$(Pk)'},"
         "{'name':'F','valueFrom':{'fieldRef':{'fieldPath':'status.podIP'}}},"
         "{'name':'K','valueFrom':{'secretKeyRef':{'name':'s','key':'k'}}},"
         "{'name':'R','valueFrom':{'resourceFieldRef':{'resource':'limits.memory','divisor':'1Mi'}}}],"
         "'resources':{'limits':{'cpu':'1500m','memory':'1Gi','ephemeral-storage':'1e9'},'requests':{'cpu':1}},"},
        {"volumes",
         "'volumes':[{'name':'c','configMap':{'name':'c','defaultMode':256,'items':[{'key':'k','path':'a/b'}]}},"
         "{'name':'p','projected':{'sources':[{'serviceAccountToken':{'path':'t','expirationSeconds':600}},"
         "{'secret':{'name':'s'}},{'downwardAPI':{'items':[{'path':'l','fieldRef':{'fieldPath':'metadata.labels'}}]}}]}"
         "},"
         "{'name':'e','emptyDir':{'medium':'Memory','sizeLimit':'1Mi'}},{'name':'h','hostPath':{'path':'/h'}},"
         "{'name':'n','nfs':{'server':'s','path':'/'}},{'name':'v','persistentVolumeClaim':{'claimName':'v'}}],",
         "'volumeMounts':[{'name':'c','mountPath':'/c','readOnly':true},{'name':'e','mountPath':'/c/"
         "e','subPath':'x'}],"},
        {"security",
         "'hostPID':true,'hostname':'h','subdomain':'s','terminationGracePeriodSeconds':30,'activeDeadlineSeconds':9,"
         "'securityContext':{'fsGroup':7,'supplementalGroups':[1],'seccompProfile':{'type':'RuntimeDefault'},"
         "'sysctls':[{'name':'net.ipv4.tcp_syncookies','value':'0'}]},",
         "'tty':true,'securityContext':{'runAsUser':1,'runAsNonRoot':true,'capabilities':{'add':['NET_ADMIN'],"
         "'drop':['ALL']}},"},
        {"probes", "'initContainers':[{'name':'i','image':'i','restartPolicy':'Always'}],",
         "'env':[{'name':'A','value':'b'}],'ports':[{'name':'w','containerPort':80,'hostPort':80}],"
         "'livenessProbe':{'exec':{'command':['$(A)']},'periodSeconds':5},'startupProbe':{'grpc':{'port':80}},"
         "'readinessProbe':{'httpGet':{'port':'w','httpHeaders':[{'name':'a','value':'b'}]}},"
         "'lifecycle':{'preStop':{'sleep':{'seconds':3}}},"},
    };
    for (size_t i = 0; i < ARRAY_LEN(seeds); i++) {
        struct buf text = {0};
        buf_printf(&text,
                   "{'metadata':{'namespace':'n','name':'p','uid':'u','labels':{'a':'b'}},'spec':{%s'containers':"
                   "[{%s'name':'a','image':'i'}]}}\n{'data':{'k':'aGk='},'status':{'token':'t'},'items':[{'metadata':"
                   "{'name':'s'},'spec':{'clusterIP':'10.96.0.9','ports':[{'name':'p','port':1}]}}]}",
                   seeds[i][1], seeds[i][2]);
        for (char *at = text.data; (at = strchr(at, '\'')) != NULL;)
            *at = '"';
        add(arg, seeds[i][0], buf_slice(&text));
        buf_release(&text);
    }
}
