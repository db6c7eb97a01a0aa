/* What netproxy notices of other programs' changes to its tables, and what such changes cannot lift, in a network
 * namespace of the test's own. Needs root. */
#include "tests/test.h"
#include "tests/support/permissions.h"

#include "common/mem.h"
#include "common/nft/nft_holder.h"
#include "netproxy/policy/nft.h"
#include "netproxy/services/backend.h"

#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netlink.h>
#include <linux/securebits.h>
#include <sched.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

static bool succeeds(const char *command)
{
    FILE *from = popen(command, "re");
    return from != NULL && pclose(from) == 0;
}

static void run(const char *command)
{
    if (!succeeds(command))
        fail_msg("%s", command);
}

static void write_services(struct backend *b)
{
    const bool six = backend_family(b) == IP_V6;
    struct rule_endpoint to = {.port = 8080, .local = true};
    struct ip_range clients;
    struct rule r = {.port = 80, .verdict = RULE_FORWARD, .endpoints = &to, .endpoint_count = 1};
    (void)snprintf(to.address, sizeof to.address, "%s", six ? "fd00:10:244:1::2" : "10.244.1.2");
    (void)snprintf(r.address, sizeof r.address, "%s", six ? "fd00:10:96::5" : "10.96.0.5");
    assert_true(ip_network_read(slice_str(six ? "fd00:9::/64" : "192.0.2.0/24"), &clients));

    backend_hide_pods(b);
    backend_begin(b);
    backend_change(b, NULL, &r);
    assert_ok(backend_commit(b, NULL));

    r.port = 81;
    r.external = r.external_local = r.restricted = true;
    r.affinity_seconds = 60;
    r.clients = &clients;
    r.client_count = 1;
    backend_change(b, NULL, &r);
    assert_ok(backend_commit(b, NULL));

    struct rule moved = r;
    moved.port = 82;
    backend_change(b, &r, &moved);
    assert_ok(backend_commit(b, NULL));
}

static void write_policies(struct policy_nft *n)
{
    assert_ok(policy_nft_begin(n, NULL));
    assert_ok(policy_nft_send(n, true, NULL));
}

static void other_tables_and_remembered_clients_are_no_damage(void **state UNUSED)
{
    static const char *const networks[] = {"10.244.0.0/16", "fd00:10:244::/48"};
    for (size_t i = 0; i < ARRAY_LEN(networks); i++) {
        struct policy_nft policies = {.batch.family = i == 0 ? IP_V4 : IP_V6, .node.is_covered = true};
        skip_unless_permitted(unshare(CLONE_NEWNET) == 0, "network namespaces");
        assert_ok(backend_new(networks[i], &policies.backend, NULL));
        struct backend *b = policies.backend;
        write_services(b);
        write_policies(&policies);
        assert_ok(backend_redirect_dns(b, i == 0 ? "10.96.0.10" : "fd00:10:96::a", 53, 10253, "", NULL));

        run("nft 'add table ip other; add chain ip other in { type filter hook input priority 0; }'");
        if (i == 0)
            run("nft 'add element ip kube-proxy affinity { 192.0.2.1 . 10.96.0.5 . tcp . 82 : 0:1 }'");
        nft_keeper_inspect(backend_keeper(b));
        assert_false(backend_is_damaged(b, BACKEND_SERVICES));
        assert_false(backend_is_damaged(b, BACKEND_DNS));
        assert_false(policy_nft_is_damaged(&policies));

        policy_nft_release(&policies);
        backend_free(b);
    }
}

#define HANDLE "$(nft -a list chain ip kube-proxy drop-chain | awk '$1 == \"drop\" { print $NF }')"
#define ENDPOINT "ip kube-proxy endpoints { 10.96.0.5 . tcp . 80 . none"

