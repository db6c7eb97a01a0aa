/* Our own cases of CEL: rules as custom resources have them, over JSON with and without declared types; errors as users
 * read them; what it costs, and what is refused because it would cost too much. */
#include "tests/test.h"

#include "common/cel/authorizer.h"
#include "common/cel/cel.h"
#include "common/cel/device_selector.h"

#include <stdio.h>

/* One object for all rules. */
static const char document[] =
    "{\"spec\": {\"replicas\": 3, \"minReplicas\": 1, \"maxReplicas\": 5, \"ratio\": 0.5, \"whole\": 2.0, \"name\": "
    "\"web-1\","
    "  \"hosts\": [\"a.example\", \"b.example\"], \"ports\": [{\"name\": \"http\", \"port\": 80}, {\"name\": "
    "\"https\", \"port\": 443}],"
    "  \"labels\": {\"app\": \"web\", \"tier\": \"front\"}, \"none\": null, \"percent\": \"25%\", \"big\": "
    "9007199254740993,"
    "  \"created\": \"2024-02-29T12:30:45.25Z\", \"ttl\": \"90m\", \"secret\": \"aGVsbG8=\", \"x-kubernetes\": 7,"
    "  \"wide\": {\"a\":1,\"b\":2,\"c\":3,\"d\":4,\"e\":5,\"f\":6,\"g\":7,\"h\":8,\"i\":9,\"j\":10}}}";

struct bench {
    struct arena arena;
    struct cel_run run;
    struct json_doc *doc;
    struct json *self;
    struct cel_program *program;
};

static void bench_open(struct bench *b, uint64_t cost_max)
{
    *b = (struct bench){.doc = json_doc_new()};
    assert_ok(json_parse(b->doc, SLICE(document), &b->self, NULL));
    cel_run_begin(&b->run, &b->arena, cost_max);
}

static void bench_close(struct bench *b)
{
    cel_program_free(b->program);
    cel_run_end(&b->run);
    arena_clear(&b->arena);
    json_doc_free(b->doc);
}

/* Compiles `text` over `self` of that type (NULL: dyn) and evaluates it. */
static struct cel_value evaluate(struct bench *b, const char *text, const struct cel_type *type)
{
    struct buf errors = {0};
    struct cel_variable self = {"self", type};
    struct cel_options options = {.variables = &self, .variables_count = 1};
    cel_program_free(b->program);
    b->program = NULL;
    if (cel_compile(slice_str(text), &options, &b->program, &errors) != 0)
        fail_msg("%s", errors.data);
    struct cel_value v = cel_from_json(&b->run, b->self, type != NULL ? type : cel_type_plain(CEL_DYN));
    return cel_eval(&b->run, b->program, &v);
}

static void all_true(const char *const *rules, size_t n, const struct cel_type *type)
{
    for (size_t i = 0; i < n; i++) {
        struct bench b;
        bench_open(&b, CEL_COST_MAX);
        struct cel_value v = evaluate(&b, rules[i], type);
        if (v.kind != CEL_BOOL || !v.boolean)
            fail_msg("%s: %s %.*s", rules[i], cel_type_name(cel_type_of(&v)),
                     v.kind == CEL_ERROR ? (int)v.text.size : 0, v.kind == CEL_ERROR ? v.text.data : "");
        bench_close(&b);
    }
}

static void error_is(const char *text, const char *message)
{
    struct bench b;
    bench_open(&b, CEL_COST_MAX);
    struct cel_value v = evaluate(&b, text, NULL);
    if (v.kind != CEL_ERROR || !slice_is(v.text, message))
        fail_msg("%s: %s %.*s", text, cel_type_name(cel_type_of(&v)), v.kind == CEL_ERROR ? (int)v.text.size : 0,
                 v.kind == CEL_ERROR ? v.text.data : "");
    bench_close(&b);
}

/* What stands in the way of compiling it; `type` of self may be NULL. */
static void refused(const char *text, const struct cel_type *type, const char *message)
{
    struct buf errors = {0};
    struct cel_program *p = NULL;
    struct cel_variable self = {"self", type};
    struct cel_options options = {.variables = &self, .variables_count = 1};
    assert_int_equal(cel_compile(slice_str(text), &options, &p, &errors), ERR_INVALID);
    assert_null(p);
    assert_string_equal(errors.data, message);
    buf_release(&errors);
}

