/* Objects in, HAProxy's files out: no text of a user adds a line or a word. An input that begins with '[' is a JSON
 * list of objects. In any other, the first byte picks a place in the templates and the rest is the text for it. */
#include "tests/fuzz/fuzz.h"

#include "tests/fuzz/ingress_text.h"

#include <stdio.h>

static void fill_one_place(uint8_t choice, struct slice text, struct buf *out)
{
    size_t which = 1, place = choice / 2;
    while (place >= template_places(ingress_templates[which])) {
        place -= template_places(ingress_templates[which]);
        which = which + 1 == ARRAY_LEN(ingress_templates) ? 1 : which + 1;
    }
    buf_append_char(out, '[');
    template_fill(ingress_templates[0], 0, SIZE_MAX, text, false, out);
    buf_append_char(out, ',');
    template_fill(ingress_templates[which], 1, place, text, choice % 2 == 1, out);
    buf_append_char(out, ']');
}

static void check(const struct json *objects)
{
    struct ingress_text text;
    ingress_text_make(objects, "/state", &text);
    const struct slice fault = ingress_text_fault(&text, "/state");
    if (fault.data != NULL)
        PANIC("unexpected line: %.*s", SLICE_ARGS(fault));
    ingress_text_release(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf json = {0};
    struct json *objects = NULL;
    if (size == 0)
        return 0;
    if (data[0] == '[')
        buf_append(&json, data, size);
    else
        fill_one_place(data[0], slice_of(data + 1, size - 1), &json);
    struct json_doc *d = json_doc_new();
    if (json_parse(d, buf_slice(&json), &objects, NULL) == 0)
        check(objects);
    json_doc_free(d);
    buf_release(&json);
    return 0;
}

void fuzz_seeds(void (*add)(void *arg, const char *name, struct slice input), void *arg)
{
    struct buf input = {0};
    char name[32];
    for (uint8_t choice = 0; choice < 120; choice += 2) {
        buf_reset(&input);
        buf_printf(&input, "%c%s", choice, "a b\n'#");
        (void)snprintf(name, sizeof name, "text-%u", choice);
        add(arg, name, buf_slice(&input));
        buf_reset(&input);
        fill_one_place(choice, SLICE(""), &input);
        (void)snprintf(name, sizeof name, "objects-%u", choice);
        add(arg, name, buf_slice(&input));
    }
    buf_reset(&input);
    ingress_objects_with(SLICE("-x"), false, &input);
    add(arg, "all", buf_slice(&input));
    buf_release(&input);
}
