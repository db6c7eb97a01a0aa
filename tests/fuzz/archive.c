/* The reader of the archive's files. The first line of the input is a file's name. The rest is sealed with the right
 * key, so that what lies behind the encryption is reached: as records, and as a compressed block. It is also read as a
 * file without sealing. The reader returns only changes that the writer would encode the same way again. */
#include "tests/fuzz/fuzz.h"

#include <stdio.h>

#include "common/process/moment.h"
#include "tests/support/scratch_archive.h"

#define NAME "20260301T140500.000Z-30000-4-9-c1c1c1c1c1c1c1c1c1c1c1c1c1c1c1c1.changes"

static bool check_change(struct archive_scan *s, const struct change *c, struct slice head)
{
    struct buf once = {0}, twice = {0};
    struct change again;
    (void)head;
    ASSERT(c->kv.mod_revision > s->position);
    change_pack(c, &once);
    struct unpack u = unpack_of(buf_slice(&once));
    const bool parses = change_unpack(&u, &again);
    change_pack(&again, &twice);
    ASSERT(parses && u.in.size == 0 && slice_equal(buf_slice(&once), buf_slice(&twice)));
    buf_release(&once);
    buf_release(&twice);
    return true;
}

static void read_all(const struct archive *a)
{
    const struct archive_entry *e = a->index.entries;
    struct archive_state state = {0};
    struct err why;
    int64_t revision;
    (void)archive_scan(a, &(struct archive_scan){e->after, e->last, .on_change = check_change}, &why);
    if (archive_revision_at(a, e->begin_ms, &revision, &why) == 0)
        ASSERT(revision >= e->after && revision <= e->last);
    (void)archive_state_load(a, &(struct kv_span){SLICE("\0"), SLICE("\0")}, e->last, &state, &why);
    archive_state_release(&state);
}

static void write_sealed(const struct archive *a, const char *path, struct slice bytes, bool are_records)
{
    struct archive_writer w;
    int rv = archive_writer_begin(&w, a->index.directory, &a->key, SLICE("{}"), NULL);
    if (are_records)
        buf_append_slice(&w.records, bytes);
    else
        rv |= sealed_file_put(&w.file, bytes, false, NULL);
    rv |= archive_writer_end(&w, a->index.entries, NULL);
    rv |= rename(w.path, path);
    ASSERT(rv == 0);
    archive_writer_release(&w);
}

static void write_plain(const char *path, struct slice bytes)
{
    FILE *f = fopen(path, "we");
    const bool written = f != NULL && fputs(archive_format.magic, f) >= 0 &&
                         (bytes.size == 0 || fwrite(bytes.data, 1, bytes.size, f) == bytes.size) && fclose(f) == 0;
    ASSERT(written);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice rest = slice_of(data, size);
    struct archive_entry e;
    struct archive a;
    struct moment unused;
    char *name = mem_slice_dup(slice_cut(&rest, '\n'));
    (void)moment_parse(name, (int64_t)1 << 41, &unused, NULL);
    const bool parses = (archive_entry_parse(name, &e) && !e.is_timeline) || archive_entry_parse(NAME, &e);
    ASSERT(parses);
    scratch_archive_make(&a);
    archive_index_add(&a.index, &e);
    archive_index_order(&a.index, NULL);
    char *path = archive_entry_path(&a.index, &e);
    for (int form = 0; form < 3; form++) {
        if (form == 2)
            write_plain(path, rest);
        else
            write_sealed(&a, path, rest, form == 0);
        read_all(&a);
    }
    scratch_archive_remove(&a);
    mem_free(path);
    mem_free(name);
    return 0;
}

void fuzz_seeds(void (*add)(void *arg, const char *name, struct slice input), void *arg)
{
    const struct author author = {1772373890000, SLICE("ann"), .is_deliberate = true};
    const struct change
        put = {.kv = {.key = SLICE("k"), .value = SLICE("new"), .create_revision = 2, .mod_revision = 5, .version = 2},
               .author = author,
               .previous = SLICE("old")},
        deletion = {.kv = {.key = SLICE("k"), .mod_revision = 9}, .author = author, .is_delete = true};
    struct buf input = {0};
    buf_append_str(&input, NAME "\n");
    change_pack(&put, &input);
    change_pack(&deletion, &input);
    add(arg, "changes", buf_slice(&input));
    buf_reset(&input);
    buf_append_str(&input, "20260301T140500.000Z-0-9-9-c1c1c1c1c1c1c1c1c1c1c1c1c1c1c1c1.base\n");
    change_pack(&put, &input);
    add(arg, "base", buf_slice(&input));
    add(arg, "block", SLICE("2026-03-01 14:05\n\0\0\0\3\x30\1\2\3"));
    buf_release(&input);
}
