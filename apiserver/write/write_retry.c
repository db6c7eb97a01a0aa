/* The attempts of a write: how long it retries after conflicts, and the memory of each attempt. write.c and the
 * conditions of the transaction call this. A client that leaves ends the attempts, because no callback then runs. */
#include "common/base.h"

#include "apiserver/write/write_parts.h"
#include "common/duration.h"

/* The parameter `timeout`; UINT64_MAX: there is none. */
static uint64_t timeout_ms(const struct api_request *r)
{
    SCOPED(buf_release) struct buf text = {0};
    int64_t ns = 0;
    const bool is_given = request_query(r, "timeout", &text) && duration_parse_ns(buf_slice(&text), &ns) && ns > 0;

    return is_given ? (uint64_t)ns / 1000000 : UINT64_MAX;
}

uint64_t write_left_ms(const struct api_request *r)
{
    const uint64_t all_ms = timeout_ms(r);
    return all_ms - MIN(all_ms, clock_monotonic_ms(&r->api->env->clock) - r->began_ms);
}

bool write_tries_again(struct api_request *r)
{
    struct write *w = r->write;
    metric_add(r->api->count.conflicts, 1);
    w->conflicts++;
    r->work_spent = r->bytes_spent = 0;
    if (clock_monotonic_ms(&r->api->env->clock) - w->began_ms < MIN(timeout_ms(r), (uint64_t)WRITE_RETRY_MS))
        return true;

    failure_limit(&r->failure, LIMIT_UPDATE_ATTEMPTS);
    request_fail_with(r, ERR_TIMEOUT,
                      "Timeout: other writes came first in each of %d attempts to write %s \"%.*s\"; try again",
                      w->conflicts, r->route.kind->plural, SLICE_ARGS(buf_slice(&w->name)));
    return false;
}

void write_attempt_release(struct api_request *r)
{
    if (r->first_doc == NULL)
        return;

    json_doc_free(r->doc);
    r->doc = r->first_doc;
    r->first_doc = NULL;
}

void write_attempt_renew(struct api_request *r)
{
    struct write *w = r->write;
    ASSERT(r->job == NULL);

    view_release(w);
    arena_clear(&w->memory);
    json_doc_free(w->mutated);
    w->mutated = NULL;
    w->hooks = NULL;
    w->tree = NULL;
    w->result = (struct verb_result){.bytes = w->result.bytes};
    write_attempt_release(r);

    r->first_doc = r->doc;
    r->doc = json_doc_new();
    view_refresh(r);
}
