/* The controllers for certificates, ServiceAccounts, tokens and roles. engine/runtime.c lists and runs them. */
#ifndef CONTROLLERS_AUTH_AUTH_H
#define CONTROLLERS_AUTH_AUTH_H

#include "controllers/framework/controller.h"

extern const struct controller controller_bootstrap_signer, controller_clusterrole_aggregation,
    controller_csr_approving, controller_csr_cleaner, controller_csr_signing, controller_pod_certificate_cleaner,
    controller_root_ca, controller_service_account, controller_service_account_token, controller_serving_bundle,
    controller_token_cleaner;

#endif
