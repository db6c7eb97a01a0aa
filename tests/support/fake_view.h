/* A view over objects given as JSON text, for tests of pure reconciles. Of each object it keeps what the controllers'
 * caches would. */
#ifndef TESTS_SUPPORT_FAKE_VIEW_H
#define TESTS_SUPPORT_FAKE_VIEW_H

#include "common/base.h"
#include "controllers/apps/apps.h"
#include "controllers/auth/auth.h"
#include "controllers/autoscaling/autoscaling.h"
#include "controllers/batch/batch.h"
#include "controllers/controllers.h"
#include "controllers/framework/resource.h"
#include "controllers/framework/shared.h"
#include "controllers/lifecycle/lifecycle.h"
#include "controllers/network/network.h"
#include "controllers/node/node.h"
#include "controllers/storage/storage.h"

struct fake_view {
    struct view view;
    struct timeline timeline;
    struct resources resources; /* of fake_view_discover */
    struct cache *caches; /* by index of resource_at */
    struct cache *unreduced; /* the same, of the resources that have a reduction */
    bool shows_unreduced;
    bool skips_checks; /* of fake_view_check, in a test with very many reconciles */
};

void fake_view_init(struct fake_view *v);
void fake_view_discover(struct fake_view *v, const struct resource *const *one); /* borrowed */
void fake_view_release(struct fake_view *v);
/* Of a test that has nothing else: cmocka's setup and teardown, with the view as the state. */
int fake_view_setup(void **state);
int fake_view_teardown(void **state);
/* Takes the place of the one of its name. */
struct object *fake_view_add(struct fake_view *v, const char *resource, const char *json_format, ...) PRINTF_ARGS(3, 4);
void fake_view_remove(struct fake_view *v, const char *resource, const char *key);

/* Runs one reconcile; the plan is the caller's to free. */
struct plan *fake_view_reconcile(struct fake_view *v, const struct controller *c, const char *key);
/* fake_view_reconcile calls this. It fails the test unless the controller plans the same with unreduced objects, and after
 * the clock has jumped a year ahead; and if it would wait for a clock that has jumped a year back. */
void fake_view_check(struct fake_view *v, const struct controller *c, const char *key, const struct plan *plan);
/* The keys that a change of the object leads to, each followed by a blank, in `out`. */
void fake_view_keys(struct fake_view *v, const struct controller *c, const char *resource, struct object *o,
                    struct buf *out);
/* The `nth` action of that kind (from 0), or NULL. */
const struct plan_action *fake_plan_find(const struct plan *p, enum plan_kind kind, size_t nth);
size_t fake_plan_count(const struct plan *p, enum plan_kind kind);

#endif
