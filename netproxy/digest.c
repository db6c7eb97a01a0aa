/* Reduces watched objects to the fields that netproxy reads; see digest.h. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/kube/client/digest.h"
#include "netproxy/digest.h"

#define METADATA_PATHS                                                                                                 \
    "metadata.name", "metadata.namespace", "metadata.uid", "metadata.resourceVersion", "metadata.labels"
#define METADATA_COUNT 5

/* Keeps only the annotation that names the node that announces a load balancer's address. */
static void put_annotation(struct buf *out, struct slice annotations)
{
    struct slice name, value;
    for (size_t at = 0; json_pick_member(annotations, &at, &name, &value);)
        if (slice_is(name, "\"keelson.io/load-balancer-node\"")) {
            digest_open(out, "\"annotations\"", '{');
            digest_put(out, "\"keelson.io/load-balancer-node\"", value);
            buf_append_char(out, '}');
        }
}

static void put_metadata(struct buf *out, const struct slice v[METADATA_COUNT], struct slice annotations)
{
    digest_open(out, "\"metadata\"", '{');
    digest_put(out, "\"name\"", v[0]);
    digest_put(out, "\"namespace\"", v[1]);
    digest_put(out, "\"uid\"", v[2]);
    digest_put(out, "\"resourceVersion\"", v[3]);
    digest_put(out, "\"labels\"", v[4]);
    put_annotation(out, annotations);
    buf_append_char(out, '}');
}

void digest_zone(struct slice json, struct buf *out)
{
    static const char *const paths[] = {METADATA_PATHS};
    struct slice v[ARRAY_LEN(paths)];
    if (json_pick(json, paths, ARRAY_LEN(paths), v, NULL) != 0) {
        buf_append_slice(out, json);
        return;
    }
    buf_append_char(out, '{');
    put_metadata(out, v, (struct slice){NULL, 0});
    buf_append_char(out, '}');
}

void digest_service(struct slice json, struct buf *out)
{
    static const char *const paths[] = {METADATA_PATHS, "spec", "status", "metadata.annotations"};
    struct slice v[ARRAY_LEN(paths)];
    if (json_pick(json, paths, ARRAY_LEN(paths), v, NULL) != 0) {
        buf_append_slice(out, json); /* the informer reports the parse error */
        return;
    }
    buf_append_char(out, '{');
    put_metadata(out, v, v[METADATA_COUNT + 2]);
    digest_put(out, "\"spec\"", v[METADATA_COUNT]);
    digest_put(out, "\"status\"", v[METADATA_COUNT + 1]);
    buf_append_char(out, '}');
}

static void put_endpoint(struct buf *out, struct slice endpoint)
{
    static const char *const paths[] = {"addresses", "conditions", "hostname", "nodeName", "hints"};
    struct slice v[ARRAY_LEN(paths)];
    if (json_pick(endpoint, paths, ARRAY_LEN(paths), v, NULL) != 0)
        return; /* an endpoint must be an object */
    digest_separate(out);
    buf_append_char(out, '{');
    digest_put(out, "\"addresses\"", v[0]);
    digest_put(out, "\"conditions\"", v[1]);
    digest_put(out, "\"hostname\"", v[2]);
    digest_put(out, "\"nodeName\"", v[3]);
    digest_put(out, "\"hints\"", v[4]);
    buf_append_char(out, '}');
}

void digest_endpoint_slice(struct slice json, struct buf *out)
{
    static const char *const paths[] = {METADATA_PATHS, "addressType", "ports", "endpoints"};
    struct slice v[ARRAY_LEN(paths)], one;
    if (json_pick(json, paths, ARRAY_LEN(paths), v, NULL) != 0) {
        buf_append_slice(out, json);
        return;
    }
    buf_append_char(out, '{');
    put_metadata(out, v, (struct slice){NULL, 0});
    digest_put(out, "\"addressType\"", v[METADATA_COUNT]);
    digest_put(out, "\"ports\"", v[METADATA_COUNT + 1]);
    digest_open(out, "\"endpoints\"", '[');
    for (size_t at = 0; v[METADATA_COUNT + 2].size > 0 && json_pick_element(v[METADATA_COUNT + 2], &at, &one);)
        put_endpoint(out, one);
    buf_append_str(out, "]}");
}
