/* What a CRI runtime is told: a row has a part of a pod's spec, and what one place of the message is then. */
#include "tests/test.h"

#include <stdio.h>

#include "nodeagent/host/host.h"
#include "nodeagent/cri/config.h"
#include "nodeagent/cri/messages.h"

struct row {
    const char *pod, *container; /* members of the spec, with a ',' at their end; "": none */
    const char *path, *wanted;   /* NULL: it is not there */
};

static struct pod *pod_of(const struct row *r)
{
    char text[2048];
    struct pod *p;
    struct err err;
    (void)snprintf(text, sizeof text,
                   "{\"metadata\":{\"namespace\":\"n\",\"name\":\"p\",\"uid\":\"u\"},\"spec\":{%s\"containers\":[{%s"
                   "\"name\":\"a\",\"image\":\"i\"}]}}",
                   r->pod, r->container);
    if (pod_parse(slice_str(text), &p, &err) < 0)
        fail_msg("%s: %s", text, err.message);
    return p;
}

/* What the runtime reads of it: also the tables of messages are right. */
static void check(const struct row *r, const struct protobuf_message *m, const struct json *said)
{
    struct json_doc *d = json_doc_new();
    struct json *read = NULL;
    struct buf bytes = {0}, text = {0};
    struct err err;
    protobuf_write(m, said, &bytes);
    if (protobuf_read(d, m, buf_slice(&bytes), &read, &err) < 0)
        fail_msg("%s", err.message);
    const struct json *at = json_at(read, r->path);
    if (at != NULL)
        json_print(at, &text);
    const char *got = at == NULL ? "(absent)" : text.data;
    if (strcmp(got, r->wanted == NULL ? "(absent)" : r->wanted) != 0)
        fail_msg("%s%s: %s is %s, wanted %s", r->pod, r->container, r->path, got, r->wanted);
    buf_release(&bytes);
    buf_release(&text);
    json_doc_free(d);
}

static void sandboxes(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {"", "", "config.hostname", "\"p\""},
        {"\"hostNetwork\":true,", "", "config.hostname", NULL},
        {"\"hostNetwork\":true,", "", "config.linux.security_context.namespace_options.network", "2"},
        {"", "", "config.linux.security_context.namespace_options", "{\"pid\":1}"},
        {"\"shareProcessNamespace\":true,", "", "config.linux.security_context.namespace_options", "{}"},
        {"\"hostPID\":true,\"hostIPC\":true,", "", "config.linux.security_context.namespace_options",
         "{\"ipc\":2,\"pid\":2}"},
        {"", "", "config.linux.cgroup_parent", "\"/c\""},
        {"\"overhead\":{\"cpu\":\"250m\",\"memory\":\"1Ki\"},", "", "config.linux.overhead",
         "{\"cpu_period\":100000,\"cpu_shares\":256,\"cpu_quota\":25000,\"memory_limit_in_bytes\":1024}"},
        {"\"overhead\":{\"memory\":\"1Ki\"},\"initContainers\":[{\"name\":\"unlimited\"}],",
         "\"resources\":{\"requests\":{\"cpu\":\"1\"},\"limits\":{\"cpu\":\"2\",\"memory\":\"1Mi\"}},",
         "config.linux.resources",
         "{\"cpu_period\":100000,\"cpu_shares\":1024,\"cpu_quota\":200000,\"memory_limit_in_bytes\":1048576}"},
        {"", "", "config.dns_config",
         "{\"servers\":[\"10.0.0.1\"],\"searches\":[\"a.b\",\"b\"],\"options\":[\"ndots:5\"]}"},
        {"", "\"ports\":[{\"containerPort\":53,\"hostPort\":5353,\"protocol\":\"UDP\"}],", "config.port_mappings",
         "[{\"protocol\":1,\"container_port\":53,\"host_port\":5353}]"},
        {"\"securityContext\":{\"sysctls\":[{\"name\":\"net.ipv4.tcp_syncookies\",\"value\":\"0\"}]},", "",
         "config.linux.sysctls", "{\"net.ipv4.tcp_syncookies\":\"0\"}"},
        {"", "\"securityContext\":{\"privileged\":true},", "config.linux.security_context.privileged", "true"},
        {"", "", "config.linux.security_context.privileged", NULL},
    };
    struct host_facts host = {.memory_bytes = 1 << 30};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct pod *p = pod_of(&rows[i]);
        struct json_doc *d = json_doc_new();
        struct json *request = json_new_object(d);
        const struct cri_config_options o = {.pod = p,
                                             .node = "node-1",
                                             .cgroup = "/c",
                                             .logs = "/l",
                                             .host = &host,
                                             .hostname = p->hostname,
                                             .resolver = SLICE("nameserver 10.0.0.1\nsearch a.b b\noptions ndots:5\n")};
        json_set(d, request, "config", cri_config_sandbox(d, &o));
        check(&rows[i], cri_sandbox_run.request, request);
        json_doc_free(d);
        pod_free(p);
    }
}

