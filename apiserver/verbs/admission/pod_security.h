/* Kubernetes' Pod Security Standards: what a level demands of a pod, in the version that is asked for. Pure. */
#ifndef APISERVER_POD_SECURITY_H
#define APISERVER_POD_SECURITY_H

#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/json.h"

enum security_level { SECURITY_PRIVILEGED, SECURITY_BASELINE, SECURITY_RESTRICTED };

#define SECURITY_LATEST 1000 /* of versions, which are the minor ones: 25 is v1.25 */

struct security_policy {
    enum security_level level;
    int version;
};

/* Labels' values. False: not one of them; then the strictest level and the latest version are in force. */
bool security_level_parse(struct slice text, enum security_level *ret);
bool security_version_parse(struct slice text, int *ret);
void security_policy_print(struct security_policy p, struct buf *out); /* "baseline:v1.25" */

/* True: the pod is within the policy. Else `out` gets what is not, "privileged (container "a" must not …), hostPort
 * (…)"; without `details` only the words before the brackets. `pod` has metadata and spec; a template is as good. */
bool security_allows(struct security_policy p, const struct json *pod, bool details, struct buf *out);

bool security_sysctl_is_safe(struct slice name, int version);

#endif
