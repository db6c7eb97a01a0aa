/* Parses the static token file and looks up its users. */
#include "common/base.h"

#include "apiserver/auth/authn/token_file.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/crypto/tls.h"

struct holder {
    struct slice name, uid, groups; /* as in the file; groups are comma-separated */
};

struct token_file {
    struct arena memory;
    struct map users; /* by the SHA-256 of the token, so that the lookup time does not leak the token */
    int skipped_line;
};

#define COLUMNS 4 /* further ones are ignored, as Kubernetes does */

/* Takes one CSV field (RFC 4180): plain up to the next comma, or quoted, with "" for a quote. */
static int take_field(struct slice *line, struct buf *out, struct err *reterr)
{
    buf_reset(out);
    buf_append(out, "", 0);
    if (line->size == 0 || line->data[0] != '"') {
        buf_append_slice(out, slice_cut(line, ','));
        return 0;
    }
    for (size_t i = 1; i < line->size; i++) {
        if (line->data[i] != '"') {
            buf_append_char(out, line->data[i]);
        } else if (i + 1 < line->size && line->data[i + 1] == '"') {
            buf_append_char(out, line->data[i++]);
        } else {
            struct slice rest = slice_from(*line, i + 1);
            if (rest.size > 0 && rest.data[0] != ',')
                return err_set(reterr, ERR_BAD_REQUEST, "unexpected text after a quoted field");
            *line = rest.size == 0 ? (struct slice){NULL, 0} : slice_from(rest, 1);
            return 0;
        }
    }
    return err_set(reterr, ERR_BAD_REQUEST, "unterminated quote");
}

static size_t count_groups(struct slice list)
{
    size_t n = 0;
    for (; list.size > 0; n++)
        (void)slice_cut(&list, ','); /* only counted */
    return n;
}

static int add_line(struct token_file *f, struct slice line, int number, struct err *reterr)
{
    struct buf fields[COLUMNS] = {{0}};
    struct holder *u = arena_alloc(&f->memory, sizeof *u);
    char key[TLS_SHA256_TEXT];
    size_t n = 0;
    int code = 0;
    for (; line.data != NULL && n < COLUMNS && code == 0; n++)
        code = take_field(&line, &fields[n], reterr);
    if (code == 0 && n < 3)
        code =
            err_set(reterr, ERR_BAD_REQUEST, "expected at least 3 columns (token, user name, user uid), found %zu", n);
    const bool has_token = fields[0].size > 0;
    if (!has_token && f->skipped_line == 0)
        f->skipped_line = number;
    if (code == 0 && has_token && fields[1].size == 0)
        code = err_set(reterr, ERR_BAD_REQUEST, "empty user name");
    if (code == 0 && count_groups(buf_slice(&fields[3])) >= USER_GROUPS_MAX) /* every user gets one more group */
        code = err_set(reterr, ERR_BAD_REQUEST, "more than %d groups", USER_GROUPS_MAX - 1);
    if (code == 0) {
        u->name = arena_slice(&f->memory, buf_slice(&fields[1]));
        u->uid = arena_slice(&f->memory, buf_slice(&fields[2]));
        u->groups = arena_slice(&f->memory, buf_slice(&fields[3]));
        tls_sha256_text(buf_slice(&fields[0]), key);
    }
    if (code == 0 && has_token && map_put(&f->users, slice_str(key), u) != NULL)
        code = err_set(reterr, ERR_BAD_REQUEST, "duplicate token");
    for (size_t i = 0; i < COLUMNS; i++)
        buf_release(&fields[i]);
    return code;
}

int token_file_parse(struct slice text, struct token_file **ret, struct err *reterr)
{
    struct token_file *f = NEW(struct token_file);
    int code = 0, number = 1;
    for (; text.data != NULL && code == 0; number++) {
        struct slice line = slice_cut(&text, '\n');
        if (line.size > 0 && line.data[line.size - 1] == '\r')
            line.size--;
        if (line.size > 0 && (code = add_line(f, line, number, reterr)) != 0)
            (void)err_wrap(reterr, code, "line %d", number); /* returns the same code */
    }
    if (code == 0)
        *ret = f;
    else
        token_file_free(f);
    return code;
}

int token_file_skipped_line(const struct token_file *f) { return f == NULL ? 0 : f->skipped_line; }

void token_file_free(struct token_file *f)
{
    if (f == NULL)
        return;
    map_release(&f->users);
    arena_clear(&f->memory);
    mem_free(f);
}

bool token_file_user(const struct token_file *f, struct slice token, struct json_doc *d, struct user *ret)
{
    char key[TLS_SHA256_TEXT];
    tls_sha256_text(token, key);
    const struct holder *u = map_get(&f->users, slice_str(key));
    if (u == NULL)
        return false;
    *ret = (struct user){.name = u->name, .uid = u->uid};
    for (struct slice rest = u->groups; rest.size > 0;)
        user_add_group(ret, d, slice_cut(&rest, ','));
    return true;
}
