/* Finds the FlowSchema and the flow of a request, for flow.c. Schemas are parsed once into lists of strings. Pure. */
#ifndef APISERVER_FLOW_MATCH_H
#define APISERVER_FLOW_MATCH_H

#include "apiserver/auth/authz/authz.h"
#include "common/base.h"
#include "common/encoding/json.h"
#include "common/mem.h"

struct flow_words {
    const struct slice *list;
    size_t count;
    bool all; /* the list contains '*' */
};

struct flow_subject {
    enum flow_subject_kind { FLOW_USER, FLOW_GROUP, FLOW_ACCOUNT } kind;
    struct slice name, namespace; /* namespace: of a ServiceAccount */
    bool all;                     /* matches any name */
};

struct flow_rule {
    const struct flow_subject *subjects;
    const struct flow_resources {
        struct flow_words verbs, groups, resources, namespaces;
        bool cluster; /* also matches requests without a namespace */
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

/* Reads a FlowSchema. The result borrows from the object and is allocated in `arena`. */
void flow_schema_read(const struct json *object, struct arena *arena, struct flow_schema *ret);
/* The matching order, for qsort: by precedence, then by name. */
int flow_schema_compare(const void *a, const void *b);

bool flow_schema_matches(const struct flow_schema *s, const struct user *u, const struct route *r, struct slice path);
/* A hash of the request's flow: its schema and its distinguisher. */
uint64_t flow_number(const struct flow_schema *s, const struct user *u, const struct route *r);
/* The request's flow distinguisher; empty: none. */
struct slice flow_distinguisher(const struct flow_schema *s, const struct user *u, const struct route *r);

#endif
