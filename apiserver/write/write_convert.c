/* Calls the conversion webhook for a stage of a write that has wanted a conversion (fields/versions.h), and repeats the
 * stage with the result.
 *
 *   stage ──wants a conversion──▶ call ──result or error──▶ the same stage … */
#include "common/base.h"

#include "apiserver/proxy/proxy.h"
#include "apiserver/write/write_parts.h"
#include "common/mem.h"

struct wanted {
    struct conversion conversion;
    struct slice object;
    struct buf converted;
};

static void converted(struct conversion *c, int status, const struct err *why)
{
    struct wanted *wanted = container_of(c, struct wanted, conversion);
    struct api_request *r = c->data;
    versions_record(&r->write->versions, status, status == 0 ? buf_slice(&wanted->converted) : slice_str(why->message));
    buf_release(&wanted->converted);
    mem_free(wanted);
    if (r->x != NULL)
        write_repeat(r);
    request_let_go(r);
}

bool conversion_waits(struct api_request *r)
{
    const struct versions *vs = &r->write->versions;
    if (!versions_wait(vs))
        return false;
    failure_release(&r->failure);
    struct wanted *wanted = NEW(struct wanted);
    wanted->object = buf_slice(&vs->wanted);
    wanted->conversion = (struct conversion){.from = vs->from,
                                             .basis = &r->basis,
                                             .to = vs->to,
                                             .objects = &wanted->object,
                                             .count = 1,
                                             .converted = &wanted->converted,
                                             .done = converted,
                                             .data = r};
    r->ops++;
    conversion_start(r->api, &wanted->conversion);
    return true;
}
