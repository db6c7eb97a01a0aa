/* Collects and prints the findings of a rehearsal; see findings.h. */
#include "common/base.h"
#include "tools/keelson/rehearsal/findings.h"

#include "common/kube/fields.h"

static const struct {
    const char *title;
    size_t examples_max;
} sorts[FINDING_SORTS] = {
    [FINDING_REFUSED] = {"keelson would refuse", 10},     [FINDING_DROPPED] = {"keelson would drop", 10},
    [FINDING_DISRUPTED] = {"keelson would disrupt", 200}, [FINDING_CHANGED] = {"keelson would change", 3},
    [FINDING_UNCHECKED] = {"not rehearsed", 10},
};

void findings_init(struct findings *f, struct json_doc *d, const struct json *survey)
{
    *f = (struct findings){.doc = d};
    f->sorts[FINDING_REFUSED] = json_copy(d, json_get(survey, "refused"));
    f->sorts[FINDING_DROPPED] = json_copy(d, json_get(survey, "dropped"));

    for (size_t i = 0; i < FINDING_SORTS; i++)
        if (f->sorts[i] == NULL)
            f->sorts[i] = json_new_object(d);
}

void findings_add(struct findings *f, enum finding sort, const char *reason, struct slice example)
{
    ASSERT(sort < FINDING_SORTS);
    if (json_get(f->sorts[sort], reason) == NULL)
        json_set(f->doc, f->sorts[sort], reason, json_new_object(f->doc));
    if (example.size == 0)
        return;

    struct json *group = json_get(f->sorts[sort], reason), *examples = json_ensure_array(f->doc, group, "examples");
    json_set_int(f->doc, group, "count", json_int_at(group, "count", 0) + 1);
    if (json_size(examples) < sorts[sort].examples_max)
        json_append(examples, json_new_string(f->doc, example));
}

bool findings_are_safe(const struct findings *f)
{
    for (size_t i = 0; i < FINDING_CHANGED; i++)
        if (json_size(f->sorts[i]) > 0)
            return false;
    return true;
}

static void print_group(struct slice reason, const struct json *group, struct buf *out)
{
    const struct json *examples = json_get(group, "examples");
    const int64_t more = json_int_at(group, "count", 0) - (int64_t)json_size(examples);

    buf_printf(out, "  %.*s\n", SLICE_ARGS(reason));
    for (struct json_iterator i = json_iterate(examples); json_next(&i);)
        buf_printf(out, "    %.*s\n", SLICE_ARGS(json_string(i.value)));
    if (more > 0)
        buf_printf(out, "    and %lld more\n", (long long)more);
}

void findings_print(const struct findings *f, struct buf *out)
{
    for (size_t n = 0; n < FINDING_SORTS; n++) {
        if (json_size(f->sorts[n]) > 0)
            buf_printf(out, "\n%s:\n", sorts[n].title);
        for (struct json_iterator i = json_iterate(f->sorts[n]); json_next(&i);)
            print_group(i.key, i.value, out);
    }

    buf_append_str(out, findings_are_safe(f) ? "\nthe move is safe: nothing is lost, and no running pod is replaced\n"
                                             : "\nthe move is not safe\n");
}
