/* Watches the disabled parts; see parts.h. */
#include "common/base.h"
#include "netproxy/parts.h"

#include "common/closing.h"
#include "common/kube/client/informer.h"
#include "common/kube/network_parts.h"
#include "common/mem.h"

struct parts {
    struct informer *informer;
    unsigned disabled;
    bool was_seen, covers_node;
    void (*learned)(void *arg, unsigned disabled);
    void *arg;
    struct closing close;
};

static void read_settings(struct parts *p, const struct object *map)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *data = json_get(object_tree(map, d), "data");
    p->was_seen = true;
    p->covers_node = !slice_is(json_string(json_get(data, NETWORK_PARTS_COVER_NODE)), "false");
    p->disabled =
        (slice_is(json_string(json_get(data, NETWORK_PARTS_NO_DNS)), "true") ? PART_DNS : 0) |
        (slice_is(json_string(json_get(data, NETWORK_PARTS_NO_SERVICE_PROXY)), "true") ? PART_SERVICE_PROXY : 0) |
        (slice_is(json_string(json_get(data, NETWORK_PARTS_NO_NETWORK_POLICY)), "true") ? PART_NETWORK_POLICY : 0);
}

bool parts_cover_node(const struct parts *p, bool fallback) { return p->was_seen ? p->covers_node : fallback; }

static void report(void *arg)
{
    const struct parts *p = arg;
    p->learned(p->arg, p->disabled);
}

static void changed(void *arg, struct object *old, struct object *new)
{
    struct parts *p = arg;
    (void)old;
    if (new != NULL)
        read_settings(p, new);
    report(p);
}

struct parts *parts_new(struct kube_client *client, unsigned disabled, void (*learned)(void *arg, unsigned disabled),
                        void *arg)
{
    struct parts *p = NEW(struct parts);
    *p = (struct parts){.disabled = disabled, .learned = learned, .arg = arg};
    p->informer = informer_new(client, &(struct informer_options){.path = "/api/v1/namespaces/kube-system/configmaps",
                                                                  .field_selector = "metadata.name=" NETWORK_PARTS_NAME,
                                                                  .changed = changed,
                                                                  .synced = report,
                                                                  .arg = p});
    return p;
}

static void informer_closed(void *arg)
{
    struct parts *p = arg;
    closing_free(p->close, p);
}

void parts_close(struct parts *p, void (*closed)(void *arg), void *arg)
{
    if (p == NULL) {
        closed(arg);
        return;
    }
    closing_begin(&p->close, closed, arg);
    informer_close(p->informer, informer_closed, p);
}
