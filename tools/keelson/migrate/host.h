/* What one master does in a move. The first master asks each with `keelson migrate host VERB`, also itself.
 *
 * MOVE_DIRECTORY has its files:
 *   record      how far this master is (phases.h)
 *   plan        JSON: `masters` with the result of each survey, the own name `self`, the time `began`, the `handover`,
 *               and for the built-in roles and bindings their `formerSizes` and keelson's `additions`
 *   NAME.yaml   kubeadm's four manifests
 *   etcdutl     from etcd's container, for the way back
 *   etcd.db     the data on its way, in either direction */
#ifndef TOOLS_KEELSON_MIGRATE_HOST_H
#define TOOLS_KEELSON_MIGRATE_HOST_H

#include "common/mem.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/migrate/phases.h"
#include "tools/keelson/migrate/static_pod.h"
#include "tools/keelson/settings/plan.h"

#define MOVE_DIRECTORY KEELSON_STATE_DIR "/migration"
#define MOVE_PLAN MOVE_DIRECTORY "/plan"
#define MOVE_SNAPSHOT MOVE_DIRECTORY "/etcd.db"
#define MOVE_ETCDUTL MOVE_DIRECTORY "/etcdutl"
#define MOVE_CONFIRMED MOVE_DIRECTORY "/confirm.yaml"
#define MOVE_STORE KEELSON_STATE_DIR "/data/master/store"
#define KUBEADM_MANIFESTS "/etc/kubernetes/manifests"
#define KUBEADM_START_MS 300000 /* the kubelet may have to pull the image again */
#define KUBEADM_CONFIG "/api/v1/namespaces/kube-system/configmaps/kubeadm-config"

struct move_host {
    struct json_doc *doc;
    struct arena memory;
    struct cluster cluster; /* at first only its directory and programs */
    struct move_record record;
    struct json *plan;
    struct static_pod pods[COMPONENTS];
};

/* --- host.c --- */

int move_host_serve(struct move_host *h, const char *verb, const char *argument, struct err *reterr);
const char *move_action_text(enum move_action action);

/* --- records.c --- */

int move_host_init(struct move_host *h, struct err *reterr); /* release it in any case */
void move_host_release(struct move_host *h);
/* Waits for the step in progress, and reads the record. Returns a descriptor to close. */
int move_host_lock(struct move_host *h, struct err *reterr);
int move_record_write(struct move_host *h, const struct move_record *r, struct err *reterr);
struct json *move_record_to_json(struct json_doc *d, const struct move_record *r);
int move_record_from_json(const struct json *object, struct move_record *ret, struct err *reterr);
int move_plan_read(struct move_host *h, struct err *reterr);
int move_plan_write(struct move_host *h, struct err *reterr);
void move_files_remove(struct move_host *h); /* all but the record */
bool move_is_first(const struct move_host *h);

/* These results live as long as `h`. */
const char *move_json_text(struct move_host *h, const struct json *value);
int move_file_read(struct move_host *h, const char *path, struct slice *ret, struct err *reterr);
const char *move_program(struct move_host *h, const char *name); /* the path of one of keelson's */

/* Polls until the response is 200. It closes `a`. */
int move_await(struct api *a, const char *path, unsigned timeout_ms, struct err *reterr);

/* --- regroup.c: `names` is an array of the masters that are left, with the one that leads the move first --- */

/* Changes the plan and the record in memory. False: they are as before. */
bool move_regroup(struct move_host *h, const struct json *names);
int move_regroup_durably(struct move_host *h, const char *names, struct err *reterr);

/* --- kubeadm_pods.c --- */

int kubeadm_read(struct move_host *h, const char *directory, struct err *reterr); /* sets `pods` */
int kubeadm_save(struct move_host *h, struct err *reterr);
const char *kubeadm_manifest(struct move_host *h, const char *directory, enum component which);
const char *kubeadm_checksum(struct move_host *h, struct slice manifest);
int kubeadm_process(struct move_host *h, enum component which, struct err *reterr); /* its ID, or 0 */
const char *kubeadm_address(const struct move_host *h);
/* A client of this master's kube-apiserver or etcd. NULL: the credentials cannot be read. */
struct api *kubeadm_connect(struct move_host *h, enum component which, struct err *reterr);
int kubeadm_await(struct move_host *h, enum component which, unsigned timeout_ms, struct err *reterr);
void kubeadm_await_etcd_turn(struct move_host *h); /* until the previous master's etcd listens, for a limited time */
int kubeadm_start(struct move_host *h, enum component which, struct slice manifest, struct err *reterr);

int kubeadm_stop_api(struct move_host *h, struct err *reterr);
int kubeadm_stop_etcd(struct move_host *h, struct err *reterr);
int kubeadm_start_old_etcd(struct move_host *h, struct err *reterr);
int kubeadm_start_api(struct move_host *h, struct err *reterr);

/* --- etcd.c --- */

int etcd_find_tool(struct move_host *h, const char **ret, struct err *reterr); /* an etcdutl that runs on this host */
int etcd_keep_tool(struct move_host *h, struct err *reterr);
int etcd_new_manifest(struct move_host *h, struct slice *ret, struct err *reterr);

int etcd_save(struct move_host *h, struct err *reterr);
int etcd_restore(struct move_host *h, struct err *reterr);
int etcd_start_new(struct move_host *h, struct err *reterr);

/* --- master.c: keelson's side --- */

/* Makes a store's directory of MOVE_SNAPSHOT. With NULL, it only checks the data. */
int master_read_snapshot(struct move_host *h, const char *directory, struct err *reterr);

int master_prepare(struct move_host *h, struct err *reterr);
int master_import(struct move_host *h, struct err *reterr);
int master_start_store(struct move_host *h, struct err *reterr);
int master_start(struct move_host *h, struct err *reterr);
int master_stop(struct move_host *h, struct err *reterr);
int master_export(struct move_host *h, struct err *reterr);
int master_stop_store(struct move_host *h, struct err *reterr);
int master_uninstall(struct move_host *h, struct err *reterr);

/* --- tidy.c --- */

/* kubeadm refuses to join or upgrade a node if kubeadm-config names a version two below its own. */
int move_record_version(struct move_host *h, const char *version, struct err *reterr);
/* keelson's API server appends rules and subjects to the built-in roles and bindings. These two record them in the plan,
 * before the move and after that server's first start, so that move_tidy removes nothing of an administrator. */
int move_note_former_roles(struct move_host *h, struct api *a, struct err *reterr);
int move_note_additions(struct move_host *h, struct api *a, struct err *reterr);
int move_tidy(struct move_host *h, struct err *reterr);

/* --- survey.c: both change nothing, and give `out` the arrays `notes` and `refusals` --- */

/* `endpoint` is the name or address at whose port 6443 clients reach the cluster, or "". */
int survey_for_keelson(struct move_host *h, const char *endpoint, struct json *out, struct err *reterr);
int survey_for_kubeadm(struct move_host *h, struct json *out, struct err *reterr);

#endif
