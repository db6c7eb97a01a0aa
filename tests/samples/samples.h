/* Sample objects for every list and map of every kind, made from the kind tables. tests/cost grows them, and
 * mutator_sim_test.c damages them.
 *
 * A sample is a template. In a list, the element after "*" is repeated. In an object, a member whose key begins with
 * "*" is repeated. In a string, "#" is the number of the repetition and "~" is the same number as two bytes of an IPv4
 * address. The string "$$" becomes a kilobyte of text for each repetition. "*16" and "$$4" have a fixed
 * number of repetitions. A string that begins with "=" becomes a number. The data files write ' for ". */
#ifndef TESTS_SAMPLES_SAMPLES_H
#define TESTS_SAMPLES_SAMPLES_H

#include "apiserver/fields/kind.h"
#include "common/base.h"
#include "common/encoding/json.h"
#include "common/map.h"

/* A line "METHOD PATH BODY" of a data file. */
struct sample_request {
    const char *method, *path;
    const struct json *body;
    struct sample_request *next;
};

struct sample {
    const char *name;        /* "v1/Pod spec.containers.env" */
    const struct kind *kind; /* NULL: a custom resource */
    const char *collection;  /* "/api/v1/namespaces/default/pods" */
    const struct json *template;
    const struct sample_request *before; /* of the objects that it needs */
};

struct samples {
    struct json_doc *doc;
    struct arena arena;
    struct map values; /* values.txt */
    struct sample *all;
    size_t count;
    const struct sample_request *cluster;    /* cluster.txt */
    const struct sample_request *neighbours; /* neighbours.txt */
};

/* Reads the data files, relative to the repository's root. Panics if a kind that can be created has no object there. */
void samples_load(struct samples *ret);
void samples_load_products(struct samples *s); /* adds products.txt, whose samples are too large to mutate */
void samples_release(struct samples *s);

const struct kind *sample_kind(const struct json *object); /* NULL: a custom resource */
/* The object with `count` repetitions, numbered from `first`. */
struct json *sample_expand(struct json_doc *d, const struct json *template, unsigned first, unsigned count);
/* A template for the whole value of a field of `owner`: a list or map repeats its element. */
struct json *sample_field(const struct samples *s, struct json_doc *d, const struct type *owner, const struct field *f);

/* encodings.c */
void sample_print_yaml(const struct json *object, struct buf *out);
void sample_print_protobuf(const struct kind *k, const struct json *object, struct buf *out);

/* The pure code of the components that drive the kernel or HAProxy. `cluster`
 * has an array of objects under each plural name, such as "pods". */
void sample_feed_nodeagent(const struct json *cluster);
void sample_feed_netproxy(const struct json *cluster);
void sample_feed_ingress(const struct json *cluster);

/* The pure part of what a container runtime does. `c` NULL: the sandbox. */
struct pod;
struct pod_container;
struct pod_data;
void sample_configure_container(const struct pod *p, const struct pod_container *c, const struct pod_data *data);
void sample_configure_volumes(const struct pod *p, const struct pod_data *data);

#endif
