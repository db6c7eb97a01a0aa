/* Creates the objects that the settings ingress.nginx and ingress.gatewayAPI stand for. The ingress controllers read
 * only those objects. */
#ifndef TOOLS_KEELSON_INSTALL_INGRESS_OBJECTS_H
#define TOOLS_KEELSON_INSTALL_INGRESS_OBJECTS_H

#include "common/base.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/settings/plan.h"

int nginx_find_guards(struct api *a, struct buf *out, struct err *reterr); /* a line for each that is not enforced */
int nginx_try_class(struct api *a, struct err *reterr);                    /* a dry run of turning ingress.nginx on */

/* `served_nginx`: the setting was on before. CRDs are never removed, because their objects would go with them. */
int ingress_objects_publish(struct api *a, const struct cluster *c, bool served_nginx, struct err *reterr);

#endif