static void rules_over_json(void **state)
{
    (void)state;
    static const char *const rules[] = {
        "self.spec.minReplicas <= self.spec.replicas && self.spec.replicas <= self.spec.maxReplicas",
        "'tier' in self.spec.labels && !('owner' in self.spec.labels)",
        "self.spec.hosts.all(h, h.endsWith('.example'))",
        "self.spec.hosts.exists_one(h, h.startsWith('a'))",
        "self.spec.ports.filter(p, p.port > 100).map(p, p.name) == ['https']",
        "self.spec.ports.map(p, p.port < 100, p.name) == ['http']",
        "self.spec.labels.all(k, self.spec.labels[k].size() > 2)",
        "self.spec.labels.exists(k, v, k == 'app' && v == 'web')",
        "self.spec.hosts.transformMap(i, h, h)[1] == 'b.example'",
        "self.spec.labels.transformMapEntry(k, v, {v: k}) == {'web': 'app', 'front': 'tier'}",
        "has(self.spec.name) && !has(self.spec.owner) && has(self.spec.none)",
        "self.spec.none == null",
        "type(self.spec.percent) == string ? self.spec.percent == '25%' : self.spec.percent == 25",
        "type(self.spec.whole) == double && type(self.spec.replicas) == int",
        "self.spec.replicas == 3.0 && self.spec.ratio < 1",
        "self.spec.big == 9007199254740993",
        "self.?spec.?owner.orValue('nobody') == 'nobody'",
        "self.spec.?name.optMap(n, n.size()) == optional.of(5)",
        "self.spec.hosts[?7].hasValue() == false && self.spec.hosts[?0].value() == 'a.example'",
        "self.spec.wide.j == 10 && self.spec.wide.size() == 10 && 'c' in self.spec.wide",
        "self.spec.ports[0] == {'port': dyn(80), 'name': dyn('http')}",
        "timestamp(self.spec.created) + duration(self.spec.ttl) > timestamp('2024-02-29T14:00:00Z')",
        "timestamp(self.spec.created).getFullYear('-12:00') == 2024",
    };
    all_true(rules, ARRAY_LEN(rules), NULL);
}

/* A schema says more than JSON does: times, bytes, doubles that are written as whole numbers, keys that are no names.
 */
static void rules_over_types(void **state)
{
    (void)state;
    struct arena arena = {0};
    const struct cel_type *string = cel_type_plain(CEL_STRING);
    const struct cel_field fields[] = {
        {"replicas", NULL, cel_type_plain(CEL_DOUBLE)},
        {"created", NULL, cel_type_plain(CEL_TIMESTAMP)},
        {"ttl", NULL, cel_type_plain(CEL_DURATION)},
        {"secret", NULL, cel_type_plain(CEL_BYTES)},
        {"x__dash__kubernetes", "x-kubernetes", cel_type_plain(CEL_INT)},
        {"hosts", NULL, cel_type_list(&arena, string)},
        {"labels", NULL, cel_type_map(&arena, string, string)},
        {"name", NULL, cel_type_plain(CEL_INT)}, /* the object has a string there */
    };
    const struct cel_type spec = {
        .kind = CEL_OBJECT, .name = "spec", .fields = fields, .fields_count = ARRAY_LEN(fields)};
    const struct cel_field top = {"spec", NULL, &spec};
    const struct cel_type self = {.kind = CEL_OBJECT, .name = "object", .fields = &top, .fields_count = 1};
    static const char *const rules[] = {
        "self.spec.replicas / 2.0 == 1.5",
        "self.spec.created.getMilliseconds() == 250",
        "self.spec.created - self.spec.ttl == timestamp('2024-02-29T11:00:45.25Z')",
        "self.spec.secret == b'hello' && string(self.spec.secret) == 'hello'",
        "self.spec.x__dash__kubernetes == 7 && has(self.spec.x__dash__kubernetes)",
        "self.spec.hosts.join(',') == 'a.example,b.example'",
        "self.spec.labels.app.startsWith('w')",
        "self.spec.name == 1 || true",
    };
    all_true(rules, ARRAY_LEN(rules), &self);
    refused("self.spec.owner == 'me'", &self,
            "ERROR: <input>:1:10: undefined field 'owner'\n | self.spec.owner == 'me'\n | .........^");
    refused("self.spec.replicas + 1", &self,
            "ERROR: <input>:1:20: found no matching overload for '_+_' applied to '(double, int)'\n"
            " | self.spec.replicas + 1\n | ...................^");
    arena_clear(&arena);
}

