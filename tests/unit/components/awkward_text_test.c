/* Sends awkward names and values through the writers that take users' text: request lines, cache keys, file names,
 * command lines, HAProxy, nftables and iptables. HAProxy's writer gets every text, because a CRD may validate nothing.
 * The node's writers get what the API server accepts. */
#include "tests/support/api/api_fixture.h"

#include "common/http/http_target.h"
#include "common/kube/object.h"
#include "common/kube/path.h"
#include "common/crypto/pki.h"
#include "common/text_file.h"
#include "nodeagent/image/image_ref.h"
#include "nodeagent/runtime/log_links.h"
#include "nodeagent/runtime/pod_etc.h"
#include "nodeagent/volume/volume_files.h"
#include "tests/fuzz/ingress_text.h"
#include "tests/support/permissions.h"

/* The ingress controller has a struct of the same name. */
#define model_input proxy_input
#include "netproxy/services/rule_table.h"
#include "netproxy/services/iptables_rules.h"
#include "netproxy/policy/nft.h"

#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#define TEN "aaaaaaaaaa"
#define LABEL TEN TEN TEN TEN TEN TEN "aaa"
#define NAME_253 LABEL "." LABEL "." LABEL "." TEN TEN TEN TEN TEN TEN "a"

static const struct slice texts[] = {
    SLICE("a\nb"), SLICE("a\r\nX: b"), SLICE("a?watch=1"), SLICE("a/../b"),   SLICE("a\0b"),
    SLICE("a\0c"), SLICE("-a"),        SLICE("a b"),       SLICE("a\"'\\$x"), SLICE("#%[a]%2F;"),
    SLICE("a,b)"), SLICE(".."),        SLICE(""),          SLICE(LABEL),      SLICE(NAME_253),
};

static struct json *parsed(struct json_doc *d, struct slice text)
{
    struct json *v = NULL;
    if (json_parse(d, text, &v, NULL) != 0)
        fail_msg("not JSON: %.*s", SLICE_ARGS(text));
    return v;
}

/* Returns the status. `ret` gets the body of the response. */
static int request(struct fixture *f, const char *method, const char *target, struct slice body, struct buf *ret)
{
    struct client c = {.status = 0};
    struct buf line = {0};
    assert_true(http_request_is_sendable(slice_str(target), NULL, 0));
    assert_ok(http_percent_decode(slice_of(target, strcspn(target, "?")), false, &c.path));
    buf_printf(&line, "%s %s", method, target + strcspn(target, "?")); /* client_send appends an empty path */
    client_send(f, &c, line.data, "application/json", NULL, body);
    buf_reset(ret);
    buf_append_slice(ret, buf_slice(&c.answer));
    client_release(&c);
    buf_release(&line);
    return c.status;
}

/* Calls `take` with each variant of the template that the API server accepts. Returns how many these were. */
static size_t each_accepted(struct fixture *f, const char *collection, const char *template,
                            void (*take)(void *arg, struct slice object), void *arg)
{
    struct buf body = {0}, stored = {0};
    size_t number = 0, accepted = 0;
    for (size_t place = 0; place < template_places(template); place++)
        for (size_t i = 0; i < 2 * ARRAY_LEN(texts); i++) {
            buf_reset(&body);
            template_fill(template, ++number, place, texts[i / 2], i % 2 == 1, &body);
            if (request(f, "POST", collection, buf_slice(&body), &stored) != 201)
                continue;
            take(arg, buf_slice(&stored));
            accepted++;
        }
    buf_release(&body);
    buf_release(&stored);
    return accepted;
}

/* --- request lines --- */

static void a_name_is_one_segment(void **state)
{
    struct buf response = {0};
    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        char *path = kube_path("/api/v1/namespaces/%.*s", SLICE_ARGS(texts[i]));
        assert_null(strpbrk(path + strlen("/api/v1/namespaces/"), "/?#"));
        assert_int_equal(request(*state, "GET", path, SLICE(""), &response), 404);
        mem_free(path);
    }
    char *query = kube_path("/api/v1/pods?fieldSelector=spec.nodeName%%3D%s", "a/b&watch=1");
    assert_string_equal(query, "/api/v1/pods?fieldSelector=spec.nodeName%3Da%2Fb%26watch%3D1");
    mem_free(query);
    buf_release(&response);
}

/* --- cache keys --- */

#define ROLES "/apis/rbac.authorization.k8s.io/v1/namespaces/default/roles"

struct roles {
    struct fixture *fixture;
    struct map keys;
};

