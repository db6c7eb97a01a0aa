/* Single reconciles as a table: the objects in the caches, and what the plan must and must not contain. The expected
 * values are those of kube-controller-manager, which tests/differential/controllers compares in whole scenarios. */
#include "tests/test.h"

#include "controllers/autoscaling/autoscaling.h"
#include "controllers/framework/resource.h"
#include "tests/support/fake_view.h"

#include <stdio.h>

/* JSON is written with ' for ". The time is 2023-11-14T22:13:20Z. */
#define META(name, more) "'metadata':{'name':'" name "','namespace':'ns','uid':'u-" name "'" more "}"
#define OBJECT(resource, api, kind, name, more, rest)                                                                  \
    resource " {'apiVersion':'" api "','kind':'" kind "'," META(name, more) "," rest "}"
#define REFERENCE(api, kind, name)                                                                                     \
    "{'apiVersion':'" api "','kind':'" kind "','name':'" name "','uid':'u-" name                                       \
    "','controller':true,'blockOwnerDeletion':true}"
#define OWNER(api, kind, name) ",'ownerReferences':[" REFERENCE(api, kind, name) "]"
#define LABELED ",'labels':{'app':'a'}"
#define GOING ",'deletionTimestamp':'2023-11-14T22:13:00Z'"
#define TRACKED ",'finalizers':['batch.kubernetes.io/job-tracking']"
#define SELECTOR "'selector':{'matchLabels':{'app':'a'}}"
#define TEMPLATE(spec) SELECTOR ",'template':{'metadata':{'labels':{'app':'a'}},'spec':{" spec "}}"
#define READY "'phase':'Running','conditions':[{'type':'Ready','status':'True'}]"

#define POD(name, more, spec, status) OBJECT("pods", "v1", "Pod", name, more, "'spec':{" spec "},'status':{" status "}")
#define NODE(name, spec) "nodes {'metadata':{'name':'" name "'},'spec':{" spec "}}"
#define APP(resource, kind, name, more, spec, status)                                                                  \
    OBJECT(resource ".apps", "apps/v1", kind, name, more, "'spec':{" spec "},'status':{" status "}")
#define REPLICA_SET(more, replicas, status)                                                                            \
    APP("replicasets", "ReplicaSet", "r", LABELED more, "'replicas':" replicas "," TEMPLATE(""), status)
#define DEPLOYMENT                                                                                                     \
    APP("deployments", "Deployment", "d", ",'annotations':{'deployment.kubernetes.io/revision':'1'}",                  \
        "'replicas':1,'progressDeadlineSeconds':600," TEMPLATE(""), "")
#define STATEFUL_SET(spec)                                                                                             \
    APP("statefulsets", "StatefulSet", "my-db", "",                                                                    \
        spec "'volumeClaimTemplates':[{'metadata':{'name':'a-b'}}]," TEMPLATE(""), "")
#define DAEMON_SET(spec, pod) APP("daemonsets", "DaemonSet", "ds", "", spec TEMPLATE(pod), "")
#define CLAIM_OF(n, more)                                                                                              \
    OBJECT("persistentvolumeclaims", "v1", "PersistentVolumeClaim", "a-b-my-db-" n, more, "'spec':{}")
#define CLAIM(more) CLAIM_OF("0", more)
#define OF_OLD_DAEMONS ",'labels':{'app':'a','controller-revision-hash':'h'}" OWNER("apps/v1", "DaemonSet", "ds")
#define OLD_REVISION                                                                                                   \
    OBJECT("controllerrevisions.apps", "apps/v1", "ControllerRevision", "old", OF_OLD_DAEMONS, "'data':{}")
#define JOB(spec, status)                                                                                              \
    OBJECT("jobs.batch", "batch/v1", "Job", "j", "",                                                                   \
           "'spec':{" spec TEMPLATE("'restartPolicy':'OnFailure'") "},'status':{" status "}")
#define CRON_JOB(spec, status)                                                                                         \
    OBJECT("cronjobs.batch", "batch/v1", "CronJob", "c", "",                                                           \
           "'spec':{" spec ",'jobTemplate':{'spec':{}}},'status':{" status "}")
#define SERVICE(more, spec) OBJECT("services", "v1", "Service", "s", more, "'spec':{'clusterIP':'10.96.0.9'," spec "}")
#define ENDPOINTS(more, rest) OBJECT("endpoints", "v1", "Endpoints", "s", more, rest)
#define BUDGET                                                                                                         \
    OBJECT("poddisruptionbudgets.policy", "policy/v1", "PodDisruptionBudget", "b", "",                                 \
           "'spec':{'maxUnavailable':1," SELECTOR "}")

#define OF_SET LABELED OWNER("apps/v1", "ReplicaSet", "r")
#define OF_DEPLOYMENT OWNER("apps/v1", "Deployment", "d") ",'annotations':{'deployment.kubernetes.io/revision':'1'}"
#define OF_DB LABELED OWNER("apps/v1", "StatefulSet", "my-db")
#define OF_DAEMONS LABELED OWNER("apps/v1", "DaemonSet", "ds")
#define OF_JOB LABELED TRACKED OWNER("batch/v1", "Job", "j")
#define INDEX(n)                                                                                                       \
    ",'labels':{'app':'a','batch.kubernetes.io/job-completion-index':'" n "'}" TRACKED OWNER("batch/v1", "Job", "j")
#define INDEXED "'completionMode':'Indexed','completions':2,'parallelism':2,"
#define DELETES "'persistentVolumeClaimRetentionPolicy':{'whenDeleted':'Delete','whenScaled':'Delete'},"
#define FAILURE "'conditions':[{'type':'ReplicaFailure','status':'True','reason':'FailedCreate','message':'no'}]"
#define REFUSED "POST /api/v1/namespaces/ns/pods: 403: exceeded quota\n"
#define RELEASED "'finalizers':null"
#define SURGE "'updateStrategy':{'rollingUpdate':{'maxSurge':1,'maxUnavailable':0}},"
#define MARKED(time) "'conditions':[{'type':'DisruptionTarget','status':'True','lastTransitionTime':'" time "'}]"
#define ENDING "namespaces {'metadata':{'name':'ns'" GOING "},'spec':{'finalizers':['kubernetes']},'status':{}}"
#define MAP OBJECT("configmaps", "v1", "ConfigMap", "m", "", "'data':{}")
#define GOLD(more) ATTRIBUTES_CLASSES " {'metadata':{'name':'gold'" more "}}"
#define HELD ",'finalizers':['kubernetes.io/vac-protection']"
#define WANTS_GOLD "'volumeAttributesClassName':'gold'"
#define PVC(more, spec, status)                                                                                        \
    OBJECT("persistentvolumeclaims", "v1", "PersistentVolumeClaim", "c", more,                                         \
           "'spec':{" spec "},'status':{" status "}")