static void every_kind_of_change_is_damage(void **state UNUSED)
{
    static const char *const changes[] = {
        "nft flush ruleset",
        "nft flush chain ip kube-proxy services",
        "nft replace rule ip kube-proxy drop-chain handle " HANDLE " accept",
        "nft insert rule ip kube-proxy restrict accept",
        "nft 'delete element " ENDPOINT " }'",
        "nft 'delete element " ENDPOINT " }; add element " ENDPOINT " : 10.244.1.3 . 8080 }'",
        "nft 'add element ip kube-proxy cluster-ips { 10.96.0.6 }'",
        "nft flush set ip kube-proxy restricted",
        "nft 'add chain ip kube-proxy filter-input { policy drop; }'",
        "nft 'add chain ip kube-proxy more { type filter hook input priority 0; policy drop; }'",
        "nft 'add table ip kube-proxy { flags dormant; }'",
    };
    struct backend *b;
    skip_unless_permitted(unshare(CLONE_NEWNET) == 0, "network namespaces");
    assert_ok(backend_new("10.244.0.0/16", &b, NULL));

    for (size_t i = 0; i < ARRAY_LEN(changes); i++) {
        write_services(b);
        nft_keeper_inspect(backend_keeper(b));
        assert_false(backend_is_damaged(b, BACKEND_SERVICES));

        run(changes[i]);
        assert_ok(backend_redirect_dns(b, "10.96.0.10", 53, 53, "", NULL)); /* a change of our own must not hide it */
        nft_keeper_inspect(backend_keeper(b));
        if (!backend_is_damaged(b, BACKEND_SERVICES))
            fail_msg("not noticed: %s", changes[i]);
    }
    backend_free(b);
}

/* nft cannot name a locked copy. */
static bool guards(const char *table)
{
    SCOPED_TEXT char *command =
        mem_printf("nft list ruleset | sed -n '/^table ip %s /,/^}/p' | grep -q '@ingress-isolated jump'", table);
    return succeeds(command);
}

static void policies_hold_through_a_flush_a_repair_and_an_exit(void **state UNUSED)
{
    struct policy_nft n = {};
    skip_unless_permitted(unshare(CLONE_NEWNET) == 0, "network namespaces");
    assert_ok(backend_new("10.244.0.0/16", &n.backend, NULL));
    write_policies(&n);

    run("nft flush ruleset");
    nft_keeper_inspect(backend_keeper(n.backend));
    assert_true(policy_nft_is_damaged(&n));
    assert_ok(policy_nft_begin(&n, NULL));
    assert_false(policy_nft_is_damaged(&n));
    assert_true(guards("kube-locked-policies-1"));

    assert_ok(policy_nft_send(&n, true, NULL));
    assert_false(policy_nft_is_damaged(&n));
    assert_true(guards("kube-locked-policies-2"));
    assert_false(guards("kube-locked-policies-1"));

    policy_nft_release(&n);
    backend_free(n.backend);
    assert_true(guards("kube-policies-2"));
    assert_false(guards("kube-locked-policies-2"));
}

static void a_saved_ruleset_loads_beside_the_locks(void **state UNUSED)
{
    static const char *const loads[] = {
        "nft flush ruleset && printf '%s\\n' \"$rules\" | nft -f -",
        "printf 'flush ruleset\\n%s\\n' \"$rules\" | nft -f -",
        "nft delete table inet own && printf '%s\\n' \"$rules\" | nft -f -",
    };
    struct policy_nft n = {};
    skip_unless_permitted(unshare(CLONE_NEWNET) == 0, "network namespaces");
    assert_ok(backend_new("10.244.0.0/16", &n.backend, NULL));
    write_policies(&n);
    run("nft add table inet own");

    for (size_t i = 0; i < ARRAY_LEN(loads); i++) {
        SCOPED_TEXT char *command = mem_printf("rules=$(nft list ruleset) && %s", loads[i]);
        run(command);
        run("nft list table inet own >/dev/null");
        run("test $(nft list tables | grep -c kube-locked) = 1");
    }
    run("nft flush ruleset");
    assert_true(guards("kube-locked-policies-1"));
    policy_nft_release(&n);
    backend_free(n.backend);
}

#define CONTENT "$(nft list table ip kube-policies-1 | grep -v 'comment' | tr -s ', \\t' '\\n' | sort | cksum)"