static void libraries(void **state)
{
    (void)state;
    static const char *const rules[] = {
        "[1, 2, 2].isSorted() && ![2, 1].isSorted() && [1.5, 2.5].sum() == 4.0",
        "[duration('1s'), duration('2s')].sum() == duration('3s')",
        "[3, 1, 2].min() == 1 && ['b', 'c', 'a'].max() == 'c' && [1, 2, 1].lastIndexOf(1) == 2 && [1].indexOf(5) == -1",
        "'abc 123 def'.find('[0-9]+') == '123' && 'abc'.find('[0-9]') == ''",
        "'1 22 333'.findAll('[0-9]+') == ['1', '22', '333'] && '1 22 333'.findAll('[0-9]+', 1) == ['1']",
        "'ab'.findAll('x*') == ['', '', ''] && 'axa'.findAll('x*') == ['', 'x', '']",
        "'a,b'.matches(self.spec.hosts.map(h, '.').join(','))",
        "url('https://user@Example.com:8080/a%20b?x=1&x=2&y').getHost() == 'Example.com:8080'",
        "url('https://[::1]:80/').getHostname() == '::1' && url('https://[::1]:80/').getPort() == '80'",
        "url('https://a/p q').getEscapedPath() == '/p%20q' && url('HTTPS://a').getScheme() == 'https'",
        "url('/p?x=1&x=2&y&z=%zz').getQuery() == {'x': ['1', '2'], 'y': ['']}",
        "isURL('/only/path') && !isURL('no slash') && !isURL('http://a b/') && !isURL('https://a:port/')",
        "url('https://a/p?x=1#part').getQuery() == {'x': ['1']} && url('/p#part?x').getEscapedPath() == '/p'",
        "!isURL('https://other#@a/') && !isURL(r'https://other\\@a/') && url('https://u:p@ss@a/').getHost() == 'a'",
        "!isURL('https://a#part') && !isURL('https://a%2eb/') && isURL('https://%c3%a4/')",
        "url('//a:1/p').getHost() == 'a:1' && url('///p').getEscapedPath() == '///p' && isURL('//a b/')",
        "url('mailto:a') != url('mailto:b') && url('http://u@a') != url('http://a') && url('/#a') != url('/#b')",
        "url('HTTP://a/') == url('http://a/')",
        "sign(quantity('-1')) == -1",
        "quantity('99999999999999999999').add(1) == quantity('100E')",
        "quantity('20E').isGreaterThan(quantity('10E')) && quantity('9Ei') == quantity('10Ei')",
        "quantity('1Gi').isGreaterThan(quantity('1G')) && quantity('1500m').add(quantity('500m')).asInteger() == 2",
        "quantity('50k').sub(1).compareTo(quantity('49999')) == 0 && !quantity('1500m').isInteger()",
        "isQuantity('200M') && !isQuantity('200 M') && quantity('-1').sign() == -1",
        "ip('10.0.0.1').family() == 4 && ip('fe80::1').isLinkLocalUnicast() && !isIP('010.0.0.1')",
        "!isIP('fe80::1%eth0')",
        "ip.isCanonical('2001:db8::1') && !ip.isCanonical('2001:DB8::1')",
        "string(ip('1:0:0:2:0:0:0:3')) == '1:0:0:2::3'",
        "cidr('10.0.0.0/8').containsIP('10.9.8.7') && !cidr('10.0.0.0/8').containsCIDR('10.0.0.0/7')",
        "string(cidr('2001:db8::ff/64').masked()) == '2001:db8::/64' && !isCIDR('10.0.0.0/33') && !isCIDR('10.0.0.0')",
        "!format.dns1123Label().validate('web-1').hasValue() && format.dns1123Label().validate('Web').hasValue()",
        "!format.dns1123LabelPrefix().validate('web-').hasValue() && format.dns1123Label().validate('web-').hasValue()",
        "format.named('date').value().validate('2023-02-29').value() == ['invalid date']",
        "!format.named('x').hasValue()",
        "!format.uuid().validate('123e4567-e89b-12d3-a456-426614174000').hasValue()",
        "format.byte().validate('aGVsbG8').hasValue() && !format.byte().validate('aGVsbG8=').hasValue()",
        "sets.contains([1, 2, 3], [2, 2]) && sets.equivalent([1, 1], [1]) && !sets.intersects([1], [2])",
        "'%s has %d of %.1f'.format([self.spec.name, 2, 0.5]) == 'web-1 has 2 of 0.5'",
        "'xxxx'.replace('x', 'y', 2) == 'yyxx' && 'ab'.replace('', '-') == '-a-b-' && 'ab'.split('') == ['a', 'b']",
    };
    all_true(rules, ARRAY_LEN(rules), NULL);
}