#define PV(more, spec)                                                                                                 \
    "persistentvolumes {'metadata':{'name':'v'" more "},'spec':{" spec "},'status':{'phase':'Available'}}"
#define PENDING "'phase':'Pending'"
#define ZONED "nodes {'metadata':{'name':'n','labels':{'topology.kubernetes.io/zone':'z'}}}"
#define NEAR(more, how) SERVICE(more, "'selector':{'app':'a'},'ports':[{'port':80}],'trafficDistribution':'" how "'")
#define BACKEND POD("a", LABELED, "'nodeName':'n'", "'podIP':'10.1.0.1'," READY)

#define QUOTA(hard) OBJECT("resourcequotas", "v1", "ResourceQuota", "q", "", "'spec':{'hard':{" hard "}}")
#define SIZED "'resources':{'requests':{'storage':'1.1Gi'}}"
#define UNREACHABLE NODE("n", "'taints':[{'key':'node.kubernetes.io/unreachable','effect':'NoExecute'}]")
#define TOLERATES(key)                                                                                                 \
    "{'key':'node.kubernetes.io/" key "','operator':'Exists','effect':'NoExecute','tolerationSeconds':300}"
#define WITH_GPU POD("a", "", "'containers':[{'resources':{'requests':{'a.com/gpu':'1'}}}]", "")

#define RECREATING                                                                                                     \
    APP("deployments", "Deployment", "d", "", "'replicas':1,'strategy':{'type':'Recreate'}," TEMPLATE("'x':1"), "")
#define FOREIGN_POD(more) "pods {'metadata':{'name':'a','namespace':'other','uid':'u-a'" more "},'status':{" READY "}}"
#define HOURLY_WITHOUT_HISTORY                                                                                         \
    CRON_JOB("'schedule':'0 * * * *','successfulJobsHistoryLimit':0", "'lastScheduleTime':'2023-11-14T21:00:00Z'")
#define COMPLETE_JOB(owners)                                                                                           \
    OBJECT("jobs.batch", "batch/v1", "Job", "j", owners,                                                               \
           "'status':{'conditions':[{'type':'Complete','status':'True'}]}")
#define HERD                                                                                                           \
    AUTOSCALER_SCALES " {'metadata':{'name':'herds.example.com:h','namespace':'ns'},'status':{'selector':'app=a'}}"
#define AUTOSCALER(name, more, api, kind, target)                                                                      \
    OBJECT("horizontalpodautoscalers.autoscaling", "autoscaling/v2", "HorizontalPodAutoscaler", name, more,            \
           "'spec':{'maxReplicas':9,'scaleTargetRef':{'apiVersion':'" api "','kind':'" kind "','name':'" target "'}}")

#define FIVE(text) text text text text text
#define LONG_NAME FIVE(FIVE("abcdefghij"))
#define FALSELY_HEADLESS NEAR(",'labels':{'service.kubernetes.io/headless':''}", "PreferClose")

struct row {
    const char *name;
    const struct controller *controller;
    const char *key; /* NULL: the keys to which a change of the first object leads */
    bool removed;    /* that change is its removal */
    const char *objects[6];
    const char *failures;
    bool mixed;                 /* the API servers do not serve the kinds after 1.32 */
    int64_t later_s;            /* the time between the objects' arrival and the reconcile */
    size_t nodes;               /* more of them, which have the TTL 15 */
    const char *has[4], *lacks; /* parts of the plan's text, `has` in this order */
};

