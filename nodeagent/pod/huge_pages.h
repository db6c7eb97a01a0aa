/* The huge pages of pods: amounts by page size, and the page size of an emptyDir. Pure. The cgroups, both runtimes and
 * the volumes use it. */
#ifndef NODEAGENT_POD_HUGE_PAGES_H
#define NODEAGENT_POD_HUGE_PAGES_H

#include "common/base.h"
#include "nodeagent/host/host.h"
#include "nodeagent/pod/pod_spec.h"

#define HUGE_PAGES_NAME_SIZE 24

/* Whether cgroups limit this pool. A node without such pages sets no limit. */
bool huge_pages_are_limited(const struct host_facts *host, const struct host_pages *pool);
void huge_pages_cgroup_name(uint64_t page_bytes, char ret[HUGE_PAGES_NAME_SIZE]); /* "2MB" */

/* Limits in bytes; 0 for what has none. A container without its own limit gets that of spec.resources. */
int64_t huge_pages_of_pod(const struct pod *p, uint64_t page_bytes);
int64_t huge_pages_of_container(const struct pod_container *c, uint64_t page_bytes);
/* The container's limits for a runtime: a list of {`size_key`, "limit"}. NULL: there are none. */
struct json *huge_pages_limits(struct json_doc *d, const struct pod_container *c, const struct host_facts *host,
                               const char *size_key);

/* The page size for the medium "HugePages" or "HugePages-SIZE". ERR_INVALID in the kubelet's words. */
int huge_pages_of_medium(const struct pod *p, const char *medium, uint64_t *ret_page_bytes, struct err *reterr);

#endif
