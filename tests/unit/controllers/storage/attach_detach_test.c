/* When volumes are attached to nodes, and when they are let go. */
#include "tests/test.h"

#include "common/kube/attachment.h"
#include "controllers/storage/volumes.h"
#include "tests/support/fake_view.h"

#define ATTACHMENTS "volumeattachments.storage.k8s.io"
/* printf hd.en | sha256sum: volume, driver, node */
#define NAME_ON_N "csi-3085971ed5c4a80b3231d3bd83e4a63dbb8d85160b8b17e38cd302b4c72a2a76"
#define IN_USE "\"volumesInUse\":[\"kubernetes.io/csi/d.e^h\"]"
#define LISTED "\"volumesAttached\":[{\"name\":\"kubernetes.io/csi/d.e^h\",\"devicePath\":\"\"}]"

static void add_node(struct fake_view *v, const char *name, const char *spec, const char *status)
{
    fake_view_add(v, "nodes", "{\"metadata\":{\"name\":\"%s\",\"uid\":\"u-%s\"},\"spec\":{%s},\"status\":{%s}}", name,
                  name, spec, status);
}

static void add_pod(struct fake_view *v, const char *name, const char *node, const char *phase)
{
    fake_view_add(v, "pods",
                  "{\"metadata\":{\"namespace\":\"ns\",\"name\":\"%s\",\"uid\":\"u-%s\"},\"spec\":{\"nodeName\":\"%s\","
                  "\"volumes\":[{\"name\":\"a\",\"persistentVolumeClaim\":{\"claimName\":\"c\"}}]},\"status\":{"
                  "\"phase\":\"%s\"}}",
                  name, name, node, phase);
}

static void add_volume(struct fake_view *v, const char *mode, const char *source)
{
    fake_view_add(
        v, CLAIMS,
        "{\"metadata\":{\"namespace\":\"ns\",\"name\":\"c\",\"uid\":\"u-c\"},\"spec\":{\"volumeName\":\"pv\"}}");
    fake_view_add(v, VOLUMES,
                  "{\"metadata\":{\"name\":\"pv\",\"uid\":\"u-pv\"},\"spec\":{\"accessModes\":[\"%s\"],%s,\"claimRef\":"
                  "{\"namespace\":\"ns\",\"name\":\"c\",\"uid\":\"u-c\"}}}",
                  mode, source);
}
#define SOURCE "\"csi\":{\"driver\":\"d.e\",\"volumeHandle\":\"h\"}"

static void add_attachment(struct fake_view *v, const char *node, const char *status)
{
    struct arena arena = {0};
    fake_view_add(v, ATTACHMENTS,
                  "{\"metadata\":{\"name\":\"%s\",\"uid\":\"u-%s\"},\"spec\":{\"attacher\":\"d.e\",\"nodeName\":\"%s\","
                  "\"source\":{\"persistentVolumeName\":\"pv\"}},\"status\":{%s}}",
                  attachment_name(&arena, SLICE("d.e"), SLICE("h"), slice_str(node)), node, node, status);
    arena_clear(&arena);
}

static struct plan *reconcile(struct fake_view *v, const char *node)
{
    return fake_view_reconcile(v, &controller_attach_detach, node);
}

static void add_attachment_unused_for_six_minutes(struct fake_view *v)
{
    struct arena arena = {0};
    v->view.wall_us = 1767225600000000; /* 2026-01-01 */
    fake_view_add(v, ATTACHMENTS,
                  "{\"metadata\":{\"name\":\"%s\",\"uid\":\"u\",\"annotations\":{\"keelson.io/unused-since\":"
                  "\"2025-12-31T23:54:00Z\"}},\"spec\":{\"attacher\":\"d.e\",\"nodeName\":\"n\",\"source\":"
                  "{\"persistentVolumeName\":\"pv\"}},\"status\":{\"attached\":true}}",
                  attachment_name(&arena, SLICE("d.e"), SLICE("h"), SLICE("n")));
    arena_clear(&arena);
}

static void names_are_those_of_kubernetes(void **state)
{
    struct arena arena = {0};
    (void)state;
    assert_string_equal(attachment_name(&arena, SLICE("d.e"), SLICE("h"), SLICE("n")), NAME_ON_N);
    assert_string_equal(attachment_volume(&arena, SLICE("d.e"), SLICE("h")), "kubernetes.io/csi/d.e^h");
    arena_clear(&arena);
}

