/* Turns the text of one manifest file into objects. Pure. */
#ifndef TOOLS_KEELSON_MANIFESTS_DOCUMENTS_H
#define TOOLS_KEELSON_MANIFESTS_DOCUMENTS_H

#include "common/base.h"
#include "common/encoding/json.h"

/* True for the names that `kubectl apply -f DIRECTORY` reads, in any case. */
bool documents_is_file(const char *name);
/* The text is YAML or JSON, with any number of documents. The result has the items in place of a list, and omits empty
 * documents. ERR_BAD_REQUEST: the text is invalid, or a document lacks a field that identifies an object. No error
 * quotes the text. */
int documents_parse(struct json_doc *d, struct slice text, struct json **ret_objects, struct err *reterr);
/* Appends "Deployment.apps shop/web", which is the same for all versions of a kind. An absent namespace and "default"
 * are both omitted, because the kind's scope is not known here. */
void documents_name(const struct json *object, struct buf *out);
/* True for kinds that other objects need to exist first. */
bool documents_comes_first(const struct json *object);
struct slice documents_group(const struct json *object); /* empty for the core group */
bool documents_is_kind(const struct json *object, const char *group, const char *kind);
bool documents_is_crd(const struct json *object);

#endif
