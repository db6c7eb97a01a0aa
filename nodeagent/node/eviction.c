/* Eviction thresholds and the order of victims; see eviction.h. */
#include "common/base.h"
#include "nodeagent/node/eviction.h"

#include "common/duration.h"
#include "common/kube/quantity.h"
#include "common/mem.h"

#define CRITICAL_PRIORITY 2000000000
#define GRACE_S_MAX 86400

static const struct {
    const char *name;
    enum eviction_resource resource;
} signals[] = {
    {"memory.available", EVICTION_MEMORY},         {"nodefs.available", EVICTION_DISK},
    {"nodefs.inodesFree", EVICTION_INODES},        {"imagefs.available", EVICTION_IMAGE_DISK},
    {"imagefs.inodesFree", EVICTION_IMAGE_INODES}, {"pid.available", EVICTION_PIDS},
};

static int parse_amount(struct slice text, struct eviction_threshold *t, struct err *reterr)
{
    struct quantity q;
    const bool percent = text.size > 0 && text.data[text.size - 1] == '%';
    if (percent)
        text.size--;
    if (quantity_parse(text, &q, reterr) != 0 || q.nano <= 0 || (percent && quantity_value(q) > 100))
        return err_set(reterr, ERR_BAD_REQUEST, "%.*s is not a valid threshold for %s", SLICE_ARGS(text), t->signal);
    t->margin.millionths = percent ? (uint64_t)(q.nano / 100000) : 0;
    t->margin.amount = percent ? 0 : (uint64_t)quantity_value(q);
    return 0;
}

static int parse_list(const char *text, bool soft, struct eviction *ret, struct err *reterr)
{
    struct slice rest = slice_str(text);
    while (rest.size > 0) {
        struct slice amount = slice_cut(&rest, ','), name = slice_cut(&amount, '<');
        struct eviction_threshold *t = &ret->list[ret->count];
        if (ret->count == EVICTION_THRESHOLDS_MAX)
            return err_set(reterr, ERR_BAD_REQUEST, "at most %d thresholds are supported", EVICTION_THRESHOLDS_MAX);
        *t = (struct eviction_threshold){.soft = soft};
        for (size_t i = 0; i < ARRAY_LEN(signals); i++)
            if (slice_is(slice_trim(name), signals[i].name)) {
                t->signal = signals[i].name;
                t->resource = signals[i].resource;
            }
        if (slice_is(slice_trim(name), "containerfs.available") || slice_is(slice_trim(name), "containerfs.inodesFree"))
            continue; /* a kubelet ignores them too */
        if (t->signal == NULL)
            return err_set(reterr, ERR_BAD_REQUEST,
                           "%.*s is not one of memory.available, nodefs.available, nodefs.inodesFree, "
                           "imagefs.available, imagefs.inodesFree, pid.available",
                           SLICE_ARGS(name));
        if (slice_is(slice_trim(amount), "0%") || slice_is(slice_trim(amount), "100%"))
            continue; /* both disable the signal, as in a kubelet */
        if (parse_amount(slice_trim(amount), t, reterr) != 0)
            return ERR_BAD_REQUEST;
        ret->count++;
    }
    return 0;
}

static int parse_grace(const char *text, struct eviction *ret, struct err *reterr)
{
    struct slice rest = slice_str(text);
    while (rest.size > 0) {
        struct slice time = slice_cut(&rest, ','), name = slice_cut(&time, '=');
        char *text_of_time = mem_slice_dup(slice_trim(time));
        const int64_t s = duration_parse_s(text_of_time, GRACE_S_MAX);
        mem_free(text_of_time);
        if (s < 0)
            return err_set(reterr, ERR_BAD_REQUEST, "%.*s is not a duration such as 1m30s", SLICE_ARGS(time));
        for (size_t i = 0; i < ret->count; i++)
            if (ret->list[i].soft && slice_is(slice_trim(name), ret->list[i].signal))
                ret->list[i].grace_ms = (uint64_t)s * 1000 + 1; /* 0 means unset */
    }
    for (size_t i = 0; i < ret->count; i++)
        if (ret->list[i].soft && ret->list[i].grace_ms == 0)
            return err_set(reterr, ERR_BAD_REQUEST, "the soft threshold of %s requires a grace period",
                           ret->list[i].signal);
    return 0;
}

