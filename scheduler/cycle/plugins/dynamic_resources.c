/* DynamicResources places a pod where its allocated ResourceClaims are available, and where its other claims can get
 * devices. It prefers the nodes that satisfy the earlier subrequests of firstAvailable. */
#include "common/base.h"

#include "scheduler/cycle/plugins/dynamic_resources.h"

#include "common/kube/node_selector.h"
#include "common/kube/resource_claim.h"
#include "scheduler/cycle/plugins/plugins.h"

#include <stdio.h>
#include <stdlib.h>

#define POD_CLAIMS_MAX 256
#define FAILED_FILTER "running \"DynamicResources\" filter plugin: "

int64_t dynamic_resources_timeout_us(const struct pod_info *pod)
{
    return (pod->profile != NULL ? pod->profile->device_timeout_ms : DEVICE_TIMEOUT_MS) * 1000;
}

/* --- PreEnqueue --- */

static bool is_owned(const struct object *claim, const struct pod_info *pod)
{
    return claim->controller_uid != NULL && strcmp(claim->controller_uid, pod->uid) == 0;
}

struct awaiting {
    const struct devices *devices;
    struct pod_info *pod;
};

static void await_reference(void *arg, const struct claim_reference *r)
{
    const struct awaiting *a = arg;
    if (a->pod->awaited_claim != NULL || (r->name.size == 0 && !r->awaited))
        return;
    char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(a->pod->namespace), SLICE_ARGS(r->name));
    const struct object *o = devices_claim(a->devices, key);
    if (o == NULL || o->deleting || (r->template.size > 0 && !is_owned(o, a->pod)))
        a->pod->awaited_claim = key;
    else
        mem_free(key);
}

/* No node helps a pod that lacks a claim, so autoscalers of nodes must not see it as unschedulable. */
static bool pre_enqueue(const struct snapshot *s, struct pod_info *pod)
{
    if (pod->resource_claims != NULL && s->devices.served && json_size(pod->resource_claims) <= POD_CLAIMS_MAX)
        resource_claim_references(pod->tree, await_reference, &(struct awaiting){&s->devices, pod});
    return pod->awaited_claim == NULL;
}

/* --- PreFilter: the pod's claims --- */

/* Keeps the first obstacle. */
static PRINTF_ARGS(2, 3) void object_to(struct pod_devices *p, const char *format, ...)
{
    char text[ERR_MESSAGE_MAX + 128];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args); /* a longer one is cut */
    va_end(args);
    if (p->obstacle == NULL)
        p->obstacle = arena_strdup(&p->memory, slice_str(text));
}

/* NULL: the pod has it already. */
static struct device_claim *add_claim(struct device_state *s, struct slice name)
{
    struct pod_devices *p = s->pod->devices;
    const char *key = arena_printf(&p->memory, "%.*s/%.*s", SLICE_ARGS(s->pod->namespace), SLICE_ARGS(name));
    for (size_t i = 0; i < p->count; i++)
        if (strcmp(p->claims[i].key, key) == 0)
            return NULL;
    const struct object *o = devices_claim(&s->snapshot->devices, key);
    struct device_claim *c = &p->claims[p->count++];
    *c = (struct device_claim){.key = key, .name = key + s->pod->namespace.size + 1};
    if (o != NULL && cycle_spend_on_tree(s->pod, o)) {
        c->uid = arena_strdup(&p->memory, slice_str(o->uid));
        c->tree = object_tree(o, p->doc);
        c->allocation = json_at(c->tree, "status.allocation");
        c->owned = is_owned(o, s->pod);
    }
    return c;
}

static bool is_promised(const struct device_state *s, const struct device_claim *c)
{
    return c->allocation == NULL && map_get(&s->snapshot->devices.holdings, slice_str(c->key)) != NULL;
}

static void read_reference(void *arg, const struct claim_reference *r)
{
    struct device_state *s = arg;
    struct pod_devices *p = s->pod->devices;
    int64_t left_us;
    struct device_claim *c = r->name.size == 0 ? NULL : add_claim(s, r->name);
    if (c == NULL)
        return;
    if (is_promised(s, c))
        object_to(p, "resource claim %s is in the process of being allocated", c->key);
    else if (json_size(json_at(c->tree, "status.reservedFor")) >= RESOURCE_CLAIM_CONSUMERS_MAX &&
             !resource_claim_is_reserved_for(c->tree, s->pod->uid))
        object_to(p, "resourceclaim in use");
    const int code =
        allocation_check(c->tree, s->snapshot->wall_us, dynamic_resources_timeout_us(s->pod), &left_us, NULL);
    c->blocks = c->failed = code != 0 && code != ERR_BUSY;
}