static void errors_at_run_time(void **state)
{
    (void)state;
    error_is("self.spec.owner", "no such key: owner");
    error_is("self.spec.hosts[2]", "index out of bounds: 2");
    error_is("self.spec.hosts.size() / 0 > 1", "divide by zero");
    error_is("self.spec.name < 5", "no such overload");
    error_is("9223372036854775807 + 1", "integer overflow");
    error_is("self.spec.name.matches(self.spec.name + '(')", "error parsing regexp: missing ): web-1(");
    error_is("quantity('1' + 'e')", "unable to parse quantity's suffix");
    error_is("ip('fe80::1%' + 'a')", "IP address \"fe80::1%a\" with zone value is not allowed");
    /* The side that decides absorbs the error of the other. */
    static const char *const absorbed[] = {"self.spec.owner == 'a' || true", "!(self.spec.owner == 'a' && false)",
                                           "self.spec.ports.exists(p, p.missing || p.port == 443)"};
    all_true(absorbed, ARRAY_LEN(absorbed), NULL);
}

static void errors_when_compiled(void **state)
{
    (void)state;
    refused(
        "self.a == other", NULL,
        "ERROR: <input>:1:11: undeclared reference to 'other' (in container '')\n | self.a == other\n | ..........^");
    refused("1 +\n  'a'", NULL,
            "ERROR: <input>:1:3: found no matching overload for '_+_' applied to '(int, string)'\n | 1 +\n | ..^");
    refused("[1, 'a']", NULL, "ERROR: <input>:1:5: expected type 'int' but found 'string'\n | [1, 'a']\n | ....^");
    refused("'a'.matches('(')", NULL,
            "ERROR: <input>:1:12: invalid matches argument\n | 'a'.matches('(')\n | ...........^");
    refused("duration('1x')", NULL, "ERROR: <input>:1:9: invalid duration argument\n | duration('1x')\n | ........^");
    refused("self.all(1, true)", NULL,
            "ERROR: <input>:1:10: argument must be a simple name\n | self.all(1, true)\n | .........^");
    refused("has(self)", NULL, "ERROR: <input>:1:5: invalid argument to has() macro\n | has(self)\n | ....^");
    refused("'ü' + x", NULL,
            "ERROR: <input>:1:7: undeclared reference to 'x' (in container '')\n | 'ü' + x\n | ......^");
    refused("5.all(x, x)", NULL,
            "ERROR: <input>:1:1: expression of type 'int' cannot be range of a comprehension (must be list, map, or "
            "dynamic)\n"
            " | 5.all(x, x)\n | ^");
    refused("self.if + for", NULL,
            "ERROR: <input>:1:11: Syntax error: reserved identifier: for\n | self.if + for\n | ..........^");
    refused("x + y", NULL,
            "ERROR: <input>:1:1: undeclared reference to 'x' (in container '')\n | x + y\n | ^\n"
            "ERROR: <input>:1:5: undeclared reference to 'y' (in container '')\n | x + y\n | ....^");
}

/* Cost. */

static uint64_t cost_of(const char *text)
{
    struct bench b;
    bench_open(&b, CEL_COST_MAX);
    (void)evaluate(&b, text, NULL);
    uint64_t cost = b.run.cost;
    bench_close(&b);
    return cost;
}

static void cost_is_counted(void **state)
{
    (void)state;
    assert_int_equal(cost_of("true && !false"), 1);
    assert_int_equal(cost_of("self.spec.replicas"), 3);
    assert_int_equal(cost_of("has(self.spec.replicas)"), 1);
    assert_int_equal(cost_of("self.spec.name == 'abcdefghijklmnopqrstuvwxyz'"), 4); /* the shorter text decides */
    assert_int_equal(cost_of("'0123456789012345678901234567890'.contains('012345678901')"), 8);
    assert_int_equal(cost_of("[1, 2, 3].all(x, x > 0)"), 3 * 5 + 1);
    assert_int_equal(cost_of("[1, 2, 3].exists(x, x > 0)"), 2 + 4 + 3 + 1);
    assert_int_equal(cost_of("[1, 2].map(x, x)"), 2 * 13 + 1);
    assert_int_equal(cost_of("[self, self]"), 12);
}

