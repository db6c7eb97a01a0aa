/* Converts older forms of the stored settings; see older_forms.h. */
#include "common/base.h"
#include "tools/keelson/settings/older_forms.h"

#include "common/encoding/utf8.h"

const struct json *older_forms_shared(const struct json *object, const struct setting *s)
{
    const struct json *value = s->scope == SCOPE_CLUSTER ? json_get(object, setting_shared_name(s)) : NULL;
    return s->is_on && !json_bool(value, true) && !json_bool_at(object, FALSE_IS_CHOSEN, false) ? NULL : value;
}

int older_forms_take(const struct setting *s, const struct json *value, struct cluster *c, struct err *reterr)
{
    if (s->size == 0)
        return 0;
    const bool was_unchecked = list_has("name virtualAddress backup.command", slice_str(s->key));
    if (!was_unchecked || json_type(value) != JSON_STRING)
        return setting_from_json(s, value, c, reterr);

    const int rv = setting_check_size(s, json_string(value), reterr);
    if (rv == 0)
        setting_set(s, c, json_string(value));
    return rv;
}

/* The API server refuses these arguments. */
static bool asks_for_leniency(struct slice argument)
{
    const struct slice flag = slice_cut(&argument, '=');
    return list_has("--strict-rules -strict-rules --strict-data -strict-data", flag) &&
           list_has("false False FALSE f F 0", argument);
}

void older_forms_convert(struct cluster *c)
{
    SCOPED(buf_release) struct buf generated = {}, own = {}, item = {};
    buf_printf(&generated, "%s", "");
    plan_encryption_arguments(c, &generated); /* they were stored before the user's arguments */
    plan_audit_arguments(c, &generated);
    for (struct slice rest = slice_str(c->apiserver_arguments); list_next(&rest, &item);)
        if (!list_has(generated.data, buf_slice(&item)) && !asks_for_leniency(buf_slice(&item)))
            list_append(&own, buf_slice(&item));
    setting_set(setting_find("arguments.apiserver"), c, buf_slice(&own));

    c->dual_stack |= strchr(c->host.pod_cidr, ',') != NULL; /* a node had only its two ranges */
}

bool older_forms_lost_choice(const struct json *object, const struct cluster *c)
{
    for (const struct setting *s = settings; s->key != NULL; s++)
        if (s->is_on && s->size > 0 && setting_flag(s, c) && !json_bool(older_forms_shared(object, s), true))
            return true;
    return false;
}

/* --- the changes of an upgrade --- */

int older_forms_parse(struct json_doc *d, struct slice cluster_json, struct json **ret, struct err *reterr)
{
    return json_parse(d, utf8_without_mark(cluster_json), ret, reterr);
}

bool older_forms_turns_on(const struct json *stored, const struct json *shared, const char *key)
{
    const struct setting *s = setting_find(key);
    return json_type(json_at(stored, s->stored)) != JSON_BOOL && older_forms_shared(shared, s) == NULL;
}

static void note_if_absent(const struct json *all, const char *key, const char *effect, struct buf *out)
{
    if (older_forms_turns_on(all, NULL, key))
        buf_printf(out, "%s: becomes true. %s\n", key, effect);
}

int older_forms_changes(struct slice cluster_json, bool with_shared, struct buf *out, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED(buf_release) struct buf item = {};
    struct cluster c;
    struct json *all = NULL;
    if (plan_parse(cluster_json, &c, reterr) != 0 || older_forms_parse(d, cluster_json, &all, reterr) != 0)
        return ERR_CORRUPT;

    if (c.nodes > 0 && !plan_simulates_nodes(&c))
        note_if_absent(all, "defaultAppArmor",
                       "New containers get the AppArmor profile RuntimeDefault: give those that mount file systems the "
                       "profile Unconfined",
                       out);
    if (!with_shared || !cluster_has_master(&c))
        return 0;

    if (!c.disable_network_policy)
        note_if_absent(
            all, "policiesCoverNode",
            "Egress policies also apply to a pod's own node: allow the cluster DNS and the API in their rules", out);
    if (c.backup_command[0] != '\0')
        note_if_absent(all, "archive.copy",
                       "The backup command also gets the archive's files: make sure that it keeps each file's name",
                       out);
    for (struct slice rest = json_string_at(all, "apiserverArguments"); list_next(&rest, &item);)
        if (asks_for_leniency(buf_slice(&item)))
            buf_printf(out, "arguments.apiserver: %s is dropped: remove it from your configuration file\n", item.data);
    return 0;
}
