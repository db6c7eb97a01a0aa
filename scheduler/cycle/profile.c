/* Reads KubeSchedulerConfiguration; see profile.h. */
#include "common/base.h"

#include "common/duration.h"
#include "common/encoding/json.h"
#include "common/kube/fields.h"
#include "common/kube/flags/flag_table.h"
#include "common/mem.h"
#include "common/separated.h"
#include "common/encoding/yaml.h"
#include "scheduler/cycle/framework.h"
#include "scheduler/cycle/plugins/plugins.h"

static size_t place_of(struct slice name)
{
    size_t i = 0;
    while (scheduler_plugins()[i] != NULL && !slice_is(name, scheduler_plugins()[i]->name))
        i++;
    return i;
}

static void set_defaults(struct profile *p, const char *name)
{
    *p = (struct profile){.name = mem_strdup(name), .hard_affinity_weight = 1, .device_timeout_ms = DEVICE_TIMEOUT_MS};
    for (size_t i = 0; scheduler_plugins()[i] != NULL; i++)
        p->weights[i] = scheduler_plugins()[i]->weight;
    for (size_t used = 0; used < ARRAY_LEN(p->storage_scores); used++)
        p->storage_scores[used] = (uint8_t)(100 - used);
}

void scheduler_config_default(struct scheduler_config *ret, const char *name)
{
    *ret = (struct scheduler_config){.count = 1, .backoff_min_ms = 1000, .backoff_max_ms = 10000};
    set_defaults(&ret->profiles[0], name);
}

void scheduler_config_release(struct scheduler_config *c)
{
    for (size_t i = 0; i < c->count; i++)
        mem_free(c->profiles[i].name);
    for (size_t i = 0; i < c->extender_count; i++)
        extender_release(&c->extenders[i]);
    c->count = c->extender_count = 0;
    buf_release(&c->unknown_keys);
}

const struct profile *scheduler_config_find(const struct scheduler_config *c, struct slice name)
{
    for (size_t i = 0; i < c->count; i++)
        if (slice_is(name, c->profiles[i].name))
            return &c->profiles[i];
    return NULL;
}

/* --- plugins --- */

/* The extension points whose plugins can be configured, in the order in which they are applied. */
enum { OF_FILTERS = 1, OF_SCORES = 2, OF_PREEMPTION = 4 };
static const struct point {
    const char *name;
    int of;
    const char *needed_by; /* the plugins that cannot run without this preparatory point; NULL: it is none */
} points[] = {
    {"multiPoint", OF_FILTERS | OF_SCORES | OF_PREEMPTION, NULL},
    {"filter", OF_FILTERS, NULL},
    {"score", OF_SCORES, NULL},
    {"postFilter", OF_PREEMPTION, NULL},
    {"preFilter", OF_FILTERS,
     "NodePorts NodeResourcesFit VolumeRestrictions VolumeBinding PodTopologySpread InterPodAffinity "
     "NodeDeclaredFeatures DynamicResources"},
    {"preScore", OF_SCORES, "TaintToleration PodTopologySpread InterPodAffinity"},
};

static void change(struct profile *p, size_t place, int of, bool enabled, int32_t weight)
{
    if (of & OF_FILTERS)
        p->without_filter[place] = !enabled;
    if (of & OF_SCORES)
        p->weights[place] = enabled ? MAX(weight, 1) : 0;
}

static int change_one(struct profile *p, const struct json *one, const struct point *point, bool enabled,
                      struct err *reterr)
{
    struct slice name = json_string_at(one, "name");
    const size_t place = place_of(name);
    const int32_t weight = (int32_t)json_int_at(one, "weight", 0);
    if (slice_is(name, "DefaultPreemption") || (slice_is(name, "*") && !enabled))
        p->without_preemption = point->of & OF_PREEMPTION ? !enabled : p->without_preemption;
    if (slice_is(name, "*") && !enabled) {
        for (size_t i = 0; scheduler_plugins()[i] != NULL; i++)
            if (scheduler_plugins()[i] != &plugin_extender) /* an extender is no plugin in Kubernetes */
                change(p, i, point->of, false, 0);
        return 0;
    }
    const bool always_on =
        slice_is(name, "PrioritySort") || slice_is(name, "SchedulingGates") || slice_is(name, "DefaultBinder");
    if (slice_is(name, "DefaultPreemption") || (enabled && always_on))
        return 0;
    if (scheduler_plugins()[place] == NULL)
        return err_set(reterr, ERR_INVALID, "profile %s: plugins.%s: unknown plugin \"%.*s\"", p->name, point->name,
                       SLICE_ARGS(name));
    change(p, place, point->of, enabled, weight);
    return 0;
}

