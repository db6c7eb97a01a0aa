#include "common/base.h"

#include "common/encoding/compressor.h"
#include "common/encoding/json_kept.h"
#include "common/env/clock.h"
#include "common/encoding/json_scan.h"
#include "common/kube/object.h"
#include "common/kube/selector.h"
#include "common/kube/taint.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/table_hash.h"

#include <stdlib.h>

#define DELETION_COST "controller.kubernetes.io/pod-deletion-cost"
#define LIST_MAX UINT16_MAX /* labels, owners or taints that are known of one object */
#define UNSORTED_LABELS_MAX 32 /* more labels are sorted and found by binary search */

enum fact {
    FACT_NAMESPACE,
    FACT_NAME,
    FACT_UID,
    FACT_VERSION,
    FACT_LABELS,
    FACT_ANNOTATIONS,
    FACT_OWNERS,
    FACT_FINALIZERS,
    FACT_CREATED,
    FACT_DELETED,
    FACT_SELECTOR,
    FACT_NODE,
    FACT_HOSTNAME,
    FACT_SUBDOMAIN,
    FACT_TAINTS,
    FACT_PHASE,
    FACT_IP,
    FACT_IPS,
    FACT_CONDITIONS,
    FACT_STATUSES,
    FACT_CONTAINERS,
    FACT_VOLUMES,
    FACT_CLAIM,
    FACT_COUNT
};

static const char *const fact_paths[FACT_COUNT] = {
    [FACT_NAMESPACE] = "metadata.namespace",
    [FACT_NAME] = "metadata.name",
    [FACT_UID] = "metadata.uid",
    [FACT_VERSION] = "metadata.resourceVersion",
    [FACT_LABELS] = "metadata.labels",
    [FACT_ANNOTATIONS] = "metadata.annotations",
    [FACT_OWNERS] = "metadata.ownerReferences",
    [FACT_FINALIZERS] = "metadata.finalizers",
    [FACT_CREATED] = "metadata.creationTimestamp",
    [FACT_DELETED] = "metadata.deletionTimestamp",
    [FACT_SELECTOR] = "spec.selector",
    [FACT_NODE] = "spec.nodeName",
    [FACT_HOSTNAME] = "spec.hostname",
    [FACT_SUBDOMAIN] = "spec.subdomain",
    [FACT_TAINTS] = "spec.taints",
    [FACT_PHASE] = "status.phase",
    [FACT_IP] = "status.podIP",
    [FACT_IPS] = "status.podIPs",
    [FACT_CONDITIONS] = "status.conditions",
    [FACT_STATUSES] = "status.containerStatuses",
    [FACT_CONTAINERS] = "spec.containers",
    [FACT_VOLUMES] = "spec.volumes",
    [FACT_CLAIM] = "spec.claimRef",
};

/* What stands between the quotes. No label, address or name but those of name_of has a character that JSON escapes: what has one is none. */
static struct slice plain(struct slice value)
{
    if (value.size < 2 || value.data[0] != '"' || memchr(value.data, '\\', value.size) != NULL)
        return (struct slice){0};
    return slice_of(value.data + 1, value.size - 2);
}

static int64_t time_of(struct slice value)
{
    int64_t us;
    return time_parse(plain(value), &us) == 0 ? us : 0;
}

static int32_t number_of(struct slice text)
{
    int64_t n = 0;
    bool negative = text.size > 0 && text.data[0] == '-';
    for (size_t i = negative; i < text.size && text.data[i] >= '0' && text.data[i] <= '9' && n < INT32_MAX; i++)
        n = n * 10 + (text.data[i] - '0');
    n = MIN(n, (int64_t)INT32_MAX);
    return (int32_t)(negative ? -n : n);
}

static size_t elements(struct slice array)
{
    size_t n = 0, at = 0;
    struct slice value;
    while (n < LIST_MAX && json_pick_element(array, &at, &value))
        n++;
    return n;
}

static size_t members(struct slice object)
{
    size_t n = 0, at = 0;
    struct slice name, value;
    while (n < LIST_MAX && json_pick_member(object, &at, &name, &value))
        n++;
    return n;
}

static int label_order(const void *a, const void *b)
{
    return slice_compare(((const struct object_label *)a)->key, ((const struct object_label *)b)->key);
}

