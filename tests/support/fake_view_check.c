/* Properties of every reconcile in the unit tests; see fake_view_check in fake_view.h. */
#include "tests/test.h"

#include "controllers/framework/evictions.h"
#include "controllers/framework/streaks.h"
#include "tests/support/fake_view.h"

#define YEAR_MS (INT64_C(365) * 24 * 3600 * 1000)

static struct plan *reconcile(const struct view *v, const struct controller *c, const char *key)
{
    struct plan *p = plan_new();
    p->resources = v->resources;
    c->reconcile(v, slice_str(key), p);
    return p;
}

static struct buf text_of(const struct plan *p, bool bodies)
{
    struct buf text = {0};
    buf_printf(&text, "again in %llu ms", (unsigned long long)p->again_ms);
    for (size_t i = 0; i < p->count; i++) {
        buf_printf(&text, "\n%d %s ", p->actions[i].kind, p->actions[i].path);
        if (bodies && p->actions[i].body != NULL)
            json_print(p->actions[i].body, &text);
    }
    return text;
}

/* Frees `other`. */
static void assert_same(const struct controller *c, const struct plan *plan, struct plan *other, bool bodies)
{
    struct buf a = text_of(plan, bodies), b = text_of(other, bodies);
    if (!slice_equal(buf_slice(&a), buf_slice(&b)))
        fail_msg("%s plans %.2000s\nbut %s, %.2000s", c->name, a.data,
                 bodies ? "with unreduced objects" : "a year ahead", b.data);
    buf_release(&a);
    buf_release(&b);
    plan_free(other);
}

static struct plan *after_jump(struct view v, const struct controller *c, const char *key, int64_t jump_ms)
{
    struct timeline t = {.clock = {.offset_ms = v.timeline->clock.offset_ms + jump_ms,
                                   .gaps = {{INT64_MIN, v.wall_us / 1000, jump_ms}},
                                   .gap_count = jump_ms > 0}};
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&v.timeline->sightings, &at)) != NULL;)
        (void)map_put(&t.sightings, map_key(e), e->value);
    for (size_t at = 0; (e = map_next(&v.timeline->streaks, &at)) != NULL;)
        (void)map_put(&t.streaks, map_key(e), mem_dup(e->value, sizeof(struct streak)));
    for (size_t at = 0; (e = map_next(&v.timeline->postponed, &at)) != NULL;)
        (void)map_put(&t.postponed, map_key(e), mem_dup(e->value, sizeof(struct postponed_eviction)));
    v.timeline = &t;
    v.wall_us += jump_ms * 1000;
    struct plan *p = reconcile(&v, c, key);
    timeline_release(&t);
    return p;
}

void fake_view_check(struct fake_view *v, const struct controller *c, const char *key, const struct plan *plan)
{
    v->shows_unreduced = true;
    assert_same(c, plan, reconcile(&v->view, c, key), true);
    v->shows_unreduced = false;
    if (plan->again_ms > YEAR_MS / 4)
        return;
    /* Schedules follow the calendar, and an autoscaler moves the times in its annotations. */
    if (c != &controller_cronjob && c != &controller_horizontalpodautoscaler)
        assert_same(c, plan, after_jump(v->view, c, key, YEAR_MS), false);
    struct plan *back = after_jump(v->view, c, key, -YEAR_MS);
    if (back->again_ms > YEAR_MS / 2)
        fail_msg("%s waits for a clock that has jumped back", c->name);
    plan_free(back);
}
