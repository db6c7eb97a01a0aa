/* The files that a master keeps for a move, and what all its steps share; see host.h. */
#include "common/base.h"
#include "tools/keelson/migrate/host.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include "common/kube/config_file.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/install/install.h"
#include "tools/keelson/settings/config.h"

#define MOVE_RECORD MOVE_DIRECTORY "/record"
#define LOOK_MS 50

static bool has_joined_later(void)
{
    struct cluster c = {0};
    return cluster_load(KEELSON_STATE_DIR, &c, NULL) == 0 && config_is_from_kubeadm(&c);
}

int move_host_init(struct move_host *h, struct err *reterr)
{
    *h = (struct move_host){.doc = json_doc_new()};
    if (geteuid() != 0)
        return err_set(reterr, ERR_PERMISSION, "run this as root: it stops and starts this host's services");
    if (path_is_absent(KUBEADM_MANIFESTS) && !has_joined_later())
        return err_set(reterr, ERR_NOT_FOUND, "kubeadm has not installed this host: it has no " KUBEADM_MANIFESTS);

    install_clear_rsctl_env();
    int rv = directories_make_for(MOVE_DIRECTORY, 0755, reterr);
    if (rv == 0)
        rv = directories_make_for(MOVE_RECORD, 0700, reterr);
    if (rv == 0)
        rv = directory_prepare(KEELSON_STATE_DIR, &h->cluster, reterr);
    return rv == 0 ? programs_find(&h->cluster, reterr) : rv;
}

void move_host_release(struct move_host *h)
{
    json_doc_free(h->doc);
    arena_clear(&h->memory);
}

const char *move_json_text(struct move_host *h, const struct json *value)
{
    SCOPED(buf_release) struct buf text = {0};
    json_print(value, &text);

    return arena_strdup(&h->memory, buf_slice(&text));
}

int move_file_read(struct move_host *h, const char *path, struct slice *ret, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    const int rv = text_file_read(path, &text, reterr);
    if (rv == 0)
        *ret = arena_slice(&h->memory, buf_slice(&text));

    return rv;
}

const char *move_program(struct move_host *h, const char *name)
{
    return arena_printf(&h->memory, "%s/%s", h->cluster.programs, name);
}

int move_await(struct api *a, const char *path, unsigned timeout_ms, struct err *reterr)
{
    const uint64_t deadline_ms = monotonic_ms() + timeout_ms;
    int status;
    while ((status = api_text(a, path, NULL, reterr)) != 200 && status != ERR_CANCELED && monotonic_ms() < deadline_ms)
        sleep_ms(LOOK_MS);

    api_close(a);
    return status == 200 ? 0 : err_wrap(reterr, ERR_TIMEOUT, "not ready after %u s", timeout_ms / 1000);
}

/* --- the record --- */

struct json *move_record_to_json(struct json_doc *d, const struct move_record *r)
{
    struct json *object = json_new_object(d);
    json_set_str(d, object, "first", r->first);
    json_set_int(d, object, "course", r->phase);
    json_set_int(d, object, "turn", r->turn);
    json_set_int(d, object, "done", r->done);
    return object;
}

int move_record_from_json(const struct json *object, struct move_record *ret, struct err *reterr)
{
    const struct slice first = json_string_at(object, "first");
    const int64_t phase = json_int_at(object, "course", -1), done = json_int_at(object, "done", -1);
    if (first.data == NULL || first.size >= sizeof ret->first || phase < 0 || phase >= PHASES || done < 0 ||
        done > move_phase_length((enum move_phase)phase))
        return err_set(reterr, ERR_CORRUPT, "the record of the move is invalid: see " MOVE_RECORD);

    *ret = (struct move_record){"", (enum move_phase)phase, json_int_at(object, "turn", 0), (unsigned)done};
    memcpy(ret->first, first.data, first.size);
    return 0;
}

static int read_record(struct move_host *h, struct err *reterr)
{
    struct json *object;
    if (path_is_absent(MOVE_RECORD))
        return 0;

    const int rv = config_file_read(h->doc, MOVE_RECORD, &object, reterr);
    return rv == 0 ? move_record_from_json(object, &h->record, reterr) : rv;
}

int move_host_lock(struct move_host *h, struct err *reterr)
{
    const int fd = open(MOVE_DIRECTORY, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return err_set_errno(reterr, errno, "open " MOVE_DIRECTORY);

    const int rv =
        flock(fd, LOCK_EX) == 0 ? read_record(h, reterr) : err_set_errno(reterr, errno, "lock " MOVE_DIRECTORY);
    if (rv != 0)
        (void)close(fd);
    return rv == 0 ? fd : rv;
}

int move_record_write(struct move_host *h, const struct move_record *r, struct err *reterr)
{
    ASSERT(r->turn >= h->record.turn);
    const char *text = move_json_text(h, move_record_to_json(h->doc, r));

    const int rv = file_write_durably(MOVE_RECORD, slice_str(text), 0600, reterr);
    if (rv == 0)
        h->record = *r;
    return rv;
}

/* --- the plan --- */

int move_plan_read(struct move_host *h, struct err *reterr)
{
    const int rv = config_file_read(h->doc, MOVE_PLAN, &h->plan, reterr);
    const size_t count = json_size(json_get(h->plan, "masters"));

    if (rv == 0 && (count == 0 || count > MOVE_MASTERS_MAX))
        return err_set(reterr, ERR_CORRUPT, MOVE_PLAN " does not list the masters");
    return rv;
}

int move_plan_write(struct move_host *h, struct err *reterr)
{
    return file_write_durably(MOVE_PLAN, slice_str(move_json_text(h, h->plan)), 0600, reterr);
}

bool move_is_first(const struct move_host *h) { return slice_is(json_string_at(h->plan, "self"), h->record.first); }

void move_files_remove(struct move_host *h)
{
    static const char *const files[] = {MOVE_SNAPSHOT, MOVE_SNAPSHOT ".part", MOVE_ETCDUTL, MOVE_CONFIRMED, MOVE_PLAN};

    for (enum component c = 0; c < COMPONENTS; c++)
        directory_remove(kubeadm_manifest(h, MOVE_DIRECTORY, c));
    for (size_t i = 0; i < ARRAY_LEN(files); i++)
        directory_remove(files[i]);
}
