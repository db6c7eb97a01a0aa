/* Requests to etcd, and reading of its files; see rsctl_etcd.h. */
#include "common/base.h"
#include "common/file_replace.h"
#include "common/http/grpc.h"
#include "common/uv/uv_env.h"
#include "common/encoding/wire/protobuf_flat.h"
#include "common/text_file.h"
#include "raftstore/log/etcdfile.h"
#include "tools/rsctl/rsctl_etcd.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define PROGRESS_MS 200
#define PART_BYTES_MAX (16 * 1024 * 1024)

/* --- progress --- */

void rsctl_progress_begin(struct rsctl_progress *p, struct rsctl *r, const char *what)
{
    *p = (struct rsctl_progress){
        .r = r, .what = what, .told_ms = clock_monotonic_ms(&r->env->clock), .terminal = isatty(STDERR_FILENO) == 1};
}

void rsctl_progress(struct rsctl_progress *p, uint64_t count)
{
    const uint64_t before = p->count;
    p->count = count;
    if (!p->terminal || before / 1024 == count / 1024 ||
        clock_monotonic_ms(&p->r->env->clock) < p->told_ms + PROGRESS_MS)
        return;
    p->told_ms = clock_monotonic_ms(&p->r->env->clock);
    p->told = true;
    (void)fprintf(stderr, "\r%llu %s", (unsigned long long)count, p->what);
}

void rsctl_progress_end(struct rsctl_progress *p)
{
    if (p->told)
        (void)fprintf(stderr, "\r%llu %s\n", (unsigned long long)p->count, p->what);
}

/* --- files --- */

/* A later version in the file may replace one that is refused. */
static int take_from_file(void *taking, struct kv *kv, UNUSED struct err *reterr)
{
    struct rsctl_taking *t = taking;
    rsctl_progress(&t->progress, t->progress.count + 1);
    return t->r->flags.kubernetes && !conversion_take(&t->conversion, kv);
}

int rsctl_take(struct rsctl_taking *t, struct kv *kv, struct err *reterr)
{
    const int skips = take_from_file(t, kv, reterr), status = conversion_check(&t->conversion, reterr);
    return status != 0 ? status : skips;
}

void rsctl_taking_end(struct rsctl_taking *t)
{
    if (!t->is_survey)
        conversion_warn(&t->conversion);
    conversion_release(&t->conversion);
}

int rsctl_read_etcdfile(struct rsctl_taking *taking, struct env *env, const char *name, struct state_import *t)
{
    const struct etcdfile_change change = {take_from_file, taking};
    const struct rsctl_flags *f = &taking->r->flags;
    struct err err;
    if (f->encryption_config != NULL && !f->kubernetes)
        return rsctl_usage("--encryption-config requires --kubernetes");
    if (f->encryption_config != NULL && conversion_load_keys(&taking->conversion, f->encryption_config, &err) != 0)
        return rsctl_complain(err.code, err.message);

    rsctl_progress_begin(&taking->progress, taking->r, "versions read");
    int status = etcdfile_read(env, name, f->skip_hash_check, &change, t, &err);
    rsctl_progress_end(&taking->progress);
    taking->progress.terminal = false; /* later progress is reported differently */

    if (status == 0 && !taking->is_survey)
        status = conversion_check(&taking->conversion, &err);
    if (status == 0 && f->kubernetes)
        status = conversion_finish(&taking->conversion, t, &err);
    return status == 0 ? RSCTL_OK : rsctl_complain(status, err.message);
}

/* --- calls --- */

struct call {
    struct rsctl *r;
    struct grpc_call grpc;
    bool done;
    int status;
    struct err why;

    int file; /* for a download */
    struct rsctl_progress progress;
};

static void on_done(struct grpc_call *g, int status, const struct err *why)
{
    struct call *c = g->data;
    c->done = true;
    if (c->status == 0 && status != 0)
        c->why = *why;
    c->status = c->status == 0 ? status : c->status;
    uv_env_stop(c->r->uv);
}

static void on_signal(void *arg)
{
    struct call *c = arg;
    grpc_call_cancel(&c->grpc);
}

/* Runs the call against one endpoint. */
static int run(struct call *c, const char *address)
{
    c->done = false;
    c->status = 0;
    c->grpc.address = address;
    c->grpc.tls = c->r->tls;
    c->grpc.token = c->r->token;
    c->grpc.done = on_done;
    c->grpc.data = c;
    grpc_call_start(c->r->env, &c->grpc);
    while (!c->done)
        uv_env_run(c->r->uv, on_signal, c);
    return c->status;
}

/* True if another endpoint may succeed. A rejected request would be rejected there too. */
static bool may_fail_over(const struct call *c)
{
    return c->status != 0 && c->status != ERR_CANCELED &&
           (c->grpc.code == GRPC_STATUS_NONE || c->grpc.code == GRPC_UNAVAILABLE ||
            c->grpc.code == GRPC_DEADLINE_EXCEEDED);
}

