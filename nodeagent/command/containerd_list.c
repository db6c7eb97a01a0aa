/* Calls containerd's services for images and containers; see containerd_list.h. */
#include "common/base.h"
#include "nodeagent/command/containerd_list.h"

#include "common/uv/uv_env.h"
#include "nodeagent/host/grpc_query.h"

#define TIMEOUT_MS 60000
#define RESPONSE_BYTES_MAX ((size_t)64 << 20) /* each container comes with its whole spec */

/* clang-format off */
GRPC_EMPTY_MESSAGE(nothing);
GRPC_MESSAGE(target, "Descriptor", GRPC_STRING(2, "digest"));
GRPC_MESSAGE(name, "Image", GRPC_STRING(1, "name"), GRPC_OBJECT(3, "target", target));
GRPC_MESSAGE(names, "ListImagesResponse", GRPC_OBJECTS(1, "items", name));
GRPC_MESSAGE(size, "Image", GRPC_STRING(1, "id"), GRPC_INT(4, "size"));
GRPC_MESSAGE(sizes, "ListImagesResponse", GRPC_OBJECTS(1, "items", size));
GRPC_MESSAGE(container, "Container", GRPC_STRING(1, "id"), GRPC_STRING(3, "image"));
GRPC_MESSAGE(containers, "ListContainersResponse", GRPC_OBJECTS(1, "items", container));
/* clang-format on */

static const struct grpc_method methods[] = {
    [IMAGE_LIST_NAMES] = {"/containerd.services.images.v1.Images/List", &nothing, &names, RESPONSE_BYTES_MAX},
    [IMAGE_LIST_SIZES] = {"/runtime.v1.ImageService/ListImages", &nothing, &sizes, RESPONSE_BYTES_MAX},
    [IMAGE_LIST_CONTAINERS] = {"/containerd.services.containers.v1.Containers/List", &nothing, &containers,
                               RESPONSE_BYTES_MAX},
};

struct asking {
    struct uv_env *uv;
    struct image_node *node;
    struct json *items;
    int status;
    struct err *reterr;
};

static void on_list(struct grpc_query *q, int status, const struct err *why)
{
    struct asking *a = q->data;
    const struct json *items = json_get(q->response, "items");
    a->items = items == NULL ? NULL : json_copy(a->node->doc, items);
    a->status = status == 0 ? 0 : err_set(a->reterr, status, "containerd at %s: %s", a->node->endpoint, why->message);
    uv_env_stop(a->uv);
}

int containerd_list(struct image_node *n, enum image_listing listing, struct json **ret, struct err *reterr)
{
    struct asking a = {.uv = uv_env_new("nodeagent", LOG_WARN), .node = n, .reterr = reterr};
    struct grpc_query q = {.done = on_list, .data = &a, .metadata = {SLICE("containerd-namespace"), SLICE("k8s.io")}};

    grpc_query_start(uv_env_env(a.uv), &q, n->endpoint, &methods[listing], NULL, TIMEOUT_MS);
    uv_env_run(a.uv, NULL, NULL);
    uv_env_free(a.uv);
    *ret = a.items;
    return a.status;
}
