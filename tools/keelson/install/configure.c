/* Brings the given settings into an installation; see configure.h. */
#include "common/base.h"
#include "tools/keelson/install/configure.h"

#include <stdio.h>

#include "common/kube/flags/flag_table.h"
#include "common/kube/node_ports.h"
#include "common/mem.h"
#include "tools/keelson/process/distribution.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/state/generated.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/install/ranges.h"
#include "tools/keelson/install/cluster_settings.h"

/* --- flags and the file --- */

struct flag_targets {
    const char *file;
    struct {
        const char *text;
        struct buf list;
        bool on;
    } of[SETTINGS_MAX];
};

/* A joining master has no use for the flags of the masters' settings. */
static bool has_flag(const struct setting *s, bool joins)
{
    return s->flag != NULL && (!joins || s->scope != SCOPE_CLUSTER || (s->roles & ON_NODE) != 0);
}

static void make_flags(const struct flag *own, bool joins, struct flag_targets *t, struct flag ret[KEELSON_FLAGS_MAX])
{
    size_t n = 0;
    for (; own[n].name != NULL; n++)
        ret[n] = own[n];
    ret[n++] = (struct flag){.name = "config",
                             .type = FLAG_TEXT,
                             .target = &t->file,
                             .help = "YAML file with this host's settings; a flag overrides it"};
    for (size_t i = 0; settings[i].key != NULL; i++) {
        const struct setting *s = &settings[i];
        if (!has_flag(s, joins))
            continue;
        ASSERT(n + 1 < KEELSON_FLAGS_MAX);
        ret[n++] = s->type == SETTING_BOOL ? (struct flag){s->flag, FLAG_BOOL, &t->of[i].on, s->help, 0, NULL}
                   : setting_is_list(s)    ? (struct flag){s->flag, FLAG_LIST, &t->of[i].list, s->help, 0, NULL}
                                           : (struct flag){s->flag, FLAG_TEXT, &t->of[i].text, s->help, 0, NULL};
    }
    ret[n] = (struct flag){0};
}

/* `again` was parsed with all booleans true at first. So a boolean is given if both agree, even as --flag=false. */
static int give_flags(const struct flag_targets *t, const struct flag_targets *again, struct config *g,
                      struct err *reterr)
{
    int rv = 0;
    for (size_t i = 0; rv == 0 && settings[i].key != NULL; i++) {
        const char *text = setting_is_list(&settings[i]) ? t->of[i].list.data : t->of[i].text;
        if (t->of[i].on == again->of[i].on)
            text = t->of[i].on ? "true" : "false";
        if (text != NULL)
            rv = config_give_flag(g, &settings[i], text, reterr);
    }
    return rv;
}

int configure_read(const char *file, struct config *g, struct err *reterr)
{
    g->file = file;
    const int rv = text_file_read(file, &g->source, reterr);
    return rv == 0 ? config_parse(g, reterr) : rv;
}

static void set_options(const struct config *g, struct install_options *o)
{
    const char *directory = config_value(g, setting_find("dataDir")), *pods = config_value(g, setting_find("pods"));
    o->config = g;
    o->directory = directory == NULL ? KEELSON_STATE_DIR : directory;
    o->host = config_value(g, setting_find("host"));
    o->address = config_value(g, setting_find("address"));
    o->node = pods != NULL && setting_is_true(slice_str(pods));
}

int configure_take_flags(struct keelson_args a, const struct flag *own, struct config *g, struct install_options *o,
                         struct flags_result *ret, struct err *reterr)
{
    struct flag flags[KEELSON_FLAGS_MAX];
    struct flag_targets t = {0}, again = {0};
    struct flags_result unused = {0};
    for (size_t i = 0; i < SETTINGS_MAX; i++)
        again.of[i].on = true;
    *ret = (struct flags_result){0};
    make_flags(own, g->joins, &t, flags);
    int rv = take_flags(a, flags, ret, reterr);
    make_flags(own, g->joins, &again, flags);
    if (rv == 0)
        rv = take_flags(a, flags, &unused, reterr);
    if (rv == 0)
        rv = give_flags(&t, &again, g, reterr);
    if (rv == 0 && t.file != NULL)
        rv = configure_read(t.file, g, reterr);
    set_options(g, o);
    for (size_t i = 0; i < SETTINGS_MAX; i++) {
        buf_release(&t.of[i].list);
        buf_release(&again.of[i].list);
    }
    flags_release(&unused);
    if (rv != 0) {
        flags_release(ret);
        config_release(g);
    }
    return rv;
}

