/* The inputs of a decision about a write. The write path fills them in; verbs and admission plugins read them. */
#ifndef APISERVER_VERBS_ADMISSION_FACTS_H
#define APISERVER_VERBS_ADMISSION_FACTS_H

#include "apiserver/fields/kind.h"
#include "apiserver/fields/schema.h"
#include "apiserver/fields/status.h"

/* What a decision tells the audit log: annotations of the request's event. */
struct remarks {
    struct json_doc *doc;
    struct json *all; /* NULL: nobody logs it */
};
void remark(const struct remarks *r, const char *key, struct slice text);

struct verb_facts {
    const struct kind *kind;      /* as the request names it */
    const struct kind *stored;    /* as its objects are kept, which mostly is the same; NULL: it is */
    const char *subresource;      /* NULL: the object itself */
    struct slice namespace, name; /* of the URL */
    const char *manager;          /* of the fields that are written (managed.h); NULL: unknown */
    int64_t now_us;
    char uid[40];                      /* for a new object */
    char suffix[8];                    /* for generateName */
    struct strict *strict;             /* unknown fields are noted here */
    const struct json *account;        /* of a new pod: the ServiceAccount it asks for; NULL: there is none */
    bool mounts_tokens;                /* this apiserver makes tokens, and the namespace is there to have accounts */
    const struct json *const *classes; /* of an object that may name one (admission_class_kind): all there are */
    size_t class_count;
    const struct admission_view *view; /* admission.h; NULL: there is nothing else in the cluster */
    struct strict *notes;              /* warnings for the client; NULL: nobody reads them */
    struct remarks remarks;
    const struct user *user;           /* who asks; NULL: nobody is known */
    const struct allocator *allocator; /* for kinds that claim values; NULL: none are filled in */
    bool drafts; /* creating and replacing end with a draft, which others may change before verb_finish */
};

#endif
