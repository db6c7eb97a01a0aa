/* The handlers below /keelson.io/v1/archive. core.c calls them. */
#ifndef APISERVER_EXPLAIN_ARCHIVE_H
#define APISERVER_EXPLAIN_ARCHIVE_H

#include "common/base.h"

struct api_request;
struct archive_query;

/* Each returns false, and does nothing, unless the path is its own. */
bool archive_changes_serve(struct api_request *r);
bool archive_files_serve(struct api_request *r);

void archive_query_free(struct archive_query *q); /* accepts NULL */

#endif
