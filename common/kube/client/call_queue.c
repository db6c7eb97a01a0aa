/* Lines of API calls; see call_queue.h. */
#include "common/base.h"
#include "common/kube/client/call_queue.h"

#include "common/mem.h"

#define FULL_LINES_MAX 4

/* It exists while it has a call in flight, whose end starts the next ones. */
struct call_line {
    char *namespace;
    size_t calls;
    struct list waiting;
};

static struct slice namespace_of(const char *path)
{
    const char *name = strstr(path, "/namespaces/");
    if (name == NULL)
        return SLICE("");

    name += strlen("/namespaces/");
    return slice_of(name, strcspn(name, "/?"));
}

static struct call_line *line_of(struct call_queue *q, struct slice namespace)
{
    struct call_line *line = map_get(&q->lines, namespace);
    if (line != NULL)
        return line;

    line = NEW(struct call_line);
    line->namespace = mem_slice_dup(namespace);
    list_init(&line->waiting);
    map_put(&q->lines, namespace, line);
    return line;
}

static void line_free(struct call_queue *q, struct call_line *line)
{
    ASSERT(list_empty(&line->waiting));

    map_remove(&q->lines, slice_str(line->namespace));
    if (q->lines.size == 0)
        map_release(&q->lines);

    mem_free(line->namespace);
    mem_free(line);
}

static bool may_start(const struct call_queue *q, const struct call_line *line)
{
    return line->calls == 0 || (line->calls < q->calls_max && q->calls < FULL_LINES_MAX * q->calls_max);
}

static void start_waiting(struct call_queue *q, struct call_line *line)
{
    while (!list_empty(&line->waiting) && may_start(q, line)) {
        struct call_place *p = LIST_FIRST(&line->waiting, struct call_place, link);
        list_remove(&p->link);
        p->waits = false;

        line->calls++;
        q->calls++;
        q->start(p);
    }
}

void call_queue_join(struct call_queue *q, struct call_place *p, const char *path)
{
    ASSERT(p->line == NULL);

    p->line = line_of(q, namespace_of(path));
    p->waits = true;
    list_push_back(&p->line->waiting, &p->link);
    start_waiting(q, p->line);
}

void call_queue_leave(struct call_queue *q, struct call_place *p)
{
    struct call_line *line = p->line;
    if (line == NULL)
        return;

    p->line = NULL;
    if (p->waits) {
        p->waits = false;
        list_remove(&p->link);
        return;
    }

    line->calls--;
    q->calls--;
    start_waiting(q, line);
    if (line->calls == 0)
        line_free(q, line);
}
