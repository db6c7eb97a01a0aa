/* Finds the settings that Kubernetes warns of. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/shared/shared.h"
#include "apiserver/verbs/admission/pod_warnings.h"
#include "common/kube/names.h"
#include "common/kube/quantity.h"
#include "common/mem.h"

/* A path, or an element of a list at that path. It is printed only for a warning, because most pods get none. */
struct place {
    const char *path, *list; /* list may be NULL */
    size_t index;
};

/* Takes `rest`, the text after the place. */
static void note_at(struct place at, char *rest, struct strict *notes)
{
    strict_note(notes, at.list == NULL ? mem_printf("%s.%s", at.path, rest)
                                       : mem_printf("%s.%s[%zu].%s", at.path, at.list, at.index, rest));
    mem_free(rest);
}

/* NULL: the node label is not deprecated. The caller frees the text. */
static char *label_advice(struct slice label)
{
    if (slice_is(label, "node-role.kubernetes.io/master"))
        return mem_strdup("use \"node-role.kubernetes.io/control-plane\" instead");
    if (node_label_successor(label) == NULL)
        return NULL;
    return mem_printf("deprecated since %s; use \"%s\" instead", node_label_deprecated_since(label),
                      node_label_successor(label));
}

static void note_labels(const struct json *selector, const char *path, struct strict *notes)
{
    for (struct json_iterator i = json_iterate(selector); json_next(&i);) {
        SCOPED_TEXT char *advice = label_advice(i.key);
        if (advice != NULL)
            strict_note(notes, mem_printf("%s.nodeSelector[%.*s]: %s", path, SLICE_ARGS(i.key), advice));
    }
}

/* Warns of each element that repeats an earlier one's value of a member. */
static void note_duplicates(const struct json *list, const char *path, const char *list_name, const char *member,
                            struct strict *notes)
{
    struct names seen = {.count = 0};
    struct json_iterator i = json_iterate(list);
    while (json_next(&i)) {
        struct slice value = json_string_at(i.value, member);
        if (!names_add(&seen, value))
            strict_note(notes, mem_printf("%s.%s[%zu].%s: duplicate %s \"%.*s\"", path, list_name, i.position - 1,
                                          member, member, SLICE_ARGS(value)));
        else if (value.size == 0 && strcmp(member, "name") == 0)
            strict_note(notes,
                        mem_printf("%s.%s[%zu].%s: invalid empty name \"\"", path, list_name, i.position - 1, member));
    }
    names_release(&seen);
}

/* `100m` of memory is a tenth of a byte. */
static void note_fraction(const struct json *amounts, const char *resource, struct place at, const char *name,
                          struct strict *notes)
{
    struct quantity q;
    struct buf canonical = {0};
    const struct json *amount = json_get(amounts, resource);
    const struct slice text = json_type(amount) == JSON_NUMBER ? json_number_text(amount) : json_string(amount);
    if (text.size == 0 || quantity_parse(text, &q, NULL) != 0 || quantity_milli(q) % 1000 == 0)
        return;
    quantity_round_milli(&q);
    quantity_print(q, &canonical);
    note_at(at,
            mem_printf("%s[%s]: fractional byte value \"%s\" is invalid, must be an integer", name, resource,
                       canonical.data),
            notes);
    buf_release(&canonical);
}

static const char *const in_bytes[] = {"memory", "ephemeral-storage", "storage"};

static void note_fractions(const struct json *amounts, struct place at, const char *name, struct strict *notes)
{
    for (size_t i = 0; i < ARRAY_LEN(in_bytes); i++)
        note_fraction(amounts, in_bytes[i], at, name, notes);
}

