/* The handlers of gets, lists and watches. core.c calls them, and frees their state with the request. */
#ifndef APISERVER_READ_READ_H
#define APISERVER_READ_READ_H

#include "common/base.h"

struct api_request;
struct apiserver;
struct list_stream;
struct metadata_stream;
struct watch_stream;

/* read.c */
void read_get(struct api_request *r);
void read_list(struct api_request *r);
void list_free(struct list_stream *l);
int list_options_invalid(struct api_request *r, const char *field,
                         const char *detail); /* 422: a forbidden ListOptions field */

/* watch.c */
void watch_begin(struct api_request *r);
void watch_stream_end(struct watch_stream *w); /* the stream must have begun */
void watch_stream_free(struct watch_stream *w);
void watch_frames_make(struct apiserver *a);
void watch_frames_free(struct apiserver *a);

/* watch_lost.c: for watches and metadata streams, while the store is lost. */
bool watches_end_lost(struct apiserver *a); /* false: some remain for the next call */

/* metadata.c: the metadata of all custom resources, in one stream. */
void metadata_begin(struct api_request *r);
void metadata_free(struct metadata_stream *s);
void metadata_definitions_changed(struct apiserver *a);

#endif
