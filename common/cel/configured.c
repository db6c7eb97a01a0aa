/* Compiles the expressions of configuration files; see configured.h. */
#include "common/base.h"

#include "common/cel/configured.h"

const struct cel_type cel_configured_string = {.kind = CEL_STRING};
const struct cel_type cel_configured_strings = {.kind = CEL_LIST, .parameters = {&cel_configured_string}};
const struct cel_type cel_configured_extra = {.kind = CEL_MAP,
                                              .parameters = {&cel_configured_string, &cel_configured_strings}};

int cel_configured_add(struct cel_configured_list *l, const struct cel_configured_options *o, struct slice text,
                       struct slice note, struct err *reterr)
{
    const struct cel_options options = {.variables = &o->variable, .variables_count = 1, .escapes = true};
    struct cel_program *program = NULL;
    struct buf errors = {0};
    int code = 0;
    if (cel_compile(text, &options, &program, &errors) != 0)
        code =
            err_set(reterr, ERR_BAD_REQUEST, "compilation failed: %.*s", (int)strcspn(errors.data, "\n"), errors.data);
    else if (o->is_condition && cel_program_type(program)->kind != CEL_BOOL &&
             cel_program_type(program)->kind != CEL_DYN)
        code = err_set(reterr, ERR_BAD_REQUEST, "must evaluate to bool");
    buf_release(&errors);
    if (code != 0) {
        cel_program_free(program);
        return code;
    }
    l->of = mem_realloc(l->of, (l->count + 1) * sizeof l->of[0]);
    l->of[l->count++] = (struct cel_configured){program, text, note};
    return 0;
}

void cel_configured_release(struct cel_configured_list *l)
{
    while (l->count > 0)
        cel_program_free(l->of[--l->count].program);
    mem_free(l->of);
    l->of = NULL;
}

bool cel_configured_selects(const struct cel_configured_list *l, const char *variable, const char *field)
{
    for (size_t i = 0; i < l->count; i++)
        if (cel_selects(l->of[i].program, variable, field))
            return true;
    return false;
}