static void read_labels(struct object *o, struct slice labels, size_t n)
{
    size_t at = 0;
    struct slice name, value;
    while (o->label_count < n && json_pick_member(labels, &at, &name, &value))
        o->labels[o->label_count++] = (struct object_label){plain(name), plain(value)};
    if (o->label_count > UNSORTED_LABELS_MAX)
        qsort(o->labels, o->label_count, sizeof *o->labels, label_order);
    o->labels_hash = labels.size == 0 ? 0 : table_hash(labels);
}

static bool has_escapes(struct slice json) { return json.size > 0 && memchr(json.data, '\\', json.size) != NULL; }

/* The name of a Role or a CertificateSigningRequest may have any character but '/' and '%'. Writes the decoded name to
 * `to`, which has room for `value`. A NUL becomes "%00", because keys are C strings. Returns the size. */
static size_t decode_name(struct slice value, char *to)
{
    struct json_doc *d = json_doc_new();
    struct json *text = NULL;
    size_t size = 0;
    (void)json_parse(d, value, &text, NULL); /* the object was checked */
    const struct slice name = json_string(text);
    for (size_t i = 0; i < name.size; i++) {
        const struct slice one = name.data[i] == '\0' ? SLICE("%00") : slice_of(name.data + i, 1);
        memcpy(to + size, one.data, one.size);
        size += one.size;
    }
    json_doc_free(d);
    return size;
}

/* `room`: where a name with escapes is decoded to; NULL: the name is not needed. */
static struct slice name_of(struct slice value, char **room)
{
    if (room == NULL || !has_escapes(value))
        return plain(value);
    const struct slice name = slice_of(*room, decode_name(value, *room));
    *room += name.size;
    return name;
}

static bool read_owner(struct slice text, char **room, struct object_owner *ret)
{
    static const char *const paths[] = {"apiVersion", "kind", "name", "uid", "controller", "blockOwnerDeletion"};
    struct slice v[ARRAY_LEN(paths)];
    if (json_pick(text, paths, ARRAY_LEN(paths), v, NULL) != 0)
        return false;
    *ret = (struct object_owner){plain(v[0]), plain(v[1]), name_of(v[2], room), plain(v[3]), slice_is(v[4], "true"),
                                 slice_is(v[5], "true")};
    return true;
}

static void read_owners(struct object *o, struct slice owners, size_t n, char **room)
{
    struct slice one;
    size_t at = 0;
    while (o->owner_count < n && json_pick_element(owners, &at, &one))
        o->owner_count = (uint16_t)(o->owner_count + read_owner(one, room, &o->owners[o->owner_count]));
}

static struct slice controller_among(struct slice owners)
{
    struct object_owner owner;
    struct slice one;
    size_t at = 0;
    while (json_pick_element(owners, &at, &one))
        if (read_owner(one, NULL, &owner) && owner.controller)
            return owner.uid;
    return (struct slice){0};
}

static uint64_t taint_hash(struct slice key, struct slice value, struct slice effect)
{
    return (table_hash(key) * 31 + table_hash(value)) * 31 + table_hash(effect);
}

static bool is_of_silence(struct slice key, struct slice effect)
{
    return slice_is(effect, "NoExecute") && (slice_is(key, TAINT_NOT_READY) || slice_is(key, TAINT_UNREACHABLE));
}

static int by_hash(const void *a, const void *b)
{
    const uint64_t x = ((const struct object_taint *)a)->hash, y = ((const struct object_taint *)b)->hash;
    return (x > y) - (x < y);
}

static void read_taints(struct object *o, struct slice taints, size_t n)
{
    static const char *const paths[] = {"key", "value", "effect", "timeAdded"};
    struct slice one, v[ARRAY_LEN(paths)];
    size_t at = 0;
    int64_t us;
    while (o->taint_count < n && json_pick_element(taints, &at, &one))
        if (json_pick(one, paths, ARRAY_LEN(paths), v, NULL) == 0) {
            o->no_execute = o->no_execute || slice_is(plain(v[2]), "NoExecute");
            bool said = time_parse(plain(v[3]), &us) == 0;
            if (is_of_silence(plain(v[0]), plain(v[2])))
                o->silenced_us = said ? MAX(us, o->silenced_us) : MAX(o->silenced_us, INT64_C(1));
            if (said)
                continue;
            o->taints[o->taint_count++] = (struct object_taint){taint_hash(plain(v[0]), plain(v[1]), plain(v[2])), 0};
        }
    if (o->taint_count > 1)
        qsort(o->taints, o->taint_count, sizeof *o->taints, by_hash);
}

