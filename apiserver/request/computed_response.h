/* Responses with objects that are computed for each request instead of stored: ComponentStatus and resource metrics. */
#ifndef APISERVER_REQUEST_COMPUTED_RESPONSE_H
#define APISERVER_REQUEST_COMPUTED_RESPONSE_H

#include "apiserver/request/request.h"

/* `members` is the object's JSON after kind and apiVersion: `"metadata":{…},"usage":{…}`. */
void computed_respond(struct api_request *r, struct slice members);

struct computed_list {
    struct api_request *request;
    struct buf out;
    bool any;
};
void computed_list_begin(struct computed_list *l, struct api_request *r);
void computed_list_add(struct computed_list *l, struct slice members);
void computed_list_respond(struct computed_list *l); /* also releases the list */

#endif
