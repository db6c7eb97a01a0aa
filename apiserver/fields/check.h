/* Validation errors as Kubernetes reports them: where (a field path), what kind, the bad value and why. A struct check
 * collects them while the engine and the kinds' hooks walk an object; status.h turns them into a 422 Status. */
#ifndef APISERVER_CHECK_H
#define APISERVER_CHECK_H

#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/json.h"

#define CHECK_ERRORS_MAX 64
#define CHECK_BYTES_MAX (256 * 1024) /* of their texts: a rule may show a whole list for each of its elements */

enum check_kind {
    CHECK_REQUIRED,
    CHECK_INVALID,
    CHECK_NOT_SUPPORTED,
    CHECK_DUPLICATE,
    CHECK_FORBIDDEN,
    CHECK_TOO_LONG,
    CHECK_TOO_MANY,
    CHECK_TYPE,
    CHECK_NOT_FOUND,
};

struct check_error {
    enum check_kind kind;
    char *path, *body; /* "spec.replicas", "Invalid value: -1: must be greater than or equal to 0" */
    bool superseded;   /* see check_supersede */
};

struct check {
    struct buf path; /* where the walk stands */
    size_t value;    /* where in it a value begins that is judged by itself, such as a default */
    struct check_error *errors; /* room for CHECK_ERRORS_MAX; NULL while there was none */
    size_t count, bytes; /* errors beyond the bounds are dropped */
    const struct json *claim_templates; /* of the set whose template is looked at: its pods have a volume for each */
    const struct json *pod_spec; /* that the walk is in, or was: containers and volumes are judged by it, too */
    const char *subresource;     /* that an update goes through; NULL: none */
    bool pod;                    /* it is a pod's own, not a template's */
    bool custom;                 /* the object is a custom resource */
};

void check_clear(struct check *c);

/* Takes out what `before` has as well: an update is not refused for what the stored object already says. List indices
 * do not count, since elements may have moved. */
void check_forgive(struct check *c, const struct check *before);

/* Moves the walk down; returns what check_leave takes to come back. */
size_t check_enter(struct check *c, const char *field);    /* "spec" or "spec.template"; "" stays */
size_t check_enter_index(struct check *c, size_t index);   /* [0] */
size_t check_enter_key(struct check *c, struct slice key); /* [cpu] */
void check_leave(struct check *c, size_t mark);
size_t check_enter_item(struct check *c, const char *list, size_t index); /* list[0] */
size_t check_enter_entry(struct check *c, const char *map, struct slice key); /* map[cpu] */
/* Runs `rule` at `field`, on that member of `v`, if there is one. */
void check_member(struct check *c, const struct json *v, const char *field,
                  void (*rule)(struct check *c, const struct json *value));

/* Reports at the walk's place, or at `field` below it. `bad` is the value at fault (NULL: none shown). */
void check_fail(struct check *c, enum check_kind kind, const struct json *bad, const char *format, ...)
    PRINTF_ARGS(4, 5);
void check_fail_at(struct check *c, const char *field, enum check_kind kind, const struct json *bad, const char *format,
                   ...) PRINTF_ARGS(5, 6);
void check_fail_text(struct check *c, enum check_kind kind, struct slice bad, const char *format, ...)
    PRINTF_ARGS(4, 5);
/* At `field` below the walk's place; `shown` is printed for the value as it is: a Go value of a named type; NULL: none is. */
void check_fail_shown(struct check *c, const char *field, enum check_kind kind, const char *shown, const char *format, ...)
    PRINTF_ARGS(5, 6);
/* At `field` below the walk's place, about a string; data NULL is shown as "". */
void check_fail_text_at(struct check *c, const char *field, enum check_kind kind, struct slice bad, const char *format, ...)
    PRINTF_ARGS(5, 6);
/* Refuses a list or map of more than `most` items. */
void check_at_most(struct check *c, const struct json *v, size_t most);
/* "Unsupported value: "x": supported values: "a", "b"" */
void check_fail_one_of(struct check *c, const struct json *bad, const char *const *allowed);
void check_fail_one_of_text(struct check *c, struct slice bad, const char *const *allowed);
void check_fail_one_of_at(struct check *c, const char *field, const struct json *bad, const char *const *allowed);

/* What was said of `field` and the values below is told of `to`, a path from the root; NULL: not at all. */
void check_move(struct check *c, const char *field, const char *to);

/* Marks the errors so far at `field` and below, because the caller refuses it as a whole and Kubernetes then reports
 * nothing of its content. They still count if an update is forgiven that refusal. */
void check_supersede(struct check *c, const char *field);
/* Removes the marked errors, unless they are the only ones. */
void check_drop_superseded(struct check *c);
/* Supersedes the errors in `field`, and reports it as forbidden. */
void check_forbid(struct check *c, const char *field, const char *text);

/* The errors of another one, with the places they have there. */
void check_take(struct check *c, const struct check *from);

const char *check_reason(enum check_kind kind); /* FieldValueRequired, … */

/* A 422's whole message body: "spec.a: …" or "[spec.a: …, spec.b: …]". */
void check_message(const struct check *c, struct buf *out);

#endif