/* The next claim that a Pod's volumes name, from *at = 0. */
static bool next_claim(struct slice volumes, size_t *at, struct slice *ret)
{
    static const char *const paths[] = {"persistentVolumeClaim.claimName"};
    struct slice one;
    while (json_pick_element(volumes, at, &one))
        if (json_pick(one, paths, 1, ret, NULL) == 0 && plain(*ret).size > 0)
            return true;
    return false;
}

static size_t count_claims(const struct slice f[FACT_COUNT])
{
    size_t n = f[FACT_CLAIM].size > 0, at = 0;
    struct slice name;
    while (n < LIST_MAX && next_claim(f[FACT_VOLUMES], &at, &name))
        n++;
    return n;
}

static void read_claims(struct object *o, const struct slice f[FACT_COUNT], size_t n)
{
    static const char *const paths[] = {"namespace", "name"};
    struct slice v[ARRAY_LEN(paths)], name;
    size_t at = 0;
    if (f[FACT_CLAIM].size > 0 && json_pick(f[FACT_CLAIM], paths, ARRAY_LEN(paths), v, NULL) == 0)
        o->claims[o->claim_count++] = (struct object_claim){plain(v[0]), plain(v[1])};
    while (o->claim_count < n && next_claim(f[FACT_VOLUMES], &at, &name))
        o->claims[o->claim_count++] = (struct object_claim){o->namespace, plain(name)};
}

static void read_ready(struct object *o, struct slice conditions)
{
    static const char *const paths[] = {"type", "status", "lastTransitionTime"};
    struct slice one, v[ARRAY_LEN(paths)];
    size_t at = 0;
    while (json_pick_element(conditions, &at, &one)) {
        if (json_pick(one, paths, ARRAY_LEN(paths), v, NULL) != 0 || !slice_is(plain(v[0]), "Ready"))
            continue;
        o->ready = slice_is(plain(v[1]), "True")    ? OBJECT_READY
                   : slice_is(plain(v[1]), "False") ? OBJECT_NOT_READY
                                                    : OBJECT_READY_UNKNOWN;
        o->ready_since_us = time_of(v[2]);
        return;
    }
}

static void read_finalizers(struct object *o, struct slice finalizers)
{
    struct slice one;
    size_t at = 0;
    while (json_pick_element(finalizers, &at, &one)) {
        o->finalizers = true;
        o->foreground = o->foreground || slice_is(plain(one), "foregroundDeletion");
        o->orphan = o->orphan || slice_is(plain(one), "orphan");
    }
}

/* [{"ip":"10.244.1.2"},{"ip":"fd00:10:244:1::2"}] */
static struct slice second_address(struct slice addresses)
{
    static const char *const paths[] = {"ip"};
    struct slice one, ip;
    size_t at = 0;
    const bool there = json_pick_element(addresses, &at, &one) && json_pick_element(addresses, &at, &one) &&
                       json_pick(one, paths, 1, &ip, NULL) == 0;
    return there ? plain(ip) : (struct slice){0};
}

static void read_restarts(struct object *o, struct slice containers)
{
    static const char *const paths[] = {"restartCount"};
    struct slice one, count;
    size_t at = 0;
    while (json_pick_element(containers, &at, &one))
        if (json_pick(one, paths, 1, &count, NULL) == 0)
            o->restarts = MAX(o->restarts, number_of(count));
}

static void read_deletion_cost(struct object *o, struct slice annotations)
{
    struct slice name, value;
    for (size_t at = 0; json_pick_member(annotations, &at, &name, &value);)
        if (slice_is(plain(name), DELETION_COST))
            o->deletion_cost = number_of(plain(value));
}

/* Copies a string behind what was copied before. */
static char *keep(char **end, struct slice s)
{
    char *text = *end;
    if (s.size > 0)
        memcpy(text, s.data, s.size);
    text[s.size] = '\0';
    *end += s.size + 1;
    return text;
}

