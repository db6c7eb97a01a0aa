/* The keys of a scenario file, and the rules between them. */
#include "common/base.h"
#include "tools/keelson/scenario/scenario.h"

#include "common/cel/cel.h"
#include "common/kube/names.h"
#include "tools/keelson/manifests/documents.h"
#include "tools/keelson/scenario/reader.h"

#define TIMEOUT_MS 30000 /* client-go's standby takes over within 17 s */
#define SETTLE_MS 1000
#define CLUSTER_FAULT_MS 5000
#define NODES_MAX 64
#define WRITES_MAX 100000

static const char *const client_faults[SCENARIO_CLUSTER] = {"crash",         "lost-response", "stale",
                                                            "stale-restart", "missed-state",  "lost-lease"};
static const char *const scripts[] = {"partition", "process", "pod",        "network",
                                      "disk",      "clock",   "membership", "administration"};
static const char *const mode_keys[] = {"faults", "random", "explore"};

static size_t index_of(const char *const *names, size_t count, struct slice name)
{
    size_t i = 0;
    while (i < count && !slice_is(name, names[i]))
        i++;
    return i;
}

/* --- the cluster and the program --- */

static const char *read_namespace(struct scenario_node parent, const char *fallback)
{
    const struct scenario_node n = scenario_node_member(parent, "namespace");
    const char *name = scenario_node_text_or(n, fallback);
    if (name != NULL && name_check_label(slice_str(name), NULL) != 0)
        scenario_node_refuse(n, "\"%s\" is not the name of a namespace", name);
    return name;
}

static void read_cluster(struct scenario *s, struct scenario_node n)
{
    s->masters = 1;
    s->uses_existing_cluster = slice_is(json_string(n.value), "existing");
    if (n.value == NULL || s->uses_existing_cluster)
        return;

    if (json_type(n.value) != JSON_OBJECT)
        scenario_node_refuse(n, "cluster must be existing, or a map such as {masters: 3, nodes: 2}");
    scenario_node_check_keys(n, "masters, nodes");

    s->masters = scenario_node_number(scenario_node_member(n, "masters"), 1, 5, 1);
    s->nodes = scenario_node_number(scenario_node_member(n, "nodes"), 0, NODES_MAX, 0);
    if (s->masters % 2 == 0)
        scenario_node_refuse(scenario_node_member(n, "masters"), "masters must be 1, 3 or 5");
}

static void read_program(struct scenario *s, struct scenario_node n)
{
    s->program_line = scenario_node_line(n);
    if (json_type(n.value) != JSON_OBJECT) {
        s->command = scenario_node_text_or(n, NULL);
        s->replicas = s->command != NULL;
        return;
    }

    if (json_get(n.value, "pods") != NULL) {
        scenario_node_check_keys(n, "pods");
        s->pods = scenario_node_text(scenario_node_member(n, "pods"));
        if (!s->uses_existing_cluster)
            scenario_node_refuse(n, "a throw-away cluster runs no containers: add \"cluster: existing\"");
        return;
    }

    scenario_node_check_keys(n, "run, replicas, leaderElection, pods");
    s->command = scenario_node_text(scenario_node_member(n, "run"));
    s->replicas = scenario_node_number(scenario_node_member(n, "replicas"), 1, SCENARIO_REPLICAS_MAX, 1);
    s->elects_leader = scenario_node_bool(scenario_node_member(n, "leaderElection"));
}

/* --- objects and expressions --- */

const struct scenario_resource *scenario_resource_of(const struct scenario *s, struct slice plural)
{
    for (size_t i = 0; i < s->resource_count; i++)
        if (slice_is(plural, s->resources[i].plural))
            return &s->resources[i];
    return NULL;
}

static struct slice first_part(const char *text) { return slice_of(text, strcspn(text, ".")); }

