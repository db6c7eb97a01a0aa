/* Which server certificates a client accepts. The verdicts are those of crypto/x509 in Go 1.23. */
#include "tests/test.h"

#include "common/mem.h"
#include "common/crypto/tls.h"

#define CHAINS "tests/data/chains/"

static bool handshake(struct tls *server_tls, struct tls *client_tls, const char *name)
{
    struct tls_session *sides[] = {tls_session_new(server_tls, TLS_SERVER_ASKS, NULL),
                                   tls_session_new(client_tls, TLS_CLIENT, name)};
    struct buf wire = {0}, plain = {0};
    struct err why;
    bool open[] = {false, false};
    int rv = tls_session_start(sides[1], &wire, &why);
    for (size_t i = 0; rv == 0 && !open[1] && wire.size > 0; i = 1 - i) {
        struct buf received = wire;
        wire = (struct buf){0};
        rv = tls_session_receive(sides[i], buf_slice(&received), &plain, &wire, &open[i], &why);
        buf_release(&received);
    }
    if (rv != 0)
        assert_non_null(strstr(why.message, "certificate was refused"));
    tls_session_free(sides[0]);
    tls_session_free(sides[1]);
    buf_release(&wire);
    buf_release(&plain);
    return rv == 0 && open[1];
}

static void servers_are_verified_as_in_go(void **state)
{
    static const struct {
        const char *leaf, *name, *bundle[2];
        bool accepted;
    } cases[] = {
        {"twin", "hook.shop.svc", {"twin-ca"}, true},
        {"twin", "hook.shop.svc", {"other-ca", "twin-ca"}, true},
        {"twin", "hook.shop.svc", {"twin"}, true},
        {"twin", "hook.shop.svc", {"other-ca"}, false},
        {"twin", "hook.shop.svc", {"intermediate"}, false},
        {"twin", "other.shop.svc", {"twin-ca"}, false},
        {"expired", "hook.shop.svc", {"twin-ca"}, false},
        {"client", "hook.shop.svc", {"twin-ca"}, false},
        {"of-expired-ca", "hook.shop.svc", {"expired-ca"}, false},
        {"of-client-ca", "hook.shop.svc", {"client-ca"}, false},
        {"of-false-ca", "hook.shop.svc", {"false-ca"}, false},
        {"of-constrained-ca", "hook.shop.svc", {"constrained-ca"}, false},
        {"leaf", "hook.shop.svc", {"intermediate"}, true},
        {"leaf", "hook.shop.svc", {"leaf"}, true},
        {"leaf", "hook.shop.svc", {"twin-ca"}, false},
        {"leaf", "other.shop.svc", {"leaf"}, false},
        {"expired-leaf", "hook.shop.svc", {"expired-leaf"}, false},
        {"client-leaf", "hook.shop.svc", {"client-leaf"}, false},
        {"client-leaf", "hook.shop.svc", {"intermediate"}, false},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct tls *server = NULL, *client = NULL;
        struct buf bundle = {0};
        char *leaf = mem_printf(CHAINS "%s.crt", cases[i].leaf);
        for (size_t k = 0; k < 2 && cases[i].bundle[k] != NULL; k++) {
            char *file = mem_printf(CHAINS "%s.crt", cases[i].bundle[k]);
            assert_ok(tls_read_pem(file, &bundle, NULL));
            mem_free(file);
        }
        assert_ok(
            tls_new(&(struct tls_options){.certificate_file = leaf, .key_file = CHAINS "server.key"}, &server, NULL));
        assert_ok(tls_new(&(struct tls_options){.authorities = buf_slice(&bundle)}, &client, NULL));
        if (handshake(server, client, cases[i].name) != cases[i].accepted)
            fail_msg("case %zu: %s as %s with %s", i, cases[i].leaf, cases[i].name, cases[i].bundle[0]);
        tls_unref(server);
        tls_unref(client);
        buf_release(&bundle);
        mem_free(leaf);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(servers_are_verified_as_in_go)};
    return RUN_TESTS(tests);
}
