/* What a node may read and write, as a node of its own and as somebody whom an administrator impersonates. */
#define FIXTURE_TOKENS true
#include "tests/support/api/api_fixture.h"

#include <stdio.h>

#define NS "/api/v1/namespaces/default"
#define LEASES "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
#define MIRROR(node, more)                                                                                             \
    "{\"metadata\":{\"name\":\"m\",\"annotations\":{\"kubernetes.io/config.mirror\":\"x\"},\"ownerReferences\":"       \
    "[{\"apiVersion\":\"v1\",\"kind\":\"Node\",\"name\":\"n1\",\"uid\":\"u\",\"controller\":true}]},"                  \
    "\"spec\":{\"nodeName\":\"" node "\",\"containers\":[{\"name\":\"c\",\"image\":\"i:1\"" more "}]}}"

/* Asks as a node, by its certificate or as an administrator who impersonates it; returns the status. */
static int ask_as(struct fixture *f, const char *node, bool impersonated, const char *line, const char *body,
                  struct buf *answer)
{
    struct client c = {.status = 0};
    char *name = mem_printf("system:node:%s", node);
    if (impersonated) {
        c.headers[0] = (struct http_header){SLICE("Impersonate-User"), slice_str(name)};
        c.headers[1] = (struct http_header){SLICE("Impersonate-Group"), SLICE("system:nodes")};
        c.header_count = 2;
    } else {
        (void)snprintf(c.peer.common_name, sizeof c.peer.common_name, "%s", name);
        memcpy(c.peer.organizations[0], "system:nodes", 13);
        c.peer.organization_count = 1;
    }
    client_send(f, &c, line, "application/json", strncmp(line, "PATCH", 5) == 0 ? "application/merge-patch+json" : NULL,
                slice_str(body));
    direct_run_ms(&f->d, 50);
    assert_true(c.answered);
    int status = c.status;
    if (answer != NULL) {
        buf_reset(answer);
        buf_append_slice(answer, buf_slice(&c.answer));
    }
    if (!c.ended) /* a watch: who asked goes */
        c.x.gone(&c.x);
    client_release(&c);
    mem_free(name);
    return status;
}

static void make(struct fixture *f, const char *line, const char *body)
{
    int status = ask(f, line, body, NULL, NULL);
    if (status != 201)
        fail_msg("%s: %d", line, status);
}