/* The garbage collector finds an owner by its key, and asks the API server before it deletes a dependent. */
static void take_role(void *arg, struct slice json)
{
    struct roles *r = arg;
    struct json_doc *d = json_doc_new();
    struct object *role, *dependent, *again;
    struct buf text = {0};
    const struct slice name = json_string_at(parsed(d, json), "metadata.name");
    assert_ok(object_new(json, &role, NULL));
    assert_null(map_put(&r->keys, slice_str(role->key), r));
    buf_append_str(&text, "{\"metadata\":{\"name\":\"a\",\"ownerReferences\":[{\"name\":");
    json_print_string(name, &text);
    buf_append_str(&text, "}]}}");
    assert_ok(object_new(buf_slice(&text), &dependent, NULL));
    assert_true(slice_equal(dependent->owners[0].name, role->name));
    if (memchr(name.data, '\0', name.size) == NULL) { /* no path has a NUL */
        char *path = kube_path(ROLES "/%.*s", SLICE_ARGS(role->name));
        assert_int_equal(request(r->fixture, "GET", path, SLICE(""), &text), 200);
        assert_ok(object_new(buf_slice(&text), &again, NULL));
        assert_string_equal(again->uid, role->uid);
        object_unref(again);
        mem_free(path);
    }
    object_unref(role);
    object_unref(dependent);
    buf_release(&text);
    json_doc_free(d);
}

static void each_name_has_its_own_key(void **state)
{
    struct roles r = {.fixture = *state};
    assert_true(each_accepted(*state, ROLES, "{'metadata':{'name':'r~'}}", take_role, &r) >= 16);
    map_release(&r.keys);
}

/* --- file names and command lines --- */

static void assert_stays_below(const char *path)
{
    assert_true(path[0] != '/' && path[0] != '\0');
    for (struct slice rest = slice_str(path); rest.size > 0;)
        assert_false(slice_is(slice_cut(&rest, '/'), ".."));
}

static void assert_is_file_name(const char *name)
{
    assert_in_range(strlen(name), 1, NAME_MAX);
    assert_true(line_matches(slice_str(name), "$") && name[0] != '-' && name[0] != '.');
}

static size_t count_lines(const struct buf *text)
{
    size_t n = 0;
    for (struct slice rest = buf_slice(text); rest.size > 0; n++)
        (void)slice_cut(&rest, '\n');
    return n;
}

static void check_volumes(const struct pod *p)
{
    struct pod_data *data;
    assert_ok(pod_data_new(p, &data, NULL));
    for (size_t i = 0; i < p->volume_count; i++) {
        struct volume_files v = {0};
        assert_is_file_name(p->volumes[i].name);
        if (volume_files_build(&v, p, &p->volumes[i], data, &(struct environment_facts){.pod_ip = ""}, NULL) == 0)
            for (size_t k = 0; k < v.count; k++)
                assert_stays_below(v.files[k].path);
        volume_files_release(&v);
    }
    pod_data_free(data);
}

static void take_pod(void *arg, struct slice json)
{
    struct pod *p;
    struct image_ref image;
    struct buf hosts = {0}, resolver = {0};
    (void)arg;
    if (pod_parse(json, &p, NULL) != 0)
        return; /* the agent refuses it */
    char *directory = log_pod_directory(p->namespace, p->name, p->uid);
    assert_is_file_name(directory);
    assert_is_file_name(p->containers[0].name);                     /* part of the container ID, an argument of crun */
    if (image_ref_parse(p->containers[0].image, &image, NULL) == 0) /* part of curl's configuration */
        assert_true(image.canonical[0] != '-' && strspn(image.canonical, NAME_BYTES "/:@") == strlen(image.canonical));
    check_volumes(p);
    const struct pod_etc_options etc = {.pod = p, .address = "10.244.0.2", .cluster_domain = "cluster.local"};
    pod_hosts_build(&etc, &hosts);
    (void)pod_resolver_build(&etc, &resolver); /* what it omits is no line */
    assert_in_range(count_lines(&hosts), 8, 11);
    assert_in_range(count_lines(&resolver), 1, 3);
    buf_release(&hosts);
    buf_release(&resolver);
    mem_free(directory);
    pod_free(p);
}

static void a_pods_text_stays_in_its_files_and_arguments(void **state)
{
    static const char pod[] =
        "{'metadata':{'name':'p@~'},'spec':{'hostname':'h~','subdomain':'s~','dnsPolicy':'None','dnsConfig':{"
        "'nameservers':['10.0.0.1~'],'searches':['a~'],'options':[{'name':'o~','value':'v~'}]},'hostAliases':[{'ip':"
        "'10.0.0.2~','hostnames':['a~']}],'containers':[{'name':'c~','image':'i~'}],'volumes':[{'name':'v~',"
        "'downwardAPI':{'items':[{'path':'f~','fieldRef':{'fieldPath':'metadata.name'}}]}}]}}";
    assert_true(each_accepted(*state, "/api/v1/namespaces/default/pods", pod, take_pod, NULL) >= 50);
}

