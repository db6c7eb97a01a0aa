/* Custom resources: what a schema makes of an object, what it tells wrong ones, which schemas and names are refused,
 * and what the registry serves while definitions come, change and go. */
#include "tests/test.h"

#include "apiserver/cache/registry.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/convert.h"
#include "apiserver/fields/print/json_path.h"
#include "apiserver/kinds/extension/custom_status.h"
#include "apiserver/verbs/verbs.h"
#include "common/buf.h"

#define NOW_US ((int64_t)1767323045000000) /* 2026-01-02T03:04:05Z */

/* JSON stands here with ' for ", so that it can be read. */
static struct json *parse(struct json_doc *d, const char *text)
{
    struct json *v = NULL;
    struct err why;
    struct buf plain = {0};
    for (; *text != '\0'; text++)
        buf_append_char(&plain, *text == '\'' ? '"' : *text);
    if (json_parse(d, buf_slice(&plain), &v, &why) != 0)
        fail_msg("%s: %s", plain.data, why.message);
    buf_release(&plain);
    return v;
}

static void same(const char *what, const struct buf *got, const char *wanted)
{
    struct buf plain = {0};
    buf_append(&plain, "", 0);
    for (size_t i = 0; i < got->size; i++)
        buf_append_char(&plain, got->data[i] == '"' ? '\'' : got->data[i]);
    if (strcmp(plain.data, wanted) != 0)
        fail_msg("%s:\n got %s\nwant %s", what, plain.data, wanted);
    buf_release(&plain);
}

/* A definition with two versions, of which v2 is stored; `schema` is of both. */
static struct json *definition(struct json_doc *d, const char *schema)
{
    struct json *o = parse(
        d, "{'metadata':{'name':'widgets.example.com','uid':'u'},'spec':{'group':'example.com','scope':'Namespaced',"
           "'names':{'plural':'widgets','singular':'widget','kind':'Widget','listKind':'WidgetList'},"
           "'versions':[{'name':'v1','served':true,'storage':false,'schema':{}},"
           "{'name':'v2','served':true,'storage':true,'schema':{},'subresources':{'status':{}}}]}}");
    struct json_iterator i = json_iterate(json_at(o, "spec.versions"));
    while (json_next(&i))
        json_set(d, json_get(i.value, "schema"), "openAPIV3Schema", parse(d, schema));
    return o;
}

#define SPEC(members) "{'type':'object','properties':{'spec':{'type':'object','properties':{" members "}}}}"
#define RULE(text) "'x-kubernetes-validations':[{'rule':'" text "'}]"
#define SET "'type':'array','maxItems':9,'x-kubernetes-list-type':'set','items':{'type':'integer'}"
#define KEYED                                                                                                          \
    "'type':'array','maxItems':9,'x-kubernetes-list-type':'map','x-kubernetes-list-map-keys':['k'],'items':{"          \
    "'type':'object','required':['k'],'properties':{'k':{'type':'integer'},'v':{'type':'integer','nullable':true}}}"

/* --- objects by their schema --- */

