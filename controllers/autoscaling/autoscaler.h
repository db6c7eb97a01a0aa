/* What the autoscaler decides by: how many pods a metric wants (autoscaler_metric.c), and how fast their number may
 * move (autoscaler_pace.c). Pure. */
#ifndef CONTROLLERS_AUTOSCALING_AUTOSCALER_H
#define CONTROLLERS_AUTOSCALING_AUTOSCALER_H

#include "common/base.h"
#include "common/kube/selector.h"
#include "controllers/framework/plan.h"
#include "controllers/framework/view.h"

#define AUTOSCALER_PERIOD_S 15 /* between two decisions: resource.c lists metrics so often */

/* --- metrics --- */

struct autoscaler_target {
    const struct view *view;
    struct plan *plan; /* texts live in its arena */
    struct slice namespace;
    const struct selector *selector;
    int64_t replicas; /* that it has now */
};

struct autoscaler_wish {
    int64_t replicas;
    const char *name;    /* "cpu resource utilization (percentage of request)" */
    struct json *status; /* of status.currentMetrics */
    const char *reason;  /* why the metric says nothing: "FailedGetResourceMetric"; NULL: it does */
    const char *what;    /* "cpu resource metric", when it says nothing */
    const char *message;
};

/* `metric` is one of spec.metrics. */
void autoscaler_ask(const struct autoscaler_target *t, const struct json *metric, struct autoscaler_wish *ret);

/* --- pace --- */

/* What happened when, written as "3@1700000000 5@1700000060": a new leader finds it in the object's annotations. */
#define AUTOSCALER_NOTES_MAX 256 /* an hour, the longest window there is, has 240 periods */
struct autoscaler_notes {
    struct {
        int64_t value, at_s;
    } list[AUTOSCALER_NOTES_MAX];
    size_t count;
};
void autoscaler_notes_read(struct slice text, struct autoscaler_notes *ret); /* what is no note ends them */
void autoscaler_notes_add(struct autoscaler_notes *n, int64_t value, int64_t at_s);
void autoscaler_notes_print(const struct autoscaler_notes *n, struct buf *out);

struct autoscaler_pace {
    int64_t replicas, least, most, now_s;
    const struct json *behavior;     /* of the spec; NULL: the usual one */
    struct autoscaler_notes wanted;  /* each new number that the metrics wanted: it held until the next */
    struct autoscaler_notes changed; /* by how many pods the number was changed */
};

struct autoscaler_step {
    int64_t replicas;
    const char *able_reason, *able_message;       /* of the condition AbleToScale */
    const char *limited_reason, *limited_message; /* of ScalingLimited */
    bool limited;
};

/* How far the number of pods moves now when the metrics want `wanted`, which is noted. */
void autoscaler_move(struct autoscaler_pace *p, int64_t wanted, struct autoscaler_step *ret);
/* The number becomes another one. */
void autoscaler_moved(struct autoscaler_pace *p, int64_t replicas);

/* The scales of custom resources that autoscalers are for: read at intervals, as nobody can watch them. Each is cached
 * as "NAMESPACE/RESOURCE:NAME". */
size_t autoscaler_scales(const struct view *v, struct arena *arena, const char **ret_paths, size_t most);

#endif