/* Two nodes; pod `a` on n1 uses one of each sort, pod `b` on n2 a Secret. */
static void make_world(struct fixture *f)
{
    static const char *const named[] = {"used",      "in-env",     "projected", "pull",      "other",
                                        "of-volume", "to-publish", "to-expand", "to-attach", "to-grow"};
    char *body;
    make(f, "POST " NS "/serviceaccounts", "{\"metadata\":{\"name\":\"default\"}}");
    make(f, "POST " NS "/serviceaccounts", "{\"metadata\":{\"name\":\"runner\"}}");
    make(f, "POST /api/v1/nodes",
         "{\"metadata\":{\"name\":\"n1\",\"labels\":{\"kubernetes.io/os\":\"linux\"}},"
         "\"spec\":{\"taints\":[{\"key\":\"k\",\"effect\":\"NoSchedule\"}]}}");
    make(f, "POST /api/v1/nodes", "{\"metadata\":{\"name\":\"n2\"}}");
    for (size_t i = 0; i < ARRAY_LEN(named); i++) {
        body = mem_printf("{\"metadata\":{\"name\":\"%s\"}}", named[i]);
        make(f, "POST " NS "/secrets", body);
        make(f, "POST " NS "/configmaps", body);
        mem_free(body);
    }
    make(f, "POST /api/v1/persistentvolumes",
         "{\"metadata\":{\"name\":\"pv\"},\"spec\":{\"capacity\":{\"storage\":\"1Gi\"},\"accessModes\":["
         "\"ReadWriteOnce\"],"
         "\"claimRef\":{\"namespace\":\"default\",\"name\":\"claim\"},\"csi\":{\"driver\":\"d\",\"volumeHandle\":\"h\","
         "\"nodePublishSecretRef\":{\"name\":\"to-publish\",\"namespace\":\"default\"},"
         "\"nodeExpandSecretRef\":{\"name\":\"to-expand\",\"namespace\":\"default\"},"
         "\"controllerPublishSecretRef\":{\"name\":\"to-attach\",\"namespace\":\"default\"},"
         "\"controllerExpandSecretRef\":{\"name\":\"to-grow\",\"namespace\":\"default\"},"
         "\"nodeStageSecretRef\":{\"name\":\"of-volume\",\"namespace\":\"default\"}}}}");
    make(f, "POST " NS "/persistentvolumeclaims",
         "{\"metadata\":{\"name\":\"claim\"},\"spec\":{\"volumeName\":\"pv\",\"accessModes\":[\"ReadWriteOnce\"],"
         "\"resources\":{\"requests\":{\"storage\":\"1Gi\"}}}}");
    make(f, "POST " NS "/pods",
         "{\"metadata\":{\"name\":\"a\"},\"spec\":{\"nodeName\":\"n1\",\"serviceAccountName\":\"runner\","
         "\"imagePullSecrets\":[{\"name\":\"pull\"}],\"containers\":[{\"name\":\"c\",\"image\":\"i:1\",\"env\":[{"
         "\"name\":"
         "\"E\",\"valueFrom\":{\"secretKeyRef\":{\"name\":\"in-env\",\"key\":\"k\"}}}],\"envFrom\":[{\"configMapRef\":"
         "{\"name\":\"in-env\"}}]}],\"volumes\":[{\"name\":\"v\",\"secret\":{\"secretName\":\"used\"}},{\"name\":\"w\","
         "\"configMap\":{\"name\":\"used\"}},{\"name\":\"x\",\"projected\":{\"sources\":[{\"secret\":{\"name\":"
         "\"projected\"}},{\"configMap\":{\"name\":\"projected\"}}]}},{\"name\":\"y\",\"persistentVolumeClaim\":"
         "{\"claimName\":\"claim\"}}]}}");
    make(f, "POST " NS "/pods",
         "{\"metadata\":{\"name\":\"b\"},\"spec\":{\"nodeName\":\"n2\",\"containers\":[{\"name\":\"c\",\"image\":"
         "\"i:1\"}],\"volumes\":[{\"name\":\"v\",\"secret\":{\"secretName\":\"other\"}}]}}");
}

