/* Where pods with claims go: clusters of three nodes and some storage, and the decision for one pod or two. */
#include "tests/test.h"

#include "common/kube/client/cache.h"
#include "common/mem.h"
#include "scheduler/loop/reduce.h"
#include "scheduler/cycle/framework.h"
#include "scheduler/cycle/profile.h"

#define ITEMS_MAX 8

/* Texts are JSON with single quotes. */
struct cluster {
    struct snapshot snapshot;
    struct cache claims, volumes, classes;
    const struct profile *profile; /* NULL: the default */
};

static struct object *object(const char *text, bool reduce)
{
    struct buf kept = {0};
    char *json = mem_strdup(text);
    struct object *o;
    for (char *c = json; *c != '\0'; c++)
        *c = *c == '\'' ? '"' : *c;
    if (reduce)
        scheduler_reduce_storage(slice_str(json), &kept);
    assert_ok(object_new(reduce ? buf_slice(&kept) : slice_str(json), &o, NULL));
    buf_release(&kept);
    mem_free(json);
    return o;
}

static void add_node(struct cluster *c, const char *name)
{
    char *text = mem_printf("{'metadata':{'name':'%s','labels':{'host':'%s','topology.kubernetes.io/"
                            "zone':'%s'}},'status':{'allocatable':{'cpu':'4',"
                            "'memory':'4Gi','pods':'9'}}}",
                            name, name, name);
    struct object *o = object(text, false);
    (void)snapshot_set_node(&c->snapshot, o);
    object_unref(o);
    mem_free(text);
}

static void init(struct cluster *c)
{
    *c = (struct cluster){.snapshot = {.known = 0}};
    c->snapshot.storage.claims = &c->claims.objects;
    c->snapshot.storage.volumes = &c->volumes.objects;
    c->snapshot.storage.classes = &c->classes.objects;
    add_node(c, "n1");
    add_node(c, "n2");
    add_node(c, "n3");
}

static void release(struct cluster *c)
{
    snapshot_release(&c->snapshot);
    cache_release(&c->claims);
    cache_release(&c->volumes);
    cache_release(&c->classes);
}

static void put_volume(struct cluster *c, const char *text)
{
    struct object *o = object(text, true), *old = cache_put(&c->volumes, o);
    storage_volume_changed(&c->snapshot.storage, old, o);
    object_unref(old);
}

static void put_report(struct cluster *c, const char *text)
{
    struct object *o = object(text, false);
    if (strstr(text, "'CSINode'") != NULL)
        assert_true(drivers_node_changed(&c->snapshot.storage.drivers, NULL, o));
    else if (strstr(text, "'CSIDriver'") != NULL)
        drivers_driver_changed(&c->snapshot.storage.drivers, NULL, o);
    else
        drivers_capacity_changed(&c->snapshot.storage.drivers, NULL, o);
    object_unref(o);
}

static void put(struct cluster *c, const char *text)
{
    if (strstr(text, "'kind':'CSI") != NULL)
        put_report(c, text);
    else if (strstr(text, "'provisioner'") != NULL)
        object_unref(cache_put(&c->classes, object(text, true)));
    else if (strstr(text, "'capacity'") != NULL)
        put_volume(c, text);
    else
        object_unref(cache_put(&c->claims, object(text, true)));
}

/* A pod under way. */
struct pod {
    struct object *object;
    struct json_doc *doc;
    struct pod_info info;
    struct decision decision;
};

static void decide(struct cluster *c, const char *name, const char *volumes, struct pod *ret)
{
    char *text = mem_printf("{'metadata':{'name':'%s','namespace':'ns','uid':'u-%s'},'spec':{'volumes':[%s]}}", name,
                            name, volumes);
    ret->object = object(text, false);
    ret->doc = json_doc_new();
    pod_info_read(&c->snapshot, &ret->info, ret->object, object_tree(ret->object, ret->doc));
    ret->info.profile = c->profile;
    schedule_cycle(&c->snapshot, &ret->info, 7, &ret->decision);
    mem_free(text);
}

