/* Sends the requests of operations through the real API client. */
#include "common/base.h"

#include "tests/sim/cluster/users.h"

#include "common/kube/client/client.h"
#include "tests/sim/cluster/programs.h"
#include "tests/sim/cluster/timeline.h"

#define REQUEST_TIMEOUT_MS 65000
#define REPEAT_US (2 * SECOND)

struct request {
    const char *method, *path, *body;
    struct request *next;
};

struct attempt {
    const char *path;
    uint64_t sent_us, ended_us; /* until the latter, a server may carry it out */
    struct attempt *earlier;
};

struct user {
    const struct step *steps[STEPS_MAX + 3];
    size_t step_count, steps_begun;
    struct request *requests; /* of the current operation; the first is in flight */
    struct kube_call call;
    struct attempt *attempt;
    const char *uid;
    bool is_busy;
};

static struct user users[USERS_MAX];
static struct process *desk;
static struct attempt *last_attempt;

static void proceed(void *user);

void users_start(struct process *p)
{
    desk = p;
    p->run.component = program_api_client(p, 0);
}

void user_request(struct user *u, const char *method, const char *path, const char *body)
{
    struct request **last = &u->requests;
    while (*last != NULL)
        last = &(*last)->next;

    *last = LASTING(struct request);
    **last = (struct request){method, path, body, NULL};
}

static bool is_final(const struct request *r, int status)
{
    if (status == ERR_UNEXPLAINED) /* its CRD does not exist */
        return true;
    if (status == ERR_BUSY)
        return strstr(r->path, "/eviction") != NULL;
    return status != ERR_TIMEOUT && status != ERR_EOF && status != ERR_CONNECT && err_http(status) < 500;
}

static const char *uid_in(struct slice body)
{
    struct json_doc *d = json_doc_new();
    struct json *object = NULL;
    const int rv = json_parse(d, body, &object, NULL);
    ASSERT(rv == 0);

    const char *uid = arena_strdup(&world.arena, json_string_at(object, "metadata.uid"));
    json_doc_free(d);
    return uid;
}

static void on_response(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct user *u = call->data;
    const struct request *r = u->requests;
    const bool may_still_run = status == ERR_TIMEOUT || status == ERR_EOF;
    u->attempt->ended_us = world_now() + (may_still_run ? REQUEST_TIMEOUT_MS * MS : 0);
    if (status != 0 && world.run->is_verbose)
        timeline_add("user", "%s", why->message);
    if (status != 0 && !is_final(r, status)) {
        process_later(desk, REPEAT_US, proceed, u);
        return;
    }

    u->requests = r->next;
    if (strcmp(r->method, "GET") == 0 && status == 0)
        u->uid = uid_in(body);
    else if (strcmp(r->method, "GET") == 0)
        u->requests = NULL;
    process_later(desk, 0, proceed, u);
}

static void expand(const struct user *u, const char *text, struct buf *out)
{
    for (const char *c = text; *c != '\0'; c++) {
        if (*c == '$') {
            buf_append_str(out, u->uid);
            c += strlen("UID");
        } else {
            buf_append_char(out, *c == '\'' ? '"' : *c);
        }
    }
}

static void send_request(struct user *u, const struct request *r)
{
    struct kube_client *client = desk->run.component;
    struct buf body = {0};
    expand(u, r->body, &body);
    u->call = (struct kube_call){.done = on_response, .data = u, .timeout_ms = REQUEST_TIMEOUT_MS, .attempts_max = 1};
    u->attempt = LASTING(struct attempt);
    *u->attempt = (struct attempt){r->path, world_now(), UINT64_MAX, last_attempt};
    last_attempt = u->attempt;

    if (strcmp(r->method, "GET") == 0)
        kube_get(client, &u->call, r->path);
    else if (strcmp(r->method, "POST") == 0)
        kube_create(client, &u->call, r->path, buf_slice(&body));
    else if (strcmp(r->method, "PATCH") == 0)
        kube_patch(client, &u->call, r->path, KUBE_PATCH_MERGE, buf_slice(&body));
    else
        kube_delete(client, &u->call, r->path, buf_slice(&body));
    buf_release(&body);
}

bool users_had_in_flight(const char *path, uint64_t from_us, uint64_t until_us)
{
    for (const struct attempt *a = last_attempt; a != NULL; a = a->earlier)
        if (a->sent_us < from_us && a->ended_us >= until_us && strcmp(a->path, path) == 0)
            return true;
    return false;
}

static const char *actor_of(const struct step *s)
{
    for (size_t i = 0; i < world.run->script->step_count; i++)
        if (s == &world.run->script->steps[i])
            return TEXT("step %zu: user", i);
    return "user";
}

static void proceed(void *user)
{
    struct user *u = user;
    while (u->requests == NULL && u->steps_begun < u->step_count) {
        const struct step *s = u->steps[u->steps_begun++];
        const char *description = s->operation->prepare(u, s);
        if (description != NULL)
            timeline_add(actor_of(s), "%s", description);
    }

    u->is_busy = u->requests != NULL;
    if (u->is_busy)
        send_request(u, u->requests);
}

void users_perform(const struct step *s)
{
    struct user *u = &users[s->subject % USERS_MAX];
    ASSERT(u->step_count < ARRAY_LEN(u->steps));
    u->steps[u->step_count++] = s;

    if (!u->is_busy)
        process_later(desk, 0, proceed, u);
    u->is_busy = true;
}

bool users_are_idle(void)
{
    for (size_t i = 0; i < USERS_MAX; i++)
        if (users[i].is_busy)
            return false;
    return true;
}
