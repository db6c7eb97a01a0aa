/* seccompProfile. RuntimeDefault: a list of the system calls that a container may make;
 * Localhost: a file of the node. Pure. */
#ifndef NODEAGENT_OCI_SECCOMP_H
#define NODEAGENT_OCI_SECCOMP_H

#include "common/base.h"
#include "common/err.h"
#include "common/encoding/json.h"

/* Sets linux.seccomp of `platform`. A capability lifts the ban on the calls it stands for; `capabilities` by bit. */
void oci_seccomp_put(struct json_doc *d, struct json *platform, uint64_t capabilities);
/* The same from the text of a profile, which has the form of linux.seccomp. ERR_BAD_REQUEST: no JSON; ERR_INVALID. */
int oci_seccomp_put_profile(struct json_doc *d, struct json *platform, struct slice profile, struct err *reterr);

#endif
