/* A pod as a protobuf message; see pod_protobuf.h. */
#include "common/base.h"
#include "apiserver/pod_protobuf.h"

#include "apiserver/fields/proto.h"
#include "apiserver/fields/schema.h"
#include "apiserver/kinds/core/core.h"

int pod_protobuf(const struct json *pod, struct buf *out, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *canonical = NULL;
    const int rv = schema_decode(d, kind_pod.type, pod, NULL, &canonical, reterr);
    if (rv < 0)
        return rv;

    SCOPED(buf_release) struct buf text = {0};
    json_print(canonical, &text);
    if (!proto_encode(kind_pod.type, buf_slice(&text), NULL, out))
        return err_set(reterr, ERR_BAD_REQUEST, "the pod is not valid JSON");
    return 0;
}
