/* What stands behind a pod's claim, and when the folder of a volume may be removed. */
#include "tests/support/api/claim_answers.h"

#include "nodeagent/volume/volume_claim.h"
#include "nodeagent/node/volume_reclaim.h"
#include "nodeagent/volume/volumes.h"

#define POD(volume)                                                                                                    \
    "{\"metadata\":{\"namespace\":\"ns\",\"name\":\"p\",\"uid\":\"u\"},\"spec\":{\"nodeName\":\"n\",\"volumes\":[{"    \
    "\"name\":\"d\"," volume                                                                                           \
    "}],\"containers\":[{\"name\":\"c\",\"image\":\"i\",\"volumeMounts\":[{\"name\":\"d\",\"mountPath\":\"/d\"}]}]}}"
#define CLAIM POD("\"persistentVolumeClaim\":{\"claimName\":\"mine\"}")
#define ON(node)                                                                                                       \
    "\"nodeAffinity\":{\"required\":{\"nodeSelectorTerms\":[{\"matchExpressions\":[{\"key\":\"kubernetes.io/"          \
    "hostname\","                                                                                                      \
    "\"operator\":\"In\",\"values\":[\"" node "\"]}]}]}}"

static struct pod *parse(const char *text)
{
    struct pod *p;
    struct err err;
    if (pod_parse(slice_str(text), &p, &err) < 0)
        fail_msg("%s", err.message);
    assert_null(p->unsupported);
    assert_true(p->has_sources);
    return p;
}

static void sources(void **state)
{
    (void)state;
    static const struct {
        const char *annotations, *spec, *path, *type;
        unsigned mode;
        enum pod_volume_kind kind;
    } cases[] = {
        {"", "\"hostPath\":{\"path\":\"/x\"}", "/x", "", 0755, POD_VOLUME_HOST_PATH},
        {"\"pv.kubernetes.io/provisioned-by\":\"keelson.io/local-path\"",
         "\"hostPath\":{\"path\":\"/x\",\"type\":\"DirectoryOrCreate\"}," ON("n"), "/x", "DirectoryOrCreate", 0777,
         POD_VOLUME_HOST_PATH},
        {"", "\"local\":{\"path\":\"/disk\"}," ON("n"), "/disk", "Directory", 0755, POD_VOLUME_LOCAL},
        {"", "\"volumeMode\":\"Block\",\"local\":{\"path\":\"/dev/x\"}," ON("n"), "/dev/x", "BlockDevice", 0755,
         POD_VOLUME_LOCAL},
        {"", "\"nfs\":{\"server\":\"s\",\"path\":\"/x\"}", "s:/x", "Directory", 0755, POD_VOLUME_NFS},
    };
    struct pod *p = parse(CLAIM);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct pod_data *d = claim_answers(p, cases[i].annotations, cases[i].spec);
        struct pod_volume real;
        struct arena arena = {0};
        struct err err;
        if (volume_claim_resolve(p, &p->volumes[0], d, &arena, &real, &err) < 0)
            fail_msg("%s", err.message);
        assert_int_equal(real.kind, cases[i].kind);
        assert_string_equal(real.name, "d");
        assert_string_equal(real.path, cases[i].path);
        assert_string_equal(real.path_type, cases[i].type);
        assert_int_equal(real.default_mode, cases[i].mode);
        assert_int_equal(real.is_block, strcmp(cases[i].type, "BlockDevice") == 0);
        pod_data_free(d);
        arena_clear(&arena);
    }
    pod_free(p);
}

/* `text` NULL: there is none. */
static void expect_refusal(const char *pod, enum pod_ref_kind kind, const char *text, const char *words)
{
    struct pod *p = parse(pod);
    struct pod_data *d = claim_answers(p, "", "\"hostPath\":{\"path\":\"/x\"}");
    struct pod_volume real;
    struct arena arena = {0};
    struct err err;
    for (size_t i = 0; i < d->count; i++) {
        if (d->refs[i].kind == kind && text != NULL)
            claim_answer(&d->refs[i], text);
        else if (d->refs[i].kind == kind)
            d->refs[i].tree = NULL;
        d->refs[i].status = d->refs[i].tree == NULL ? ERR_NOT_FOUND : 0;
    }
    assert_true(volume_claim_resolve(p, &p->volumes[0], d, &arena, &real, &err) < 0);
    if (strstr(err.message, words) == NULL)
        fail_msg("%s", err.message);
    arena_clear(&arena);
    pod_data_free(d);
    pod_free(p);
}