/* --- checks --- */

/* With --help, a program parses its flags and then only prints its help. `value` may be NULL. */
static int ask_program(const char *program, const char *flag, const char *value, struct err *reterr)
{
    static const char marker[] = " failed: ";
    struct err why;
    if (host_run(&why, program, "--help", flag, value, NULL) == 0)
        return 0;
    const char *output = strstr(why.message, marker);
    output = output == NULL || output[strlen(marker)] == '\0' ? why.message : output + strlen(marker);
    return err_set(reterr, ERR_BAD_REQUEST, "%.*s", (int)strcspn(output, "\n"), output);
}

/* Checks the flag `item`. If it takes the next item as its value, moves `rest` past that. Returns the number of items. */
static int check_flag(const char *program, const struct buf *item, struct slice *rest, struct err *reterr)
{
    struct buf value = {0};
    if (item->data[0] != '-' || item->data[strspn(item->data, "-")] == '\0')
        return err_set(reterr, ERR_BAD_REQUEST, "\"%.100s\" is neither a flag nor the value of one: write --FLAG=VALUE",
                       item->data);
    if (item->data[strcspn(item->data, " =")] == ' ')
        return err_set(reterr, ERR_BAD_REQUEST, "\"%.100s\" is one argument: write --FLAG=VALUE", item->data);
    int rv = ask_program(program, item->data, NULL, reterr);
    if (rv == 0)
        return 1;
    if (strchr(item->data, '=') == NULL && list_next(rest, &value))
        rv = ask_program(program, item->data, value.data, reterr);
    buf_release(&value);
    return rv == 0 ? 2 : rv;
}

/* The process logs the same, but the operator is here. */
static void warn_of_flag(const struct setting *s, const char *argument)
{
    struct slice word = slice_str(argument + strspn(argument, "-"));
    struct flag_row row;
    if (flag_table_flag(flag_table_counterpart(s->restarts), slice_cut(&word, '='), &row) && row.reason.size > 0)
        (void)fprintf(stderr, "keelson: warning: %s: --%.*s %s: %.*s\n", s->key, SLICE_ARGS(row.flag),
                      row.support == SUPPORT_FULL ? "differs from Kubernetes" : "has no effect",
                      SLICE_ARGS(row.reason));
}

static int check_arguments(const struct config *g, const struct setting *s, const struct cluster *c, struct err *reterr)
{
    SCOPED_TEXT char *program = mem_printf("%s/%s", c->programs, s->restarts);
    SCOPED(buf_release) struct buf item = {0};
    int count = 0, index = 0;
    for (struct slice rest = slice_str(setting_field(s, c)); count >= 0 && list_next(&rest, &item);) {
        index += count;
        count = check_flag(program, &item, &rest, reterr);
        if (count > 0 && config_value(g, s) != NULL)
            warn_of_flag(s, item.data);
    }
    char room[DECIMAL_TEXT_SIZE];
    return count >= 0 ? 0 : config_blame(g, s, decimal_text(index, room).data, reterr);
}

static void warn_of_idle_balancer(const struct config *g, const struct cluster *c)
{
    const struct setting *s = setting_find("nodeLoadBalancer");
    struct err why;
    if (config_value(g, s) == NULL || !c->node_load_balancer ||
        (!c->disable_service_proxy && !plan_has_address_pool(c)))
        return;
    (void)err_set(&why, ERR_BAD_REQUEST, "has no effect with %s",
                  c->disable_service_proxy ? "disable.serviceProxy" : "--load-balancer-addresses");
    (void)config_blame(g, s, NULL, &why);
    (void)fprintf(stderr, "keelson: warning: %s\n", why.message);
}

static void warn_of_idle_settings(const struct config *g, const struct cluster *c)
{
    warn_of_idle_balancer(g, c);
    for (const struct setting *s = settings; s->key != NULL; s++) {
        struct err why;
        if (config_value(g, s) == NULL || (s->roles & host_roles(c)) != 0)
            continue;
        (void)err_set(&why, ERR_BAD_REQUEST, "has no effect on %s",
                      c->host.witness          ? "a witness"
                      : !cluster_has_master(c) ? "a node"
                                               : "a master without pods");
        (void)config_blame(g, s, NULL, &why);
        (void)fprintf(stderr, "keelson: warning: %s\n", why.message);
    }
}