static void read_resources(struct scenario *s, struct scenario_node list)
{
    for (size_t i = 0, count = scenario_node_count(list, SCENARIO_RESOURCES_MAX); i < count; i++) {
        const struct scenario_node n = scenario_node_item(list, i);
        const char *name = scenario_node_text(n);
        const struct slice plural = first_part(name);
        if (name_check_subdomain(slice_str(name), NULL) != 0 || slice_is(plural, "write"))
            scenario_node_refuse(n, "\"%s\" is not a resource's plural, such as configmaps or deployments.apps", name);
        if (scenario_resource_of(s, plural) != NULL)
            scenario_node_refuse(n, "objects has %.*s twice", SLICE_ARGS(plural));

        s->resources[s->resource_count++] = (struct scenario_resource){
            scenario_node_line(n), name, scenario_printf(s->doc, "%.*s", SLICE_ARGS(plural))};
    }
}

static void read_ignored(struct scenario *s, struct scenario_node list)
{
    struct json *paths = json_new_array(s->doc);
    for (size_t i = 0, count = scenario_node_count(list, SCENARIO_STEPS_MAX); i < count; i++) {
        const struct scenario_node n = scenario_node_item(list, i);
        const char *path = scenario_node_text(n);
        if (scenario_resource_of(s, first_part(path)) == NULL)
            scenario_node_refuse(n, "\"%s\" must begin with a plural from objects, as in pods.status.podIP", path);
        json_append(paths, json_new_str(s->doc, path));
    }

    if (list.value != NULL && s->uses_existing_cluster)
        scenario_node_refuse(list, "ignore has no effect on an existing cluster, where no runs are compared");
    s->ignored = paths;
}

static struct cel_program *read_condition(const struct scenario *s, struct scenario_node n, bool has_write)
{
    struct cel_variable variables[SCENARIO_RESOURCES_MAX + 1] = {};
    for (size_t i = 0; i < s->resource_count; i++)
        variables[i].name = s->resources[i].plural;
    variables[s->resource_count].name = "write";

    const char *text = scenario_node_text(n);
    if (n.reader->error.code != 0)
        return NULL;

    const struct cel_options options = {
        .variables = variables, .variables_count = s->resource_count + has_write, .bindings = true};
    SCOPED(buf_release) struct buf errors = {};
    struct cel_program *program = NULL;
    if (cel_compile(slice_str(text), &options, &program, &errors) != 0)
        scenario_node_refuse(n, "%.*s; the variables are the plurals from objects%s", (int)strcspn(errors.data, "\n"),
                             errors.data, has_write ? ", and write" : "");
    else if (cel_program_type(program)->kind != CEL_BOOL && cel_program_type(program)->kind != CEL_DYN)
        scenario_node_refuse(n, "the expression must be true or false");
    return program;
}

static void read_invariants(const struct scenario *s, struct scenario_node list, bool has_write,
                            struct scenario_invariants *ret)
{
    ret->count = scenario_node_count(list, SCENARIO_STEPS_MAX);
    ret->of = json_doc_alloc(s->doc, (ret->count + 1) * sizeof *ret->of);
    if (ret->count > 0 && s->resource_count == 0)
        scenario_node_refuse(list, "%s needs the key objects, which lists the resources that it reads", list.key);

    for (size_t i = 0; i < ret->count; i++) {
        const struct scenario_node n = scenario_node_item(list, i);
        const bool is_named = json_get(n.value, "rule") != NULL || json_get(n.value, "name") != NULL;
        const struct scenario_node rule = is_named ? scenario_node_member(n, "rule") : n;
        if (is_named)
            scenario_node_check_keys(n, "name, rule");

        ret->of[i].line = scenario_node_line(n);
        ret->of[i].name = scenario_node_text_or(scenario_node_member(n, "name"), scenario_node_text(rule));
        ret->of[i].rule = read_condition(s, rule, has_write);
    }
}

/* --- steps and probes --- */

static void read_objects(const struct scenario *s, struct scenario_node n, struct scenario_step *step)
{
    SCOPED(buf_release) struct buf text = {}, name = {};
    struct err why;
    json_print(n.value, &text);
    if (documents_parse(s->doc, buf_slice(&text), &step->value, &why) != 0) {
        scenario_node_refuse(n, "%s", why.message);
        return;
    }

    documents_name(json_element(step->value, 0), &name);
    step->title = scenario_printf(s->doc, "apply %.*s", SLICE_ARGS(buf_slice(&name)));
}

