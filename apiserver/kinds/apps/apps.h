/* The workload kinds, for the table in kinds.c, and the types and hooks that they share. */
#ifndef APISERVER_KINDS_APPS_APPS_H
#define APISERVER_KINDS_APPS_APPS_H

#include "apiserver/fields/kind.h"

extern const struct kind kind_controllerrevision, kind_cronjob, kind_cronjob_v1beta1, kind_daemonset, kind_deployment,
    kind_eviction, kind_horizontalpodautoscaler, kind_horizontalpodautoscaler_v1, kind_job, kind_poddisruptionbudget,
    kind_replicaset, kind_replicationcontroller, kind_scale, kind_statefulset;

/* horizontalpodautoscaler.c */
extern const struct column hpa_columns[];
void hpa_row(const struct json *o, const struct column_now *now, struct cells *out);

/* job_types.c */
extern const struct type type_job_spec;
void check_job_spec(struct check *c, const struct json *v);

/* scale.c */
extern const struct type type_scale;

/* job_types.c. Validates a text such as "1,3-5", and counts its indexes. */
int job_indexes_parse(struct slice text, long completions, long *ret_count, struct err *reterr);

/* job_status.c */
void check_job_status(struct check *c, const struct json *job, const struct json *old);

#endif
