/* One call to an extender; see extender_call.h. */
#include "common/base.h"

#include "common/mem.h"
#include "scheduler/cycle/extender.h"
#include "scheduler/cycle/extender_call.h"

#include <strings.h>

#define RESPONSE_BYTES_MAX (32 * 1024 * 1024)

const struct json *extender_member(const struct json *object, const char *name)
{
    struct json_iterator i = json_iterate(object);
    while (json_next(&i))
        if (i.key.size == strlen(name) && strncasecmp(i.key.data, name, i.key.size) == 0)
            return i.value;
    return NULL;
}

static void responded(struct http_call *http, int status, const struct err *why)
{
    struct extender_call *c = container_of(http, struct extender_call, http);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *answer = NULL;
    struct err own = {0};
    if (status == 0 && http->http_status != 200)
        status = err_set(&own, ERR_UNAVAILABLE, "%s responded with status %d", c->url, http->http_status);
    else if (status == 0)
        status = json_parse(d, buf_slice(&http->response), &answer, &own);
    else
        own = *why;
    const struct slice error = json_string(extender_member(answer, "Error"));
    if (status == 0 && error.size > 0)
        status = err_set(&own, ERR_UNAVAILABLE, "%.*s", SLICE_ARGS(error));
    c->done(c, status, status == 0 ? answer : NULL, &own);
}

void extender_call_start(struct env *env, struct extender_call *c, const struct extender *e, const char *verb)
{
    mem_free(c->url);
    c->url = mem_printf("%s/%s", e->url, verb);
    buf_release(&c->http.response);
    buf_release(&c->http.content_type);
    c->header = (struct http_header){SLICE("Content-Type"), SLICE("application/json")};
    c->http = (struct http_call){.method = "POST",
                                 .url = c->url,
                                 .headers = &c->header,
                                 .header_count = 1,
                                 .body = buf_slice(&c->body),
                                 .timeout_ms = e->timeout_ms,
                                 .body_bytes_max = RESPONSE_BYTES_MAX,
                                 .done = responded};
    http_call_start(&env->http, &c->http);
}

void extender_call_release(struct extender_call *c)
{
    buf_release(&c->body);
    buf_release(&c->http.response);
    buf_release(&c->http.content_type);
    mem_free(c->url);
    c->url = NULL;
}