/* A second definition is fine where it builds on the first: PATH=$(PATH):/more. */
static void note_hidden(const struct json *env, struct place at, struct strict *notes)
{
    struct names seen = {.count = 0};
    struct json_iterator i = json_iterate(env);
    while (json_next(&i)) {
        struct slice name = json_string(json_get(i.value, "name"));
        if (names_add(&seen, name))
            continue;
        struct slice value = json_string(json_get(i.value, "value"));
        SCOPED_TEXT char *reference = mem_printf("$(%.*s)", SLICE_ARGS(name));
        const void *found = value.size == 0 ? NULL : memmem(value.data, value.size, reference, strlen(reference));
        if (found == NULL || slice_is(value, reference) || json_get(i.value, "valueFrom") != NULL)
            note_at(at, mem_printf("env[%zu]: hides previous definition of \"%.*s\"", i.position - 1, SLICE_ARGS(name)),
                    notes);
    }
    names_release(&seen);
}

static void note_container(const struct json *container, struct place at, struct strict *notes)
{
    const struct json *limits = json_at(container, "resources.limits"),
                      *requests = json_at(container, "resources.requests");
    const bool is_pod = strcmp(at.path, "spec") == 0; /* a template's requests do not default to its limits */
    for (size_t i = 0; i < ARRAY_LEN(in_bytes); i++) {
        note_fraction(limits, in_bytes[i], at, "resources.limits", notes);
        note_fraction(is_pod && json_get(requests, in_bytes[i]) == NULL ? limits : requests, in_bytes[i], at,
                      "resources.requests", notes);
    }
    note_hidden(json_get(container, "env"), at, notes);
}

static void note_key(const struct json *key, const char *path, struct strict *notes)
{
    const struct slice label = json_string(key);
    SCOPED_TEXT char *advice = label_advice(label);
    if (advice != NULL)
        strict_note(notes, mem_printf("%s: %.*s is %s", path, SLICE_ARGS(label), advice));
}

/* Takes `at`. Invalid values are an error in a required term, so only a preferred one gets this far with them. */
static void note_node_term(const struct json *term, char *at, struct strict *notes)
{
    struct err why;
    for (struct json_iterator e = json_iterate(json_get(term, "matchExpressions")); json_next(&e);) {
        char *key = mem_printf("%s.matchExpressions[%zu].key", at, e.position - 1);
        note_key(json_get(e.value, "key"), key, notes);
        mem_free(key);
        for (struct json_iterator i = json_iterate(json_get(e.value, "values")); json_next(&i);)
            if (name_check_label_value(json_string(i.value), &why) != 0)
                strict_note(notes,
                            mem_printf("%s.matchExpressions[%zu].values[%zu]: %.*s is invalid, %s", at, e.position - 1,
                                       i.position - 1, SLICE_ARGS(json_string(i.value)), why.message));
    }
    mem_free(at);
}

/* A missing selector matches no pod, although users expect it to match all. */
static void note_selector(const struct json *term, char *at, struct strict *notes)
{
    if (json_get(term, "labelSelector") == NULL)
        strict_note(notes, mem_printf("%s.labelSelector: a null labelSelector results in matching no pod", at));
    mem_free(at);
}

static void note_neighbours(const struct json *spec, const char *path, struct strict *notes)
{
    static const char *const lists[] = {"affinity.podAffinity", "affinity.podAntiAffinity"};
    static const char required[] = "requiredDuringSchedulingIgnoredDuringExecution",
                      preferred[] = "preferredDuringSchedulingIgnoredDuringExecution";
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        const struct json *terms = json_at(spec, lists[l]);
        struct json_iterator i = json_iterate(json_get(terms, required));
        while (json_next(&i))
            note_selector(i.value, mem_printf("%s.%s.%s[%zu]", path, lists[l], required, i.position - 1), notes);
        i = json_iterate(json_get(terms, preferred));
        while (json_next(&i))
            note_selector(json_get(i.value, "podAffinityTerm"),
                          mem_printf("%s.%s.%s[%zu].podAffinityTerm", path, lists[l], preferred, i.position - 1),
                          notes);
    }
}

