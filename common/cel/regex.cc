/* The only file that includes RE2. It is built without exceptions, so it aborts when out of memory, like the rest of
 * the program. */
#include "common/cel/regex.h"

#include <cstring>

#include <re2/re2.h>

struct regex {
    explicit regex(re2::StringPiece pattern, const RE2::Options &options) : compiled(pattern, options) {}
    RE2 compiled;
};

/* For one pattern's program and match cache. No hand-written pattern needs more. With too little memory, matching is
 * slower but stays linear. */
static const int64_t memory_max = int64_t{4} << 20;

regex *regex_new(const char *pattern, size_t size, char *why, size_t why_size)
{
    RE2::Options options;
    options.set_log_errors(false);
    options.set_max_mem(memory_max);
    auto *made = new regex(re2::StringPiece(pattern, size), options);
    if (made->compiled.ok())
        return made;
    if (why_size > 0) {
        size_t n = made->compiled.error().size();
        n = n < why_size - 1 ? n : why_size - 1;
        std::memcpy(why, made->compiled.error().data(), n);
        why[n] = '\0';
    }
    delete made;
    return nullptr;
}

void regex_free(regex *regex) { delete regex; }

size_t regex_size(const regex *regex) { return static_cast<size_t>(regex->compiled.ProgramSize()); }

bool regex_find(const regex *regex, const char *text, size_t size, size_t from, size_t *begin, size_t *end)
{
    re2::StringPiece found;
    if (!regex->compiled.Match(re2::StringPiece(text, size), from, size, RE2::UNANCHORED, &found, 1))
        return false;
    *begin = static_cast<size_t>(found.data() - text);
    *end = *begin + found.size();
    return true;
}

bool regex_matches(const regex *regex, const char *text, size_t size)
{
    return regex->compiled.Match(re2::StringPiece(text, size), 0, size, RE2::UNANCHORED, nullptr, 0);
}
