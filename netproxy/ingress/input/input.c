/* A snapshot holds a reference to each object; see input.h. */
#include "common/base.h"

#include "netproxy/ingress/input/input.h"

#include "common/kube/object.h"

void snapshot_take(const struct input *in, struct snapshot *ret)
{
    struct map_entry *e;
    for (size_t k = 0; k < INPUT_KINDS; k++)
        for (size_t at = 0; (e = map_next(in->objects[k], &at)) != NULL;)
            map_put(&ret->objects[k], map_key(e), object_ref(e->value));
    certificates_copy(in->certificates, &ret->certificates);
}

struct input snapshot_input(const struct snapshot *s)
{
    struct input in = {.certificates = &s->certificates};
    for (size_t k = 0; k < INPUT_KINDS; k++)
        in.objects[k] = &s->objects[k];
    return in;
}

void snapshot_release(struct snapshot *s)
{
    for (size_t k = 0; k < INPUT_KINDS; k++)
        MAP_RELEASE_WITH(&s->objects[k], object_unref);
    certificates_release(&s->certificates);
}
