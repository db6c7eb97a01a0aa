/* The table of applications. A node has six CPUs. */
#include "common/base.h"

#include "tests/sim/cluster/applications.h"

#include "tests/sim/cluster/users.h"

#define DEPLOYMENT .kind = "Deployment", .api_version = "apps/v1", .resource = "deployments"
#define STATEFUL_SET .kind = "StatefulSet", .api_version = "apps/v1", .resource = "statefulsets"
#define DAEMON_SET .kind = "DaemonSet", .api_version = "apps/v1", .resource = "daemonsets"
#define JOB .kind = "Job", .api_version = "batch/v1", .resource = "jobs"

#define CONTAINER(cpu, more)                                                                                           \
    "'containers':[{'name':'c','image':'i:1'," more "'resources':{'requests':{'cpu':'" cpu "'}}}]"
#define MOUNT "'volumeMounts':[{'name':'v','mountPath':'/v'}],"
#define HOST_PORT "'ports':[{'containerPort':5432,'hostPort':5432}],"
#define SETTINGS "'volumes':[{'name':'v','configMap':{'name':'settings'}}],"
#define BY_NODE(app) "'topologyKey':'kubernetes.io/hostname','labelSelector':{'matchLabels':{'app':'" app "'}}"
#define SPREAD "'topologySpreadConstraints':[{'maxSkew':2,'whenUnsatisfiable':'DoNotSchedule'," BY_NODE("web") "}],"
#define APART "'affinity':{'podAntiAffinity':{'requiredDuringSchedulingIgnoredDuringExecution':[{" BY_NODE("db") "}]}},"
#define IMPATIENT "'tolerations':[{'operator':'Exists','effect':'NoExecute','tolerationSeconds':5}],"
#define SHORT_HISTORY "'revisionHistoryLimit':1,"
#define CLAIMS                                                                                                         \
    "'persistentVolumeClaimRetentionPolicy':{'whenDeleted':'Delete','whenScaled':'Retain'},"                           \
    "'volumeClaimTemplates':[{'metadata':{'name':'v'},'spec':" CLAIM_SPEC "}],"
#define TWELVE_TASKS "'completions':12,'parallelism':4,'backoffLimit':1000,"

static const struct application applications[] = {
    {"web", DEPLOYMENT, .replicas_max = 10, .spec = SHORT_HISTORY, .pod_spec = SPREAD IMPATIENT CONTAINER("1", "")},
    {"idle", DEPLOYMENT, .replicas_max = 60, .spec = "", .pod_spec = "'priorityClassName':'idle'," CONTAINER("2", "")},
    {"site", DEPLOYMENT, .replicas_max = 30, .spec = "", .pod_spec = SETTINGS CONTAINER("10m", MOUNT)},
    {"api", DEPLOYMENT, .replicas_max = 8, .spec = "'minReadySeconds':2,",
     .pod_spec = SETTINGS CONTAINER("500m", MOUNT)},
    {"db", STATEFUL_SET, .replicas_max = 4, .spec = SHORT_HISTORY, .pod_spec = APART CONTAINER("1", HOST_PORT)},
    {"queue", STATEFUL_SET, .replicas_max = 4, .spec = CLAIMS, .pod_spec = IMPATIENT CONTAINER("100m", MOUNT)},
    {"logs", DAEMON_SET, .spec = SHORT_HISTORY, .pod_spec = CONTAINER("500m", "")},
    {"sum", JOB, .spec = TWELVE_TASKS, .pod_spec = "'restartPolicy':'Never'," CONTAINER("1", "")},
};

_Static_assert(2 * ARRAY_LEN(applications) == USERS_MAX, "each application has a user in each namespace");

struct application application_of(const struct step *s)
{
    struct application a = applications[s->subject % USERS_MAX / 2];
    a.namespace = s->subject % 2 == 0 ? "a" : "b";
    a.collection = TEXT("/apis/%s/namespaces/%s/%s", a.api_version, a.namespace, a.resource);
    a.path = TEXT("%s/%s", a.collection, a.name);
    a.title = TEXT("%s %s/%s", a.kind, a.namespace, a.name);
    return a;
}

const char *application_manifest(const struct application *a, unsigned replicas)
{
    const char *size = a->replicas_max > 0 ? TEXT("'replicas':%u,", replicas) : "";
    const char *selector = strcmp(a->kind, "Job") != 0 ? TEXT("'selector':{'matchLabels':{'app':'%s'}},", a->name) : "";
    return TEXT("{'metadata':{'name':'%s'},'spec':{%s%s%s'template':{'metadata':{'labels':{'app':'%s'}},"
                "'spec':{'terminationGracePeriodSeconds':5,%s}}}}",
                a->name, size, selector, a->spec, a->name, a->pod_spec);
}
