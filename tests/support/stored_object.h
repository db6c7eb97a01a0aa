/* Reads and changes objects in the in-process store, as another API server would. Texts have ' for ". */
#ifndef TESTS_SUPPORT_STORED_OBJECT_H
#define TESTS_SUPPORT_STORED_OBJECT_H

#include "tests/support/api/api_expect.h"

#include "apiserver/fields/patch/patch.h"
#include "tests/support/json_text.h"

/* The caller frees it. "{}": there is no such key. */
static char *stored_text(struct fixture *f, const char *key)
{
    struct arena memory = {0};
    struct kv_range_result found;
    assert_ok(mvcc_range(f->d.mvcc, &(struct kv_range){.span.key = slice_str(key)}, &memory, &found, NULL));

    char *text = mem_slice_dup(found.kv_count == 0 ? SLICE("{}") : found.kvs[0].value);
    arena_clear(&memory);
    return text;
}

/* Applies a merge patch, or creates the object. */
static void stored_merge(struct fixture *f, const char *key, const char *patch)
{
    struct json_doc *d = json_doc_new();
    char *before = stored_text(f, key), *change = quoted(patch);
    struct buf after = {0};

    json_print(patch_merge(d, parse(d, before), parse(d, change)), &after);
    direct_put(&f->d, slice_str(key), buf_slice(&after));

    buf_release(&after);
    mem_free(change);
    mem_free(before);
    json_doc_free(d);
}

static UNUSED void assert_stored(struct fixture *f, const char *key, const char *part)
{
    char *text = stored_text(f, key);
    if (strstr(text, part) == NULL)
        fail_msg("%s has lost %s: %s", key, part, text);
    mem_free(text);
}

#endif
