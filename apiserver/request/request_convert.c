/* Converts objects that a request has read from the store to the version that it asks for. */
#include "common/base.h"

#include "apiserver/cache/stored.h"
#include "apiserver/fields/convert.h"
#include "apiserver/request/request.h"
#include "common/mem.h"

struct converting {
    struct conversion conversion;
    request_converted_fn *then;
    struct arena memory;
    struct kv *objects;
    size_t count;
    struct slice *sent; /* the values of the objects that need the webhook */
    size_t *places;     /* their indices */
};

static void finish(struct converting *t, int status, const struct err *why)
{
    struct api_request *r = t->conversion.data;
    if (r->x != NULL && status == 0)
        t->then(r, t->objects, t->count);
    else if (r->x != NULL && r->streaming)
        request_end_stream(r, false);
    else if (r->x != NULL)
        request_fail_with(r, status, "%s", why->message);
    for (size_t i = 0; i < t->conversion.count; i++)
        buf_release(&t->conversion.converted[i]);
    arena_clear(&t->memory);
    mem_free(t);
}

static void converted(struct conversion *c, int status, const struct err *why)
{
    struct converting *t = container_of(c, struct converting, conversion);
    struct api_request *r = c->data;
    for (size_t i = 0; i < c->count; i++)
        t->objects[t->places[i]].value = buf_slice(&c->converted[i]);
    finish(t, status, why);
    request_let_go(r);
}

/* Copies the object in its final form, or in the form that the webhook gets. */
static int add(struct converting *t, const struct kv *stored, struct err *reterr)
{
    struct conversion *c = &t->conversion;
    const bool needs_webhook = convert_needs_webhook(c->to, stored->value);
    SCOPED(buf_release) struct buf text = {0};
    int code = needs_webhook ? convert_for_webhook(c->to, stored->value, &text, &c->from, reterr)
                             : convert_bytes(c->to, stored->value, &text, reterr);
    const struct slice value = arena_slice(&t->memory, buf_slice(&text));
    if (needs_webhook) {
        t->places[c->count] = t->count;
        t->sent[c->count++] = value;
    }
    t->objects[t->count++] =
        (struct kv){.key = arena_slice(&t->memory, stored->key), .value = value, .mod_revision = stored->mod_revision};
    return code;
}

/* A corrupt object stays empty, because it would make the webhook fail the whole page. */
static int add_listed(struct converting *t, struct kv stored, struct err *reterr)
{
    const struct kind *k = t->conversion.to;
    struct buf normal = {0};
    if (stored_normalize(k, stored_short_key(k, stored.key), stored.value, &normal, NULL) != 0) {
        t->objects[t->count++] = (struct kv){.key = arena_slice(&t->memory, stored.key), .value = SLICE("")};
        return 0;
    }
    stored.value = buf_slice(&normal);
    const int code = add(t, &stored, reterr);
    buf_release(&normal);
    return code;
}

void request_convert(struct api_request *r, const struct kv *stored, size_t count, request_converted_fn *then)
{
    struct err why;
    int code = 0;
    if (count == 0 || !convert_reads(r->route.kind)) {
        then(r, stored, count);
        return;
    }
    struct converting *t = NEW(struct converting);
    t->then = then;
    t->objects = arena_alloc(&t->memory, count * sizeof *t->objects);
    t->sent = arena_alloc(&t->memory, count * sizeof *t->sent);
    t->places = arena_alloc(&t->memory, count * sizeof *t->places);
    t->conversion = (struct conversion){.to = r->route.kind,
                                        .basis = &r->basis,
                                        .objects = t->sent,
                                        .converted = arena_alloc(&t->memory, count * sizeof(struct buf)),
                                        .done = converted,
                                        .data = r};
    for (size_t i = 0; code == 0 && i < count; i++)
        code = r->route.verb == ROUTE_LIST ? add_listed(t, stored[i], &why) : add(t, &stored[i], &why);
    if (code != 0 || t->conversion.count == 0) {
        finish(t, code, &why);
        return;
    }
    r->ops++;
    r->api->converter.start(r->api->converter.impl, &t->conversion);
}
