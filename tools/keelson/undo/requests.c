/* Sends the requests of an undo, and waits between them; see session.h. */
#include "common/base.h"
#include "tools/keelson/undo/session.h"

#include <stdarg.h>

#include "common/env/clock.h"
#include "common/kube/archive_api.h"
#include "common/kube/path.h"

#define PATIENCE_MS 30000 /* after the last success, for another master, a new CRD or a webhook that is starting */
#define PAUSE_MS 250

static uint64_t now_ms(const struct undo_session *s) { return clock_monotonic_ms(api_clock(s->api)); }

uint64_t undo_deadline(const struct undo_session *s) { return now_ms(s) + s->options->wait_ms; }

bool undo_pause(struct undo_session *s, uint64_t deadline_ms)
{
    if (s->is_interrupted || now_ms(s) >= deadline_ms)
        return false;

    api_sleep(s->api, PAUSE_MS);
    return true;
}

void undo_say(const struct undo_session *s, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vfprintf(s->options->out, format, args);
    va_end(args);

    (void)fputc('\n', s->options->out);
    (void)fflush(s->options->out);
}

void undo_note_gap(struct undo_session *s, const char *line)
{
    if (s->gaps.size == 0 || strstr(s->gaps.data, line) == NULL)
        buf_printf(&s->gaps, "%s%s", s->gaps.size > 0 ? "\n" : "", line);
}

void undo_forget_discovery(struct undo_session *s)
{
    s->discovery = (struct discovery){.api = s->api, .d = s->graph.doc, .responses = json_new_object(s->graph.doc)};
}

void undo_session_init(struct undo_session *s, struct api *api, const struct undo_options *o)
{
    *s = (struct undo_session){.options = o, .api = api};
    undo_graph_init(&s->graph);
    undo_forget_discovery(s);
    s->plan = (struct undo_plan){.graph = &s->graph,
                                 .now_ms = clock_wall_ms(api_clock(api)),
                                 .overwrites = o->force,
                                 .deletes_data = o->delete_data,
                                 .names_all = o->dry_run};
}

void undo_session_release(struct undo_session *s)
{
    undo_graph_release(&s->graph);
    buf_release(&s->places);
    buf_release(&s->gaps);
    buf_release(&s->left);
    buf_release(&s->remedies);
    buf_release(&s->sequels);
    map_release(&s->forbidden);
}

/* --- requests --- */

static int send_once(struct undo_session *s, struct undo_request *r, struct json_doc *d)
{
    r->response = NULL;
    r->evidence.is_dry_run = r->is_dry_run;
    if (s->is_interrupted)
        return err_set(&r->why, ERR_CANCELED, "interrupted");
    if (strcmp(r->method, "DELETE") == 0)
        return api_delete(s->api, r->path, r->evidence, d, &r->response, &r->why);
    if (r->wants_metadata)
        return api_list_metadata(s->api, r->path, d, &r->response, &r->why);
    return api_request(s->api, r->method, r->path, r->body, d, &r->response, &r->why);
}

/* A resource whose CRD is new responds with 404, and without the name of a missing namespace. */
static bool is_temporary(const struct undo_request *r, int status)
{
    const bool is_early =
        status == 404 && strcmp(r->method, "POST") == 0 && json_at(r->response, "details.name") == NULL;
    return status < 0 || status == 429 || (!r->accepts_failure && (is_early || status >= 500));
}

/* A server that has never responded gets no second attempt. */
int undo_send(struct undo_session *s, struct undo_request *r, struct json_doc *d)
{
    int status;
    do {
        status = send_once(s, r, d);
        s->is_interrupted |= status == ERR_CANCELED;
        if (!is_temporary(r, status) || (status > 0 && s->patient_until_ms == 0))
            s->patient_until_ms = now_ms(s) + PATIENCE_MS;
    } while (is_temporary(r, status) && undo_pause(s, s->patient_until_ms));

    if (status >= 200 && status < 300 && r->response == NULL)
        return err_set(&r->why, ERR_CORRUPT, "the response of %s is not JSON", r->path);
    return status;
}

const char *undo_caller(struct undo_session *s)
{
    struct json_doc *d = s->graph.doc;
    struct json *review = json_new_object(d);
    json_set_str(d, review, "apiVersion", "authentication.k8s.io/v1");
    json_set_str(d, review, "kind", "SelfSubjectReview");

    struct undo_request r = {
        .method = "POST", .path = "/apis/authentication.k8s.io/v1/selfsubjectreviews", .body = review};
    (void)undo_send(s, &r, d); /* a failure has no name */
    const struct slice user = json_string_at(r.response, "status.userInfo.username");
    return user.size > 0 ? user.data : "";
}

int undo_send_for(struct undo_session *s, const struct undo_object *o, struct undo_request *r, struct json_doc *d)
{
    const bool is_write = strcmp(r->method, "GET") != 0;
    ASSERT(IMPLIES(is_write && s->options->dry_run, r->is_dry_run));

    SCOPED(buf_release) struct buf path = {0};
    discovery_path(slice_str(o->version), slice_str(o->resource), slice_str(o->namespace), &path);
    if (strcmp(r->method, "POST") != 0)
        kube_path_append(&path, "/%s", o->name);
    if (is_write)
        buf_printf(&path, "?fieldManager=" UNDO_MANAGER "%s", r->is_dry_run ? "&dryRun=All" : "");

    r->path = path.data;
    const int status = undo_send(s, r, d);
    r->path = NULL;

    if (is_write && status >= 300 && json_string_at(r->response, "message").size > 0)
        (void)err_set(&r->why, r->why.code, "%s", json_string_at(r->response, "message").data);
    return status;
}

/* An unchanged object is not copied again, so waiting takes no memory. */
int undo_get(struct undo_session *s, struct undo_object *o, struct err *reterr)
{
    struct undo_graph *g = &s->graph;
    struct undo_request r = {.method = "GET"};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const int status = undo_send_for(s, o, &r, d);

    o->unavailable = NULL;
    if (status == 404)
        o->live = NULL;
    else if (status != 200)
        o->unavailable = arena_strdup(&g->memory, slice_str(r.why.message));
    else if (!json_same(r.response, o->live))
        undo_graph_set_live(g, o, json_copy(g->doc, r.response));

    o->is_whole |= o->unavailable == NULL;
    return status < 0 ? err_set(reterr, status, "%s", r.why.message) : 0;
}

void undo_peek(struct undo_session *s, struct undo_object *o)
{
    struct undo_request r = {.method = "GET"};
    const int status = undo_send_for(s, o, &r, s->graph.doc);
    o->live = status == 200 ? r.response : NULL;
    o->unavailable = status == 200 || status == 404 ? NULL : "it cannot be read";
}
