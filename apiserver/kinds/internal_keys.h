/* The keys of cluster/release.h, which an import also needs. */
#ifndef APISERVER_KINDS_INTERNAL_KEYS_H
#define APISERVER_KINDS_INTERNAL_KEYS_H

#define RELEASE_KEY "/registry/release"
#define RELEASE_STRICT_DATA "strictData"
#define RELEASE_RECORD "{\"minor\":%u,\"created\":%u,\"imported\":%u,\"" RELEASE_STRICT_DATA "\":%s}"
#define LEASE_PREFIX "/registry/masterleases/"

#endif