static void reserve(struct cluster *c, struct pod *p)
{
    assert_non_null(p->decision.node);
    assert_null(framework_reserve(&c->snapshot, &p->info, p->decision.node));
    snapshot_assume(&c->snapshot, &p->info, p->decision.node);
}

static void pod_release(struct pod *p)
{
    pod_info_release(&p->info);
    json_doc_free(p->doc);
    object_unref(p->object);
}

#define USES(CLAIM) "{'name':'v-" CLAIM "','persistentVolumeClaim':{'claimName':'" CLAIM "'}}"
#define CLASS(NAME, PROVISIONER, MORE) "{'metadata':{'name':'" NAME "'},'provisioner':'" PROVISIONER "'" MORE "}"
#define WAITS ",'volumeBindingMode':'WaitForFirstConsumer'"
#define LOCAL CLASS("local", "kubernetes.io/no-provisioner", WAITS)
#define MADE CLASS("local", "example.com/disk", WAITS)
#define CLAIM_WITH(NAME, SIZE, META, SPEC, STATUS)                                                                     \
    "{'metadata':{'name':'" NAME "','namespace':'ns','uid':'c-" NAME "','resourceVersion':'5'" META                    \
    "},'spec':{'accessModes':['ReadWriteOnce'],'storageClassName':'local','resources':{'requests':{'storage':'" SIZE   \
    "'}}" SPEC "},'status':{'phase':'" STATUS "'}}"
#define CLAIM(NAME, SIZE) CLAIM_WITH(NAME, SIZE, "", "", "Pending")
#define ON(NODE)                                                                                                       \
    ",'nodeAffinity':{'required':{'nodeSelectorTerms':[{'matchExpressions':[{'key':'host','operator':'In','values':["  \
    "'" NODE "']}]}]}}"
#define VOLUME_WITH(NAME, SIZE, SPEC, STATUS)                                                                          \
    "{'metadata':{'name':'" NAME "','uid':'v-" NAME "','resourceVersion':'3','labels':{'name':'" NAME                  \
    "'}},'spec':{'accessModes':['ReadWriteOnce'],'storageClassName':'local','capacity':{'storage':'" SIZE "'}" SPEC    \
    "},'status':{'phase':'" STATUS "'}}"
#define VOLUME(NAME, SIZE, NODE) VOLUME_WITH(NAME, SIZE, ON(NODE), "Available")
#define REF(CLAIM, MORE) ",'claimRef':{'namespace':'ns','name':'" CLAIM "'" MORE "}"
#define SELECTED(NODE) ",'annotations':{'volume.kubernetes.io/selected-node':'" NODE "'}"
#define TRACKS "{'kind':'CSIDriver','metadata':{'name':'example.com/disk'},'spec':{'storageCapacity':true}}"
#define ROOM(NODE, MORE)                                                                                               \
    "{'kind':'CSIStorageCapacity','metadata':{'name':'" NODE                                                           \
    "'},'storageClassName':'local','nodeTopology':{'matchLabels':{'host':'" NODE "'}}," MORE "}"
#define LIMIT(NODE, COUNT)                                                                                             \
    "{'kind':'CSINode','metadata':{'name':'" NODE                                                                      \
    "'},'spec':{'drivers':[{'name':'example.com/disk','allocatable':{'count':" COUNT "}}]}}"
#define REQUIRED                                                                                                       \
    "{'kind':'CSIDriver','metadata':{'name':'example.com/disk'},'spec':{'preventPodSchedulingIfMissing':true}}"
#define INSTALLED(NODE, DRIVER)                                                                                        \
    "{'kind':'CSINode','metadata':{'name':'" NODE "'},'spec':{'drivers':[{'name':'" DRIVER "'}]}}"
#define BOUND(NAME) CLAIM_WITH(NAME, "1Gi", "", ",'volumeName':'v'", "Bound")
#define ZONED(LABEL, ZONES)                                                                                            \
    "{'metadata':{'name':'v','labels':{'" LABEL "/zone':'" ZONES "'}},'spec':{'capacity':{'storage':'1Gi'}}}"