static void test_reads(void **state)
{
    struct fixture *f = *state;
    static const struct {
        const char *line;
        int status;
    } cases[] = {
        {"GET " NS "/secrets/used", 200},
        {"GET " NS "/secrets/in-env", 200},
        {"GET " NS "/secrets/projected", 200},
        {"GET " NS "/secrets/pull", 200},
        {"GET " NS "/secrets/of-volume", 200},
        {"GET " NS "/secrets/to-publish", 200},
        {"GET " NS "/secrets/to-expand", 200},
        {"GET " NS "/secrets/to-attach", 403}, /* only the driver's controller needs these two */
        {"GET " NS "/secrets/to-grow", 403},
        {"GET /api/v1/namespaces/kube-system/secrets/of-volume", 403},
        {"GET " NS "/secrets/other", 403},
        {"GET " NS "/secrets/nowhere", 403},
        {"GET " NS "/secrets", 403},
        {"GET /api/v1/secrets", 403},
        {"GET " NS "/secrets?fieldSelector=metadata.name%3Dused", 200},
        {"GET " NS "/secrets?watch=1&fieldSelector=metadata.name%3Dused", 200},
        {"GET " NS "/secrets?fieldSelector=metadata.name%3Dother", 403},
        {"GET " NS "/secrets?fieldSelector=metadata.name!%3Dx", 403},
        {"GET /api/v1/namespaces/kube-system/secrets/used", 403},
        {"GET " NS "/configmaps/used", 200},
        {"GET " NS "/configmaps/in-env", 200},
        {"GET " NS "/configmaps/projected", 200},
        {"GET " NS "/configmaps/other", 403},
        {"GET " NS "/persistentvolumeclaims/claim", 200},
        {"GET " NS "/persistentvolumeclaims", 403},
        {"GET /api/v1/persistentvolumes/pv", 200},
        {"GET /api/v1/persistentvolumes/other", 403},
        {"GET /api/v1/pods?fieldSelector=spec.nodeName%3Dn1", 200},
        {"GET /api/v1/pods?watch=1&fieldSelector=spec.nodeName%3Dn1", 200},
        {"GET /api/v1/pods?fieldSelector=spec.nodeName%3Dn2", 403},
        {"GET /api/v1/pods", 403},
        {"GET " NS "/pods/a", 200},
        {"GET " NS "/pods/b", 403},
        {"GET /api/v1/nodes/n1", 200},
        {"GET /api/v1/nodes/n2", 403},
        {"GET /api/v1/nodes", 403},
        {"GET /api/v1/nodes?fieldSelector=metadata.name%3Dn1", 200},
        {"GET /api/v1/services", 200},
        {"GET " NS "/serviceaccounts/runner", 200},
        {"GET " NS "/serviceaccounts/default", 403},
        {"GET " NS "/persistentvolumeclaims/claim/status", 403},
        {"GET /api/v1", 200},
        {"GET /apis/apps/v1/deployments", 403},
    };
    make_world(f);
    for (size_t i = 0; i < 2 * ARRAY_LEN(cases); i++) {
        const char *line = cases[i / 2].line;
        int status = ask_as(f, "n1", i % 2 == 1, line, "", NULL);
        if (status != cases[i / 2].status)
            fail_msg("%s: %d instead of %d", line, status, cases[i / 2].status);
    }
}

/* What a pod uses is the node's while the pod is there. */
static void test_reads_end_with_the_pod(void **state)
{
    struct fixture *f = *state;
    struct buf answer = {0};
    make_world(f);
    assert_int_equal(ask_as(f, "n2", false, "GET " NS "/secrets/other", "", NULL), 200);
    assert_int_equal(ask(f, "DELETE " NS "/pods/b?gracePeriodSeconds=0", "", NULL, NULL), 200);
    assert_int_equal(ask_as(f, "n2", false, "GET " NS "/secrets/other", "", &answer), 403);
    assert_non_null(strstr(
        answer.data, "secrets \\\"other\\\" is forbidden: User \\\"system:node:n2\\\" cannot get resource "
                     "\\\"secrets\\\" in API group \\\"\\\" in the namespace \\\"default\\\": node: no relationship "
                     "found between node 'n2' and this object"));
    buf_release(&answer);
}

/* A node that knows of its pod before our cache does is not refused: the answer waits for the cache. */
static void test_cache_is_behind(void **state)
{
    struct fixture *f = *state;
    struct client pod = {.status = 0}, read = {.peer = {.common_name = "system:node:n2",
                                                        .organizations = {"system:nodes"},
                                                        .organization_count = 1}};
    make_world(f);
    const size_t calls = f->d.calls;
    client_hand(
        f->api, &pod, "POST " NS "/pods", NULL, NULL,
        SLICE(
            "{\"metadata\":{\"name\":\"late\"},\"spec\":{\"nodeName\":\"n2\",\"containers\":[{\"name\":\"c\",\"image\":"
            "\"i:1\",\"envFrom\":[{\"secretRef\":{\"name\":\"used\"}}]}]}}"));
    while (f->d.calls == calls) /* until the pod is sent to the store, also by a job */
        assert_true(direct_step(&f->d, f->d.now_ms));
    assert_false(pod.answered);
    client_hand(f->api, &read, "GET " NS "/secrets/used", NULL, NULL, SLICE(""));
    direct_run_ms(&f->d, 100);
    assert_int_equal(pod.status, 201);
    assert_int_equal(read.status, 200);
    client_release(&pod);
    client_release(&read);
}