static void the_first_pod_attaches(void **state)
{
    struct fake_view *v = *state;
    add_node(v, "n", "", "");
    add_volume(v, "ReadWriteOnce", SOURCE);
    add_pod(v, "a", "n", "Pending");
    add_pod(v, "b", "n", "Pending");
    struct plan *p = reconcile(v, "disk/d.e^h");
    assert_int_equal(p->count, 1);
    const struct plan_action *a = fake_plan_find(p, PLAN_CREATE, 0);
    assert_non_null(a);
    assert_slice_equal(json_string_at(a->body, "metadata.name"), NAME_ON_N);
    assert_slice_equal(json_string_at(a->body, "spec.attacher"), "d.e");
    assert_slice_equal(json_string_at(a->body, "spec.nodeName"), "n");
    assert_slice_equal(json_string_at(a->body, "spec.source.persistentVolumeName"), "pv");
    plan_free(p);
}

/* No driver wants it, no volume of a driver, or nobody needs it any more. */
static void others_are_not_attached(void **state)
{
    struct fake_view *v = *state;
    add_node(v, "n", "", "");
    add_volume(v, "ReadWriteOnce", "\"hostPath\":{\"path\":\"/x\"}");
    add_pod(v, "a", "n", "Running");
    struct plan *p = reconcile(v, "disk/d.e^h");
    assert_int_equal(p->count, 0);
    plan_free(p);
    add_volume(v, "ReadWriteOnce", SOURCE);
    fake_view_add(v, "csidrivers.storage.k8s.io",
                  "{\"metadata\":{\"name\":\"d.e\",\"uid\":\"u-d\"},\"spec\":{\"attachRequired\":false}}");
    p = reconcile(v, "disk/d.e^h");
    assert_int_equal(p->count, 0);
    plan_free(p);
    fake_view_remove(v, "csidrivers.storage.k8s.io", "d.e");
    add_pod(v, "a", "n", "Succeeded");
    p = reconcile(v, "disk/d.e^h");
    assert_int_equal(p->count, 0);
    plan_free(p);
}

static void what_is_attached_is_listed(void **state)
{
    struct fake_view *v = *state;
    add_node(v, "n", "", "");
    add_volume(v, "ReadWriteOnce", SOURCE);
    add_pod(v, "a", "n", "Pending");
    add_attachment(v, "n", "\"attached\":false");
    struct plan *p = reconcile(v, "n");
    assert_int_equal(p->count, 0);
    plan_free(p);
    add_attachment(v, "n", "\"attached\":true");
    p = reconcile(v, "n");
    const struct plan_action *a = fake_plan_find(p, PLAN_PATCH_STATUS, 0);
    struct buf text = {0};
    assert_non_null(a);
    json_print(a->body, &text);
    assert_string_equal(text.data, "{\"status\":{" LISTED "}}");
    buf_release(&text);
    a = fake_plan_find(p, PLAN_EVENT, 0);
    assert_non_null(a);
    assert_slice_equal(json_string_at(a->body, "reason"), "SuccessfulAttachVolume");
    plan_free(p);
    add_node(v, "n", "", LISTED);
    p = reconcile(v, "n");
    assert_int_equal(p->count, 0);
    plan_free(p);
}

static void a_missing_node_or_volume_is_confirmed(void **state)
{
    add_attachment_unused_for_six_minutes(*state);
    struct plan *p = reconcile(*state, "n");
    const struct plan_action *a = fake_plan_find(p, PLAN_DELETE, 0);
    assert_non_null(a);
    assert_int_equal(a->owner_count, 2);
    assert_string_equal(a->owners[0].path, "/api/v1/nodes/n");
    assert_string_equal(a->owners[1].path, "/api/v1/persistentvolumes/pv");
    plan_free(p);
}

static void a_node_is_waited_for(void **state)
{
    static const struct {
        const char *spec, *status;
        bool stays;
    } cases[] = {
        {"", IN_USE "," LISTED, true},
        {"", LISTED, false},
        {"\"taints\":[{\"key\":\"node.kubernetes.io/out-of-service\",\"effect\":\"NoExecute\"}]", IN_USE "," LISTED,
         false},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct fake_view *v = *state;
        add_node(v, "n", cases[i].spec, cases[i].status);
        add_volume(v, "ReadWriteOnce", SOURCE);
        add_attachment(v, "n", "\"attached\":true");
        struct plan *p = reconcile(v, "n");
        assert_int_equal(fake_plan_count(p, PLAN_DELETE), cases[i].stays ? 0 : 1);
        assert_int_equal(fake_plan_count(p, PLAN_PATCH_STATUS), cases[i].stays ? 0 : 1); /* the list is empty again */
        plan_free(p);
    }
}