/* `wanted` is the spec that is stored, or the causes, one a line. */
static const struct sample {
    const char *schema, *spec, *wanted;
} samples[] = {
    {SPEC("'a':{'type':'string'}"), "{'b':1,'a':'x'}", "{'a':'x'}"},
    {SPEC("'a':{'type':'string'}"), "{'a':1}",
     "spec.a: Invalid value: 'integer': spec.a in body must be of type string: 'integer'\n"},
    {SPEC("'a':{'type':'integer','default':3}"), "{}", "{'a':3}"},
    {SPEC("'a':{'type':'integer','default':3}"), "{'a':null}", "{'a':3}"},
    {SPEC("'a':{'type':'integer'}"), "{'a':null}", "{}"},
    {SPEC("'a':{'type':'integer','nullable':true}"), "{'a':null}", "{'a':null}"},
    {SPEC("'a':{'type':'array','items':{'type':'integer','default':3}}"), "{'a':[null,1,null]}", "{'a':[3,1,3]}"},
    {SPEC("'a':{'type':'object','additionalProperties':{'type':'integer','default':3}}"),
     "{'a':{'x':null,'y':1,'z':null}}", "{'a':{'x':3,'y':1,'z':3}}"},
    {SPEC("'a':{'type':'object','properties':{'n':{'type':'integer','nullable':true}}," RULE("!has(self.n)") "}"),
     "{'a':{'n':null}}", "{'a':{'n':null}}"},
    {SPEC("'a':{" SET "," RULE("self != [1, 1]") "}"), "{'a':[1,2]}", "{'a':[1,2]}"},
    {SPEC("'a':{" KEYED "," RULE("self != [self[0], self[0]]") "}"), "{'a':[{'k':1},{'k':2}]}",
     "{'a':[{'k':1},{'k':2}]}"},
    {SPEC("'a':{" SET "," RULE("self + [2, 3] == [3, 2, 1]") "}"), "{'a':[1,2]}", "{'a':[1,2]}"},
    {SPEC("'a':{" KEYED "," RULE("self + [self[0]] == [self[1], self[0]]") "}"), "{'a':[{'k':1},{'k':2}]}",
     "{'a':[{'k':1},{'k':2}]}"},
    {SPEC("'a':{'type':'integer','format':'int32'}"), "{'a':-2147483648}", "{'a':-2147483648}"},
    {SPEC("'a':{'type':'integer','format':'int32'}"), "{'a':2147483648}",
     "<nil>: Invalid value: '': Checked value must be of type integer with format int32 in spec.a\n"},
    {SPEC("'a':{'type':'number','format':'float'}"), "{'a':-4e38}",
     "<nil>: Invalid value: '': Checked value must be of type number with format float in spec.a\n"},
    {SPEC("'a':{'type':'integer','multipleOf':2}"), "{'a':10000000001}",
     "spec.a: Invalid value: 10000000001: spec.a in body should be a multiple of 2\n"},
    {SPEC("'a':{'type':'object','default':{},'properties':{'b':{'type':'boolean','default':true}}}"), "{}",
     "{'a':{'b':true}}"},
    {SPEC("'a':{'x-kubernetes-int-or-string':true},'b':{'x-kubernetes-int-or-string':true}"), "{'a':1,'b':'1%'}",
     "{'a':1,'b':'1%'}"},
    {SPEC("'a':{'x-kubernetes-int-or-string':true}"), "{'a':true}",
     "spec.a: Invalid value: 'boolean': spec.a in body must be of type integer,string: 'boolean'\n"},
    {SPEC("'a':{'type':'object','x-kubernetes-preserve-unknown-fields':true}"), "{'a':{'z':1,'b':{'c':[{}]}}}",
     "{'a':{'b':{'c':[{}]},'z':1}}"},
    {SPEC("'a':{'type':'object','x-kubernetes-preserve-unknown-fields':true,'properties':{'b':{'type':'object'}}}"),
     "{'a':{'b':{'gone':1},'kept':1}}", "{'a':{'b':{},'kept':1}}"},
    {SPEC("'a':{'type':'object','additionalProperties':{'type':'integer'}}"), "{'a':{'x':1,'y':2}}",
     "{'a':{'x':1,'y':2}}"},
    {SPEC("'a':{'type':'object','additionalProperties':{'type':'integer'}}"), "{'a':{'x':'1'}}",
     "spec.a.x: Invalid value: 'string': spec.a.x in body must be of type integer: 'string'\n"},
    {SPEC("'a':{'type':'object','x-kubernetes-embedded-resource':true,'x-kubernetes-preserve-unknown-fields':true}"),
     "{'a':{'kind':'Pod','spec':{'x':1}}}", "spec.a.apiVersion: Required value: must not be empty\n"},
    {SPEC("'a':{'type':'string','enum':['x','y']}"), "{'a':'z'}",
     "spec.a: Unsupported value: 'z': supported values: 'x', 'y'\n"},
    {SPEC("'a':{'type':'string','pattern':'^[a-z]+$','maxLength':3}"), "{'a':'ABCD'}",
     "spec.a: Too long: may not be more than 3 bytes\n"}, /* the first of its faults */
    {SPEC("'a':{'type':'string','pattern':'^[a-z]+$','minLength':1}"), "{'a':''}",
     "spec.a: Invalid value: '': spec.a in body should be at least 1 chars long\n"},
    {SPEC("'a':{'type':'string','pattern':'^[a-z]+$','maxLength':3}"), "{'a':'ABC'}",
     "spec.a: Invalid value: 'ABC': spec.a in body should match '^[a-z]+$'\n"},
    {SPEC("'a':{'type':'string','format':'date-time'}"), "{'a':'2026-01-02T03:04:05Z'}",
     "{'a':'2026-01-02T03:04:05Z'}"},
    {SPEC("'a':{'type':'string','pattern':'^\\\\pL{1,512}$'}"), "{'a':'a1'}",
     "spec.a: Invalid value: 'a1': spec.a in body should match '^\\pL{1,512}$'\n"},
    {SPEC("'a':{'type':'string','format':'date-time'}"), "{'a':'today'}",
     "spec.a: Invalid value: 'today': spec.a in body must be of type date-time: 'today'\n"},
    {SPEC("'a':{'type':'integer','minimum':1,'maximum':5}"), "{'a':0}",
     "spec.a: Invalid value: 0: spec.a in body should be greater than or equal to 1\n"},
    {SPEC("'a':{'type':'number','maximum':5,'exclusiveMaximum':true}"), "{'a':5}",
     "spec.a: Invalid value: 5: spec.a in body should be less than 5\n"},
    {SPEC("'a':{'type':'number','multipleOf':0.5}"), "{'a':1.25}",
     "spec.a: Invalid value: 1.25: spec.a in body should be a multiple of 0.5\n"},
    {SPEC("'a':{'type':'array','maxItems':1,'items':{'type':'integer'}}"), "{'a':[1,2]}",
     "spec.a: Too many: 2: must have at most 1 item\n"},
    {SPEC("'a':{'type':'array','x-kubernetes-list-type':'set','items':{'type':'integer'}}"), "{'a':[1,2,1]}",
     "spec.a[2]: Duplicate value: 1\n"},
    {SPEC("'a':{'type':'array','x-kubernetes-list-type':'map','x-kubernetes-list-map-keys':['n'],'items':{'type':'"
          "object','required':['n'],"
          "'properties':{'n':{'type':'string'}}}}"),
     "{'a':[{'n':'x'},{'n':'x'}]}", "spec.a[1]: Duplicate value: {'n':'x'}\n"},
    {SPEC("'a':{'type':'array','x-kubernetes-list-type':'map','x-kubernetes-list-map-keys':['n','m'],'items':{'type':'"
          "object','required':['n'],"
          "'properties':{'n':{'type':'string'},'m':{'type':'integer','default':2}}}}"),
     "{'a':[{},{}]}",
     "spec.a[0].n: Required value\nspec.a[1].n: Required value\nspec.a[1]: Duplicate value: "
     "{'m':2}\n"},
    {SPEC("'a':{'type':'integer','maximum':5,'x-kubernetes-validations':[{'rule':'self < 4'}]}"), "{'a':7}",
     "spec.a: Invalid value: 7: spec.a in body should be less than or equal to 5\nspec.a: Invalid value: 7: "
     "failed rule: self < 4\n"},
    {SPEC("'a':{'type':'integer','x-kubernetes-validations':[{'rule':'self < 4'}]}"), "{'a':'x'}",
     "spec.a: Invalid value: 'string': spec.a in body must be of type integer: 'string'\n<nil>: Invalid value: null: "
     "some validation "
     "rules were not checked because the object was invalid; correct the existing errors to complete validation\n"},
    {SPEC("'a':{'type':'object','required':['b'],'properties':{'b':{'type':'string'}}}"), "{'a':{}}",
     "spec.a.b: Required value\n"},
    {SPEC("'a':{'type':'object','properties':{'b':{'type':'string'},'c':{'type':'string'}},'oneOf':[{'required':['b']},"
          "{'required':['c']}]}"),
     "{'a':{'b':'1','c':'2'}}",
     "<nil>: Invalid value: '': 'spec.a' must validate one and only one schema (oneOf). Found 2 valid alternatives\n"},
    {SPEC("'a':{'type':'integer','x-kubernetes-validations':[{'rule':'self % 2 == 0','message':'must be even'}]}"),
     "{'a':3}", "spec.a: Invalid value: 3: must be even\n"},
    {SPEC("'a':{'type':'integer','x-kubernetes-validations':[{'rule':'self % 2 == 0'}]}"), "{'a':3}",
     "spec.a: Invalid value: 3: failed rule: self % 2 == 0\n"},
    {SPEC("'a':{'type':'object','properties':{'b':{'type':'integer'}},'x-kubernetes-validations':[{'rule':'self.b < 2',"
          "'messageExpression':'\\'no more than 1, not \\' + "
          "string(self.b)','fieldPath':'.b','reason':'FieldValueForbidden'}]}"),
     "{'a':{'b':3}}", "spec.a.b: Forbidden: no more than 1, not 3\n"},
};