static void note_placement(const struct json *spec, const char *path, struct strict *notes)
{
    static const char terms[] =
        "affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms";
    struct json_iterator i = json_iterate(json_at(spec, terms));
    static const char preferred[] = "affinity.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution";
    while (json_next(&i))
        note_node_term(i.value, mem_printf("%s.%s[%zu]", path, terms, i.position - 1), notes);
    for (i = json_iterate(json_at(spec, preferred)); json_next(&i);)
        note_node_term(json_get(i.value, "preference"),
                       mem_printf("%s.%s[%zu].preference", path, preferred, i.position - 1), notes);
    i = json_iterate(json_get(spec, "topologySpreadConstraints"));
    while (json_next(&i)) {
        SCOPED_TEXT char *at = mem_printf("%s.topologySpreadConstraints[%zu].topologyKey", path, i.position - 1);
        note_key(json_get(i.value, "topologyKey"), at, notes);
        note_selector(i.value, mem_printf("%s.topologySpreadConstraints[%zu]", path, i.position - 1), notes);
    }
}

/* Deprecated volume sources. */
static const struct {
    const char *source, *shown; /* shown: in the warning */
    bool pods_only;
    const char *text;
} old_sources[] = {
    {"gitRepo", "gitRepo", true, "deprecated in v1.11, and disabled by default in v1.33+"},
    {"photonPersistentDisk", "photonPersistentDisk", false, "deprecated in v1.11, non-functional in v1.16+"},
    {"scaleIO", "scaleIO", false, "deprecated in v1.16, non-functional in v1.22+"},
    {"flocker", "flocker", true, "deprecated in v1.22, non-functional in v1.25+"},
    {"quobyte", "quobyte", true, "deprecated in v1.22, non-functional in v1.25+"},
    {"storageos", "storageOS", false, "deprecated in v1.22, non-functional in v1.25+"},
    {"glusterfs", "glusterfs", false, "deprecated in v1.25, non-functional in v1.26+"},
    {"cephfs", "cephfs", false, "deprecated in v1.28, non-functional in v1.31+"},
    {"rbd", "rbd", false, "deprecated in v1.28, non-functional in v1.31+"},
};

static void note_source(const struct json *volume, struct place at, bool pod, struct strict *notes)
{
    for (size_t i = 0; i < ARRAY_LEN(old_sources); i++)
        if (json_get(volume, old_sources[i].source) != NULL && (pod || !old_sources[i].pods_only))
            note_at(at, mem_printf("%s: %s", old_sources[i].shown, old_sources[i].text), notes);
}

static const char *const container_lists[] = {"initContainers", "containers", "ephemeralContainers"};

/* Only one container can listen on a port. The comparison is quadratic, so only the first ports are checked. */
static void note_ports(const struct json *spec, const char *path, struct strict *notes)
{
    struct {
        const struct json *port;
        const char *list;
        size_t container, index;
    } all[100];
    size_t n = 0;
    for (size_t l = 0; l < ARRAY_LEN(container_lists); l++) {
        struct json_iterator c = json_iterate(json_get(spec, container_lists[l]));
        while (json_next(&c)) {
            struct json_iterator p = json_iterate(json_get(c.value, "ports"));
            while (n < ARRAY_LEN(all) && json_next(&p)) {
                int64_t host_port = json_int_at(p.value, "hostPort", 0);
                struct slice host_ip = json_string_at(p.value, "hostIP");
                for (size_t i = 0; i < n; i++) {
                    const struct json *other = all[i].port;
                    if (json_int_at(other, "containerPort", 0) != json_int_at(p.value, "containerPort", 0) ||
                        !slice_equal(json_string_at(other, "protocol"), json_string_at(p.value, "protocol")))
                        continue;
                    int64_t other_port = json_int_at(other, "hostPort", 0);
                    struct slice other_ip = json_string_at(other, "hostIP");
                    const char *what = NULL;
                    if (host_port == other_port && slice_equal(host_ip, other_ip))
                        what = "duplicate";
                    else if (host_port == 0 || other_port == 0)
                        what = "overlapping";
                    else if (host_port == other_port && (host_ip.size == 0 || other_ip.size == 0))
                        what = "dangerously ambiguous";
                    if (what != NULL)
                        strict_note(notes, mem_printf("%s.%s[%zu].ports[%zu]: %s port definition with "
                                                      "%s.%s[%zu].ports[%zu]",
                                                      path, container_lists[l], c.position - 1, p.position - 1, what,
                                                      path, all[i].list, all[i].container, all[i].index));
                }
                all[n].port = p.value;
                all[n].list = container_lists[l];
                all[n].container = c.position - 1;
                all[n++].index = p.position - 1;
            }
        }
    }
}

