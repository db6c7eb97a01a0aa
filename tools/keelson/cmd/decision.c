/* Formats the scheduler's last decision about a pod, which is stored with its events (docs/reference/api.md). */
#include "common/base.h"
#include "common/env/clock.h"
#include "common/encoding/json.h"
#include "common/kube/fields.h"
#include "tools/keelson/cmd/decision.h"

#define OWN_PROVISIONER "keelson.io/local-path"
#define SCORES_SHOWN 4 /* nodes; if fewer are listed, no others could run the pod */

static int64_t time_of(const struct json *event)
{
    int64_t us = 0;
    return time_parse(json_string_at(event, "lastTimestamp"), &us) == 0 ? us : 0;
}

/* The newest event of that reason; NULL: none. */
static const struct json *newest(const struct json *events, const char *reason)
{
    const struct json *best = NULL;
    struct json_iterator i = json_iterate(json_get(events, "items"));
    while (json_next(&i))
        if (slice_is(json_string_at(i.value, "reason"), reason) && (best == NULL || time_of(i.value) >= time_of(best)))
            best = i.value;
    return best;
}

static void print_age(int64_t from_us, int64_t now_us, struct buf *out)
{
    const int64_t s = MAX(now_us - from_us, (int64_t)0) / 1000000;
    if (s < 120)
        buf_printf(out, "%d s", (int)s);
    else if (s < 7200)
        buf_printf(out, "%d min", (int)(s / 60));
    else
        buf_printf(out, "%d h", (int)(s / 3600));
}

/* "node-1, node-2 and 3 more" */
static void print_names(const struct json *refused, struct buf *out)
{
    const struct json *names = json_get(refused, "nodes");
    const int64_t more = json_int_at(refused, "count", 0) - (int64_t)json_size(names);
    struct json_iterator i = json_iterate(names);
    while (json_next(&i))
        buf_printf(out, "%s%.*s", i.position == 1 ? "" : ", ", SLICE_ARGS(json_string(i.value)));
    if (more > 0)
        buf_printf(out, " and %d more", (int)more);
}

static void print_refused(const struct json *decision, struct buf *out)
{
    SCOPED(buf_release) struct buf names = {0};
    size_t width = strlen("NODES");
    struct json_iterator i = json_iterate(json_get(decision, "refused"));
    while (json_next(&i)) {
        buf_reset(&names);
        print_names(i.value, &names);
        width = MAX(width, MIN(names.size, (size_t)60));
    }
    if (i.position > 0)
        buf_printf(out, "\n%-*s  %s\n", (int)width, "NODES", "WHY NOT");
    i = json_iterate(json_get(decision, "refused"));
    while (json_next(&i)) {
        buf_reset(&names);
        print_names(i.value, &names);
        buf_printf(out, "%-*s  %.*s\n", (int)width, names.size > 0 ? names.data : "",
                   SLICE_ARGS(json_string_at(i.value, "why")));
    }
    const int64_t others = json_int_at(decision, "others", 0);
    if (others > 0)
        buf_printf(out, "%d other node%s could not run it either\n", (int)others, others == 1 ? "" : "s");
}

static void print_changes(const struct json *decision, struct buf *out)
{
    const struct json *changes = json_get(decision, "changes"), *preemption = json_get(decision, "makesRoom");
    struct json_iterator i = json_iterate(changes);
    if (preemption != NULL)
        buf_printf(out, "\nMaking room on %.*s by preempting these pods: %.*s\n",
                   SLICE_ARGS(json_string_at(preemption, "node")), SLICE_ARGS(json_string_at(preemption, "pods")));
    else if (json_size(changes) > 0)
        buf_append_str(out, json_size(changes) > 1 ? "\nAny of these changes would help, smallest first:\n"
                                                   : "\nThis would help:\n");
    while (preemption == NULL && json_next(&i))
        buf_printf(out, "  %.*s\n", SLICE_ARGS(json_string(i.value)));
}