/* A list of `n` numbers under "self". */
static struct json *numbers(struct json_doc *d, size_t n)
{
    struct json *list = json_new_array(d);
    for (size_t i = 0; i < n; i++)
        json_append(list, json_new_int(d, (int64_t)i));
    return list;
}

static void ends(struct json *self, size_t work_max, const char *text, uint64_t cost_max)
{
    struct bench b;
    bench_open(&b, cost_max);
    b.self = self;
    b.run.work_max = work_max;
    struct cel_value v = evaluate(&b, text, NULL);
    if (v.kind != CEL_ERROR || !slice_is(v.text, "operation cancelled: actual cost limit exceeded"))
        fail_msg("%s: %s after %llu", text, cel_type_name(cel_type_of(&v)), (unsigned long long)b.run.cost);
    bench_close(&b);
}

static void budget_ends_it(void **state)
{
    (void)state;
    struct json_doc *d = json_doc_new();
    struct json *list = numbers(d, 2000);
    const size_t few = 16 << 20; /* the sanitizers are slow */
    struct buf long_text = {0};
    for (size_t i = 0; i < 200000; i++)
        buf_append_char(&long_text, 'a');
    struct json *text = json_new_string(d, buf_slice(&long_text));
    ends(list, few, "self.all(x, x >= 0)", 1000);
    ends(list, few, "self.all(x, self.all(y, x + y >= 0))", CEL_COST_MAX);
    ends(list, few, "self.all(x, self.all(y, x + y >= 0)) || true", CEL_COST_MAX); /* nothing absorbs it */
    ends(list, few, "self.exists(x, self.exists_one(y, self.exists_one(z, false)))",
         CEL_COST_MAX); /* free in Kubernetes' units */
    /* What grows while it is made. */
    ends(text, few, "self.replace('a', self)", CEL_COST_MAX);
    ends(text, few, "self.split('').map(x, self).join()", 10 * CEL_COST_MAX);
    ends(text, few, "self.split('').all(x, self.size() > 0)", 10 * CEL_COST_MAX);
    ends(text, few, "self.findAll('a.*b|a').size() > 0", 100 * CEL_COST_MAX);
    ends(text, few, "self.substring(0, 99).split('').all(x, self.matches('(a?b?c?d?){900}$'))", 100 * CEL_COST_MAX);
    buf_release(&long_text);
    json_doc_free(d);
}

/* An object with many members is found in by an index, a long list by position. */
static void large_objects(void **state)
{
    (void)state;
    struct bench b;
    bench_open(&b, CEL_COST_MAX);
    struct json *object = json_new_object(b.doc), *members = json_new_object(b.doc);
    for (int i = 0; i < 50000; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "key-%d", i);
        json_add_slice(b.doc, members, slice_str(key), json_new_int(b.doc, i));
    }
    json_set(b.doc, object, "members", members);
    json_set(b.doc, object, "list", numbers(b.doc, 50000));
    b.self = object;
    struct cel_value v = evaluate(&b, "self.list.all(i, self.members['key-' + string(i)] == self.list[i])", NULL);
    assert_int_equal(v.kind, CEL_BOOL);
    assert_true(v.boolean);
    bench_close(&b);
}

/* Depth. */

static char *repeated(const char *head, const char *piece, size_t n, const char *middle, const char *tail_piece)
{
    struct buf b = {0};
    buf_append_str(&b, head);
    for (size_t i = 0; i < n; i++)
        buf_append_str(&b, piece);
    buf_append_str(&b, middle);
    for (size_t i = 0; i < n; i++)
        buf_append_str(&b, tail_piece);
    return b.data;
}

static int compiles(const char *text)
{
    struct buf errors = {0};
    struct cel_program *p = NULL;
    int code = cel_compile(slice_str(text), &(struct cel_options){.mixed_literals = true}, &p, &errors);
    assert_true(IMPLIES(code != 0, errors.size > 0));
    cel_program_free(p);
    buf_release(&errors);
    return code;
}

