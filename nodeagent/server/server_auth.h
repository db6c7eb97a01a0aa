/* Authentication and authorization of requests to the agent's port, as in a kubelet: a bearer token goes to the
 * apiserver in a TokenReview, and the user in a SubjectAccessReview for a subresource of this Node. Verdicts are
 * cached. server.c calls it. */
#ifndef NODEAGENT_SERVER_SERVER_AUTH_H
#define NODEAGENT_SERVER_SERVER_AUTH_H

#include "common/env/env.h"
#include "common/env/http.h"
#include "common/uv/http_server.h"
#include "common/kube/client/client.h"

#define SERVER_AUTH_REVIEWS_MAX 16 /* requests that wait for the apiserver; more get 429 */
#define SERVER_AUTH_CACHE_MAX 128  /* cached grants, and as many refusals */

struct server_auth;

struct server_auth_options {
    struct env *env;
    struct kube_client *client;
    const char *node;                                    /* borrowed */
    void (*allowed)(void *arg, struct http_exchange *x); /* serves the request */
    void *arg;
};

struct server_auth *server_auth_new(const struct server_auth_options *o);
/* Calls `allowed`, immediately or later, or responds with 401, 403, 429 or 500. */
void server_auth_check(struct server_auth *s, struct http_exchange *x);
/* The `identify` callback of struct http_server_options. The agent reads a request's body only for privileged
 * clients. */
void server_auth_identify(void *unused, const struct http_request *head, struct http_caller *ret);
void server_auth_free(struct server_auth *s); /* waiting requests get 503; NULL is fine */

#endif
