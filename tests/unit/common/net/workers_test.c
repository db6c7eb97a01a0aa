/* The worker seam, with and without threads. */
#include "tests/test.h"

#include "common/uv/uv_env.h"

#include <pthread.h>

struct probe {
    struct work work;
    pthread_barrier_t *meeting; /* NULL: it waits for nobody */
    pthread_t ran_on, done_on;
    int runs, dones;
};

static void run(struct work *work)
{
    struct probe *p = container_of(work, struct probe, work);
    if (p->meeting != NULL)
        (void)pthread_barrier_wait(p->meeting);
    p->ran_on = pthread_self();
    p->runs++;
}

static void done(struct work *work)
{
    struct probe *p = container_of(work, struct probe, work);
    p->done_on = pthread_self();
    p->dones += p->runs;
}

/* Six jobs end only if all run at once, which libuv's default of four threads does not allow. */
static void test_jobs_run_at_once_and_end_on_the_loop(void **state)
{
    struct probe probes[6];
    pthread_barrier_t meeting;
    struct uv_env *uv = uv_env_new("workers-test", LOG_ERROR);
    struct env *env = uv_env_env(uv);
    (void)state;
    uv_env_add_workers(uv, ARRAY_LEN(probes));
    assert_int_equal(workers_count(&env->workers), ARRAY_LEN(probes));
    assert_ok(pthread_barrier_init(&meeting, NULL, ARRAY_LEN(probes)));
    for (size_t i = 0; i < ARRAY_LEN(probes); i++) {
        probes[i] = (struct probe){.work = {.run = run, .done = done}, .meeting = &meeting};
        env_submit(env, &probes[i].work);
    }
    uv_env_run(uv, NULL, NULL);
    for (size_t i = 0; i < ARRAY_LEN(probes); i++) {
        assert_int_equal(probes[i].dones, 1);
        assert_false(pthread_equal(probes[i].ran_on, pthread_self()));
        assert_true(pthread_equal(probes[i].done_on, pthread_self()));
    }
    assert_ok(pthread_barrier_destroy(&meeting));
    uv_env_free(uv);
}

static void test_without_threads_a_job_runs_later(void **state)
{
    struct probe p = {.work = {.run = run, .done = done}};
    struct uv_env *uv = uv_env_new("workers-test", LOG_ERROR);
    (void)state;
    env_submit(uv_env_env(uv), &p.work);
    assert_int_equal(p.runs, 0);
    uv_env_run(uv, NULL, NULL);
    assert_int_equal(p.dones, 1);
    assert_true(pthread_equal(p.ran_on, pthread_self()));
    uv_env_free(uv);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_jobs_run_at_once_and_end_on_the_loop),
        cmocka_unit_test(test_without_threads_a_job_runs_later),
    };
    return RUN_TESTS(tests);
}