static void verb_of(const struct custom_kinds *k, size_t version, struct strict *strict, struct verb_facts *v)
{
    const struct kind *kind = &k->list[version].kind;
    *v = (struct verb_facts){.kind = kind,
                             .stored = kind_hub(kind),
                             .namespace = SLICE("ns"),
                             .now_us = NOW_US,
                             .uid = "u",
                             .strict = strict};
}

static struct json *widget(struct json_doc *d, const char *version, const char *spec)
{
    struct json *o = parse(d, "{'kind':'Widget','metadata':{'name':'w','namespace':'ns'}}");
    json_set_str(d, o, "apiVersion", version);
    json_set(d, o, "spec", parse(d, spec));
    return o;
}

/* What became of a write: the stored spec, or the causes. */
static void outcome(int code, const struct verb_result *result, struct failure *f, struct buf *out)
{
    buf_append(out, "", 0);
    if (code == 0)
        json_print(json_get(result->object, "spec"), out);
    for (size_t i = 0; i < f->check.count; i++)
        buf_printf(out, "%s: %s\n", f->check.errors[i].path, f->check.errors[i].body);
    if (code != 0 && f->check.count == 0)
        buf_append_slice(out, buf_slice(&f->message));
}

static void test_objects_by_their_schema(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(samples); i++) {
        const struct sample *s = &samples[i];
        for (size_t version = 0; version < 2; version++) { /* the one that is stored, and another */
            struct json_doc *d = json_doc_new();
            struct custom_kinds *k = custom_kinds_new(definition(d, s->schema));
            struct verb_result result = {.object = NULL};
            struct failure f = {.code = 0};
            struct verb_facts v;
            struct buf text = {0};
            verb_of(k, version, NULL, &v);
            int code =
                verb_create(&v, d, widget(d, version == 0 ? "example.com/v1" : "example.com/v2", s->spec), &result, &f);
            outcome(code, &result, &f, &text);
            same(s->schema, &text, s->wanted);
            buf_release(&text);
            buf_release(&result.bytes);
            failure_release(&f);
            custom_kinds_unref(k);
            json_doc_free(d);
        }
    }
}

