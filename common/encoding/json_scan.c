/* A container is passed over in blocks of 64 bytes: bit masks say where quotes and brackets are, a running exclusive or
 * of the quotes which bytes lie inside strings, and counting the brackets outside where it ends. */
#include "common/base.h"

#include "common/encoding/json_kept.h"
#include "common/encoding/json_member.h"
#include "common/encoding/json_scan.h"

#ifdef __x86_64__
#include <immintrin.h>
#endif

#define BLOCK 64
#define IN_LINE inline __attribute__((always_inline))

struct masks {
    uint64_t quotes, escapes, opens, closes;
};

#ifdef __x86_64__
static uint64_t equal16(__m128i bytes, char c)
{
    return (uint16_t)_mm_movemask_epi8(_mm_cmpeq_epi8(bytes, _mm_set1_epi8(c)));
}

static struct masks masks_of(const char *block)
{
    struct masks m = {0};
#pragma GCC unroll 4
    for (unsigned i = 0; i < BLOCK / 16; i++) {
        __m128i bytes = _mm_loadu_si128((const __m128i *)(const void *)(block + (size_t)i * 16));
        __m128i folded = _mm_or_si128(bytes, _mm_set1_epi8(0x20)); /* '[' and '{', ']' and '}' differ by this bit */
        m.quotes |= equal16(bytes, '"') << (i * 16);
        m.escapes |= equal16(bytes, '\\') << (i * 16);
        m.opens |= equal16(folded, '{') << (i * 16);
        m.closes |= equal16(folded, '}') << (i * 16);
    }
    return m;
}
#else
static struct masks masks_of(const char *block)
{
    struct masks m = {0};
    for (unsigned i = 0; i < BLOCK; i++) {
        char c = block[i];
        m.quotes |= (uint64_t)(c == '"') << i;
        m.escapes |= (uint64_t)(c == '\\') << i;
        m.opens |= (uint64_t)(c == '{' || c == '[') << i;
        m.closes |= (uint64_t)(c == '}' || c == ']') << i;
    }
    return m;
}
#endif

/* Bit i: is the number of bits up to i odd? */
static uint64_t running_xor(uint64_t bits)
{
#pragma GCC unroll 6
    for (unsigned shift = 1; shift < 64; shift *= 2)
        bits ^= bits << shift;
    return bits;
}

/* Which bytes follow a backslash that is not escaped itself; *carry: does the first one? In a run of backslashes, those
 * with the parity of its start are escapes. Adding its first bit to a run clears it, which selects the odd runs. */
static uint64_t escaped_by(uint64_t backslashes, bool *carry)
{
    const uint64_t odd = 0xaaaaaaaaaaaaaaaau, first = *carry, runs = backslashes & ~first;
    const uint64_t starts = runs & ~(runs << 1), odd_runs = runs & ~(runs + (starts & odd));
    const uint64_t escapes = runs & ~(odd_runs ^ odd);
    *carry = escapes >> (BLOCK - 1) != 0;
    return escapes << 1 | first;
}

/* Without the instruction for it, which not every processor has, the compiler would call a function. */
static size_t count_bits(uint64_t bits)
{
    bits -= bits >> 1 & 0x5555555555555555u;
    bits = (bits & 0x3333333333333333u) + (bits >> 2 & 0x3333333333333333u);
    bits = (bits + (bits >> 4)) & 0x0f0f0f0f0f0f0f0fu;
    return (size_t)(bits * 0x0101010101010101u >> 56);
}

#define BITS(mask) (counts ? (size_t)__builtin_popcountll(mask) : count_bits(mask))

struct walk {
    size_t depth;
    uint64_t inside; /* all ones inside a string */
    bool carry;
};

/* Where in a block the container ends: one behind its last bracket; 0: not here. `counts`: the processor counts bits.
 */
static IN_LINE size_t ends_in(struct walk *w, struct masks m, bool counts)
{
    uint64_t escaped = m.escapes == 0 && !w->carry ? 0 : escaped_by(m.escapes, &w->carry);
    uint64_t inside = running_xor(m.quotes & ~escaped) ^ w->inside;
    uint64_t opens = m.opens & ~inside, closes = m.closes & ~inside;
    const uint64_t empty = w->depth == 0 ? 0 : opens & closes >> 1; /* managedFields are full of them */
    opens ^= empty;
    closes ^= empty << 1;
    size_t seen = 0;
    w->inside = inside >> 63 == 0 ? 0 : UINT64_MAX;
    size_t closed = BITS(closes);
    if (closed >= w->depth) {
        for (uint64_t left = closes; left != 0; left &= left - 1) {
            unsigned at = (unsigned)__builtin_ctzll(left);
            uint64_t before = opens & (((uint64_t)1 << at) - 1);
            if (w->depth + BITS(before) == ++seen)
                return at + 1;
        }
    }
    w->depth += BITS(opens) - closed;
    return 0;
}
#undef BITS