/* Pods that are there when an apiserver begins are counted, however many they are. */
static void test_pods_of_before(void **state)
{
    struct fixture *f = *state;
    make_world(f);
    for (int i = 0; i < 250; i++) {
        char *body =
            mem_printf("{\"metadata\":{\"name\":\"p%d\"},\"spec\":{\"nodeName\":\"n1\",\"containers\":[{\"name\":"
                       "\"c\",\"image\":\"i:1\",\"envFrom\":[{\"secretRef\":{\"name\":\"s%d\"}}]}]}}",
                       i, i);
        make(f, "POST " NS "/pods", body);
        mem_free(body);
    }
    make(f, "POST " NS "/secrets", "{\"metadata\":{\"name\":\"s249\"}}");
    apiserver_close(f->api, on_closed, &f->closed);
    direct_run_ms(&f->d, 100);
    assert_true(f->closed);
    f->closed = false;
    struct apiserver_options o = {.store = (struct store_client *)&f->d, .token_key = f->key};
    assert_ok(apiserver_new(&f->d.env, &o, &f->api, NULL));
    direct_run_ms(&f->d, 100);
    assert_true(apiserver_ready(f->api));
    assert_int_equal(ask_as(f, "n1", false, "GET " NS "/secrets/s249", "", NULL), 200);
    assert_int_equal(ask_as(f, "n1", false, "GET " NS "/secrets/used", "", NULL), 200);
    assert_int_equal(ask_as(f, "n2", false, "GET " NS "/secrets/used", "", NULL), 403);
}

static void test_writes(void **state)
{
    struct fixture *f = *state;
    static const struct {
        const char *line, *body;
        int status;
        const char *text;
    } cases[] = {
        {"PATCH /api/v1/nodes/n1", "{\"metadata\":{\"labels\":{\"mine\":\"1\",\"kubernetes.io/arch\":\"amd64\"}}}", 200,
         ""},
        {"PATCH /api/v1/nodes/n2", "{\"metadata\":{\"labels\":{\"mine\":\"1\"}}}", 403,
         "nodes \\\"n2\\\" is forbidden: node \\\"n1\\\" is not allowed to modify node \\\"n2\\\""},
        {"PATCH /api/v1/nodes/n2/status", "{\"status\":{\"phase\":\"Running\"}}", 403, "is not allowed to modify node"},
        {"PATCH /api/v1/nodes/n1/status", "{\"status\":{\"phase\":\"Running\"}}", 200, ""},
        {"PATCH /api/v1/nodes/n1", "{\"metadata\":{\"labels\":{\"node-restriction.kubernetes.io/x\":\"1\"}}}", 403,
         "node \\\"n1\\\" is not allowed to modify labels: node-restriction.kubernetes.io/x"},
        {"PATCH /api/v1/nodes/n1", "{\"metadata\":{\"labels\":{\"node-role.kubernetes.io/master\":\"\"}}}", 403,
         "labels"},
        {"PATCH /api/v1/nodes/n1", "{\"metadata\":{\"labels\":{\"a.node.kubernetes.io/x\":\"1\"}}}", 200, ""},
        {"PATCH /api/v1/nodes/n1", "{\"spec\":{\"taints\":null}}", 403,
         "node \\\"n1\\\" is not allowed to modify taints"},
        {"DELETE /api/v1/nodes/n1", "", 403, "cannot delete resource"},
        {"POST /api/v1/nodes", "{\"metadata\":{\"name\":\"n3\"}}", 403, "is not allowed to modify node \\\"n3\\\""},
        {"POST " LEASES, "{\"metadata\":{\"name\":\"n1\"}}", 201, ""},
        {"PATCH " LEASES "/n1", "{\"spec\":{\"holderIdentity\":\"n1\"}}", 200, ""},
        {"POST " LEASES, "{\"metadata\":{\"name\":\"n2\"}}", 403, "same name as the requesting node"},
        {"PATCH " LEASES "/n2", "{}", 403, "same name as the requesting node"},
        {"POST /apis/coordination.k8s.io/v1/namespaces/kube-system/leases", "{\"metadata\":{\"name\":\"n1\"}}", 403,
         "kube-node-lease"},
        {"PATCH " NS "/pods/a/status", "{\"status\":{\"phase\":\"Running\"}}", 200, ""},
        {"PATCH " NS "/pods/b/status", "{\"status\":{\"phase\":\"Running\"}}", 403,
         "can only update pod status for pods with spec.nodeName set to itself"},
        {"PATCH " NS "/pods/a", "{\"metadata\":{\"labels\":{\"a\":\"b\"}}}", 403, "cannot patch resource"},
        {"POST " NS "/pods",
         "{\"metadata\":{\"name\":\"x\"},\"spec\":{\"containers\":[{\"name\":\"c\",\"image\":\"i\"}]}}", 403,
         "can only create mirror pods"},
        {"POST " NS "/pods", MIRROR("n2", ""), 403, "can only create pods with spec.nodeName set to itself"},
        {"POST " NS "/pods", MIRROR("n1", ",\"envFrom\":[{\"secretRef\":{\"name\":\"other\"}}]"), 403,
         "a mirror pod may not reference secrets"},
        {"POST " NS "/pods", MIRROR("n1", ""), 403, "node n1 UID mismatch"},
        {"DELETE " NS "/pods/b", "", 403, "can only delete pods with spec.nodeName set to itself"},
        {"POST " NS "/pods/b/eviction", "{}", 403, "can only evict pods"},
        {"DELETE " NS "/pods", "", 403, "cannot deletecollection"},
        {"POST " NS "/secrets", "{\"metadata\":{\"name\":\"x\"}}", 403, "cannot create resource"},
        {"DELETE " NS "/pods/a?gracePeriodSeconds=0", "", 200, ""},
        {"POST " NS "/events", "{\"metadata\":{\"name\":\"e\"},\"involvedObject\":{\"namespace\":\"default\"}}", 201,
         ""},
    };
    struct buf answer = {0};
    make_world(f);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        int status = ask_as(f, "n1", i % 2 == 1, cases[i].line, cases[i].body, &answer);
        if (status != cases[i].status || strstr(answer.data, cases[i].text) == NULL)
            fail_msg("%s %s: %d %s", cases[i].line, cases[i].body, status, answer.data);
    }
    buf_release(&answer);
}

