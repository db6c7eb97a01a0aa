/* Applies stabilization and then the scaling policies, as Kubernetes does. A scale-up follows the lowest
 * recommendation in the window, and a scale-down the highest. The policies limit the change in each period. */
#include "common/base.h"

#include "controllers/autoscaling/autoscaler.h"

#include <inttypes.h>
#include <stdlib.h>

#define DOWN_WINDOW_S 300
#define USUAL_UP_FACTOR 2 /* by default the number at most doubles, but may always reach four */
#define USUAL_UP_LEAST 4

/* --- notes --- */

void autoscaler_notes_read(struct slice text, struct autoscaler_notes *ret)
{
    ret->count = 0;
    while (text.size > 0 && ret->count < AUTOSCALER_NOTES_MAX) {
        struct slice one = slice_cut(&text, ' ');
        char copy[48], *end;
        if (one.size == 0 || one.size >= sizeof copy)
            return;
        memcpy(copy, one.data, one.size);
        copy[one.size] = '\0';
        int64_t value = strtoll(copy, &end, 10);
        if (end == copy || *end != '@')
            return;
        int64_t at_s = strtoll(end + 1, NULL, 10);
        if (value > INT32_MAX || value < -(int64_t)INT32_MAX || at_s < 0)
            return; /* users can write annotations */
        autoscaler_notes_add(ret, value, at_s);
    }
}

static void drop_oldest(struct autoscaler_notes *n)
{
    n->count--;
    memmove(&n->list[0], &n->list[1], n->count * sizeof n->list[0]);
}

void autoscaler_notes_add(struct autoscaler_notes *n, int64_t value, int64_t at_s)
{
    if (n->count == AUTOSCALER_NOTES_MAX)
        drop_oldest(n);
    n->list[n->count].value = value;
    n->list[n->count++].at_s = at_s;
}

void autoscaler_notes_print(const struct autoscaler_notes *n, struct buf *out)
{
    for (size_t i = 0; i < n->count; i++)
        buf_printf(out, "%s%" PRId64 "@%" PRId64, i == 0 ? "" : " ", n->list[i].value, n->list[i].at_s);
}

/* --- stabilization --- */

static const struct json *rules_of(const struct autoscaler_pace *p, bool up)
{
    return json_get(p->behavior, up ? "scaleUp" : "scaleDown");
}

static int64_t window_of(const struct autoscaler_pace *p, bool up)
{
    return json_int_at(rules_of(p, up), "stabilizationWindowSeconds", up ? 0 : DOWN_WINDOW_S);
}

/* When a recommendation last held: one period before the next one, or before now. */
static int64_t last_wanted_s(const struct autoscaler_pace *p, size_t i)
{
    int64_t next = i + 1 < p->wanted.count ? p->wanted.list[i + 1].at_s : p->now_s;
    return MAX(p->wanted.list[i].at_s, next - AUTOSCALER_PERIOD_S);
}

static int64_t stabilize(const struct autoscaler_pace *p, int64_t wanted)
{
    int64_t lowest = wanted, highest = wanted;
    for (size_t i = 0; i < p->wanted.count; i++) {
        int64_t value = p->wanted.list[i].value, last = last_wanted_s(p, i);
        if (last > p->now_s - window_of(p, true))
            lowest = MIN(lowest, value);
        if (last > p->now_s - window_of(p, false))
            highest = MAX(highest, value);
    }
    /* Without `behavior`, a scale-up that the rate has limited goes on to the highest recommendation. */
    return p->behavior == NULL ? highest : MIN(MAX(p->replicas, lowest), highest);
}

static void note_wanted(struct autoscaler_pace *p, int64_t wanted)
{
    int64_t longest = MAX(window_of(p, true), window_of(p, false));
    if (p->wanted.count == 0 || p->wanted.list[p->wanted.count - 1].value != wanted)
        autoscaler_notes_add(&p->wanted, wanted, p->now_s);
    while (p->wanted.count > 1 && last_wanted_s(p, 0) <= p->now_s - longest)
        drop_oldest(&p->wanted);
}

/* --- policies --- */

static int64_t longest_period_s(const struct autoscaler_pace *p)
{
    int64_t longest = 0;
    for (int up = 0; up < 2; up++) {
        struct json_iterator i = json_iterate(json_get(rules_of(p, up), "policies"));
        while (json_next(&i))
            longest = MAX(longest, json_int_at(i.value, "periodSeconds", 0));
    }
    return longest;
}