#define CONFLICT "3 node(s) didn't match PersistentVolume's node affinity"
#define NO_VOLUME "3 node(s) didn't find available persistent volumes to bind"

static const struct row {
    const char *storage[ITEMS_MAX];
    const char *volumes; /* of the pod */
    const char *result;  /* the node, or the reason */
} rows[] = {
    /* Bound, or to be bound by others. */
    {{CLAIM_WITH("a", "1Gi", "", ",'volumeName':'v'", "Bound"),
      VOLUME_WITH("v", "1Gi", ON("n2") REF("a", ""), "Bound")},
     USES("a"),
     "n2"},
    {{CLAIM_WITH("a", "1Gi", "", ",'volumeName':'v'", "Bound"),
      VOLUME_WITH("v", "1Gi", ON("n4") REF("a", ""), "Bound")},
     USES("a"),
     CONFLICT},
    {{CLAIM_WITH("a", "1Gi", "", ",'volumeName':'v'", "Bound")},
     USES("a"),
     "3 node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)"},
    {{CLAIM("a", "1Gi"), CLASS("local", "example.com/disk", ",'volumeBindingMode':'Immediate'")},
     USES("a"),
     "pod has unbound immediate PersistentVolumeClaims"},
    {{CLAIM("a", "1Gi")}, USES("a"), "pod has unbound immediate PersistentVolumeClaims"},
    {{CLAIM_WITH("a", "1Gi", "", ",'volumeName':'v'", "Pending"), LOCAL, VOLUME("v", "1Gi", "n1")},
     USES("a"),
     "pod has unbound immediate PersistentVolumeClaims"},
    /* Zones of a bound volume. */
    {{BOUND("a"), ZONED("topology.kubernetes.io", "n9__n2")}, USES("a"), "n2"},
    {{BOUND("a"), ZONED("failure-domain.beta.kubernetes.io", "n3")}, USES("a"), "n3"},
    {{BOUND("a"), ZONED("topology.kubernetes.io", "n")}, USES("a"), "3 node(s) had no available volume zone"},
    /* Capacity that a driver reports. */
    {{CLAIM("a", "2Gi"), MADE, TRACKS}, USES("a"), "3 node(s) did not have enough free storage"},
    {{CLAIM("a", "2Gi"), MADE, TRACKS, ROOM("n1", "'capacity':'1Gi'"), ROOM("n2", "'capacity':'2Gi'"),
      ROOM("n3", "'capacity':'9Gi','maximumVolumeSize':'1Gi'")},
     USES("a"),
     "n2"},
    {{CLAIM("a", "2Gi"), MADE, TRACKS, ROOM("n1", "'capacity':'4Gi'"), ROOM("n2", "'capacity':'5Gi'"),
      ROOM("n3", "'capacity':'9Gi','maximumVolumeSize':'2Gi'")},
     USES("a"),
     "n3"},
    {{CLAIM("a", "2Gi"), MADE, TRACKS, ROOM("n1", "'capacity':'9Gi'"), ROOM("n2", "'capacity':'5Gi'"),
      ROOM("n3", "'maximumVolumeSize':'99Gi'")},
     USES("a"),
     "n1"},
    {{CLAIM("a", "2Gi"), LOCAL, VOLUME("u", "2Gi", "n1"), VOLUME("v", "3Gi", "n2"), VOLUME("w", "4Gi", "n3")},
     USES("a"),
     "n3"},
    /* A driver that must be on the node. */
    {{CLAIM("a", "1Gi"), MADE, REQUIRED},
     USES("a"),
     "0/3 nodes are available: 3 example.com/disk CSI driver is not installed on the node. preemption: 0/3 nodes are "
     "available: 3 No preemption victims found for incoming pod."},
    {{CLAIM("a", "1Gi"), MADE, REQUIRED, INSTALLED("n1", "example.com/other"), INSTALLED("n3", "example.com/disk")},
     USES("a"),
     "n3"},
    {{CLAIM("a", "1Gi"), LOCAL, REQUIRED, VOLUME("v", "1Gi", "n2")}, USES("a"), "n2"},
    /* Limits of the number of volumes. */
    {{CLAIM("a", "1Gi"), CLAIM("b", "1Gi"), MADE, LIMIT("n1", "1"), LIMIT("n2", "0"), LIMIT("n3", "2")},
     USES("a") "," USES("b"),
     "n3"},
    /* No claim that anybody could have. */
    {{LOCAL}, USES("a"), "persistentvolumeclaim \"a\" not found"},
    {{CLAIM_WITH("a", "1Gi", "", ",'volumeName':'v'", "Lost")},
     USES("a"),
     "persistentvolumeclaim \"a\" bound to non-existent persistentvolume \"v\""},
    {{CLAIM_WITH("a", "1Gi", ",'deletionTimestamp':'2026-01-01T00:00:00Z'", "", "Pending")},
     USES("a"),
     "persistentvolumeclaim \"a\" is being deleted"},
    /* Volumes that are there. */
    {{CLAIM("a", "1Gi"), LOCAL, VOLUME("v", "1Gi", "n3")}, USES("a"), "n3"},
    {{CLAIM("a", "2Gi"), LOCAL, VOLUME("v", "1Gi", "n3")}, USES("a"), NO_VOLUME},
    {{CLAIM("a", "1Gi"), LOCAL, VOLUME_WITH("v", "1Gi", ON("n3"), "Released")}, USES("a"), NO_VOLUME},
    {{CLAIM("a", "1Gi"), LOCAL, VOLUME_WITH("v", "1Gi", ON("n3") ",'volumeMode':'Block'", "Available")},
     USES("a"),
     NO_VOLUME},
    {{CLAIM_WITH("a", "1Gi", "", ",'selector':{'matchLabels':{'name':'w'}}", "Pending"), LOCAL,
      VOLUME("v", "1Gi", "n1"), VOLUME("w", "1Gi", "n2")},
     USES("a"),
     "n2"},
    /* Two claims of one pod: the small one leaves the large volume alone. */
    {{CLAIM("a", "5Gi"), CLAIM("b", "1Gi"), LOCAL, VOLUME("large", "5Gi", "n2"), VOLUME("small", "1Gi", "n2"),
      VOLUME("other", "9Gi", "n1")},
     USES("a") "," USES("b"),
     "n2"},
    /* Kept for one claim: by whoever made the volume, or by a scheduler that wrote it and died. */
    {{CLAIM("a", "1Gi"), LOCAL, VOLUME("v", "1Gi", "n1"), VOLUME_WITH("w", "1Gi", ON("n3") REF("a", ""), "Available")},
     USES("a"),
     "n3"},
    {{CLAIM("a", "1Gi"), LOCAL, VOLUME("v", "1Gi", "n1"),
      VOLUME_WITH("w", "1Gi", ON("n3") REF("a", ",'uid':'c-a'"), "Bound")},
     USES("a"),
     "n3"},
    {{CLAIM("a", "1Gi"), LOCAL, VOLUME("v", "1Gi", "n1"),
      VOLUME_WITH("w", "1Gi", ON("n3") REF("a", ",'uid':'older'"), "Released")},
     USES("a"),
     "n1"},
    {{CLAIM("a", "1Gi"), LOCAL, VOLUME_WITH("w", "1Gi", ON("n3") REF("b", ""), "Available")}, USES("a"), NO_VOLUME},
    /* Volumes that are made. */
    {{CLAIM_WITH("a", "1Gi", SELECTED("n2"), "", "Pending"), MADE, VOLUME("v", "1Gi", "n1")}, USES("a"), "n2"},
    {{CLAIM("a", "1Gi"),
      CLASS("local", "example.com/disk",
            WAITS ",'allowedTopologies':[{'matchLabelExpressions':[{'key':'host','values':['n3']}]}]")},
     USES("a"),
     "n3"},
    /* Made from the pod's template. */
    {{LOCAL},
     "{'name':'x','ephemeral':{}}",
     "waiting for ephemeral volume controller to create the persistentvolumeclaim \"p-x\""},
    {{LOCAL, CLAIM("p-x", "1Gi"), VOLUME("v", "1Gi", "n1")},
     "{'name':'x','ephemeral':{}}",
     "PVC ns/p-x was not created for pod ns/p (pod is not owner)"},
    {{LOCAL, CLAIM_WITH("p-x", "1Gi", ",'ownerReferences':[{'uid':'u-p','controller':true}]", "", "Pending"),
      VOLUME("v", "1Gi", "n1")},
     "{'name':'x','ephemeral':{}}",
     "n1"},
};