/* It is kept compressed, and works on objects without its descriptions: people still get them, before and after, and a
 * field may be called so. */
static void test_a_long_schema(void **state)
{
    (void)state;
    struct json_doc *d = json_doc_new();
    struct buf schema = {0}, text = {0};
    buf_printf(&schema, SPEC("'description':{'type':'string','description':'<%0*d>'}"), 9000, 7);
    struct custom_kinds *k = custom_kinds_new(definition(d, schema.data));
    const struct type *t = k->list[k->stored].kind.type;
    for (int i = 0; i < 2; i++) {
        struct verb_result result = {.object = NULL};
        struct failure f = {.code = 0};
        struct verb_facts v;
        buf_reset(&text);
        json_print(t->rules->publish(t, d, true), &text);
        same("published", &text, schema.data);
        verb_of(k, k->stored, NULL, &v);
        buf_reset(&text);
        outcome(verb_create(&v, d, widget(d, "example.com/v2", "{'description':'a','b':1}"), &result, &f), &result, &f,
                &text);
        same("an object", &text, "{'description':'a'}");
        buf_release(&result.bytes);
        failure_release(&f);
    }
    custom_kinds_unref(k);
    buf_release(&schema);
    buf_release(&text);
    json_doc_free(d);
}

static void test_an_imported_crd_may_preserve_unknown_fields(void **state)
{
    (void)state;
    struct json_doc *d = json_doc_new();
    struct json *crd = definition(d, SPEC("'a':{'type':'array','items':{'type':'object'}}")), *read = NULL;
    json_set_bool(d, json_get(crd, "spec"), "preserveUnknownFields", true);
    struct custom_kinds *k = custom_kinds_new(crd);
    const struct json *stored = widget(d, "example.com/v2", "{'a':[{'y':1}],'x':{'z':1}}");
    assert_ok(convert_from_stored(&k->list[0].kind, d, stored, &read, NULL));
    assert_true(json_equal(json_get(read, "spec"), json_get(stored, "spec")));
    custom_kinds_unref(k);
    json_doc_free(d);
}