/* Applies `disabled` first, so that "*" followed by a list of names leaves exactly those. */
static int read_point(struct profile *p, const struct json *sets, const struct point *point, struct err *reterr)
{
    int code = 0;
    struct json_iterator i = json_iterate(json_get(sets, "disabled"));
    while (code == 0 && json_next(&i))
        code = change_one(p, i.value, point, false, reterr);
    i = json_iterate(json_get(sets, "enabled"));
    while (code == 0 && json_next(&i))
        code = change_one(p, i.value, point, true, reterr);
    return code;
}

static const struct point *find_point(struct slice name)
{
    for (size_t i = 0; i < ARRAY_LEN(points); i++)
        if (slice_is(name, points[i].name))
            return &points[i];
    return NULL;
}

/* A preparatory point enables nothing. It disables only the plugins that need it. */
static int read_preparation(struct profile *p, const struct json *sets, const struct point *point, struct err *reterr)
{
    struct profile prepared = {.name = p->name};
    const struct point as_filters = {point->name, OF_FILTERS, NULL};
    const int code = read_point(&prepared, sets, &as_filters, reterr);
    for (struct slice names = slice_str(point->needed_by); names.size > 0;) {
        const size_t place = place_of(slice_cut(&names, ' '));
        if (prepared.without_filter[place])
            change(p, place, point->of, false, 0);
    }
    return code;
}

static int read_plugins(struct profile *p, const struct json *plugins, struct err *reterr)
{
    for (struct json_iterator i = json_iterate(plugins); json_next(&i);)
        if (find_point(i.key) == NULL &&
            json_size(json_get(i.value, "disabled")) + json_size(json_get(i.value, "enabled")) > 0)
            return err_set(reterr, ERR_INVALID, "profile %s: changing plugins.%.*s is not supported", p->name,
                           SLICE_ARGS(i.key));

    int code = 0;
    for (const struct point *point = points; code == 0 && point < points + ARRAY_LEN(points); point++)
        code = (point->needed_by != NULL ? read_preparation : read_point)(p, json_get(plugins, point->name), point,
                                                                          reterr);
    return code;
}

/* --- arguments of plugins --- */

static int unknown_argument(const struct profile *p, struct slice plugin, const char *what, struct err *reterr)
{
    return err_set(reterr, ERR_INVALID, "profile %s: pluginConfig: %s of %.*s is not supported", p->name, what,
                   SLICE_ARGS(plugin));
}

static int read_strategy(struct profile *p, struct slice plugin, const struct json *args, struct err *reterr)
{
    struct slice type = json_string_at(args, "scoringStrategy.type");
    const struct json *resources = json_at(args, "scoringStrategy.resources");
    struct json_iterator i = json_iterate(resources);
    p->packs = slice_is(type, "MostAllocated");
    if (type.size > 0 && !p->packs && !slice_is(type, "LeastAllocated"))
        return unknown_argument(p, plugin, "this scoringStrategy.type", reterr);
    while (json_next(&i)) {
        struct slice name = json_string_at(i.value, "name");
        const int64_t weight = json_int_at(i.value, "weight", 0); /* 0 means 1 */
        if ((!slice_is(name, "cpu") && !slice_is(name, "memory")) || (weight != 0 && weight != 1))
            return unknown_argument(p, plugin, "scoringStrategy.resources other than cpu and memory with weight 1",
                                    reterr);
    }
    p->ignores[RESOURCE_CPU] = json_size(resources) > 0 && json_find(resources, "name", SLICE("cpu")) == NULL;
    p->ignores[RESOURCE_MEMORY] = json_size(resources) > 0 && json_find(resources, "name", SLICE("memory")) == NULL;
    return json_get(args, "ignoredResources") != NULL || json_get(args, "ignoredResourceGroups") != NULL
               ? unknown_argument(p, plugin, "ignoredResources", reterr)
               : 0;
}