static void read_target(const struct scenario *s, struct scenario_node parent, struct scenario_node n,
                        struct scenario_step *step)
{
    struct slice name = slice_str(step->text);
    const struct slice resource = slice_cut(&name, '/');
    if (resource.size == 0 || name.size == 0 || slice_find(name, '/') < name.size)
        scenario_node_refuse(n, "%s needs RESOURCE/NAME, such as configmaps/settings", n.key);

    step->resource = scenario_printf(s->doc, "%.*s", SLICE_ARGS(resource));
    step->name = name.data;
    step->namespace = read_namespace(parent, scenario_namespace(s));
}

static void read_step(const struct scenario *s, struct scenario_node n, struct scenario_step *step)
{
    static const struct {
        const char *key, *keys;
    } actions[] = {{"apply", "apply"},
                   {"patch", "patch, with, namespace"},
                   {"delete", "delete, namespace"},
                   {"run", "run"},
                   {"wait", "wait"}};
    size_t action = 0;
    while (action < ARRAY_LEN(actions) && json_get(n.value, actions[action].key) == NULL)
        action++;
    if (action == ARRAY_LEN(actions)) {
        scenario_node_refuse(n, "%s needs one of the keys apply, patch, delete, run and wait", n.key);
        return;
    }

    const struct scenario_node argument = scenario_node_member(n, actions[action].key);
    *step = (struct scenario_step){.action = (enum scenario_action)action, .line = scenario_node_line(n)};
    scenario_node_check_keys(n, actions[action].keys);
    if (action == SCENARIO_APPLY && json_type(argument.value) == JSON_OBJECT) {
        read_objects(s, argument, step);
        return;
    }

    step->text = scenario_node_text(argument);
    step->title = scenario_printf(s->doc, "%s %.*s", argument.key, (int)strcspn(step->text, "\n"), step->text);
    if (action == SCENARIO_WAIT)
        step->condition = read_condition(s, argument, false);
    if (action == SCENARIO_PATCH || action == SCENARIO_DELETE)
        read_target(s, n, argument, step);
    if (action == SCENARIO_PATCH && json_type(step->value = json_get(n.value, "with")) != JSON_OBJECT)
        scenario_node_refuse(n, "patch needs a merge patch, such as \"with: {spec: {replicas: 2}}\"");
}

static void read_steps(const struct scenario *s, struct scenario_node list, struct scenario_steps *ret)
{
    ret->count = scenario_node_count(list, SCENARIO_STEPS_MAX);
    ret->of = json_doc_alloc(s->doc, (ret->count + 1) * sizeof *ret->of);

    for (size_t i = 0; i < ret->count; i++) {
        const struct scenario_node n = scenario_node_item(list, i);
        read_step(s, n, &ret->of[i]);
        if (ret->of[i].action == SCENARIO_WAIT && (ret == &s->setup || ret == &s->cleanup))
            scenario_node_refuse(n, "the objects are not followed during %s: use \"run: kubectl wait …\"", list.key);
    }
}

static void read_probes(struct scenario *s, struct scenario_node list)
{
    s->probe_count = scenario_node_count(list, SCENARIO_PROBES_MAX);
    for (size_t i = 0; i < s->probe_count; i++) {
        const struct scenario_node n = scenario_node_item(list, i);
        struct scenario_probe *p = &s->probes[i];
        scenario_node_check_keys(n, "run, outage");

        p->line = scenario_node_line(n);
        p->command = scenario_node_text(scenario_node_member(n, "run"));
        p->outage_ms = scenario_node_ms(scenario_node_member(n, "outage"), 0);
        if (p->outage_ms == 0)
            scenario_node_refuse(n, "a probe needs the limit of its outages, such as \"outage: 10s\"");
    }
}

/* --- faults --- */

