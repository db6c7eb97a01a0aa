/* The checks that precede an upgrade or a rollback. They change nothing. */
#ifndef TOOLS_KEELSON_UPGRADE_REVIEW_H
#define TOOLS_KEELSON_UPGRADE_REVIEW_H

#include "common/base.h"
#include "common/ip.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/settings/config.h"
#include "tools/keelson/settings/plan.h"
#include "tools/keelson/store/members.h"

/* The oldest release that runs beside this one. */
#define RELEASE_OLDEST "1.2.0"

#define DRY_RUN_PASSED "the dry run has passed, and has changed nothing\n"

struct upgrade_mode {
    bool is_dry_run;
    bool is_forced; /* it accepts what review_cluster finds */
};

/* --- review.c --- */
/* Appends a line for each object that Kubernetes 1.32 accepts and today's rules affect, and for each failed request. */
void review_objects(struct api *api, struct buf *out);
/* Prints what the upgrade affects: by those rules, by refusing plaintext, and by review_defaults. Returns true if there
 * is something. It needs a master. */
bool review_print_affected(const struct cluster *c, const struct config *chosen);
/* The same for keelson upgrade. ERR_CONFLICT: there is something, and `is_forced` is false. */
int review_cluster(const struct cluster *c, bool is_forced, struct err *reterr);

/* --- review_defaults.c --- */
/* Appends a list of the settings that an upgrade reviews and turns on, unless `chosen` has them. That may be NULL. */
int review_unchosen(const struct cluster *c, const struct config *chosen, struct buf *out, struct err *reterr);
/* Appends a line for each Ingress, NetworkPolicy, backup command and feature gate that a new default affects.
 * `chosen` has the settings that the user is applying, or is NULL. */
int review_defaults(const struct cluster *c, const struct config *chosen, struct api *api, struct buf *out,
                    struct err *reterr);

/* --- review_ingresses.c --- */
/* Appends a line for each host that an Ingress loses when hosts are isolated. `lists` has an array for each resource,
 * such as "httproutes". `record` is the ConfigMap of the hosts' owners, or NULL. */
void review_ingresses(const struct json *lists, const struct json *record, struct buf *out);

/* --- review_egress.c --- */
/* What pods reach on their own node. */
struct review_servers {
    struct ip dns;                    /* empty: the built-in DNS is disabled */
    struct ip_range pods;             /* the pod network of that address's family */
    const struct json *system_labels; /* the labels of the namespace kube-system */

    struct ip apis[STORE_MEMBERS_MAX]; /* the masters that run pods */
    size_t api_count;
    int64_t api_port;
};

/* Appends a line for each of this array of NetworkPolicies whose pods may lose one of the servers. */
void review_egress(const struct json *policies, const struct review_servers *servers, struct buf *out);

/* --- review_hosts.c --- */
/* Prints the settings that the upgrade turns on for a host with this cluster.json. */
int review_settings(const char *host, struct slice cluster_json, bool with_shared, struct err *reterr);
int review_own_settings(const struct cluster *c, struct err *reterr);
/* Both return ERR_FORMAT for a version before RELEASE_OLDEST, or an empty one. */
int review_running(const char *who, const char *version, struct err *reterr);
int review_target(const char *version, struct err *reterr);
/* review_running for each process on this machine that an upgrade would restart. */
int review_processes(const struct cluster *c, struct err *reterr);
void program_version(const char *program, char ret[64]); /* empty if it prints none, as before 1.0 */

#endif
