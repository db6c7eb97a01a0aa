/* Collects and prints the early removals of all hosts; see removed_early.h. */
#include "common/base.h"
#include "tools/keelson/health/removed_early.h"

#include <time.h>

#include <ctype.h>
#include <stdio.h>

#include "common/env/clock.h"
#include "tools/keelson/state/removals.h"

#define ENTRIES_OF_HOST_MAX 100

/* A node writes its own report, so the text may hold anything. */
static struct json *entry_new(struct json_doc *d, struct slice host, int64_t time_s, struct slice text)
{
    char time[TIME_TEXT_MAX], printable[ERR_MESSAGE_MAX] = "";
    time_format(time_s * 1000000, 0, time);
    for (size_t i = 0; i < MIN(text.size, sizeof printable - 1); i++)
        printable[i] = (char)(isprint((unsigned char)text.data[i]) ? text.data[i] : '?');

    struct json *entry = json_new_object(d);
    json_set_string(d, entry, "host", host);
    json_set_str(d, entry, "time", time);
    json_set_str(d, entry, "text", printable);
    return entry;
}

static void add_host(const struct health_probe *f, struct slice host, const struct json *entries, struct json *list)
{
    for (struct json_iterator i = json_iterate(entries); json_next(&i) && i.position <= ENTRIES_OF_HOST_MAX;) {
        const int64_t time_s = MIN(json_int_at(i.value, "time", 0), f->now_s);
        if (time_s > f->now_s - REMOVALS_SHOWN_S)
            json_append(list, entry_new(f->d, host, time_s, json_string_at(i.value, "text")));
    }
}

static void add_node(const struct health_probe *f, const struct json *node, struct json *list)
{
    const struct slice name = json_string_at(node, "metadata.name");
    if (!slice_is(name, f->host))
        add_host(f, name, json_get(health_probe_node_report(f, node), "removedEarly"), list);
}

struct json *removed_early_collect(const struct cluster *c, const struct health_probe *f)
{
    struct json *list = json_new_array(f->d);
    add_host(f, slice_str(f->host), removals_here(c, f->d), list);

    for (const struct member_state *m = f->masters.list; m < f->masters.list + f->masters.count; m++)
        if (strcmp(m->name, f->host) != 0)
            add_host(f, slice_str(m->name), json_get(health_probe_report(f, m), "removedEarly"), list);
    for (struct json_iterator i = json_iterate(f->nodes); json_next(&i);)
        add_node(f, i.value, list);
    return list;
}

void removed_early_print(const struct cluster *c, const struct health_probe *f)
{
    for (struct json_iterator i = json_iterate(removed_early_collect(c, f)); json_next(&i);)
        (void)printf("warning: removed early on %s at %s: %s\n", json_string_at(i.value, "host").data,
                     json_string_at(i.value, "time").data, json_string_at(i.value, "text").data);
}

void removed_early_print_here(const struct cluster *c)
{
    const struct health_probe f = {.d = json_doc_new(), .host = "this host", .now_s = time(NULL)};
    removed_early_print(c, &f);
    json_doc_free(f.d);
}