static void read_fault_name(const struct scenario *s, struct scenario_node n, struct scenario_fault *f)
{
    const char *name = scenario_node_text(n);
    struct slice arguments = slice_str(name);
    const struct slice script = slice_cut(&arguments, ' ');
    *f = (struct scenario_fault){.line = scenario_node_line(n), .name = name, .steps = 1, .seed = 1};
    f->kind = (enum scenario_fault_kind)index_of(client_faults, ARRAY_LEN(client_faults), slice_str(name));

    if (f->kind != SCENARIO_CLUSTER) {
        if (s->command == NULL)
            scenario_node_refuse(n, "the fault %s needs a program that is a local command", name);
        if (f->kind == SCENARIO_LOST_LEASE && (!s->elects_leader || s->replicas < 2))
            scenario_node_refuse(n, "the fault lost-lease needs a program with leaderElection and two replicas");
        return;
    }

    f->for_ms = CLUSTER_FAULT_MS;
    if (index_of(scripts, ARRAY_LEN(scripts), script) == ARRAY_LEN(scripts) || slice_trim(arguments).size == 0)
        scenario_node_refuse(n,
                             "unknown fault \"%.80s\": use crash, lost-response, stale, stale-restart, missed-state or "
                             "lost-lease, or a script with its variant, such as \"partition leader\"",
                             name);
    size_t spaces = 0;
    for (const char *c = name; *c != '\0'; c++)
        spaces += *c == ' ';
    if (spaces >= SCENARIO_FAULT_WORDS_MAX)
        scenario_node_refuse(n, "a fault can have at most %d words", SCENARIO_FAULT_WORDS_MAX);
    if (strstr(name, " --for") != NULL || strstr(name, " --id") != NULL || strstr(name, " --seed") != NULL)
        scenario_node_refuse(n, "the runner sets --for, --id and --seed: use the keys for and seed");
    if (s->mode == SCENARIO_EXPLORE)
        scenario_node_refuse(n, "explore takes only faults of the program: put \"%s\" under faults or random", name);
    if (!s->uses_existing_cluster && s->masters == 1)
        scenario_node_refuse(n, "a fault of the cluster needs \"cluster: {masters: 3}\" or \"cluster: existing\"");
}

static void read_fault(const struct scenario *s, struct scenario_node n, struct scenario_fault *f)
{
    static const char *const keys[] = {
        [SCENARIO_CRASH] = "fault, step, write, steps, for",
        [SCENARIO_LOST_RESPONSE] = "fault, step, write",
        [SCENARIO_STALE] = "fault, step, write, steps, for, resource",
        [SCENARIO_STALE_RESTART] = "fault, step, write, resource",
        [SCENARIO_MISSED_STATE] = "fault, step, write, steps, for, resource",
        [SCENARIO_LOST_LEASE] = "fault, step, steps, for",
        [SCENARIO_CLUSTER] = "fault, step, write, steps, for, after, seed",
    };
    const bool is_map = json_type(n.value) == JSON_OBJECT;
    const unsigned step_count = (unsigned)s->workload.count;
    read_fault_name(s, is_map ? scenario_node_member(n, "fault") : n, f);
    if (is_map)
        scenario_node_check_keys((struct scenario_node){n.reader, n.value, n.path, f->name}, keys[f->kind]);

    f->step = scenario_node_number(scenario_node_member(n, "step"), 0, step_count, MIN(step_count, 1u));
    f->write = scenario_node_number(scenario_node_member(n, "write"), 1, WRITES_MAX, 0);
    f->steps = scenario_node_number(scenario_node_member(n, "steps"), 1, step_count + 1 - f->step, 1);
    f->after_ms = scenario_node_ms(scenario_node_member(n, "after"), 0);
    f->for_ms = scenario_node_ms(scenario_node_member(n, "for"), f->for_ms);
    f->seed = scenario_node_number(scenario_node_member(n, "seed"), 0, INT32_MAX, 1);

    const char *resource = scenario_node_text_or(scenario_node_member(n, "resource"), NULL);
    f->resource = resource == NULL ? NULL : scenario_printf(s->doc, "%.*s", SLICE_ARGS(first_part(resource)));

    if (f->kind == SCENARIO_LOST_RESPONSE && f->write == 0)
        scenario_node_refuse(n, "lost-response needs the number of a write, such as \"write: 1\"");
    if (f->write > 0 && s->command == NULL)
        scenario_node_refuse(n, "write needs a program that is a local command");
    if (f->kind != SCENARIO_CLUSTER && f->step == 0 && f->write == 0)
        scenario_node_refuse(n, "in step 0, a fault of the program needs the number of a write");
}

