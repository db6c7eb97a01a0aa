/* Creates the objects that the settings ingress.nginx and ingress.gatewayAPI stand for. The ingress controllers read
 * only those objects. */
#ifndef TOOLS_KEELSON_INSTALL_INGRESS_OBJECTS_H
#define TOOLS_KEELSON_INSTALL_INGRESS_OBJECTS_H

#include "common/base.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/settings/plan.h"

int nginx_print_global_guards(struct api *a, struct buf *out, struct err *reterr); /* a line for each */
int nginx_refuse_global_guards(struct api *a, struct err *reterr); /* ERR_CONFLICT: a ConfigMap has one */

/* `served_nginx`: the setting was on before. CRDs are never removed, because their objects would go with them. */
int ingress_objects_publish(struct api *a, const struct cluster *c, bool served_nginx, struct err *reterr);

#endif