static void pods_go_where_their_volumes_can_be(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct cluster c;
        struct pod p;
        struct buf text = {0};
        init(&c);
        for (size_t n = 0; n < ITEMS_MAX && rows[i].storage[n] != NULL; n++)
            put(&c, rows[i].storage[n]);
        decide(&c, "p", rows[i].volumes, &p);
        char *why = mem_printf("0/3 nodes are available: %s. preemption: 0/3 nodes are available: 3 Preemption is not "
                               "helpful for scheduling.",
                               rows[i].result);
        decision_text(&p.decision, &text);
        const char *got = p.decision.node != NULL ? p.decision.node : text.data;
        if (strcmp(got, rows[i].result) != 0 && strcmp(got, why) != 0)
            fail_msg("row %zu: %s, not %s", i, got, rows[i].result);
        assert_true(p.decision.node != NULL || p.decision.storage_helps);
        mem_free(why);
        buf_release(&text);
        pod_release(&p);
        release(&c);
    }
}

static enum pre_bind look(struct cluster *c, struct pod *p, struct api_writes *w, struct err *why)
{
    api_writes_release(w);
    return framework_pre_bind(&c->snapshot, &p->info, p->decision.node, w, why);
}

static void two_pods_get_no_volume_of_one(void **state)
{
    (void)state;
    struct cluster c;
    struct pod first, second, third;
    init(&c);
    put(&c, LOCAL);
    put(&c, CLAIM("a", "1Gi"));
    put(&c, CLAIM("b", "1Gi"));
    put(&c, VOLUME("v", "1Gi", "n2"));
    decide(&c, "first", USES("a"), &first);
    reserve(&c, &first);
    decide(&c, "second", USES("b"), &second);
    assert_null(second.decision.node);
    decide(&c, "third", USES("a"), &third); /* of the same claim: it goes to the same volume */
    assert_string_equal(third.decision.node, "n2");
    pod_release(&second);
    pod_release(&third);
    framework_unreserve(&c.snapshot, &first.info);
    framework_unreserve(&c.snapshot, &first.info); /* harmless */
    decide(&c, "second", USES("b"), &second);
    assert_string_equal(second.decision.node, "n2");
    pod_release(&first);
    pod_release(&second);
    release(&c);
}