static int by_name(const void *a, const void *b)
{
    return slice_compare(((const struct extended_resource *)a)->name, ((const struct extended_resource *)b)->name);
}

static void read_resources(struct device_state *s)
{
    struct pod_devices *p = s->pod->devices;
    const struct amounts all = pod_takes(&p->memory, s->pod->tree); /* in the order of pod_info.requests */
    s->resources = arena_alloc(&p->memory, NEEDS_MAX * sizeof s->resources[0]);
    for (size_t i = 0; i < MIN(all.count, s->pod->requests.count); i++)
        if (s->pod->device_backed >> i & 1)
            s->resources[s->resource_count++] = (struct extended_resource){
                all.list[i].name, devices_class_of_resource(&s->snapshot->devices, all.list[i].name),
                s->pod->requests.all[i].kind};
    qsort(s->resources, s->resource_count, sizeof s->resources[0], by_name);
}

/* The claim of an earlier attempt was made for another node, so PostFilter deletes it. */
static void add_extended_claim(struct device_state *s)
{
    struct pod_devices *p = s->pod->devices;
    const char *name = extended_claim_name(&p->memory, json_string_at(s->pod->tree, "metadata.name"), s->pod->uid);
    struct device_claim *c = add_claim(s, slice_str(name));
    if (c == NULL) {
        object_to(p, "resourceclaim \"%s\" is reserved for the pod's extended resources", name);
        return;
    }
    c->extended = true;
    if (c->tree != NULL && !c->owned)
        object_to(p, "ResourceClaim %s was not created for Pod %s (Pod is not owner)", c->key, s->pod->key);
    else if (c->tree != NULL || is_promised(s, c))
        object_to(p, "waiting for the deletion of the extended resource claim \"%s\" of an earlier attempt", c->name);
    read_resources(s);
}

/* --- demands --- */

static int fill_variant(struct device_state *s, struct demand_variant *v)
{
    struct pod_devices *p = s->pod->devices;
    struct extended_resource lacking[NEEDS_MAX];
    size_t count = 0;
    int code = 0;
    for (size_t i = 0; i < s->resource_count; i++)
        if (v->resources >> i & 1)
            lacking[count++] = s->resources[i];
    for (size_t i = 0; i < p->count && code == 0; i++) {
        const struct json *tree = p->claims[i].tree;
        if (p->claims[i].allocation != NULL || (p->claims[i].extended && count == 0))
            continue;
        if (p->claims[i].extended) {
            struct json *made = json_new_object(p->doc);
            v->spec = extended_claim_spec(p->doc, s->pod->tree, lacking, count, &v->mappings);
            json_set(p->doc, made, "spec", v->spec);
            tree = made;
        }
        code = device_demand_add(&v->demand, &s->snapshot->devices, p->claims[i].key, tree, &v->claims[i], &v->error);
    }
    return code;
}

static struct demand_variant *variant_of(struct device_state *s, uint32_t resources)
{
    struct pod_devices *p = s->pod->devices;
    for (size_t i = 0; i < s->variant_count; i++)
        if (s->variants[i]->resources == resources)
            return s->variants[i];
    if (s->variant_count == VARIANTS_MAX)
        return NULL;
    struct demand_variant *v = s->variants[s->variant_count++] = arena_alloc(&p->memory, sizeof *v);
    v->resources = resources;
    v->demand.memory = &p->memory;
    v->claims = arena_alloc(&p->memory, (p->count + 1) * sizeof(struct demand_claim *));
    if (fill_variant(s, v) == 0)
        v->memo = devices_memo(&s->snapshot->devices, v->demand.hash, s->snapshot->table.capacity);
    return v;
}

_Static_assert(VARIANTS_MAX <= DEVICE_MEMOS, "no variant may take the memo of another one in the same cycle");

struct demand_variant *dynamic_resources_variant(struct device_state *s, const struct node_info *node)
{
    uint32_t lacking = 0;
    for (size_t i = 0; i < s->resource_count; i++)
        if (table_room(&s->snapshot->table, node->slot, s->resources[i].kind) == 0)
            lacking |= UINT32_C(1) << i;
    return variant_of(s, lacking);
}