static void set_key(struct object *o, char **end, struct slice namespace, struct slice name)
{
    size_t prefix = namespace.size == 0 ? 0 : namespace.size + 1;
    o->key = keep(end, namespace);
    if (prefix > 0)
        o->key[namespace.size] = '/';
    else
        *end = o->key;
    (void)keep(end, name);
    o->namespace = slice_of(o->key, namespace.size);
    o->name = slice_of(o->key + prefix, name.size);
}

static void read_status(struct object *o, const struct slice f[FACT_COUNT])
{
    struct slice phase = plain(f[FACT_PHASE]);
    o->succeeded = slice_is(phase, "Succeeded");
    o->ended = o->succeeded || slice_is(phase, "Failed");
    o->running = slice_is(phase, "Running");
    read_ready(o, f[FACT_CONDITIONS]);
    read_restarts(o, f[FACT_STATUSES]);
    read_deletion_cost(o, f[FACT_ANNOTATIONS]);
}

/* One piece of memory holds the object, its lists and its strings. */
static struct object *from_facts(struct bytes *json, const struct slice f[FACT_COUNT])
{
    size_t labels = members(f[FACT_LABELS]), owners = elements(f[FACT_OWNERS]), taints = elements(f[FACT_TAINTS]);
    size_t claims = count_claims(f);
    struct slice namespace = plain(f[FACT_NAMESPACE]), uid = plain(f[FACT_UID]);
    struct slice version = plain(f[FACT_VERSION]), controller = controller_among(f[FACT_OWNERS]);
    size_t lists = owners * sizeof(struct object_owner) + labels * sizeof(struct object_label) +
                   taints * sizeof(struct object_taint) + claims * sizeof(struct object_claim);
    size_t strings = namespace.size + f[FACT_NAME].size + uid.size + version.size + controller.size + 5; /* each with its end */
    size_t decoded = (has_escapes(f[FACT_NAME]) ? f[FACT_NAME].size : 0) + (has_escapes(f[FACT_OWNERS]) ? f[FACT_OWNERS].size : 0);
    struct object *o = mem_zalloc(sizeof *o + lists + strings + decoded);
    o->references = 1;
    o->json = json;
    o->owners = (struct object_owner *)(o + 1);
    o->labels = (struct object_label *)(o->owners + owners);
    o->taints = (struct object_taint *)(o->labels + labels);
    o->claims = (struct object_claim *)(o->taints + taints);
    char *end = (char *)(o->claims + claims), *room = end + strings;
    set_key(o, &end, namespace, name_of(f[FACT_NAME], &room));
    o->uid = keep(&end, uid);
    o->resource_version = keep(&end, version);
    o->controller_uid = controller.size == 0 ? NULL : keep(&end, controller);
    read_labels(o, f[FACT_LABELS], labels);
    read_owners(o, f[FACT_OWNERS], owners, &room);
    read_taints(o, f[FACT_TAINTS], taints);
    read_claims(o, f, claims);
    read_status(o, f);
    read_finalizers(o, f[FACT_FINALIZERS]);
    o->deleting = plain(f[FACT_DELETED]).size > 0;
    o->created_us = time_of(f[FACT_CREATED]);
    o->selector = f[FACT_SELECTOR];
    /* A Binding may name any text. Its pod is bound all the same, to a node that cannot exist. */
    o->node = has_escapes(f[FACT_NODE]) ? json_unquoted(f[FACT_NODE]) : plain(f[FACT_NODE]);
    o->containers = f[FACT_CONTAINERS];
    o->ip = plain(f[FACT_IP]);
    o->second_ip = second_address(f[FACT_IPS]);
    o->hostname = plain(f[FACT_HOSTNAME]);
    o->subdomain = plain(f[FACT_SUBDOMAIN]);
    return o;
}

int object_new(struct slice text, struct object **ret, struct err *reterr)
{
    struct slice facts[FACT_COUNT];
    text = slice_trim(text);
    int rv = json_check(text, reterr);
    if (rv != 0)
        return rv;
    struct bytes *json = bytes_new(text);
    if (json_pick(bytes_slice(json), fact_paths, FACT_COUNT, facts, NULL) != 0 || facts[FACT_NAME].size <= 2 ||
        facts[FACT_NAME].data[0] != '"') {
        bytes_unref(json);
        return err_set(reterr, ERR_BAD_REQUEST, "an object without metadata.name");
    }
    *ret = from_facts(json, facts);
    return 0;
}