static void deep_and_long(void **state)
{
    (void)state;
    static const struct {
        const char *piece, *middle, *tail;
        size_t fine, many;
    } shapes[] = {
        {"(", "1", ")", 200, 20000},
        {"[", "1", "]", 200, 20000},
        {"{1: ", "1", "}", 200, 15000},
        {"1 + ", "1", "", 200, 20000},
        {"size([", "1", "])", 100, 10000},
        {"true ? 1 : ", "2", "", 200, 8000},
        {"![", "true", "].exists(x, x)", 80, 4000},
        {"", "[1]", ".map(x, x)", 200, 9000},
        {"- ", "1", "", 200, 0},
        {"true && ", "true", "", 12000, 0},
        {"!", "true", "", 90000, 0},
    };
    for (size_t i = 0; i < ARRAY_LEN(shapes); i++) {
        char *fine = repeated("", shapes[i].piece, shapes[i].fine, shapes[i].middle, shapes[i].tail);
        char *many = repeated("", shapes[i].piece, shapes[i].many, shapes[i].middle, shapes[i].tail);
        if (compiles(fine) != 0)
            fail_msg("refused: %.60s", fine);
        if (shapes[i].many > 0)
            assert_int_equal(compiles(many), ERR_INVALID);
        free(fine);
        free(many);
    }
    char *long_text = repeated("'", "a", 100000, "'", "");
    assert_int_equal(compiles(long_text), ERR_INVALID);
    free(long_text);
    char *patterns = repeated("true", " && 'a'.matches('a{999}')", 3000, "", "");
    assert_int_equal(compiles(patterns), ERR_INVALID);
    free(patterns);
    /* Each loop's map holds the type of the one before it twice: 2¹⁰⁰ types, if they were written out. */
    char *doubling = repeated("[1]", ".map(x, {'a': [x].map(y, {y: y}), 'b': [x].map(y, {y: y})})", 100, "", "");
    (void)compiles(doubling); /* either answer, but soon */
    free(doubling);
    static const char *const bad[] = {"",
                                      "'",
                                      "\"\"\"",
                                      "1 +",
                                      "a.",
                                      "a[",
                                      "{1:",
                                      "b'\\u0041'",
                                      "'\\x'",
                                      "\xff",
                                      "a ? b",
                                      "#",
                                      "`",
                                      "a.`",
                                      "0x",
                                      "1u2u",
                                      "999999999999999999999",
                                      "f(,)",
                                      "[1,,2]",
                                      "a.b.(c)"};
    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        assert_int_equal(compiles(bad[i]), ERR_INVALID);
}

/* Results back to JSON. */

static void results_as_json(void **state)
{
    (void)state;
    struct bench b;
    struct buf text = {0};
    struct json *out = NULL;
    struct err why;
    bench_open(&b, CEL_COST_MAX);
    struct cel_value v = evaluate(&b,
                                  "{'a': self.spec.ports, 'b': [dyn(1.5), dyn(2u), dyn(null), dyn(b'hello')], 'c': "
                                  "dyn(duration('90s')), 'd': dyn(optional.none())}.transformMap(k, x, dyn(x))",
                                  NULL);
    assert_ok(cel_to_json(&b.run, &v, b.doc, &out, &why));
    json_print(out, &text);
    assert_string_equal(text.data, "{\"a\":[{\"name\":\"http\",\"port\":80},{\"name\":\"https\",\"port\":443}],"
                                   "\"b\":[1.5,2,null,\"aGVsbG8=\"],\"c\":\"90s\",\"d\":null}");
    v = evaluate(&b, "[1.0 / 0.0]", NULL);
    assert_int_equal(cel_to_json(&b.run, &v, b.doc, &out, &why), ERR_INVALID);
    assert_string_equal(why.message, "a value of type double has no form in JSON");
    buf_release(&text);
    bench_close(&b);
}

/* Authorizer. */

static void decide(void *impl, const struct cel_access *a, struct cel_decision *ret)
{
    (void)snprintf(impl, 200, "%.*s/%.*s %.*s %.*s/%.*s/%.*s %.*s %.*s", SLICE_ARGS(a->account_namespace),
                   SLICE_ARGS(a->account_name), SLICE_ARGS(a->verb), SLICE_ARGS(a->group), SLICE_ARGS(a->resource),
                   SLICE_ARGS(a->subresource), SLICE_ARGS(a->namespace), SLICE_ARGS(a->path));
    ret->allowed = slice_is(a->verb, "get");
    ret->reason = "by its verb";
    ret->error = slice_is(a->verb, "fail") ? "cannot tell" : NULL;
}