static const struct row rows[] = {
    {"pods count for an extended resource", &controller_resourcequota, "ns/q",
     .objects = {QUOTA("'requests.a.com/gpu':'2'"), WITH_GPU}, .has = {"'used':{'requests.a.com/gpu':'1'}"}},
    {"also while claims are not served", &controller_resourcequota, "ns/q", .mixed = true,
     .objects = {QUOTA("'requests.a.com/gpu':'2'}},'status':{'used':{'requests.a.com/gpu':'2'"), WITH_GPU},
     .has = {"'used':{'requests.a.com/gpu':'1'}"}},
    {"a PVC counts in whole bytes", &controller_resourcequota, "ns/q",
     .objects = {QUOTA("'requests.storage':'9Gi'"), PVC("", SIZED, "")},
     .has = {"'used':{'requests.storage':'1181116007'}"}},
    {"a larger allocation counts", &controller_resourcequota, "ns/q",
     .objects = {QUOTA("'requests.storage':'9Gi'"), PVC("", SIZED, "'allocatedResources':{'storage':'3Gi'}")},
     .has = {"'used':{'requests.storage':'3Gi'}"}},
    {"a toleration counts from the binding", &controller_taint_eviction, "ns/a", .later_s = 299,
     .objects = {NODE("n", "'taints':[{'key':'node.kubernetes.io/unreachable','effect':'NoExecute',"
                           "'timeAdded':'2023-11-14T20:00:00Z'}]"),
                 POD("a", "", "'nodeName':'n','tolerations':[" TOLERATES("unreachable") "]",
                     "'conditions':[{'type':'PodScheduled','lastTransitionTime':'2023-11-14T22:13:20Z'}]")},
     .lacks = "delete"},
    {"a status is a heartbeat without a Lease", &controller_node_lifecycle, "n", .later_s = 30,
     .objects = {"nodes {'metadata':{'name':'n'},'status':{'conditions':[{'type':'Ready','status':'True',"
                 "'lastHeartbeatTime':'2023-11-14T22:13:20Z'}]}}"},
     .lacks = "Unknown"},
    {"a resumed CronJob runs its last missed time", &controller_cronjob, "ns/c",
     .objects = {OBJECT("cronjobs.batch", "batch/v1", "CronJob", "c",
                        ",'generation':2,'creationTimestamp':'2023-11-14T10:00:00Z'",
                        "'spec':{'schedule':'0 * * * *','jobTemplate':{'spec':{}}}")},
     .has = {"create", "22:00:00Z"}},
    {"a long name leaves space for the hash", &controller_deployment, "ns/" LONG_NAME,
     .objects = {APP("deployments", "Deployment", LONG_NAME, "", "'replicas':1," TEMPLATE(""), "")}, .has = {"create"},
     .lacks = LONG_NAME "-"},
    {"Endpoints get no false headless label", &controller_endpoints, "ns/s", .objects = {FALSELY_HEADLESS, BACKEND},
     .has = {"create"}, .lacks = "headless"},
    {"nor do EndpointSlices", &controller_endpointslice, "ns/s", .objects = {FALSELY_HEADLESS, BACKEND, ZONED},
     .has = {"create"}, .lacks = "headless"},
    {"a Service that waits for a finalizer has Endpoints", &controller_endpoints, "ns/s",
     .objects = {NEAR(GOING ",'finalizers':['a.com/b']", "PreferClose"), BACKEND}, .has = {"create"}},
    {"the default tolerations last 300 seconds", &controller_taint_eviction, "ns/a",
     .objects = {UNREACHABLE,
                 POD("a", "", "'nodeName':'n','tolerations':[" TOLERATES("not-ready") "," TOLERATES("unreachable") "]",
                     "")},
     .has = {"again 300001"}},
    {"a pod without them goes at once", &controller_taint_eviction, "ns/a",
     .objects = {UNREACHABLE, POD("a", "", "'nodeName':'n'", "")}, .has = {"delete ns/a"}},

    {"a refused pod is a condition", &controller_replicaset, "ns/r", .objects = {REPLICA_SET("", "1", "")},
     .failures = REFUSED, .has = {"'type':'ReplicaFailure'", "'reason':'FailedCreate','message':'exceeded quota'"}},
    {"the condition goes with the need", &controller_replicaset, "ns/r", .objects = {REPLICA_SET("", "0", FAILURE)},
     .has = {"update ns/r"}, .lacks = "ReplicaFailure"},
    {"pods that share a node go first", &controller_replicaset, "ns/r",
     .objects = {REPLICA_SET(OF_DEPLOYMENT, "2", ""), POD("a", OF_SET, "'nodeName':'m'", READY),
                 POD("b", OF_SET, "'nodeName':'n'", READY), POD("c", OF_SET, "'nodeName':'n'", READY)},
     .has = {"delete ns/b"}},
    {"a pod in another namespace is no replica", &controller_replicaset, "ns/r",
     .objects = {REPLICA_SET("", "1", ""), FOREIGN_POD(OF_SET)}, .has = {"create"}},
    {"nor does Recreate wait for it", &controller_deployment, "ns/d",
     .objects = {RECREATING, REPLICA_SET(OF_DEPLOYMENT, "0", ""), FOREIGN_POD(OF_SET)}, .has = {"create"}},
    {"Recreate first scales the old set down", &controller_deployment, "ns/d",
     .objects = {RECREATING, REPLICA_SET(OF_DEPLOYMENT, "1", "")}, .has = {"update ns/r", "'replicas':0"},
     .lacks = "create "},
    {"it waits for a terminating pod", &controller_deployment, "ns/d",
     .objects = {RECREATING, REPLICA_SET(OF_DEPLOYMENT, "0", ""), POD("a", OF_SET GOING, "", READY)},
     .lacks = "create "},
    {"and for a set that still counts one", &controller_deployment, "ns/d",
     .objects = {RECREATING, REPLICA_SET(OF_DEPLOYMENT, "0", "'replicas':1")}, .lacks = "create "},
    {"and for a set that may be creating one", &controller_deployment, "ns/d",
     .objects = {RECREATING, REPLICA_SET(OF_DEPLOYMENT ",'generation':2", "0", "'observedGeneration':1")},
     .lacks = "create "},
    {"a full list of revisions loses its oldest", &controller_deployment, "ns/d",
     .objects =
         {DEPLOYMENT,
          REPLICA_SET(OWNER("apps/v1", "Deployment",
                            "d") ",'annotations':{'deployment.kubernetes.io/revision':'7',"
                                 "'deployment.kubernetes.io/revision-history':'3," FIVE(FIVE(FIVE(FIVE("444,")))) "5'}",
                      "1", ""),
          APP("replicasets", "ReplicaSet", "s",
              LABELED OWNER("apps/v1", "Deployment", "d") ",'annotations':{'deployment.kubernetes.io/revision':'8'}",
              "'replicas':0," TEMPLATE("'x':1"), "")},
     .has = {"revision-history':'444,", "444,5,7'"}},
    {"a Deployment shows its set's failure", &controller_deployment, "ns/d",
     .objects = {DEPLOYMENT, REPLICA_SET(OF_DEPLOYMENT, "1", FAILURE)},
     .has = {"update ns/d", "'type':'ReplicaFailure'"}},
    {"a refused set is a condition", &controller_deployment, "ns/d", .objects = {DEPLOYMENT}, .failures = REFUSED,
     .has = {"update ns/d", "'reason':'ReplicaSetCreateError'"}},
    {"a terminating set is awaited", &controller_deployment, "ns/d",
     .objects = {DEPLOYMENT, REPLICA_SET(OF_DEPLOYMENT GOING, "1", "")}, .lacks = "create"},
    {"a terminated pod wakes its Deployment", &controller_deployment,
     .objects = {POD("a", OF_SET, "", "'phase':'Failed'"), DEPLOYMENT, REPLICA_SET(OF_DEPLOYMENT, "1", "")},
     .has = {"update ns/d"}},

    {"a revision has sorted keys, and the name that it always had", &controller_daemonset, "ns/ds",
     .objects = {DAEMON_SET("", "'z':[{'b':1,'a':2}],'y':3")},
     .has = {"'name':'ds-l5vl28g96f'", "'data':{'spec':{'template':{'$patch':'replace','metadata':{'labels':{'app':'a'}"
                                       "},'spec':{'y':3,'z':[{'a':2,'b':1}]}}}}"}},
    {"an unsorted revision stays in use", &controller_daemonset, "ns/ds",
     .objects = {DAEMON_SET("", "'z':1,'y':2"), NODE("n", ""),
                 OBJECT("controllerrevisions.apps", "apps/v1", "ControllerRevision", "old",
                        ",'labels':{'app':'a','controller-revision-hash':'h'}" OWNER("apps/v1", "DaemonSet", "ds"),
                        "'data':{'spec':{'template':{'metadata':{'labels':{'app':'a'}},'spec':{'z':1,'y':2},'$patch':'"
                        "replace'}}}"),
                 POD("a", ",'labels':{'app':'a','controller-revision-hash':'h'}" OWNER("apps/v1", "DaemonSet", "ds"),
                     "'nodeName':'n'", READY)},
     .has = {"'updatedNumberScheduled':1"}, .lacks = "create"},
    {"a daemon's toleration replaces the template's", &controller_daemonset, "ns/ds",
     .objects = {DAEMON_SET("", "'tolerations':[{'key':'node.kubernetes.io/"
                                "not-ready','operator':'Exists','effect':'NoExecute','tolerationSeconds':5}]"),
                 NODE("n", "")},
     .has = {"'tolerations':[{'key':'node.kubernetes.io/not-ready','operator':'Exists','effect':'NoExecute'},"}},
    {"a terminating Node keeps its daemon", &controller_daemonset, "ns/ds",
     .objects = {DAEMON_SET("", ""), "nodes {'metadata':{'name':'n'" GOING "}}"}, .has = {"'kind':'Pod'"}},
    {"a stuck pod holds up no update", &controller_daemonset, "ns/ds",
     .objects = {DAEMON_SET("'updateStrategy':{'rollingUpdate':{'maxUnavailable':2}},", ""), NODE("m", ""),
                 NODE("n", "'taints':[{'key':'k','effect':'NoExecute'}]"),
                 POD("a", OF_DAEMONS, "'nodeName':'m'", READY), POD("b", OF_DAEMONS GOING, "'nodeName':'n'", READY)},
     .has = {"delete ns/a"}},
    {"no surge on a node that takes no pods", &controller_daemonset, "ns/ds",
     .objects = {DAEMON_SET(SURGE, ""), NODE("n", "'taints':[{'key':'k','effect':'NoSchedule'}]"),
                 POD("a", OF_DAEMONS, "'nodeName':'n'", READY)},
     .has = {"delete ns/a"}, .lacks = "'kind':'Pod'"},
    {"a surge does not wait for a terminating pod", &controller_daemonset, "ns/ds",
     .objects = {DAEMON_SET(SURGE, ""), NODE("n", ""), POD("a", OF_DAEMONS GOING, "'nodeName':'n'", READY)},
     .has = {"'kind':'Pod'"}},
    {"an unused revision goes", &controller_daemonset, "ns/ds",
     .objects = {DAEMON_SET("'revisionHistoryLimit':0,", ""), OLD_REVISION}, .has = {"delete ns/old"}},
    {"a revision stays until its last pod is gone", &controller_daemonset, "ns/ds",
     .objects = {DAEMON_SET("'revisionHistoryLimit':0,", ""), OLD_REVISION,
                 POD("a", OF_OLD_DAEMONS GOING, "'nodeName':'n'", "'phase':'Failed'")},
     .lacks = "delete ns/old"},
    {"a failed daemon is a warning", &controller_daemonset, "ns/ds",
     .objects = {DAEMON_SET("", ""), NODE("n", ""), POD("a", OF_DAEMONS, "'nodeName':'n'", "'phase':'Failed'")},
     .has = {"delete ns/a", "'reason':'FailedDaemonPod'", "'type':'Warning'"}},

    {"a deleted claim wakes its StatefulSet", &controller_statefulset, .removed = true,
     .objects = {CLAIM(""), STATEFUL_SET("")},
     .has = {"'collisionCount':0", "'name':'a-b-my-db-0'", "waits create", "'generateName':'my-db-'"}},
    {"so does a stranger that frees a member's name", &controller_statefulset, .removed = true,
     .objects = {POD("my-db-0", GOING, "", READY), STATEFUL_SET("")}, .has = {"'kind':'Pod'"}},
    {"a pending member gets its deleted claim back", &controller_statefulset, .removed = true,
     .objects = {CLAIM(""), STATEFUL_SET(""), POD("my-db-0", OF_DB, "", "'phase':'Pending'")},
     .has = {"'name':'a-b-my-db-0'"}},
    {"a parallel update waits for a member that is being re-created", &controller_statefulset, "ns/my-db",
     .objects = {STATEFUL_SET("'replicas':2,'podManagementPolicy':'Parallel',"), POD("my-db-0", OF_DB, "", READY)},
     .has = {"'name':'my-db-1'"}, .lacks = "delete ns/my-db-0"},
    {"a set controls its claims", &controller_statefulset, "ns/my-db",
     .objects = {STATEFUL_SET(DELETES), CLAIM(""), POD("my-db-0", OF_DB, "", READY)},
     .has = {"patch ns/a-b-my-db-0", REFERENCE("apps/v1", "StatefulSet", "my-db")}},
    {"a new claim has its owner before its pod exists", &controller_statefulset, "ns/my-db",
     .objects = {STATEFUL_SET(DELETES)},
     .has = {"'name':'a-b-my-db-0'", REFERENCE("apps/v1", "StatefulSet", "my-db"), "waits create"}},
    {"so has an existing claim", &controller_statefulset, "ns/my-db", .objects = {STATEFUL_SET(DELETES), CLAIM("")},
     .has = {"patch ns/a-b-my-db-0", REFERENCE("apps/v1", "StatefulSet", "my-db"), "'kind':'Pod'"}},
    {"the claim of another's pod gains no owner", &controller_statefulset, "ns/my-db",
     .objects = {STATEFUL_SET(DELETES), CLAIM(""), POD("my-db-0", "", "", READY)}, .lacks = "patch ns/a-b-my-db-0"},
    {"a claim gains no owner before its member's turn", &controller_statefulset, "ns/my-db",
     .objects = {STATEFUL_SET(DELETES "'replicas':2,"), CLAIM_OF("1", ""), POD("my-db-1", OF_DB, "", READY)},
     .lacks = "patch ns/a-b-my-db-1"},
    {"parallel members have no turns", &controller_statefulset, "ns/my-db",
     .objects = {STATEFUL_SET(DELETES "'replicas':2,'podManagementPolicy':'Parallel',"), CLAIM_OF("1", ""),
                 POD("my-db-1", OF_DB, "", READY)},
     .has = {"patch ns/a-b-my-db-1"}},
    {"a retained claim loses its owner at once", &controller_statefulset, "ns/my-db",
     .objects = {STATEFUL_SET("'replicas':2,"), CLAIM_OF("1", OWNER("apps/v1", "StatefulSet", "my-db")),
                 POD("my-db-1", OF_DB, "", READY)},
     .has = {"patch ns/a-b-my-db-1", "'ownerReferences':null"}},
    {"another controller keeps its claim", &controller_statefulset, "ns/my-db",
     .objects = {STATEFUL_SET(DELETES), CLAIM(OWNER("v1", "ConfigMap", "c")), POD("my-db-0", OF_DB, "", READY)},
     .has = {"ConflictingController"}, .lacks = "patch ns/a-b-my-db-0"},
    {"no member starts on a condemned claim", &controller_statefulset, "ns/my-db",
     .objects = {STATEFUL_SET(DELETES), CLAIM(OWNER("v1", "Pod", "my-db-0"))}, .lacks = "'kind':'Pod'"},
    {"a member gets its name label back", &controller_statefulset, "ns/my-db",
     .objects = {STATEFUL_SET(""), CLAIM(""), POD("my-db-0", OF_DB, "", READY)},
     .has = {"patch ns/my-db-0", "'statefulset.kubernetes.io/pod-name':'my-db-0'"}},
    {"a failed orphan is adopted", &controller_statefulset, "ns/my-db",
     .objects = {STATEFUL_SET(""), POD("my-db-0", LABELED, "", "'phase':'Failed'")},
     .has = {"patch ns/my-db-0", "'kind':'StatefulSet'"}},

    {"a pod without labels and Job is released", &controller_job, .objects = {POD("a", TRACKED, "", READY)},
     .has = {RELEASED}},
    {"a deleted Job's pod is released", &controller_job, .removed = true,
     .objects = {JOB("", ""), POD("a", OF_JOB, "", READY)}, .has = {"if-gone patch ns/a", RELEASED}},
    {"a pod that is about to be adopted stays tracked", &controller_job,
     .objects = {POD("a", LABELED TRACKED, "", READY), JOB("", "")}, .has = {"'kind':'Job'"}, .lacks = RELEASED},
    {"an adopted pod becomes tracked", &controller_job, "ns/j",
     .objects = {JOB("", ""), POD("a", LABELED ",'finalizers':['a.com/b']", "", READY)},
     .has = {"patch ns/a", "'kind':'Job'", "'finalizers':['a.com/b','batch.kubernetes.io/job-tracking']"}},
    {"a pod that a suspension deleted is no failure of its index", &controller_job, "ns/j",
     .objects = {JOB(INDEXED "'backoffLimitPerIndex':1,", ""),
                 POD("a",
                     ",'labels':{'app':'a','batch.kubernetes.io/job-completion-index':'0'}" GOING OWNER("batch/v1",
                                                                                                        "Job", "j"),
                     "", "'phase':'Failed'")},
     .has = {"'generateName':'j-0-'"}, .lacks = "index-failure-count':'1'"},
    {"a terminating pod without its labels is disowned", &controller_job, "ns/j",
     .objects = {JOB("", ""), POD("a", GOING TRACKED OWNER("batch/v1", "Job", "j"), "", READY)},
     .has = {"'ownerReferences':null"}},
    {"the restarts of all containers add up", &controller_job, "ns/j",
     .objects = {JOB("'backoffLimit':3,", ""), POD("a", OF_JOB, "",
                                                   "'initContainerStatuses':[{'restartCount':1}],'containerStatuses':[{"
                                                   "'restartCount':1},{'restartCount':1}]")},
     .has = {"BackoffLimitExceeded"}},
    {"a smaller Job keeps its low indexes", &controller_job, "ns/j",
     .objects = {JOB(INDEXED, ""), POD("a", INDEX("0"), "", ""), POD("b", INDEX("1"), "", ""),
                 POD("c", INDEX("2"), "", READY)},
     .has = {"delete ns/c"}, .lacks = "delete ns/a"},
    {"an index has one pod", &controller_job, "ns/j",
     .objects = {JOB(INDEXED, ""), POD("a", INDEX("0"), "", READY), POD("b", INDEX("0"), "", "")},
     .has = {"delete ns/b"}},
    {"an ignored failure is not the index's", &controller_job, "ns/j",
     .objects = {JOB(INDEXED "'backoffLimitPerIndex':1,'podFailurePolicy':{'rules':[{'action':'Ignore','"
                             "onPodConditions':[{'type':'DisruptionTarget'}]}]},",
                     ""),
                 POD("a", INDEX("0"), "", "'phase':'Failed'," MARKED(""))},
     .has = {"index-failure-count':'0'", "index-ignored-failure-count':'1'", "'failedIndexes':''"}, .lacks = RELEASED},
    {"pods that outlive a success are no failures", &controller_job, "ns/j",
     .objects = {JOB(INDEXED "'successPolicy':{'rules':[{'succeededCount':1}]},", "'completedIndexes':'0'"),
                 POD("b", INDEX("1"), "", READY)},
     .has = {RELEASED, "waits delete ns/b"}},
    {"a Job does not complete by orphaning its pods", &controller_job, "ns/j",
     .objects = {OBJECT("jobs.batch", "batch/v1", "Job", "j", GOING ",'finalizers':['orphan']",
                        "'spec':{'parallelism':2," TEMPLATE("") "},'status':{'succeeded':1,'active':1}"),
                 POD("a", LABELED, "", READY)},
     .has = {"update ns/j"}, .lacks = "Complet"},
    {"a failure outranks a success", &controller_job, "ns/j",
     .objects = {JOB(INDEXED "'backoffLimit':0,'successPolicy':{'rules':[{'succeededCount':1}]},",
                     "'completedIndexes':'0','failed':1")},
     .has = {"BackoffLimitExceeded"}},

    {"@every keeps its beat", &controller_cronjob, "ns/c",
     .objects = {CRON_JOB("'schedule':'@every 2m'", "'lastScheduleTime':'2023-11-14T21:00:00Z'")},
     .has = {"'lastScheduleTime':'2023-11-14T22:12:00Z'", "again 40000"}},
    {"a Job's time is in the CronJob's zone", &controller_cronjob, "ns/c",
     .objects = {CRON_JOB("'schedule':'0 * * * *','timeZone':'posix/Europe/Rome'",
                          "'lastScheduleTime':'2023-11-14T21:00:00Z'")},
     .has = {"scheduled-timestamp':'2023-11-14T23:00:00+01:00'"}},
    {"a Job gets only the template's labels and annotations", &controller_cronjob, "ns/c",
     .objects = {OBJECT("cronjobs.batch", "batch/v1", "CronJob", "c", "",
                        "'spec':{'schedule':'0 * * * *','jobTemplate':{'metadata':{'finalizers':['a.com/b']" LABELED
                        "},'spec':{}}},'status':{'lastScheduleTime':'2023-11-14T21:00:00Z'}")},
     .has = {"'kind':'Job','metadata':{'labels':{'app':'a'},'name':'c-"}},
    {"a refused Job does not hold up the history's clean-up", &controller_cronjob, "ns/c", .failures = REFUSED,
     .objects = {HOURLY_WITHOUT_HISTORY, COMPLETE_JOB(OWNER("batch/v1", "CronJob", "c"))}, .has = {"delete ns/j"},
     .lacks = "create"},
    {"then it is tried again", &controller_cronjob, "ns/c", .failures = REFUSED, .objects = {HOURLY_WITHOUT_HISTORY},
     .has = {"create", "waits update ns/c", "22:00:00Z"}},
    {"a Job that the CronJob does not control is not its history", &controller_cronjob, "ns/c",
     .objects = {HOURLY_WITHOUT_HISTORY,
                 COMPLETE_JOB(",'ownerReferences':[{'kind':'CronJob','name':'c','uid':'u-c'}]")},
     .lacks = "delete"},
    {"a deleted Job is reported", &controller_cronjob, "ns/c",
     .objects = {CRON_JOB("'schedule':'@daily','suspend':true", "'active':[{'name':'j','uid':'u'}]")},
     .has = {"MissingJob"}},

    {"a pod without a node fails before it goes", &controller_pod_gc,
     .objects = {POD("a", GOING TRACKED, "", "'phase':'Pending'")}, .has = {"'phase':'Failed'", "waits delete ns/a"},
     .lacks = "DisruptionTarget"},
    {"the collector has seen the generation of a pod that it fails", &controller_pod_gc,
     .objects = {POD("a", GOING TRACKED ",'generation':3", "", "'phase':'Pending'")},
     .has = {"'phase':'Failed','observedGeneration':3"}},
    {"a lost node is a disruption", &controller_pod_gc, .later_s = 40,
     .objects = {POD("a", "", "'nodeName':'n'", READY)},
     .has = {"if-gone status ns/a", "'phase':'Failed'", "DeletionByPodGC", "if-gone delete ns/a"}},
    {"a taint is a disruption", &controller_taint_eviction,
     .objects = {POD("a", "", "'nodeName':'n'", READY), NODE("n", "'taints':[{'key':'k','effect':'NoExecute'}]")},
     .has = {"DeletionByTaintManager", "waits delete ns/a"}},
    {"so it is for a terminating pod", &controller_taint_eviction,
     .objects = {POD("a", GOING, "'nodeName':'n'", READY), NODE("n", "'taints':[{'key':'k','effect':'NoExecute'}]")},
     .has = {"DeletionByTaintManager"}},
    {"a new pod gets its whole toleration", &controller_taint_eviction,
     .objects = {POD("a", ",'creationTimestamp':'2023-11-14T22:13:20Z'",
                     "'nodeName':'n','tolerations':[{'operator':'Exists','tolerationSeconds':5}]", READY),
                 NODE("n", "'taints':[{'key':'k','effect':'NoExecute','timeAdded':'2020-01-01T00:00:00Z'}]")},
     .has = {"again 5001"}},
    {"a disruption that came to nothing is reset", &controller_stale_disruption,
     .objects = {POD("a", "", "", MARKED("2023-11-14T22:11:00Z"))},
     .has = {"'type':'DisruptionTarget','status':'False'"}},
    {"a recent one stays", &controller_stale_disruption, .objects = {POD("a", "", "", MARKED("2023-11-14T22:13:00Z"))},
     .has = {"again 100001"}},

    {"a node that reports itself unready keeps its pods ready", &controller_node_lifecycle,
     .objects = {"nodes "
                 "{'metadata':{'name':'n','creationTimestamp':'2023-11-14T22:13:20Z'},'status':{'conditions':[{'type':'"
                 "Ready','status':'False'}]}}",
                 POD("a", "", "'nodeName':'n'", READY)},
     .has = {"node.kubernetes.io/not-ready"}, .lacks = "status ns/a"},

    {"a quota waits for a stuck pod to stop counting", &controller_resourcequota, "ns/q",
     .objects = {OBJECT("resourcequotas", "v1", "ResourceQuota", "q", "", "'spec':{'hard':{'pods':'1'}}"),
                 POD("a", GOING ",'deletionGracePeriodSeconds':30", "", READY)},
     .has = {"'used':{'pods':'1'}", "again 10001"}},

    {"the autoscaler of a custom resource is a rival", &controller_horizontalpodautoscaler, "ns/x",
     .objects = {AUTOSCALER("x", "", "apps/v1", "Deployment", "d"), AUTOSCALER("y", "", "example.com/v1", "Herd", "h"),
                 DEPLOYMENT, HERD, POD("a", LABELED, "", READY)},
     .has = {"AmbiguousSelector"}},
    {"a disabled autoscaler forgets its recommendations", &controller_horizontalpodautoscaler, "ns/x",
     .objects = {AUTOSCALER("x", ",'annotations':{'keelson.io/recommendations':'9@1'}", "apps/v1", "ReplicaSet", "r"),
                 REPLICA_SET("", "0", "")},
     .has = {"ScalingDisabled"}, .lacks = "9@1"},

    {"a budget reads a custom resource's scale", &controller_disruption, "ns/b",
     .objects = {BUDGET, POD("a", LABELED OWNER("example.com/v1", "Herd", "h"), "", READY),
                 AUTOSCALER_SCALES
                 " {'metadata':{'name':'herds.example.com:h','namespace':'ns','uid':'u-h'},'spec':{'replicas':2}}"},
     .has = {"'desiredHealthy':1,'expectedPods':2"}},
    {"a budget warns of pods without a controller", &controller_disruption, "ns/b",
     .objects = {BUDGET, POD("a", LABELED, "", READY)}, .has = {"UnmanagedPods"}},

    {"Endpoints have a trigger time and a sidecar's port", &controller_endpoints, "ns/s",
     .objects = {SERVICE(",'creationTimestamp':'2023-01-01T00:00:00Z'",
                         "'selector':{'app':'a'},'ports':[{'port':80,'targetPort':'web'}]"),
                 POD("a", LABELED,
                     "'initContainers':[{'restartPolicy':'Always','ports':[{'name':'web','containerPort':81}]}]",
                     "'podIP':'10.1.0.1'," READY)},
     .has = {"last-change-trigger-time':'2023-01-01T00:00:00Z'", "'port':81"}},
    {"a terminating Service's Endpoints follow its pods", &controller_endpoints,
     .objects = {POD("a", LABELED, "'nodeName':'n'", READY), SERVICE(GOING, "'selector':{'app':'a'}"),
                 ENDPOINTS("", "'subsets':[{}]")},
     .has = {"update ns/s"}},
    {"manual Endpoints go with their Service", &controller_endpoints, .removed = true,
     .objects = {SERVICE("", "'ports':[]"), ENDPOINTS("", "'subsets':[]")}, .has = {"if-gone delete ns/s"}},
    {"manual Endpoints may come first", &controller_endpoints, .objects = {ENDPOINTS("", "'subsets':[]")},
     .lacks = "delete"},
    {"annotations are mirrored", &controller_endpointslice_mirror, "ns/s",
     .objects = {SERVICE("", "'ports':[]"),
                 ENDPOINTS(",'annotations':{'a':'b'}", "'subsets':[{'addresses':[{'ip':'10.1.0.1'}]}]")},
     .has = {"'annotations':{'a':'b'}"}},
    {"older Endpoints get their label", &controller_endpoints, "ns/s",
     .objects = {SERVICE("", "'selector':{'app':'a'}"), ENDPOINTS("", "'x':0")},
     .has = {"update ns/s", "'endpoints.kubernetes.io/managed-by':'endpoint-controller'"}},
    {"and then rest", &controller_endpoints, "ns/s",
     .objects = {SERVICE("", "'selector':{'app':'a'}"),
                 ENDPOINTS(",'labels':{'endpoints.kubernetes.io/managed-by':'endpoint-controller'}", "'x':0")},
     .lacks = "update"},
    {"that label is not mirrored", &controller_endpointslice_mirror, "ns/s",
     .objects = {SERVICE("", "'ports':[]"),
                 ENDPOINTS(",'labels':{'endpoints.kubernetes.io/managed-by':'endpoint-controller'}",
                           "'subsets':[{'addresses':[{'ip':'10.1.0.1'}]}]")},
     .has = {"create"}, .lacks = "endpoint-controller"},
    {"the same zone", &controller_endpointslice, "ns/s", .objects = {NEAR("", "PreferSameZone"), ZONED, BACKEND},
     .has = {"'hints':{'forZones':[{'name':'z'}]}"}},
    {"the same node", &controller_endpointslice, "ns/s", .objects = {NEAR("", "PreferSameNode"), ZONED, BACKEND},
     .has = {"'hints':{'forZones':[{'name':'z'}],'forNodes':[{'name':'n'}]}"}},
    {"the same node without zones", &controller_endpointslice, "ns/s",
     .objects = {NEAR("", "PreferSameNode"), "nodes {'metadata':{'name':'n'}}", BACKEND},
     .has = {"'hints':{'forNodes':[{'name':'n'}]}"}},
    {"the topology mode comes first", &controller_endpointslice, "ns/s",
     .objects = {NEAR(",'annotations':{'service.kubernetes.io/topology-mode':'Auto'}", "PreferSameNode"), ZONED,
                 BACKEND},
     .has = {"create"}, .lacks = "forNodes"},

    {"pods go first", &controller_namespace, "ns", .objects = {ENDING, MAP, POD("a", "", "", READY)},
     .has = {"clear /api/v1/namespaces/ns/pods"}, .lacks = "configmaps"},
    {"a held pod holds everything", &controller_namespace, "ns",
     .objects = {ENDING, MAP, POD("a", GOING TRACKED, "", READY)},
     .has = {"NamespaceDeletionContentFailure", "remaining: pods. has 1 resource instances'"}, .lacks = "clear"},
    {"the server confirms that they are gone", &controller_namespace, "ns", .objects = {ENDING, MAP},
     .has = {"if-empty clear /api/v1/namespaces/ns/configmaps"}},
    {"an index awaits no successor in a terminating namespace", &controller_job,
     .objects = {ENDING, JOB(INDEXED "'backoffLimitPerIndex':1,", ""),
                 POD("a", INDEX("0") GOING, "", "'phase':'Failed'")},
     .has = {"'uncountedTerminatedPods':{'failed':['u-a']}"}},
    {"a suspended Job loses its start time", &controller_job, "ns/j",
     .objects = {JOB("'suspend':true,", "'startTime':'2023-11-14T22:00:00Z'")}, .has = {"update ns/j", "JobSuspended"},
     .lacks = "startTime"},

    {"terminating pods are counted until they have ended", &controller_replicaset, "ns/r",
     .objects = {REPLICA_SET("", "0", ""), POD("a", OF_SET GOING, "", READY),
                 POD("b", OF_SET GOING, "", "'phase':'Failed'"),
                 POD("c", OWNER("apps/v1", "ReplicaSet", "r") GOING, "", READY)},
     .has = {"'terminatingReplicas':1"}},
    {"but not among older masters", &controller_replicaset, "ns/r", .mixed = true,
     .objects = {REPLICA_SET("", "0", "'replicas':0,'observedGeneration':0")}, .lacks = "update"},
    {"a count that exists stays true", &controller_replicaset, "ns/r", .mixed = true,
     .objects = {REPLICA_SET("", "0", "'terminatingReplicas':1")}, .has = {"'terminatingReplicas':0"}},
    {"a Deployment sums them", &controller_deployment, "ns/d",
     .objects = {DEPLOYMENT, REPLICA_SET(OF_DEPLOYMENT, "1", "'observedGeneration':1,'terminatingReplicas':2")},
     .has = {"update ns/d", "'terminatingReplicas':2"}},
    {"unless a set has not counted", &controller_deployment, "ns/d",
     .objects = {DEPLOYMENT, REPLICA_SET(OF_DEPLOYMENT, "1", "'observedGeneration':1")}, .has = {"update ns/d"},
     .lacks = "terminatingReplicas"},
    {"or masters are mixed", &controller_deployment, "ns/d", .mixed = true, .objects = {DEPLOYMENT},
     .has = {"update ns/d"}, .lacks = "terminatingReplicas"},

    {"a class gets its finalizer", &controller_attributes_class_protection, .objects = {GOLD("")},
     .has = {"['kubernetes.io/vac-protection']"}},
    {"a class goes after its last claim", &controller_attributes_class_protection, .removed = true, .later_s = 2,
     .objects = {PVC("", WANTS_GOLD, ""), GOLD(HELD GOING)}, .has = {"patch gold", RELEASED}},
    {"a claim holds it", &controller_attributes_class_protection, "gold", .later_s = 2,
     .objects = {GOLD(HELD GOING), PVC("", WANTS_GOLD, "")}, .lacks = RELEASED},
    {"so does a claim that is leaving it", &controller_attributes_class_protection, "gold", .later_s = 2,
     .objects = {GOLD(HELD GOING), PVC("", "", "'currentVolumeAttributesClassName':'gold'")}, .lacks = RELEASED},
    {"and a volume", &controller_attributes_class_protection, "gold", .later_s = 2,
     .objects = {GOLD(HELD GOING), PV("", WANTS_GOLD)}, .lacks = RELEASED},
    {"a claim takes a volume of its attributes", &controller_persistentvolume_binder, "ns/c",
     .objects = {PVC("", WANTS_GOLD, PENDING), PV("", WANTS_GOLD)}, .has = {"update v"}},
    {"and no other", &controller_persistentvolume_binder, "ns/c", .objects = {PVC("", "", PENDING), PV("", WANTS_GOLD)},
     .lacks = "update v"},
    {"not even a reserved one", &controller_persistentvolume_binder, "ns/c",
     .objects = {PVC("", WANTS_GOLD, PENDING), PV("", "'claimRef':{'namespace':'ns','name':'c'}")},
     .lacks = "update v"},
    {"or a named one", &controller_persistentvolume_binder, "ns/c",
     .objects = {PVC("", WANTS_GOLD ",'volumeName':'v'", PENDING), PV("", "")},
     .has = {"volumeAttributesClassName does not match"}},
    {"the binding sets the current class", &controller_persistentvolume_binder, "ns/c",
     .objects = {PVC(",'annotations':{'pv.kubernetes.io/bind-completed':'yes'}", WANTS_GOLD ",'volumeName':'v'",
                     PENDING),
                 PV("",
                    WANTS_GOLD ",'accessModes':[],'capacity':{},'claimRef':{'namespace':'ns','name':'c','uid':'u-c'}")},
     .has = {"'currentVolumeAttributesClassName':'gold'"}},
    {"a directory has no attributes", &controller_local_path, "ns/c",
     .objects =
         {PVC("", WANTS_GOLD ",'storageClassName':'s','accessModes':['ReadWriteOnce']", PENDING),
          "storageclasses.storage.k8s.io "
          "{'metadata':{'name':'s'},'provisioner':'keelson.io/local-path','volumeBindingMode':'WaitForFirstConsumer'}"},
     .has = {"ProvisioningFailed", "volumeAttributesClassName is not supported"}},
    {"nor can it get any", &controller_local_path, "ns/c",
     .objects = {PVC("", WANTS_GOLD ",'volumeName':'v'", ""),
                 PV(",'annotations':{'pv.kubernetes.io/provisioned-by':'keelson.io/local-path'}", "")},
     .has = {"VolumeModifyFailed"}},

    {"a node gets its TTL", &controller_node_ttl, .objects = {NODE("n", "")},
     .has = {"patch n", "'node.alpha.kubernetes.io/ttl':'0'"}},
    {"a longer one in a larger cluster", &controller_node_ttl, .nodes = 100, .objects = {NODE("n", "")},
     .has = {"ttl':'15'"}, .lacks = "patch more"},
    {"it stays while the cluster shrinks a little", &controller_node_ttl, "*", .nodes = 89, .objects = {NODE("n", "")},
     .lacks = "patch more"},
    {"and then changes on all nodes", &controller_node_ttl, .removed = true, .nodes = 89, .objects = {NODE("n", "")},
     .has = {"patch more-88", "ttl':'0'"}},
};