static void refusals(void **state)
{
    (void)state;
    expect_refusal(CLAIM, POD_REF_CLAIM, NULL,
                   "error processing PVC ns/mine: persistentvolumeclaim \"mine\" not found");
    expect_refusal(CLAIM, POD_REF_CLAIM, "{\"spec\":{},\"status\":{\"phase\":\"Pending\"}}", "PVC is not bound");
    expect_refusal(CLAIM, POD_REF_CLAIM, "{\"spec\":{\"volumeName\":\"v\"},\"status\":{\"phase\":\"Lost\"}}",
                   "PVC has lost its volume v");
    expect_refusal(CLAIM, POD_REF_VOLUME, NULL, "persistentvolume \"v\" not found");
    expect_refusal(CLAIM, POD_REF_VOLUME, "{\"metadata\":{\"name\":\"v\"},\"spec\":{\"claimRef\":{\"uid\":\"other\"}}}",
                   "does not point to the expected claim UID c");
    expect_refusal(
        CLAIM, POD_REF_VOLUME,
        "{\"metadata\":{\"name\":\"v\"},\"spec\":{\"claimRef\":{\"uid\":\"c\"},\"hostPath\":{\"path\":\"/x\"}," ON(
            "m") "}}",
        "PV v cannot be reached from node n");
    expect_refusal(CLAIM, POD_REF_VOLUME,
                   "{\"metadata\":{\"name\":\"v\"},\"spec\":{\"claimRef\":{\"uid\":\"c\"},\"iscsi\":{}}}",
                   "PV v has an unsupported volume type");
    expect_refusal(CLAIM, POD_REF_VOLUME,
                   "{\"metadata\":{\"name\":\"v\"},\"spec\":{\"claimRef\":{\"uid\":\"c\"},\"volumeMode\":\"Block\","
                   "\"hostPath\":{\"path\":\"/x\"}}}",
                   "which is supported only for local and csi volumes");
    expect_refusal(POD("\"ephemeral\":{\"volumeClaimTemplate\":{}}"), POD_REF_SERVICES, "{}",
                   "PVC ns/p-d was not created for pod ns/p (pod is not owner)");
}

/* A deleted claim gets new pods only while its finalizer keeps it. */
static void claims_that_go(void **state)
{
    (void)state;
    struct pod *p = parse(CLAIM);
    struct pod_data *d =
        claim_answers(p, "", "\"accessModes\":[\"ReadWriteOncePod\"],\"hostPath\":{\"path\":\"/tmp\"}");
    struct arena arena = {0};
    struct volumes v = {.pod = p, .fetched = d, .pod_directory = "/p", .arena = &arena};
    struct pod_volume real;
    struct err err;
    assert_ok(volumes_prepare(&v, &err));
    assert_true(volume_claim_is_exclusive(d, "mine"));
    assert_false(volume_claim_is_exclusive(d, "other"));
    claim_answer(
        pod_data_find(d, POD_REF_CLAIM, "mine"),
        "{\"metadata\":{\"uid\":\"c\",\"deletionTimestamp\":\"x\"},\"spec\":{\"volumeName\":\"v\"},\"status\":{"
        "\"phase\":\"Bound\"}}");
    assert_ok(volumes_resolve(&v, &p->volumes[0], &real, &err));
    assert_true(volumes_prepare(&v, &err) < 0);
    assert_string_equal(err.message, "error processing PVC ns/mine: can't start pod because PVC is being deleted");

    claim_answer(
        pod_data_find(d, POD_REF_CLAIM, "mine"),
        "{\"metadata\":{\"uid\":\"c\",\"deletionTimestamp\":\"x\",\"finalizers\":[\"kubernetes.io/pvc-protection\"]},"
        "\"spec\":{\"volumeName\":\"v\"},\"status\":{\"phase\":\"Bound\"}}");
    assert_ok(volumes_prepare(&v, &err));
    arena_clear(&arena);
    pod_data_free(d);
    pod_free(p);
}

/* What is left to processes of their own: `spec` is that of the volume, `meta` of the pod's security context. */
static void expect_slow(const char *context, const char *spec, int sandbox, const char *words)
{
    char *text =
        mem_printf("{\"metadata\":{\"name\":\"p\",\"uid\":\"u\"},\"spec\":{\"nodeName\":\"n\",\"securityContext\":{%s},"
                   "\"volumes\":[{\"name\":\"e\",\"emptyDir\":{}},{\"name\":\"d\",\"persistentVolumeClaim\":{"
                   "\"claimName\":\"c\"}}],"
                   "\"containers\":[{\"name\":\"c\",\"volumeMounts\":[{\"name\":\"d\",\"mountPath\":\"/d\"}]}]}}",
                   context);
    struct pod *p = parse(text);
    struct arena arena = {0};
    struct buf said = {0};
    struct volumes v = {
        .pod = p, .fetched = claim_answers(p, "", spec), .pod_directory = "/p", .sandbox = sandbox, .arena = &arena};
    const char *argv[VOLUMES_ARGV_MAX];
    size_t index = 0, count = volumes_slow(&v, &index, argv);
    for (size_t i = 0; i < count; i++)
        buf_printf(&said, "%s%s", i == 0 ? "" : " ", argv[i]);
    assert_slice_equal(buf_slice(&said), words);
    assert_int_equal(index, 2);
    assert_int_equal(volumes_slow(&v, &index, argv), 0);
    buf_release(&said);
    pod_data_free((struct pod_data *)v.fetched);
    arena_clear(&arena);
    pod_free(p);
    mem_free(text);
}