/* The container's end, or where its last block begins; *ret_ended says which. */
static size_t skip_blocks(struct slice s, size_t at, struct walk *w, bool *ret_ended)
{
    size_t end;
    *ret_ended = true;
    for (; s.size - at >= BLOCK; at += BLOCK)
        if ((end = ends_in(w, masks_of(s.data + at), false)) > 0)
            return at + end;
    *ret_ended = false;
    return at;
}

#ifdef __x86_64__
__attribute__((target("avx2,popcnt,bmi"))) static size_t skip_blocks_avx2(struct slice s, size_t at, struct walk *restrict w,
                                                                          bool *ret_ended)
{
    const __m256i quote = _mm256_set1_epi8('"'), escape = _mm256_set1_epi8('\\'), open = _mm256_set1_epi8('{'),
                  close = _mm256_set1_epi8('}'), fold = _mm256_set1_epi8(0x20);
    size_t end;
    *ret_ended = true;
    for (; s.size - at >= BLOCK; at += BLOCK) {
        struct masks m = {0};
#pragma GCC unroll 2
        for (unsigned half = 0; half < 2; half++) {
            __m256i bytes = _mm256_loadu_si256((const __m256i *)(const void *)(s.data + at + (size_t)half * 32));
            __m256i folded = _mm256_or_si256(bytes, fold);
            m.quotes |= (uint64_t)(uint32_t)_mm256_movemask_epi8(_mm256_cmpeq_epi8(bytes, quote)) << (half * 32);
            m.escapes |= (uint64_t)(uint32_t)_mm256_movemask_epi8(_mm256_cmpeq_epi8(bytes, escape)) << (half * 32);
            m.opens |= (uint64_t)(uint32_t)_mm256_movemask_epi8(_mm256_cmpeq_epi8(folded, open)) << (half * 32);
            m.closes |= (uint64_t)(uint32_t)_mm256_movemask_epi8(_mm256_cmpeq_epi8(folded, close)) << (half * 32);
        }
        if ((end = ends_in(w, m, true)) > 0)
            return at + end;
    }
    *ret_ended = false;
    return at;
}
#endif

/* Inlined, its stack frame would be set up for every string and number too. */
__attribute__((noinline)) static size_t skip_container(struct slice s, size_t at)
{
    struct walk w = {0};
    bool ended;
#ifdef __x86_64__
    if (__builtin_cpu_supports("avx2") && __builtin_cpu_supports("popcnt") && __builtin_cpu_supports("bmi"))
        at = skip_blocks_avx2(s, at, &w, &ended);
    else
#endif
        at = skip_blocks(s, at, &w, &ended);
    if (ended)
        return at;
    char last[BLOCK] = {0};
    memcpy(last, s.data + at, s.size - at);
    size_t end = ends_in(&w, masks_of(last), false);
    return end > 0 ? at + end : 0;
}

/* Past the string that begins at `at` (its opening quote); 0 when it does not end. */
static IN_LINE size_t skip_string(struct slice s, size_t at)
{
    at++;
#ifdef __x86_64__
    for (; s.size - at >= 16; at += 16) {
        __m128i bytes = _mm_loadu_si128((const __m128i *)(const void *)(s.data + at));
        unsigned special = (unsigned)(equal16(bytes, '"') | equal16(bytes, '\\'));
        if (special == 0)
            continue;
        at += (unsigned)__builtin_ctz(special);
        if (s.data[at] == '"')
            return at + 1;
        break;
    }
#endif
    for (; at < s.size; at++) {
        if (s.data[at] == '"')
            return at + 1;
        at += s.data[at] == '\\' ? 1 : 0;
    }
    return 0;
}

static size_t skip_blanks(struct slice s, size_t at)
{
    while (at < s.size && (s.data[at] == ' ' || s.data[at] == '\n' || s.data[at] == '\t' || s.data[at] == '\r'))
        at++;
    return at;
}

size_t json_skip(struct slice s, size_t at)
{
    size_t from = at;
    if (at >= s.size)
        return 0;
    if (s.data[at] == '"')
        return skip_string(s, at);
    if (s.data[at] == '{' || s.data[at] == '[')
        return skip_container(s, at);
    while (at < s.size && s.data[at] != ',' && s.data[at] != '}' && s.data[at] != ']' &&
           (unsigned char)s.data[at] > ' ')
        at++;
    return at == from ? 0 : at;
}

struct picking {
    const char *const *paths;
    struct slice *values;
    size_t n;
};

/* The paths that lead to an object, one bit each, and the length of the beginning that they therefore share. */
struct rests {
    uint64_t paths;
    size_t from;
};
_Static_assert(JSON_PICK_MAX < 64, "a bit for each path");

