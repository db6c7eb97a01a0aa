/* Prints the reduced form of a pod. */
#include "common/base.h"

#include "apiserver/fields/print/pod_network.h"

#include "common/encoding/json_scan.h"
#include "common/kube/client/digest.h"

#include <stdio.h>

#define MEMBERS_MAX 5

/* Appends the named members of `object` to an object that is open. */
static void put_members(struct slice object, const char *const *names, size_t count, struct buf *out)
{
    struct slice values[MEMBERS_MAX];
    ASSERT(count <= MEMBERS_MAX);
    if (object.size == 0 || json_pick(object, names, count, values, NULL) != 0)
        return;
    for (size_t i = 0; i < count; i++) {
        char quoted[32];
        (void)snprintf(quoted, sizeof quoted, "\"%s\"", names[i]);
        digest_put(out, quoted, values[i]);
    }
}

static void put_containers(const char *name, struct slice list, struct buf *out)
{
    static const char *const members[] = {"name", "ports", "restartPolicy"};
    struct slice container;
    if (list.size == 0)
        return;
    digest_open(out, name, '[');
    for (size_t at = 0; json_pick_element(list, &at, &container);) {
        digest_separate(out);
        buf_append_char(out, '{');
        put_members(container, members, ARRAY_LEN(members), out);
        buf_append_char(out, '}');
    }
    buf_append_char(out, ']');
}

void pod_network_print(struct slice json, struct buf *out)
{
    static const char *const parts[] = {"metadata", "spec", "status"};
    static const char *const metadata[] = {"name", "namespace", "uid", "resourceVersion", "labels"};
    static const char *const spec[] = {"nodeName", "hostNetwork"}, *const lists[] = {"containers", "initContainers"};
    static const char *const status[] = {"phase", "podIP", "podIPs"};
    struct slice v[ARRAY_LEN(parts)], containers[ARRAY_LEN(lists)];
    const int code = json_pick(json, parts, ARRAY_LEN(parts), v, NULL);
    ASSERT(code == 0); /* the cache has parsed these bytes */
    buf_append_str(out, "{\"kind\":\"Pod\",\"apiVersion\":\"v1\",\"metadata\":{");
    put_members(v[0], metadata, ARRAY_LEN(metadata), out);
    buf_append_str(out, "},\"spec\":{");
    put_members(v[1], spec, ARRAY_LEN(spec), out);
    if (v[1].size > 0 && json_pick(v[1], lists, ARRAY_LEN(lists), containers, NULL) == 0) {
        put_containers("\"containers\"", containers[0], out);
        put_containers("\"initContainers\"", containers[1], out);
    }
    buf_append_str(out, "},\"status\":{");
    put_members(v[2], status, ARRAY_LEN(status), out);
    buf_append_str(out, "}}");
}
