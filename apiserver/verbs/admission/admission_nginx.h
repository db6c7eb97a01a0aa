/* Not a plugin, but a rule of keelson: a class that it serves for ingress-nginx, and a restriction in a ConfigMap that
 * may configure that class, exclude each other. The later write is refused. */
#ifndef APISERVER_VERBS_ADMISSION_ADMISSION_NGINX_H
#define APISERVER_VERBS_ADMISSION_ADMISSION_NGINX_H

#include "apiserver/verbs/admission/admission.h"

int admission_nginx_guards(const struct admission *a, struct failure *f);

#endif