static void a_deleted_pod_keeps_its_volume_only_while_a_container_runs(void **state)
{
    static const struct {
        const char *list, *state;
        bool stays;
    } cases[] = {
        {"containerStatuses", "\"waiting\":{\"reason\":\"CrashLoopBackOff\"}", false},
        {"containerStatuses", "\"terminated\":{\"exitCode\":0}", false},
        {"containerStatuses", "\"running\":{}", true},
        {"containerStatuses", "", true},
        {"initContainerStatuses", "\"running\":{}", true},
        {"ephemeralContainerStatuses", "\"running\":{}", true},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct fake_view *v = *state;
        add_node(v, "n", "", IN_USE "," LISTED ",\"conditions\":[{\"type\":\"Ready\",\"status\":\"Unknown\"}]");
        add_volume(v, "ReadWriteOnce", SOURCE);
        add_attachment_unused_for_six_minutes(v);
        fake_view_add(v, "pods",
                      "{\"metadata\":{\"namespace\":\"ns\",\"name\":\"a\",\"uid\":\"u-a\",\"deletionTimestamp\":"
                      "\"2025-12-31T23:54:00Z\"},\"spec\":{\"nodeName\":\"n\",\"volumes\":[{\"name\":\"a\","
                      "\"persistentVolumeClaim\":{\"claimName\":\"c\"}}]},\"status\":{\"phase\":\"Running\","
                      "\"podIP\":\"10.0.0.2\",\"%s\":[{\"name\":\"c\",\"restartCount\":0,\"state\":{%s}}]}}",
                      cases[i].list, cases[i].state);

        struct plan *p = reconcile(v, "n");
        assert_int_equal(fake_plan_find(p, PLAN_DELETE, 0) == NULL, cases[i].stays);
        plan_free(p);
    }
}

/* One that does not answer is believed to be gone after six minutes; one that does is waited for. */
static void a_silent_node_has_six_minutes(void **state)
{
    struct fake_view *v = *state;
    v->view.wall_us = 1767225600000000; /* 2026-01-01 */
    for (int ready = 0; ready < 2; ready++) {
        const char *status = ready ? IN_USE "," LISTED ",\"conditions\":[{\"type\":\"Ready\",\"status\":\"True\"}]"
                                   : IN_USE "," LISTED ",\"conditions\":[{\"type\":\"Ready\",\"status\":\"Unknown\"}]";
        add_node(v, "n", "", status);
        add_volume(v, "ReadWriteOnce", SOURCE);
        add_attachment(v, "n", "\"attached\":true");
        struct plan *p = reconcile(v, "n");
        const struct plan_action *a = fake_plan_find(p, PLAN_PATCH, 0);
        assert_int_equal(p->count, 1);
        assert_non_null(a);
        assert_slice_equal(json_string(json_get(json_at(a->body, "metadata.annotations"), "keelson.io/unused-since")),
                           "2026-01-01T00:00:00Z");
        assert_int_equal(p->again_ms, 360001);
        plan_free(p);
        add_attachment_unused_for_six_minutes(v);
        p = reconcile(v, "n");
        assert_int_equal(fake_plan_count(p, PLAN_DELETE), ready ? 0 : 1);
        plan_free(p);
        add_pod(v, "a", "n", "Running"); /* somebody wants it again: the time begins anew */
        p = reconcile(v, "n");
        assert_int_equal(fake_plan_count(p, PLAN_DELETE), 0);
        assert_int_equal(fake_plan_count(p, PLAN_PATCH), 1);
        plan_free(p);
        fake_view_remove(v, "pods", "ns/a");
    }
}

/* Kubernetes' controller checks once a minute. Its test of this change needs the attachment until the pod has started,
 * and expects the deletion while the pod runs. */
static void an_attachment_outlives_its_drivers_need_by_a_minute(void **state)
{
    struct fake_view *v = *state;
    add_volume(v, "ReadWriteOnce", SOURCE);
    add_pod(v, "a", "n", "Pending");
    add_attachment(v, "n", "\"attached\":true");
    fake_view_add(v, "csidrivers.storage.k8s.io",
                  "{\"metadata\":{\"name\":\"d.e\",\"uid\":\"u-d\",\"creationTimestamp\":\"2026-01-01T00:00:00Z\"},"
                  "\"spec\":{\"attachRequired\":false}}");
    for (int seconds = 10; seconds <= 60; seconds += 50) {
        v->view.wall_us = (1767225600 + seconds) * INT64_C(1000000);
        for (int mounted = 0; mounted < 2; mounted++) {
            add_node(v, "n", "", mounted ? IN_USE "," LISTED : LISTED);
            struct plan *p = reconcile(v, "n");
            assert_int_equal(fake_plan_count(p, PLAN_DELETE), seconds == 60);
            assert_int_equal(p->again_ms, seconds == 60 ? 0 : 50001);
            plan_free(p);
        }
    }
}

