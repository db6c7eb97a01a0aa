/* etcd's database: it becomes a store, or an error says why; what became one is written as etcd's again, and that
 * becomes the same store. */
#include "tests/fuzz/fuzz.h"

#include "common/mem.h"
#include "common/uv/uv_env.h"
#include "raftstore/log/etcdfile.h"
#include "tests/support/memory_disk.h"

struct world {
    struct uv_env *uv;
    struct env *env;
    struct memory_disk disk;
};

static struct world *world(void)
{
    static struct world *only; /* a loop lives as long as the process: libFuzzer calls millions of times */
    if (only == NULL) {
        only = NEW(struct world);
        only->uv = uv_env_new("fuzz", LOG_ERROR);
        only->env = uv_env_env(only->uv);
        memory_disk_init(&only->disk, only->env);
    }
    return only;
}

static struct apply *read_state(struct world *w, const char *name)
{
    struct apply *a = apply_new(&(struct apply_options){0});
    struct state_import t;
    struct err err;
    state_import_init(&t);
    int status = etcdfile_read(w->env, name, true, NULL, &t, &err);
    if (status == 0)
        status = state_import_give(&t, a, &err);
    state_import_release(&t);
    if (status == 0)
        return a;
    apply_free(a);
    return NULL;
}

static void write_state(struct apply *a, struct buf *out)
{
    struct etcdfile_maker m;
    etcdfile_begin(&m, a,
                   &(struct snapfile_info){
                       .index = 1, .term = 1, .configuration = {.count = 1, .members = {{.id = 9, .voter = true}}}});
    while (!m.last)
        etcdfile_make(&m, out);
    ASSERT(m.file_bytes == out->size);
    etcdfile_end(&m);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct world *w = world();
    memory_disk_put(&w->disk, "input", slice_of((const char *)data, size));
    struct apply *a = read_state(w, "input");
    if (a != NULL) {
        struct buf out = {0}, again = {0};
        write_state(a, &out);
        memory_disk_put(&w->disk, "output", buf_slice(&out));
        struct apply *b = read_state(w, "output");
        ASSERT(b != NULL);
        ASSERT(mvcc_revision(apply_mvcc(a)) == mvcc_revision(apply_mvcc(b)));
        write_state(b, &again);
        ASSERT(slice_equal(buf_slice(&out), buf_slice(&again)));
        apply_free(b);
        buf_release(&out);
        buf_release(&again);
    }
    apply_free(a);
    memory_disk_clear(&w->disk);
    return 0;
}

static void add_version(struct state_import *t, int64_t revision, int64_t create, int64_t number, size_t size)
{
    char key[2] = {'k', (char)('a' + revision % 7)}, *value = mem_zalloc(size + 1);
    struct kv kv = {.key = slice_of(key, 2),
                    .value = slice_of(value, size),
                    .mod_revision = revision,
                    .create_revision = create,
                    .version = number,
                    .lease = number > 0 && revision % 3 == 0 ? 7 : 0};
    ASSERT(state_import_version(t, &kv, NULL) == 0);
    mem_free(value);
}

static void add_users(struct state_import *t)
{
    static const struct auth_change changes[] = {
        {.verb = AUTH_ROLE_ADD, .role = SLICE("r")},
        {.verb = AUTH_ROLE_GRANT, .role = SLICE("r"), .rights = AUTH_READ, .span = {SLICE("a"), SLICE("b")}},
        {.verb = AUTH_ROLE_GRANT,
         .role = SLICE("r"),
         .rights = AUTH_READ | AUTH_WRITE,
         .span = {SLICE("k"), SLICE("")}},
        {.verb = AUTH_USER_ADD, .user = SLICE("root"), .no_password = true},
        {.verb = AUTH_USER_GRANT, .user = SLICE("root"), .role = SLICE("root")},
        {.verb = AUTH_USER_GRANT, .user = SLICE("root"), .role = SLICE("r")},
        {.verb = AUTH_ENABLE, .secret = SLICE("a key of thirty-two bytes, as is")},
    };
    for (size_t i = 0; i < ARRAY_LEN(changes); i++)
        ASSERT(auth_apply(&t->auth, &changes[i], NULL) == 0);
}

/* `versions` of seven keys, the last one of each of which may be a deletion. */
static void add_seed(void (*add)(void *arg, const char *name, struct slice input), void *arg, const char *name,
                     int64_t versions, int64_t compact, size_t size)
{
    struct state_import t;
    struct apply *a = apply_new(&(struct apply_options){0});
    struct buf out = {0};
    state_import_init(&t);
    ASSERT(state_import_lease(&t, 7, 60, NULL) == 0);
    for (int64_t i = 2; i < versions + 2; i++)
        add_version(&t, i, 2 + (i - 2) % 7, i % 11 == 0 ? 0 : 1 + (i - 2) / 7, size);
    if (compact > 0)
        add_users(&t);
    state_import_settle(&t, 0, compact);
    ASSERT(state_import_give(&t, a, NULL) == 0);
    write_state(a, &out);
    add(arg, name, buf_slice(&out));
    buf_release(&out);
    apply_free(a);
    state_import_release(&t);
}

void fuzz_seeds(void (*add)(void *arg, const char *name, struct slice input), void *arg)
{
    add_seed(add, arg, "empty", 0, 0, 0);
    add_seed(add, arg, "small", 40, 0, 20);
    add_seed(add, arg, "compacted", 80, 60, 20);
    add_seed(add, arg, "compacted whole", 22, 23, 20);
    add_seed(add, arg, "overflowing", 10, 0, 5000);
}