static int read_device_timeout(struct profile *p, const struct json *value, struct err *reterr)
{
    int64_t ns;
    if (!duration_parse_ns(json_string(value), &ns) || ns < 1000000000)
        return err_set(reterr, ERR_INVALID,
                       "profile %s: pluginConfig: bindingTimeout must be a duration of at least 1s", p->name);
    p->device_timeout_ms = ns / 1000000;
    return 0;
}

/* The scores between two points lie on a line. Beyond the first and the last point they are constant. */
static int read_storage_shape(struct profile *p, const struct json *shape, struct err *reterr)
{
    int64_t from = -1, from_score = 0;
    for (struct json_iterator i = json_iterate(shape); json_next(&i);) {
        const int64_t to = json_int_at(i.value, "utilization", 0), tenth = json_int_at(i.value, "score", 0);
        if (to <= from || to > 100 || tenth < 0 || tenth > 10)
            return err_set(
                reterr, ERR_INVALID,
                "profile %s: pluginConfig: shape needs rising utilizations from 0 to 100, and scores from 0 to 10",
                p->name);

        const int64_t score = 10 * tenth;
        for (int64_t used = from + 1; used <= 100; used++)
            p->storage_scores[used] =
                (uint8_t)(from < 0 || used >= to ? score
                                                 : from_score + (score - from_score) * (used - from) / (to - from));
        from = to;
        from_score = score;
    }
    return 0;
}

static int read_arguments(struct profile *p, const struct json *one, struct err *reterr)
{
    struct slice plugin = json_string_at(one, "name");
    const struct json *args = json_get(one, "args");
    if (slice_is(plugin, "NodeResourcesFit"))
        return read_strategy(p, plugin, args, reterr);
    if (slice_is(plugin, "InterPodAffinity")) {
        p->own_preferences_only = json_bool_at(args, "ignorePreferredTermsOfExistingPods", false);
        p->hard_affinity_weight =
            (int32_t)MIN(MAX(json_int_at(args, "hardPodAffinityWeight", 1), (int64_t)0), (int64_t)100);
        return 0;
    }
    struct json_iterator i = json_iterate(args);
    int code = 0;
    while (code == 0 && json_next(&i))
        if (slice_is(plugin, "DynamicResources") && slice_is(i.key, "bindingTimeout"))
            code = read_device_timeout(p, i.value, reterr);
        else if (slice_is(plugin, "VolumeBinding") && slice_is(i.key, "shape"))
            code = read_storage_shape(p, i.value, reterr);
        else if (!slice_is(i.key, "apiVersion") && !slice_is(i.key, "kind"))
            code = unknown_argument(p, plugin, i.key.data, reterr);
    return code;
}

static int read_profile(struct scheduler_config *c, const struct json *json, struct err *reterr)
{
    struct slice name = json_string_at(json, "schedulerName");
    SCOPED_TEXT char *text = mem_slice_dup(name.size > 0 ? name : SLICE("default-scheduler"));
    int code = 0;
    if (c->count == PROFILES_MAX)
        code = err_set(reterr, ERR_INVALID, "at most %d profiles are allowed", PROFILES_MAX);
    else if (scheduler_config_find(c, slice_str(text)) != NULL)
        code = err_set(reterr, ERR_INVALID, "two profiles have the schedulerName %s", text);
    if (code == 0) {
        struct profile *p = &c->profiles[c->count++];
        set_defaults(p, text);
        code = read_plugins(p, json_get(json, "plugins"), reterr);
        struct json_iterator i = json_iterate(json_get(json, "pluginConfig"));
        while (code == 0 && json_next(&i))
            code = read_arguments(p, i.value, reterr);
    }
    return code;
}

