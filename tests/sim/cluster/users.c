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
    uint64_t sent_us, ended_us; /* its first attempt, and its final response; 0: not yet */
    struct request *sent_before;
};

struct user {
    const struct step *steps[STEPS_MAX + 3];
    size_t step_count, steps_begun;
    struct request *requests; /* of the current operation; the first is in flight */
    struct kube_call call;
    const char *uid;
    bool is_busy;
};

static struct user users[USERS_MAX];
static struct process *desk;
static struct request *last_sent;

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
    **last = (struct request){.method = method, .path = path, .body = body};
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
    struct request *r = u->requests;
    if (status != 0 && world.run->is_verbose)
        timeline_add("user", "%s", why->message);
    if (status != 0 && !is_final(r, status)) {
        process_later(desk, REPEAT_US, proceed, u);
        return;
    }

    r->ended_us = world_now();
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

bool users_had_in_flight(const char *path, uint64_t at_us)
{
    for (const struct request *r = last_sent; r != NULL; r = r->sent_before)
        if (r->sent_us < at_us && (r->ended_us == 0 || r->ended_us > at_us) && strcmp(r->path, path) == 0)
            return true;
    return false;
}

static void send_request(struct user *u, struct request *r)
{
    if (r->sent_us == 0) {
        r->sent_us = world_now();
        r->sent_before = last_sent;
        last_sent = r;
    }

    struct kube_client *client = desk->run.component;
    struct buf body = {0};
    expand(u, r->body, &body);
    u->call = (struct kube_call){.done = on_response, .data = u, .timeout_ms = REQUEST_TIMEOUT_MS, .attempts_max = 1};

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
