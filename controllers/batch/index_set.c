/* Sets of completion indexes; see index_set.h. */
#include "common/base.h"

#include "common/mem.h"
#include "controllers/batch/index_set.h"

#include <stdlib.h>

/* The first range that ends at `index` or later. */
static size_t place_of(const struct index_set *s, int64_t index)
{
    size_t low = 0, high = s->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (s->ranges[middle].last < index)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void insert(struct index_set *s, size_t at, struct index_range r)
{
    ARRAY_GROW(s->ranges, s->count, s->capacity, 8);
    memmove(s->ranges + at + 1, s->ranges + at, (s->count - at) * sizeof *s->ranges);
    s->ranges[at] = r;
    s->count++;
}

void index_set_parse(struct slice text, int64_t end, struct index_set *ret)
{
    *ret = (struct index_set){.count = 0};
    while (text.size > 0) {
        struct slice last = slice_cut(&text, ','), first = slice_cut(&last, '-');
        struct index_range r = {strtoll(first.data, NULL, 10), 0};
        r.last = MIN(last.size > 0 ? strtoll(last.data, NULL, 10) : r.first, end - 1);
        if (first.size == 0 || r.first > r.last || (ret->count > 0 && r.first <= ret->ranges[ret->count - 1].last))
            return;
        if (ret->count > 0 && r.first == ret->ranges[ret->count - 1].last + 1)
            ret->ranges[ret->count - 1].last = r.last; /* two neighbours are written "8,9" */
        else
            insert(ret, ret->count, r);
    }
}

void index_set_print(const struct index_set *s, struct buf *out)
{
    for (size_t i = 0; i < s->count; i++) {
        const struct index_range *r = &s->ranges[i];
        buf_printf(out, "%s%lld", i == 0 ? "" : ",", (long long)r->first);
        if (r->last > r->first)
            buf_printf(out, "%s%lld", r->last == r->first + 1 ? "," : "-", (long long)r->last);
    }
}

void index_set_release(struct index_set *s)
{
    mem_free(s->ranges);
    *s = (struct index_set){.count = 0};
}

bool index_set_has(const struct index_set *s, int64_t index)
{
    size_t at = place_of(s, index);
    return at < s->count && s->ranges[at].first <= index;
}

void index_set_add(struct index_set *s, int64_t index)
{
    size_t at = place_of(s, index);
    if (at < s->count && s->ranges[at].first <= index)
        return;
    bool after = at > 0 && s->ranges[at - 1].last == index - 1,
         before = at < s->count && s->ranges[at].first == index + 1;
    if (after && before) {
        s->ranges[at - 1].last = s->ranges[at].last;
        memmove(s->ranges + at, s->ranges + at + 1, (s->count - at - 1) * sizeof *s->ranges);
        s->count--;
    } else if (after) {
        s->ranges[at - 1].last = index;
    } else if (before) {
        s->ranges[at].first = index;
    } else {
        insert(s, at, (struct index_range){index, index});
    }
}

int64_t index_set_size(const struct index_set *s)
{
    int64_t size = 0;
    for (size_t i = 0; i < s->count; i++)
        size += s->ranges[i].last - s->ranges[i].first + 1;
    return size;
}