static void warn_of_node_ports(const struct config *g)
{
    const char *given = config_value(g, setting_find("nodePortRange"));
    struct node_ports range, usual;
    if (given == NULL || !node_ports_read(slice_str(given), &range))
        return;

    const bool is_valid = node_ports_read(SLICE(NODE_PORTS_DEFAULT), &usual);
    ASSERT(is_valid);
    if (range.first < usual.first || range.last > usual.last)
        (void)fprintf(stderr,
                      "keelson: warning: nodePortRange: a node port outside " NODE_PORTS_DEFAULT
                      " can collide with a LoadBalancer Service, the ingress (80, 443) or a Gateway (from 61000): "
                      "give Services only ports that are free on the nodes\n");
}

int configure_check_arguments(const struct config *g, const struct cluster *c, struct err *reterr)
{
    int rv = 0;
    for (const struct setting *s = settings; rv == 0 && s->key != NULL; s++)
        if (s->is_arguments && (s->roles & host_roles(c)) != 0)
            rv = check_arguments(g, s, c, reterr);
    return rv;
}

int configure_check(const struct config *g, const struct cluster *c, struct err *reterr)
{
    int rv = config_check_together(g, c, reterr);
    if (rv == 0)
        rv = configure_check_arguments(g, c, reterr);
    if (rv == 0 && strcmp(c->pod_network, "wireguard") == 0 && !c->host.witness &&
        host_run(NULL, "wg", "--version", NULL) != 0) {
        (void)err_set(reterr, ERR_NOT_FOUND, "wireguard needs the program wg: %s",
                      install_advice("wireguard-tools", (char[INSTALL_ADVICE_MAX]){0}));
        rv = config_blame(g, setting_find("podNetwork"), NULL, reterr);
    }
    if (rv == 0) {
        warn_of_idle_settings(g, c);
        warn_of_node_ports(g);
    }
    return rv;
}

/* --- init and join --- */

int configure_plan(const struct config *g, struct cluster *c, struct err *reterr)
{
    struct err why;
    if (g != NULL) {
        config_overlay(g, c);
        const int rv = configure_check(g, c, reterr);
        if (rv != 0)
            return rv;
    }
    if (g != NULL && !g->joins && ranges_overlap_host(c, &why) != OVERLAP_NONE)
        return err_set(reterr, ERR_CONFLICT, "%s: choose other ranges with --cluster-cidr and --service-cidr",
                       why.message);
    c->host.units = units_possible(c->directory, &why);
    c->kept = !c->host.units; /* systemd restarts processes itself */
    if (!c->host.units)
        (void)printf("this host gets no systemd units, because %s: after a boot, start it with keelson start\n",
                     why.message);
    return 0;
}

static int compare(const struct config *g, const struct cluster *c, const char *owner, struct err *reterr)
{
    struct config as_given = *g;
    struct cluster wanted = *c;
    as_given.joins = false;
    config_overlay(&as_given, &wanted);
    for (const struct setting *s = settings; s->key != NULL; s++) {
        struct buf has = {0};
        if (config_value(g, s) == NULL || !setting_differs(s, c, &wanted))
            continue;
        setting_get(s, c, &has);
        (void)err_set(reterr, ERR_CONFLICT, "%s has \"%.200s\": %s", owner, has.data,
                      s->fixed ? "this cannot change after keelson init, not even with keelson config apply"
                               : "leave the setting out here, and change it with keelson config apply");
        buf_release(&has);
        return config_blame(g, s, NULL, reterr);
    }
    return 0;
}

int configure_compare(const struct config *g, const struct cluster *c, struct err *reterr)
{
    return g == NULL ? 0 : compare(g, c, "this host is installed, and", reterr);
}

/* The token may be older than the last change. */
static int take_published(struct api *a, struct cluster *c, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct cluster_settings published;
    int rv = cluster_settings_fetch(a, c, d, &published, reterr);
    if (rv == 0)
        rv = cluster_settings_take_newer(&published, c, reterr);
    return rv;
}

int configure_join(struct api *a, const struct config *g, struct cluster *c, struct err *reterr)
{
    int rv = cluster_has_master(c) ? take_published(a, c, reterr)
             : c->host.witness     ? 0
                                   : cluster_settings_network_learn(a, c, reterr);
    if (rv == 0 && g != NULL)
        rv = compare(g, c, "the cluster", reterr);
    if (rv == 0)
        rv = ranges_admit_host(c, reterr);
    return rv == 0 ? generated_write(c, reterr) : rv;
}
