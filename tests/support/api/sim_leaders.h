/* The driver of the simulations with one API server in virtual time: a user's requests, seeds, and controllers and
 * schedulers that lead, stand by and crash. direct_http.h has the faults of requests. SEEDS=n runs so many histories,
 * and SEED=n names the first or only one. */
#ifndef TESTS_SUPPORT_API_SIM_LEADERS_H
#define TESTS_SUPPORT_API_SIM_LEADERS_H

#include "tests/support/api/direct_http.h"

#include "common/kube/client/client.h"
#include "controllers/engine/runtime.h"
#include "scheduler/loop/session.h"

struct sim {
    struct fixture *f;
    struct direct_http http;
    const struct signer *signer;     /* of the controllers; NULL: nobody signs */
    const struct address_pool *pool; /* of theirs, too; NULL: none */
    int64_t finished_pods;           /* how many the controllers let stay; 0: as many as usual */
    struct kube_client *clients[2];  /* of the controllers, of the scheduler */
    struct controller_runtime *controllers;
    struct scheduler_config scheduling;
    struct scheduler_session *scheduler;
    struct kube_client *standby_clients[2];
    struct controller_runtime *standby_controllers;
    struct scheduler_session *standby_scheduler;
    unsigned standbys; /* so far */
    uint64_t seed;
    char name[32];
    unsigned open;
};

#define broken(s, ...)                                                                                                 \
    do {                                                                                                               \
        print_error("SEED=%llu, after %llu ms: ", (unsigned long long)(s)->seed,                                       \
                    (unsigned long long)(s)->f->d.now_ms);                                                             \
        fail_msg(__VA_ARGS__);                                                                                         \
    } while (0)

static UNUSED uint64_t below(struct sim *s, uint64_t bound) { return random_below(&s->f->d.env.random, bound); }

static char *with_double_quotes(char *text)
{
    for (char *c = text; (c = strchr(c, '\'')) != NULL;)
        *c = '"';
    return text;
}

/* The status of a request whose body has ' for ". */
static UNUSED int tell(struct sim *s, const char *line, const char *format, ...)
{
    va_list args;
    char *text = NULL;
    va_start(args, format);
    const int size = vasprintf(&text, format, args);
    va_end(args);
    assert_true(size >= 0);

    struct client c = {.status = 0};
    client_send(s->f, &c, line, "application/json",
                strncmp(line, "PATCH", 5) == 0 ? "application/merge-patch+json" : NULL,
                slice_str(with_double_quotes(text)));
    free(text);
    for (int i = 0; i < 1000 && !c.answered; i++) /* a pod waits for its account */
        direct_run_ms(&s->f->d, 10);
    if (!c.answered)
        broken(s, "%s: no answer", line);
    const int status = c.status;
    client_release(&c);
    return status;
}

static UNUSED void must(struct sim *s, int status, const char *what)
{
    if (status != 200 && status != 201)
        broken(s, "%s: %d", what, status);
}

#define must_tell(s, line, ...) must(s, tell(s, line, __VA_ARGS__), line)

static UNUSED struct json *must_get(struct sim *s, struct json_doc *d, const char *line)
{
    struct json *object = NULL;
    must(s, ask(s->f, line, "", d, &object), line);
    return object;
}

static UNUSED uint64_t stored_version(struct sim *s, const char *line)
{
    struct json_doc *d = json_doc_new();
    const uint64_t version = strtoull(json_string_at(must_get(s, d, line), "metadata.resourceVersion").data, NULL, 10);
    json_doc_free(d);
    return version;
}

/* --- the history, as a watch tells it --- */

/* Hands over each event that has come since `read`. */
static UNUSED void read_events(struct client *watch, size_t *read, void (*event)(void *arg, const struct json *event),
                               void *arg)
{
    struct slice rest = slice_from(buf_slice(&watch->answer), *read);
    assert_false(watch->ended);
    while (slice_find(rest, '\n') < rest.size) {
        struct slice line = slice_cut(&rest, '\n');
        struct json_doc *d = json_doc_new();
        struct json *told = NULL;
        assert_ok(json_parse(d, line, &told, NULL));
        *read += line.size + 1;
        event(arg, told);
        json_doc_free(d);
    }
}

static UNUSED void end_watch(struct client *watch)
{
    watch->x.gone(&watch->x);
    client_release(watch);
}

/* --- leaders --- */

static struct kube_client *client_of(struct sim *s, const char *endpoint)
{
    return kube_client_new(
        &s->f->d.env, &(struct kube_client_options){.endpoints = &endpoint, .endpoint_count = 1, .user_agent = "test"});
}

