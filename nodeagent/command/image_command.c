/* Imports, lists and removes the images of nodes; see image_command.h. */
#include "common/base.h"
#include "nodeagent/command/image_command.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/uv/uv_env.h"
#include "nodeagent/command/containerd_list.h"
#include "nodeagent/host/host.h"
#include "nodeagent/image/image.h"
#include "nodeagent/image/image_import.h"
#include "nodeagent/image/image_layout.h"
#include "nodeagent/runtime/image_node.h"

struct command {
    struct env *env;
    const char *argument, *name;
    struct image_node *nodes;
    size_t count;
    struct host_facts facts;
};

/* `node` may be NULL. Returns the exit code. */
static int failed(const struct image_node *node, const struct err *err)
{
    (void)fflush(stdout);
    (void)fprintf(stderr, "keelson: %s%s%s\n", node == NULL ? "" : node->name, node == NULL ? "" : ": ", err->message);
    return 1;
}

/* --- import --- */

static int import_into_nodes(struct command *c, const char *layout, const struct json *entries)
{
    struct err err;
    int code = 0;
    bool has_latest = false;
    for (size_t i = 0; i < c->count; i++) {
        if (image_node_add(&c->nodes[i], layout, entries, clock_wall_ms(&c->env->clock), &err) < 0) {
            code = failed(&c->nodes[i], &err);
            continue;
        }
        for (struct json_iterator at = json_iterate(entries); json_next(&at);) {
            (void)printf("%s: imported %s\n", c->nodes[i].name, image_layout_name(at.value).data);
            has_latest |= slice_has_suffix(image_layout_name(at.value), SLICE(":latest"));
        }
    }
    if (has_latest)
        (void)printf(
            "Pods pull the tag latest from a registry unless they set imagePullPolicy to IfNotPresent or Never.\n");
    return code;
}

static int import(struct command *c)
{
    struct err err;
    struct image_ref ref;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *entries = NULL;
    char self[4096], *scratch = mem_printf("%s/" IMAGE_IMPORTED "/scratch", c->nodes[0].root),
                     *layout = mem_printf("%s/layout", scratch);
    const struct image_import_options o = {.source = c->argument,
                                           .name = c->name[0] == '\0' ? NULL : c->name,
                                           .scratch = scratch,
                                           .layout = layout,
                                           .self = self,
                                           .architecture = c->facts.architecture};
    int rv = o.name == NULL ? 0 : image_ref_parse(o.name, &ref, &err);
    if (rv == 0)
        rv = host_self_program(self, sizeof self, &err);
    if (rv == 0)
        rv = host_remove_tree(scratch, &err); /* left by an interrupted import */
    if (rv == 0)
        rv = host_mkdirs(scratch, 0700, &err);
    if (rv == 0)
        rv = image_import(&o, d, &entries, &err);
    const int code = rv < 0 ? failed(NULL, &err) : import_into_nodes(c, layout, entries);
    (void)host_remove_tree(scratch, NULL); /* the next import retries */
    mem_free(scratch);
    mem_free(layout);
    return code;
}

/* --- list --- */

static int row_order(const void *a, const void *b)
{
    const struct image_row *x = a, *y = b;
    const int order = strcmp(x->name, y->name);
    return order != 0 ? order : (int)x->origin - (int)y->origin;
}

static void rows_print(struct image_node *n, int node_width, int name_width)
{
    static const char *const origins[] = {
        [IMAGE_PULLED] = "pulled", [IMAGE_WAS_IMPORTED] = "imported", [IMAGE_PRELOADED] = "preloaded"};
    size_t count = 0;
    for (const struct image_row *row = n->rows; row != NULL; row = row->next)
        count++;
    struct image_row *rows = arena_alloc(&n->arena, count * sizeof *rows), *to = rows;
    for (const struct image_row *row = n->rows; row != NULL; row = row->next)
        *to++ = *row;
    qsort(rows, count, sizeof *rows, row_order);
    for (const struct image_row *row = rows; row < rows + count; row++) {
        const bool has_id = image_digest_valid(slice_str(row->id));
        bool is_used = false;
        for (const struct image_use *use = n->uses; use != NULL; use = use->next)
            is_used |= has_id && strcmp(use->id, row->id) == 0;
        (void)printf("%-*s  %-*s  %-12.12s  %10s  %-9s  %s\n", node_width, n->name, name_width, row->name,
                     has_id ? row->id + strlen("sha256:") : "-", row->size, origins[row->origin],
                     is_used ? "yes" : "no");
    }
}

