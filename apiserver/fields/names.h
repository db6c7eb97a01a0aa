/* Forwards to the validation of names, which all components share. */
#ifndef APISERVER_NAMES_H
#define APISERVER_NAMES_H

#include "common/kube/names.h"

#endif
