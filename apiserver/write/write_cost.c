/* The budget (common/work_budget.h) of a write's pure stages. write.c calls it around each row of them.
 *
 * A row first gets only what its weight promises, so that a wrong estimate holds neither the loop nor other users'
 * jobs. If that is not enough, the write is repeated as a slow job, which gets what is left of the request's budget. */
#include "common/base.h"

#include "apiserver/write/write_parts.h"
#include "common/encoding/json_budget.h"

#define QUICK_WORK (4 * WORK_PER_MS)
#define QUICK_WORK_OF_WEIGHT 128
#define BYTES_OF_BYTE 256 /* the stages' own copies of a list of zeros fit */

static size_t work_left(const struct api_request *r)
{
    return WRITE_WORK_MS_MAX * WORK_PER_MS - MIN(r->work_spent, WRITE_WORK_MS_MAX * WORK_PER_MS);
}

size_t write_cost_plan(struct api_request *r, size_t weight)
{
    struct write *w = r->write;
    const size_t bytes = WRITE_BYTES_MAX + BYTES_OF_BYTE * (w->body_bytes + w->old_bytes);
    weight = r->is_slow ? MAX(weight, (size_t)JOB_WEIGHT_SLOW) : weight;
    w->granted = (struct work_budget){.work = work_left(r), .bytes = bytes - MIN(r->bytes_spent, bytes)};
    w->is_quick = weight < JOB_WEIGHT_SLOW;
    if (w->is_quick)
        w->granted.work = MIN(w->granted.work, QUICK_WORK + QUICK_WORK_OF_WEIGHT * weight);
    return weight;
}

void write_cost_begin(struct api_request *r)
{
    r->write->left = r->write->granted;
    json_doc_charge(r->doc, &r->write->left);
    const struct work_budget *outer = work_budget_use(&r->write->left);
    ASSERT(outer == NULL);
}

void write_cost_end(struct api_request *r)
{
    const struct write *w = r->write;
    work_budget_use(NULL);
    json_doc_charge(r->doc, NULL);
    r->work_spent += w->granted.work - w->left.work;
    r->bytes_spent += w->granted.bytes - w->left.bytes;
}

/* No failurePolicy excuses it: a user could otherwise skip a policy by making an earlier one expensive. */
bool write_cost_allows_more(struct api_request *r)
{
    struct write *w = r->write;
    w->left.exceeded = false;
    failure_release(&r->failure);
    r->is_slow = true;
    if (w->is_quick)
        return true;
    failure_limit(&r->failure, LIMIT_WRITE_BUDGET);
    request_fail_with(r, ERR_TOO_LARGE,
                      "the request needs more %s than one request may use; reduce the object, its CEL expressions and "
                      "patterns, or the parameters of the policies that match it",
                      w->left.bytes == 0 ? "memory" : "work");
    return false;
}