static void note_port_names(const struct json *spec, const char *path, struct strict *notes)
{
    SCOPED(map_release) struct map first = {0};
    struct arena memory = {0};
    for (size_t l = 0; l < ARRAY_LEN(container_lists); l++) {
        for (struct json_iterator c = json_iterate(json_get(spec, container_lists[l])); json_next(&c);) {
            for (struct json_iterator p = json_iterate(json_get(c.value, "ports")); json_next(&p);) {
                const struct slice name = json_string_at(p.value, "name");
                if (name.size == 0)
                    continue;
                char *at = arena_printf(&memory, "%s.%s[%zu].ports[%zu]", path, container_lists[l], c.position - 1,
                                        p.position - 1);
                const char *other = map_get(&first, name);
                if (other == NULL)
                    (void)map_put(&first, name, at); /* it is new */
                else
                    strict_note(notes, mem_printf("%s: duplicate port name \"%.*s\" with %s, services and probes that "
                                                  "select ports by name will use %s",
                                                  at, SLICE_ARGS(name), other, other));
            }
        }
    }
    arena_clear(&memory);
}

/* --- files that hide each other in one volume --- */

struct files {
    struct slice volume;
    struct file {
        struct slice path, owner; /* owner: of a projected file, the Secret or ConfigMap */
        const char *kind;         /* for a projected file; else NULL */
    } list[100];                  /* the comparison is quadratic, so only the first ones are checked */
    size_t count;
};

static bool contains(struct slice directory, struct slice path)
{
    return slice_has_prefix(path, directory) && (path.size == directory.size || path.data[directory.size] == '/');
}

static void print_source(const char *kind, struct slice owner, struct buf *out)
{
    buf_printf(out, " (%s", kind);
    if (owner.size > 0)
        buf_printf(out, " \"%.*s\"", SLICE_ARGS(owner));
    buf_append_char(out, ')');
}

static void print_file(const struct file *f, struct buf *out)
{
    json_print_string(f->path, out);
    if (f->kind != NULL)
        print_source(f->kind, f->owner, out);
}

static void note_file(struct files *all, struct file f, const char *kind, bool projected, struct strict *notes)
{
    while (slice_has_suffix(f.path, SLICE("/")))
        f.path.size--;
    if (f.path.size == 0 || all->count == ARRAY_LEN(all->list))
        return;
    f.kind = projected ? kind : NULL;
    for (size_t i = 0; i < all->count; i++) {
        if (!contains(f.path, all->list[i].path) && !contains(all->list[i].path, f.path))
            continue;
        SCOPED(buf_release) struct buf text = {0};
        buf_printf(&text, "volume \"%.*s\"", SLICE_ARGS(all->volume));
        print_source(projected ? "Projected" : kind, projected ? SLICE("") : f.owner, &text);
        buf_append_str(&text, ": overlapping paths: ");
        print_file(&f, &text);
        buf_append_str(&text, " with ");
        print_file(&all->list[i], &text);
        strict_note(notes, mem_strdup(text.data));
    }
    all->list[all->count++] = f;
}

