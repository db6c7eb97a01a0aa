/* Writes of a custom resource in a version that needs the conversion webhook. The body is decoded and validated in the
 * client's version and then converted. From there on it is a write of the storage version, and request_answer_object
 * converts the response back. A patch is applied to the object in that version's cache, and becomes an update. A
 * server-side apply is merged into that object too, so the webhook gets only whole objects.
 *
 *   parsed ──▶ validated ──▶ converted ──▶ write_start …
 *     ▲                                        │ a patch has a conflict
 *     └────────────────────────────────────────┘ */
#include "common/base.h"

#include "apiserver/proxy/proxy.h"
#include "apiserver/verbs/managed/apply.h"
#include "apiserver/write/write_parts.h"
#include "common/mem.h"

static void converted(struct conversion *c, int status, const struct err *why)
{
    struct api_request *r = c->data;
    struct write *w = r->write;
    struct json *tree = NULL;
    struct err bad;
    if (r->x != NULL && status != 0) {
        request_fail_with(r, status, "%s", why->message);
    } else if (r->x != NULL && json_parse(r->doc, buf_slice(&w->foreign->after), &tree, &bad) != 0) {
        request_fail_with(r, ERR_UNEXPLAINED, "%s", bad.message); /* it was printed from a tree */
    } else if (r->x != NULL) {
        w->body = tree;
        write_start(r);
    }
    request_let_go(r);
}

static void convert(struct api_request *r, struct json *o)
{
    struct foreign_write *f = r->write->foreign;
    const struct kind *k = r->route.kind;
    char version[API_VERSION_MAX];
    json_set_str(r->doc, o, "kind", k->name);
    json_set_str(r->doc, o, "apiVersion", kinds_api_version(k, version));
    buf_reset(&f->before);
    buf_reset(&f->after);
    json_print(o, &f->before);
    f->text = buf_slice(&f->before);
    f->conversion = (struct conversion){.from = k,
                                        .to = k->stored_as,
                                        .objects = &f->text,
                                        .count = 1,
                                        .converted = &f->after,
                                        .done = converted,
                                        .data = r};
    r->ops++;
    conversion_start(r->api, &f->conversion);
}

/* The object in this version, from its cache; NULL: it is not there, or not yet. */
static const struct json *shown_now(struct api_request *r)
{
    struct buf key = {0};
    struct json *tree = NULL;
    if (r->route.kind->namespaced)
        buf_printf(&key, "%.*s/", SLICE_ARGS(r->route.namespace));
    buf_append_slice(&key, r->route.name);
    const struct cached *o = r->route.name.size == 0 ? NULL : watch_cache_get(request_cache(r), buf_slice(&key));
    r->write->foreign->revision = o == NULL ? 0 : o->revision;
    if (o != NULL)
        (void)json_parse(r->doc, bytes_slice(o->json), &tree, NULL); /* the cache has validated it */
    buf_release(&key);
    return tree;
}

/* Errors here refer to the version that the client uses. */
static void validate_and_convert(struct api_request *r, const struct json *body, const struct json *old, bool patched)
{
    struct foreign_write *f = r->write->foreign;
    const struct kind *k = r->route.kind;
    struct json *o = NULL;
    struct err why;
    strict_release(&f->unread);
    int code = schema_decode(r->doc, k->type, body, &f->unread, &o, &why);
    if (code != 0) {
        (void)(patched ? patch_failure(&r->failure, PATCH_TYPE_MERGE, body, why.message)
                       : decode_failure(&r->failure, k, &why)); /* returns the same code */
        request_fail(r);
        return;
    }
    schema_default(r->doc, k->type, o);
    if (r->route.sub == NULL)
        k->type->rules->check(k->type, &r->failure.check, o, old);
    if (r->failure.check.count > 0) {
        failure_invalid(&r->failure, k, json_string_at(o, "metadata.name"));
        request_fail(r);
        return;
    }
    convert(r, o);
}

static void apply(struct api_request *r, const struct json *old)
{
    const struct write *w = r->write;
    const struct kind *k = r->route.kind;
    const struct apply_options options = {.writer = {k, k, w->manager.data,
                                                     r->route.sub == NULL ? NULL : r->route.sub->name,
                                                     clock_wall_ms(&r->api->env->clock) * 1000},
                                          .namespace = r->route.namespace,
                                          .name = r->route.name,
                                          .force = w->force};
    struct json *merged = NULL;
    if (apply_config(&options, r->doc, old, strict_once(NULL, r->doc, w->foreign->patch), &merged, &r->failure) != 0)
        request_fail(r);
    else
        validate_and_convert(r, merged, old, true);
}

int foreign_apply(struct api_request *r)
{
    struct write *w = r->write;
    w->foreign->retries = w->revision != w->foreign->revision;
    if (w->foreign->retries)
        return failure_conflict(&r->failure, r->route.kind, r->route.name);
    return verb_apply_converted(&w->facts, r->route.kind, r->doc, w->tree, w->revision, w->body, w->force, &w->result,
                                &r->failure);
}

static void patch(struct api_request *r, int status)
{
    struct write *w = r->write;
    struct foreign_write *f = w->foreign;
    struct json *patched = NULL;
    if (status != 0) {
        request_fail_wait(r, status);
        return;
    }
    const struct json *old = shown_now(r);
    if (w->patch == PATCH_TYPE_APPLY && (old != NULL || r->route.sub == NULL)) {
        apply(r, old);
    } else if (old == NULL) {
        failure_not_found(&r->failure, r->route.kind, r->route.name);
        request_fail(r);
    } else if (patch_tree(r->doc, w->patch, r->route.kind->type, old, f->patch, &patched, &r->failure) != 0) {
        request_fail(r);
    } else {
        f->retries = slice_equal(json_string_at(old, "metadata.resourceVersion"),
                                 json_string_at(patched, "metadata.resourceVersion"));
        w->kind = WRITE_UPDATE;
        validate_and_convert(r, patched, old, true);
    }
}

bool foreign_begins(struct api_request *r)
{
    struct write *w = r->write;
    if (!kind_is_foreign(r->route.kind) ||
        (w->kind != WRITE_CREATE && w->kind != WRITE_UPDATE && w->kind != WRITE_PATCH))
        return false;
    w->foreign = NEW(struct foreign_write);
    if (w->kind == WRITE_PATCH) {
        w->foreign->patch = w->body;
        request_wait_fresh(r, request_cache(r), patch);
    } else {
        validate_and_convert(r, w->body, w->kind == WRITE_UPDATE ? shown_now(r) : NULL, false);
    }
    return true;
}

void foreign_note(struct api_request *r)
{
    const struct foreign_write *f = r->write->foreign;
    for (size_t i = 0; f != NULL && i < f->unread.count; i++)
        strict_note(&r->strict, mem_strdup(f->unread.texts[i]));
}

bool foreign_tries_again(struct api_request *r)
{
    struct foreign_write *f = r->write->foreign;
    if (f == NULL || f->patch == NULL || !f->retries || r->failure.code != ERR_CONFLICT ||
        ++f->attempts >= PATCH_ATTEMPTS_MAX)
        return false;
    failure_release(&r->failure);
    request_wait_fresh(r, request_cache(r), patch);
    return true;
}

void foreign_free(struct foreign_write *f)
{
    if (f == NULL)
        return;
    buf_release(&f->before);
    buf_release(&f->after);
    strict_release(&f->unread);
    mem_free(f);
}
