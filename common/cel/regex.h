/* Regular expressions in RE2's syntax, matched in time linear in the text. regex.cc implements them in C++. Both
 * languages read this header, so it includes no other header of the project. */
#ifndef COMMON_CEL_REGEX_H
#define COMMON_CEL_REGEX_H

#include <stdbool.h>
#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

struct regex;

/* A repeated Unicode class, as in \pL{256}, takes over a thousand instructions for each character. Only schemas, which
 * administrators write, may have patterns that large. */
enum regex_room { REGEX_ORDINARY, REGEX_LARGE };

/* NULL if the pattern is invalid, too large when compiled, or beyond the current budget (work_budget.h). `why` then
 * has the reason, terminated and truncated to its size. */
struct regex *regex_new(const char *pattern, size_t size, enum regex_room room, char *why, size_t why_size);
void regex_free(struct regex *regex); /* NULL is fine */

size_t regex_size(const struct regex *regex); /* in instructions: the most steps that one byte of text can take */

size_t regex_search_work(const struct regex *regex, size_t bytes); /* the worst case, which the caller charges */

/* The first match at or after `from` (at most `size`): its begin and end in `*begin` and `*end`. */
bool regex_find(const struct regex *regex, const char *text, size_t size, size_t from, size_t *begin, size_t *end);
bool regex_matches(const struct regex *regex, const char *text, size_t size); /* anywhere in it */

#ifdef __cplusplus
}
#endif

#endif