static void slow_work(void **state)
{
    (void)state;
    static const char local[] = "\"local\":{\"path\":\"/disk\"}", group[] = "\"fsGroup\":2000";
    expect_slow("", local, 0, "");
    expect_slow(group, local, 0, "own 2000 always /disk");
    expect_slow("\"fsGroup\":2000,\"fsGroupChangePolicy\":\"OnRootMismatch\"", local, 0, "own 2000 once /disk");
    expect_slow(group, local, 7, ""); /* it was done before the sandbox came */
    expect_slow(group, "\"hostPath\":{\"path\":\"/x\"}", 0, "");
    expect_slow(group, "\"nfs\":{\"server\":\"s\",\"path\":\"/x\"}", 0, "mount 0 nfs s:/x rw,retry=0 /p/volumes/d");
    expect_slow(
        "", "\"mountOptions\":[\"hard\",\"nfsvers=4.1\"],\"nfs\":{\"server\":\"s\",\"path\":\"/x\",\"readOnly\":true}",
        7, "mount 7 nfs s:/x ro,retry=0,hard,nfsvers=4.1 /p/volumes/d");
    expect_slow("", "\"nfs\":{\"server\":\"fd00::\",\"path\":\"/x\"}", 0,
                "mount 0 nfs [fd00::]:/x rw,retry=0 /p/volumes/d");
    expect_slow("", "\"nfs\":{\"server\":\"[fd00::1]\",\"path\":\"/x\"}", 0,
                "mount 0 nfs [fd00::1]:/x rw,retry=0 /p/volumes/d");
}

static void nfs_server_is_no_option(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct err err;
    struct pod *p = parse("{\"metadata\":{\"name\":\"p\",\"uid\":\"u\"},\"spec\":{\"containers\":[{\"name\":\"a\","
                          "\"volumeMounts\":[{\"name\":\"d\",\"mountPath\":\"/d\"}]}],"
                          "\"volumes\":[{\"name\":\"d\",\"nfs\":{\"server\":\"-osuid\",\"path\":\"/x\"}}]}}");
    assert_int_equal(volumes_prepare(&(struct volumes){.pod = p, .arena = &arena}, &err), ERR_INVALID);
    assert_non_null(strstr(err.message, "must not begin with '-'"));
    arena_clear(&arena);
    pod_free(p);
}

#define VOLUME(finalizers, meta, policy, path)                                                                         \
    "{\"metadata\":{\"name\":\"pvc-1\",\"finalizers\":[" finalizers "]" meta                                           \
    "},\"spec\":{\"claimRef\":{\"uid\":\"1\"},"                                                                        \
    "\"persistentVolumeReclaimPolicy\":\"" policy "\",\"hostPath\":{\"path\":\"" path "\"}}}"
#define OURS "\"keelson.io/local-path\""
#define MADE ",\"annotations\":{\"pv.kubernetes.io/provisioned-by\":\"keelson.io/local-path\"}"
#define GOING MADE ",\"deletionTimestamp\":\"x\""

static void folders_to_remove(void **state)
{
    (void)state;
    static const struct {
        const char *volume;
        bool goes;
    } cases[] = {
        {VOLUME(OURS, GOING, "Delete", "/v/pvc-1"), true},
        {VOLUME(OURS, MADE, "Delete", "/v/pvc-1"), false}, /* nobody has deleted it */
        {VOLUME("\"kubernetes.io/pv-protection\"," OURS, GOING, "Delete", "/v/pvc-1"), false}, /* in use */
        {VOLUME(OURS ",\"example.com/backup\"", GOING, "Delete", "/v/pvc-1"), false},
        {VOLUME("\"example.com/backup\"", GOING, "Delete", "/v/pvc-1"), false},
        {VOLUME("", GOING, "Delete", "/v/pvc-1"), false},
        {VOLUME(OURS, GOING, "Retain", "/v/pvc-1"), false},
        {VOLUME(OURS, ",\"deletionTimestamp\":\"x\"", "Delete", "/v/pvc-1"), false}, /* somebody else made it */
        {VOLUME(OURS, GOING, "Delete", "/v/pvc-2"), false},
        {VOLUME(OURS, GOING, "Delete", "/v/../pvc-1"), false},
        {VOLUME(OURS, GOING, "Delete", "pvc-1"), false},
        {VOLUME(OURS, GOING, "Delete", "/"), false},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct json_doc *d = json_doc_new();
        struct json *volume;
        assert_ok(json_parse(d, slice_str(cases[i].volume), &volume, NULL));
        const char *folder = volume_reclaim_directory(volume);
        if ((folder != NULL) != cases[i].goes)
            fail_msg("%s", cases[i].volume);
        json_set_str(d, json_ensure_object(d, volume, "status"), "phase", "Bound");
        assert_null(volume_reclaim_directory(volume));
        json_doc_free(d);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sources),
        cmocka_unit_test(refusals),
        cmocka_unit_test(claims_that_go),
        cmocka_unit_test(slow_work),
        cmocka_unit_test(nfs_server_is_no_option),
        cmocka_unit_test(folders_to_remove),
    };
    return RUN_TESTS(tests);
}
