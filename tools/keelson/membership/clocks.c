/* Compares clocks; see clocks.h. */
#include "common/base.h"
#include "tools/keelson/membership/clocks.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "common/crypto/tls.h"
#include "common/env/clock.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/membership/membership.h"

#define ASK_MS 1000

bool clocks_read(struct api *a, int64_t *ret_s)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *review;
    struct err why;
    int64_t theirs_us = 0;
    (void)api_request(a, "POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews", json_new_object(d), d, &review,
                      &why); /* an error has no time */
    const bool is_known = time_parse(json_string_at(review, "metadata.creationTimestamp"), &theirs_us) == 0;
    *ret_s = theirs_us / 1000000;
    return is_known;
}

int clocks_compare(struct api *a, struct err *reterr)
{
    int64_t theirs_s;
    if (!clocks_read(a, &theirs_s))
        return 1;

    const int64_t behind_s = theirs_s - time(NULL);
    if (llabs(behind_s) <= CLOCKS_APART_S)
        return 0;
    return err_set(reterr, ERR_BAD_REQUEST,
                   "the clock of this host is %lld minutes %s the cluster's: set it (timedatectl set-ntp true), and "
                   "run this again",
                   (llabs(behind_s) + 30) / 60, behind_s > 0 ? "behind" : "ahead of");
}

void clocks_warn(const struct cluster *c)
{
    struct own_store own;
    struct err why = {0};
    struct tls *tls = c->installed && cluster_has_master(c) ? cluster_identity(c, "ca", "admin", NULL) : NULL;
    bool agrees = false;
    if (tls == NULL)
        return;
    own_store_read(c, &own);
    for (const struct member_state *m = own.members.list; !agrees && m < own.members.list + own.members.count; m++) {
        char address[80];
        if (m->id == own.id || m->witness)
            continue;
        ip_host_port(membership_host(slice_str(m->address)), 6443, address, sizeof address);
        SCOPED_API struct api *a =
            api_open(&(struct api_options){.address = address, .tls = tls, .timeout_ms = ASK_MS});
        agrees = clocks_compare(a, &why) == 0;
    }
    if (!agrees && why.code != 0)
        (void)fprintf(stderr, "keelson: warning: %s\n", why.message);
    tls_unref(tls);
}