/* Written once, and waited for, however often it is asked. */
static void a_volume_is_bound_before_its_pod(void **state)
{
    (void)state;
    struct cluster c;
    struct pod p;
    struct api_writes w = {0};
    struct err why;
    init(&c);
    put(&c, LOCAL);
    put(&c, CLAIM("a", "1Gi"));
    put(&c, VOLUME("v", "1Gi", "n2"));
    decide(&c, "p", USES("a"), &p);
    reserve(&c, &p);
    assert_int_equal(look(&c, &p, &w, &why), PRE_BIND_WAITS);
    assert_int_equal(w.count, 1);
    assert_string_equal(w.all[0].path, "/api/v1/persistentvolumes/v");
    assert_string_equal(
        w.all[0].patch,
        "{\"metadata\":{\"resourceVersion\":\"3\",\"annotations\":{\"pv.kubernetes.io/bound-by-controller\":"
        "\"yes\"}},\"spec\":{\"claimRef\":{\"apiVersion\":\"v1\",\"kind\":\"PersistentVolumeClaim\","
        "\"namespace\":\"ns\",\"name\":\"a\",\"uid\":\"c-a\",\"resourceVersion\":\"5\"}}}");
    assert_int_equal(look(&c, &p, &w, &why), PRE_BIND_WAITS);
    assert_int_equal(w.count, 0);
    put(&c, VOLUME_WITH("v", "1Gi", ON("n2") REF("a", ",'uid':'c-a'"), "Bound"));
    assert_int_equal(look(&c, &p, &w, &why), PRE_BIND_WAITS);
    put(&c, CLAIM_WITH("a", "1Gi", "", ",'volumeName':'v'", "Bound"));
    assert_int_equal(look(&c, &p, &w, &why), PRE_BIND_DONE);
    assert_int_equal(w.count, 0);
    framework_post_bind(&c.snapshot, &p.info);
    assert_int_equal(c.snapshot.storage.promises.size + c.snapshot.storage.given.size, 0);
    pod_release(&p);
    release(&c);
}

