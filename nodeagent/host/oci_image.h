/* What an image's configuration means for its process: the user and groups, and the stop signal. Pure. The shim calls
 * the user lookup with the image's files (host_linux_rootfs.c); runtime_oci.c reads the stop signal. */
#ifndef NODEAGENT_HOST_OCI_IMAGE_H
#define NODEAGENT_HOST_OCI_IMAGE_H

#include "common/base.h"
#include "common/err.h"
#include "common/encoding/json.h"

#define OCI_GROUPS_MAX 65536 /* the kernel's NGROUPS_MAX */

/* A UID or GID in decimal, from 0 to 2^31 - 1. Any other text is a name. */
bool oci_id_parse(struct slice text, int64_t *ret);

struct oci_user_query {
    struct slice user;         /* a name or a UID */
    struct slice group;        /* a name or a GID; empty or unknown: the user's group in /etc/passwd, else 0 */
    bool strict;               /* supplementalGroupsPolicy Strict: memberships in /etc/group are ignored */
    const struct json *groups; /* further GIDs, an array; may be NULL */
    struct slice passwd_file, group_file; /* contents; empty if the image has no such file */
};

/* Sets `*ret` to the `process.user` of an OCI runtime configuration: uid, gid and additionalGids, which are sorted and
 * include gid. ERR_NOT_FOUND: /etc/passwd lacks the name. ERR_INVALID: more than OCI_GROUPS_MAX groups. */
int oci_user_resolve(const struct oci_user_query *q, struct json_doc *d, struct json **ret, struct err *reterr);

bool oci_user_is_listed(const struct oci_user_query *q); /* in /etc/passwd */

/* The number of "SIGINT", "int", "SIGRTMIN+3" or "2"; 0 if the text names no signal. */
int oci_signal_parse(struct slice text);

#endif