static void authorizer(void **state)
{
    (void)state;
    static const struct {
        const char *text, *asked;
    } cases[] = {
        {"authorizer.group('apps').resource('deployments').subresource('scale').namespace('n').check('get').allowed()",
         "/ get apps/deployments/scale n "},
        {"!authorizer.serviceAccount('n', 'robot').path('/healthz').check('put').allowed()",
         "n/robot put //  /healthz"},
        {"authorizer.path('/x').check('fail').errored() && authorizer.path('/x').check('fail').error() == 'cannot "
         "tell'",
         "/ fail //  /x"},
        {"authorizer.path('/x').check('get').reason() == 'by its verb'", "/ get //  /x"},
        {"authorizer.serviceAccount('n:a', 'b').path('/x').check('get').allowed()", NULL}, /* NULL: an error */
        {"authorizer.serviceAccount('n', 'a:b').path('/x').check('get').allowed()", NULL},
        {"authorizer.path(' ').check('get').allowed()", NULL},
        {"authorizer.group('').resource(' ').check('get').allowed()", NULL},
    };
    char asked[200];
    struct cel_authorizer host = {decide, asked};
    struct cel_variable variable = {.name = "authorizer"};
    assert_true(cel_type_named(SLICE("kubernetes.authorization.Authorizer"), &variable.type));
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct bench b;
        struct buf errors = {0};
        bench_open(&b, CEL_COST_MAX);
        struct cel_value v = cel_authorizer_value(&b.run, &host);
        if (cel_compile(slice_str(cases[i].text), &(struct cel_options){.variables = &variable, .variables_count = 1},
                        &b.program, &errors) != 0)
            fail_msg("%s", errors.data);
        v = cel_eval(&b.run, b.program, &v);
        if (cases[i].asked == NULL) {
            assert_int_equal(v.kind, CEL_ERROR);
        } else {
            assert_true(v.kind == CEL_BOOL && v.boolean);
            assert_string_equal(asked, cases[i].asked);
        }
        bench_close(&b);
    }
}

static void versions_and_lists(void **state)
{
    (void)state;
    static const char *const rules[] = {
        "semver('1.2.3').major() == 1 && semver('1.2.3').minor() == 2 && semver('1.2.3-a-b+c.01').patch() == 3",
        "semver('1.2.3+a') == semver('1.2.3+b') && semver('1.10.0').isGreaterThan(semver('1.9.0'))",
        "semver('v01.2', true) == semver('1.2.0') && semver('1.0.00-a', true) == semver('1.0.0-a')",
        "isSemver('1', true) && !isSemver('1', false) && !isSemver('', true) && !isSemver('1.0-a', true)",
        "['', 'v1.0.0', '1.0', '1.0.0-', '1.0.0+', '1.0.0-a..b', '1.0.0-01', '1..0', ' 1.0.0'].all(v, !isSemver(v))",
        /* the order of semver.org, section 11 */
        ("[['alpha', 'alpha.1', 'alpha.beta', 'beta', 'beta.2', 'beta.11', 'rc.1'].map(p, semver('1.0.0-' + p)) +"
         " [semver('1.0.0')]].all(l, l.all(i, a, l.all(k, b, a.compareTo(b) == (i < k ? -1 : i > k ? 1 : 0))))"),
        "self.spec.hosts.first().value() == 'a.example' && [1, 2].last().value() == 2 && ![].first().hasValue()",
        "optional.unwrap([optional.of(1), optional.none()]) == [1]",
        "[self.?no, self.?spec.name].unwrapOpt() == ['web-1']",
        "[1, 2, 3, 4].slice(1, 3) == [2, 3] && [].slice(0, 0) == [] && [1, 2].reverse() == [2, 1]",
        "[[1], [], [2, 3]].flatten() == [1, 2, 3] && [[[1]], [[2]]].flatten(2) == [1, 2] && [[1]].flatten(0) == [[1]]",
        "[1, 2, 1, 3, 2].distinct() == [1, 2, 3] && lists.range(3) == [0, 1, 2] && lists.range(-1) == []",
        "['b', 'c', 'a'].sort() == ['a', 'b', 'c'] && self.spec.hosts.reverse().sort() == self.spec.hosts",
        "self.spec.ports.sortBy(p, -p.port).map(p, p.name) == ['https', 'http']",
    };
    all_true(rules, ARRAY_LEN(rules), NULL);
    error_is("semver('1.02.3')", "Minor number must not contain leading zeroes \"02\"");
    error_is("semver('1.2.x')", "Invalid character(s) found in patch number \"x\"");
    error_is("[1].slice(0, 2)", "cannot slice(0, 2), list is length 1");
    error_is("[1].flatten(-1)", "level must be non-negative");
    error_is("[dyn(1), dyn('a')].sort()", "list elements must have the same type");
    error_is("self.spec.ports.sort()", "list elements must be comparable");
    error_is("lists.range(9223372036854775807)", "operation cancelled: actual cost limit exceeded");
    error_is("lists.range(708).sort()", "operation cancelled: actual cost limit exceeded");
    refused("Object{}", NULL,
            "ERROR: <input>:1:7: undeclared reference to 'Object' (in container '')\n | Object{}\n | ......^");
    assert_int_equal(cel_expression_since(SLICE("self.a.compareTo(quantity('1')) == 0")), 0);
    assert_int_equal(cel_expression_since(SLICE("self.a.all(v, isSemver(v))")), 34);
    assert_int_equal(cel_expression_since(SLICE("self.a.sortBy(e, e.b)[0].c")), 35);
}

