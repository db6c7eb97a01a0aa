/* common/map.h against an array, through growth in steps: what is there, and in which order. */
#include "tests/test.h"

#include "common/map.h"
#include "common/mem.h"
#include "common/table_hash.h"

#define KEYS 60000

static struct {
    uintptr_t value; /* 0: not there */
    unsigned since;  /* its place in the order */
} expected[KEYS];

static struct slice key_of(const unsigned *n) { return slice_of(n, sizeof *n); }

static void check(const struct map *m, size_t size)
{
    const struct map_entry *e;
    size_t count = 0;
    unsigned last = 0;
    for (size_t at = 0; (e = map_next(m, &at)) != NULL; count++) {
        unsigned key;
        assert_int_equal(e->key_size, sizeof key);
        memcpy(&key, e->key, sizeof key);
        assert_int_equal((uintptr_t)e->value, expected[key].value);
        assert_true(expected[key].since > last);
        last = expected[key].since;
    }
    assert_int_equal(count, size);
    assert_int_equal(m->size, size);
}

static void any_order(void **state)
{
    struct map m = {0};
    uint64_t random = 7;
    unsigned puts = 0;
    size_t size = 0;
    (void)state;
    for (unsigned i = 0; i < 600000; i++) {
        random = random * 6364136223846793005u + 1442695040888963407u;
        const unsigned key = (unsigned)(random >> 40) % KEYS, what = (unsigned)(random >> 33) % 8;
        const bool grows = i / 60000 % 3 != 2; /* then more go than come */
        const uintptr_t old = expected[key].value;
        if (what < (grows ? 6u : 2u)) {
            if (old == 0) {
                expected[key].since = ++puts;
                size++;
            }
            expected[key].value = i + 1;
            assert_int_equal((uintptr_t)map_put(&m, key_of(&key), (void *)(uintptr_t)(i + 1)), old);
        } else {
            assert_int_equal((uintptr_t)map_remove(&m, key_of(&key)), old);
            size -= old != 0;
            expected[key].value = 0;
        }
        const unsigned other = (key * 31 + i) % KEYS;
        assert_int_equal((uintptr_t)map_get(&m, key_of(&other)), expected[other].value);
        if (i % 5000 == 0)
            check(&m, size);
    }
    check(&m, size);
    map_release(&m);
}

/* Everything goes while the table is being replaced, and the map is used on. */
static void emptied_on_the_way(void **state)
{
    struct map m = {0};
    const unsigned count = 8192 + 10; /* 8192 fill a table */
    (void)state;
    for (unsigned i = 0; i < count; i++)
        assert_null(map_put(&m, key_of(&i), &m));
    assert_non_null(m.before);
    for (unsigned i = 0; i < count; i++)
        assert_ptr_equal(map_remove(&m, key_of(&i)), &m);
    size_t at = 0;
    assert_null(map_next(&m, &at));
    for (unsigned i = 0; i < 3 * count; i++)
        assert_null(map_put(&m, key_of(&i), &m));
    assert_int_equal(m.size, 3 * count);
    map_release(&m);
    assert_null(map_get(&m, key_of(&count)));
}

/* A second put lends other bytes, after which the first ones may go. */
static void borrowed_keys(void **state)
{
    struct map m = {0};
    char *first = mem_strdup("key"), second[] = "key";
    size_t at = 0;
    (void)state;
    assert_null(map_put_borrowed(&m, slice_str(first), first));
    mem_free(map_put_borrowed(&m, slice_str(second), second));
    assert_ptr_equal(map_next(&m, &at)->key, second);
    assert_null(map_put_borrowed(&m, SLICE("other"), &m));
    assert_ptr_equal(map_remove(&m, SLICE("key")), second);
    map_release(&m);
}

static size_t longest_run(const struct map *m)
{
    size_t longest = 0;
    for (size_t at = 0, run = 0; at < 2 * m->capacity; at++) {
        run = m->slots[at] == 0 ? 0 : run + 1;
        longest = MAX(longest, run);
    }
    return longest;
}

/* Keys that share one slot under one seed are spread under another. Their order is the same under both. */
static void colliding_keys_need_the_seed(void **state)
{
    enum { COUNT = 256, SLOTS = 2 * COUNT };
    unsigned keys[COUNT];
    (void)state;
    for (unsigned n = 0, found = 0; found < COUNT; n++)
        if (table_hash(key_of(&n)) % SLOTS == 0)
            keys[found++] = n;
    for (uint64_t seed = 0; seed < 2; seed++) {
        struct map m = {0};
        size_t at = 0;
        table_hash_seed(seed * 0x9e3779b97f4a7c15u);
        for (size_t i = 0; i < COUNT; i++)
            assert_null(map_put(&m, key_of(&keys[i]), &keys[i]));
        assert_true(seed == 0 ? longest_run(&m) == COUNT : longest_run(&m) < COUNT / 4);
        for (size_t i = 0; i < COUNT; i++)
            assert_ptr_equal(map_next(&m, &at)->value, &keys[i]);
        map_release(&m);
    }
    table_hash_seed(0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(any_order), cmocka_unit_test(emptied_on_the_way),
                                       cmocka_unit_test(borrowed_keys), cmocka_unit_test(colliding_keys_need_the_seed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
