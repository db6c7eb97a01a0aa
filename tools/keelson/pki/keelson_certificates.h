/* The certificates of a cluster's folder: which there are, who signs them, how long they are valid. Each is a pair of
 * files in pki/, FILE.crt and FILE.key. A new pair waits beside it as FILE.crt.next and FILE.key.next and then takes
 * its place, the key first. A process that dies between the two renames leaves a key that does not match FILE.crt.
 * certificates_lock completes such a pair. */
#ifndef TOOLS_KEELSON_CERTIFICATES_H
#define TOOLS_KEELSON_CERTIFICATES_H

#include "common/base.h"
#include "tools/keelson/cluster/keelson_settings.h"
#include "tools/keelson/cluster/keelson_api.h"

#define IDENTITIES_MASTER_NETPROXY "keelson:master-netproxy" /* group of the netproxy of a master without pods */
#define LEAVES_MAX (9 + 3 * KEELSON_MEMBERS_MAX + 2 * KEELSON_MASTERS_MAX)

struct leaf {
    char file[64], common_name[96];
    const char *organization, *address; /* NULL: none */
    const char *ca_file;                /* "ca" */
    bool server, client;
};

struct validity {
    int64_t since_s, until_s;
};

/* --- keelson_pki.c --- */
size_t leaves_of(const struct cluster *c, struct leaf ret[LEAVES_MAX]); /* of an installed host: its own */
int leaf_issue(const struct cluster *c, const struct leaf *l,
               struct err *reterr); /* by the authority's key, which is here */
/* A certificate for a person: `r` without what names files and time. */
int user_certificate_issue(const struct cluster *c, const char *user, const char *group, int64_t seconds,
                           struct buf *ret_certificate, struct buf *ret_key, struct err *reterr);
/* Creates the CAs and the service account key, and calls certificates_issue. */
int certificates_make(const struct cluster *c, struct err *reterr);
/* Issues the certificates of all members. The CAs must exist. */
int certificates_issue(const struct cluster *c, struct err *reterr);
/* Creates the front proxy's CA and certificate in a cluster that has none. */
int front_proxy_make(const struct cluster *c, struct err *reterr);
int ca_make(const struct cluster *c, const char *file, const char *name, struct err *reterr);
/* Has it been signed by the authority that signs now, and for the addresses of now? No, too, where a file cannot be
 * read. */
bool leaf_is_current(const struct cluster *c, const struct leaf *l);
/* Issues those of the nodes' server certificates again that are not current. For clusters without a supervisor's
 * renewal. */
int kubelet_certificates_update(const struct cluster *c, struct err *reterr);
/* Of `keelson up`: issues the missing certificates of the nodes' netproxies if the cluster runs this process's release,
 * and else removes them, because older apiservers have no role for them. Sets `own_identities`. */
int netproxy_certificates_update(struct cluster *c, struct err *reterr);
int pair_install(const struct cluster *c, const char *file, struct err *reterr);
bool pair_is_interrupted(const struct cluster *c, const char *file); /* pair_install has renamed only the key */
void pair_finish(const struct cluster *c, const char *file);         /* needs certificates_lock */
int certificate_validity(const struct cluster *c, const char *file, struct validity *ret, struct err *reterr);

/* --- keelson_csr.c: a node's certificates, which the cluster signs --- */
/* `a` has the node's certificate or a token. Makes FILE with a new key; "netproxy", "ingress" and "balance" are for
 * those users. *ret_since_s: when it was made, by the cluster's clock. */
int node_certificate(struct api *a, const struct cluster *c, const char *file, bool server, int64_t *ret_since_s,
                     struct err *reterr);

/* --- keelson_renew.c: the keeper's part --- */
int64_t renewal_due_s(const struct cluster *c); /* when to call the next one, in seconds since 1970 */
int renewal_run(const struct cluster *c, struct err *reterr);
/* The same, by who holds the lock; and also those that another authority has signed, when `rotated`. */
int certificates_renew(const struct cluster *c, bool rotated, struct err *reterr);
/* Takes the lock for changes of pki/, and completes what its last holder left. Returns a descriptor to close. */
int certificates_lock(const struct cluster *c, struct err *reterr);
/* Lines about each certificate of an installed host; of another cluster only about those that are about to end. */
void certificates_print(const struct cluster *c, struct buf *out);
/* Calls `see` with the file's name and the end of its certificate, for each that can be read. */
void certificates_each(const struct cluster *c, void (*see)(void *arg, const char *file, int64_t until_s), void *arg);

#endif
