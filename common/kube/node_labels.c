/* The labels that a node may set; see node_labels.h. */
#include "common/base.h"

#include "common/kube/node_labels.h"

static bool is_domain(struct slice name, const char *domain)
{
    struct slice end = slice_str(domain);
    return slice_equal(name, end) || (name.size > end.size && name.data[name.size - end.size - 1] == '.' &&
                                      slice_equal(slice_from(name, name.size - end.size), end));
}

bool node_may_set_label(struct slice key)
{
    static const char *const allowed[] = {
        "kubernetes.io/hostname",
        "kubernetes.io/os",
        "kubernetes.io/arch",
        "topology.kubernetes.io/zone",
        "topology.kubernetes.io/region",
        "failure-domain.beta.kubernetes.io/zone",
        "node.kubernetes.io/instance-type",
        "failure-domain.beta.kubernetes.io/region",
        "beta.kubernetes.io/os",
        "beta.kubernetes.io/arch",
        "beta.kubernetes.io/instance-type",
    };
    for (size_t i = 0; i < ARRAY_LEN(allowed); i++)
        if (slice_is(key, allowed[i]))
            return true;
    struct slice name = key, domain = slice_cut(&name, '/');
    if (name.data == NULL || is_domain(domain, "kubelet.kubernetes.io") || is_domain(domain, "node.kubernetes.io"))
        return true;
    return !is_domain(domain, "kubernetes.io") && !is_domain(domain, "k8s.io");
}