/* A folder of n1 as a volume: n1 follows it, and when it is being deleted takes its own finalizer away, no more. */
static void test_own_folders(void **state)
{
    struct fixture *f = *state;
    static const char pv[] = "PATCH /api/v1/persistentvolumes/pvc-1", list[] = "GET /api/v1/persistentvolumes";
    static const char held[] = "{\"metadata\":{\"finalizers\":[\"kubernetes.io/pv-protection\"]}}";
    struct buf answer = {0};
    make_world(f);
    make(
        f, "POST /api/v1/persistentvolumes",
        "{\"metadata\":{\"name\":\"pvc-1\",\"finalizers\":[\"kubernetes.io/pv-protection\",\"keelson.io/local-path\"]},"
        "\"spec\":{\"capacity\":{\"storage\":\"1Gi\"},\"accessModes\":[\"ReadWriteOnce\"],\"hostPath\":{\"path\":\"/"
        "v\"},"
        "\"nodeAffinity\":{\"required\":{\"nodeSelectorTerms\":[{\"matchExpressions\":[{\"key\":"
        "\"kubernetes.io/hostname\",\"operator\":\"In\",\"values\":[\"n1\"]}]}]}}}}");
    assert_int_equal(ask_as(f, "n1", false, "GET /api/v1/persistentvolumes/pvc-1", "", NULL), 200);
    assert_int_equal(ask_as(f, "n2", false, "GET /api/v1/persistentvolumes/pvc-1", "", NULL), 403);
    assert_int_equal(ask_as(f, "n1", false, list, "", NULL), 403);
    assert_int_equal(ask_as(f, "n2", false, "GET /api/v1/persistentvolumes?fieldSelector=spec.nodeName%3Dn1", "", NULL),
                     403);
    assert_int_equal(
        ask_as(f, "n1", false, "GET /api/v1/persistentvolumes?fieldSelector=spec.nodeName%3Dn1", "", &answer), 200);
    assert_non_null(strstr(answer.data, "pvc-1"));
    assert_null(strstr(answer.data, "\"pv\"")); /* which a pod there uses, but which is no folder of n1 */
    assert_int_equal(ask_as(f, "n1", false, pv, held, &answer), 403);
    assert_non_null(strstr(answer.data, "of a volume that is being deleted"));
    assert_int_equal(ask(f, "DELETE /api/v1/persistentvolumes/pvc-1", "", NULL, NULL), 200);
    assert_int_equal(ask_as(f, "n1", false, pv, "{\"metadata\":{\"finalizers\":null}}", NULL), 403);
    assert_int_equal(ask_as(f, "n1", false, pv, "{\"spec\":{\"persistentVolumeReclaimPolicy\":\"Delete\"}}", NULL),
                     403);
    assert_int_equal(ask_as(f, "n2", false, pv, held, NULL), 403);
    assert_int_equal(ask_as(f, "n1", false, "DELETE /api/v1/persistentvolumes/pvc-1", "", NULL), 403);
    assert_int_equal(ask_as(f, "n1", false, pv, held, NULL), 200);
    assert_int_equal(ask_as(f, "n1", false, "GET /api/v1/persistentvolumes/pvc-1", "", NULL), 403);
    buf_release(&answer);
}

