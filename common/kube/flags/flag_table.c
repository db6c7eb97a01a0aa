/* Reads the embedded table; see flag_table.h. */
#include "common/base.h"
#include "common/kube/flags/flag_table.h"

#include "common/duration.h"
#include "common/separated.h"

/* ccache:disable, because it does not notice that an embedded file has changed. */
static const unsigned char flag_table_text[] = {
#embed "table.txt"
};

static const struct {
    const char *component, *program;
} counterparts[] = {
    {"apiserver", "kube-apiserver"}, {"controllers", "kube-controller-manager"},
    {"scheduler", "kube-scheduler"}, {"nodeagent", "kubelet"},
    {"netproxy", "kube-proxy"},
};

static enum flag_support support_of(struct slice word)
{
    if (slice_is(word, "supported"))
        return SUPPORT_FULL;
    if (slice_is(word, "needless"))
        return SUPPORT_NEEDLESS;

    ASSERT(slice_is(word, "absent"));
    return SUPPORT_ABSENT;
}

static struct flag_row row_of(struct slice heading, struct slice word)
{
    struct flag_row row = {.support = support_of(slice_cut(&heading, ':')), .values = word};
    row.reason = slice_trim(heading);
    row.form = slice_cut(&row.values, '=');
    row.field = slice_cut(&row.form, '>');
    row.ours = slice_cut(&row.form, ':');

    if (slice_has_prefix(row.field, SLICE("--")))
        row.flag = slice_from(slice_cut(&row.field, '/'), 2);
    row.is_boolean = slice_has_suffix(row.flag, SLICE("?"));
    row.flag.size -= row.is_boolean;

    if (row.support == SUPPORT_FULL && row.ours.size == 0)
        row.ours = row.flag;
    return row;
}

static bool find_in_line(struct slice heading, struct slice line, struct slice name, bool is_flag, struct flag_row *ret)
{
    if (memmem(line.data, line.size, name.data, name.size) == NULL)
        return false;

    while (line.size > 0) {
        const struct flag_row row = row_of(heading, slice_cut(&line, ' '));
        if (slice_equal(is_flag ? row.flag : row.field, name)) {
            *ret = row;
            return true;
        }
    }
    return false;
}

static bool find(const char *program, struct slice name, bool is_flag, struct flag_row *ret)
{
    if (program == NULL || name.size == 0)
        return false;

    struct slice heading = {0};
    bool applies = false;
    for (struct slice rest = slice_of(flag_table_text, sizeof flag_table_text); rest.size > 0;) {
        const struct slice line = slice_cut(&rest, '\n');
        if (slice_has_prefix(line, SLICE("[")))
            applies = separated_has(slice_of(line.data + 1, line.size - 2), ' ', slice_str(program));
        else if (!slice_has_prefix(line, SLICE(" ")))
            heading = line;
        else if (applies && find_in_line(heading, slice_trim(line), name, is_flag, ret))
            return true;
    }
    return false;
}

bool flag_table_flag(const char *program, struct slice flag, struct flag_row *ret)
{
    return find(program, flag, true, ret);
}

bool flag_table_field(const char *program, struct slice path, struct flag_row *ret)
{
    return find(program, path, false, ret);
}

const char *flag_table_counterpart(const char *component)
{
    for (size_t i = 0; i < ARRAY_LEN(counterparts); i++)
        if (strcmp(counterparts[i].component, component) == 0)
            return counterparts[i].program;
    return NULL;
}

const char *flag_table_owner(struct slice flag)
{
    struct flag_row row;
    for (size_t i = 0; i < ARRAY_LEN(counterparts); i++)
        if (flag_table_flag(counterparts[i].program, flag, &row) && row.support == SUPPORT_FULL)
            return counterparts[i].component;
    return NULL;
}

/* "5m0s" is "5m". */
static bool has_value(struct slice values, struct slice item)
{
    while (values.data != NULL) {
        const struct slice value = slice_cut(&values, '|');
        int64_t value_ns, item_ns;
        if (slice_equal(value, item.size > 0 ? item : SLICE("\"\"")) ||
            (duration_parse_ns(value, &value_ns) && duration_parse_ns(item, &item_ns) && value_ns == item_ns))
            return true;
    }
    return false;
}

bool flag_row_lists(const struct flag_row *row, struct slice value)
{
    do {
        if (!has_value(row->values, slice_cut(&value, ',')))
            return false;
    } while (value.size > 0);
    return true;
}