/* Prints one row per plugin and one column per node. */
static void print_scores(const struct json *decision, struct buf *out)
{
    const struct json *scores = json_get(decision, "scores");
    struct json_iterator nodes = json_iterate(scores), plugins = json_iterate(NULL);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *all = json_new_object(d);
    buf_printf(out, "\n%-32s", "SCORES BY");
    while (json_next(&nodes)) {
        buf_printf(out, " %12.*s", SLICE_ARGS(json_string_at(nodes.value, "node")));
        plugins = json_iterate(json_get(nodes.value, "by"));
        while (json_next(&plugins))
            json_set_slice(d, all, plugins.key, json_new_null(d));
    }
    buf_append_char(out, '\n');
    plugins = json_iterate(all);
    while (json_next(&plugins)) {
        buf_printf(out, "%-32.*s", SLICE_ARGS(plugins.key));
        nodes = json_iterate(scores);
        while (json_next(&nodes)) {
            const struct json *by = json_get(nodes.value, "by");
            const int width = (int)MAX(json_string_at(nodes.value, "node").size, (size_t)12);
            buf_printf(out, " %*d", width, (int)json_int_or(json_get_slice(by, plugins.key), 0));
        }
        buf_append_char(out, '\n');
    }
    buf_printf(out, "%-32s", "all");
    nodes = json_iterate(scores);
    while (json_next(&nodes))
        buf_printf(out, " %*d", (int)MAX(json_string_at(nodes.value, "node").size, (size_t)12),
                   (int)json_int_at(nodes.value, "score", 0));
    buf_append_char(out, '\n');
}

static void print_placed(const struct json *decision, struct slice node, struct buf *out)
{
    const int64_t nodes = json_int_at(decision, "nodes", 0);
    const size_t shown = json_size(json_get(decision, "scores"));
    if (shown == 1) {
        buf_printf(out, "Of %d node%s, only %.*s could run it.\n", (int)nodes, nodes == 1 ? "" : "s", SLICE_ARGS(node));
        return;
    }
    if (shown < SCORES_SHOWN)
        buf_printf(out, "%zu of %d nodes could run it.\n", shown, (int)nodes);
    else
        buf_printf(out, "Of %d nodes, this one had the highest score or tied for it. The best scores follow.\n",
                   (int)nodes);
    print_scores(decision, out);
}

/* Without an event, prints what the pod's own fields show. */
static void print_without_event(const struct json *pod, bool awaits_volume, int64_t now_us, struct buf *out)
{
    struct json_iterator i = json_iterate(json_at(pod, "spec.schedulingGates"));
    struct slice scheduler = json_string_at(pod, "spec.schedulerName");
    if (json_size(i.container) > 0) {
        buf_append_str(out, "It is not scheduled until its scheduling gates are removed:");
        while (json_next(&i))
            buf_printf(out, " %.*s", SLICE_ARGS(json_string_at(i.value, "name")));
        buf_append_char(out, '\n');
        return;
    }
    if (json_size(json_at(pod, "spec.resourceClaims")) > 0 && json_at(pod, "spec.nodeName") == NULL)
        buf_append_str(out, "It is not scheduled while one of its ResourceClaims is missing or being deleted.\n");
    i = json_iterate(json_at(pod, "status.conditions"));
    while (json_next(&i))
        if (slice_is(json_string_at(i.value, "type"), "PodScheduled") && json_string_at(i.value, "message").size > 0)
            buf_printf(out, "%.*s\n", SLICE_ARGS(json_string_at(i.value, "message")));
    if (awaits_volume)
        return;

    int64_t created_us = 0;
    (void)time_parse(json_string_at(pod, "metadata.creationTimestamp"), &created_us); /* otherwise it counts as old */
    if (now_us - created_us < 3600 * (int64_t)1000000) {
        buf_printf(out, "No decision of the scheduler %.*s is recorded.\n", SLICE_ARGS(scheduler));
        return;
    }
    buf_printf(out,
               "No decision of the scheduler %.*s is recorded: decisions expire with the pod's events, an hour after "
               "the last one.\n",
               SLICE_ARGS(scheduler));
}

/* Replaces control characters, because any client that may write events could inject terminal commands. */
static void disarm(struct buf *text)
{
    for (size_t i = 0; i < text->size; i++)
        if ((unsigned char)text->data[i] < ' ' && text->data[i] != '\n')
            text->data[i] = '?';
}

const struct json *decision_event(const struct json *pod, const struct json *events)
{
    return newest(events, json_string_at(pod, "spec.nodeName").size > 0 ? "Scheduled" : "FailedScheduling");
}

