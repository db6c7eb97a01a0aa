/* The only file that includes RE2. It is built without exceptions, so it aborts when out of memory, like the rest of
 * the program. */
#include "common/cel/regex.h"

#include "common/work_budget.h"

#include <algorithm>
#include <cstdio>

#include <re2/re2.h>

struct regex {
    explicit regex(re2::StringPiece pattern, const RE2::Options &options) : compiled(pattern, options) {}
    RE2 compiled;
};

/* For one pattern's program and match cache. With too little memory, matching is slower but stays linear. */
static const size_t memory_max = size_t{4} << 20, large_memory_max = size_t{32} << 20;

/* What RE2 takes, in the units of a budget. */
static const size_t pattern_work = 4096, pattern_bytes = 2048;
static const size_t character_work = 512;
static const size_t class_work = 100000, class_bytes = 6000; /* to parse one Unicode class, such as \pL */
static const size_t instruction_work = 200, instruction_bytes = 24;
static const size_t search_steps = 8; /* instructions that take one unit at one byte; all may be active */

/* RE2 cannot be interrupted, and its memory limit does not cover these costs, so they are estimated from the text. It
 * joins adjacent optional repetitions, as in a{1,999}a{1,999}, and then takes time that is quadratic in their sum. */
static bool may_parse(work_budget *budget, const char *pattern, size_t size)
{
    size_t classes = 0, optional = 0, upper = 0;
    bool after_comma = false;
    for (size_t i = 0; i < size; i++) {
        const char c = pattern[i];
        if (after_comma && c >= '0' && c <= '9') {
            upper = std::min<size_t>(upper * 10 + static_cast<size_t>(c - '0'), 1000);
            continue;
        }
        classes += i > 0 && pattern[i - 1] == '\\' && (c == 'p' || c == 'P');
        optional += c == '}' ? upper : c == '?';
        after_comma = c == ',';
        upper = 0;
    }
    optional = std::min<size_t>(optional, 1 << 20);
    return work_budget_spend(budget,
                             pattern_work + size * character_work + classes * class_work + 2 * optional * optional,
                             pattern_bytes + classes * class_bytes);
}

static regex *refuse(regex *made, const char *reason, char *why, size_t why_size)
{
    (void)std::snprintf(why, why_size, "%s", reason); /* truncation is documented */
    delete made;
    return nullptr;
}

static regex *compile(re2::StringPiece pattern, size_t memory, work_budget *budget)
{
    size_t instructions = memory / instruction_bytes;
    if (budget != nullptr) /* RE2 then gives up when the budget is spent */
        instructions = std::min(instructions, budget->work / instruction_work + 1000);
    RE2::Options options;
    options.set_log_errors(false);
    options.set_max_mem(static_cast<int64_t>(instructions * instruction_bytes));
    auto *made = new regex(pattern, options);

    const bool ok = made->compiled.ok();
    if (made->compiled.error_code() != RE2::ErrorPatternTooLarge)
        instructions = ok ? regex_size(made) : 0;
    (void)work_budget_spend(budget, instructions * instruction_work,
                            ok ? instructions * instruction_bytes : 0); /* the caller asks */
    return made;
}

regex *regex_new(const char *pattern, size_t size, regex_room room, char *why, size_t why_size)
{
    static const char too_costly[] = "the budget for compiling patterns is exceeded";
    work_budget *budget = work_budget_current();
    if (!may_parse(budget, pattern, size))
        return refuse(nullptr, too_costly, why, why_size);

    /* The smaller limit comes first, because a match cache may fill whatever the program leaves. */
    regex *made = compile({pattern, size}, memory_max, budget);
    if (room == REGEX_LARGE && made->compiled.error_code() == RE2::ErrorPatternTooLarge &&
        !work_budget_exceeded(budget)) {
        delete made;
        made = compile({pattern, size}, large_memory_max, budget);
    }

    if (work_budget_exceeded(budget))
        return refuse(made, too_costly, why, why_size);
    return made->compiled.ok() ? made : refuse(made, made->compiled.error().c_str(), why, why_size);
}

void regex_free(regex *regex) { delete regex; }

size_t regex_size(const regex *regex) { return static_cast<size_t>(regex->compiled.ProgramSize()); }

size_t regex_search_work(const regex *regex, size_t bytes) { return bytes * regex_size(regex) / search_steps; }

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
