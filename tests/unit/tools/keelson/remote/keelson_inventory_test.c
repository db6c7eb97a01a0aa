/* The inventory of installed hosts that keelson chaos gives to the fault scripts. */
#include "tests/test.h"

/* keelson is a program, not a library. NOLINTBEGIN(bugprone-suspicious-include) */
#include "tools/keelson/remote/inventory.c"
/* NOLINTEND(bugprone-suspicious-include) */

/* Only a cluster of keelson up needs these. */
void plan_netns(const struct cluster *c UNUSED, const struct member *m UNUSED, char *text UNUSED, size_t size UNUSED) {}
void plan_address6(const struct cluster *c UNUSED, const struct member *m UNUSED, char *text UNUSED, size_t size UNUSED)
{
}
void plan_pods6(const struct member *m UNUSED, char *text UNUSED, size_t size UNUSED) {}
unsigned plan_pod_subnet(const struct member *m) { return m->number; }

void plan_endpoint(const struct cluster *c UNUSED, char *text, size_t size)
{
    ip_host_port(SLICE("127.0.0.1"), 6443, text, size);
}

#define NODE(name, address, more)                                                                                      \
    "{\"metadata\":{\"name\":\"" name "\"},\"spec\":{\"podCIDRs\":[\"10.244.1.0/24\",\"} accept\"]},"                  \
    "\"status\":{\"addresses\":[{\"type\":\"InternalIP\",\"address\":\"" address "\"}" more "]}}"

static int list(const char *nodes, const struct inventory_access *access, struct buf *out)
{
    static const struct cluster c = {
        .directory = KEELSON_STATE_DIR, .programs = "/usr/lib/keelson", .host.name = "a", .installed = true};
    static const struct members_state masters = {.count = 3,
                                                 .list = {{.name = "a", .address = "10.0.0.1:2379"},
                                                          {.name = "b", .address = "[fd00::2]:2379"},
                                                          {.name = "c", .address = "10.0.0.3:2379", .witness = true}}};
    struct json_doc *d = json_doc_new();
    struct json *items;
    struct err err;
    assert_ok(json_parse(d, slice_str(nodes), &items, NULL));
    struct inventory all;
    const int rv = inventory_of_hosts(&c, &masters, items, d, &all, &err);
    if (rv == 0)
        inventory_print(&c, access, &all, out);
    json_doc_free(d);
    return rv;
}

static void has(const struct buf *out, const char *text)
{
    if (strstr(out->data, text) == NULL)
        fail_msg("%s lacks %s", out->data, text);
}

static void every_kind_of_host_is_listed(void **state)
{
    struct buf out = {0};
    (void)state;
    assert_ok(list("[" NODE("a", "10.0.0.1", "") "," NODE("d", "10.0.0.4",
                                                          ",{\"type\":\"InternalIP\",\"address\":\"fd00::4\"}") ",{}]",
                   &(struct inventory_access){0}, &out));
    has(&out, "\nname=a role=master,node address=10.0.0.1 networks=10.244.1.0/24 self=yes "
              "agent=/var/lib/keelson/pids/node.nodeagent http=127.0.0.1:2381 "
              "unit=keelson-raftstore.service keeper=yes pid=/var/lib/keelson/pids/master.raftstore "
              "data=/var/lib/keelson/data/master/store start=/usr/lib/keelson/keelson start master --dir "
              "/var/lib/keelson\n");
    has(&out, "\nstate=/var/lib/keelson/pids/chaos/nemesis\nkeelson=/usr/lib/keelson/keelson\n");
    has(&out, " agent=/var/lib/keelson/pids/node.nodeagent unit=keelson-nodeagent.service keeper=yes peer=10250\n");
    has(&out, "\nbalancer=https://127.0.0.1:6443\nname=a ");
    has(&out, "\nname=b role=master address=fd00::2 via=ssh+");
    has(&out, "+-l+root+10.0.0.3 http=");
    has(&out, "/keelson start witness --dir");
    has(&out, "\nname=d role=node address=10.0.0.4 networks=10.244.1.0/24,fd00::4 via=ssh+");
    buf_release(&out);
}

static void text_stays_text(void **state)
{
    const struct inventory_access access = {.user = "ann b", .options = " -i  a+b", .directory = "/x y/$(z)\n{host}"};
    struct buf out = {0};
    (void)state;
    assert_ok(list("[]", &access, &out));
    has(&out, " via=ssh+-i+a%2Bb+-oBatchMode=yes+");
    has(&out, "+-l+ann%20b+fd00::2+sudo+-n ");
    has(&out, " --dir /x%20y/%24%28z%29%0Ab\n");
    assert_int_equal(list("[" NODE("d", "-oProxyCommand=x", "") "]", &access, &out), ERR_INVALID);
    assert_int_equal(list("[" NODE("d via=x", "10.0.0.4", "") "]", &access, &out), ERR_INVALID);
    assert_int_equal(list("[" NODE("-d", "10.0.0.4", "") "]", &access, &out), ERR_INVALID);
    buf_release(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_kind_of_host_is_listed),
                                       cmocka_unit_test(text_stays_text)};
    return RUN_TESTS(tests);
}