static const struct object_taint *find_taint(const struct object *o, uint64_t hash)
{
    const struct object_taint wanted = {.hash = hash};
    return o == NULL ? NULL : bsearch(&wanted, o->taints, o->taint_count, sizeof wanted, by_hash);
}

void object_seen(struct object *o, const struct object *before, int64_t now_us)
{
    o->seen_us = now_us;
    for (size_t i = 0; i < o->taint_count; i++) {
        const struct object_taint *known = find_taint(before, o->taints[i].hash);
        o->taints[i].since_us = known != NULL ? known->since_us : now_us;
    }
}

int64_t object_taint_since(const struct object *o, const struct json *taint)
{
    const struct object_taint *seen = find_taint(
        o, taint_hash(json_string_at(taint, "key"), json_string_at(taint, "value"), json_string_at(taint, "effect")));
    return seen == NULL ? o->seen_us
                        : seen->since_us; /* a taint that JSON escapes, or one too many: none that is valid */
}

struct object *object_ref(struct object *o)
{
    ASSERT(o->references > 0);
    o->references++;
    return o;
}

void object_unref(struct object *o)
{
    if (o == NULL || --o->references > 0)
        return;
    if (JSON_KEPT_CHECKS)
        json_kept_end(o->json->data);
    bytes_unref(o->json);
    packed_text_free(o->packed);
    mem_free(o);
}

struct slice object_label(const struct object *o, struct slice key)
{
    if (o->label_count > UNSORTED_LABELS_MAX) {
        const struct object_label *found =
            bsearch(&(struct object_label){.key = key}, o->labels, o->label_count, sizeof *o->labels, label_order);
        return found == NULL ? (struct slice){0} : found->value;
    }
    for (size_t i = 0; i < o->label_count; i++)
        if (slice_equal(o->labels[i].key, key))
            return o->labels[i].value;
    return (struct slice){0};
}

static struct slice get_label(void *arg, struct slice key) { return object_label(arg, key); }

bool object_matches(const struct object *o, const struct selector *s)
{
    return selector_matches(s, get_label, (void *)(uintptr_t)o);
}

bool object_matches_next(const struct object *o, const struct selector *s, struct object_match *last)
{
    if (!last->known || last->labels_hash != o->labels_hash)
        *last = (struct object_match){o->labels_hash, true, object_matches(o, s)};
    return last->matches;
}

const struct object_owner *object_controller(const struct object *o)
{
    for (size_t i = 0; i < o->owner_count; i++)
        if (o->owners[i].controller)
            return &o->owners[i];
    return NULL;
}

struct slice object_text(const struct object *o, struct arena *a)
{
    if (o->packed == NULL)
        return bytes_slice(o->json);
    const size_t size = packed_text_size(o->packed);
    char *text = arena_alloc(a, size + 1);
    packed_text_read(o->packed, text);
    text[size] = '\0';
    return slice_of(text, size);
}

struct json *object_tree(const struct object *o, struct json_doc *d)
{
    struct json *tree = NULL;
    struct arena text = {0};
    int rv = json_parse(d, object_text(o, &text), &tree, NULL);
    arena_clear(&text);
    ASSERT(rv == 0); /* object_new has judged the same bytes */
    return tree;
}

#define MANAGERS "\"managedFields\":"

static void without_managers(struct slice json, const char *path, struct buf *out)
{
    struct slice managers;
    bool there = json_pick(json, &path, 1, &managers, NULL) == 0 && managers.data != NULL;
    size_t name = sizeof MANAGERS - 1, from = there ? (size_t)(managers.data - json.data) : 0;
    if (!there || from < name + 1 || memcmp(managers.data - name, MANAGERS, name) != 0) {
        buf_append_slice(out, json); /* written in another way, it stays */
        return;
    }
    size_t to = from + managers.size;
    from -= name;
    if (json.data[from - 1] == ',')
        from--;
    else if (to < json.size && json.data[to] == ',')
        to++;
    buf_append(out, json.data, from);
    buf_append_slice(out, slice_from(json, to));
}

void object_without_managers(struct slice json, struct buf *out)
{
    without_managers(json, "metadata.managedFields", out);
}

void metadata_without_managers(struct slice metadata, struct buf *out)
{
    without_managers(metadata, "managedFields", out);
}