static void look_at_claims(struct device_state *s, size_t references)
{
    struct pod_devices *p = s->pod->devices;
    if (!s->snapshot->devices.served) {
        object_to(p, "ResourceClaims are not served yet: all masters must run a release that supports them");
        return;
    }
    if (references > POD_CLAIMS_MAX) {
        object_to(p, "the pod has more than %d resource claims", POD_CLAIMS_MAX);
        return;
    }
    p->claims = arena_alloc(&p->memory, (references + 1) * sizeof p->claims[0]);
    resource_claim_references(s->pod->tree, read_reference, s);
    if (s->pod->device_backed != 0)
        add_extended_claim(s);
    if (p->obstacle != NULL || s->pod->budget.exceeded)
        return;
    devices_settle(&s->snapshot->devices);
    const struct demand_variant *v = variant_of(s, 0);
    p->failed = v->memo == NULL && v->error.code != ERR_NOT_FOUND;
    if (v->memo == NULL)
        object_to(p, "%s%s", p->failed ? FAILED_FILTER : "", v->error.message);
}

/* PreBind and PostFilter act on what PreFilter has left, whatever the profile says. */
static bool is_enabled(const struct pod_info *pod)
{
    size_t place = 0;
    while (scheduler_plugins()[place] != &plugin_dynamic_resources)
        place++;
    return plugin_filters(pod, place);
}

static enum pre_filter pre_filter(struct cycle *c, void **ret_state, const char **ret_why)
{
    const size_t references = json_size(c->pod->resource_claims);
    if ((references == 0 && c->pod->device_backed == 0) || !is_enabled(c->pod))
        return PRE_FILTER_SKIP;
    pod_devices_free(c->pod->devices);
    struct pod_devices *p = c->pod->devices = NEW(struct pod_devices);
    struct device_state *s = p->state = *ret_state = arena_alloc(&p->memory, sizeof *s);
    p->doc = json_doc_new();
    s->snapshot = c->snapshot;
    s->pod = c->pod;
    s->allocator = (struct allocator){.devices = &c->snapshot->devices,
                                      .memory = &p->memory,
                                      .budget = &c->pod->budget,
                                      .namespace = c->pod->namespace};
    look_at_claims(s, references);
    *ret_why = p->obstacle;
    return p->obstacle == NULL ? PRE_FILTER_LOOK : PRE_FILTER_NEVER;
}

/* --- Filter and Score --- */

struct device_claim *dynamic_resources_unavailable(const struct device_state *s, const struct node_info *node)
{
    const struct pod_devices *p = s->pod->devices;
    for (struct device_claim *c = p->claims; c < p->claims + p->count; c++)
        if (c->allocation != NULL && (c->failed || !node_selector_matches(json_get(c->allocation, "nodeSelector"),
                                                                          node->labels, slice_str(node->name))))
            return c;
    return NULL;
}

enum search_outcome dynamic_resources_search(struct device_state *s, const struct node_info *node, int32_t *ret_score)
{
    const struct devices *d = &s->snapshot->devices;
    const struct demand_variant *v = dynamic_resources_variant(s, node);
    *ret_score = 0;
    if (v == NULL || v->memo == NULL)
        return v == NULL ? SEARCH_TOO_HARD : SEARCH_NOTHING;
    if (v->demand.count == 0)
        return SEARCH_FOUND;
    const struct device_host *host = map_get(&d->hosts, slice_str(node->name));
    struct device_verdict *known = &v->memo->nodes[node->slot];
    if (known->at < MAX(MAX(node->changed_at, d->roaming.changed_at), host != NULL ? host->changed_at : 0)) {
        const enum search_outcome outcome =
            allocator_is_paused(&s->allocator) ? SEARCH_UNFINISHED : allocator_search(&s->allocator, &v->demand, node);
        s->pod->unfinished |= outcome == SEARCH_UNFINISHED;
        if (outcome == SEARCH_UNFINISHED || outcome == SEARCH_ERROR)
            return outcome;
        *known = (struct device_verdict){d->clock, s->allocator.score, (uint8_t)outcome};
    }
    *ret_score = known->score;
    return known->outcome;
}

static bool fits(struct cycle *c, void *state, const struct node_info *node)
{
    int32_t score;
    (void)c;
    return dynamic_resources_unavailable(state, node) == NULL &&
           dynamic_resources_search(state, node, &score) == SEARCH_FOUND;
}

static void fail_all(struct cycle *c, struct device_state *s)
{
    struct pod_devices *p = s->pod->devices;
    object_to(p, FAILED_FILTER "%s", s->allocator.error.message);
    p->failed = true;
    c->obstacle = p->obstacle;
    c->obstacle_of = &plugin_dynamic_resources;
}