static void test_unknown_fields_are_told(void **state)
{
    (void)state;
    struct json_doc *d = json_doc_new();
    struct custom_kinds *k = custom_kinds_new(definition(d, SPEC("'a':{'type':'array','items':{'type':'object'}}")));
    struct strict strict = {.count = 0};
    struct json *made = NULL, *o = widget(d, "example.com/v2", "{'x':1,'a':[{},{'y':1}]}");
    json_set_int(d, json_get(o, "metadata"), "z", 1);
    assert_ok(schema_decode(d, k->list[1].kind.type, o, &strict, &made, NULL));
    struct buf text = {0};
    strict_message(&strict, &text);
    same("unknown", &text, "unknown field 'metadata.z', unknown field 'spec.x', unknown field 'spec.a[1].y'");
    buf_release(&text);
    strict_release(&strict);
    custom_kinds_unref(k);
    json_doc_free(d);
}

/* --- changes --- */

static const struct change {
    const char *name, *schema, *before, *after, *wanted;
} changes[] = {
    {"a rule over both values",
     SPEC("'a':{'type':'integer','x-kubernetes-validations':[{'rule':'self >= oldSelf','message':'may not shrink'}]}"),
     "{'a':3}", "{'a':2}", "spec.a: Invalid value: 2: may not shrink\n"},
    {"a rule that holds", SPEC("'a':{'type':'integer','x-kubernetes-validations':[{'rule':'self >= oldSelf'}]}"),
     "{'a':3}", "{'a':4}", "{'a':4}"},
    {"a set in another order", SPEC("'a':{" SET "," RULE("self == oldSelf") "}"), "{'a':[1,2]}", "{'a':[2,1]}",
     "{'a':[2,1]}"},
    {"another set", SPEC("'a':{" SET "," RULE("self == oldSelf") "}"), "{'a':[1,2]}", "{'a':[2,3]}",
     "spec.a: Invalid value: failed rule: self == oldSelf\n"},
    {"a keyed list in another order", SPEC("'a':{" KEYED "," RULE("self == oldSelf") "}"),
     "{'a':[{'k':1,'v':null},{'k':2}]}", "{'a':[{'k':2},{'k':1,'v':null}]}", "{'a':[{'k':2},{'k':1,'v':null}]}"},
    {"another value under the same key", SPEC("'a':{" KEYED "," RULE("self == oldSelf") "}"), "{'a':[{'k':1,'v':1}]}",
     "{'a':[{'k':1,'v':2}]}", "spec.a: Invalid value: failed rule: self == oldSelf\n"},
    {"what was wrong and is the same", SPEC("'a':{'type':'integer','maximum':1},'b':{'type':'integer'}"),
     "{'a':3,'b':1}", "{'a':3,'b':2}", "{'a':3,'b':2}"},
    {"what was wrong and changes", SPEC("'a':{'type':'integer','maximum':1}"), "{'a':3}", "{'a':4}",
     "spec.a: Invalid value: 4: spec.a in body should be less than or equal to 1\n"},
};