static void explore_all(struct scenario *s)
{
    s->mode = SCENARIO_EXPLORE;
    for (size_t kind = 0; kind < ARRAY_LEN(client_faults); kind++)
        s->faults.of[s->faults.count++] =
            (struct scenario_fault){.kind = (enum scenario_fault_kind)kind, .name = client_faults[kind], .steps = 1};
}

static void read_faults(struct scenario *s, struct scenario_node root)
{
    for (size_t mode = 0; mode < ARRAY_LEN(mode_keys); mode++) {
        const struct scenario_node list = scenario_node_member(root, mode_keys[mode]);
        if (json_get(root.value, list.key) == NULL)
            continue;

        if (s->names_faults)
            scenario_node_refuse(list, "a scenario has only one of faults, random and explore");
        s->names_faults = true;
        s->mode = (enum scenario_mode)mode;
        s->faults.count = scenario_node_count(list, SCENARIO_FAULTS_MAX);
        if (list.value == NULL || (s->faults.count == 0 && mode != SCENARIO_GIVEN))
            scenario_node_refuse(list, "%s names no fault: for a run without any, write \"faults: []\"", list.key);

        for (size_t i = 0; i < s->faults.count; i++)
            (mode == SCENARIO_GIVEN ? read_fault : read_fault_name)(s, scenario_node_item(list, i), &s->faults.of[i]);
        if (s->uses_existing_cluster && mode == SCENARIO_EXPLORE)
            scenario_node_refuse(list, "exploration needs throw-away clusters: use faults or random");
        for (size_t i = 0; i < s->faults.count; i++)
            if (s->uses_existing_cluster && mode == SCENARIO_RANDOM && s->faults.of[i].kind != SCENARIO_CLUSTER)
                scenario_node_refuse(scenario_node_item(list, i),
                                     "on an existing cluster, give the program's faults their places under faults");
    }

    if (!s->names_faults && (s->command == NULL || s->uses_existing_cluster))
        scenario_node_refuse(root, "add faults or random: only a local program on a throw-away cluster is explored");
    if (!s->names_faults)
        explore_all(s);
}

/* --- the file --- */

int scenario_parse(struct slice text, struct scenario *ret, struct err *reterr)
{
    struct scenario *s = ret;
    *s = (struct scenario){.doc = json_doc_new()};
    if (text.size > SCENARIO_BYTES_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "it is larger than 256 KiB: put manifests into files of their own");

    struct scenario_reader reader = {.text = text, .doc = s->doc};
    const struct scenario_node root = scenario_node_root(&reader);
    scenario_node_check_keys(root,
                             "cluster, namespace, directory, setup, program, objects, workload, always, "
                             "eventually, check, probes, cleanup, faults, random, explore, ignore, timeout, settle");
    s->root = root.value;

    s->directory = scenario_node_text_or(scenario_node_member(root, "directory"), ".");
    s->namespace = read_namespace(root, NULL);
    s->timeout_ms = scenario_node_ms(scenario_node_member(root, "timeout"), TIMEOUT_MS);
    s->settle_ms = scenario_node_ms(scenario_node_member(root, "settle"), SETTLE_MS);
    if (s->timeout_ms < 2 * s->settle_ms)
        scenario_node_refuse(scenario_node_member(root, json_get(s->root, "settle") != NULL ? "settle" : "timeout"),
                             "timeout must be at least twice as long as settle");

    read_cluster(s, scenario_node_member(root, "cluster"));
    read_program(s, scenario_node_member(root, "program"));
    read_resources(s, scenario_node_member(root, "objects"));
    read_ignored(s, scenario_node_member(root, "ignore"));

    read_steps(s, scenario_node_member(root, "setup"), &s->setup);
    read_steps(s, scenario_node_member(root, "workload"), &s->workload);
    read_steps(s, scenario_node_member(root, "check"), &s->check);
    read_steps(s, scenario_node_member(root, "cleanup"), &s->cleanup);

    read_invariants(s, scenario_node_member(root, "always"), true, &s->always);
    read_invariants(s, scenario_node_member(root, "eventually"), false, &s->eventually);
    read_probes(s, scenario_node_member(root, "probes"));
    read_faults(s, root);

    const bool compares = s->resource_count > 0 && !s->uses_existing_cluster;
    if (!compares && s->always.count + s->eventually.count + s->check.count + s->probe_count == 0)
        scenario_node_refuse(root, "nothing is checked: add %s, check or probes",
                             s->uses_existing_cluster ? "always, eventually" : "objects");
    return reader.error.code == 0 ? 0 : err_set(reterr, ERR_BAD_REQUEST, "%s", reader.error.message);
}

