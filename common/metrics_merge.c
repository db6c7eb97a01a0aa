/* Parses the texts of processes into families and series, which keep the order of their first appearance. */
#include "common/base.h"

#include "common/mem.h"
#include "common/metrics_merge.h"

#include <stdlib.h>

#define NUMBER_BYTES_MAX 64

struct family {
    char *help, *type; /* NULL: no text had that line */
    bool is_repeated, is_gauge;
    struct map series; /* name and labels → double * */
};

static struct family *family_of(struct metrics_merge *m, struct slice name)
{
    struct family *f = map_get(&m->families, name);
    if (f == NULL) {
        f = NEW(struct family);
        f->is_repeated = m->is_repeated(name);
        map_put(&m->families, name, f);
    }
    return f;
}

/* `line` is "# HELP name text" or "# TYPE name type". */
static struct family *add_comment(struct metrics_merge *m, struct slice line)
{
    const bool is_type = slice_has_prefix(line, SLICE("# TYPE "));
    struct slice rest = slice_from(line, strlen("# TYPE "));
    struct family *f = family_of(m, slice_cut(&rest, ' '));
    char **text = is_type ? &f->type : &f->help;
    if (*text == NULL)
        *text = mem_slice_dup(rest);
    if (is_type)
        f->is_gauge = slice_is(rest, "gauge");
    return f;
}

/* A label's value may contain spaces, so the number follows the last one. */
static void add_sample(struct family *f, struct slice line)
{
    const char *space = memrchr(line.data, ' ', line.size);
    char digits[NUMBER_BYTES_MAX] = "";
    if (space == NULL)
        return;
    const struct slice name = slice_of(line.data, (size_t)(space - line.data));
    memcpy(digits, space + 1, MIN(line.size - name.size - 1, sizeof digits - 1));
    const double value = strtod(digits, NULL);
    double *merged = map_get(&f->series, name);
    if (merged != NULL) {
        *merged = f->is_repeated ? MAX(*merged, value) : *merged + value;
        return;
    }
    merged = NEW(double);
    *merged = value;
    map_put(&f->series, name, merged);
}

void metrics_merge_add(struct metrics_merge *m, struct slice text, bool is_current)
{
    struct family *f = NULL;
    while (text.size > 0) {
        const struct slice line = slice_cut(&text, '\n');
        if (slice_has_prefix(line, SLICE("# HELP ")) || slice_has_prefix(line, SLICE("# TYPE ")))
            f = add_comment(m, line);
        else if (f != NULL && line.size > 0 && line.data[0] != '#' && (is_current || !f->is_gauge))
            add_sample(f, line);
    }
}

static void print_family(const char *name, const struct family *f, struct buf *out)
{
    const struct map_entry *e;
    if (f->help != NULL)
        buf_printf(out, "# HELP %s %s\n", name, f->help);
    if (f->type != NULL)
        buf_printf(out, "# TYPE %s %s\n", name, f->type);
    for (size_t i = 0; (e = map_next(&f->series, &i)) != NULL;) {
        buf_append_slice(out, map_key(e));
        buf_printf(out, " %.15g\n", *(const double *)e->value); /* integers stay exact, without an exponent */
    }
}

void metrics_merge_print(const struct metrics_merge *m, struct buf *out)
{
    const struct map_entry *e;
    for (size_t i = 0; (e = map_next(&m->families, &i)) != NULL;)
        print_family(e->key, e->value, out);
}

static void family_free(struct family *f)
{
    MAP_RELEASE_WITH(&f->series, mem_free);
    mem_free(f->help);
    mem_free(f->type);
    mem_free(f);
}

void metrics_merge_release(struct metrics_merge *m) { MAP_RELEASE_WITH(&m->families, family_free); }
