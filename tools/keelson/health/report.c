/* Makes and publishes a host's report; see report.h. */
#include "common/base.h"
#include "tools/keelson/health/report.h"

#include <glob.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "common/decimal.h"
#include "common/kube/path.h"
#include "common/mem.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/backup/backup.h"
#include "tools/keelson/state/removals.h"
#include "tools/keelson/health/slow_responses.h"
#include "tools/keelson/membership/epoch.h"
#include "tools/keelson/process/task.h"
#include "tools/keelson/pki/certificates.h"
#include "tools/keelson/membership/clocks.h"

#define LOOK_S 10
#define REPEAT_S 3600                              /* in case the ConfigMap was deleted */
#define STORE_FREE_BYTES_MIN ((uint64_t)128 << 20) /* to finish one log segment, and allocate the next */
#define FAILURE_FILE "%s/pids/failing-task.%s"
#define LATE_FILE "%s/pids/late-task.%s" /* a line with the time, and then the cause */
#define PUBLISHED_FILE "%s/pids/report"

struct making {
    const struct cluster *c;
    struct json_doc *d;
    struct json *report;
};

/* Frees `path`. */
static void note(char *path, const char *text)
{
    if (text == NULL)
        (void)unlink(path); /* it may not exist */
    else
        (void)file_write(path, slice_str(text), 0644, NULL); /* the log has the error too */
    mem_free(path);
}

void report_task(const struct cluster *c, const char *task, const struct err *why)
{
    note(mem_printf(FAILURE_FILE, c->directory, task), why == NULL ? NULL : why->message);
}

void report_late_task(const struct cluster *c, const char *task, const char *cause, int64_t since_s)
{
    SCOPED_TEXT char *text = cause == NULL ? NULL : mem_printf("%lld\n%s", (long long)since_s, cause);
    note(mem_printf(LATE_FILE, c->directory, task), text);
}

static void add_failure(const struct making *m, const char *task, struct slice text)
{
    json_set_slice(m->d, json_get(m->report, "failures"), slice_str(task), json_new_string(m->d, text));
}

static void add_late(const struct making *m, const char *task, struct slice text)
{
    const int64_t since_s = decimal_parse(slice_cut(&text, '\n'), INT64_MAX);
    json_set_slice(m->d, json_ensure_object(m->d, m->report, "unfinished"), slice_str(task),
                   json_new_int(m->d, since_s));
    add_failure(m, task, text);
}

/* Frees `pattern`, whose last character stands for the task. */
static void add_notes(const struct making *m, char *pattern,
                      void (*add)(const struct making *m, const char *task, struct slice text))
{
    glob_t found;
    if (glob(pattern, 0, NULL, &found) == 0) {
        for (size_t i = 0; i < found.gl_pathc; i++) {
            SCOPED(buf_release) struct buf text = {0};
            if (text_file_read(found.gl_pathv[i], &text, NULL) == 0)
                add(m, found.gl_pathv[i] + strlen(pattern) - 1, buf_slice(&text));
        }
        globfree(&found);
    }
    mem_free(pattern);
}

/* A task's own error says more than that it is late. */
static void add_failures(const struct making *m)
{
    (void)json_ensure_object(m->d, m->report, "failures");
    add_notes(m, mem_printf(LATE_FILE, m->c->directory, "*"), add_late);
    add_notes(m, mem_printf(FAILURE_FILE, m->c->directory, "*"), add_failure);
}

static void add_certificate(void *arg, const char *file, int64_t until_s)
{
    const struct making *m = arg;
    struct validity validity;
    if (certificate_validity(m->c, file, &validity, NULL) != 0)
        return;
    if (validity.since_s > json_int_at(m->report, "newest.since", 0)) {
        struct json *newest = json_ensure_object(m->d, m->report, "newest");
        json_set_str(m->d, newest, "file", file);
        json_set_int(m->d, newest, "since", validity.since_s);
    }
    if (certificate_late_s(&validity) >= json_int_at(m->report, "certificate.late", INT64_MAX))
        return;
    struct json *certificate = json_ensure_object(m->d, m->report, "certificate");
    json_set_str(m->d, certificate, "file", file);
    json_set_int(m->d, certificate, "until", until_s);
    json_set_int(m->d, certificate, "late", certificate_late_s(&validity));
    json_set_bool(m->d, certificate, "ca", slice_has_suffix(slice_str(file), SLICE("ca")));
}