static void a_deleted_node_has_six_minutes(void **state)
{
    struct fake_view *v = *state;
    add_volume(v, "ReadWriteOnce", SOURCE);
    add_attachment(v, "n", "\"attached\":true");
    struct plan *p = reconcile(v, "n");
    assert_int_equal(fake_plan_count(p, PLAN_DELETE), 0);
    assert_int_equal(p->again_ms, 360001);
    plan_free(p);

    add_attachment_unused_for_six_minutes(v);
    p = reconcile(v, "n");
    assert_int_equal(p->count, 1);
    assert_int_equal(fake_plan_count(p, PLAN_DELETE), 1);
    plan_free(p);
}

/* Two that come at once are decided on together: who was there first has it. */
static void the_older_pod_has_the_volume(void **state)
{
    struct fake_view *v = *state;
    add_node(v, "n", "", "");
    add_node(v, "m", "", "");
    add_volume(v, "ReadWriteOnce", SOURCE);
    add_pod(v, "b", "m", "Pending");
    add_pod(v, "a", "n", "Pending");
    struct plan *p = reconcile(v, "disk/d.e^h");
    assert_int_equal(fake_plan_count(p, PLAN_CREATE), 1);
    assert_slice_equal(json_string_at(fake_plan_find(p, PLAN_CREATE, 0)->body, "spec.nodeName"), "n");
    assert_slice_equal(json_string_at(fake_plan_find(p, PLAN_EVENT, 0)->body, "involvedObject.name"), "b");
    plan_free(p);
    for (int i = 0; i < 2; i++) { /* a node alone attaches nothing */
        p = reconcile(v, i == 0 ? "n" : "m");
        assert_int_equal(p->count, 0);
        plan_free(p);
    }
}

static void one_node_at_a_time(void **state)
{
    struct fake_view *v = *state;
    struct buf keys = {0};
    add_node(v, "n", "", "");
    add_volume(v, "ReadWriteOnce", SOURCE);
    add_pod(v, "a", "n", "Pending");
    add_attachment(v, "m", "\"attached\":true");
    struct plan *p = reconcile(v, "disk/d.e^h");
    assert_int_equal(fake_plan_count(p, PLAN_CREATE), 0);
    assert_slice_equal(json_string_at(fake_plan_find(p, PLAN_EVENT, 0)->body, "reason"), "FailedAttachVolume");
    plan_free(p);
    /* Its end calls for whoever waits. */
    struct arena arena = {0};
    const char *name = attachment_name(&arena, SLICE("d.e"), SLICE("h"), SLICE("m"));
    struct object *gone = object_ref(view_get(&v->view, ATTACHMENTS, slice_str(name)));
    fake_view_remove(v, ATTACHMENTS, name);
    fake_view_keys(v, &controller_attach_detach, ATTACHMENTS, gone, &keys);
    assert_string_equal(keys.data, "m disk/d.e^h ");
    object_unref(gone);
    buf_release(&keys);
    arena_clear(&arena);
    add_attachment(v, "m", "\"attached\":true");
    add_volume(v, "ReadWriteMany", SOURCE);
    p = reconcile(v, "disk/d.e^h");
    assert_int_equal(fake_plan_count(p, PLAN_CREATE), 1);
    plan_free(p);
}

static void missing_objects_detach_nothing(void **state)
{
    enum { NODE = 1, VOLUME = 2, CLAIM = 4, POD = 8 };
    static const struct {
        unsigned missing;
        const char *status;
    } rows[] = {
        {NODE, ""},          {VOLUME, LISTED},   {CLAIM, LISTED},
        {NODE | VOLUME, ""}, {NODE | CLAIM, ""}, {VOLUME | CLAIM | POD, IN_USE "," LISTED},
    };
    struct fake_view *v = *state;
    add_attachment(v, "n", "\"attached\":true");
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        add_node(v, "n", "", rows[i].status);
        add_volume(v, "ReadWriteOnce", SOURCE);
        add_pod(v, "a", "n", rows[i].missing & POD ? "Failed" : "Running");
        if (rows[i].missing & NODE)
            fake_view_remove(v, "nodes", "n");
        if (rows[i].missing & VOLUME)
            fake_view_remove(v, VOLUMES, "pv");
        if (rows[i].missing & CLAIM)
            fake_view_remove(v, CLAIMS, "ns/c");

        struct plan *p = reconcile(v, "n");
        assert_int_equal(fake_plan_count(p, PLAN_DELETE), 0);
        assert_int_equal(fake_plan_count(p, PLAN_PATCH_STATUS), 0);
        plan_free(p);
    }
}