/* `holder` is a volume, or a source of a projected one. */
static void note_files(struct files *all, const struct json *holder, bool projected, struct strict *notes)
{
    static const struct {
        const char *member, *kind;
    } sources[] = {{"configMap", "ConfigMap"},
                   {"secret", "Secret"},
                   {"downwardAPI", "DownwardAPI"},
                   {"serviceAccountToken", "ServiceAccountToken"}};
    for (size_t s = 0; s < ARRAY_LEN(sources); s++) {
        const struct json *source = json_get(holder, sources[s].member);
        const struct slice owner =
            json_string_at(source, json_get(source, "secretName") != NULL ? "secretName" : "name");
        note_file(all, (struct file){.path = json_string_at(source, "path")}, sources[s].kind, projected, notes);
        for (struct json_iterator i = json_iterate(json_get(source, "items")); json_next(&i);)
            note_file(all, (struct file){.path = json_string_at(i.value, "path"), .owner = owner}, sources[s].kind,
                      projected, notes);
    }
}

static void note_certificate_files(struct files *all, const struct json *projection, struct strict *notes)
{
    static const struct {
        const char *path, *kind;
    } files[] = {{"clusterTrustBundle.path", "ClusterTrustBundle"},
                 {"podCertificate.certificateChainPath", "PodCertificate chain"},
                 {"podCertificate.keyPath", "PodCertificate key"},
                 {"podCertificate.credentialBundlePath", "PodCertificate credential bundle"}};
    const struct json *bundle = json_get(projection, "clusterTrustBundle");
    const struct slice owner = json_string_at(bundle, json_get(bundle, "name") != NULL ? "name" : "signerName");
    for (size_t i = 0; i < ARRAY_LEN(files); i++)
        note_file(all, (struct file){.path = json_string_at(projection, files[i].path), .owner = owner}, files[i].kind,
                  true, notes);
}

static bool has_source(const struct json *projection)
{
    static const char *const served[] = {"configMap",          "secret",        "downwardAPI", "serviceAccountToken",
                                         "clusterTrustBundle", "podCertificate"};
    for (size_t i = 0; i < ARRAY_LEN(served); i++)
        if (json_type(json_get(projection, served[i])) == JSON_OBJECT)
            return true;
    return false;
}

static void note_overlaps(const struct json *volume, struct strict *notes)
{
    struct files all; /* only the counted entries are read */
    all.volume = json_string_at(volume, "name");
    all.count = 0;
    note_files(&all, volume, false, notes);
    for (struct json_iterator i = json_iterate(json_at(volume, "projected.sources")); json_next(&i);) {
        note_files(&all, i.value, true, notes);
        note_certificate_files(&all, i.value, notes);
        if (!has_source(i.value))
            strict_note(notes,
                        mem_printf("volume \"%.*s\" (Projected) has no sources provided", SLICE_ARGS(all.volume)));
    }
}

static void pod_warnings(const struct json *spec, const char *path, struct strict *notes)
{
    note_placement(spec, path, notes);
    struct json_iterator v = json_iterate(json_get(spec, "volumes"));
    while (json_next(&v))
        note_source(v.value, (struct place){path, "volumes", v.position - 1}, true, notes);
    for (v = json_iterate(json_get(spec, "volumes")); json_next(&v);)
        note_overlaps(v.value, notes);
    note_labels(json_get(spec, "nodeSelector"), path, notes);
    note_duplicates(json_get(spec, "hostAliases"), path, "hostAliases", "ip", notes);
    note_duplicates(json_get(spec, "imagePullSecrets"), path, "imagePullSecrets", "name", notes);
    note_fractions(json_get(spec, "overhead"), (struct place){.path = path}, "overhead", notes);
    for (size_t l = 0; l < ARRAY_LEN(container_lists); l++) {
        struct json_iterator i = json_iterate(json_get(spec, container_lists[l]));
        while (json_next(&i))
            note_container(i.value, (struct place){path, container_lists[l], i.position - 1}, notes);
    }
    note_ports(spec, path, notes);
    note_port_names(spec, path, notes);
    if (json_int_at(spec, "terminationGracePeriodSeconds", 0) < 0)
        strict_note(notes,
                    mem_printf("%s.terminationGracePeriodSeconds: must be >= 0; negative values are invalid and will "
                               "be treated as 1",
                               path));
    note_neighbours(spec, path, notes);
}