static int list(struct command *c)
{
    struct err err;
    size_t node_width = strlen("NODE"), name_width = strlen("IMAGE");
    int code = 0;
    for (struct image_node *n = c->nodes; n < c->nodes + c->count; n++) {
        if (image_node_read(n, &err) < 0)
            code = failed(n, &err);
        node_width = MAX(node_width, strlen(n->name));
        for (const struct image_row *row = n->rows; row != NULL; row = row->next)
            name_width = MAX(name_width, strlen(row->name));
    }
    (void)printf("%-*s  %-*s  %-12s  %10s  %-9s  %s\n", (int)node_width, "NODE", (int)name_width, "IMAGE", "ID", "SIZE",
                 "ORIGIN", "IN USE");
    for (size_t i = 0; i < c->count; i++)
        rows_print(&c->nodes[i], (int)node_width, (int)name_width);
    return code;
}

/* --- remove --- */

/* Removes the image from all nodes, or from none if one refuses. */
static int remove_everywhere(struct command *c)
{
    struct err err;
    struct image_ref ref;
    size_t holders = 0;
    int code = 0;
    if (image_ref_parse(c->argument, &ref, &err) < 0)
        return failed(NULL, &err);
    for (struct image_node *n = c->nodes; n < c->nodes + c->count; n++) {
        int rv = image_node_read(n, &err);
        if (rv == 0)
            rv = image_node_may_remove(n, &ref, &err);
        if (rv < 0 && rv != ERR_NOT_FOUND && rv != ERR_FORBIDDEN)
            return failed(n, &err);
        holders += rv == 0;
    }
    if (holders == 0)
        return failed(NULL, &err);
    for (struct image_node *n = c->nodes; n < c->nodes + c->count; n++) {
        if (image_node_may_remove(n, &ref, NULL) < 0)
            continue;
        if (image_node_remove(n, &ref, &err) < 0)
            code = failed(n, &err);
        else
            (void)printf("%s: removed %s\n", n->name, ref.canonical);
    }
    return code;
}

static int run(struct command *c, int (*verb)(struct command *c), char **nodes)
{
    struct err err;
    if (host_facts("/", &c->facts, &err) < 0)
        return failed(NULL, &err);
    for (size_t i = 0; i < c->count; i++) {
        c->nodes[i] = (struct image_node){.name = nodes[2 * i],
                                          .root = nodes[2 * i + 1],
                                          .architecture = c->facts.architecture,
                                          .list = containerd_list};
        if (image_node_open(&c->nodes[i], verb != list, &err) < 0)
            return failed(&c->nodes[i], &err);
    }
    return verb(c);
}

int image_command_main(int argc, char **argv)
{
    static const struct {
        const char *name;
        int (*run)(struct command *c);
    } verbs[] = {{"import", import}, {"list", list}, {"remove", remove_everywhere}};
    for (size_t i = 0; i < ARRAY_LEN(verbs) && argc >= 6 && argc % 2 == 0; i++) {
        if (strcmp(argv[1], verbs[i].name) != 0)
            continue;
        struct uv_env *uv = uv_env_new("nodeagent", LOG_WARN);
        struct command c = {
            .env = uv_env_env(uv), .argument = argv[2], .name = argv[3], .count = (size_t)(argc - 4) / 2};
        c.nodes = mem_zalloc(c.count * sizeof *c.nodes);
        const int code = run(&c, verbs[i].run, argv + 4);
        for (size_t k = 0; k < c.count; k++)
            image_node_release(&c.nodes[k]);
        mem_free(c.nodes);
        uv_env_free(uv);
        return code;
    }
    (void)fprintf(stderr, "nodeagent: this is an internal command; run keelson image instead\n");
    return 2;
}