static void an_adopted_table_is_locked_and_restored_until_it_is_replaced(void **state UNUSED)
{
    struct policy_nft former = {.node.is_covered = true}, next = {};
    const char *restored;
    skip_unless_permitted(unshare(CLONE_NEWNET) == 0, "network namespaces");
    assert_ok(backend_new("10.244.0.0/16", &former.backend, NULL));
    assert_ok(policy_nft_begin(&former, NULL));
    for (unsigned i = 0; i < 5000; i++)
        policy_nft_table.isolate(&former, POLICY_INGRESS, &(struct ip){4, {10, 244, (uint8_t)(i >> 8), (uint8_t)i}},
                                 true);
    policy_nft_table.whole(&former);
    while (policy_nft_waits(&former))
        assert_ok(policy_nft_send(&former, true, NULL));
    policy_nft_release(&former);
    backend_free(former.backend);

    char before[64] = "";
    FILE *from = popen("echo " CONTENT, "re");
    assert_non_null(fgets(before, sizeof before, from));
    assert_int_equal(pclose(from), 0);

    assert_ok(backend_new("10.244.0.0/16", &next.backend, NULL));
    struct nft_keeper *k = backend_keeper(next.backend);
    struct nft_holder *holder;
    assert_ok(nft_holder_new(&holder, NULL));
    assert_ok(nft_keeper_adopt(k, nft_holder_socket(holder), NULL));
    nft_holder_free(holder);
    run("nft flush ruleset");
    assert_true(guards("kube-locked-policies-1"));
    nft_keeper_inspect(k);
    assert_ok(nft_keeper_restore(k, &restored, NULL));
    SCOPED_TEXT char *comparison = mem_printf("test \"" CONTENT "\" = '%.*s'", (int)strcspn(before, "\n"), before);
    run(comparison);

    write_policies(&next);
    assert_false(guards("kube-locked-policies-1"));
    run("nft add table ip kube-policies-1");
    nft_keeper_inspect(k);
    assert_ok(nft_keeper_restore(k, &restored, NULL));
    assert_null(restored);
    policy_nft_release(&next);
    backend_free(next.backend);
}

/* --- between two netproxies --- */

static struct nft_holder *start_netproxy(struct policy_nft *n)
{
    struct nft_holder *holder;
    assert_ok(backend_new("10.244.0.0/16", &n->backend, NULL));
    assert_ok(nft_holder_new(&holder, NULL));
    assert_ok(nft_holder_run(holder, NULL));
    assert_ok(nft_keeper_adopt(backend_keeper(n->backend), nft_holder_socket(holder), NULL));
    return holder;
}

static void stop_netproxy(struct policy_nft *n, struct nft_holder *holder)
{
    policy_nft_release(n);
    backend_free(n->backend);
    nft_holder_free(holder);
    *n = (struct policy_nft){};
}

static void await_holder(void)
{
    int status;
    alarm(60);
    assert_true(wait(&status) > 0);
    alarm(0);
    assert_int_equal(status, 0);
}

/* As a netproxy does that is killed during a dump. */
static void leave_responses(const struct nft_holder *holder)
{
    const struct {
        struct nlmsghdr header;
        struct nfgenmsg general;
    } dump = {{sizeof dump, NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETRULE, NLM_F_REQUEST | NLM_F_DUMP, 0, 0}, {}};
    assert_int_equal(send(nft_holder_socket(holder), &dump, sizeof dump, 0), sizeof dump);
}

