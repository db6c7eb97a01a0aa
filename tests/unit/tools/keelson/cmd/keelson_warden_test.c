/* The environment of the command of an ephemeral cluster. */
#include "tests/test.h"

#include "tools/keelson/cmd/ephemeral_command.c" /* NOLINT(bugprone-suspicious-include): keelson is no library */

static void a_command_in_a_pod_gets_only_the_ephemeral_cluster(UNUSED void **state)
{
    char *const command[] = {
        "sh", "-c",
        "[ \"$KUBECONFIG $KEELSON_DIR $KUBERNETES_SERVICE_HOST$KUBERNETES_SERVICE_PORT\" = '/a/admin.kubeconfig /a ' ]",
        NULL};
    struct warden warden;
    assert_ok(setenv("KUBERNETES_SERVICE_HOST", "kubernetes.invalid", 1));
    assert_ok(setenv("KUBERNETES_SERVICE_PORT", "443", 1));

    assert_ok(warden_start(command, "/a", STDOUT_FILENO, &warden, NULL));
    assert_ok(waitid(P_PID, (id_t)warden.pid, &(siginfo_t){}, WEXITED | WNOWAIT));
    assert_int_equal(warden_end(&warden), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_command_in_a_pod_gets_only_the_ephemeral_cluster)};
    return RUN_TESTS(tests);
}