/* --- HAProxy --- */

#ifndef HAPROXY_PROGRAM /* the Makefile names that of its configuration */
#define HAPROXY_PROGRAM "build/release/bin/haproxy/haproxy"
#endif

static void write_file(const char *directory, const char *name, struct slice text)
{
    char *path = mem_printf("%s/%s", directory, name);
    FILE *f = fopen(path, "we");
    assert_non_null(f);
    assert_true(text.size == 0 || fwrite(text.data, text.size, 1, f) == 1);
    assert_ok(fclose(f));
    mem_free(path);
}

static void run_command(const char *command, struct slice input)
{
    FILE *to = popen(command, "we");
    assert_non_null(to);
    assert_true(input.size == 0 || fwrite(input.data, input.size, 1, to) == 1);
    if (pclose(to) != 0)
        fail_msg("failed: %s", command);
}

static int directory_make(void **state)
{
    char *directory = *state = mem_strdup("/tmp/awkward-text-XXXXXX");
    struct buf pem = {0}, name = {0};
    assert_non_null(mkdtemp(directory));
    char *files[] = {mem_printf("%s/a.crt", directory), mem_printf("%s/a.key", directory)};
    assert_ok(pki_make_ca("a", time(NULL), 30, files[0], files[1], NULL));
    for (size_t i = 0; i < ARRAY_LEN(files); i++) {
        assert_ok(text_file_read(files[i], &pem, NULL));
        mem_free(files[i]);
    }
    config_certificate_name(SLICE("n/tls"), &name);
    write_file(directory, name.data, buf_slice(&pem));
    write_file(directory, CONFIG_DEFAULT_CERTIFICATE, buf_slice(&pem));
    buf_release(&pem);
    buf_release(&name);
    return 0;
}

static int directory_remove(void **state)
{
    char *command = mem_printf("rm -r %s", (char *)*state);
    run_command(command, SLICE(""));
    mem_free(command);
    mem_free(*state);
    return 0;
}

static void check_haproxy(const char *directory, struct slice text, bool replaces)
{
    struct json_doc *d = json_doc_new();
    struct buf objects = {0};
    struct ingress_text made;
    struct map_entry *e;
    ingress_objects_with(text, replaces, &objects);
    ingress_text_make(parsed(d, buf_slice(&objects)), directory, &made);
    const struct slice fault = ingress_text_fault(&made, directory);
    if (fault.data != NULL)
        fail_msg("unexpected line: %.*s", SLICE_ARGS(fault));
    assert_true(made.route_count > 10 && made.match_count > 2);
    write_file(directory, CONFIG_MAIN, buf_slice(&made.main));
    write_file(directory, ROUTE_MAP_FILE, buf_slice(&made.table));
    write_file(directory, GUARD_MAP_FILE, buf_slice(&made.guards));
    for (size_t at = 0; (e = map_next(&made.files, &at)) != NULL;)
        write_file(directory, e->key, buf_slice(e->value));
    char *command = mem_printf(HAPROXY_PROGRAM " -c -f %s/" CONFIG_MAIN " >/dev/null", directory);
    run_command(command, SLICE(""));
    mem_free(command);
    ingress_text_release(&made);
    buf_release(&objects);
    json_doc_free(d);
}

static void haproxy_accepts_every_configuration(void **state)
{
    static char longer_than_a_map_line[20000];
    memset(longer_than_a_map_line, 'a', sizeof longer_than_a_map_line);
    for (size_t i = 0; i < 2 * ARRAY_LEN(texts); i++)
        check_haproxy(*state, texts[i / 2], i % 2 == 1);
    check_haproxy(*state, SLICE("if"), true);
    check_haproxy(*state, slice_of(longer_than_a_map_line, sizeof longer_than_a_map_line), false);
}

/* --- nftables and iptables, in a network namespace of the test's own --- */

struct proxy {
    struct backend *backend;
    struct iptables_rules iptables;
    struct rule_table book;
    struct policy_index policies;
};

static void rule_changed(void *arg, const struct rule *before, const struct rule *after)
{
    struct proxy *p = arg;
    backend_change(p->backend, before, after);
    iptables_rules_change(&p->iptables, before, after);
}