static void two_volumes_of_one_disk_are_decided_together(void **state)
{
    struct fake_view *v = *state;
    add_node(v, "n", "", "");
    add_node(v, "m", "", "");
    add_volume(v, "ReadWriteOnce", SOURCE);
    add_pod(v, "a", "n", "Pending");
    fake_view_add(v, CLAIMS, "{\"metadata\":{\"namespace\":\"o\",\"name\":\"c\"},\"spec\":{\"volumeName\":\"twin\"}}");
    fake_view_add(v, VOLUMES,
                  "{\"metadata\":{\"name\":\"twin\"},\"spec\":{\"accessModes\":[\"ReadWriteOnce\"]," SOURCE
                  ",\"claimRef\":{\"namespace\":\"o\",\"name\":\"c\"}}}");
    fake_view_add(v, "pods",
                  "{\"metadata\":{\"namespace\":\"o\",\"name\":\"b\",\"uid\":\"u-b\"},\"spec\":{\"nodeName\":\"m\","
                  "\"volumes\":[{\"name\":\"a\",\"persistentVolumeClaim\":{\"claimName\":\"c\"}}]}}");

    struct plan *p = reconcile(v, "disk/d.e^h");
    assert_int_equal(fake_plan_count(p, PLAN_CREATE), 1);
    assert_slice_equal(json_string_at(fake_plan_find(p, PLAN_EVENT, 0)->body, "involvedObject.name"), "b");
    plan_free(p);
}

static void the_access_mode_limits_the_nodes(void **state)
{
    static const struct {
        const char *mode;
        size_t further;
    } cases[] = {{"ReadWriteOnce", 0}, {"ReadWriteOncePod", 0}, {"ReadOnlyMany", 1}, {"ReadWriteMany", 1}};
    struct fake_view *v = *state;
    add_node(v, "n", "", "");
    add_node(v, "m", "", "");
    add_pod(v, "a", "n", "Running");
    add_pod(v, "b", "m", "Pending");
    add_attachment(v, "n", "\"attached\":true");
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        add_volume(v, cases[i].mode, SOURCE);
        struct plan *p = reconcile(v, "disk/d.e^h");
        assert_int_equal(fake_plan_count(p, PLAN_CREATE), cases[i].further);
        plan_free(p);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_access_mode_limits_the_nodes, fake_view_setup, fake_view_teardown),
        cmocka_unit_test(names_are_those_of_kubernetes),
        cmocka_unit_test_setup_teardown(the_first_pod_attaches, fake_view_setup, fake_view_teardown),
        cmocka_unit_test_setup_teardown(others_are_not_attached, fake_view_setup, fake_view_teardown),
        cmocka_unit_test_setup_teardown(what_is_attached_is_listed, fake_view_setup, fake_view_teardown),
        cmocka_unit_test_setup_teardown(a_missing_node_or_volume_is_confirmed, fake_view_setup, fake_view_teardown),
        cmocka_unit_test_setup_teardown(a_node_is_waited_for, fake_view_setup, fake_view_teardown),
        cmocka_unit_test_setup_teardown(a_deleted_pod_keeps_its_volume_only_while_a_container_runs, fake_view_setup,
                                        fake_view_teardown),
        cmocka_unit_test_setup_teardown(a_silent_node_has_six_minutes, fake_view_setup, fake_view_teardown),
        cmocka_unit_test_setup_teardown(an_attachment_outlives_its_drivers_need_by_a_minute, fake_view_setup,
                                        fake_view_teardown),
        cmocka_unit_test_setup_teardown(a_deleted_node_has_six_minutes, fake_view_setup, fake_view_teardown),
        cmocka_unit_test_setup_teardown(the_older_pod_has_the_volume, fake_view_setup, fake_view_teardown),
        cmocka_unit_test_setup_teardown(one_node_at_a_time, fake_view_setup, fake_view_teardown),
        cmocka_unit_test_setup_teardown(missing_objects_detach_nothing, fake_view_setup, fake_view_teardown),
        cmocka_unit_test_setup_teardown(two_volumes_of_one_disk_are_decided_together, fake_view_setup,
                                        fake_view_teardown),
    };
    return RUN_TESTS(tests);
}
