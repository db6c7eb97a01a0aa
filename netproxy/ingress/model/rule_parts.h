/* Builds the parts of the router's rules as JSON, for Ingresses and routes alike. router/filters.lua runs the steps. */
#ifndef NETPROXY_INGRESS_MODEL_RULE_PARTS_H
#define NETPROXY_INGRESS_MODEL_RULE_PARTS_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/ip.h"

/* These omit an empty text, a false flag and a number below 1. */
void rule_text(struct json_doc *d, struct json *object, const char *key, struct slice text);
void rule_flag(struct json_doc *d, struct json *object, const char *key, bool flag);
void rule_number(struct json_doc *d, struct json *object, const char *key, int64_t number);

struct json *rule_lower(struct json_doc *d, struct slice text);
struct json *rule_list(struct json_doc *d, struct json *object, const char *key);    /* creates a missing array */
struct json *rule_element(struct json_doc *d, struct json *object, const char *key); /* a new object in that array */
struct json *rule_step(struct json_doc *d, struct json *object, const char *key, const char *type);
void rule_header(struct json_doc *d, struct json *step, const char *verb, struct slice name, struct slice value);
/* `anchor` is "start", "whole" or NULL. The namespace of `object` is charged for the time that matches take. */
struct json *rule_pattern(struct json_doc *d, struct slice text, const char *anchor, bool ignores_case,
                          const struct json *object);
/* A target that responds itself. `text` may be NULL. */
struct json *rule_response(struct json_doc *d, int status, const char *text);
/* An address or a CIDR without its host bits, which the router requires. False: it is neither. */
bool rule_network(struct slice text, char ret[IP_NETWORK_TEXT_MAX]);

#endif
