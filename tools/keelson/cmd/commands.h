/* The commands of `keelson`, in the order of the table in keelson.c, which calls them. Each returns an exit code. */
#ifndef TOOLS_KEELSON_CMD_COMMANDS_H
#define TOOLS_KEELSON_CMD_COMMANDS_H

#include "tools/keelson/caller/cli.h"

#define KEELSON_INIT_USAGE                                                                                             \
    "init [--config FILE] [--name k8s.example.com] [--virtual-address IP] [--address IP] [--pods]"
int keelson_init(struct keelson_args a);
#define KEELSON_JOIN_USAGE                                                                                             \
    "join [https://HOST:6443 --token TOKEN --ca-hash sha256:… [--master|--witness]] [--address IP]"
int keelson_join(struct keelson_args a);
#define KEELSON_CONFIG_USAGE "config check [FILE] | show [FILE] | apply FILE"
int keelson_config(struct keelson_args a);
#define KEELSON_TOKEN_USAGE "token [--master] [--valid 24h]"
int keelson_token(struct keelson_args a);
#define KEELSON_MASTER_USAGE "master list | remove NAME|ADDRESS|ID"
int keelson_master(struct keelson_args a);
#define KEELSON_NODE_USAGE "node drain NAME | resume NAME"
int keelson_node(struct keelson_args a);
#define KEELSON_INGRESS_USAGE "ingress on | off | check [FILE]"
int keelson_ingress(struct keelson_args a);
#define KEELSON_UPGRADE_USAGE "upgrade [--dry-run] [--to DIR] | upgrade --all [--package FILE] [--roll-back]"
int keelson_upgrade(struct keelson_args a);
#define KEELSON_KUBECONFIG_USAGE "kubeconfig [--user ann] [--group dev] [--valid 8h]"
int keelson_kubeconfig(struct keelson_args a);
#define KEELSON_PKI_USAGE "pki rotate-ca [--finish [--force]]"
int keelson_pki(struct keelson_args a);
#define KEELSON_SNAPSHOT_USAGE                                                                                         \
    "snapshot save FILE | list | verify FILE [--key KEY] | restore FILE [--key KEY] [--at TIME] [--address IP] "       \
    "[--pods] --trial|--take-over"
int keelson_snapshot(struct keelson_args a);
#define KEELSON_MIGRATE_USAGE "migrate from-kubeadm | confirm | back [--dry-run] [--yes]"
int keelson_migrate(struct keelson_args a);
#define KEELSON_RECOVER_USAGE "recover"
int keelson_recover(struct keelson_args a);
#define KEELSON_RUN_USAGE "run PROCESS [--prepare] [--dir DIR]"
int keelson_run(struct keelson_args a);
int keelson_up(struct keelson_args a);
#define KEELSON_DOWN_USAGE "down [--delete-volumes] [--break-quorum] [--yes] [--dir DIR]"
int keelson_down(struct keelson_args a);
int keelson_balance(struct keelson_args a);
int keelson_keep(struct keelson_args a);
#define KEELSON_ENVTEST_USAGE "envtest etcd|kube-apiserver FLAGS…"
int keelson_envtest(struct keelson_args a);
#define KEELSON_STATUS_USAGE "status [-o json] [--dir DIR]"
int keelson_status(struct keelson_args a);
#define KEELSON_DOCTOR_USAGE "doctor"
int keelson_doctor(struct keelson_args a);
#define KEELSON_LOGS_USAGE "logs PROCESS [-f] [-n 100]"
int keelson_logs(struct keelson_args a);
#define KEELSON_IMAGE_USAGE "image import FILE | list | remove IMAGE"
int keelson_image(struct keelson_args a);
#define KEELSON_WHY_USAGE "why pod/NAME|resourceclaim/NAME [-n NAMESPACE] [--dir DIR]"
int keelson_why(struct keelson_args a);
#define KEELSON_UNDO_USAGE                                                                                             \
    "undo [KIND/NAME] [-n NAMESPACE] [--user NAME] [--since TIME] [--until TIME] [--revision N] [--yes]"
int keelson_undo(struct keelson_args a);
#define KEELSON_CHAOS_USAGE                                                                                            \
    "chaos partition [--isolate leader] [--for 30s] | ring | kill|pause|restart [--process store | --pod "             \
    "NAMESPACE/NAME] | "                                                                                               \
    "slow-disk|hung-disk [--member leader] | run "                                                                     \
    "[--faults partition,kill] [--time 5m] | run --scenario FILE | replay REPORT | status | heal | inventory"
int keelson_chaos(struct keelson_args a);
int keelson_start(struct keelson_args a);
int keelson_stop(struct keelson_args a);
int keelson_kill(struct keelson_args a);

/* --- shared between commands --- */

#define KEELSON_EPHEMERAL_USAGE                                                                                        \
    "up --ephemeral [--kubeconfig FILE] [--nodes N] [--masters N | --from BACKUP --key KEY [--at TIME] | --from "      \
    "ETCD_SNAPSHOT [--encryption-config FILE]] [-- COMMAND…]"
#define EPHEMERAL_FAILED 125 /* with a command, the exit code for keelson's own failures, as that of env and timeout */
struct ephemeral_options {
    const char *kubeconfig;            /* the path of a link to create to its kubeconfig; NULL: none */
    const struct source_options *from; /* the backup of which it is a copy; NULL: none */
    const struct process_plan *beside; /* a test suite's API server, whose store it uses; NULL: it has its own */
    char *const *command;              /* runs with the cluster, which ends with it; NULL: none */
    unsigned masters, nodes;           /* with more than one master, it is a loopback cluster with these nodes */
};
/* Runs a control plane that lives as long as this process, and returns after it has been removed. Returns 0 if a signal
 * or the parent's exit stopped it, or else the command's exit code. A rehearsal may also return REHEARSAL_UNSAFE. */
int ephemeral_up(struct cluster *c, const struct ephemeral_options *o, struct err *reterr);
/* Creates and starts a loopback cluster in c->directory, whatever the privileges. */
int loopback_up(struct cluster *c, unsigned masters, unsigned nodes, struct err *reterr);
struct members_state;
void members_print(const struct members_state *s); /* the table of masters */

#endif