static int container_of_row(const struct row *r, struct json_doc *d, const char *image, struct json **ret,
                            struct err *err)
{
    struct pod *p = pod_of(r);
    struct host_facts host = {.memory_bytes = 1 << 30, .capabilities = ~(uint64_t)0};
    struct json *told, *config = NULL;
    size_t skipped;
    const struct oci_bind bind = {.source = "/s", .target = "/t", .read_only = true, .propagation = POD_MOUNTS_SHARED};
    assert_ok(json_parse(d, slice_str(image), &told, NULL));
    const struct cri_config_options o = {.pod = p,
                                         .container = &p->containers[0],
                                         .node = "node-1",
                                         .host = &host,
                                         .attempt = 3,
                                         .seccomp_path = "/var/lib/kubelet/seccomp/x.json",
                                         .image = told,
                                         .facts = {.pod_ip = "9.9.9.9"},
                                         .binds = &bind,
                                         .bind_count = 1,
                                         .ret_skipped = &skipped};
    int rv = cri_config_container(d, &o, &config, err);
    *ret = json_new_object(d);
    if (rv == 0)
        json_set(d, *ret, "config", config);
    pod_free(p);
    return rv;
}

#define IMAGE "{\"id\":\"sha256:1\",\"uid\":{\"value\":1000}}"
#define NAMED "{\"id\":\"sha256:1\",\"username\":\"www\"}"

static void containers(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {"", "", "config.metadata", "{\"name\":\"a\",\"attempt\":3}"},
        {"", "", "config.image.image", "\"sha256:1\""},
        {"", "", "config.log_path", "\"a/3.log\""},
        {"", "", "config.envs", NULL}, /* PATH and the like are the runtime's to add */
        {"", "\"env\":[{\"name\":\"X\",\"value\":\"1\"}],\"command\":[\"/r\",\"$(X)\"],\"args\":[\"$(Y)\"],",
         "config.command", "[\"/r\",\"1\"]"},
        {"", "\"args\":[\"$(Y)\"],", "config.args", "[\"$(Y)\"]"},
        {"", "", "config.mounts",
         "[{\"container_path\":\"/t\",\"host_path\":\"/s\",\"readonly\":true,\"propagation\":2}]"},
        {"", "\"resources\":{\"limits\":{\"cpu\":\"250m\",\"memory\":\"64Mi\"}},", "config.linux.resources",
         "{\"cpu_period\":100000,\"cpu_shares\":256,\"cpu_quota\":25000,\"memory_limit_in_bytes\":67108864,"
         "\"oom_score_adj\":-997}"},
        {"", "", "config.linux.security_context.run_as_user", "{\"value\":1000}"},
        {"", "\"securityContext\":{\"runAsUser\":0},", "config.linux.security_context.run_as_user", "{}"},
        {"\"securityContext\":{\"fsGroup\":7,\"supplementalGroups\":[5]},", "",
         "config.linux.security_context.supplemental_groups", "[5,7]"},
        {"", "\"securityContext\":{\"capabilities\":{\"add\":[\"CAP_NET_ADMIN\"],\"drop\":[\"ALL\"]}},",
         "config.linux.security_context.capabilities",
         "{\"add_capabilities\":[\"NET_ADMIN\"],\"drop_capabilities\":[\"ALL\"]}"},
        {"", "", "config.linux.security_context.seccomp", "{\"profile_type\":1}"},
        {"", "\"securityContext\":{\"seccompProfile\":{\"type\":\"RuntimeDefault\"}},",
         "config.linux.security_context.seccomp", "{}"},
        {"", "\"securityContext\":{\"seccompProfile\":{\"type\":\"Localhost\",\"localhostProfile\":\"x.json\"}},",
         "config.linux.security_context.seccomp",
         "{\"profile_type\":2,\"localhost_ref\":\"/var/lib/kubelet/seccomp/x.json\"}"},
        {"", "", "config.linux.security_context.apparmor", NULL},
        {"", "\"securityContext\":{\"appArmorProfile\":{\"type\":\"Unconfined\"}},",
         "config.linux.security_context.apparmor", "{\"profile_type\":1}"},
        {"", "\"securityContext\":{\"privileged\":true},", "config.linux.security_context.masked_paths", NULL},
        {"", "\"stdin\":true,\"tty\":true,", "config.tty", "true"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct json_doc *d = json_doc_new();
        struct json *request;
        struct err err;
        if (container_of_row(&rows[i], d, IMAGE, &request, &err) < 0)
            fail_msg("%s%s: %s", rows[i].pod, rows[i].container, err.message);
        check(&rows[i], cri_container_create.request, request);
        json_doc_free(d);
    }
}

