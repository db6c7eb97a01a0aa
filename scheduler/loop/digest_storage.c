/* Reduces claims, volumes and classes; see digest.h. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/kube/client/digest.h"
#include "common/kube/object.h"
#include "scheduler/loop/digest.h"

static bool listed(const char *const *names, struct slice name)
{
    for (; *names != NULL; names++)
        if (slice_is(name, *names))
            return true;
    return false;
}

static void put_member(struct buf *out, struct slice name, struct slice value)
{
    digest_separate(out);
    buf_append_slice(out, name);
    buf_append_char(out, ':');
    buf_append_slice(out, value);
}

static void put_listed(struct buf *out, struct slice object, const char *const *names)
{
    struct slice name, value;
    for (size_t at = 0; json_pick_member(object, &at, &name, &value);)
        if (listed(names, name))
            put_member(out, name, value);
}

static void put_metadata(struct buf *out, struct slice metadata)
{
    static const char *const names[] = {"\"name\"",
                                        "\"namespace\"",
                                        "\"uid\"",
                                        "\"resourceVersion\"",
                                        "\"labels\"",
                                        "\"ownerReferences\"",
                                        "\"deletionTimestamp\"",
                                        NULL};
    static const char *const annotations[] = {"\"volume.kubernetes.io/selected-node\"",
                                              "\"volume.beta.kubernetes.io/storage-class\"", NULL};
    static const char *const path[] = {"annotations"};
    struct slice v = {0};
    digest_open(out, "\"metadata\"", '{');
    put_listed(out, metadata, names);
    if (json_pick(metadata, path, 1, &v, NULL) == 0 && v.size > 0) {
        digest_open(out, "\"annotations\"", '{');
        put_listed(out, v, annotations);
        buf_append_char(out, '}');
    }
    buf_append_char(out, '}');
}

void scheduler_digest_storage(struct slice json, struct buf *out)
{
    static const char *const paths[] = {"metadata", "spec", "status"}, *const source[] = {"csi.driver"};
    /* For claims and volumes. Of a volume's source the scheduler needs only the driver. */
    static const char *const spec[] = {"\"accessModes\"",
                                       "\"capacity\"",
                                       "\"claimRef\"",
                                       "\"nodeAffinity\"",
                                       "\"resources\"",
                                       "\"selector\"",
                                       "\"volumeMode\"",
                                       "\"storageClassName\"",
                                       "\"volumeName\"",
                                       "\"volumeAttributesClassName\"",
                                       NULL};
    static const char *const status[] = {"\"phase\"", NULL};
    static const char *const class[] = {"\"provisioner\"", "\"volumeBindingMode\"", "\"allowedTopologies\"", NULL};
    struct slice v[ARRAY_LEN(paths)], driver = {0};
    if (json_pick(json, paths, ARRAY_LEN(paths), v, NULL) != 0) {
        buf_append_slice(out, json); /* the reader reports the error */
        return;
    }
    buf_append_char(out, '{');
    put_metadata(out, v[0]);
    put_listed(out, json, class);
    digest_open(out, "\"spec\"", '{');
    put_listed(out, v[1], spec);
    if (v[1].size > 0 && json_pick(v[1], source, 1, &driver, NULL) == 0 && driver.size > 0) {
        digest_open(out, "\"csi\"", '{');
        put_member(out, SLICE("\"driver\""), driver);
        buf_append_char(out, '}');
    }
    buf_append_char(out, '}');
    digest_open(out, "\"status\"", '{');
    put_listed(out, v[2], status);
    buf_append_str(out, "}}");
}
