/* Builds snapshots from the watch caches. An object is parsed once, and later snapshots share its tree. */
#include "common/base.h"

#include "apiserver/request/request.h"
#include "apiserver/verbs/admission/review.h"
#include "apiserver/write/admission_config.h"
#include "apiserver/write/snapshot.h"
#include "apiserver/write/static_manifests.h"
#include "common/encoding/json_threads.h"

static const struct kind *const kinds[] = {
    &kind_priorityclass,
    &kind_validatingadmissionpolicybinding,
    &kind_validatingadmissionpolicy,
    &kind_mutatingadmissionpolicybinding,
    &kind_mutatingadmissionpolicy,
    &kind_mutatingwebhookconfiguration,
    &kind_validatingwebhookconfiguration,
    &kind_runtimeclass,
};

struct parsed {
    unsigned references;
    struct cached *source; /* a reference, so that no other object gets its address */
    struct json_doc *doc;
    const struct json *tree;
};

struct snapshot {
    unsigned references;
    uint64_t changes; /* change count of all the kinds' caches and of the directories together */
    struct static_manifests *manifests[STATIC_SOURCES];
    struct snapshot_kind of[ARRAY_LEN(kinds)];
    struct expressions *expressions;
};

static void parsed_unref(struct parsed *p)
{
    if (--p->references > 0)
        return;
    cached_unref(p->source);
    json_doc_free(p->doc);
    mem_free(p);
}

static struct parsed *parse(struct cached *o, const struct snapshot_kind *before)
{
    struct parsed *p = before == NULL ? NULL : map_get(&before->by_name, o->name);
    if (p == NULL || p->source != o) {
        p = NEW(struct parsed);
        p->source = cached_ref(o);
        p->doc = json_doc_new();
        p->tree = cached_parse(o, p->doc);
        json_freeze(p->tree);
    }
    p->references++;
    return p;
}

static void read_kind(const struct snapshot *s, const struct kind *k, const struct snapshot_kind *before,
                      struct snapshot_kind *ret)
{
    const struct json *const *from_files = NULL;
    for (size_t i = 0; i < STATIC_SOURCES && ret->static_count == 0; i++)
        ret->static_count = static_manifests_of(s->manifests[i], k, &from_files);

    struct cache_page page;
    if (watch_cache_select(ret->cache, &(struct selection){.namespace = {NULL, 0}}, SLICE(""), 0, &page))
        ret->as_of = watch_cache_revision(ret->cache);
    else
        page = (struct cache_page){.count = 0};

    ret->trees = mem_alloc((ret->static_count + page.count) * sizeof(struct json *));
    for (; ret->count < ret->static_count; ret->count++)
        ret->trees[ret->count] = from_files[ret->count];
    for (size_t i = 0; i < page.count; i++, ret->count++) {
        struct cached *o = page.objects[i];
        struct parsed *p = parse(o, before);
        ret->trees[ret->count] = p->tree;
        (void)map_put(&ret->by_name, o->name, p); /* names are distinct */
        cached_unref(o);
    }
    mem_free(page.objects);
}

static uint64_t changes_of(const struct apiserver *a, const struct snapshot *s)
{
    uint64_t sum = 0;
    for (size_t i = 0; a->admission != NULL && i < STATIC_SOURCES; i++)
        sum += a->admission->sources[i].reloads;
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        sum += watch_cache_changes(s->of[i].cache);
    return sum;
}

struct snapshot *snapshot_current(struct apiserver *a)
{
    struct snapshot *old = a->snapshot;
    const bool keeps_programs = old != NULL && !expressions_are_full(old->expressions);
    if (keeps_programs && old->changes == changes_of(a, old))
        return old;
    struct snapshot *s = a->snapshot = snapshot_ref(NEW(struct snapshot));
    for (size_t i = 0; a->admission != NULL && i < STATIC_SOURCES; i++)
        s->manifests[i] = static_manifests_ref(a->admission->sources[i].manifests);
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        s->of[i].bit = 1U << i;
        s->of[i].cache = a->caches[kinds_index(kinds[i])];
        read_kind(s, kinds[i], old == NULL ? NULL : &old->of[i], &s->of[i]);
    }
    s->changes = changes_of(a, s);
    s->expressions = keeps_programs ? expressions_ref(old->expressions) : expressions_new();
    snapshot_unref(old);
    return s;
}

struct snapshot *snapshot_ref(struct snapshot *s)
{
    s->references++;
    return s;
}

void snapshot_unref(struct snapshot *s)
{
    if (s == NULL || --s->references > 0)
        return;
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        MAP_RELEASE_WITH(&s->of[i].by_name, parsed_unref);
        mem_free(s->of[i].trees);
    }
    for (size_t i = 0; i < STATIC_SOURCES; i++)
        static_manifests_unref(s->manifests[i]);
    expressions_unref(s->expressions);
    mem_free(s);
}

const struct snapshot_kind *snapshot_of(const struct snapshot *s, const struct kind *k)
{
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        if (kinds[i] == k)
            return &s->of[i];
    return NULL;
}

const struct json *snapshot_get(const struct snapshot_kind *all, struct slice name)
{
    const struct parsed *p = map_get(&all->by_name, name);
    return p == NULL ? NULL : p->tree;
}

int64_t snapshot_revision(const struct snapshot_kind *all, struct slice name)
{
    const struct parsed *p = map_get(&all->by_name, name);
    return p == NULL ? 0 : p->source->revision;
}

struct expressions *snapshot_expressions(const struct snapshot *s) { return s->expressions; }