/* How many pods there would be without the changes of this period. */
static int64_t at_period_start(const struct autoscaler_pace *p, int64_t period_s)
{
    int64_t replicas = p->replicas;
    for (size_t i = 0; i < p->changed.count; i++)
        if (p->changed.list[i].at_s > p->now_s - period_s)
            replicas -= p->changed.list[i].value;
    return MIN(MAX(replicas, (int64_t)0), (int64_t)INT32_MAX);
}

/* Percentages are rounded in the direction of the change, so that the number moves. */
static int64_t allowed_by(const struct autoscaler_pace *p, const struct json *policy, bool up)
{
    int64_t start = at_period_start(p, json_int_at(policy, "periodSeconds", 0)),
            value = json_int_at(policy, "value", 0);
    if (slice_is(json_string_at(policy, "type"), "Pods"))
        return up ? start + value : start - value;
    return up ? (start * (100 + value) + 99) / 100 : start * (100 - value) / 100;
}

/* The furthest number that the policies allow in one direction. */
static int64_t reach(const struct autoscaler_pace *p, bool up)
{
    const struct json *rules = rules_of(p, up), *policies = json_get(rules, "policies");
    struct slice select = json_string_at(rules, "selectPolicy");
    struct json_iterator i = json_iterate(policies);
    int64_t result = 0;
    if (slice_is(select, "Disabled"))
        return p->replicas;
    if (json_size(policies) == 0)
        return up ? MAX(p->replicas * USUAL_UP_FACTOR, (int64_t)USUAL_UP_LEAST) : 0;
    bool highest = up != slice_is(select, "Min"); /* the smallest change up is the lowest number, down the highest */
    while (json_next(&i)) {
        int64_t one = allowed_by(p, i.value, up);
        result = i.position == 1 ? one : highest ? MAX(result, one) : MIN(result, one);
    }
    return up ? MAX(result, p->replicas) : MIN(result, p->replicas);
}

static void limit(const struct autoscaler_pace *p, int64_t wanted, struct autoscaler_step *ret)
{
    int64_t top = wanted > p->replicas ? reach(p, true) : p->most;
    int64_t bottom = wanted < p->replicas ? reach(p, false) : p->least;
    ret->limited = true;
    if (wanted > MIN(top, p->most)) {
        ret->replicas = MIN(top, p->most);
        ret->limited_reason = top < p->most ? "ScaleUpLimit" : "TooManyReplicas";
        ret->limited_message = top < p->most
                                   ? "the desired replica count is increasing faster than the maximum scale rate"
                                   : "the desired replica count is more than the maximum replica count";
    } else if (wanted < MAX(bottom, p->least)) {
        ret->replicas = MAX(bottom, p->least);
        ret->limited_reason = bottom > p->least ? "ScaleDownLimit" : "TooFewReplicas";
        ret->limited_message = bottom > p->least
                                   ? "the desired replica count is decreasing faster than the maximum scale rate"
                                   : "the desired replica count is less than the minimum replica count";
    } else {
        ret->replicas = wanted;
        ret->limited = false;
        ret->limited_reason = "DesiredWithinRange";
        ret->limited_message = "the desired count is within the acceptable range";
    }
}

void autoscaler_move(struct autoscaler_pace *p, int64_t wanted, struct autoscaler_step *ret)
{
    if (p->wanted.count == 0)
        autoscaler_notes_add(&p->wanted, p->replicas, p->now_s); /* the current number counts as a recommendation */
    int64_t stable = stabilize(p, wanted);
    note_wanted(p, wanted);
    if (stable == wanted) {
        ret->able_reason = "ReadyForNewScale";
        ret->able_message = "recommended size matches current size";
    } else if (wanted >= p->replicas && p->behavior != NULL) {
        ret->able_reason = "ScaleUpStabilized";
        ret->able_message =
            "recent recommendations were lower than current one, applying the lowest recent recommendation";
    } else {
        ret->able_reason = "ScaleDownStabilized";
        ret->able_message =
            "recent recommendations were higher than current one, applying the highest recent recommendation";
    }
    limit(p, stable, ret);
}

void autoscaler_moved(struct autoscaler_pace *p, int64_t replicas)
{
    int64_t longest = longest_period_s(p);
    if (longest > 0)
        autoscaler_notes_add(&p->changed, replicas - p->replicas, p->now_s);
    while (p->changed.count > 0 && p->changed.list[0].at_s <= p->now_s - longest)
        drop_oldest(&p->changed);
}
