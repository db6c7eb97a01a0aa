/* Publishes and fetches the cluster's settings; see cluster_settings.h. */
#include "common/base.h"
#include "tools/keelson/install/cluster_settings.h"

#include <stdlib.h>

#include "common/mem.h"
#include "tools/keelson/backup/backup.h"
#include "tools/keelson/pki/rotation.h"
#include "tools/keelson/settings/older_forms.h"

#define SYSTEM_MAPS "/api/v1/namespaces/kube-system/configmaps"
#define PUBLIC_MAPS "/api/v1/namespaces/kube-public/configmaps"
#define CHOSEN_OFF "off" /* 1.2.0 publishes "false" also where nobody has chosen that */

static int decrypt(const struct cluster *c, struct slice sealed, struct json_doc *d, struct json **ret,
                   struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    uint8_t key[SEALED_KEY_SIZE];
    int rv = backup_key_bytes(c, key, reterr);
    if (rv == 0 && !rotation_decrypt(slice_of(key, sizeof key), sealed, &text))
        rv = err_set(reterr, ERR_CORRUPT,
                     "cannot decrypt the ConfigMap kube-system/" CLUSTER_SETTINGS_NAME
                     " with %s/backup.key: copy that file "
                     "from another master, or undo an edit of the ConfigMap",
                     c->directory);
    if (rv == 0)
        rv = json_parse(d, buf_slice(&text), ret, reterr);
    return rv;
}

int cluster_settings_fetch(struct api *a, const struct cluster *c, struct json_doc *d, struct cluster_settings *ret,
                           struct err *reterr)
{
    struct json *map, *all = NULL;
    const int status = api_request(a, "GET", SYSTEM_MAPS "/" CLUSTER_SETTINGS_NAME, NULL, d, &map, reterr);
    const struct slice sealed = json_string_at(map, "data.settings");
    int rv = status == 404 ? 0 : api_result(status, reterr);
    if (rv == 0 && sealed.size > 0)
        rv = decrypt(c, sealed, d, &all, reterr);
    *ret = (struct cluster_settings){all, (unsigned)json_int_at(all, "generation", 0), json_get(map, "data")};
    return rv;
}

int cluster_settings_publish(struct api *a, const struct cluster *c, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *all = json_new_object(d);
    SCOPED(buf_release) struct buf text = {0}, sealed = {0};
    uint8_t key[SEALED_KEY_SIZE];
    shared_settings_print(c, d, all);
    json_print(all, &text);
    int rv = backup_key_bytes(c, key, reterr);
    if (rv == 0)
        rv = rotation_encrypt(slice_of(key, sizeof key), buf_slice(&text), &sealed, reterr);
    if (rv == 0)
        rv = api_ensure_key(a, CLUSTER_SETTINGS_NAME, "settings", buf_slice(&sealed), reterr);
    return rv;
}

int cluster_settings_confirm(struct api *a, const struct cluster *c, unsigned generation, const struct err *failure,
                             struct err *reterr)
{
    SCOPED_TEXT char *key = mem_printf("master.%s", c->members[0].store_id);
    SCOPED_TEXT char *value =
        mem_printf("%u%s%s", generation, failure == NULL ? "" : " ", failure == NULL ? "" : failure->message);
    struct slice text = slice_str(value);
    while (!json_utf8(text)) /* the message may be cut within a character */
        text.size--;
    return api_ensure_key(a, CLUSTER_SETTINGS_NAME, key, text, reterr);
}

enum cluster_settings_progress cluster_settings_progress_of(const struct cluster_settings *s, const char *store_id,
                                                            struct err *why)
{
    char *key = mem_printf("master.%s", store_id), *rest = NULL;
    const struct slice entry = json_string(json_get(s->data, key));
    mem_free(key);
    if (entry.size == 0 || strtoul(entry.data, &rest, 10) != s->generation)
        return CLUSTER_SETTINGS_PENDING;
    if (*rest == '\0')
        return CLUSTER_SETTINGS_TAKEN;
    (void)err_set(why, ERR_INVALID, "%s", rest + 1);
    return CLUSTER_SETTINGS_FAILED;
}

bool cluster_settings_are_newer(const struct cluster_settings *s, const struct cluster *c)
{
    if (s->generation != c->host.generation)
        return s->generation > c->host.generation;
    return older_forms_lost_choice(s->settings, c);
}

int cluster_settings_take_newer(const struct cluster_settings *s, struct cluster *c, struct err *reterr)
{
    return cluster_settings_are_newer(s, c) ? shared_settings_take(s->settings, c, reterr) : 0;
}

/* --- for nodes --- */

static bool is_for_nodes(const struct setting *s)
{
    return s->scope == SCOPE_CLUSTER && s->fixed && (s->roles & ON_NODE) != 0;
}

int cluster_settings_network_publish(struct api *a, const struct cluster *c, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *map = json_new_object(d), *data = json_ensure_object(d, map, "data");
    json_set_str(d, json_ensure_object(d, map, "metadata"), "name", CLUSTER_NETWORK_NAME);
    for (const struct setting *s = settings; s->key != NULL; s++)
        if (is_for_nodes(s))
            json_set(d, data, s->key, setting_to_json(s, c, d));
    json_set_str(d, data, "dualStack", c->dual_stack ? "true" : "false");
    json_set_str(d, data, "defaultAppArmor", c->no_default_apparmor ? CHOSEN_OFF : "true");
    return api_ensure(a, PUBLIC_MAPS, map, reterr);
}

int cluster_settings_network_learn(struct api *a, struct cluster *c, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *map;
    const int rv = api_get(a, PUBLIC_MAPS "/" CLUSTER_NETWORK_NAME, d, &map, reterr);
    if (rv != 0)
        return err_wrap(reterr, rv, "read the cluster's network settings");

    for (const struct setting *s = settings; s->key != NULL; s++)
        if (is_for_nodes(s) && setting_from_json(s, json_get(json_get(map, "data"), s->key), c, reterr) != 0)
            return err_wrap(reterr, ERR_CORRUPT, "the ConfigMap kube-public/" CLUSTER_NETWORK_NAME ": %s", s->key);
    c->dual_stack = slice_is(json_string_at(map, "data.dualStack"), "true");
    c->no_default_apparmor = slice_is(json_string_at(map, "data.defaultAppArmor"), CHOSEN_OFF);
    return 0;
}
