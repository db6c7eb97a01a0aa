/* All controllers and an API server on a host whose clock jumps, in virtual time. */
#include "tests/support/api/sim_leaders.h"

#define YEAR_MS (INT64_C(365) * 24 * 3600 * 1000)
#define BATCH "/apis/batch/v1/namespaces/default"
#define PODS "/api/v1/namespaces/default/pods"
#define SETS "/apis/apps/v1/namespaces/default/replicasets"
#define LEASES "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
#define CONTAINERS "'containers':[{'name':'c','image':'i'}]"
#define TASK "'template':{'spec':{'restartPolicy':'Never'," CONTAINERS "}}"
#define change(s, line, ...) must(s, tell(s, line, __VA_ARGS__), line)

static int64_t error_ms;
static int64_t wrong_wall(void *impl) { return direct_wall(impl) + error_ms; }
static const struct clock_ops wrong_clock = {direct_monotonic, wrong_wall};

/* Only the node "alive" renews its Lease. */
static void run(struct sim *s, unsigned seconds)
{
    for (unsigned i = 0; i < seconds; i += 10) {
        change(s, "PATCH " LEASES "/alive", "{'spec':{'leaseTransitions':%d}}", (int)s->f->d.now_ms);
        direct_run_ms(&s->f->d, 10000);
    }
}

static void expect(struct sim *s, const char *line, const char *words, bool has)
{
    struct client c = {.status = 0};
    client_send(s->f, &c, line, "application/json", NULL, SLICE(""));
    if ((strstr(c.answer.data, words) != NULL) != has)
        fail_msg("%s %s %s: %.900s", line, has ? "lacks" : "has", words, c.answer.data);
    client_release(&c);
}

static void add_node(struct sim *s, const char *name)
{
    change(s, "POST " LEASES, "{'metadata':{'name':'%s'}}", name);
    change(s, "POST /api/v1/nodes",
           "{'metadata':{'name':'%s'},'status':{'conditions':[{'type':'Ready','status':'True'}]}}", name);
}

static void begin(struct sim *s, struct fixture *f)
{
    sim_init(s, f, 1);
    error_ms = 0;
    f->d.env.clock.ops = &wrong_clock;
    f->d.log.level = LOG_ERROR;
    add_node(s, "alive");
    begin_leaders(s);
    change(s, "POST " BATCH "/cronjobs",
           "{'metadata':{'name':'c'},'spec':{'schedule':'* * * * *','jobTemplate':{'spec':{'completions':0," TASK
           "}}}}");
    change(s, "POST " BATCH "/jobs", "{'metadata':{'name':'long'},'spec':{'activeDeadlineSeconds':3000," TASK "}}");
    change(s, "POST " BATCH "/jobs",
           "{'metadata':{'name':'kept'},'spec':{'completions':0,'ttlSecondsAfterFinished':3000," TASK "}}");
    run(s, 70);
}

/* Each timer ends within two minutes. */
static void start_timers(struct sim *s)
{
    char now[TIME_TEXT_MAX];
    time_format(wrong_wall(&s->f->d) * 1000, 0, now);
    add_node(s, "dead");
    change(s, "POST " PODS,
           "{'metadata':{'name':'evicted'},'spec':{'nodeName':'dead','tolerations':[{'operator':'Exists','effect':'"
           "NoExecute','tolerationSeconds':20}]," CONTAINERS "}}");
    change(s, "POST " PODS,
           "{'metadata':{'name':'ready','labels':{'a':'b'}},'spec':{'nodeName':'alive'," CONTAINERS "}}");
    change(s, "PATCH " PODS "/ready/status",
           "{'status':{'phase':'Running','conditions':[{'type':'Ready','status':'True','lastTransitionTime':'%s'}]}}",
           now);
    change(s, "POST " SETS,
           "{'metadata':{'name':'r'},'spec':{'minReadySeconds':60,'selector':{'matchLabels':{'a':'b'}},'template':{'"
           "metadata':{'labels':{'a':'b'}},'spec':{" CONTAINERS "}}}}");
    change(s, "POST " BATCH "/jobs", "{'metadata':{'name':'short'},'spec':{'activeDeadlineSeconds':60," TASK "}}");
    change(s, "POST " BATCH "/jobs",
           "{'metadata':{'name':'brief'},'spec':{'completions':0,'ttlSecondsAfterFinished':60," TASK "}}");
    change(s, "POST " BATCH "/jobs",
           "{'metadata':{'name':'done'},'spec':{'completionMode':'Indexed','completions':1," TASK "}}");
    change(s, "PATCH " BATCH "/jobs/long", "{'metadata':{'labels':{'wakes':'it'}}}");
    change(s, "PATCH " BATCH "/jobs/kept", "{'metadata':{'labels':{'wakes':'it'}}}");
    run(s, 10);
}