static void device_selectors(void **state)
{
    (void)state;
    static const struct {
        const char *text, *outcome;
        uint64_t cost; /* by the rules of cel-go's estimator; 0: not compared */
    } cases[] = {
        {"device.driver == 'gpu.example'", "true", 4},
        {"device.attributes['gpu.example'].healthy", "true", 4},
        {"device.attributes['gpu.example'].model.lowerAscii() == 'a100'", "true", 12},
        {"device.attributes['other.example'].index == 1", "false", 5},
        {"device.attributes['gpu.example'].firmware.isGreaterThan(semver('1.2.0'))", "true", 6},
        {"device.capacity['gpu.example'].memory.compareTo(quantity('40Gi')) >= 0", "true", 7},
        {"cel.bind(a, device.attributes['gpu.example'], a.healthy && a.model.startsWith('A'))", "true", 18},
        {"['A100', 'H100'].exists(m, device.attributes['gpu.example'].model.contains(m))", "true", 43},
        {"device.attributes['none'].size() == 0 && !('none' in device.attributes)", "true", 0},
        {"device.attributes['none'].?a.orValue(false) || device.allowMultipleAllocations", "false", 0},
        {"lists.range(10).sortBy(e, -e)[0] == 9", "true", 397},
        {"device.attributes['none'].a", "no such key: a", 0},
        {"device.attributes['gpu.example'].model", "CEL result of type string could not be converted to bool", 0},
        {"lists.range(2000).all(a, lists.range(2000).size() > 0)", "operation cancelled: actual cost limit exceeded",
         0},
        {"device.driver", "must evaluate to bool or the unknown type, not string", 0},
        {"device.x", "compilation failed: ERROR: <input>:1:7: undefined field 'x'\n | device.x\n | ......^", 0},
    };
    struct json_doc *d = json_doc_new();
    struct json *device;
    assert_ok(
        json_parse(d,
                   SLICE("{\"attributes\": {\"model\": {\"string\": \"A100\"}, \"other.example/index\": {\"int\": 0},"
                         " \"gpu.example/healthy\": {\"bool\": true}, \"firmware\": {\"version\": \"1.10.0\"}},"
                         " \"capacity\": {\"memory\": {\"value\": \"80Gi\"}}}"),
                   &device, NULL));
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct device_selector *s = NULL;
        struct err why;
        bool matches = false;
        int code = device_selector_compile(slice_str(cases[i].text), &s, &why);
        if (code == 0)
            code = device_selector_matches(s, SLICE("gpu.example"), device, &matches, &why);
        assert_string_equal(code != 0 ? why.message : matches ? "true" : "false", cases[i].outcome);
        if (cases[i].cost > 0)
            assert_int_equal(device_selector_cost(s), cases[i].cost);
        device_selector_free(s);
    }
    json_doc_free(d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rules_over_json),
        cmocka_unit_test(rules_over_types),
        cmocka_unit_test(libraries),
        cmocka_unit_test(errors_at_run_time),
        cmocka_unit_test(errors_when_compiled),
        cmocka_unit_test(cost_is_counted),
        cmocka_unit_test(budget_ends_it),
        cmocka_unit_test(large_objects),
        cmocka_unit_test(deep_and_long),
        cmocka_unit_test(results_as_json),
        cmocka_unit_test(authorizer),
        cmocka_unit_test(versions_and_lists),
        cmocka_unit_test(device_selectors),
    };
    return RUN_TESTS(tests);
}