/* What the caches show after the write, and what comes of it. */
static const struct outcome {
    const char *shown;
    enum pre_bind result;
    const char *reason;
} outcomes[] = {
    {"{'metadata':{'name':'a','namespace':'ns','uid':'c-a','resourceVersion':'6'" SELECTED("n2") "}}", PRE_BIND_WAITS,
     ""},
    {"{'metadata':{'name':'a','namespace':'ns','uid':'c-a','resourceVersion':'7'}}", PRE_BIND_FAILED,
     "running PreBind plugin \"VolumeBinding\": binding volumes: cannot provision a volume on the selected node for "
     "claim "
     "\"a\""},
    {"{'metadata':{'name':'a','namespace':'ns','uid':'c-a','resourceVersion':'6'" SELECTED("n1") "}}", PRE_BIND_FAILED,
     "running PreBind plugin \"VolumeBinding\": binding volumes: cannot provision a volume on the selected node for "
     "claim "
     "\"a\""},
    {"{'metadata':{'name':'a','namespace':'ns','uid':'another','resourceVersion':'8'}}", PRE_BIND_FAILED,
     "running PreBind plugin \"VolumeBinding\": binding volumes: detected the deletion of claim \"a\""},
    {CLAIM_WITH("a", "1Gi", "", ",'volumeName':'new'", "Bound"), PRE_BIND_WAITS, ""}, /* no volume seen yet */
    {CLAIM_WITH("a", "1Gi", "", ",'volumeName':'away'", "Bound"), PRE_BIND_FAILED,
     "running PreBind plugin \"VolumeBinding\": binding volumes: the node cannot access the volume of claim \"a\""},
    {CLAIM_WITH("a", "1Gi", "", ",'volumeName':'here'", "Bound"), PRE_BIND_DONE, ""},
};

static void a_volume_is_made_for_the_node(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(outcomes); i++) {
        struct cluster c;
        struct pod p;
        struct api_writes w = {0};
        struct err why = {0};
        init(&c);
        put(&c, CLASS("local", "example.com/disk",
                      WAITS ",'allowedTopologies':[{'matchLabelExpressions':[{'key':'host','values':['n2']}]}]"));
        put(&c, CLAIM("a", "1Gi"));
        put(&c, VOLUME_WITH("here", "1Gi", ON("n2") REF("x", ""), "Bound"));
        put(&c, VOLUME_WITH("away", "1Gi", ON("n1") REF("x", ""), "Bound"));
        decide(&c, "p", USES("a"), &p);
        reserve(&c, &p);
        assert_int_equal(look(&c, &p, &w, &why), PRE_BIND_WAITS);
        assert_string_equal(w.all[0].path, "/api/v1/namespaces/ns/persistentvolumeclaims/a");
        assert_string_equal(w.all[0].patch,
                            "{\"metadata\":{\"resourceVersion\":\"5\",\"annotations\":{\"volume.kubernetes.io/"
                            "selected-node\":\"n2\"}}}");
        put(&c, outcomes[i].shown);
        assert_int_equal(look(&c, &p, &w, &why), outcomes[i].result);
        assert_int_equal(w.count, 0);
        assert_string_equal(why.message, outcomes[i].reason);
        framework_unreserve(&c.snapshot, &p.info);
        pod_release(&p);
        release(&c);
    }
}