/* The paths that go on below a member of this name; *ret_ended: the one that ends here, or none. */
static struct rests rests_below(const struct picking *p, struct rests r, struct slice name, size_t *ret_ended)
{
    struct rests below = {0, r.from + name.size + 1};
    *ret_ended = p->n;
    for (uint64_t left = name.size == 0 ? 0 : r.paths; left != 0; left &= left - 1) {
        const unsigned i = (unsigned)__builtin_ctzll(left);
        const char *path = p->paths[i] + r.from;
        if (path[0] != name.data[0]) /* true for nearly all */
            continue;
        size_t same = 0;
        while (same < name.size && path[same] == name.data[same] && path[same] != '\0')
            same++;
        if (same < name.size)
            continue;
        if (path[same] == '\0')
            *ret_ended = i;
        else if (path[same] == '.')
            below.paths |= (uint64_t)1 << i;
    }
    return below;
}

/* `at` is behind a container's opening bracket or a member: finds the next member's name, and where its value begins.
 * 1; 0 at the closing bracket, with *ret_end behind it; -1 when there is neither. */
static IN_LINE int next_name(struct slice s, size_t at, struct slice *ret_name, size_t *ret_value, size_t *ret_end)
{
    size_t name = skip_blanks(s, at);
    if (name < s.size && s.data[name] == '}') {
        *ret_end = name + 1;
        return 0;
    }
    if (name < s.size && s.data[name] == ',')
        name = skip_blanks(s, name + 1);
    if (name >= s.size || s.data[name] != '"')
        return -1;
    size_t behind = skip_string(s, name);
    size_t colon = behind == 0 ? s.size : skip_blanks(s, behind);
    if (colon >= s.size || s.data[colon] != ':')
        return -1;
    *ret_name = slice_of(s.data + name, behind - name);
    *ret_value = skip_blanks(s, colon + 1);
    return 1;
}

/* The object that `s` begins with. A value with paths below it is walked, which finds its end; others are passed over.
 */
static int pick_level(const struct picking *p, struct slice s, struct rests r, size_t *ret_end)
{
    size_t at = 1, value, ended;
    struct slice name;
    int more;
    while ((more = next_name(s, at, &name, &value, ret_end)) == 1) {
        const struct rests below = rests_below(p, r, slice_of(name.data + 1, name.size - 2), &ended);
        size_t end = 0;
        if (below.paths == 0 || value >= s.size || s.data[value] != '{')
            end = json_skip(s, value);
        else if (pick_level(p, slice_from(s, value), below, &end) == 0)
            end += value;
        else
            return -1;
        if (end == 0)
            return -1;
        if (ended < p->n)
            p->values[ended] = slice_of(s.data + value, end - value);
        at = end;
    }
    return more;
}

int json_pick(struct slice text, const char *const *paths, size_t n, struct slice *ret_values, struct err *reterr)
{
    struct picking p = {paths, ret_values, n};
    size_t end = 0;
    ASSERT(n <= JSON_PICK_MAX);
    const struct rests all = {((uint64_t)1 << n) - 1, 0};
    for (size_t i = 0; i < n; i++)
        ret_values[i] = (struct slice){NULL, 0};
    if (text.size == 0 || text.data[0] != '{' || pick_level(&p, text, all, &end) != 0 ||
        skip_blanks(text, end) != text.size)
        return err_set(reterr, ERR_CORRUPT, "not a JSON object, or a truncated one");
    for (size_t i = 0; JSON_KEPT_CHECKS && i < n; i++)
        if (ret_values[i].data == NULL)
            json_kept_check(text.data, slice_str(paths[i]));
    return 0;
}

bool json_pick_member(struct slice object, size_t *at, struct slice *ret_name, struct slice *ret_value)
{
    size_t value, end;
    if (object.size == 0 || object.data[0] != '{' ||
        next_name(object, MAX(*at, (size_t)1), ret_name, &value, &end) != 1 || (end = json_skip(object, value)) == 0)
        return false;
    *ret_value = slice_of(object.data + value, end - value);
    *at = end;
    return true;
}

bool json_pick_element(struct slice array, size_t *at, struct slice *ret_value)
{
    if (array.size == 0 || array.data[0] != '[')
        return false;
    size_t from = skip_blanks(array, MAX(*at, (size_t)1));
    if (from < array.size && array.data[from] == ',')
        from = skip_blanks(array, from + 1);
    size_t end = json_skip(array, from); /* 0 at the closing bracket */
    if (end == 0)
        return false;
    *ret_value = slice_of(array.data + from, end - from);
    *at = end;
    return true;
}

struct slice json_from_member(struct slice object, const char *name)
{
    struct slice found;
    size_t at = slice_has_prefix(object, SLICE("{")) ? 1 : 0, value, end;
    for (; at > 0 && next_name(object, at, &found, &value, &end) == 1; at = json_skip(object, value))
        if (slice_is(json_unquoted(found), name))
            return slice_from(object, value);
    return SLICE("");
}

struct slice json_member(struct slice object, const char *name)
{
    const struct slice rest = json_from_member(object, name);
    return slice_of(rest.data, json_skip(rest, 0));
}
