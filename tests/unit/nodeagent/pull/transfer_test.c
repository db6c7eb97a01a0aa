/* Which servers get a request's secrets, with libcurl and real servers in a network namespace of the test's own. libcurl
 * resolves the names below "localhost" itself. Needs root. */
#include "tests/test.h"
#include "tests/support/permissions.h"

#include <sched.h>
#include <stdio.h>

#include "common/mem.h"
#include "common/text_file.h"
#include "nodeagent/host/host.h"
#include "nodeagent/pull/transfer.h"

#define R "r.localhost"
#define OTHER "other.localhost"

struct fixture {
    char root[64];
    FILE *servers; /* they end with their input */
    struct transfer_client client;
};

static int setup(void **state)
{
    struct fixture *f = NEW(struct fixture);
    *f = (struct fixture){.root = "/tmp/keelson-transfer-XXXXXX", .client = {.insecure = true, .stall_ms = 60000}};
    assert_non_null(mkdtemp(f->root));
    assert_ok(setenv("NO_PROXY", "*", 1));

    SCOPED_TEXT char *start = mem_printf(
        "d=%s; ip link set lo up; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=r "
        "-keyout $d/server.pem -out $d/server.pem 2>/dev/null; exec python3 tests/support/redirects.py $d >$d/out",
        f->root);
    f->servers = popen(start, "w"); // NOLINT(cert-env33-c, bugprone-command-processor): the text is the test's own
    const char *await[] = {"timeout", "60", "sh", "-c", "until [ -s $0/out ]; do sleep 0.02; done", f->root, NULL};
    assert_ok(host_program_run(await, NULL, NULL));
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    transfer_client_release(&f->client);
    assert_ok(pclose(f->servers));
    assert_ok(host_remove_tree(f->root, NULL));
    mem_free(f);
    return 0;
}

static void file_write(const struct fixture *f, const char *name, const char *text)
{
    SCOPED_TEXT char *path = mem_printf("%s/%s", f->root, name);
    assert_ok(host_write_file(path, slice_str(text), 0600, NULL));
}

/* Appends the servers' letters to `log`. */
static int redirect(struct fixture *f, struct transfer *t, const char *first, const char *second, struct buf *log)
{
    SCOPED_TEXT char *path = mem_printf("%s/log", f->root);
    file_write(f, "0", first);
    file_write(f, "1", second);
    file_write(f, "log", "");

    const int rv = transfer_run(&f->client, t, NULL);
    assert_ok(text_file_read(path, log, NULL));
    return rv;
}

static void only_the_registry_gets_the_login_and_may_ask_for_it(void **state)
{
    /* the URL, two Locations, the last URL, and the servers' letters */
    static const char *const rows[][5] = {
        {"https://" R "/v2/a", "/x", "/v2/b", "https://" R "/v2/b", "HHH"},
        {"https://" R "/v2/a", "x", "../b/sha256:0", "https://" R "/b/sha256:0", "HHH"},
        {"https://" R "/v2/a", "/x", "https://" R "/b", "https://" R "/b", "HHH"},
        {"https://" R "/v2/a", "//" R "/x", "https://R.localhost:443/b", NULL, "HHH"},
        {"https://" R "/v2/a", "/x", "http://" R "/b", "http://" R "/b", "HHo"},
        {"https://" R "/v2/a", "/x", "https://" R "." OTHER "/b", "https://" R "." OTHER "/b", "HHo"},
        {"https://" R "/v2/a", "/x", "https:/" OTHER "/b", "https://" OTHER "/b", "HHo"},
        {"https://" R "/v2/a", "//" OTHER "/x", "/b", "https://" OTHER "/b", "Hoo"},
        {"https://" R "/v2/a", "https://" OTHER ":5000/x", "/b", "https://" OTHER ":5000/b", "Hoo"},
        {"https://" R "/v2/a", "https://" OTHER ":5000/x", "b", "https://" OTHER ":5000/b", "Hoo"},
        {"http://" R "/v2/a", "/x", "http://" R "/b", "http://" R "/b", "HHH"},
        {"http://" R "/v2/a", "/x", "http://" R ":81/b", "http://" R ":81/b", "HHo"},
        /* detours */
        {"https://" R "/v2/a", "https://" OTHER "/x", "https://" R "/b", "https://" R "/b", "Hoh"},
        {"https://" R "/v2/a", "//" OTHER "/x", "https://" R "/b", "https://" R "/b", "Hoh"},
    };
    for (size_t i = 0; i < 2 * ARRAY_LEN(rows); i++) {
        const char *const *row = rows[i / 2];
        SCOPED(transfer_release) struct transfer t = {.url = row[0]};
        SCOPED(buf_release) struct buf log = {};
        *(i % 2 == 0 ? &t.authorization : &t.form) = "secret";

        assert_ok(redirect(*state, &t, row[1], row[2], &log));
        assert_string_equal(log.data, row[4]);
        assert_int_equal(t.is_elsewhere, strcmp(row[4], "HHH") != 0);
        assert_int_equal(t.code, 401);
        assert_string_equal(t.challenge.data, "Bearer realm=x");
        if (row[3] != NULL)
            assert_string_equal(t.last_url.data, row[3]);
    }
}