static void take_service(void *arg, struct slice json)
{
    struct proxy *p = arg;
    struct json_doc *d = json_doc_new();
    const struct json *service = parsed(d, json);
    const struct slice name = json_string_at(service, "metadata.name");
    char *text =
        mem_printf("{\"metadata\":{\"namespace\":\"default\",\"labels\":{\"kubernetes.io/service-name\":\"%.*s\"}},"
                   "\"ports\":[{\"name\":\"http\",\"port\":8080}],\"endpoints\":[{\"addresses\":[\"10.244.1.2\"]}]}",
                   SLICE_ARGS(name));
    const struct json *slice = parsed(d, slice_str(text));
    struct rules rules;
    model_rules(
        &(struct model_input){
            .services = &service, .service_count = 1, .slices = &slice, .slice_count = 1, .node_name = "n1"},
        &rules);
    rule_table_put(&p->book, name, &rules, rule_changed, p);
    mem_free(text);
    json_doc_free(d);
}

static void take_policy(void *arg, struct slice json)
{
    struct object *o;
    assert_ok(object_new(json, &o, NULL));
    assert_ok(policy_index_policy(&((struct proxy *)arg)->policies, o, NULL));
    object_unref(o);
}

static void check_iptables(struct proxy *p)
{
    struct buf text = {0};
    iptables_rules_write(&p->iptables, &p->book, &text);
    for (struct slice rest = buf_slice(&text); rest.size > 0;) {
        struct slice line = slice_cut(&rest, '\n');
        const struct slice before = slice_cut(&line, '"'), comment = slice_cut(&line, '"');
        assert_true(slice_is(before, "COMMIT") || run_of(before, "*:-") > 0);
        assert_int_equal(run_of(comment, NAME_BYTES "/: >"), comment.size);
        assert_int_equal(slice_find(line, '"'), line.size);
    }
    run_command("iptables-restore --noflush", buf_slice(&text));
    buf_release(&text);
}

static void the_kernel_accepts_every_rule(void **state)
{
    static const char service[] =
        "{'metadata':{'name':'s@~'},'spec':{'type':'LoadBalancer','externalIPs':['192.0.2.1~'],"
        "'loadBalancerSourceRanges':['198.51.100.0/24~'],'ports':[{'name':'http~','port':80,'protocol':'TCP~'}]}}";
    static const char policy[] =
        "{'metadata':{'name':'p@~'},'spec':{'podSelector':{},'ingress':[{'ports':[{'port':'http~'}],'from':["
        "{'podSelector':{'matchLabels':{'a~':'b~'}}},{'ipBlock':{'cidr':'10.0.0.0/8~'}}]}]}}";
    struct proxy p = {.iptables = {.cidr = "10.244.0.0/16"}};
    struct policy_nft table = {0};
    struct object *pod;
    struct err why;
    skip_unless_permitted(unshare(CLONE_NEWNET) == 0, "network namespaces");
    assert_ok(backend_new("10.244.0.0/16", &p.backend, NULL));
    backend_begin(p.backend);
    assert_true(each_accepted(*state, "/api/v1/namespaces/default/services", service, take_service, &p) >= 8);
    if (backend_commit(p.backend, &why) != 0)
        fail_msg("%s", why.message);
    check_iptables(&p);

    table.backend = p.backend;
    policy_index_init(&p.policies, IP_V4, "n1", &policy_nft_table, &table);
    assert_ok(policy_nft_begin(&table, NULL));
    assert_ok(
        object_new(SLICE("{\"metadata\":{\"namespace\":\"default\",\"name\":\"a\"},\"spec\":{\"nodeName\":\"n1\"},"
                         "\"status\":{\"podIP\":\"10.244.1.2\"}}"),
                   &pod, NULL));
    policy_index_pod(&p.policies, pod);
    assert_true(each_accepted(*state, "/apis/networking.k8s.io/v1/namespaces/default/networkpolicies", policy,
                              take_policy, &p) >= 8);
    while (policy_nft_waits(&table))
        if (policy_nft_send(&table, true, &why) != 0)
            fail_msg("%s", why.message);
    /* An administrator who saves the ruleset must be able to load it again. */
    run_command(
        "rules=$(nft list table ip kube-policies-1) && nft flush ruleset && printf '%s\\n' \"$rules\" | nft -c -f -",
        SLICE(""));
    object_unref(pod);
    policy_index_release(&p.policies);
    policy_nft_release(&table);
    iptables_rules_release(&p.iptables);
    rule_table_release(&p.book);
    backend_free(p.backend);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_name_is_one_segment, setup, teardown),
        cmocka_unit_test_setup_teardown(each_name_has_its_own_key, setup, teardown),
        cmocka_unit_test_setup_teardown(a_pods_text_stays_in_its_files_and_arguments, setup, teardown),
        cmocka_unit_test_setup_teardown(haproxy_accepts_every_configuration, directory_make, directory_remove),
        cmocka_unit_test_setup_teardown(the_kernel_accepts_every_rule, setup, teardown),
    };
    return RUN_TESTS(tests);
}
