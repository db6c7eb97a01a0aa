/* Moves the netproxy, the ingress and the API load balancer of this host to their own certificates, and keeps the
 * Node's label in step. */
#include "common/base.h"
#include "tools/keelson/install/identities.h"

#include <stdio.h>
#include <time.h>
#include <unistd.h>
#include <stdlib.h>

#include "common/mem.h"
#include "tools/keelson/pki/certificates.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/process/task.h"
#include "tools/keelson/membership/clocks.h"

#define DONE_FILE "pids/identities" /* exists while the label is set, and has the time of that */
#define LABEL_AGAIN_S 3600          /* a Node that was deleted registers again without the label */

/* --- certificates --- */

/* Until a master's supervisor has published the permissions, every attempt would leave a pending request. */
static int check_issuers(struct api *a, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *review = json_new_object(d), *response;
    struct json *attributes = json_ensure_object(d, review, "spec.resourceAttributes");
    json_set_str(d, attributes, "group", "certificates.k8s.io");
    json_set_str(d, attributes, "resource", "certificatesigningrequests");
    json_set_str(d, attributes, "subresource", "selfnodecomponent");
    json_set_str(d, attributes, "verb", "create");
    const int status =
        api_request(a, "POST", "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", review, d, &response, reterr);
    int rv = api_result(status, reterr);
    if (rv == 0 && !json_bool_at(response, "status.allowed", false))
        rv = err_set(reterr, ERR_UNAVAILABLE,
                     "netproxy, ingress and balance use the node's certificate until the masters allow their own");
    return rv;
}

void identities_join(struct api *a, const struct cluster *c)
{
    struct err err;
    int64_t since_s;
    if (check_issuers(a, &err) != 0 || node_certificate(a, c, "balance", false, &since_s, &err) != 0 ||
        node_certificate(a, c, "ingress", false, &since_s, &err) != 0 ||
        node_certificate(a, c, "netproxy", false, &since_s, &err) != 0)
        (void)printf("%s\n", err.message); /* the supervisor tries again */
}

int identities_obtain(struct cluster *c, struct err *reterr)
{
    int rv = 0;
    if (!cluster_has_master(c) && !c->own_identities) {
        SCOPED_API struct api *a = cluster_api(c, "node", NULL, 0, reterr);
        rv = a == NULL ? ERR_TLS : check_issuers(a, reterr);
    }
    if (rv != 0)
        return rv;
    c->own_identities = true; /* so that their certificates count as missing */
    rv = renewal_run(c, reterr);
    c->own_identities = cluster_has_identities(c);
    return rv;
}

/* --- processes --- */

static bool has_argument(int pid, const char *suffix)
{
    SCOPED(buf_release) struct buf words = {0};
    SCOPED_TEXT char *path = mem_printf("/proc/%d/cmdline", pid);
    return text_file_read(path, &words, NULL) == 0 && memmem(words.data, words.size, suffix, strlen(suffix) + 1);
}

static bool borrows(const struct cluster *c, const struct member *m, const char *process)
{
    int pid;
    return (strcmp(process, "netproxy") == 0 || strcmp(process, "ingress") == 0 || strcmp(process, "balance") == 0) &&
           process_state(c, m, process, &pid) == PROCESS_RUNNING &&
           (has_argument(pid, "/node.key") || has_argument(pid, "/controller-manager.key"));
}

/* A command that holds the lock may need the process, and nothing would start it meanwhile. */
static int restart(const struct cluster *c, const struct member *m, const struct process_plan *p, struct err *reterr)
{
    const int lock = cluster_try_lock(c->directory);
    if (lock < 0)
        return TASK_PENDING;
    (void)fprintf(stderr, "restarting %s with its own certificate\n", p->name);
    const int rv = process_restart(c, m, p, reterr);
    (void)close(lock);
    return rv == 0 ? TASK_PENDING : rv;
}

/* Returns 0 if no process uses the certificate of another. */
static int restart_one_borrower(const struct cluster *c, struct err *reterr)
{
    int rv = 0;
    for (const struct member *m = c->members; m < c->members + c->member_count; m++) {
        struct process_plan plans[KEELSON_PROCESSES_MAX];
        for (size_t i = 0, count = plan_processes(c, m, plans); i < count; i++) {
            if (rv == 0 && borrows(c, m, plans[i].name))
                rv = restart(c, m, &plans[i], reterr);
            plan_release(&plans[i]);
        }
    }
    return rv;
}

/* --- the supervisor's task --- */

int64_t identities_due_s(const struct cluster *c)
{
    SCOPED(buf_release) struct buf done = {0};
    (void)state_read(c, DONE_FILE, &done); /* it may not exist */
    const int64_t now_s = time(NULL), done_s = done.size == 0 ? 0 : strtoll(done.data, NULL, 10);
    if (c->nodes == 0 && !plan_routes_only(c))
        return 0;
    return time_is_recent(done_s, now_s, LABEL_AGAIN_S) ? 0 : now_s;
}

static int declare(const struct cluster *c, struct err *reterr)
{
    SCOPED_API struct api *a = c->nodes == 0 ? NULL : cluster_api(c, "node", NULL, 0, reterr);
    char room[DECIMAL_TEXT_SIZE];
    int rv = c->nodes == 0 ? 0 : a == NULL ? ERR_TLS : node_label_set(a, c->host.name, IDENTITIES_LABEL, true, reterr);
    if (rv == 0)
        rv = state_write(c, DONE_FILE, decimal_text(time(NULL), room), reterr);
    return rv;
}

int identities_run(const struct cluster *c, struct err *reterr)
{
    struct cluster *now = mem_alloc(sizeof *now);
    *now = *c;
    int rv = c->own_identities ? 0 : identities_obtain(now, reterr);
    if (rv == 0)
        rv = restart_one_borrower(now, reterr);
    if (rv == 0)
        rv = declare(now, reterr);
    mem_free(now);
    return rv;
}