static void users_are_checked(void **state)
{
    (void)state;
    static const struct {
        const char *container, *image, *why; /* NULL: it may run */
    } rows[] = {
        {"\"securityContext\":{\"runAsNonRoot\":true},", IMAGE, NULL},
        {"\"securityContext\":{\"runAsNonRoot\":true},", "{\"id\":\"sha256:1\",\"uid\":{}}",
         "container has runAsNonRoot and image will run as root"},
        {"\"securityContext\":{\"runAsNonRoot\":true,\"runAsUser\":0},", IMAGE,
         "container's runAsUser breaks non-root policy"},
        {"\"securityContext\":{\"runAsNonRoot\":true},", NAMED, "image has non-numeric user (www)"},
        {"", NAMED, NULL},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct row r = {"", rows[i].container, "", NULL};
        struct json_doc *d = json_doc_new();
        struct json *request;
        struct err err = {0};
        const int rv = container_of_row(&r, d, rows[i].image, &request, &err);
        assert_int_equal(rv, rows[i].why == NULL ? 0 : ERR_INVALID);
        if (rows[i].why != NULL && strstr(err.message, rows[i].why) == NULL)
            fail_msg("%s, wanted %s", err.message, rows[i].why);
        json_doc_free(d);
    }
}

static void what_cannot_be_done_is_refused(void **state)
{
    (void)state;
    const struct row plain = {"", "", "", NULL}, users = {"\"hostUsers\":false,", "", "", NULL};
    const struct row image = {"\"volumes\":[{\"name\":\"v\",\"image\":{\"reference\":\"i\"}}],", "", "", NULL};
    struct pod *pods[] = {pod_of(&plain), pod_of(&users), pod_of(&image)};
    struct err err;
    assert_ok(cri_config_check(pods[0], &err));
    assert_ok(cri_config_check_volumes(pods[0], "cri-o", &err));
    assert_ok(cri_config_check_volumes(pods[2], "containerd", &err));
    assert_int_equal(cri_config_check(pods[1], &err), ERR_INVALID);
    assert_int_equal(cri_config_check_volumes(pods[2], "cri-o", &err), ERR_INVALID);
    assert_non_null(strstr(err.message, "\"v\""));
    for (size_t i = 0; i < ARRAY_LEN(pods); i++)
        pod_free(pods[i]);
}

/* containerd 2 sends the groups as a packed field. */
static void the_user_of_a_container_is_read(void **state)
{
    (void)state;
    struct json *answer, *wanted;
    struct json_doc *d = json_doc_new();
    const struct slice bytes = SLICE("\x0a\x0d\x92\x01\x0a\x0a\x08\x08\xe7\x07\x1a\x03\x32\xe6\x07");
    assert_ok(protobuf_read(d, cri_container_status.response, bytes, &answer, NULL));
    assert_ok(json_parse(d, SLICE("{\"uid\":999,\"supplementalGroups\":[50,998]}"), &wanted, NULL));
    assert_true(json_equal(json_at(answer, "status.user.linux"), wanted));
    json_doc_free(d);
}

/* containerd 1.6 lacks the setting because it has no CDI, and 2.4 because CDI is always on. */
static void cdi_follows_the_version_unless_it_is_set(UNUSED void **state)
{
    static const struct {
        const char *version, *settings;
        bool has_cdi;
    } rows[] = {{"containerd://1.6.20~ds1", "{\"containerd\":{}}", false},
                {"containerd://v1.6.38", "{\"containerd\":{}}", false},
                {"containerd://v1.7.28", "{\"containerd\":{},\"enableCDI\":true}", true},
                {"containerd://2.1.9", "{\"containerd\":{},\"enableCDI\":false}", false},
                {"containerd://v2.4.4", "{\"containerd\":{}}", true}};
    struct json_doc *d SCOPED_DOC = json_doc_new();

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct json *settings;
        assert_ok(json_parse(d, slice_str(rows[i].settings), &settings, NULL));
        assert_int_equal(cri_config_has_cdi(rows[i].version, settings), rows[i].has_cdi);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_user_of_a_container_is_read),
        cmocka_unit_test(sandboxes),
        cmocka_unit_test(containers),
        cmocka_unit_test(users_are_checked),
        cmocka_unit_test(what_cannot_be_done_is_refused),
        cmocka_unit_test(cdi_follows_the_version_unless_it_is_set),
    };
    return RUN_TESTS(tests);
}