static char *uid_of(struct fixture *f, const char *line)
{
    struct json_doc *d = json_doc_new();
    struct json *o;
    assert_int_equal(ask(f, line, "", d, &o), 200);
    char *uid = mem_slice_dup(json_string_at(o, "metadata.uid"));
    json_doc_free(d);
    return uid;
}

static void test_tokens(void **state)
{
    struct fixture *f = *state;
    struct buf answer = {0};
    make_world(f);
    char *uid = uid_of(f, "GET " NS "/pods/a"), *other = uid_of(f, "GET " NS "/pods/b");
    const char *format =
        "{\"spec\":{\"boundObjectRef\":{\"kind\":\"Pod\",\"apiVersion\":\"v1\",\"name\":\"%s\",\"uid\":\"%s\"}}}";
    char *mine = mem_printf(format, "a", uid), *theirs = mem_printf(format, "b", other),
         *bare = mem_printf(format, "a", "");
    assert_int_equal(ask_as(f, "n1", false, "POST " NS "/serviceaccounts/runner/token", mine, NULL), 201);
    assert_int_equal(ask_as(f, "n2", false, "POST " NS "/serviceaccounts/runner/token", mine, NULL), 403);
    assert_int_equal(ask_as(f, "n1", false, "POST " NS "/serviceaccounts/default/token", theirs, NULL), 403);
    assert_int_equal(ask_as(f, "n1", false, "POST " NS "/serviceaccounts/runner/token", "{\"spec\":{}}", &answer), 403);
    assert_non_null(strstr(answer.data, "node requested token not bound to a pod"));
    assert_int_equal(ask_as(f, "n1", false, "POST " NS "/serviceaccounts/runner/token", bare, &answer), 403);
    assert_non_null(strstr(answer.data, "without a uid"));
    assert_int_equal(ask_as(f, "n1", false, "POST " NS "/serviceaccounts/runner/token", theirs, &answer), 403);
    assert_non_null(strstr(answer.data, "scheduled on a different node"));
    mem_free(uid);
    mem_free(other);
    mem_free(mine);
    mem_free(theirs);
    mem_free(bare);
    buf_release(&answer);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_reads, setup, teardown),
        cmocka_unit_test_setup_teardown(test_reads_end_with_the_pod, setup, teardown),
        cmocka_unit_test_setup_teardown(test_cache_is_behind, setup, teardown),
        cmocka_unit_test_setup_teardown(test_pods_of_before, setup, teardown),
        cmocka_unit_test_setup_teardown(test_writes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_own_folders, setup, teardown),
        cmocka_unit_test_setup_teardown(test_tokens, setup, teardown),
    };
    return RUN_TESTS(tests);
}
