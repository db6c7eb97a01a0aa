/* Gives validation errors the paths that Kubernetes reports, where those are not the paths of the fields. Clients and
 * test suites match on them. verbs.c calls it for a refused object only. */
#include "common/base.h"

#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/verbs_parts.h"
#include "common/mem.h"

#define ANY_ERROR (~0u)
#define UNSUPPORTED (1u << CHECK_NOT_SUPPORTED)
#define REQUIRED (1u << CHECK_REQUIRED)
#define FORBIDDEN (1u << CHECK_FORBIDDEN)

/* In a path with `before` and `own` in a row, `reported` replaces `own`. "[]" matches any index. */
static const struct renaming {
    const struct kind *kind; /* NULL: each kind with a pod spec */
    unsigned errors;
    const char *before, *own, *reported;
} renamings[] = {
    {NULL, UNSUPPORTED | REQUIRED, ".resizePolicy", "[].resourceName", ""},
    {NULL, UNSUPPORTED | REQUIRED, ".resizePolicy", "[].restartPolicy", ""},
    {NULL, ANY_ERROR, ".volumeMounts", "[].mountPropagation", ".mountPropagation"},
    {NULL, ANY_ERROR, ".volumeMounts", "[].recursiveReadOnly", ".recursiveReadOnly"},
    {NULL, ANY_ERROR, ".schedulingGates[]", ".name", ""},
    {NULL, ANY_ERROR, ".downwardAPI", ".items[]", ""},
    {NULL, UNSUPPORTED, "spec.os", ".name", ""},
    {NULL, ANY_ERROR, ".volumes[].", "gcePersistentDisk.", "persistentDisk."},
    {NULL, FORBIDDEN, ".volumes[].", "cephfs", "cephFS"},
    {&kind_persistentvolume, ANY_ERROR, "spec.", "gcePersistentDisk.", "persistentDisk."},
    {&kind_persistentvolume, FORBIDDEN, "spec.", "cephfs", "cephFS"},
    {&kind_resourcequota, ANY_ERROR, ".matchExpressions", "[]", ""},
};

/* The end of the match at the start of `path`, or NULL. */
static const char *skip(const char *path, const char *pattern)
{
    for (; *pattern != '\0'; pattern++) {
        if (*path++ != *pattern)
            return NULL;
        if (*pattern == '[')
            path += strspn(path, "0123456789");
    }
    return path;
}

static void rename_path(struct check_error *e, const struct renaming *r)
{
    for (const char *at = e->path; *at != '\0'; at++) {
        const char *own = skip(at, r->before), *rest = own == NULL ? NULL : skip(own, r->own);
        if (rest == NULL)
            continue;
        char *path = mem_printf("%.*s%s%s", (int)(own - e->path), e->path, r->reported, rest);
        mem_free(e->path);
        e->path = path;
        return;
    }
}

void cause_paths_rename(const struct kind *k, struct check *c)
{
    for (const struct renaming *r = renamings; r < renamings + ARRAY_LEN(renamings); r++) {
        if (r->kind == NULL ? k->pod_spec == NULL : r->kind != k)
            continue;
        for (size_t i = 0; i < c->count; i++)
            if (r->errors & (1u << c->errors[i].kind))
                rename_path(&c->errors[i], r);
    }
}