/* The keys of an object, by the key under which it or its list stands. Any other object is an extension point. */
static const char *keys_below(struct slice parent)
{
    static const char *const rows[][2] = {
        {"profiles", "schedulerName percentageOfNodesToScore plugins pluginConfig"},
        {"plugins", "multiPoint preEnqueue queueSort preFilter filter postFilter preScore score reserve permit preBind "
                    "bind postBind placementGenerate placementScore podGroupPostFilter"},
        {"enabled disabled resources", "name weight"},
        {"pluginConfig", "name args"},
        {"args", "apiVersion kind scoringStrategy hardPodAffinityWeight ignorePreferredTermsOfExistingPods "
                 "bindingTimeout shape"},
        {"scoringStrategy", "type resources requestedToCapacityRatio"},
        {"requestedToCapacityRatio", "shape"},
        {"shape", "utilization score"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (separated_has(slice_str(rows[i][0]), ' ', parent))
            return rows[i][1];
    return "enabled disabled";
}

/* The depth is bounded by the parser's. */
static void find_unknown_keys(const struct json *value, struct slice parent, struct buf *out)
{
    for (struct json_iterator i = json_iterate(value); json_next(&i);) {
        if (json_type(value) == JSON_ARRAY)
            find_unknown_keys(i.value, parent, out);
        else if (separated_has(slice_str(keys_below(parent)), ' ', i.key))
            find_unknown_keys(i.value, i.key, out);
        else
            buf_printf(out, "%s%.*s.%.*s", out->size > 0 ? "," : "", SLICE_ARGS(parent), SLICE_ARGS(i.key));
    }
}

/* The connection, leader election and addresses are set by flags. All nodes are scored, whatever
 * percentageOfNodesToScore says. */
static int check_members(const struct json *tree, struct err *reterr)
{
    struct json_iterator i = json_iterate(tree);
    while (json_next(&i)) {
        struct flag_row row;
        if (!flag_table_field("kube-scheduler", i.key, &row))
            return err_set(reterr, ERR_INVALID, "%.*s is not supported", SLICE_ARGS(i.key));
    }
    return 0;
}

static int read_tree(const struct json *tree, struct scheduler_config *ret, struct err *reterr)
{
    const struct json *profiles = json_get(tree, "profiles");
    if (!slice_is(json_string_at(tree, "kind"), "KubeSchedulerConfiguration") ||
        !slice_is(json_string_at(tree, "apiVersion"), "kubescheduler.config.k8s.io/v1"))
        return err_set(reterr, ERR_INVALID, "not a KubeSchedulerConfiguration of kubescheduler.config.k8s.io/v1");
    int code = check_members(tree, reterr);
    if (json_size(profiles) > 0)
        scheduler_config_release(ret);
    find_unknown_keys(profiles, SLICE("profiles"), &ret->unknown_keys);
    struct json_iterator i = json_iterate(profiles);
    while (code == 0 && json_next(&i))
        code = read_profile(ret, i.value, reterr);
    i = json_iterate(json_get(tree, "extenders"));
    while (code == 0 && json_next(&i)) {
        if (ret->extender_count == EXTENDERS_MAX)
            return err_set(reterr, ERR_INVALID, "at most %d extenders are allowed", EXTENDERS_MAX);
        code = extender_read(i.value, &ret->extenders[ret->extender_count], reterr);
        ret->extender_count += code == 0;
    }
    size_t binders = 0;
    for (size_t n = 0; n < ret->extender_count; n++)
        binders += ret->extenders[n].bind != NULL;
    if (code == 0 && binders > 1)
        code = err_set(reterr, ERR_INVALID, "extenders: only one extender can have a bindVerb");
    ret->backoff_min_ms =
        (unsigned)MIN(MAX(json_int_at(tree, "podInitialBackoffSeconds", 1), (int64_t)1), (int64_t)3600) * 1000;
    ret->backoff_max_ms =
        (unsigned)MIN(MAX(json_int_at(tree, "podMaxBackoffSeconds", 10), (int64_t)1), (int64_t)3600) * 1000;
    return code == 0 && ret->backoff_max_ms < ret->backoff_min_ms
               ? err_set(reterr, ERR_INVALID, "podMaxBackoffSeconds is less than podInitialBackoffSeconds")
               : code;
}

int scheduler_config_read(struct slice text, struct scheduler_config *ret, struct err *reterr)
{
    SCOPED(buf_release) struct buf json = {0};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree = NULL;
    scheduler_config_default(ret, "default-scheduler");
    int code = yaml_to_json(text, &json, reterr);
    if (code == 0)
        code = json_parse(d, buf_slice(&json), &tree, reterr);
    if (code == 0)
        code = read_tree(tree, ret, reterr);
    if (code != 0)
        scheduler_config_release(ret);
    return code;
}
