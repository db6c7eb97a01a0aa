/* The Kubernetes version that the apiserver and the node agent report. The suffix is build metadata: after a hyphen,
 * Helm would take it for a pre-release. */
#ifndef COMMON_KUBE_VERSION_H
#define COMMON_KUBE_VERSION_H

#define KUBE_MAJOR "1"
#define KUBE_MINOR_NUMBER 37
#define KUBE_MINOR_OLDEST 32 /* of the released API servers, which state no version */

#define KUBE_QUOTE(number) #number
#define KUBE_TEXT_OF(macro) KUBE_QUOTE(macro)
#define KUBE_MINOR KUBE_TEXT_OF(KUBE_MINOR_NUMBER)
#define KUBE_PLAIN_VERSION "v" KUBE_MAJOR "." KUBE_MINOR ".0"
#define KUBE_VERSION KUBE_PLAIN_VERSION "+keelson"

#define KUBE_BUILD_INFO_METRIC                                                                                         \
    "# HELP kubernetes_build_info The Kubernetes version of the process. The value is always 1.\n"                     \
    "# TYPE kubernetes_build_info gauge\n"                                                                             \
    "kubernetes_build_info{git_version=\"" KUBE_VERSION "\",major=\"" KUBE_MAJOR "\",minor=\"" KUBE_MINOR "\"} 1\n"

#endif
