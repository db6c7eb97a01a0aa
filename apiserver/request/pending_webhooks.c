/* Tracks the webhook responses that a request waits for. */
#include "common/base.h"

#include "apiserver/request/pending_webhooks.h"
#include "common/mem.h"

struct answer *answer_new(const char *key)
{
    struct answer *a = NEW(struct answer);
    size_t size = strlen(key);
    ASSERT(size < RESPONSE_KEY_MAX);
    memcpy(a->key, key, size + 1);
    a->references = 1;
    list_init(&a->waiting);
    return a;
}

struct answer *answer_ref(struct answer *a)
{
    a->references++;
    return a;
}

void answer_unref(struct answer *a)
{
    if (a == NULL || --a->references > 0)
        return;
    ASSERT(list_empty(&a->waiting));
    buf_release(&a->text);
    buf_release(&a->why);
    mem_free(a);
}

void answer_wait(struct answer *a, struct answer_wait *w)
{
    ASSERT(!a->here);
    list_push_back(&a->waiting, &w->link);
}

void answer_come(struct answer *a)
{
    a->here = true;
    answer_ref(a); /* a waiter may hold the last reference */
    while (!list_empty(&a->waiting)) {
        struct answer_wait *w = LIST_FIRST(&a->waiting, struct answer_wait, link);
        list_remove(&w->link);
        w->done(w);
    }
    answer_unref(a);
}

struct answer *pending_webhooks_find(const struct pending_webhooks *asked, const char *key)
{
    for (size_t i = 0; i < asked->count; i++) {
        if (asked->of[i]->here && strcmp(asked->of[i]->key, key) == 0)
            return asked->of[i];
    }
    return NULL;
}

static bool asked_has(const struct pending_webhooks *asked, const struct answer *a)
{
    for (size_t i = 0; i < asked->count; i++) {
        if (asked->of[i] == a)
            return true;
    }
    return false;
}

bool pending_webhooks_add(struct pending_webhooks *asked, struct answer *a)
{
    if (!asked_has(asked, a)) {
        if (asked->count == PENDING_WEBHOOKS_MAX)
            return false;
        if (asked->count == asked->capacity) {
            asked->capacity = MAX(asked->capacity * 2, (size_t)4);
            asked->of = mem_realloc(asked->of, asked->capacity * sizeof(struct answer *));
        }
        asked->of[asked->count++] = answer_ref(a);
    }
    if (!a->here)
        asked->missing = a;
    return true;
}

void pending_webhooks_keep(struct pending_webhooks *asked, size_t count)
{
    while (asked->count > count)
        answer_unref(asked->of[--asked->count]);
}

void pending_webhooks_release(struct pending_webhooks *asked)
{
    pending_webhooks_keep(asked, 0);
    mem_free(asked->of);
    *asked = (struct pending_webhooks){.count = 0};
}