void scenario_release(struct scenario *s)
{
    const struct scenario_steps *const steps[] = {&s->setup, &s->workload, &s->check, &s->cleanup};
    for (size_t i = 0; i < ARRAY_LEN(steps); i++)
        for (size_t j = 0; j < steps[i]->count; j++)
            cel_program_free(steps[i]->of[j].condition);

    for (size_t i = 0; i < s->always.count; i++)
        cel_program_free(s->always.of[i].rule);
    for (size_t i = 0; i < s->eventually.count; i++)
        cel_program_free(s->eventually.of[i].rule);

    json_doc_free(s->doc);
    *s = (struct scenario){};
}

/* --- printing --- */

struct json *scenario_fault_json(struct json_doc *d, const struct scenario_fault *f)
{
    struct json *v = json_new_object(d);
    json_set_str(d, v, "fault", f->name);
    json_set_int(d, v, "step", f->step);

    if (f->write > 0)
        json_set_int(d, v, "write", f->write);
    if (f->steps > 1)
        json_set_int(d, v, "steps", f->steps);
    if (f->resource != NULL)
        json_set_str(d, v, "resource", f->resource);
    if (f->after_ms > 0)
        json_set_str(d, v, "after", scenario_printf(d, "%ums", f->after_ms));
    if (f->for_ms > 0)
        json_set_str(d, v, "for", scenario_printf(d, "%ums", f->for_ms));
    if (f->kind == SCENARIO_CLUSTER)
        json_set_int(d, v, "seed", f->seed);
    return v;
}

void scenario_fault_describe(const struct scenario_fault *f, struct buf *out)
{
    buf_append_str(out, f->name);
    if (f->resource != NULL)
        buf_printf(out, " of %s", f->resource);

    if (f->write > 0)
        buf_printf(out, " at write %u of step %u", f->write, f->step);
    else
        buf_printf(out, " at step %u", f->step);
    if (f->steps > 1)
        buf_printf(out, ", through step %u", f->step + f->steps - 1);
}

/* JSON is YAML. A list gets a line for each entry, so that an error's line still says something. */
static void print_key(struct slice key, const struct json *value, struct buf *out)
{
    buf_printf(out, "%.*s:", SLICE_ARGS(key));
    if (json_type(value) != JSON_ARRAY || json_size(value) == 0) {
        buf_append_char(out, ' ');
        json_print(value, out);
    } else {
        for (struct json_iterator i = json_iterate(value); json_next(&i);) {
            buf_append_str(out, "\n  - ");
            json_print(i.value, out);
        }
    }
    buf_append_char(out, '\n');
}

void scenario_print(const struct scenario *s, const struct scenario_faults *faults, const char *directory,
                    struct buf *out)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *list = json_new_array(d);
    for (size_t i = 0; i < faults->count; i++)
        json_append(list, scenario_fault_json(d, &faults->of[i]));

    print_key(SLICE("faults"), list, out);
    print_key(SLICE("directory"), json_new_str(d, directory), out);
    for (struct json_iterator i = json_iterate(s->root); json_next(&i);)
        if (!slice_is(i.key, "directory") && index_of(mode_keys, ARRAY_LEN(mode_keys), i.key) == ARRAY_LEN(mode_keys))
            print_key(i.key, i.value, out);
}
