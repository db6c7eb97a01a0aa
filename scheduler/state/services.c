/* Indexes the selectors of Services; see services.h. */
#include "common/base.h"

#include "common/kube/node_selector.h"
#include "common/mem.h"
#include "scheduler/state/services.h"

#define LABEL_WORK 64

struct service_selector {
    struct json_doc *doc;
    const struct json *labels;
};

static void selector_free(struct service_selector *one)
{
    json_doc_free(one->doc);
    mem_free(one);
}

static void bucket_free(struct map *bucket)
{
    MAP_RELEASE_WITH(bucket, selector_free);
    mem_free(bucket);
}

static char *key_of(struct slice namespace, const struct json_iterator *label)
{
    return mem_printf("%.*s/%.*s=%.*s", SLICE_ARGS(namespace), SLICE_ARGS(label->key),
                      SLICE_ARGS(json_string(label->value)));
}

static void change(struct service_selectors *s, const struct object *service, bool present)
{
    struct service_selector *one = NEW(struct service_selector);
    one->doc = json_doc_new();
    one->labels = json_at(object_tree(service, one->doc), "spec.selector");
    struct json_iterator first = json_iterate(one->labels);
    if (!json_next(&first)) {
        selector_free(one);
        return;
    }

    SCOPED_TEXT char *key = key_of(service->namespace, &first);
    struct map *bucket = map_get(&s->by_label, slice_str(key));
    if (bucket == NULL) {
        bucket = NEW(struct map);
        map_put(&s->by_label, slice_str(key), bucket);
    }

    if (present) {
        map_put(bucket, service->name, one);
    } else {
        selector_free(map_remove(bucket, service->name));
        selector_free(one);
    }
    if (bucket->size == 0)
        bucket_free(map_remove(&s->by_label, slice_str(key)));
}

void service_selectors_changed(struct service_selectors *s, const struct object *old, const struct object *new)
{
    if (old != NULL)
        change(s, old, false);
    if (new != NULL)
        change(s, new, true);
}

const struct json *service_selectors_of_pod(const struct service_selectors *s, struct slice namespace,
                                            const struct json *labels, struct work_budget *budget, struct json_doc *d)
{
    struct json *selector = json_new_object(d), *all = json_ensure_object(d, selector, "matchLabels");
    for (struct json_iterator i = json_iterate(labels); s->by_label.size > 0 && json_next(&i);) {
        char *key = key_of(namespace, &i);
        const struct map *bucket = map_get(&s->by_label, slice_str(key));
        mem_free(key);

        struct map_entry *e;
        for (size_t at = 0; bucket != NULL && (e = map_next(bucket, &at)) != NULL;) {
            const struct service_selector *one = e->value;
            if (!work_budget_spend(budget, LABEL_WORK * json_size(one->labels), 0))
                return NULL;
            if (!node_labels_match(one->labels, labels))
                continue;
            for (struct json_iterator l = json_iterate(one->labels); json_next(&l);)
                json_set_slice(d, all, l.key, json_copy(d, l.value));
        }
    }
    return json_size(all) > 0 ? selector : NULL;
}

void service_selectors_release(struct service_selectors *s) { MAP_RELEASE_WITH(&s->by_label, bucket_free); }
