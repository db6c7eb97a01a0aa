/* What the server says it is: clients choose their behaviour by it (kubectl: JSON or protobuf bodies). */
#ifndef APISERVER_VERSION_H
#define APISERVER_VERSION_H

#include "common/kube/version.h"

#define SERVER_MAJOR KUBE_MAJOR
#define SERVER_MINOR KUBE_MINOR
#define SERVER_VERSION KUBE_VERSION

#endif