static void test_changes(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(changes); i++) {
        const struct change *c = &changes[i];
        struct json_doc *d = json_doc_new();
        struct custom_kinds *k = custom_kinds_new(definition(d, c->schema));
        struct verb_result result = {.object = NULL};
        struct failure f = {.code = 0};
        struct verb_facts v;
        struct buf text = {0};
        verb_of(k, 1, NULL, &v);
        v.name = SLICE("w");
        struct json *after = widget(d, "example.com/v2", c->after);
        json_set_str(d, json_get(after, "metadata"), "resourceVersion", "7");
        int code = verb_update(&v, d, widget(d, "example.com/v2", c->before), 7, after, &result, &f);
        outcome(code, &result, &f, &text);
        same(c->name, &text, c->wanted);
        buf_release(&text);
        buf_release(&result.bytes);
        failure_release(&f);
        custom_kinds_unref(k);
        json_doc_free(d);
    }
}

/* --- schemas --- */

static const struct schema_case {
    const char *schema, *wanted; /* after "spec.validation.openAPIV3Schema." */
} schema_cases[] = {
    {"{'type':'object'}", ""},
    {"{'type':'object','properties':{'a':{}}}",
     "properties[a].type: Required value: must not be empty for specified object fields"},
    {"{'type':'object','properties':{'a':{'type':'array'}}}", "properties[a].items: Required value: must be specified"},
    {SPEC("'a':{'type':'string','anyOf':[{'type':'string'}]}"),
     "properties[spec].properties[a].anyOf[0].type: Forbidden: must be empty to be structural"},
    {SPEC("'a':{'x-kubernetes-int-or-string':true,'anyOf':[{'type':'integer'},{'type':'string'}]}"), ""},
    {SPEC("'a':{'type':'integer','x-kubernetes-int-or-string':true}"), ""},
    {SPEC("'a':{'type':'string','default':1}"),
     "properties[spec].properties[a].default: Invalid value: 'integer':  in body must be of type string: 'integer'"},
    {SPEC("'a':{'type':'string','x-kubernetes-validations':[{'rule':'self == 1'}]}"),
     "properties[spec].properties[a].x-kubernetes-validations[0].rule: Invalid value: {'Rule':'self "
     "== 1','Message':'','MessageExpression':'','Reason':null,'FieldPath':'','OptionalOldSelf':null}: "
     "compilation failed: ERROR: <input>:1:6: found no matching overload for '_==_' applied to "
     "'(string, int)'\n"
     " | self == 1\n"
     " | .....^"},
    {SPEC("'a':{'type':'array','items':{'type':'integer'},'x-kubernetes-validations':[{'rule':"
          "'self.all(x, self.exists(y, x == y))'}]}"),
     "properties[spec].properties[a].x-kubernetes-validations[0].rule: Forbidden: estimated rule cost exceeds budget "
     "by factor of more than 100x (try simplifying the rule, or adding maxItems, maxProperties, and maxLength where "
     "arrays, maps, and strings are declared)"},
    {SPEC("'a':{'type':'array','maxItems':1000,'items':{'type':'integer'},'x-kubernetes-validations':[{'rule':"
          "'self.all(x, self.exists(y, x == y))'}]}"),
     ""},
    {SPEC("'a':{'type':'array','maxItems':999,'items':{'x-kubernetes-int-or-string':true,'maxLength':9," RULE(
         "self.contains(self)") "}}"),
     ""},
    {SPEC("'a':{'type':'array','items':{'type':'integer','x-kubernetes-validations':[{'rule':'self > oldSelf'}]}}"),
     "properties[spec].properties[a].items.x-kubernetes-validations[0].rule: Invalid value: 'self > oldSelf': oldSelf "
     "cannot be used on the uncorrelatable portion of the schema within "
     "spec.versions[0].schema.openAPIV3Schema.properties[spec].properties[a]"},
    {SPEC("'a':{'type':'array','x-kubernetes-list-type':'map','x-kubernetes-list-map-keys':['n'],'items':{'type':'"
          "object','properties':{'n':{'type':'string'}}}}"),
     "properties[spec].properties[a].items.properties[n].default: Required value: this property is in "
     "x-kubernetes-list-map-keys, so it "
     "must have a default or be a required property"},
};

