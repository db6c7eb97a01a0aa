/* Converts the versions of a kube-apiserver's etcd during an import, and records what its live objects would lose.
 * rsctl_etcd.c drives it.
 *
 * An encrypted value is decrypted only to check it. It is imported as it is, and the API server converts it. */
#ifndef TOOLS_RSCTL_KUBERNETES_H
#define TOOLS_RSCTL_KUBERNETES_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/map.h"
#include "raftstore/log/state_import.h"
#include "tools/rsctl/rsctl_kms.h"

struct conversion {
    struct providers *providers; /* NULL: there is no encryption configuration */
    struct plugins plugins;
    struct buf plain, value, lost;
    struct map refused, dropped; /* by the key of a live object: the reasons, one on each line */
    struct map clues;            /* by key: the JSON of the objects that describe the cluster */
    bool has_gaps;               /* a version was refused, so the history is incomplete */
};

int conversion_load_keys(struct conversion *c, const char *configuration_file, struct err *reterr);
void conversion_release(struct conversion *c);

/* False: the version is omitted. Otherwise `kv` may borrow from `c` until the next call. */
bool conversion_take(struct conversion *c, struct kv *kv);
int conversion_check(const struct conversion *c, struct err *reterr); /* ERR_FORMAT names a refused live object */
/* After the last version of a snapshot: records the source's Kubernetes version, and drops an incomplete history. */
int conversion_finish(const struct conversion *c, struct state_import *t, struct err *reterr);

/* What origin_describe returns, with "refused" and "dropped". Those map each reason to "count" and "examples". */
struct json *conversion_survey(struct conversion *c, struct json_doc *d);
void conversion_warn(const struct conversion *c); /* prints what was dropped */

/* --- rsctl_origin.c, which is pure --- */

bool origin_is_clue(struct slice key);
/* Has those of "distribution", "minor" and the "settings" of keelson that the clues reveal. */
struct json *origin_describe(const struct map *clues, struct json_doc *d);

#endif