bool decision_print_claim(const struct json *claim, struct buf *out)
{
    const struct json *allocation = json_at(claim, "status.allocation");
    buf_printf(out, "%.*s/%.*s is %s.\n", SLICE_ARGS(json_string_at(claim, "metadata.namespace")),
               SLICE_ARGS(json_string_at(claim, "metadata.name")), allocation != NULL ? "allocated" : "not allocated");
    for (struct json_iterator i = json_iterate(json_at(allocation, "devices.results")); json_next(&i);)
        buf_printf(out, "  request %.*s has %.*s/%.*s/%.*s\n", SLICE_ARGS(json_string_at(i.value, "request")),
                   SLICE_ARGS(json_string_at(i.value, "driver")), SLICE_ARGS(json_string_at(i.value, "pool")),
                   SLICE_ARGS(json_string_at(i.value, "device")));
    for (struct json_iterator i = json_iterate(json_at(claim, "status.reservedFor")); json_next(&i);)
        buf_printf(out, "  reserved for %.*s/%.*s\n", SLICE_ARGS(json_string_at(i.value, "resource")),
                   SLICE_ARGS(json_string_at(i.value, "name")));
    disarm(out);
    return allocation != NULL;
}

bool decision_pod_uses(const struct json *pod, const struct json *claim)
{
    return json_find(json_at(pod, "spec.resourceClaims"), "resourceClaimName",
                     json_string_at(claim, "metadata.name")) != NULL ||
           json_find(json_at(claim, "metadata.ownerReferences"), "uid", json_string_at(pod, "metadata.uid")) != NULL;
}

/* The scheduler writes no event while a provisioner works. False: no claim waits for one. */
static bool print_awaited_volumes(const struct json *claims, struct buf *out)
{
    const size_t before = out->size;
    for (struct json_iterator i = json_iterate(claims); json_next(&i);) {
        const struct json *annotations = json_at(i.value, "metadata.annotations");
        const struct slice provisioner = json_string(json_get(annotations, "volume.kubernetes.io/storage-provisioner"));
        if (provisioner.size == 0 || !slice_is(json_string_at(i.value, "status.phase"), "Pending"))
            continue;

        buf_printf(out, "Its claim %.*s waits for a volume from the provisioner %.*s of the StorageClass %.*s.\n",
                   SLICE_ARGS(json_string_at(i.value, "metadata.name")), SLICE_ARGS(provisioner),
                   SLICE_ARGS(json_string_at(i.value, "spec.storageClassName")));
        if (!slice_is(provisioner, OWN_PROVISIONER))
            buf_append_str(out, "Check that this provisioner runs. keelson's own is " OWN_PROVISIONER ".\n");
    }
    return out->size > before;
}

static void print_lost_volumes(const struct json *volume_nodes, struct buf *out)
{
    for (struct json_iterator i = json_iterate(volume_nodes); json_next(&i);)
        if (!json_bool_at(i.value, "ready", false))
            buf_printf(out, "The volume of its claim %.*s is on the node %.*s, which %s.\n", SLICE_ARGS(i.key),
                       SLICE_ARGS(json_string_at(i.value, "name")),
                       json_bool_at(i.value, "exists", false) ? "is not Ready" : "is not in the cluster");
}

void decision_print(const struct decision_facts *f, int64_t now_us, struct buf *out)
{
    const struct json *pod = f->pod, *event = f->event, *decision = f->decision;
    struct slice node = json_string_at(pod, "spec.nodeName");
    buf_printf(out, "%.*s/%.*s ", SLICE_ARGS(json_string_at(pod, "metadata.namespace")),
               SLICE_ARGS(json_string_at(pod, "metadata.name")));
    if (node.size > 0)
        buf_printf(out, "is on %.*s.\n", SLICE_ARGS(node));
    else
        buf_append_str(out, "has no node.\n");
    print_lost_volumes(f->volume_nodes, out);
    const bool awaits_volume = print_awaited_volumes(f->volume_claims, out);
    if (event == NULL) {
        print_without_event(pod, awaits_volume, now_us, out);
        disarm(out);
        return;
    }
    buf_append_str(out, "Decided ");
    print_age(time_of(event), now_us, out);
    buf_printf(out, " ago: %.*s\n", SLICE_ARGS(json_string_at(event, "message")));
    if (decision != NULL && node.size > 0) {
        print_placed(decision, node, out);
    } else if (decision != NULL) {
        print_refused(decision, out);
        print_changes(decision, out);
    }
    disarm(out);
}
