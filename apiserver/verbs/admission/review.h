/* A request as admission policies and webhooks see it, and whether their rules, selectors and conditions are about it.
 * Pure. */
#ifndef APISERVER_REVIEW_H
#define APISERVER_REVIEW_H

#include "apiserver/verbs/admission/admission.h"
#include "common/cel/authorizer.h"
#include "common/cel/cel.h"

struct expressions; /* compiled ones, kept by their text */

struct review {
    const char *operation;   /* CREATE, UPDATE, DELETE, CONNECT */
    const struct kind *kind; /* whose endpoint was asked */
    const char *subresource; /* NULL: the object itself */
    const char *body;        /* "autoscaling/v1 Scale": what the objects are, where it is not `kind`; NULL: it is */
    struct slice namespace, name; /* namespace empty: it lies in none */
    bool dry_run;
    const struct json *object, *old; /* as they are stored; NULL: there is none */
    const struct json *user, *options;
    const struct admission_view *view;
    const struct cel_authorizer *authorizer; /* what the user may do */
    struct expressions *expressions;
    struct json_doc *d;
};

/* Webhooks and policies themselves are never judged by any: who locks himself out could not repair it. */
bool review_is_exempt(const struct review *q);
/* MatchResources, or a webhook: its rules (`rules` names their member), selectors and exceptions. *ret_as: the version
 * in which they are about the objects. */
bool review_matches(const struct review *q, const struct json *criteria, const char *rules, const struct kind **ret_as);
/* The objects in that version. */
const struct json *review_as(const struct review *q, const struct kind *as, const struct json *object);
/* What expressions know as `request`, and an AdmissionReview has without uid and objects. */
struct json *review_request(const struct review *q, const struct kind *as);

/* --- expressions --- */

struct expressions *expressions_new(void);
void expressions_free(struct expressions *e);

/* Do they compile, and give what is wanted of them? */
void expressions_check_conditions(struct check *check, const struct json *list, const char *path);
void expressions_check_policy(struct check *check, const struct json *spec);

#define VARIABLES_MAX 64 /* of a policy */
#define VARIABLES_GIVEN 7

/* One policy or webhook: expressions over the same values. */
struct evaluation {
    struct expressions *kept;
    struct arena arena;
    struct cel_run run;
    struct cel_variable variables[VARIABLES_GIVEN + VARIABLES_MAX];
    struct cel_value values[VARIABLES_GIVEN + VARIABLES_MAX];
    size_t count;
    struct cel_access resource; /* of the request */
};
/* `params` may be NULL. */
void evaluation_begin(struct evaluation *e, const struct review *q, const struct kind *as, const struct json *params);
void evaluation_end(struct evaluation *e);
/* False: it does not compile, or ended with an error, which `why` gets in Kubernetes' words. The value lives as long as
 * the evaluation. */
bool evaluate(struct evaluation *e, struct slice expression, struct cel_value *ret, struct buf *why);
/* variables.NAME; an error is one only for who uses it. */
void evaluation_add(struct evaluation *e, struct slice name, struct slice expression);

/* All of a list of matchConditions hold. An error counts only where no condition is false, and is told in `why`. */
enum conditions { CONDITIONS_HOLD, CONDITIONS_FAIL, CONDITIONS_ERROR };
enum conditions review_conditions(struct evaluation *e, const struct json *conditions, struct buf *why);

#endif
