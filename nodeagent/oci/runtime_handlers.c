/* Maps runtime handlers to programs; see runtime_handlers.h. */
#include "common/base.h"
#include "nodeagent/oci/runtime_handlers.h"

#include "common/kube/names.h"
#include "nodeagent/host/host.h"

#define BUILT_IN "crun=crun,runc=runc"
#define HANDLERS_MAX 64

/* The program of the first entry with that name; its data is NULL if there is none. */
static struct slice program_in(struct slice list, struct slice name)
{
    while (list.size > 0) {
        struct slice program = slice_cut(&list, ',');
        if (slice_equal(slice_cut(&program, '='), name))
            return program;
    }
    return (struct slice){0};
}

static struct slice program_of(const char *configured, const char *name)
{
    const struct slice found = program_in(slice_str(configured), slice_str(name));
    return found.data != NULL ? found : program_in(SLICE(BUILT_IN), slice_str(name));
}

int runtime_handlers_check(const char *configured, const char *fallback, struct err *reterr)
{
    size_t count = 0;
    for (struct slice rest = slice_str(configured); rest.size > 0;) {
        const struct slice entry = slice_cut(&rest, ',');
        struct slice program = entry;
        const struct slice name = slice_cut(&program, '=');
        if (++count > HANDLERS_MAX)
            return err_set(reterr, ERR_BAD_REQUEST, "--runtime-handlers: at most %d handlers are supported",
                           HANDLERS_MAX);
        if (name_check_label(name, NULL) != 0 || program.size == 0 ||
            (program.data[0] != '/' && slice_find(program, '/') < program.size))
            return err_set(reterr, ERR_BAD_REQUEST,
                           "--runtime-handlers: '%.*s' must be NAME=PROGRAM, with a DNS label and a program's name or "
                           "absolute path",
                           SLICE_ARGS(entry));
        if (program_in(rest, name).data != NULL)
            return err_set(reterr, ERR_BAD_REQUEST, "--runtime-handlers: %.*s is given twice", SLICE_ARGS(name));
    }
    if (fallback != NULL && program_of(configured, fallback).data == NULL)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "--default-runtime-handler %s must be crun, runc or a handler of --runtime-handlers", fallback);
    return 0;
}

int runtime_handlers_find(const char *configured, const char *name, struct arena *arena, const char **ret_program,
                          struct err *reterr)
{
    const struct slice found = program_of(configured, name);
    if (found.data == NULL)
        return err_set(reterr, ERR_INVALID,
                       "no runtime for \"%s\" is configured: add it to the node's runtime handlers", name);
    const char *program = arena_strdup(arena, found);
    if (!host_program_exists(program))
        return err_set(reterr, ERR_INVALID, "the runtime handler \"%s\" needs the program %s: install it on the node",
                       name, program);
    *ret_program = program;
    return 0;
}

/* The shim does the part of both features that not every program has: read-only mounts below a volume, and ID-mapped
 * mounts. */
static struct json *handler_of(struct json_doc *d, struct slice name)
{
    struct json *handler = json_new_object(d), *features = json_ensure_object(d, handler, "features");
    json_set_string(d, handler, "name", name);
    json_set_bool(d, features, "recursiveReadOnlyMounts", true);
    json_set_bool(d, features, "userNamespaces", true);
    return handler;
}

static void installed_add(struct json_doc *d, struct json *handlers, struct slice list, struct slice replacements)
{
    while (list.size > 0) {
        struct slice rest = slice_cut(&list, ',');
        const struct slice name = slice_cut(&rest, '=');
        SCOPED_TEXT char *program = mem_slice_dup(rest);
        if (program_in(replacements, name).data == NULL && host_program_exists(program))
            json_append(handlers, handler_of(d, name));
    }
}

struct json *runtime_handlers_status(const char *configured, struct json_doc *d)
{
    struct json *handlers = json_new_array(d);
    json_append(handlers, handler_of(d, SLICE("")));
    installed_add(d, handlers, SLICE(BUILT_IN), slice_str(configured));
    installed_add(d, handlers, slice_str(configured), (struct slice){0});
    return handlers;
}
