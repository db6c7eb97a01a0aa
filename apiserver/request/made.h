/* Responses with objects that are computed for each request instead of stored: ComponentStatus and resource metrics. */
#ifndef APISERVER_MADE_H
#define APISERVER_MADE_H

#include "apiserver/request/request.h"

/* `members` is the object's JSON after kind and apiVersion: `"metadata":{…},"usage":{…}`. */
void made_answer(struct api_request *r, struct slice members);

struct made_list {
    struct api_request *request;
    struct buf out;
    bool any;
};
void made_list_begin(struct made_list *l, struct api_request *r);
void made_list_add(struct made_list *l, struct slice members);
void made_list_answer(struct made_list *l); /* also releases the list */

#endif
