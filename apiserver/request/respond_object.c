/* Responds with one object, in the version and the format that the client asks for. A job converts a large one. */
#include "common/base.h"

#include "apiserver/fields/convert.h"
#include "apiserver/request/request.h"

struct shaping {
    int status;
    const struct kind *kind;
    struct slice object;
    bool converts;    /* it is not yet as `kind` reads it */
    int64_t revision; /* 0: the object has its own, or is new in a dry run */
    int64_t now_ms;
    struct bytes *copy; /* keeps `object` for a job */
    struct buf out;
    int code;
    struct err why;
};

static void shape(struct api_request *r, void *data)
{
    struct shaping *s = data;
    SCOPED(buf_release) struct buf converted = {0}, json = {0};
    struct buf *spliced = r->accept.format == EVENT_JSON && s->revision != 0 ? &s->out : &json;
    s->code = s->converts ? convert_bytes(s->kind, s->object, &converted, &s->why) : 0;
    struct slice object = s->converts ? buf_slice(&converted) : s->object;
    if (s->code == 0 && s->revision != 0) {
        s->code = splice_revision(object, s->revision, spliced, &s->why);
        object = buf_slice(spliced);
    }
    if (s->code == 0 && spliced == &json)
        format_object(s->kind, r->accept.format, object, s->now_ms, true, &s->out);
    buf_append_char(&s->out, '\n');
}

static void answer(struct api_request *r, void *data)
{
    const struct shaping *s = data;
    if (s->code == 0) {
        request_answer(r, s->status, "application/json", buf_slice(&s->out));
        return;
    }
    failure_from(&r->failure, &s->why);
    request_fail(r);
}

static void shaping_free(void *data)
{
    struct shaping *s = data;
    bytes_unref(s->copy);
    buf_release(&s->out);
    mem_free(s);
}

static void respond(struct api_request *r, struct shaping *s)
{
    static const struct job_ops ops = {.run = shape, .done = answer, .release = shaping_free};
    const bool parses = r->accept.format != EVENT_JSON && r->accept.format != EVENT_PARTIAL;
    const size_t weight = (s->converts ? s->object.size / 2 : 0) + (parses ? s->object.size / 4 : 0);
    s->now_ms = clock_wall_ms(&r->api->env->clock);
    if (r->x != NULL && request_wants_job(r, weight)) {
        s->copy = bytes_new(s->object);
        s->object = bytes_slice(s->copy);
        request_lend(r, &ops, mem_dup(s, sizeof *s), weight);
        return;
    }
    shape(r, s);
    answer(r, s);
    buf_release(&s->out);
}

static void respond_converted(struct api_request *r, const struct kv *objects, size_t count)
{
    ASSERT(count == 1);
    respond(r, &(struct shaping){.status = r->converted_status,
                                 .kind = r->route.kind,
                                 .object = objects->value,
                                 .revision = objects->mod_revision});
}

void request_answer_object(struct api_request *r, int status, const struct kind *k, struct slice stored,
                           int64_t revision)
{
    if (convert_needs_webhook(k, stored)) {
        ASSERT(k == r->route.kind);
        r->converted_status = status;
        request_convert(r, &(struct kv){.value = stored, .mod_revision = revision}, 1, respond_converted);
        return;
    }
    respond(r, &(struct shaping){
                   .status = status, .kind = k, .object = stored, .converts = convert_reads(k), .revision = revision});
}

void request_answer_cached(struct api_request *r, struct bytes *json)
{
    if (r->accept.format == EVENT_JSON)
        request_answer_bytes(r, 200, json);
    else
        respond(r, &(struct shaping){.status = 200, .kind = r->route.kind, .object = bytes_slice(json)});
}