/* The releases of libcurl differ in which of these they follow, and where to. */
static void a_malformed_redirect_takes_no_login_along(void **state)
{
    static const char *const rows[][2] = {
        {"\f//" OTHER "/x", "https://" R "/b"},
        {"\r//" OTHER "/x", "https://" R "/b"},
        {"/x", "/x\r\nHTTP/x: 1\r\nLocation: //" OTHER "/b"},
        {"/x", "https://" R "\\@" OTHER "/b"},
        {"/x", "file:///etc/passwd"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        SCOPED(transfer_release) struct transfer t = {.url = "https://" R "/v2/a", .form = "secret"};
        SCOPED(buf_release) struct buf log = {};
        (void)redirect(*state, &t, rows[i][0], rows[i][1], &log);

        const char *left = strpbrk(log.data, "oO");
        assert_int_equal(log.data[0], 'H');
        assert_int_equal(t.body.size, 0);
        assert_true(left == NULL || (t.is_elsewhere && strpbrk(left, "HO") == NULL));
    }
}

static void a_token_cannot_add_a_header(void **state)
{
    SCOPED(transfer_release) struct transfer t = {.url = "http://" R "/v2/a", .authorization = "a\r\nHost: " OTHER};
    SCOPED(buf_release) struct buf log = {};
    assert_int_equal(redirect(*state, &t, "/x", "/y", &log), ERR_INVALID);
    assert_int_equal(log.size, 0);
}

static void a_login_that_needs_tls_follows_no_plain_redirect(void **state)
{
    SCOPED(transfer_release) struct transfer t = {.url = "https://" R "/v2/a", .form = "secret", .needs_tls = true};
    SCOPED(buf_release) struct buf log = {};
    assert_int_equal(redirect(*state, &t, "http://" R "/x", "/y", &log), ERR_CONNECT);
    assert_string_equal(log.data, "H");
}

/* ERR_EOF would be retried, and several wrong logins can lock the proxy's account. */
static void a_proxys_failure_is_named_without_its_login(void **state)
{
    static const char *const rows[][2] = {
        {"http://ann:secret@127.0.0.1:81", "the proxy responded with 407"},
        {"http://ann:a/secret#@127.0.0.1:81", "the proxy's URL is invalid"},
        {"htp://ann:secret@127.0.0.1:81", "the proxy's URL is invalid"},
    };
    struct fixture *f = *state;
    assert_ok(setenv("NO_PROXY", "", 1));
    assert_ok(setenv("no_proxy", "", 1));
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        SCOPED(transfer_release) struct transfer t = {.url = "https://registry.test/v2/a"};
        struct err why;
        assert_ok(setenv("https_proxy", rows[i][0], 1));

        assert_int_equal(transfer_run(&f->client, &t, &why), ERR_CONNECT);
        assert_non_null(strstr(why.message, rows[i][1]));
        assert_null(strstr(why.message, "secret"));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_the_registry_gets_the_login_and_may_ask_for_it, setup, teardown),
        cmocka_unit_test_setup_teardown(a_malformed_redirect_takes_no_login_along, setup, teardown),
        cmocka_unit_test_setup_teardown(a_token_cannot_add_a_header, setup, teardown),
        cmocka_unit_test_setup_teardown(a_login_that_needs_tls_follows_no_plain_redirect, setup, teardown),
        cmocka_unit_test_setup_teardown(a_proxys_failure_is_named_without_its_login, setup, teardown),
    };
    if (unshare(CLONE_NEWNET) != 0)
        return skip_all_unpermitted(tests, ARRAY_LEN(tests), "namespaces and mounts");
    return RUN_TESTS(tests);
}
