/* What masters with equal files state about their keys, when each has a KMS plugin of its own. */
#include "tests/test.h"

#include "apiserver/encryption/vault.h"
#include "common/encoding/wire/protobuf_flat.h"
#include "common/mem.h"
#include "common/uv/uv_env.h"
#include "tests/support/grpc_server.h"

#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define LOOK_MS 5
#define LOOKS_MAX 6000

struct master {
    struct timer look;
    struct env *env;
    struct vault *vault;
    unsigned looks;
    char *keys;
};

static void plugin_responds(void *key_id, struct slice method, UNUSED struct slice request, struct grpc_answer *ret)
{
    const bool is_status = slice_has_suffix(method, SLICE("Status"));
    ret->status = "0";
    proto_put_bytes(&ret->body, 1, is_status ? SLICE("v2") : SLICE("a wrapped seed"));
    if (is_status)
        proto_put_bytes(&ret->body, 2, SLICE("ok"));
    proto_put_bytes(&ret->body, is_status ? 3 : 2, slice_str(key_id));
}

static pid_t start_plugin(const char *socket, char *key_id)
{
    struct grpc_server server = {.handle = plugin_responds, .arg = key_id};
    assert_int_equal(grpc_server_listen(&server, socket), 0);
    const pid_t pid = fork();
    if (pid == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* only for a test that fails */
        grpc_server_run(&server);
    }

    assert_true(pid > 0);
    assert_int_equal(close(server.sockets[0]), 0);
    return pid;
}

static void write_configuration(const char *name, const char *socket)
{
    FILE *f = fopen(name, "we");
    assert_non_null(f);
    assert_true(
        fprintf(f,
                "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n"
                "- {resources: [secrets], providers: [{kms: {apiVersion: v2, name: k, endpoint: 'unix://%s'}}]}\n",
                socket) > 0);
    assert_int_equal(fclose(f), 0);
}

static void look_at_vault(struct timer *t)
{
    struct master *m = container_of(t, struct master, look);
    if (!vault_healthy(m->vault) && ++m->looks < LOOKS_MAX) {
        loop_timer_start(&m->env->loop, t, LOOK_MS);
        return;
    }

    m->keys = vault_healthy(m->vault) ? vault_identify_keys(m->vault) : NULL;
    vault_close(m->vault, NULL, NULL);
}

static char *keys_with_plugin(char *key_id)
{
    SCOPED_TEXT char *file = mem_printf("/tmp/kms-keys-test-%d", (int)getpid());
    SCOPED_TEXT char *socket = mem_printf("%s.sock", file);
    const pid_t plugin = start_plugin(socket, key_id);
    write_configuration(file, socket);

    struct uv_env *uv = uv_env_new("kms-keys-test", LOG_WARN);
    struct master m = {.env = uv_env_env(uv)};
    assert_ok(vault_new(m.env, file, false, &m.vault, NULL));
    timer_init(&m.look, look_at_vault);
    loop_timer_start(&m.env->loop, &m.look, LOOK_MS);
    uv_env_run(uv, NULL, NULL);
    uv_env_free(uv);

    assert_int_equal(kill(plugin, SIGKILL), 0);
    assert_int_equal(waitpid(plugin, NULL, 0), plugin);
    assert_int_equal(unlink(file), 0);
    assert_int_equal(unlink(socket), 0);
    assert_non_null(m.keys);
    return m.keys;
}

static void masters_agree_only_if_their_plugins_do(UNUSED void **state)
{
    SCOPED_TEXT char *first = keys_with_plugin((char[]){"new"});
    SCOPED_TEXT char *second = keys_with_plugin((char[]){"new"});
    SCOPED_TEXT char *late = keys_with_plugin((char[]){"old"});
    assert_string_equal(first, second);
    assert_string_not_equal(first, late);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(masters_agree_only_if_their_plugins_do)};
    return RUN_TESTS(tests);
}