/* --- the runner --- */

static const struct resource herds = {
    "herds.example.com", "/apis/example.com/v1", "herds", "example.com/v1", "Herd", true, NULL};
static const struct resource *const discovered[] = {&herds};

static struct cache *(*built_in_cache)(const struct view *v, const char *resource);

static struct cache *any_cache(const struct view *v, const char *resource)
{
    return resource_find(resource) == NULL ? NULL : built_in_cache(v, resource);
}

static uint64_t version_among_older_masters(const struct view *v, const char *resource)
{
    (void)v;
    return !resource_find(resource)->seen->late;
}

static void swap_quotes(char *text, char from, char to)
{
    for (char *c = strchr(text, from); c != NULL; c = strchr(c + 1, from))
        *c = to;
}

/* Cuts `text` behind the name of its resource. */
static struct object *add_object(struct fake_view *v, char *text)
{
    char *json = strchr(text, ' ');
    *json++ = '\0';
    swap_quotes(json, '\'', '"');
    return fake_view_add(v, text, "%s", json);
}

static void print_plan(const struct plan *p, struct buf *out)
{
    static const char *const verbs[] = {
        [PLAN_CREATE] = "create",       [PLAN_UPDATE] = "update", [PLAN_PATCH] = "patch",
        [PLAN_PATCH_STATUS] = "status", [PLAN_DELETE] = "delete", [PLAN_DELETE_COLLECTION] = "clear",
        [PLAN_FINALIZE] = "finalize",   [PLAN_EVENT] = "event",
    };
    for (const struct plan_action *a = p->actions; p->count > 0 && a < p->actions + p->count; a++) {
        buf_printf(out, "%s%s%s %s ", a->waits ? "waits " : "",
                   a->owner_count > 0 ? "if-gone "
                   : a->empty != NULL ? "if-empty "
                                      : "",
                   verbs[a->kind],
                   a->kind == PLAN_DELETE_COLLECTION ? a->path
                   : a->key == NULL                  ? ""
                                                     : a->key);
        json_print(a->body, out);
        buf_append_char(out, '\n');
    }
    buf_printf(out, "again %llu\n", (unsigned long long)p->again_ms);
}

