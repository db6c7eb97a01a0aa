/* What a pod's Event says about a CNI plugin that fails. The plugins are shell scripts. */
#include "tests/test.h"

#include "common/uv/uv_env.h"
#include "nodeagent/host/host.h"
#include "nodeagent/runtime/netns.h"

struct outcome {
    struct uv_env *uv;
    struct err err;
};

static void on_done(struct netns_call *c, int status, const struct err *why)
{
    struct outcome *o = c->data;
    assert_int_not_equal(status, 0);
    o->err = *why;
    uv_env_stop(o->uv);
}

static void on_signal(void *arg UNUSED) { fail_msg("interrupted"); }

static struct err add_with(const char *script, unsigned request_ms)
{
    char root[] = "/tmp/keelson-plugins-XXXXXX";
    assert_non_null(mkdtemp(root));
    SCOPED_TEXT char *program = mem_printf("%s/bridge", root);
    SCOPED_TEXT char *text = mem_printf("#!/bin/sh\n%s\n", script);
    assert_ok(host_write_file(program, slice_str(text), 0755, NULL));

    const struct netns_options o = {
        .root = root, .pod_cidr = "10.244.1.0/24", .plugins = root, .request_ms = request_ms};
    const struct pod pod = {.namespace = "default", .name = "web", .uid = "1"};
    struct outcome outcome = {.uv = uv_env_new("test", LOG_WARN)};
    struct netns_call call = {.done = on_done, .data = &outcome};
    uv_env_add_proc(outcome.uv);
    netns_add(uv_env_env(outcome.uv), &o, pod.uid, "", &pod, &call);
    uv_env_run(outcome.uv, on_signal, NULL);

    uv_env_free(outcome.uv);
    assert_ok(host_remove_tree(root, NULL));
    return outcome.err;
}

static void a_failure_has_the_plugins_own_words(void **state UNUSED)
{
    static const char *const rows[][2] = {
        {"echo '{\"code\": 7, \"msg\": \"no range\", \"details\": \"it is full\"}'; echo noise >&2; exit 1",
         "failed with exit code 1: no range: it is full"},
        {"echo 'no such device' >&2; exit 2", "failed with exit code 2: no such device"},
        {"echo 'not JSON'; exit 3", "failed with exit code 3: not JSON"},
        {"exit 4", "failed with exit code 4"},
        {"echo panic >&2; ulimit -c 0; kill -SEGV $$", "was killed by signal 11: panic"},
        {"kill -KILL $$", "was killed by signal 9"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct err err = add_with(rows[i][0], 120000);
        SCOPED_TEXT char *expected = mem_printf("network plugin \"bridge\" %s", rows[i][1]);
        assert_string_equal(err.message, expected);
        assert_int_equal(err.code, ERR_UNAVAILABLE);
    }
}

static void only_a_silent_plugin_has_timed_out(void **state UNUSED)
{
    const struct err err = add_with("exec sleep 100", 500);
    assert_string_equal(err.message,
                        "network plugin \"bridge\" did not respond within 1 s (see --runtime-request-timeout)");
    assert_int_equal(err.code, ERR_TIMEOUT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_failure_has_the_plugins_own_words),
        cmocka_unit_test(only_a_silent_plugin_has_timed_out),
    };
    return RUN_TESTS(tests);
}
