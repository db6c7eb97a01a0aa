/* Which flow schema a request belongs to, and which of the schema's flows. Pure: schemas are read from their objects
 * once, requests are compared with words. */
#ifndef APISERVER_FLOW_MATCH_H
#define APISERVER_FLOW_MATCH_H

#include "apiserver/auth/authz/authz.h"
#include "common/base.h"
#include "common/encoding/json.h"
#include "common/mem.h"

struct flow_words {
    const struct slice *list;
    size_t count;
    bool all; /* '*' is among them */
};

struct flow_subject {
    enum flow_subject_kind { FLOW_USER, FLOW_GROUP, FLOW_ACCOUNT } kind;
    struct slice name, namespace; /* namespace: of an account */
    bool all;                     /* whatever the name is */
};

struct flow_rule {
    const struct flow_subject *subjects;
    const struct flow_resources {
        struct flow_words verbs, groups, resources, namespaces;
        bool cluster; /* requests without a namespace too */
    } *resources;
    const struct flow_paths {
        struct flow_words verbs, paths;
    } *paths;
    size_t subject_count, resource_count, path_count;
};

struct flow_schema {
    struct slice name, uid, level;
    int64_t precedence;
    enum flow_by { FLOW_BY_NOTHING, FLOW_BY_USER, FLOW_BY_NAMESPACE } by;
    const struct flow_rule *rules;
    size_t rule_count;
};

/* Reads a FlowSchema; all of it borrows from the object and lives in `arena`. */
void flow_schema_read(const struct json *object, struct arena *arena, struct flow_schema *ret);
/* In which order they are asked: by precedence, then by name. For qsort. */
int flow_schema_compare(const void *a, const void *b);

bool flow_schema_matches(const struct flow_schema *s, const struct user *u, const struct route *r, struct slice path);
/* The number of the request's flow: equal for those of one schema that are not told apart. */
uint64_t flow_number(const struct flow_schema *s, const struct user *u, const struct route *r);
/* What tells it from others of its schema; empty: nothing. */
struct slice flow_distinguisher(const struct flow_schema *s, const struct user *u, const struct route *r);

#endif
