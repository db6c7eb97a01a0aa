/* Resizes local volumes, one after the other; see local_resize.h.
 *
 *   next volume ──▶ GROWING (not a raw block volume) ──▶ WRITING ──▶ next volume … ──▶ IDLE */
#include "common/base.h"
#include "nodeagent/volume/local_resize.h"

#include "nodeagent/host/host_volumes.h"
#include "nodeagent/volume/claim_resize.h"
#include "nodeagent/volume/volumes.h"

#define GROW_TIMEOUT_MS 600000

static const struct json *claim_of(const struct pod_data *fetched, const struct pod_volume *real)
{
    return pod_data_find(fetched, POD_REF_CLAIM, real->claim)->tree;
}

static const struct json *spec_of(const struct pod_data *fetched, const struct pod_volume *real)
{
    const char *name = json_string_at(claim_of(fetched, real), "spec.volumeName").data;
    return json_get(pod_data_find(fetched, POD_REF_VOLUME, name)->tree, "spec");
}

static bool due_find(const struct pod *p, const struct pod_data *fetched, struct arena *arena, size_t *index,
                     struct pod_volume *ret)
{
    const struct volumes v = {.pod = p, .fetched = fetched, .arena = arena};
    for (; *index < p->volume_count; (*index)++) {
        const struct pod_volume *own = &p->volumes[*index];
        if (own->kind == POD_VOLUME_CLAIM && volumes_is_used(own) && volumes_resolve(&v, own, ret, NULL) == 0 &&
            ret->kind == POD_VOLUME_LOCAL && !ret->is_provisioned && !ret->read_only &&
            claim_resize_is_due(claim_of(fetched, ret), spec_of(fetched, ret)))
            return true;
    }
    return false;
}

bool local_resize_is_due(const struct pod *p, const struct pod_data *fetched)
{
    struct arena arena = {0};
    struct pod_volume real;
    size_t index = 0;
    const bool found = due_find(p, fetched, &arena, &index, &real);
    arena_clear(&arena);
    return found;
}

static void volume_next(struct local_resize *r);

static void volume_done(struct local_resize *r, const struct err *why)
{
    if (!r->canceled)
        r->resized(r, r->real.name, why);
    r->index++;
    volume_next(r);
}

static void on_written(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    (void)body;
    volume_done(call->data, status == 0 ? NULL : why);
}

static void claim_write(struct local_resize *r)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *claim = claim_of(r->fetched, &r->real);
    r->state = LOCAL_RESIZE_WRITING;
    r->call = (struct kube_call){.done = on_written, .data = r};
    claim_resize_write(r->client, &r->call, d, claim, claim_resize_finished(d, claim, spec_of(r->fetched, &r->real)),
                       NULL);
}

static void on_grown(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct local_resize *r = run->data;
    struct err err = run->err;
    for (size_t i = 0; i < run->errors.size; i++)
        if (run->errors.data[i] == '\n')
            run->errors.data[i] = ' ';
    if (status == 0 && (exit->code != 0 || exit->signal != 0))
        status = err_set(&err, ERR_IO, "cannot grow the file system of %s: %.400s", r->real.path,
                         run->errors.size == 0 ? "timed out" : run->errors.data);
    buf_release(&run->output);
    buf_release(&run->errors);
    if (status < 0 || r->canceled)
        volume_done(r, &err);
    else
        claim_write(r);
}

static void grow(struct local_resize *r)
{
    const char *target = arena_printf(&r->arena, "%s/run/%s/volumes/%s", r->root, r->pod->uid, r->real.name);
    const char *argv[] = {"grow", r->real.path, volumes_fs_type(&r->real), r->real.options, target, NULL};
    _Static_assert(HOST_GUARD_ARGUMENTS + ARRAY_LEN(argv) <= ARRAY_LEN(r->argv), "r->argv must hold the arguments");
    memcpy(r->argv + host_guard_arguments(r->root, r->real.path, r->argv), argv, sizeof argv);
    r->state = LOCAL_RESIZE_GROWING;
    r->run = (struct proc_run){
        .argv = r->argv, .stdout_fd = -1, .stderr_fd = -1, .timeout_ms = GROW_TIMEOUT_MS, .done = on_grown, .data = r};
    proc_run(&r->env->proc, &r->run);
}

static void volume_next(struct local_resize *r)
{
    if (r->canceled || !due_find(r->pod, r->fetched, &r->arena, &r->index, &r->real)) {
        arena_clear(&r->arena);
        r->state = LOCAL_RESIZE_IDLE;
        r->done(r);
    } else if (!r->real.is_block) {
        grow(r);
    } else {
        claim_write(r);
    }
}

void local_resize_start(struct local_resize *r)
{
    ASSERT(local_resize_is_due(r->pod, r->fetched));
    volume_next(r);
}

void local_resize_cancel(struct local_resize *r)
{
    if (r->state == LOCAL_RESIZE_IDLE || r->canceled)
        return;
    r->canceled = true;
    if (r->state == LOCAL_RESIZE_GROWING)
        proc_run_kill(&r->env->proc, &r->run);
    else
        kube_cancel(r->client, &r->call);
}
