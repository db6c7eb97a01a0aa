/* The podcertificaterequest-cleaner controller deletes each PodCertificateRequest after 15 minutes, decided or not. A
 * node that still waits creates another one. */
#include "common/base.h"

#include "controllers/auth/auth.h"
#include "controllers/framework/shared.h"

#define REQUESTS "podcertificaterequests.certificates.k8s.io"
#define KEPT_US (15 * 60 * INT64_C(1000000))

static const struct controller_watch watches[] = {{.resource = REQUESTS}, {0}};

static void reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    const struct object *o = view_get(v, REQUESTS, key);
    if (o == NULL || o->deleting)
        return;

    const int64_t left_us = view_since_us(v, o, o->created_us) + KEPT_US - v->wall_us;
    if (left_us > 0)
        plan->again_ms = (uint64_t)left_us / 1000 + 1;
    else
        plan_delete(plan, REQUESTS, o, "");
}

const struct controller controller_pod_certificate_cleaner = {
    .name = "podcertificaterequest-cleaner",
    .watches = watches,
    .reconcile = reconcile,
};