static void test_schemas(void **state)
{
    (void)state;
    static const char before[] = "spec.validation.openAPIV3Schema.";
    for (size_t i = 0; i < ARRAY_LEN(schema_cases); i++) {
        struct json_doc *d = json_doc_new();
        struct check c = {.count = 0};
        struct buf text = {0};
        buf_append(&text, "", 0);
        struct json *o = definition(d, schema_cases[i].schema), *made = NULL;
        assert_ok(schema_decode(d, kind_customresourcedefinition.type, o, NULL, &made, NULL));
        schema_default(d, kind_customresourcedefinition.type, made);
        schema_check(&c, kind_customresourcedefinition.type, made);
        if (c.count > 0) /* both versions are told the same */
            buf_printf(&text, "%s: %s", c.errors[0].path + strlen(before), c.errors[0].body);
        same(schema_cases[i].schema, &text, schema_cases[i].wanted);
        buf_release(&text);
        check_clear(&c);
        json_doc_free(d);
    }
}

/* --- names --- */

static bool takes(void *arg, struct slice name) { return slice_is(name, arg); }

static void test_names(void **state)
{
    (void)state;
    static const struct {
        const char *taken, *established, *reason, *message;
    } cases[] = {{"other", "True", "NoConflicts", "no conflicts found"},
                 {"widgets", "False", "PluralConflict", "\"widgets\" is already in use"},
                 {"Widget", "False", "KindConflict", "\"Widget\" is already in use"}};
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct json_doc *d = json_doc_new();
        struct json *o = definition(d, "{'type':'object'}");
        struct custom_taken taken = {takes, takes, (void *)(uintptr_t)cases[i].taken};
        struct json *status = custom_status(d, o, &taken, false, NOW_US);
        struct json *names = json_element(json_get(status, "conditions"), 0),
                    *served = json_element(json_get(status, "conditions"), 1);
        assert_slice_equal(json_string_at(names, "type"), "NamesAccepted");
        assert_slice_equal(json_string_at(names, "reason"), cases[i].reason);
        assert_slice_equal(json_string_at(names, "message"), cases[i].message);
        assert_slice_equal(json_string_at(served, "type"), "Established");
        assert_slice_equal(json_string_at(served, "status"), cases[i].established);
        json_set(d, o, "status", status);
        assert_null(custom_status(d, o, &taken, false, NOW_US + 5000000)); /* it is as it should be */
        json_doc_free(d);
    }
}

static void test_versions_have_an_order(void **state)
{
    (void)state;
    static const char *const order[] = {"v10",     "v2",        "v1",        "v11beta2", "v10beta3",
                                        "v3beta1", "v12alpha1", "v11alpha2", "foo1",     "foo10"};
    for (size_t i = 0; i < ARRAY_LEN(order); i++)
        for (size_t k = 0; k < ARRAY_LEN(order); k++)
            assert_int_equal(custom_version_order(order[i], order[k]) < 0, i < k);
}

/* --- what is served --- */

static size_t count_served(struct registry *r, const char *group)
{
    size_t n = 0;
    for (const struct kind *const *k = registry_kinds(r); *k != NULL; k++)
        n += strcmp((*k)->group, group) == 0 ? 1 : 0;
    return n;
}

static void test_registry(void **state)
{
    (void)state;
    struct json_doc *d = json_doc_new();
    struct registry *r = registry_new(NULL);
    struct slice group = SLICE("example.com"), plural = SLICE("widgets"), name = SLICE("widgets.example.com");
    struct json *o = definition(d, "{'type':'object'}");
    assert_non_null(registry_find(r, SLICE("apps"), SLICE("v1"), SLICE("deployments")));
    assert_null(registry_find(r, group, SLICE("v1"), plural));
    registry_define(r, name, custom_kinds_new(o));
    struct registry_entry *e = registry_find(r, group, SLICE("v1"), plural);
    assert_ptr_equal(e->stored, registry_find(r, group, SLICE("v2"), plural));
    assert_string_equal(e->stored->kind->storage_prefix, "example.com/widgets");
    assert_int_equal(count_served(r, "example.com"), 2);
    /* Who answers a request goes on with what it began with. */
    struct registry_entry *held = registry_ref(e);
    json_set_bool(d, json_element(json_at(o, "spec.versions"), 0), "served", false);
    registry_define(r, name, custom_kinds_new(o));
    assert_string_equal(held->kind->version, "v1");
    assert_int_equal(count_served(r, "example.com"), 1);
    assert_true(registry_find(r, group, SLICE("v1"), plural)->hidden);
    registry_unref(held);
    registry_define(r, name, NULL);
    assert_int_equal(count_served(r, "example.com"), 0);
    assert_false(registry_serves(r, group, SLICE("v2")));
    registry_free(r);
    json_doc_free(d);
}