int eviction_parse(const char *hard, const char *soft, const char *soft_grace, struct eviction *ret, struct err *reterr)
{
    *ret = (struct eviction){0};
    int rv = parse_list(hard, false, ret, reterr);
    if (rv == 0)
        rv = parse_list(soft, true, ret, reterr);
    return rv == 0 ? parse_grace(soft_grace, ret, reterr) : rv;
}

void eviction_add_allocatable(struct eviction *e)
{
    for (size_t i = 0; i < e->count && e->count < EVICTION_THRESHOLDS_MAX; i++) {
        struct eviction_threshold t = e->list[i];
        if (t.resource != EVICTION_MEMORY || t.soft)
            continue;

        t.signal = "allocatableMemory.available";
        t.resource = EVICTION_POD_MEMORY;
        e->list[e->count++] = t;
    }
}

void eviction_reserve(const struct eviction *e, struct node_reservation *r)
{
    for (const struct eviction_threshold *t = e->list; t < e->list + e->count; t++) {
        if (!t->soft && t->resource == EVICTION_MEMORY)
            r->memory_margin = t->margin;
        if (!t->soft && t->resource == EVICTION_DISK)
            r->disk_margin = t->margin;
    }
}

uint64_t eviction_amount(const struct eviction_threshold *t, uint64_t capacity)
{
    return node_margin_of(t->margin, capacity);
}

/* The datasets of one ZFS pool have different capacities, but share their free space. They are read in turn. */
bool eviction_images_may_help(const struct eviction_threshold *due,
                              const struct eviction_reading readings[EVICTION_RESOURCES])
{
    const bool inodes = eviction_kind(due->resource) == EVICTION_INODES;
    const struct eviction_reading own = readings[due->resource],
                                  images = readings[inodes ? EVICTION_IMAGE_INODES : EVICTION_IMAGE_DISK];
    const uint64_t amount = eviction_amount(due, own.capacity);
    const uint64_t gap = MAX(own.available, images.available) - MIN(own.available, images.available);
    return images.available < amount && (images.capacity == own.capacity || gap <= amount / 100);
}

enum eviction_resource eviction_kind(enum eviction_resource r)
{
    switch (r) {
    case EVICTION_POD_MEMORY: return EVICTION_MEMORY;
    case EVICTION_IMAGE_DISK: return EVICTION_DISK;
    case EVICTION_IMAGE_INODES: return EVICTION_INODES;
    default: return r;
    }
}

/* An eviction for files may wait for minutes. Meanwhile a lack of memory or process IDs would hit any process. */
static int urgency(const struct eviction_threshold *t)
{
    return 4 * (eviction_kind(t->resource) == EVICTION_MEMORY) + 2 * !t->soft + (t->resource == EVICTION_PIDS);
}

const struct eviction_threshold *
eviction_check(struct eviction *e, const struct eviction_reading readings[EVICTION_RESOURCES], uint64_t now_ms)
{
    const struct eviction_threshold *due = NULL;
    for (size_t i = 0; i < e->count; i++) {
        struct eviction_threshold *t = &e->list[i];
        const struct eviction_reading *r = &readings[t->resource];
        if (r->capacity == 0 || r->available >= eviction_amount(t, r->capacity)) {
            t->crossed_ms = 0;
            continue;
        }
        t->crossed_ms = t->crossed_ms == 0 ? now_ms : t->crossed_ms;
        e->seen_ms[eviction_kind(t->resource)] = now_ms; /* no new pods should arrive during the grace period */
        if (now_ms - t->crossed_ms >= t->grace_ms && (due == NULL || urgency(t) > urgency(due)))
            due = t;
    }
    return due;
}

bool eviction_pressure(const struct eviction *e, enum eviction_resource r, uint64_t now_ms)
{
    return e->seen_ms[r] != 0 && now_ms - e->seen_ms[r] <= e->transition_ms;
}

bool eviction_goes_first(const struct eviction_pod *a, const struct eviction_pod *b)
{
    const bool a_exceeds = a->used > a->requested, b_exceeds = b->used > b->requested;
    if (a_exceeds != b_exceeds)
        return a_exceeds;
    if (a->priority != b->priority)
        return a->priority < b->priority;
    return (int64_t)(a->used - a->requested) > (int64_t)(b->used - b->requested);
}

bool eviction_spares(const struct pod *p)
{
    return p->is_static || json_int_at(p->tree, "spec.priority", 0) >= CRITICAL_PRIORITY;
}