static struct controller_runtime *new_controllers(struct sim *s, struct kube_client *client, bool stands_by)
{
    return controller_runtime_new(&s->f->d.env, &(struct controller_runtime_options){.client = client,
                                                                                     .root_ca = SLICE("PEM"),
                                                                                     .signer = s->signer,
                                                                                     .pool = s->pool,
                                                                                     .finished_pods = s->finished_pods,
                                                                                     .stands_by = stands_by});
}

static UNUSED void begin_leaders(struct sim *s)
{
    s->clients[0] = client_of(s, "https://system:kube-controller-manager");
    s->clients[1] = client_of(s, "https://system:kube-scheduler");
    s->controllers = new_controllers(s, s->clients[0], false);
    scheduler_config_default(&s->scheduling, "default-scheduler");
    s->scheduler = scheduler_session_new(&s->f->d.env, s->clients[1], &s->scheduling);
}

static void closed(void *arg) { ((struct sim *)arg)->open--; }

/* After so many calls of a close function with `closed`. */
static void await_closed(struct sim *s, unsigned count)
{
    s->open += count;
    direct_run_ms(&s->f->d, 200);
    assert_int_equal(s->open, 0);
}

/* What they had asked for may still happen, and its answers reach nobody. */
static UNUSED void end_leaders(struct sim *s)
{
    controller_runtime_close(s->controllers, closed, s);
    scheduler_session_close(s->scheduler, closed, s);
    await_closed(s, 2);
    if (s->standby_scheduler == NULL)
        scheduler_config_release(&s->scheduling);
    kube_client_close(s->clients[0], closed, s);
    kube_client_close(s->clients[1], closed, s);
    await_closed(s, 2);
}

/* They fill their caches beside the leaders, until http.standby_lags is set. */
static UNUSED void begin_standbys(struct sim *s)
{
    static const char *const users[] = {"system:kube-controller-manager", "system:kube-scheduler"};
    (void)snprintf(s->http.standby, sizeof s->http.standby, "standby-%u", ++s->standbys);
    for (size_t i = 0; i < ARRAY_LEN(users); i++) {
        char endpoint[80];
        (void)snprintf(endpoint, sizeof endpoint, "https://%s+%s", users[i], s->http.standby);
        s->standby_clients[i] = client_of(s, endpoint);
    }
    s->standby_controllers = new_controllers(s, s->standby_clients[0], true);
    s->standby_scheduler = scheduler_session_new_standby(&s->f->d.env, s->standby_clients[1], &s->scheduling);
}

/* The leaders crash. The version of a list stands for that of the write that acquires the Lease. */
static UNUSED void promote_standbys(struct sim *s)
{
    end_leaders(s);
    const uint64_t version = stored_version(s, "GET /api/v1/namespaces?limit=1");
    s->http.standby[0] = '\0';
    s->http.standby_lags = false;
    memcpy(s->clients, s->standby_clients, sizeof s->clients);
    s->controllers = s->standby_controllers;
    s->scheduler = s->standby_scheduler;
    s->standby_scheduler = NULL;
    controller_runtime_promote(s->controllers, version);
    scheduler_session_promote(s->scheduler, version);
}

/* Every change must wake the controllers that it concerns, so a full resync must find nothing to do. */
static UNUSED void check_resync(struct sim *s)
{
    struct buf found = {0};
    controller_runtime_audit(s->controllers, &found);
    if (found.size > 0)
        broken(s, "a resync would find work:\n%.*s", SLICE_ARGS(buf_slice(&found)));
}

/* Another one leads from now on. */
static UNUSED void change_scheduler(struct sim *s)
{
    scheduler_session_close(s->scheduler, closed, s);
    await_closed(s, 1);
    s->scheduler = scheduler_session_new(&s->f->d.env, s->clients[1], &s->scheduling);
}

/* --- seeds --- */

static UNUSED void sim_init(struct sim *s, struct fixture *f, uint64_t seed)
{
    *s = (struct sim){.f = f, .seed = seed};
    (void)snprintf(s->name, sizeof s->name, "SEED=%llu", (unsigned long long)seed);
    f->d.log.component = s->name; /* an assertion says less */
    prng_seed(&f->d.prng, seed);
    direct_http_init(&s->http, f);
}

/* The sum of what the histories return; `usual`: how many there are unless the environment says otherwise. */
static UNUSED unsigned run_seeds(unsigned (*history)(struct fixture *f, uint64_t seed), uint64_t usual)
{
    const char *one = getenv("SEED"), *many = getenv("SEEDS");
    const uint64_t first = one == NULL ? 1 : strtoull(one, NULL, 10);
    const uint64_t count = many != NULL ? strtoull(many, NULL, 10) : one != NULL ? 1 : usual;
    unsigned sum = 0;
    for (uint64_t seed = first; seed < first + count; seed++) {
        void *f = NULL;
        assert_ok(setup(&f));
        sum += history(f, seed);
        assert_ok(teardown(&f));
    }
    return sum;
}

#endif