static void the_next_netproxy_takes_over_the_locks_and_ignores_a_saved_table(void **state UNUSED)
{
    struct policy_nft n = {};
    skip_unless_permitted(unshare(CLONE_NEWNET) == 0, "network namespaces");
    struct nft_holder *holder = start_netproxy(&n);
    write_policies(&n);
    write_policies(&n);
    leave_responses(holder);
    stop_netproxy(&n, holder);

    run("saved=$(nft list table ip kube-policies-2 | sed s/kube-policies-2/kube-policies-1/) && "
        "printf 'flush ruleset\\n%s\\n' \"$saved\" | nft -f -");
    assert_true(guards("kube-locked-policies-2"));

    holder = start_netproxy(&n);
    await_holder();
    assert_true(guards("kube-policies-2"));
    assert_true(guards("kube-locked-policies-2"));
    assert_false(guards("kube-locked-policies-1"));

    assert_ok(policy_nft_clear(&n, NULL));
    run("test -z \"$(nft list tables)\"");
    stop_netproxy(&n, holder);
    await_holder(); /* it has nothing to hold */
}

static void a_cleanup_ends_the_holder(void **state UNUSED)
{
    struct policy_nft n = {};
    skip_unless_permitted(unshare(CLONE_NEWNET) == 0, "network namespaces");
    struct nft_holder *holder = start_netproxy(&n);
    write_policies(&n);
    stop_netproxy(&n, holder);

    assert_ok(nft_holder_end(NULL));
    assert_false(guards("kube-locked-policies-1"));
    await_holder();
    assert_ok(nft_holder_end(NULL));
}

static void another_user_neither_gets_the_socket_nor_ends_the_holder(void **state UNUSED)
{
    struct policy_nft n = {};
    int status;
    skip_unless_permitted(unshare(CLONE_NEWNET) == 0, "network namespaces");
    struct nft_holder *holder = start_netproxy(&n);
    write_policies(&n);
    stop_netproxy(&n, holder);

    const pid_t user = fork();
    if (user == 0) /* it keeps its capabilities, which it needs to find the holder */
        _exit(prctl(PR_SET_SECUREBITS, SECBIT_NO_SETUID_FIXUP) != 0 || setuid(65534) != 0 ||
              nft_holder_end(NULL) != ERR_BUSY);
    assert_int_equal(waitpid(user, &status, 0), user);
    assert_int_equal(status, 0);
    assert_true(guards("kube-locked-policies-1"));

    assert_ok(nft_holder_end(NULL));
    await_holder();
}

/* Release 1.2.0 knows no holder. The e2e script policy_guards can run the real one. */
static void a_netproxy_without_the_socket_ends_the_holder(void **state UNUSED)
{
    struct policy_nft n = {};
    char name[16];
    skip_unless_permitted(unshare(CLONE_NEWNET) == 0, "network namespaces");
    struct nft_holder *holder = start_netproxy(&n);
    write_policies(&n);
    stop_netproxy(&n, holder);

    assert_ok(prctl(PR_GET_NAME, name) | prctl(PR_SET_NAME, "netproxy"));
    for (int i = 0; i < 1000 && guards("kube-locked-policies-1"); i++) {
        struct nft_batch b = {.table = "kube-proxy"};
        nft_replace_table(&b, "of another release");
        assert_ok(nft_batch_commit(&b, NULL));
    }
    assert_ok(prctl(PR_SET_NAME, name));
    await_holder();
    assert_true(guards("kube-policies-1"));
}

int main(int, char **argv)
{
    if (strcmp(argv[0], NFT_HOLDER_NAME) == 0)
        return nft_holder_main();

    const struct CMUnitTest tests[] = {
        cmocka_unit_test(other_tables_and_remembered_clients_are_no_damage),
        cmocka_unit_test(every_kind_of_change_is_damage),
        cmocka_unit_test(policies_hold_through_a_flush_a_repair_and_an_exit),
        cmocka_unit_test(a_saved_ruleset_loads_beside_the_locks),
        cmocka_unit_test(an_adopted_table_is_locked_and_restored_until_it_is_replaced),
        cmocka_unit_test(the_next_netproxy_takes_over_the_locks_and_ignores_a_saved_table),
        cmocka_unit_test(a_cleanup_ends_the_holder),
        cmocka_unit_test(another_user_neither_gets_the_socket_nor_ends_the_holder),
        cmocka_unit_test(a_netproxy_without_the_socket_ends_the_holder),
    };
    return RUN_TESTS(tests);
}
