/* What an apiserver answers, as a line of a table: request, body, status, and a text that the answer has. Included by
 * tests. */
#ifndef TESTS_SUPPORT_API_API_EXPECT_H
#define TESTS_SUPPORT_API_API_EXPECT_H

#include "tests/support/api/api_fixture.h"

/* 'x' for "x", so that bodies can be read. */
static char *quoted(const char *text)
{
    char *copy = mem_strdup(text);
    for (char *c = copy; *c != '\0'; c++)
        *c = *c == '\'' ? '"' : *c;
    return copy;
}

static UNUSED void expect(struct fixture *f, const char *line, const char *body, int status, const char *text)
{
    struct client c = {.status = 0};
    char *sent = quoted(body), *wanted = quoted(text);
    struct slice rest = slice_str(line), word = slice_cut(&rest, ' ');
    if (line[0] >= 'a') { /* a user's name precedes the method */
        memcpy(c.peer.common_name, word.data, word.size);
        word = slice_cut(&rest, ' ');
    }
    const bool applies = slice_is(word, "APPLY");
    const char *type = applies                   ? "application/apply-patch+yaml"
                       : slice_is(word, "PATCH") ? "application/merge-patch+json"
                                                 : NULL;
    char *request = mem_printf("%.*s %s", SLICE_ARGS(applies ? SLICE("PATCH") : word), rest.data);
    client_send(f, &c, request, "application/json", type, slice_str(sent));
    mem_free(request);
    const char *warning = strstr(wanted, "Warning: ");
    const char *seen = warning == NULL ? c.answer.data : c.warnings.size == 0 ? "" : c.warnings.data;
    if (c.status != status || strstr(seen, warning == NULL ? wanted : warning + strlen("Warning: ")) == NULL)
        fail_msg("%s %s\n  wanted %d %s\n  got %d %s %s", line, sent, status, wanted, c.status, c.answer.data,
                 c.warnings.size == 0 ? "" : c.warnings.data);
    mem_free(sent);
    mem_free(wanted);
    client_release(&c);
}

struct expectation {
    const char *line, *body;
    int status;
    const char *text; /* in the answer; "Warning: x": in a header of it */
};

static UNUSED void expect_all(struct fixture *f, const struct expectation *rows, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        expect(f, rows[i].line, rows[i].body, rows[i].status, rows[i].text);
        direct_run_ms(&f->d, 20); /* caches have seen it */
    }
}

#endif
