/* The scheduler's view of storage; see storage.h. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/kube/quantity.h"
#include "common/mem.h"
#include "scheduler/state/storage.h"

/* Several volumes may name one claim, if users wrote them so. */
struct kept_volume {
    const struct object *volume;
    struct kept_volume *next;
};

/* --- matching claims and volumes --- */

struct slice storage_class_name(const struct json *object)
{
    struct slice old =
        json_string(json_get(json_at(object, "metadata.annotations"), "volume.beta.kubernetes.io/storage-class"));
    return old.size > 0 ? old : json_string_at(object, "spec.storageClassName");
}

static int64_t bytes_of(const struct json *object, const char *path)
{
    struct quantity q;
    return quantity_parse(json_string_at(object, path), &q, NULL) == 0 ? quantity_value(q) : 0;
}

static unsigned modes_of(const struct json *object)
{
    static const char *const names[] = {"ReadWriteOnce", "ReadOnlyMany", "ReadWriteMany", "ReadWriteOncePod"};
    unsigned modes = 0;
    struct json_iterator i = json_iterate(json_at(object, "spec.accessModes"));
    while (json_next(&i))
        for (size_t n = 0; n < ARRAY_LEN(names); n++)
            modes |= slice_is(json_string(i.value), names[n]) ? 1u << n : 0;
    return modes;
}

static void read_facts(const struct json *object, const char *size_path, struct storage_facts *ret)
{
    *ret = (struct storage_facts){
        .class = storage_class_name(object),
        .attributes = json_string_at(object, "spec.volumeAttributesClassName"),
        .bytes = bytes_of(object, size_path),
        .modes = modes_of(object),
        .block = slice_is(json_string_at(object, "spec.volumeMode"), "Block"),
    };
}

void storage_facts_of_claim(const struct json *claim, struct storage_facts *ret)
{
    read_facts(claim, "spec.resources.requests.storage", ret);
}

void storage_facts_of_volume(const struct json *volume, struct storage_facts *ret)
{
    read_facts(volume, "spec.capacity.storage", ret);
}

bool storage_satisfies(const struct storage_facts *volume, const struct storage_facts *claim)
{
    return volume->bytes >= claim->bytes && volume->block == claim->block && (claim->modes & ~volume->modes) == 0 &&
           slice_equal(volume->attributes, claim->attributes);
}

/* --- volumes --- */

static struct object *find(const struct map *cache, struct slice key)
{
    return cache == NULL ? NULL : map_get(cache, key);
}

struct object *storage_claim(const struct storage *s, const char *key) { return find(s->claims, slice_str(key)); }
struct object *storage_volume(const struct storage *s, struct slice name) { return find(s->volumes, name); }
struct object *storage_class(const struct storage *s, struct slice name) { return find(s->classes, name); }

char *storage_claim_of(const struct object *volume)
{
    static const char *const paths[] = {"spec.claimRef.namespace", "spec.claimRef.name"};
    struct slice v[ARRAY_LEN(paths)];
    if (json_pick(bytes_slice(volume->json), paths, ARRAY_LEN(paths), v, NULL) != 0 || v[0].size < 2 || v[1].size < 2)
        return NULL;
    return mem_printf("%.*s/%.*s", (int)v[0].size - 2, v[0].data + 1, (int)v[1].size - 2, v[1].data + 1);
}

const struct object *storage_kept(const struct storage *s, const char *claim, const struct kept_volume **at)
{
    *at = *at == NULL ? map_get(&s->kept, slice_str(claim)) : (*at)->next;
    return *at == NULL ? NULL : (*at)->volume;
}

static void free_volume_free(struct free_volume *v)
{
    if (v != NULL)
        json_doc_free(v->doc);
    mem_free(v);
}

static void keep(struct storage *s, struct slice claim, const struct object *volume)
{
    struct kept_volume *k = NEW(struct kept_volume);
    k->volume = volume;
    k->next = map_get(&s->kept, claim);
    map_put(&s->kept, claim, k);
}

