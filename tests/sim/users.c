/* Users and roles of the store while members die, leadership moves and snapshots are sent. What a user may is taken
 * from him and given back; whoever has been told of one or the other finds it so, on whatever member he asks. */
#include "common/base.h"

#include "tests/sim/store_sim.h"

#include "raftstore/client/client.h"

#include <stdio.h>

#define ROUNDS 60
#define TRIES 3
#define ANSWER_MS 25000
#define HASH "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW" /* of "U*U", and cheap */

struct asking {
    struct store_call call;
    bool done;
    int status;
};

struct world {
    struct sim *sim;
    struct sim_node *host;
    struct store_client *root, *user;
    struct asking asking; /* one at a time; a violation may leave it under way */
    size_t allowed, refused, tries;
};

static void finish(struct store_call *call, int status, const struct err *why)
{
    struct asking *a = container_of(call, struct asking, call);
    (void)why;
    a->done = true;
    a->status = status;
}

static struct store_call *ask(struct world *w)
{
    w->asking = (struct asking){.call = {.done = finish}};
    return &w->asking.call;
}

static int wait_for(struct world *w)
{
    const struct asking *a = &w->asking;
    struct sim *s = w->sim;
    sim_node_drain(w->host);
    for (uint64_t end = s->now_us + ANSWER_MS * MS; s->now_us < end && s->violation[0] == '\0' && !a->done;)
        sim_run_until(s, s->now_us + 5 * MS);
    if (!a->done)
        sim_violation(s, "a call does not end");
    return a->status;
}

static struct store_client *client_as(struct world *w, const char *user)
{
    const char *endpoints[SIM_MEMBERS_MAX];
    const struct configuration *c = &w->sim->nodes[0].options.bootstrap;
    for (size_t i = 0; i < c->count; i++)
        endpoints[i] = c->members[i].client_address;
    return store_client_new(&w->host->env,
                            &(struct store_client_options){
                                .endpoints = endpoints, .endpoint_count = c->count, .user = user, .password = "U*U"});
}

static void closed(void *arg) { *(bool *)arg = true; }

static void close_client(struct world *w, struct store_client *c)
{
    bool gone = false;
    store_client_close(c, closed, &gone);
    sim_node_drain(w->host);
    ASSERT(gone);
}

/* Until the answer says that it is so. */
static void change(struct world *w, struct auth_change c)
{
    int status = ERR_TIMEOUT;
    while (w->sim->violation[0] == '\0' && status != 0 && status != ERR_EXISTS && status != ERR_NOT_FOUND) {
        store_auth(w->root, ask(w), &c, 0);
        status = wait_for(w);
        if (status != 0 && status != ERR_EXISTS && status != ERR_NOT_FOUND && status != ERR_TIMEOUT &&
            status != ERR_OUTCOME_UNKNOWN && status != ERR_UNAVAILABLE)
            sim_violation(w->sim, "root is answered with \"%s\"", err_text(status));
    }
}

static void enable(struct world *w)
{
    static const uint8_t key[AUTH_KEY_BYTES] = {1};
    const struct slice root = SLICE("root"), u = SLICE("u"), r = SLICE("r"), hash = SLICE(HASH);
    const struct auth_change all[] = {{.verb = AUTH_USER_ADD, .user = root, .secret = hash},
                                      {.verb = AUTH_USER_GRANT, .user = root, .role = root},
                                      {.verb = AUTH_USER_ADD, .user = u, .secret = hash},
                                      {.verb = AUTH_ROLE_ADD, .role = r},
                                      {.verb = AUTH_USER_GRANT, .user = u, .role = r},
                                      {.verb = AUTH_ENABLE, .secret = slice_of(key, sizeof key)}};
    w->root = client_as(w, NULL);
    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        change(w, all[i]);
    close_client(w, w->root);
    w->root = client_as(w, "root");
    w->user = client_as(w, "u");
}

/* Writes and reads in turn, as the user. */
static void try_it(struct world *w, bool granted, bool writes)
{
    char value[STORE_TEXT_MAX]; /* none is written twice */
    (void)snprintf(value, sizeof value, "v%zu", ++w->tries);
    const struct kv_op put = {.kind = KV_OP_PUT, .put = {.key = SLICE("u/1"), .value = slice_str(value)}};
    if (writes)
        store_txn(w->user, ask(w), &(struct kv_txn){.success = &put, .success_count = 1}, 0);
    else
        store_range(w->user, ask(w), &(struct kv_range){.span = {SLICE("u/"), SLICE("u0")}}, 0);
    const int status = wait_for(w);
    if ((status == 0 && !granted) || (status == ERR_PERMISSION && granted))
        sim_violation(w->sim, "a user's %s is answered with \"%s\", though his right was %s before",
                      writes ? "write" : "read", err_text(status), granted ? "given" : "taken away");
    w->allowed += status == 0;
    w->refused += status == ERR_PERMISSION;
}

static void disturb(struct sim *s)
{
    struct sim_node *n = sim_chance(s, 500) ? sim_leader(s) : &s->nodes[sim_below(s, s->members)];
    if (n == NULL || !n->up || sim_chance(s, 400))
        return;
    sim_node_crash(n);
    sim_run_until(s, s->now_us + sim_below(s, 1500 * MS));
    sim_node_start(n);
}

void scenario_rights(struct sim *s)
{
    struct world w = {.sim = s};
    const struct auth_change grant = {.verb = AUTH_ROLE_GRANT,
                                      .role = SLICE("r"),
                                      .rights = AUTH_READ | AUTH_WRITE,
                                      .span = {SLICE("u/"), SLICE("u0")}};
    struct auth_change revoke = grant;
    revoke.verb = AUTH_ROLE_REVOKE;
    if (!s->options.store) {
        sim_violation(s, "this scenario needs --store");
        return;
    }
    for (size_t i = 0; i < s->members; i++)
        s->nodes[i].options.formats = FORMATS_READ;
    scenario_start(s, 4096, 1); /* snapshots bring the users, too */
    if (scenario_elect(s) == NULL)
        return;
    store_load_start(s, 0, 1 * MS);
    w.host = sim_host_add(s);
    enable(&w);
    for (int round = 0; round < ROUNDS && s->violation[0] == '\0'; round++) {
        const bool granted = round % 2 == 0;
        change(&w, granted ? grant : revoke);
        for (int i = 0; i < TRIES && s->violation[0] == '\0'; i++) {
            disturb(s);
            try_it(&w, granted, sim_chance(s, 500));
        }
    }
    close_client(&w, w.root);
    close_client(&w, w.user);
    fake_disk_release(&w.host->disk);
    heap_release(&w.host->loop.timers);
    const struct sim_node *leader = sim_leader(s);
    if (w.allowed < ROUNDS || w.refused < ROUNDS || (leader != NULL && leader->driver->snapshot.index == 0))
        sim_violation(s, "the scenario did not come about: %zu allowed, %zu refused, or no snapshot", w.allowed,
                      w.refused);
}
