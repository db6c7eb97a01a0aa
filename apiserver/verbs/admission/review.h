/* A request as admission policies and webhooks see it, and the matching of their rules, selectors and conditions.
 * The write path calls these. Pure. */
#ifndef APISERVER_REVIEW_H
#define APISERVER_REVIEW_H

#include "apiserver/verbs/admission/admission.h"
#include "common/cel/authorizer.h"
#include "common/cel/cel.h"

struct expressions; /* the cache of compiled expressions */

struct review {
    const char *operation;        /* CREATE, UPDATE, DELETE, CONNECT */
    const struct kind *kind;      /* the requested resource's kind */
    const char *subresource;      /* NULL: the object itself */
    const char *body;             /* the kind of the objects, such as "autoscaling/v1 Scale"; NULL: `kind` */
    struct slice namespace, name; /* namespace is empty for a cluster-scoped object */
    bool dry_run;
    const struct json *object, *old; /* in the version of kind_hub; NULL: there is none */
    struct versions *versions;
    const struct json *user, *options;
    const struct admission_view *view;
    const struct cel_authorizer *authorizer; /* what the user may do */
    struct expressions *expressions;
    struct json_doc *d;
};

/* Policies and their bindings are exempt from the API's policies, so that a broken one can be repaired. */
bool review_is_exempt(const struct kind *k);
/* Matches the rules (in the member that `rules` names), selectors and exclusions of a MatchResources or a webhook.
 * *ret_as is the version that matched. */
bool review_matches(const struct review *q, const struct json *criteria, const char *rules, const struct kind **ret_as);
/* The same review with its objects in that version. An error is that of versions_convert. The object of a custom
 * resource may be in any version, as a mutating webhook has left it. */
int review_in(const struct review *q, const struct kind *as, struct review *ret, struct err *reterr);
/* The CEL variable `request`: an AdmissionRequest without uid and objects. */
struct json *review_request(const struct review *q, const struct kind *as);
/* The namespace of the request: a Namespace is its own. */
struct slice review_namespace(const struct review *q);

/* --- expressions --- */

/* Any thread may evaluate with a cache, but only one may count its references. */
struct expressions *expressions_new(void); /* with one reference */
struct expressions *expressions_ref(struct expressions *e);
void expressions_unref(struct expressions *e);
bool expressions_are_full(const struct expressions *e); /* it never shrinks, so its owner must replace it */

/* Check that the expressions compile and have the required result types. */
void expressions_check_conditions(struct check *check, const struct json *list, const char *path);
void expressions_check_policy(struct check *check, const struct json *spec);
/* Refuses the expressions of a policy, webhook configuration or CRD that a master of Kubernetes 1.`minor` cannot compile,
 * unless `old` (may be NULL) has them too. */
void expressions_hold_back(struct check *check, const struct json *object, const struct json *old, unsigned minor);

/* Kubernetes' limit for all validations of a policy, for all its audit annotations, and for one mutation. */
#define EVALUATION_COST_MAX 10000000
#define VARIABLES_MAX 64 /* variables per policy */
#define VARIABLES_GIVEN 7
/* Declares `object`, `request` and the other standard variables, and returns their count: VARIABLES_GIVEN. */
size_t expressions_declare(struct cel_variable *ret);

/* One policy or webhook: expressions over the same values. */
struct evaluation {
    struct expressions *kept;
    struct arena arena;
    struct cel_run run;
    struct cel_variable variables[VARIABLES_GIVEN + 1 + VARIABLES_MAX];
    struct cel_value values[VARIABLES_GIVEN + 1 + VARIABLES_MAX];
    size_t count;
    struct cel_access resource; /* the attributes of the request */
    uint64_t budget;            /* the cost that all further expressions may have */
    bool patches;               /* further expressions are mutations */
};
/* `q` is the result of review_in. `params` may be NULL. */
void evaluation_begin(struct evaluation *e, const struct review *q, const struct kind *as, const struct json *params);
void evaluation_end(struct evaluation *e);
/* False if the expression does not compile or fails; `why` gets Kubernetes' message. The value lives as long as the
 * evaluation. */
bool evaluate(struct evaluation *e, struct slice expression, struct cel_value *ret, struct buf *why);
/* Adds `variables`, and variables.NAME for each of them. An error affects only the expressions that use it. */
void evaluation_add_variables(struct evaluation *e, const struct json *variables);

/* The result of a list of matchConditions. An error counts only if no condition is false, and is reported in `why`. */
enum conditions { CONDITIONS_HOLD, CONDITIONS_FAIL, CONDITIONS_ERROR };
enum conditions review_conditions(struct evaluation *e, const struct json *conditions, struct buf *why);

#endif
