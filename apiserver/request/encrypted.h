/* How requests treat stored values that cannot be decrypted now. Unlike damaged ones, they are never omitted. */
#ifndef APISERVER_ENCRYPTED_H
#define APISERVER_ENCRYPTED_H

#include "apiserver/request/request.h"

/* True if the request's object, as just read from the store, is such a value. The request then starts again once the
 * value can be decrypted, or fails after some seconds. */
bool encrypted_defers(struct api_request *r, const struct kv *current);
void encrypted_fail(struct api_request *r, const struct kind *k, struct slice value);
void encrypted_fail_wait(struct api_request *r); /* after a wait for a paused cache */

#endif
