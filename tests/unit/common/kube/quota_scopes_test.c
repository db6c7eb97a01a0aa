/* Which pods and claims a quota's scopes select, beside the rules of Kubernetes' resource quotas. */
#include "tests/support/json_text.h"

#include "common/kube/quota.h"
#include "common/mem.h"

static void check(const char *resource, const char *spec, const char *expression, bool is_selected)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED_TEXT char *object = mem_printf(R"({"spec":{%s}})", spec);
    SCOPED_TEXT char *quota = mem_printf(R"({"scopeSelector":{"matchExpressions":[%s]}})", expression);
    const struct quota_object o = {.resource = resource, .tree = parse(d, object)};
    if (quota_takes(parse(d, quota), &o) != is_selected)
        fail_msg("%s must%s select %s %s", expression, is_selected ? "" : " not", resource, object);
}

/* A class is matched like a label, so NotIn selects an object without one. */
static void check_classes(const char *resource, const char *field, const char *scope)
{
    static const char *const classes[] = {"", "a", "b", "c"};
    static const struct {
        const char *operation, *values;
        bool selects[ARRAY_LEN(classes)];
    } rows[] = {
        {"In", R"("a","b")", {false, true, true, false}},
        {"NotIn", R"("a","b")", {true, false, false, true}},
        {"Exists", "", {false, true, true, true}},
        {"DoesNotExist", "", {true, false, false, false}},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        for (size_t k = 0; k < ARRAY_LEN(classes); k++) {
            SCOPED_TEXT char *spec = k == 0 ? mem_strdup("") : mem_printf(R"("%s":"%s")", field, classes[k]);
            SCOPED_TEXT char *expression = mem_printf(R"({"scopeName":"%s","operator":"%s","values":[%s]})", scope,
                                                      rows[i].operation, rows[i].values);
            check(resource, spec, expression, rows[i].selects[k]);
            check("services", spec, expression, false);
        }
}

static void each_operator_with_each_class(UNUSED void **state)
{
    check_classes("pods", "priorityClassName", "PriorityClass");
    check_classes("persistentvolumeclaims", "volumeAttributesClassName", "VolumeAttributesClass");
}

#define SCOPE(name) "{\"scopeName\":\"" name "\",\"operator\":\"Exists\"}"

static void deadlines_and_resources(UNUSED void **state)
{
    for (unsigned flags = 0; flags < 32; flags++) {
        const bool ends = flags & 1, is_best_effort = flags & 2;
        const char *compute = flags & 4 ? "cpu" : "memory";
        SCOPED_TEXT char *spec =
            mem_printf(R"(%s"%s":[{},{"resources":{"%s":{"%s":"1"}}}])", ends ? R"("activeDeadlineSeconds":1,)" : "",
                       flags & 8 ? "containers" : "initContainers", flags & 16 ? "requests" : "limits",
                       is_best_effort ? "ephemeral-storage" : compute);
        check("pods", spec, SCOPE("Terminating"), ends);
        check("pods", spec, SCOPE("NotTerminating"), !ends);
        check("pods", spec, SCOPE("BestEffort"), is_best_effort);
        check("pods", spec, SCOPE("NotBestEffort"), !is_best_effort);
        check("pods", spec, SCOPE("Terminating") "," SCOPE("BestEffort"), ends && is_best_effort);
    }
}

static void affinity_across_namespaces(UNUSED void **state)
{
    static const char *const terms[] = {R"({"topologyKey":"k"})", R"({"namespaces":["a"]})",
                                        R"({"namespaceSelector":{}})"};
    for (size_t i = 0; i < 2 * ARRAY_LEN(terms); i++) {
        const char *member = i % 2 == 0 ? "podAffinity" : "podAntiAffinity", *term = terms[i / 2];
        SCOPED_TEXT char *required =
            mem_printf(R"("affinity":{"%s":{"requiredDuringSchedulingIgnoredDuringExecution":[%s]}})", member, term);
        SCOPED_TEXT char *preferred = mem_printf(
            R"("affinity":{"%s":{"preferredDuringSchedulingIgnoredDuringExecution":[{"podAffinityTerm":%s}]}})", member,
            term);
        check("pods", required, SCOPE("CrossNamespacePodAffinity"), i / 2 > 0);
        check("pods", preferred, SCOPE("CrossNamespacePodAffinity"), i / 2 > 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_operator_with_each_class),
        cmocka_unit_test(deadlines_and_resources),
        cmocka_unit_test(affinity_across_namespaces),
    };
    return RUN_TESTS(tests);
}
