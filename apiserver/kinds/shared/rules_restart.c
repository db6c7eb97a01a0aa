/* Validates the restart policy and rules of a container, and decides whether its status may show a restart. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/types.h"

#define RESTART_RULES_MAX 20
#define EXIT_CODES_MAX 255

static void check_choice(struct check *c, const struct json *v, const char *path, const char *const *allowed)
{
    const struct slice text = json_string_at(v, path);
    const size_t mark = check_enter(c, path);
    if (!is_one_of(text, allowed))
        check_fail_one_of_text(c, text.data == NULL ? SLICE("") : text, allowed);
    check_leave(c, mark);
}

void check_restart_rule(struct check *c, const struct json *v)
{
    check_choice(c, v, "action", WORDS("Restart", "RestartAllContainers"));
    if (json_get(v, "exitCodes") == NULL) {
        check_fail_at(c, "exitCodes", CHECK_REQUIRED, NULL, "must be specified");
        return;
    }
    check_choice(c, v, "exitCodes.operator", WORDS("In", "NotIn"));
    (void)check_item_count(c, v, "exitCodes.values", EXIT_CODES_MAX); /* any number is valid */
}

void check_container_restart(struct check *c, const struct json *container)
{
    if (json_get(container, "restartPolicy") != NULL)
        check_choice(c, container, "restartPolicy", WORDS("Always", "Never", "OnFailure"));
    else if (json_get(container, "restartPolicyRules") != NULL)
        check_fail_at(c, "restartPolicy", CHECK_REQUIRED, NULL,
                      "must specify restartPolicy when restart rules are used");
    (void)check_item_count(c, container, "restartPolicyRules", RESTART_RULES_MAX); /* their rows validate them */
}

static bool rule_matches(const struct json *rule, int64_t exit_code)
{
    bool listed = false;
    for (struct json_iterator i = json_iterate(json_at(rule, "exitCodes.values")); !listed && json_next(&i);)
        listed = json_int_or(i.value, 0) == exit_code;
    return listed == slice_is(json_string_at(rule, "exitCodes.operator"), "In");
}

bool exit_causes_restart(const struct json *spec, const struct json *container, int64_t exit_code)
{
    const struct slice policy =
        json_string_at(json_get(container, "restartPolicy") != NULL ? container : spec, "restartPolicy");
    for (struct json_iterator i = json_iterate(json_get(container, "restartPolicyRules")); json_next(&i);)
        if (rule_matches(i.value, exit_code))
            return true;
    return slice_is(policy, "Always") || (slice_is(policy, "OnFailure") && exit_code != 0);
}

bool has_restart_all_rule(const struct json *spec)
{
    static const char *const lists[] = {"containers", "initContainers"};
    for (size_t l = 0; l < ARRAY_LEN(lists); l++)
        for (struct json_iterator i = json_iterate(json_get(spec, lists[l])); json_next(&i);)
            if (json_find(json_get(i.value, "restartPolicyRules"), "action", SLICE("RestartAllContainers")) != NULL)
                return true;
    return false;
}