static void keep_no_more(struct storage *s, struct slice claim, const struct object *volume)
{
    struct kept_volume *first = map_get(&s->kept, claim), **at = &first;
    while (*at != NULL && (*at)->volume != volume)
        at = &(*at)->next;
    struct kept_volume *found = *at;
    if (found == NULL)
        return;
    *at = found->next;
    mem_free(found);
    if (first == NULL)
        map_remove(&s->kept, claim);
    else
        map_put(&s->kept, claim, first);
}

static void offer(struct storage *s, const struct object *volume)
{
    struct json_doc *d = json_doc_new();
    const struct json *tree = object_tree(volume, d);
    if (volume->deleting || !slice_is(json_string_at(tree, "status.phase"), "Available")) {
        json_doc_free(d);
        return;
    }
    struct free_volume *v = NEW(struct free_volume);
    v->object = volume;
    v->doc = d;
    v->affinity = json_at(tree, "spec.nodeAffinity.required");
    storage_facts_of_volume(tree, &v->facts);
    map_put(&s->free, volume->name, v);
}

void storage_volume_changed(struct storage *s, const struct object *old, const struct object *new)
{
    SCOPED_TEXT char *claim = old == NULL ? NULL : storage_claim_of(old);
    if (claim != NULL)
        keep_no_more(s, slice_str(claim), old);
    else if (old != NULL)
        free_volume_free(map_remove(&s->free, old->name));
    mem_free(claim);
    claim = new == NULL ? NULL : storage_claim_of(new);
    if (claim != NULL)
        keep(s, slice_str(claim), new);
    else if (new != NULL)
        offer(s, new);
}

/* --- promises --- */

struct promise *storage_promise(const struct storage *s, const char *claim_uid)
{
    return map_get(&s->promises, slice_str(claim_uid));
}

bool storage_is_given(const struct storage *s, const struct object *volume)
{
    return map_get(&s->given, volume->name) != NULL;
}

struct promise *storage_give(struct storage *s, const char *claim_uid, const struct object *volume, const char *node)
{
    struct promise *p = storage_promise(s, claim_uid);
    if (p == NULL) {
        p = NEW(struct promise);
        p->uid = mem_strdup(claim_uid);
        p->node = mem_strdup(node);
        map_put(&s->promises, slice_str(p->uid), p);
        if (volume != NULL) {
            p->volume = mem_slice_dup(volume->name);
            map_put(&s->given, volume->name, p);
        }
    }
    p->users++;
    return p;
}

static void promise_free(struct promise *p)
{
    mem_free(p->uid);
    mem_free(p->volume);
    mem_free(p->node);
    mem_free(p);
}

void storage_take_back(struct storage *s, struct promise *p)
{
    if (--p->users > 0) {
        p->based_on = 0; /* the writer may have failed, so the next pod checks again */
        return;
    }
    map_remove(&s->promises, slice_str(p->uid));
    if (p->volume != NULL)
        map_remove(&s->given, slice_str(p->volume));
    promise_free(p);
}

void storage_release(struct storage *s)
{
    drivers_release(&s->drivers);
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&s->free, &at)) != NULL;)
        free_volume_free(e->value);
    for (size_t at = 0; (e = map_next(&s->promises, &at)) != NULL;)
        promise_free(e->value);
    for (size_t at = 0; (e = map_next(&s->kept, &at)) != NULL;)
        for (struct kept_volume *k = e->value, *next; k != NULL; k = next) {
            next = k->next;
            mem_free(k);
        }
    map_release(&s->free);
    map_release(&s->kept);
    map_release(&s->promises);
    map_release(&s->given);
}

struct slice storage_text(const struct object *o, const char *path)
{
    struct slice value = {0};
    return o != NULL && json_pick(bytes_slice(o->json), &path, 1, &value, NULL) == 0 ? json_unquoted(value) : value;
}