/* --- annotations that became fields, or mean nothing any more --- */

static const struct {
    const char *name; /* a prefix, if it ends with '/' */
    bool volume;      /* applies to PVCs and PVs instead of pods */
    const char *text;
} old_annotations[] = {
    {"scheduler.alpha.kubernetes.io/critical-pod", false,
     "non-functional in v1.16+; use the \"priorityClassName\" field instead"},
    {"security.alpha.kubernetes.io/sysctls", false, "non-functional in v1.11+; use the \"sysctls\" field instead"},
    {"security.alpha.kubernetes.io/unsafe-sysctls", false,
     "non-functional in v1.11+; use the \"sysctls\" field instead"},
    {"seccomp.security.alpha.kubernetes.io/pod", false,
     "non-functional in v1.27+; use the \"seccompProfile\" field instead"},
    {"container.seccomp.security.alpha.kubernetes.io/", false,
     "non-functional in v1.27+; use the \"seccompProfile\" field instead"},
    {"container.apparmor.security.beta.kubernetes.io/", false,
     "deprecated since v1.30; use the \"appArmorProfile\" field instead"},
    {"volume.beta.kubernetes.io/storage-class", true,
     "deprecated since v1.8; use \"storageClassName\" attribute instead"},
    {"volume.beta.kubernetes.io/mount-options", true, "deprecated since v1.31; use \"mountOptions\" attribute instead"},
};

static void note_annotations(const struct json *metadata, const char *path, bool volume, struct strict *notes)
{
    struct json_iterator i = json_iterate(json_get(metadata, "annotations"));
    while (json_next(&i))
        for (size_t k = 0; k < ARRAY_LEN(old_annotations); k++) {
            struct slice name = slice_str(old_annotations[k].name);
            bool begins = name.data[name.size - 1] == '/' && slice_has_prefix(i.key, name);
            if (old_annotations[k].volume == volume && (begins || slice_equal(i.key, name)))
                strict_note(notes,
                            mem_printf("%s.annotations[%.*s]: %s", path, SLICE_ARGS(i.key), old_annotations[k].text));
        }
}

void pod_spec_warnings(const struct json *object, const char *pod_spec, struct strict *notes)
{
    char metadata[64];
    const size_t parent = strlen(pod_spec) - strlen("spec");
    ASSERT(parent + sizeof "metadata" <= sizeof metadata);
    memcpy(mempcpy(metadata, pod_spec, parent), "metadata", sizeof "metadata");
    note_annotations(json_at(object, metadata), metadata, false, notes);
    pod_warnings(json_at(object, pod_spec), pod_spec, notes);
}

void claim_warnings(const struct json *claim, struct strict *notes)
{
    note_annotations(json_get(claim, "metadata"), "metadata", true, notes);
    note_fractions(json_at(claim, "spec.resources.requests"), (struct place){.path = "spec"}, "resources.requests",
                   notes);
    note_fractions(json_at(claim, "spec.resources.limits"), (struct place){.path = "spec"}, "resources.limits", notes);
}

void volume_warnings(const struct json *volume, struct strict *notes)
{
    static const char terms[] = "spec.nodeAffinity.required.nodeSelectorTerms";
    note_annotations(json_get(volume, "metadata"), "metadata", true, notes);
    if (slice_is(json_string_at(volume, "spec.persistentVolumeReclaimPolicy"), "Recycle"))
        strict_note(
            notes,
            mem_strdup("spec.persistentVolumeReclaimPolicy: The Recycle reclaim policy is deprecated. Instead, the "
                       "recommended approach is to use dynamic provisioning."));
    for (struct json_iterator i = json_iterate(json_at(volume, terms)); json_next(&i);)
        note_node_term(i.value, mem_printf("%s[%zu]", terms, i.position - 1), notes);
    note_source(json_get(volume, "spec"), (struct place){.path = "spec"}, false, notes);
}
