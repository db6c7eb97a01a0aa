/* Names for CSI volumes; see attachment.h. */
#include "common/base.h"
#include "common/kube/attachment.h"

#include "common/crypto/tls.h"

char *attachment_name(struct arena *arena, struct slice driver, struct slice handle, struct slice node)
{
    char hash[TLS_SHA256_TEXT];
    char *text = arena_printf(arena, "%.*s%.*s%.*s", SLICE_ARGS(handle), SLICE_ARGS(driver), SLICE_ARGS(node));
    tls_sha256_text(slice_str(text), hash);
    return arena_printf(arena, "csi-%s", hash);
}

char *attachment_volume(struct arena *arena, struct slice driver, struct slice handle)
{
    return arena_printf(arena, "kubernetes.io/csi/%.*s^%.*s", SLICE_ARGS(driver), SLICE_ARGS(handle));
}
