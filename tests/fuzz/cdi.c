/* The spec files that drivers write for the Container Device Interface, separated by form feeds. The merged edits
 * become a container's configuration. */
#include "tests/fuzz/fuzz.h"

#include "nodeagent/host/cdi.h"
#include "nodeagent/runtime/oci_spec.h"

static void configuration_build(struct json_doc *d, struct json *merged)
{
    static const struct host_facts host = {.open_files_max = 1024, .memory_bytes = 1 << 30};
    struct pod *p;
    struct buf text = {0};
    struct err err;
    struct json *edits = json_new_object(d);
    json_set(d, edits, "cdi", merged);
    ASSERT(pod_parse(SLICE("{\"metadata\":{\"name\":\"p\",\"uid\":\"u\"},\"spec\":{\"containers\":[{\"name\":\"a\","
                           "\"command\":[\"x\"]}]}}"),
                     &p, NULL) == 0);
    const struct oci_spec_options o = {.pod = p,
                                       .container = &p->containers[0],
                                       .cgroup = "/c",
                                       .hostname = "h",
                                       .host = &host,
                                       .facts = {.edits = edits}};
    if (oci_spec_build(&o, &text, &err) == 0)
        ASSERT(json_check(buf_slice(&text), NULL) == 0);
    buf_release(&text);
    pod_free(p);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cdi_search s = {0};
    struct json *merged;
    struct err err;
    int count = 0;
    cdi_search_want(&s, "e.com/gpu=0");
    cdi_search_want(&s, "e.com/gpu=all");
    for (struct slice rest = slice_of(data, size); rest.size > 0; count++)
        cdi_search_add(&s, "file", slice_cut(&rest, '\f'), count % 2);
    if (cdi_search_result(&s, &merged, &err) == 0)
        configuration_build(s.doc, merged);
    cdi_search_release(&s);
    return 0;
}

void fuzz_seeds(void (*add)(void *arg, const char *name, struct slice input), void *arg)
{
    add(arg, "yaml_and_json",
        SLICE("cdiVersion: 0.7.0\nkind: e.com/gpu\ncontainerEdits:\n  env: [A=b]\n  additionalGids: [44]\n"
              "  hooks: [{hookName: createContainer, path: /h, args: [h], env: [B=c], timeout: 1}]\n"
              "devices:\n- name: 0\n  containerEdits:\n    deviceNodes: [{path: /dev/g, type: c, major: 1, minor: 5, "
              "permissions: rw}]\n"
              "\f{\"cdiVersion\":\"1.0.0\",\"kind\":\"e.com/gpu\",\"devices\":[{\"name\":\"all\",\"containerEdits\":"
              "{\"mounts\":[{\"hostPath\":\"/l\",\"containerPath\":\"/l\",\"options\":[\"ro\"]}]}}]}"));
}