/* When the budget is spent, the remaining nodes are refused. The next cycle begins with them. */
static void filter(struct cycle *c, void *state, struct span span, uint8_t mark)
{
    struct device_state *s = state;
    struct devices *d = &c->snapshot->devices;
    uint32_t slot = d->next_slot >= span.begin && d->next_slot < span.end ? d->next_slot : span.begin;
    int32_t score;
    allocator_resume(&s->allocator);
    for (uint32_t n = span.begin; n < span.end; n++, slot = slot + 1 == span.end ? span.begin : slot + 1) {
        if (c->verdicts[slot] != 0)
            continue;
        const struct node_info *node = c->snapshot->by_slot[slot];
        struct device_claim *unavailable = dynamic_resources_unavailable(s, node);
        const bool in_time = !s->pod->unfinished;
        const enum search_outcome outcome =
            unavailable != NULL ? SEARCH_NOTHING : dynamic_resources_search(s, node, &score);
        if (unavailable != NULL)
            unavailable->blocks = true;
        if (outcome == SEARCH_ERROR) {
            fail_all(c, s);
            return;
        }
        if (outcome == SEARCH_UNFINISHED && in_time)
            d->next_slot = slot;
        if (outcome != SEARCH_FOUND)
            c->verdicts[slot] = mark;
    }
}

static size_t why(struct cycle *c, void *state, const struct node_info *node, const char *ret[WHY_MAX])
{
    int32_t score;
    (void)c;
    if (dynamic_resources_unavailable(state, node) != NULL) {
        ret[0] = "resourceclaim not available on the node";
        return 1;
    }
    const enum search_outcome outcome = dynamic_resources_search(state, node, &score);
    ret[0] = outcome == SEARCH_INVALID_POOL                               ? "invalid resource pools were encountered"
             : outcome == SEARCH_TOO_HARD || outcome == SEARCH_UNFINISHED ? "timed out trying to allocate devices"
                                                                          : "cannot allocate all claims";
    return 1;
}

static bool has_preferences(const void *state)
{
    const struct device_state *s = state;
    return s != NULL && s->variant_count > 0 && s->variants[0]->demand.ranked;
}

static int32_t rate(struct cycle *c, void *state, const struct node_info *node)
{
    int32_t score;
    (void)c;
    return dynamic_resources_search(state, node, &score) == SEARCH_FOUND ? score : 0;
}

/* --- Reserve --- */

/* Searches the chosen node again, because the cycle kept only verdicts. */
static const char *reserve(struct snapshot *snapshot, struct pod_info *pod, const struct node_info *node)
{
    struct pod_devices *p = pod->devices;
    struct prng prng;
    if (p == NULL)
        return NULL;
    struct device_state *s = p->state;
    const struct demand_variant *v = dynamic_resources_variant(s, node);
    p->state = NULL;              /* it points into the snapshot, which changes from here on */
    pod->work_max += SEARCH_WORK; /* the cycle may have spent everything */
    pod->budget.work += SEARCH_WORK;
    allocator_resume(&s->allocator);
    if (allocator_search(&s->allocator, &v->demand, node) != SEARCH_FOUND)
        return "timed out trying to allocate devices"; /* the results of its selectors had left the cache */
    prng_seed(&prng, hash_bytes(slice_str(pod->uid)) + (uint64_t)snapshot->wall_us + snapshot->devices.clock);
    struct random random = prng_random(&prng);
    p->spec = v->spec;
    p->mappings = v->mappings;
    p->count -= p->count > 0 && p->claims[p->count - 1].extended && v->spec == NULL;
    for (size_t i = 0; i < p->count; i++) {
        if (v->claims[i] == NULL)
            continue;
        struct json_doc *d = json_doc_new();
        p->claims[i].promise = devices_promise(&snapshot->devices, p->claims[i].key, d,
                                               allocation_build(d, &s->allocator, v->claims[i], &random));
    }
    return NULL;
}

/* What the API already has of the allocation stays for the pod's next cycle, which uses it or gives it back. */
static void unreserve(struct snapshot *s, struct pod_info *pod)
{
    for (size_t i = 0; pod->devices != NULL && i < pod->devices->count; i++)
        devices_abandon(&s->devices, pod->devices->claims[i].key, pod->devices->claims[i].promise);
}

const struct plugin plugin_dynamic_resources = {
    .name = "DynamicResources",
    .pre_enqueue = pre_enqueue,
    .pre_filter = pre_filter,
    .fits = fits,
    .filter = filter,
    .why = why,
    .miss = dynamic_resources_miss,
    .explain = dynamic_resources_explain,
    .post_filter = dynamic_resources_post_filter,
    .has_rates = has_preferences,
    .rate = rate,
    .rating = RATING_MORE_IS_BETTER,
    .weight = 2,
    .reserve = reserve,
    .unreserve = unreserve,
    .pre_bind = dynamic_resources_pre_bind,
};
