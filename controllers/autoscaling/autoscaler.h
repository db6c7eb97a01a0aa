/* The autoscaler's calculations: the replicas that a metric requires (autoscaler_metric.c, which has
 * custom and external metrics from autoscaler_reading.c), and the allowed rate of
 * change (autoscaler_pace.c). horizontalpodautoscaler.c calls them. Pure. */
#ifndef CONTROLLERS_AUTOSCALING_AUTOSCALER_H
#define CONTROLLERS_AUTOSCALING_AUTOSCALER_H

#include "common/base.h"
#include "common/kube/selector.h"
#include "controllers/framework/plan.h"
#include "controllers/framework/view.h"

#define AUTOSCALER_PERIOD_S 15 /* between two decisions; also the polling interval in resource.c */

/* --- metrics --- */

struct autoscaler_target {
    const struct view *view;
    struct plan *plan; /* texts live in its arena */
    struct slice namespace;
    const struct selector *selector;
    int64_t replicas;            /* the current number */
    int64_t existing;            /* the target's status.replicas */
    const char *autoscaler;      /* its key */
    const struct json *behavior; /* spec.behavior; NULL: the default */
};

struct autoscaler_recommendation {
    int64_t replicas;
    const char *name;    /* "cpu resource utilization (percentage of request)" */
    struct json *status; /* an element of status.currentMetrics */
    const char *reason;  /* why the metric failed: "FailedGetResourceMetric"; NULL: it did not */
    const char *what;    /* "cpu resource metric", if it failed */
    const char *message;
};

/* `metric` is one of spec.metrics. */
void autoscaler_ask(const struct autoscaler_target *t, const struct json *metric,
                    struct autoscaler_recommendation *ret);

/* The path at which a Pods, Object or External metric is read. NULL for other types, and with *ret_why if it has none. */
const char *autoscaler_path(const struct autoscaler_target *t, const struct json *metric, const char **ret_why);
/* The response to that path in this period; NULL: it has not arrived. */
const struct object *autoscaler_response(const struct autoscaler_target *t, const char *path);
/* Visits the values of such a metric, in thousandths, each with the name of the object that it describes. Returns why there
 * are none, or NULL. */
typedef void autoscaler_value_fn(void *arg, struct slice object, int64_t value);
const char *autoscaler_values(const struct autoscaler_target *t, const struct json *metric, autoscaler_value_fn *each,
                              void *arg);
/* A LabelSelector, which may be NULL, as Kubernetes' messages show it. */
const char *autoscaler_selector_text(struct arena *arena, const struct json *selector);

/* --- pace --- */

/* A history, written as "3@1700000000 5@1700000060". It is stored in the object's annotations for the next leader. */
#define AUTOSCALER_NOTES_MAX 256 /* the longest window, one hour, has 240 periods */
struct autoscaler_notes {
    struct {
        int64_t value, at_s;
    } list[AUTOSCALER_NOTES_MAX];
    size_t count;
};
void autoscaler_notes_read(struct slice text, struct autoscaler_notes *ret); /* stops at a malformed entry */
void autoscaler_notes_add(struct autoscaler_notes *n, int64_t value, int64_t at_s);
void autoscaler_notes_print(const struct autoscaler_notes *n, struct buf *out);

struct autoscaler_pace {
    int64_t replicas, least, most, now_s;
    const struct json *behavior;     /* spec.behavior; NULL: the default */
    struct autoscaler_notes wanted;  /* each new recommendation; it held until the next */
    struct autoscaler_notes changed; /* each change in the number of replicas */
};

struct autoscaler_step {
    int64_t replicas;
    const char *able_reason, *able_message;       /* for the condition AbleToScale */
    const char *limited_reason, *limited_message; /* for ScalingLimited */
    bool limited;
};

/* Records the recommendation `wanted`, and computes the number of replicas to scale to now. */
void autoscaler_move(struct autoscaler_pace *p, int64_t wanted, struct autoscaler_step *ret);
/* Records that the target was scaled. */
void autoscaler_moved(struct autoscaler_pace *p, int64_t replicas);

/* Adds the paths of the Scales of custom resources that autoscalers target to `paths`, a set. They cannot be watched, so the engine polls
 * them. Each is cached as "NAMESPACE/RESOURCE:NAME". */
void autoscaler_scales(const struct view *v, struct map *paths);
/* Visits the paths of all autoscalers' custom and external metrics, which the engine polls, too. */
typedef void autoscaler_path_fn(void *arg, const char *path, const char *autoscaler);
void autoscaler_readings(const struct view *v, autoscaler_path_fn *each, void *arg);

#endif