static void a_claim_may_be_for_one_pod(void **state)
{
    (void)state;
    struct cluster c;
    struct pod p;
    init(&c);
    put(&c, "{'metadata':{'name':'a','namespace':'ns','uid':'c'},'spec':{'accessModes':['ReadWriteOncePod'],"
            "'volumeName':'v'},'status':{'phase':'Bound'}}");
    put(&c, VOLUME_WITH("v", "1Gi", REF("a", ""), "Bound"));
    decide(&c, "first", USES("a"), &p);
    reserve(&c, &p);
    pod_release(&p);
    decide(&c, "second", USES("a"), &p);
    assert_null(p.decision.node);
    assert_string_equal(p.decision.reasons[0].text, "node(s) unavailable due to PersistentVolumeClaim with "
                                                    "ReadWriteOncePod access mode already in-use by another pod");
    pod_release(&p);
    snapshot_remove_pod(&c.snapshot, SLICE("ns/first"));
    decide(&c, "second", USES("a"), &p);
    assert_non_null(p.decision.node);
    pod_release(&p);
    release(&c);
}

static void a_node_takes_volumes_up_to_its_limit(void **state)
{
    (void)state;
    const char *const all[] = {
        BOUND("a"),        VOLUME_WITH("v", "1Gi", ",'csi':{'driver':'example.com/disk'}", "Bound"),
        CLAIM("b", "1Gi"), MADE,
        LIMIT("n1", "0"),  LIMIT("n2", "1"),
        LIMIT("n3", "0")};
    struct cluster c;
    struct pod p;
    init(&c);
    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        put(&c, all[i]);
    decide(&c, "first", USES("a"), &p);
    reserve(&c, &p);
    pod_release(&p);
    decide(&c, "other", USES("b"), &p);
    assert_null(p.decision.node);
    assert_string_equal(p.decision.reasons[0].text, "node(s) exceed max volume count");
    pod_release(&p);
    decide(&c, "sharing", USES("a"), &p);
    assert_string_equal(p.decision.node, "n2");
    pod_release(&p);
    snapshot_remove_pod(&c.snapshot, SLICE("ns/first"));
    decide(&c, "other", USES("b"), &p);
    assert_string_equal(p.decision.node, "n2");
    pod_release(&p);
    release(&c);
}

static void zones_count_without_volume_binding(void **state)
{
    (void)state;
    struct cluster c;
    struct pod p;
    struct scheduler_config config;
    assert_ok(
        scheduler_config_read(SLICE("apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n"
                                    "profiles: [{plugins: {multiPoint: {disabled: [{name: VolumeBinding}]}}}]\n"),
                              &config, NULL));
    init(&c);
    c.profile = &config.profiles[0];
    put(&c, CLAIM_WITH("a", "1Gi", "", ",'volumeName':'v'", "Pending"));
    put(&c, ZONED("topology.kubernetes.io", "n9"));
    decide(&c, "p", USES("a"), &p);
    assert_null(p.decision.node);
    pod_release(&p);
    put(&c, ZONED("topology.kubernetes.io", "n2"));
    decide(&c, "p", USES("a"), &p);
    assert_string_equal(p.decision.node, "n2");
    reserve(&c, &p); /* the disabled plugin has no say here either */
    pod_release(&p);
    release(&c);
    scheduler_config_release(&config);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pods_go_where_their_volumes_can_be), cmocka_unit_test(two_pods_get_no_volume_of_one),
        cmocka_unit_test(a_volume_is_bound_before_its_pod),   cmocka_unit_test(a_volume_is_made_for_the_node),
        cmocka_unit_test(a_claim_may_be_for_one_pod),         cmocka_unit_test(a_node_takes_volumes_up_to_its_limit),
        cmocka_unit_test(zones_count_without_volume_binding),
    };
    return RUN_TESTS(tests);
}
