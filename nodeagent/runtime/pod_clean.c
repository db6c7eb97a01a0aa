/* Starts the clean-up of a finished pod; see pod_clean.h. */
#include "common/base.h"
#include "nodeagent/runtime/pod_clean.h"

void pod_clean_start(struct runtime_work *w)
{
    const struct pod *p = w->request->pod;
    SCOPED_TEXT char *logs = runtime_log_directory(w->place->root, p->namespace, p->name, p->uid, "");
    size_t n = 1;

    w->argv[n++] = "clean";
    w->argv[n++] = w->place->root;
    w->argv[n++] = p->uid;
    if (w->request->trims_logs)
        w->argv[n++] = arena_strdup(&w->arena, slice_str(logs));

    runtime_work_help(w, n, runtime_work_finish);
}
