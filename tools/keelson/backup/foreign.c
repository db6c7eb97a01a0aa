/* Opens an etcd snapshot as a source; see foreign.h. */
#include "common/base.h"
#include "tools/keelson/backup/foreign.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "common/encoding/bolt/layout.h"
#include "common/kube/version.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/settings/settings.h"

#define MAGIC_AT 16      /* behind the header of the first page */
#define SECTOR_BYTES 512 /* a database has whole sectors, and a snapshot appends a checksum */

int foreign_recognize(struct source *s, struct err *reterr)
{
    char head[MAGIC_AT + 4] = "";
    struct stat st;
    if (stat(s->path, &st) != 0)
        return err_set_errno(reterr, errno, "read %s", s->path);
    if (!S_ISREG(st.st_mode)) /* a backup may come through a pipe, which can be read only once */
        return 0;

    FILE *f = fopen(s->path, "re");
    if (f == NULL)
        return err_set_errno(reterr, errno, "read %s", s->path);
    const struct slice start = slice_of(head, fread(head, 1, sizeof head, f));
    (void)fclose(f); /* it was only read */

    if (slice_has_prefix(start, SLICE("SQLite format 3")))
        return err_set(reterr, ERR_FORMAT,
                       "%s is an SQLite database: restart k3s with --cluster-init, which moves its data to etcd, and "
                       "then run k3s etcd-snapshot save",
                       s->path);
    if (slice_has_prefix(start, SLICE("PK\3\4")))
        return err_set(reterr, ERR_FORMAT, "%s is a zip archive: unzip it, and give the snapshot in it", s->path);

    s->foreign = le32_at(head + MAGIC_AT) == META_MAGIC;
    s->has_checksum = st.st_size % SECTOR_BYTES != 0;
    return 0;
}

const char *foreign_hash_flag(const struct source *s)
{
    return s->has_checksum ? "--skip-hash-check=false" : "--skip-hash-check";
}

static int survey(struct source *s, struct err *reterr)
{
    struct cluster here = {0};
    int rv = programs_find(&here, reterr);
    if (rv != 0)
        return rv;

    SCOPED(buf_release) struct buf text = {0};
    SCOPED_TEXT char *rsctl = mem_printf("%s/rsctl", here.programs);
    rv = host_output(&text, reterr, rsctl, "snapshot", "survey", s->path, foreign_hash_flag(s),
                     s->encryption != NULL ? "--encryption-config" : NULL, s->encryption, NULL);
    if (rv == 0)
        rv = json_parse(s->doc, buf_slice(&text), &s->survey, reterr);

    return rv;
}

/* --- the handover --- */

static void set_default(struct source *s, struct json *object, const char *key, struct json *value)
{
    if (json_get(object, key) == NULL)
        json_set(s->doc, object, key, value);
}

/* Takes `reason`. */
static void refuse(struct source *s, char *reason)
{
    json_set(s->doc, json_get(s->survey, "refused"), reason, json_new_object(s->doc));
    mem_free(reason);
}

static void add_network(struct source *s, struct json *shared)
{
    for (struct json_iterator i = json_iterate(json_get(s->survey, "settings")); json_next(&i);) {
        const struct slice value = json_string(i.value);
        struct err why;
        if (json_get_slice(shared, i.key) != NULL)
            continue;

        if (setting_check(setting_find(i.key.data), value, &why) == 0)
            json_set_string(s->doc, shared, i.key.data, value);
        else
            refuse(s, mem_printf("%s %s: %s", i.key.data, value.data, why.message));
    }

    struct slice second = json_string_at(shared, "serviceCIDR");
    const struct slice first = slice_cut(&second, ',');
    set_default(s, shared, "dualStack", json_new_bool(s->doc, second.size > 0));
    set_default(s, s->handover, "ipv6", json_new_bool(s->doc, slice_find(first, ':') < first.size));
}

static void add_version(struct source *s, struct json *shared)
{
    SCOPED(buf_release) struct buf arguments = {0};
    buf_printf(&arguments, "%.*s", SLICE_ARGS(json_string_at(shared, "apiserverArguments")));
    const struct slice given = list_flag_value(arguments.size > 0 ? arguments.data : "", "emulated-version");

    if (slice_has_prefix(given, SLICE("1."))) {
        s->minor = (unsigned)strtoul(given.data + 2, NULL, 10);
    } else {
        s->minor = (unsigned)json_int_at(s->survey, "minor", KUBE_MINOR_NUMBER);
        buf_printf(&arguments, "%s--emulated-version=1.%u", arguments.size > 0 ? " " : "", s->minor);
        json_set_string(s->doc, shared, "apiserverArguments", buf_slice(&arguments));
    }

    if (s->minor < KUBE_MINOR_OLDEST || s->minor > KUBE_MINOR_NUMBER)
        refuse(s, mem_printf("Kubernetes 1.%u: the source must run 1.%d to 1.%d", s->minor, KUBE_MINOR_OLDEST,
                             KUBE_MINOR_NUMBER));
}

static int add_encryption(struct source *s, struct json *shared, struct err *reterr)
{
    if (s->encryption == NULL || json_get(s->handover, "encryption") != NULL)
        return 0;

    SCOPED(buf_release) struct buf text = {0};
    const int rv = text_file_read(s->encryption, &text, reterr);
    json_set_string(s->doc, json_ensure_object(s->doc, s->handover, "encryption"), "text", buf_slice(&text));
    json_set_bool(s->doc, shared, "encryptionKey", true);
    json_set_bool(s->doc, shared, "encryptSecrets", true);

    return rv;
}

int foreign_open(const struct source_options *o, struct source *s, struct err *reterr)
{
    const int rv = survey(s, reterr);
    if (rv != 0)
        return rv;

    s->handover = o->handover != NULL ? json_copy(s->doc, o->handover) : json_new_object(s->doc);
    json_set_bool(s->doc, s->handover, "foreign", true);

    char id[sizeof((struct cluster *)NULL)->id];
    (void)snprintf(id, sizeof id, "%016llx%.16s", (unsigned long long)json_int_at(s->survey, "revision", 0),
                   json_string_at(s->survey, "hash").data);
    set_default(s, s->handover, "id", json_new_str(s->doc, id));

    struct json *shared = json_ensure_object(s->doc, s->handover, "settings");
    add_network(s, shared);
    add_version(s, shared);
    return add_encryption(s, shared, reterr);
}