static void all_works_in_two_minutes(struct sim *s)
{
    char minute[TIME_TEXT_MAX], words[128];
    change(s, "PATCH " BATCH "/jobs/done", "{'spec':{'completions':0,'parallelism':0}}");
    run(s, 110);
    change(s, "PATCH " PODS "/ready", "{'metadata':{'labels':{'stays':'available'}}}");
    run(s, 10);
    expect(s, "GET /api/v1/nodes/alive", "Unknown", false);
    expect(s, "GET /api/v1/nodes/dead", "Unknown", true);
    expect(s, "GET " PODS "/evicted", "DeletionByTaintManager", true);
    expect(s, "GET " SETS "/r", "\"availableReplicas\":1", true);
    expect(s, "GET " BATCH "/jobs/long", "DeadlineExceeded", false);
    expect(s, "GET " BATCH "/jobs/short", "DeadlineExceeded", true);
    expect(s, "GET " BATCH "/jobs/kept", "NotFound", false);
    expect(s, "GET " BATCH "/jobs/brief", "NotFound", true);
    expect(s, "GET " BATCH "/jobs/done", "\"Complete\"", true);
    time_format(wrong_wall(&s->f->d) / 60000 * 60000000, 0, minute);
    (void)snprintf(words, sizeof words, "\"lastScheduleTime\":\"%s\",\"lastSuccessfulTime\":\"%.16s", minute, minute);
    expect(s, "GET " BATCH "/cronjobs/c", words, true);
    check_resync(s);
    end_leaders(s);
}

static void play(struct fixture *f, int64_t jump_ms, unsigned seconds, bool returns)
{
    struct sim s;
    begin(&s, f);
    error_ms = jump_ms;
    run(&s, seconds);
    start_timers(&s);
    error_ms = returns ? 0 : jump_ms;
    all_works_in_two_minutes(&s);
}

static void briefly_ahead(void **state) { play(*state, YEAR_MS, 10, true); }
static void briefly_behind(void **state) { play(*state, -YEAR_MS, 10, true); }
static void ahead_for_minutes(void **state) { play(*state, YEAR_MS, 190, true); }
static void behind_for_minutes(void **state) { play(*state, -YEAR_MS, 190, true); }
static void an_hour_ahead_for_minutes(void **state) { play(*state, 3600000, 190, true); }
static void corrected_ahead(void **state) { play(*state, YEAR_MS, 0, false); }
static void corrected_back(void **state) { play(*state, -YEAR_MS, 0, false); }

static void a_new_leader_finds_future_times(void **state)
{
    struct sim s;
    begin(&s, *state);
    error_ms = YEAR_MS;
    run(&s, 190);
    start_timers(&s);
    end_leaders(&s);
    error_ms = 0;
    begin_leaders(&s);
    all_works_in_two_minutes(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(briefly_ahead, setup, teardown),
        cmocka_unit_test_setup_teardown(briefly_behind, setup, teardown),
        cmocka_unit_test_setup_teardown(ahead_for_minutes, setup, teardown),
        cmocka_unit_test_setup_teardown(behind_for_minutes, setup, teardown),
        cmocka_unit_test_setup_teardown(an_hour_ahead_for_minutes, setup, teardown),
        cmocka_unit_test_setup_teardown(corrected_ahead, setup, teardown),
        cmocka_unit_test_setup_teardown(corrected_back, setup, teardown),
        cmocka_unit_test_setup_teardown(a_new_leader_finds_future_times, setup, teardown),
    };
    return RUN_TESTS(tests);
}