/* A set's first plan only creates its revision, so the second plan is printed, too. */
static void reconcile(struct fake_view *v, const struct controller *c, const char *key, struct buf *out)
{
    struct plan *p = fake_view_reconcile(v, c, key);
    const struct plan_action *a = fake_plan_find(p, PLAN_CREATE, 0);
    print_plan(p, out);
    if (a != NULL && strcmp(a->resource, "controllerrevisions.apps") == 0) {
        struct buf text = {0};
        json_print(a->body, &text);
        fake_view_add(v, a->resource, "%.*s", SLICE_ARGS(buf_slice(&text)));
        buf_release(&text);
        plan_free(p);
        p = fake_view_reconcile(v, c, key);
        print_plan(p, out);
    }
    plan_free(p);
}

static void play(const struct row *row, struct buf *out)
{
    struct fake_view v;
    struct arena arena = {0};
    struct buf keys = {0};
    fake_view_init(&v);
    built_in_cache = v.view.cache;
    v.view.cache = any_cache;
    fake_view_discover(&v, discovered);
    v.view.failures = slice_str(row->failures == NULL ? "" : row->failures);
    char *resource = arena_strdup(&arena, slice_str(row->objects[0]));
    struct object *first = object_ref(add_object(&v, resource));
    for (size_t i = 1; i < ARRAY_LEN(row->objects) && row->objects[i] != NULL; i++)
        add_object(&v, arena_strdup(&arena, slice_str(row->objects[i])));
    for (size_t i = 0; i < row->nodes; i++)
        fake_view_add(
            &v, "nodes",
            "{\"metadata\":{\"name\":\"more-%zu\",\"annotations\":{\"node.alpha.kubernetes.io/ttl\":\"15\"}}}", i);
    v.view.version = row->mixed ? version_among_older_masters : NULL;
    if (first->node.size > 0)
        (void)view_absent_since_us(&v.view, first->node);
    v.view.wall_us += row->later_s * 1000000;
    if (row->removed)
        fake_view_remove(&v, resource, first->key);
    if (row->key == NULL)
        fake_view_keys(&v, row->controller, resource, first, &keys);
    for (struct slice rest = row->key != NULL ? slice_str(row->key) : buf_slice(&keys); rest.size > 0;)
        reconcile(&v, row->controller, arena_strdup(&arena, slice_cut(&rest, ' ')), out);
    buf_append(out, "", 1);
    swap_quotes(out->data, '"', '\'');
    object_unref(first);
    buf_release(&keys);
    arena_clear(&arena);
    fake_view_release(&v);
}

static void plans(void **state)
{
    size_t wrong = 0;
    (void)state;
    for (const struct row *row = rows; row < rows + ARRAY_LEN(rows); row++) {
        struct buf plan = {0};
        play(row, &plan);
        const char *at = plan.data;
        for (size_t i = 0; at != NULL && i < ARRAY_LEN(row->has) && row->has[i] != NULL; i++)
            at = strstr(at, row->has[i]);
        if (at == NULL || (row->lacks != NULL && strstr(plan.data, row->lacks) != NULL)) {
            (void)fprintf(stderr, "%s:\n%s", row->name, plan.data);
            wrong++;
        }
        buf_release(&plan);
    }
    assert_int_equal(wrong, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(plans)};
    return RUN_TESTS(tests);
}
