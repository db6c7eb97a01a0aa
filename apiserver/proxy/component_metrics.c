/* The metrics of a master's other processes; see component_metrics.h. The client chooses only among the configured
 * addresses, and never the path, because the store serves its keys on the same port. */
#include "common/base.h"
#include "apiserver/proxy/component_metrics.h"

#include "apiserver/proxy/proxy.h"
#include "apiserver/request/request.h"

#define TIMEOUT_MS 10000 /* Prometheus' default for a scrape */
#define NAME_BYTES_SHOWN 64

static bool consists_of(struct slice text, const char *characters)
{
    for (size_t i = 0; i < text.size; i++)
        if (strchr(characters, text.data[i]) == NULL)
            return false;
    return text.size > 0;
}

int component_metrics_check(const char *list, struct err *reterr)
{
    for (struct slice rest = slice_str(list == NULL ? "" : list); rest.size > 0;) {
        const struct slice entry = slice_cut(&rest, ',');
        struct slice address = entry;
        const struct slice name = slice_cut(&address, '=');
        if (!consists_of(name, "abcdefghijklmnopqrstuvwxyz-") || !consists_of(address, "0123456789abcdef.:[]") ||
            slice_find(address, ':') == address.size)
            return err_set(reterr, ERR_BAD_REQUEST,
                           "--component-metrics: \"%.*s\" must be NAME=HOST:PORT with a numeric HOST",
                           SLICE_ARGS(entry));
    }
    return 0;
}

/* Empty: the list has no such name. */
static struct slice address_of(const char *list, struct slice name)
{
    for (struct slice rest = slice_str(list == NULL ? "" : list); rest.size > 0;) {
        struct slice address = slice_cut(&rest, ',');
        if (slice_equal(slice_cut(&address, '='), name))
            return address;
    }
    return (struct slice){0};
}

bool component_metrics_respond(struct api_request *r)
{
    SCOPED(buf_release) struct buf name = {0};
    const bool is_named = request_query(r, "component", &name);
    const struct slice address = address_of(r->api->component_metrics, buf_slice(&name));
    if (is_named && address.size == 0) {
        request_fail_with(r, ERR_NOT_FOUND, "this API server relays no metrics of a component \"%.*s\"",
                          (int)MIN(name.size, (size_t)NAME_BYTES_SHOWN), name.size == 0 ? "" : name.data);
    } else if (is_named) {
        log_relay(r, address, "/metrics", TIMEOUT_MS);
    }
    return is_named;
}