static void try_first(struct rsctl *r, size_t i)
{
    const char *responded = r->endpoints[i];
    r->endpoints[i] = r->endpoints[0];
    r->endpoints[0] = responded;
}

int rsctl_ask_endpoint(struct rsctl *r, const char *address, const char *method, struct buf *response,
                       struct err *reterr)
{
    struct call c = {.r = r, .grpc = {.method = method, .request = SLICE(""), .timeout_ms = r->flags.timeout_ms}};
    if (run(&c, address) != 0)
        return err_set(reterr, c.status, "%s", c.why.message);
    *response = c.grpc.response;
    return 0;
}

int rsctl_ask_etcd(struct rsctl *r, const char *method, struct slice request, struct buf *response, struct err *reterr)
{
    struct call c = {.r = r, .grpc = {.method = method, .request = request, .timeout_ms = r->flags.timeout_ms}};
    for (size_t i = 0; i < r->endpoint_count; i++) {
        (void)run(&c, r->endpoints[i]);
        if (c.status == 0)
            *response = c.grpc.response;
        if (may_fail_over(&c))
            continue;
        try_first(r, i);
        break;
    }
    return c.status == 0 ? 0 : err_set(reterr, c.status, "%s", c.why.message);
}

int rsctl_authenticate(struct rsctl *r)
{
    struct buf request = {0}, response = {0};
    struct proto_field f;
    struct err err;
    if (r->user == NULL)
        return RSCTL_OK;
    mem_free(r->token);
    r->token = NULL;
    proto_put_bytes(&request, 1, slice_str(r->user));
    proto_put_bytes(&request, 2, slice_str(r->password));
    int status = rsctl_ask_etcd(r, "/etcdserverpb.Auth/Authenticate", buf_slice(&request), &response, &err);
    for (struct proto_reader in = proto_reader(buf_slice(&response)); status == 0 && proto_next(&in, &f);)
        if (f.number == 2 && r->token == NULL)
            r->token = mem_slice_dup(f.bytes);
    buf_release(&request);
    buf_release(&response);
    return status == 0 ? RSCTL_OK : rsctl_complain(status, err.message);
}

/* --- snapshots --- */

/* Writing blocks the loop, which applies backpressure to etcd. */
static void on_part(struct grpc_call *g, struct slice message)
{
    struct call *c = g->data;
    struct proto_reader in = proto_reader(message);
    struct proto_field f;
    while (proto_next(&in, &f))
        if (f.number == 3 && c->status == 0 && fd_write_all(c->file, f.bytes) != 0)
            c->status = err_set_errno(&c->why, errno, "cannot write the snapshot");
        else if (f.number == 3)
            rsctl_progress(&c->progress, c->progress.count + f.bytes.size);
    if (c->status != 0)
        grpc_call_cancel(g);
}

static int check(const char *directory, const char *name, struct err *reterr)
{
    struct uv_env *uv = uv_env_new("rsctl", LOG_ERROR);
    int status = uv_env_add_files(uv, directory, reterr);
    if (status == 0)
        status = etcdfile_check(uv_env_env(uv), name, reterr);
    uv_env_free(uv);
    return status;
}

static int check_path(const char *path, struct err *reterr)
{
    const char *slash = strrchr(path, '/');
    if (slash == NULL)
        return check(".", path, reterr);
    SCOPED_TEXT char *directory =
        slash == path ? mem_strdup("/") : mem_slice_dup(slice_of(path, (size_t)(slash - path)));
    return check(directory, slash + 1, reterr);
}

/* Downloads from the first endpoint that succeeds. */
static int receive(struct call *c, const char *part)
{
    for (size_t i = 0; i < c->r->endpoint_count; i++) {
        c->file = open(part, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
        if (c->file < 0)
            return err_set_errno(&c->why, errno, "cannot write %s", part);
        c->progress.count = 0;
        (void)run(c, c->r->endpoints[i]);
        if (c->status == 0)
            c->status = file_sync(part, &c->why);
        close(c->file);
        if (may_fail_over(c))
            continue;
        try_first(c->r, i);
        break;
    }
    return c->status;
}

int rsctl_download(struct rsctl *r, const char *path, uint64_t *ret_bytes)
{
    struct call c = {
        .r = r,
        .grpc = {.method = "/etcdserverpb.Maintenance/Snapshot", .on_message = on_part, .message_max = PART_BYTES_MAX}};
    SCOPED_TEXT char *part = mem_printf("%s.part", path);
    rsctl_progress_begin(&c.progress, r, "bytes received");
    int status = receive(&c, part);
    rsctl_progress_end(&c.progress);
    if (status == 0)
        status = check_path(part, &c.why);
    if (status == 0)
        status = file_rename(part, path, &c.why);
    if (status != 0)
        (void)unlink(part); /* it may not exist */
    *ret_bytes = c.progress.count;
    return status == 0 ? RSCTL_OK : rsctl_complain(status, c.why.message);
}
