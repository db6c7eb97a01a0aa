/* The schema of a CRD and a custom resource, separated by a line feed. If the CRD is accepted, the schema is published
 * and the object is created, patched and applied. What is stored must be its own canonical form. */
#include "tests/fuzz/fuzz.h"

#include "apiserver/kinds/custom_kinds.h"
#include "tests/fuzz/api.h"

#define CRD                                                                                                            \
    "{\"metadata\":{\"name\":\"ws.example.com\"},\"spec\":{\"group\":\"example.com\",\"scope\":\"Namespaced\","        \
    "\"names\":{\"plural\":\"ws\",\"kind\":\"W\"},\"versions\":[{\"name\":\"v1\",\"served\":true,\"storage\":true}]}}"

/* Returns the stored tree, or NULL after a refusal. */
static struct json *stored_tree(struct json_doc *d, int code, struct verb_result *r, struct failure *f)
{
    struct json *tree = NULL;
    ASSERT(code != ERR_INTERNAL);
    if (code == 0)
        ASSERT(json_parse(d, buf_slice(&r->bytes), &tree, NULL) == 0);
    buf_release(&r->bytes);
    failure_release(f);
    *r = (struct verb_result){0};
    *f = (struct failure){0};
    return tree;
}

/* NULL: the schema is refused. */
static struct custom_kinds *define(struct json_doc *d, struct json *schema)
{
    struct verb_facts v = fuzz_facts(&kind_customresourcedefinition, NULL);
    struct verb_result r = {0};
    struct failure f = {0};
    struct json *crd = NULL;
    ASSERT(json_parse(d, SLICE(CRD), &crd, NULL) == 0);
    json_set(d, json_ensure_object(d, json_element(json_at(crd, "spec.versions"), 0), "schema"), "openAPIV3Schema",
             schema);
    v.name = SLICE("ws.example.com");
    crd = stored_tree(d, verb_create(&v, d, crd, &r, &f), &r, &f);
    if (crd == NULL)
        return NULL;
    json_set(d, json_ensure_object(d, crd, "status"), "acceptedNames", json_copy(d, json_at(crd, "spec.names")));
    return custom_kinds_new(crd);
}

static void use(struct json_doc *d, const struct kind *k, struct json *object)
{
    const struct verb_facts v = fuzz_facts(k, NULL);
    struct verb_result r = {0};
    struct failure f = {0};
    (void)k->type->rules->publish(k->type, d, false);
    (void)k->type->rules->publish(k->type, d, true);
    json_set_str(d, object, "apiVersion", "example.com/v1");
    json_set_str(d, object, "kind", "W");
    json_set(d, object, "metadata", json_new_object(d));
    json_set_str(d, json_get(object, "metadata"), "name", "n");
    const int code = verb_create(&v, d, object, &r, &f);
    if (code == 0)
        fuzz_check_stored(k, buf_slice(&r.bytes));
    const struct json *old = stored_tree(d, code, &r, &f);
    if (old != NULL)
        (void)stored_tree(d, verb_patch(&v, d, old, 1, PATCH_TYPE_MERGE, object, &r, &f), &r, &f);
    (void)stored_tree(d, verb_apply(&v, d, old, old != NULL, object, true, &r, &f), &r, &f);
}

/* False: it is no JSON object. */
static bool parse_object(struct json_doc *d, struct slice text, struct json **ret)
{
    if (json_parse(d, text, ret, NULL) != 0 || json_type(*ret) != JSON_OBJECT)
        return false;
    *ret = json_last_of_each(d, *ret, false);
    return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice rest = slice_of(data, size);
    struct json_doc *d = json_doc_new();
    struct json *schema = NULL, *object = NULL;
    struct custom_kinds *kinds = parse_object(d, slice_cut(&rest, '\n'), &schema) ? define(d, schema) : NULL;
    if (kinds != NULL && parse_object(d, rest, &object))
        use(d, &kinds->list[0].kind, object);
    custom_kinds_unref(kinds);
    json_doc_free(d);
    return 0;
}

void fuzz_seeds(void (*add)(void *arg, const char *name, struct slice input), void *arg)
{
    static const struct {
        const char *name, *schema, *value; /* of the member "spec"; ' stands for " */
    } seeds[] = {
        {"string", "{'type':'string','pattern':'^a+$','minLength':1,'maxLength':9,'enum':['a','aa'],'default':'a'}",
         "'aa'"},
        {"format", "{'type':'string','format':'date-time','nullable':true}", "'2025-01-02T03:04:05Z'"},
        {"number", "{'type':'number','minimum':0,'exclusiveMinimum':true,'maximum':1e9,'multipleOf':0.5}", "1.5"},
        {"int-or-string", "{'x-kubernetes-int-or-string':true,'anyOf':[{'type':'integer'},{'type':'string'}]}", "3"},
        {"set", "{'type':'array','x-kubernetes-list-type':'set','maxItems':4,'items':{'type':'integer'}}", "[1,2]"},
        {"keyed-list",
         "{'type':'array','x-kubernetes-list-type':'map','x-kubernetes-list-map-keys':['k'],'items':{'type':'object','"
         "required':['k'],'properties':{'k':{'type':'string'},'v':{'type':'integer','default':1}}}}",
         "[{'k':'a'},{'k':'b','v':2}]"},
        {"map",
         "{'type':'object','x-kubernetes-map-type':'atomic','maxProperties':3,'additionalProperties':{'type':'boolean'}"
         "}",
         "{'a':true,'b':null}"},
        {"choices",
         "{'type':'object','properties':{'a':{'type':'string'},'b':{'type':'string'}},'oneOf':[{'required':['a']},{'"
         "required':['b']}],'allOf':[{'not':{'minProperties':3}}]}",
         "{'a':'x','unknown':1}"},
        {"embedded",
         "{'type':'object','x-kubernetes-embedded-resource':true,'x-kubernetes-preserve-unknown-fields':true}",
         "{'apiVersion':'v1','kind':'K','metadata':{'name':'e'},'x':[{}]}"},
        {"rules",
         "{'type':'object','properties':{'n':{'type':'integer'}},'x-kubernetes-validations':[{'rule':'self.n > "
         "0','fieldPath':'.n','reason':'FieldValueInvalid'},{'rule':'self.n >= oldSelf.n','message':'m'}]}",
         "{'n':1}"},
    };
    for (size_t i = 0; i < ARRAY_LEN(seeds); i++) {
        char *text =
            mem_printf("{'type':'object','properties':{'spec':%s}}\n{'spec':%s}", seeds[i].schema, seeds[i].value);
        for (char *c = text; *c != '\0'; c++)
            *c = *c == '\'' ? '"' : *c;
        struct json_doc *d = json_doc_new();
        struct slice rest = slice_str(text);
        struct json *schema = NULL;
        ASSERT(parse_object(d, slice_cut(&rest, '\n'), &schema));
        struct custom_kinds *kinds = define(d, schema);
        ASSERT(kinds != NULL); /* a seed that is refused would reach little */
        custom_kinds_unref(kinds);
        json_doc_free(d);
        add(arg, seeds[i].name, slice_str(text));
        mem_free(text);
    }
}
