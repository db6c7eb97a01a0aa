/* Runs the guards' scripts for the workload replicas. Each change goes through another server, and the probe goes to
 * the process's own in the callback that acknowledges the change. A step that does not succeed abandons its guard.
 * A standing guard is a script that was stopped halfway. */
#include "common/base.h"

#include "jepsen/load/replicas.h"

#include <stdio.h>

#define SCRIPT_ONE_IN 12 /* turns, because a script has many requests */
#define DRY_RUN_ONE_IN 4

static const char *expand(struct process *p, const char *text)
{
    const struct replica_client *c = p->own;
    struct buf out = {0};
    for (; *text != '\0'; text++) {
        if (*text == '@')
            buf_printf(&out, "guard-%lld", (long long)c->guard.number);
        else
            buf_append_char(&out, *text == '\'' ? '"' : *text);
    }
    const char *expanded = arena_strdup(&p->arena, buf_slice(&out));
    buf_release(&out);
    return expanded;
}

static struct replica_request expand_request(struct process *p, const struct replica_request *r)
{
    return (struct replica_request){r->method, expand(p, r->path), expand(p, r->body), r->identity};
}

static struct edn guard_value(struct process *p, int64_t server, struct edn admits)
{
    const struct replica_client *c = p->own;
    return replicas_value(p, edn_keyword(guard_kind_names[c->guard.kind]), edn_int(c->guard.number), edn_int(server),
                          admits);
}

/* False for the errors that a client would retry. */
static bool is_refusal(const struct replica_client *c, const char *error)
{
    const int code = c->call.http_status;
    if (code == 500)
        return strstr(error, "failed calling webhook") != NULL;
    return code / 100 == 4 && code != 408 && code != 409 && code != 429;
}

static void complete_probe(struct process *p, const struct json *body, const char *error)
{
    const struct replica_client *c = p->own;
    (void)body;
    if (error == NULL || is_refusal(c, error))
        load_complete(p, OPERATION_OK, guard_value(p, c->server, edn_bool(error == NULL)), error);
    else
        load_complete(p, OPERATION_INFO, p->operation.value, error);
}

static void send_probe(struct process *p, const char *f, replica_response_fn *done)
{
    const struct replica_client *c = p->own;
    struct replica_request r = expand_request(p, &guard_scripts[c->guard.kind].probe);
    if (load_below(p->load, DRY_RUN_ONE_IN) == 0)
        r.path = arena_printf(&p->arena, "%s?dryRun=All", r.path);
    load_invoke(p, f, guard_value(p, replicas_own_server(p), (struct edn){0}));
    replicas_send(p, replicas_own_server(p), &r, done);
}

static void send_step(struct process *p);

static void advance(struct process *p)
{
    struct replica_client *c = p->own;
    if (c->building != NULL && c->building->effect == c->step->effect) {
        c->building->guard = c->guard;
        c->building->state = STANDING_READY;
    } else if ((++c->step)->request.method != NULL && !p->load->finishing) {
        send_step(p);
    }
}

static void on_probe(struct process *p, const struct json *body, const char *error)
{
    complete_probe(p, body, error);
    advance(p);
}

static void abandon(struct process *p, const char *error)
{
    struct replica_client *c = p->own;
    /* The HTTP client repeats a DELETE on a broken connection, so its 404 may follow its success. */
    const bool refused = is_refusal(c, error) && strcmp(c->call.method, "DELETE") != 0;
    if (c->building != NULL)
        c->building->state = STANDING_MISSING;
    load_complete(p, refused ? OPERATION_FAIL : OPERATION_INFO, p->operation.value, error);
}

static bool is_established(const struct json *crd)
{
    for (struct json_iterator i = json_iterate(json_at(crd, "status.conditions")); json_next(&i);)
        if (slice_is(json_string_at(i.value, "type"), "Established"))
            return slice_is(json_string_at(i.value, "status"), "True");
    return false;
}

static void on_step(struct process *p, const struct json *body, const char *error)
{
    struct replica_client *c = p->own;
    if (error != NULL) {
        abandon(p, error);
        return;
    }
    if (strcmp(c->call.method, "GET") == 0 && !is_established(body)) {
        const struct replica_request again = expand_request(p, &c->step->request);
        if (load_now_ms(p->load) - p->operation.time_ns / 1000000 < load_timeout_ms(p))
            replicas_send(p, c->server, &again, on_step);
        else
            abandon(p, "the CRD is not established");
        return;
    }
    const struct slice token = json_string_at(body, "status.token");
    if (token.size > 0)
        (void)snprintf(c->guard.authorization, sizeof c->guard.authorization, "Bearer %.*s", SLICE_ARGS(token));
    load_complete(p, OPERATION_OK, p->operation.value, NULL);
    if (c->step->effect == EFFECT_NONE)
        advance(p);
    else
        send_probe(p, "probe", on_probe);
}

static void send_step(struct process *p)
{
    const struct replica_client *c = p->own;
    const struct replica_request r = expand_request(p, &c->step->request);
    const int64_t server = replicas_other_server(p);
    if (c->step->effect == EFFECT_NONE)
        load_invoke(p, "prepare", guard_value(p, server, (struct edn){0}));
    else
        load_invoke(p, "change", guard_value(p, server, edn_bool(c->step->effect == EFFECT_ADMITS)));
    replicas_send(p, server, &r, on_step);
}

static struct standing_guard *missing_guard(struct replicas *s)
{
    for (size_t i = 0; i < ARRAY_LEN(s->standing); i++)
        if (s->standing[i].state == STANDING_MISSING)
            return &s->standing[i];
    return NULL;
}

bool replicas_change_guard(struct process *p)
{
    struct replicas *s = p->load->shared;
    struct replica_client *c = p->own;
    c->building = missing_guard(s);
    if (c->building != NULL) {
        c->building->state = STANDING_BUILDING;
        c->guard.kind = c->building->guard.kind;
    } else if (load_below(p->load, SCRIPT_ONE_IN) == 0) {
        c->guard.kind = (enum guard_kind)(s->next_kind++ % GUARD_KIND_COUNT);
    } else {
        return false;
    }
    c->guard.number = s->guards++;
    c->step = guard_scripts[c->guard.kind].steps;
    send_step(p);
    return true;
}

bool replicas_recheck_guard(struct process *p)
{
    const struct replicas *s = p->load->shared;
    struct replica_client *c = p->own;
    const struct standing_guard *standing = &s->standing[load_below(p->load, ARRAY_LEN(s->standing))];
    if (standing->state != STANDING_READY)
        return false;
    c->guard = standing->guard;
    send_probe(p, "recheck", complete_probe);
    return true;
}