/* A thousand definitions must not be felt. */
static void test_many_definitions_are_light(void **state)
{
    (void)state;
    struct json_doc *d = json_doc_new();
    struct registry *r = registry_new(NULL);
    size_t before = mem_resident();
    for (int i = 0; i < 1000; i++) {
        struct json *o = definition(d, SPEC("'a':{'type':'string'},'b':{'type':'integer'}"));
        char *plural = mem_printf("widgets%d", i);
        json_set_str(d, json_at(o, "spec.names"), "plural", plural);
        struct custom_kinds *k = custom_kinds_new(o);
        json_doc_free(d);
        d = json_doc_new();
        registry_define(r, slice_str(plural), k);
        mem_free(plural);
    }
    assert_int_equal(count_served(r, "example.com"), 2000);
    if (before > 0)
        assert_true(mem_resident() - before < (size_t)150 << 20); /* with sanitizers; a third of it without */
    registry_free(r);
    json_doc_free(d);
}

/* --- paths of columns --- */

static void test_json_paths(void **state)
{
    (void)state;
    static const struct {
        const char *path, *wanted;
    } cases[] = {
        {".a", "1"},
        {".a ", "1"},
        {".c[0].n", "'x'"},
        {".c[].n", "'x'"},
        {".c[-1].n", "'y'"},
        {".c[-1:].n", "'y'"},
        {".c[:1].n", "'x'"},
        {".c[1:1].n", ""},
        {".c[1,0].n", "'y'"},
        {".c[*].n", "'x'"},
        {"..v", "1"},
        {".c[?(@.n==\"y\")].v", "2"},
        {".c[?(.n==\"y\")].v", "2"},
        {".c[?(@.n!='y')].v", "1"},
        {".c[?(@.v>1)].n", "'y'"},
        {".c[?(@.v<=1)].n", "'x'"},
        {".d.e\\.f", "3"},
        {".d['e\\.f']", "3"},
        {".nothing.there", ""},
        {".c[5].n", ""},
    };
    struct json_doc *d = json_doc_new();
    struct json *v = parse(d, "{'a':1,'c':[{'n':'x','v':1},{'n':'y','v':2}],'d':{'e.f':3}}");
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct buf text = {0};
        buf_append(&text, "", 0);
        assert_ok(json_path_check(slice_str(cases[i].path), NULL));
        if (json_path_first(slice_str(cases[i].path), v) != NULL)
            json_print(json_path_first(slice_str(cases[i].path), v), &text);
        same(cases[i].path, &text, cases[i].wanted);
        buf_release(&text);
    }
    static const char *const wrong[] = {".a[", ".a[x]", ".a[::0]", ".a[?x]"};
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++)
        assert_int_equal(json_path_check(slice_str(wrong[i]), NULL), ERR_INVALID);
    json_doc_free(d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_objects_by_their_schema),
        cmocka_unit_test(test_a_long_schema),
        cmocka_unit_test(test_an_imported_crd_may_preserve_unknown_fields),
        cmocka_unit_test(test_unknown_fields_are_told),
        cmocka_unit_test(test_changes),
        cmocka_unit_test(test_schemas),
        cmocka_unit_test(test_names),
        cmocka_unit_test(test_versions_have_an_order),
        cmocka_unit_test(test_registry),
        cmocka_unit_test(test_many_definitions_are_light),
        cmocka_unit_test(test_json_paths),
    };
    return RUN_TESTS(tests);
}