static void add_removals(const struct making *m)
{
    struct json *list = removals_here(m->c, m->d);
    if (json_size(list) > 0)
        json_set(m->d, m->report, "removedEarly", list);
}

struct json *report_manifests_state(const struct cluster *c, struct json_doc *d)
{
    /* Without it, everything is applied and nothing pruned. */
    struct json *state = state_read_json(c, REPORT_MANIFESTS_FILE, d);
    return json_type(state) == JSON_OBJECT ? state : json_new_object(d);
}

bool report_disk_is_full(const struct cluster *c)
{
    struct statvfs disk;
    SCOPED_TEXT char *store = mem_printf("%s/data/%s/store", c->directory, c->host.witness ? "witness" : "master");
    return statvfs(store, &disk) == 0 && (uint64_t)disk.f_bavail * disk.f_frsize < STORE_FREE_BYTES_MIN;
}

struct json *report_make(const struct cluster *c, struct json_doc *d)
{
    struct making m = {c, d, json_new_object(d)};
    json_set_str(d, m.report, "host", c->host.name);
    certificates_each(c, add_certificate, &m);
    add_failures(&m);
    if (report_disk_is_full(c))
        json_set_bool(d, m.report, "diskFull", true);
    add_removals(&m);
    json_set(d, m.report, "backups", backups_here(c, d));
    const struct json *manifests = json_get(report_manifests_state(c, d), "report");
    if (manifests != NULL)
        json_set(d, m.report, "manifests", json_share(d, manifests));
    return m.report;
}

static int publish(const struct cluster *c, struct slice report, struct err *reterr)
{
    SCOPED_API struct api *a = cluster_admin(c, reterr);
    return a == NULL ? ERR_TLS : api_ensure_key(a, REPORTS_NAME, c->members[0].store_id, report, reterr);
}

static int publish_node(const struct cluster *c, struct slice report, struct err *reterr)
{
    struct api *a = cluster_api(c, "node", NULL, 0, reterr);
    if (a == NULL)
        return ERR_TLS;
    SCOPED_TEXT char *path = kube_path("/api/v1/nodes/%s", c->host.name);
    const int status = api_patch_key(a, path, "metadata.annotations", REPORT_ANNOTATION, report, reterr);
    api_close(a);
    return status == 200 ? 0 : TASK_PENDING; /* the Node is not Ready then, which other checks report */
}

static struct json *node_report_make(const struct cluster *c, struct json_doc *d)
{
    struct making m = {c, d, json_new_object(d)};
    certificates_each(c, add_certificate, &m);
    add_removals(&m);
    if (slow_responses_here(c))
        json_set_bool(d, m.report, "slowLink", true);
    return m.report;
}

static bool is_published(const char *path, struct slice text)
{
    SCOPED(buf_release) struct buf before = {0};
    struct stat file;
    return stat(path, &file) == 0 && time_is_recent(file.st_mtime, time(NULL), REPEAT_S) &&
           text_file_read(path, &before, NULL) == 0 && slice_equal(buf_slice(&before), text);
}

int64_t report_due_s(const struct cluster *c) { return c->host.witness ? 0 : time(NULL) + LOOK_S; }

int report_run(const struct cluster *c, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED(buf_release) struct buf text = {0};
    SCOPED_TEXT char *path = mem_printf(PUBLISHED_FILE, c->directory);
    int rv = 0;
    const struct json *report = cluster_has_master(c) ? report_make(c, d) : node_report_make(c, d);
    json_print(report, &text);
    const size_t size = text.size;
    buf_printf(&text, "\n%s %s %llu\n", c->id, c->members[0].store_id,
               (unsigned long long)epoch_seen(c)); /* a restored store has an older report */
    if (!is_published(path, buf_slice(&text))) {
        rv = (cluster_has_master(c) ? publish : publish_node)(c, slice_of(text.data, size), reterr);
        if (rv == 0)
            rv = file_write(path, buf_slice(&text), 0644, reterr);
    }
    if (rv == 0 && json_bool_at(report, "slowLink", false)) /* no file changes when that ends */
        rv = TASK_PENDING;
    return rv >= 0 ? rv : err_wrap(reterr, rv, "publish this host's report");
}
