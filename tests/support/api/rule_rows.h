/* Tables of objects that are wrong in one place, and what the server says of it. Included by the tests that use it,
 * after api_fixture.h. Texts have ' for ". */
#ifndef TESTS_SUPPORT_API_RULE_ROWS_H
#define TESTS_SUPPORT_API_RULE_ROWS_H

struct rule_row {
    const char *part;   /* stands for @ in the body */
    const char *reason; /* "Invalid" for FieldValueInvalid; NULL: nothing is wrong with it */
    const char *field;
    const char *text; /* stands in the cause's message */
};

static struct buf filled(const char *body, const char *part)
{
    struct buf out = {0};
    const char *at = strchr(body, '@');
    buf_printf(&out, "%.*s%s%s", (int)(at - body), body, part, at + 1);
    for (size_t i = 0; i < out.size; i++)
        out.data[i] = out.data[i] == '\'' ? '"' : out.data[i] == '`' ? '\'' : out.data[i];
    return out;
}

static bool has_cause(const struct json *status, const struct rule_row *r)
{
    struct json_iterator i = json_iterate(json_at(status, "details.causes"));
    while (json_next(&i)) {
        struct slice reason = json_string_at(i.value, "reason"), text = json_string_at(i.value, "message");
        if (slice_has_prefix(reason, SLICE("FieldValue")) && slice_is(slice_from(reason, 10), r->reason) &&
            slice_is(json_string_at(i.value, "field"), r->field) &&
            memmem(text.data, text.size, r->text, strlen(r->text)) != NULL)
            return true;
    }
    return false;
}

/* tests/differential asks a real kube-apiserver the same: a line a request, in the file that RULE_ROWS names. */
static void write_row(const char *line, struct slice body)
{
    const char *name = getenv("RULE_ROWS");
    FILE *f = name == NULL || strncmp(line, "POST", 4) != 0 ? NULL : fopen(name, "a");
    if (f == NULL)
        return;
    fprintf(f, "%s ", line);
    for (size_t i = 0; i < body.size; i++)
        fputc(body.data[i] == '\'' ? '`' : body.data[i], f);
    fputc('\n', f);
    assert_int_equal(fclose(f), 0);
}

/* Tries them all before it fails. `line`: "POST /api/…"; nothing is stored. */
static void rules_run(struct fixture *f, const char *line, const char *body, const struct rule_row *rows, size_t n)
{
    size_t wrong = 0;
    for (size_t i = 0; i < n; i++) {
        struct client c = {.status = 0};
        struct json_doc *d = json_doc_new();
        struct json *answer = NULL;
        struct buf sent = filled(body, rows[i].part);
        char *dry = mem_printf("%s%cdryRun=All", line, strchr(line, '?') == NULL ? '?' : '&');
        write_row(dry, buf_slice(&sent));
        client_send(f, &c, dry, NULL, strncmp(line, "PATCH", 5) == 0 ? "application/merge-patch+json" : NULL,
                    buf_slice(&sent));
        assert_ok(json_parse(d, buf_slice(&c.answer), &answer, NULL));
        bool good = rows[i].reason == NULL ? c.status == 200 || c.status == 201
                                           : c.status == 422 && has_cause(answer, &rows[i]);
        if (!good) {
            print_message("%s: %d %.*s\n", rows[i].part, c.status, (int)MIN(c.answer.size, (size_t)700), c.answer.data);
            wrong++;
        }
        mem_free(dry);
        buf_release(&sent);
        json_doc_free(d);
        client_release(&c);
    }
    if (wrong > 0)
        fail_msg("%zu of %zu", wrong, n);
}

#endif
