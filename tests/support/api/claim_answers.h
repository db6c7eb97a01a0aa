/* What the API says of a pod's claims, without an API: each is bound to the volume `v`, on node n. */
#ifndef TESTS_CLAIM_ANSWERS_H
#define TESTS_CLAIM_ANSWERS_H

#include "common/mem.h"
#include "nodeagent/pod/pod_data.h"
#include "tests/test.h"

static inline void claim_answer(struct pod_ref *r, const char *text)
{
    json_doc_free(r->doc);
    r->doc = json_doc_new();
    r->status = json_parse(r->doc, slice_str(text), &r->tree, NULL);
    assert_ok(r->status);
}

/* `volume` is the spec of the PersistentVolume but for its claimRef: `"hostPath":{…}`. */
static inline struct pod_data *claim_answers(const struct pod *p, const char *annotations, const char *volume)
{
    struct pod_data *d;
    struct err err;
    if (pod_data_new(p, &d, &err) < 0)
        fail_msg("%s", err.message);
    d->refs = mem_realloc(d->refs, (d->count + 1) * sizeof *d->refs);
    d->capacity = d->count + 1;
    d->refs[d->count++] = (struct pod_ref){.kind = POD_REF_VOLUME, .name = "v"}; /* the fetch finds it in the claim */
    for (size_t i = 0; i < d->count; i++) {
        struct pod_ref *r = &d->refs[i];
        char *text =
            r->kind == POD_REF_CLAIM
                ? mem_strdup(
                      "{\"metadata\":{\"uid\":\"c\"},\"spec\":{\"volumeName\":\"v\"},\"status\":{\"phase\":\"Bound\"}}")
            : r->kind == POD_REF_NODE ? mem_strdup("{\"metadata\":{\"labels\":{\"kubernetes.io/hostname\":\"n\"}}}")
            : r->kind == POD_REF_VOLUME
                ? mem_printf(
                      "{\"metadata\":{\"name\":\"v\",\"annotations\":{%s}},\"spec\":{\"claimRef\":{\"uid\":\"c\"},%s}}",
                      annotations, volume)
                : mem_strdup("{\"items\":[]}");
        claim_answer(r, text);
        mem_free(text);
    }
    return d;
}

#endif
