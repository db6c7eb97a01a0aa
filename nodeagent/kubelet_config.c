/* Reads and prints a KubeletConfiguration; see kubelet_config.h. Each setting that takes effect is a row of
 * `settings`. */
#include "common/base.h"
#include "nodeagent/kubelet_config.h"

#include <stdlib.h>

#include "common/duration.h"
#include "common/encoding/json.h"
#include "common/encoding/yaml.h"
#include "common/kube/flags/flag_table.h"
#include "common/separated.h"

#define API_VERSION "kubelet.config.k8s.io/v1beta1"
#define KIND "KubeletConfiguration"

/* How the value of a setting becomes that of a flag. */
enum form {
    SCALAR,     /* as it is; 0, "0s" and "" stand for the default, as kubeadm writes them */
    EXACT,      /* as it is, also if it is 0 or "" */
    LIST,       /* [a, b] → a,b */
    PAIRS,      /* {a: 1} → a=1 */
    THRESHOLDS, /* {a: 1} → a<1 */
    TAINTS,     /* [{key, value, effect}] → key=value:effect */
    PERIODS,    /* [{priority, shutdownGracePeriodSeconds}] → priority=Ns */
    HOST,       /* these two rows of one flag give HOST:PORT */
    PORT,
};

static const struct setting {
    const char *path, *flag;
    enum form form;
    const char *fallback; /* for a HOST or PORT, when only the other is set */
} settings[] = {
    {"address", "listen", HOST, "0.0.0.0"},
    {"port", "listen", PORT, "10250"},
    {"healthzBindAddress", "listen-http", HOST, "127.0.0.1"},
    {"healthzPort", "listen-http", PORT, "10248"},
    {"allowedUnsafeSysctls", "allowed-unsafe-sysctls", LIST, NULL},
    {"clusterDNS", "cluster-dns", LIST, NULL},
    {"clusterDomain", "cluster-domain", SCALAR, NULL},
    {"containerLogMaxFiles", "container-log-max-files", SCALAR, NULL},
    {"containerLogMaxSize", "container-log-max-size", SCALAR, NULL},
    {"containerRuntimeEndpoint", "container-runtime-endpoint", SCALAR, NULL},
    {"enableSystemLogHandler", "enable-system-log-handler", EXACT, NULL},
    {"evictionHard", "eviction-hard", THRESHOLDS, NULL},
    {"evictionMaxPodGracePeriod", "eviction-max-pod-grace-period", SCALAR, NULL},
    {"evictionPressureTransitionPeriod", "eviction-pressure-transition-period", SCALAR, NULL},
    {"evictionSoft", "eviction-soft", THRESHOLDS, NULL},
    {"evictionSoftGracePeriod", "eviction-soft-grace-period", PAIRS, NULL},
    {"failSwapOn", "fail-swap-on", EXACT, NULL},
    {"fileCheckFrequency", "file-check-frequency", SCALAR, NULL},
    {"httpCheckFrequency", "http-check-frequency", SCALAR, NULL},
    {"imageGCHighThresholdPercent", "image-gc-high-threshold", EXACT, NULL},
    {"imageGCLowThresholdPercent", "image-gc-low-threshold", EXACT, NULL},
    {"imagePullCredentialsVerificationPolicy", "image-pull-credentials-verification-policy", SCALAR, NULL},
    {"imageServiceEndpoint", "image-service-endpoint", SCALAR, NULL},
    {"kubeReserved", "kube-reserved", PAIRS, NULL},
    {"maxPods", "max-pods", SCALAR, NULL},
    {"memorySwap.swapBehavior", "swap-behavior", SCALAR, NULL},
    {"nodeStatusUpdateFrequency", "node-status-update-frequency", SCALAR, NULL},
    {"podCIDR", "pod-cidr", SCALAR, NULL},
    {"podPidsLimit", "pod-max-pids", SCALAR, NULL},
    {"registerWithTaints", "register-with-taints", TAINTS, NULL},
    {"resolvConf", "resolv-conf", EXACT, NULL},
    {"runtimeRequestTimeout", "runtime-request-timeout", SCALAR, NULL},
    {"seccompDefault", "seccomp-default", EXACT, NULL},
    {"shutdownGracePeriod", "shutdown-grace-period", SCALAR, NULL},
    {"shutdownGracePeriodByPodPriority", "shutdown-grace-period-by-pod-priority", PERIODS, NULL},
    {"shutdownGracePeriodCriticalPods", "shutdown-grace-period-critical-pods", SCALAR, NULL},
    {"staticPodPath", "pod-manifest-path", SCALAR, NULL},
    {"staticPodURL", "manifest-url", SCALAR, NULL},
    {"systemReserved", "system-reserved", PAIRS, NULL},
    {"tlsCertFile", "server-cert", SCALAR, NULL},
    {"tlsCipherSuites", "tls-cipher-suites", LIST, NULL},
    {"tlsMinVersion", "tls-min-version", SCALAR, NULL},
    {"tlsPrivateKeyFile", "server-key", SCALAR, NULL},
};

/* The absent settings that stop the agent. Others are only warned of, so that a kubelet's file works as it is. */
#define ESSENTIAL "cpuManagerPolicy memoryManagerPolicy topologyManagerPolicy tracing"

/* --- reading --- */

struct reader {
    struct arena *arena;
    struct json_doc *doc;
    const struct json *config;
    struct kubelet_config result;
    struct buf ignored;
};

static bool is_unset(const struct json *v)
{
    const struct slice text = json_string(v);
    if (json_type(v) == JSON_STRING)
        return text.size == 0 || slice_is(text, "0s") || slice_is(text, "0");
    if (json_type(v) == JSON_NUMBER)
        return json_int_or(v, 1) == 0;
    return json_type(v) != JSON_BOOL && json_size(v) == 0;
}

/* False: it is no scalar, or has a character that would be read as a separator. */
static bool scalar_append(const struct json *v, const char *separators, struct buf *out)
{
    const struct slice text = json_type(v) == JSON_BOOL     ? slice_str(json_bool(v, false) ? "true" : "false")
                              : json_type(v) == JSON_NUMBER ? json_number_text(v)
                                                            : json_string(v);
    if (text.data == NULL)
        return false;
    const size_t before = out->size;
    buf_append_slice(out, text);
    return text.size == 0 || strcspn(out->data + before, separators) == text.size;
}

static bool element_append(enum form form, const struct json_iterator *at, struct buf *out)
{
    const struct json *v = at->value;
    if (form == PAIRS || form == THRESHOLDS) {
        buf_printf(out, "%.*s%c", SLICE_ARGS(at->key), form == PAIRS ? '=' : '<');
        return strcspn(at->key.data, ",=<") == at->key.size && scalar_append(v, ",", out);
    }
    if (form == PERIODS) {
        buf_printf(out, "%lld=%llds", (long long)json_int_at(v, "priority", 0),
                   (long long)json_int_at(v, "shutdownGracePeriodSeconds", 0));
        return json_type(v) == JSON_OBJECT;
    }
    if (form != TAINTS)
        return scalar_append(v, ",", out);
    bool is_valid = scalar_append(json_get(v, "key"), ",=:", out);
    buf_append_char(out, '=');
    is_valid &= json_get(v, "value") == NULL || scalar_append(json_get(v, "value"), ",:", out);
    buf_append_char(out, ':');
    return is_valid && scalar_append(json_get(v, "effect"), ",", out);
}

/* As for a kubelet, these two values disable a signal. */
static bool is_disabled(const struct json *threshold)
{
    return slice_is(json_string(threshold), "0%") || slice_is(json_string(threshold), "100%");
}

static bool elements_append(enum form form, const struct json *v, struct buf *out)
{
    const size_t before = out->size;
    bool is_valid = json_type(v) == (form == PAIRS || form == THRESHOLDS ? JSON_OBJECT : JSON_ARRAY);
    for (struct json_iterator at = json_iterate(v); is_valid && json_next(&at);) {
        if (form == THRESHOLDS && is_disabled(at.value))
            continue;
        buf_append_str(out, out->size > before ? "," : "");
        is_valid = element_append(form, &at, out);
    }
    return is_valid;
}

/* `host` is followed by the row of its port. The port 0 disables the listener. */
static bool address_append(const struct json *config, const struct setting *host, struct buf *out)
{
    const struct json *name = json_get(config, host->path), *port = json_get(config, host[1].path);
    const char *text = json_string(name).size > 0 ? json_string(name).data : host->fallback;
    if ((name != NULL && json_type(name) != JSON_STRING) || (port != NULL && json_type(port) != JSON_NUMBER))
        return false;
    if (json_int_or(port, 1) != 0)
        buf_printf(out, strchr(text, ':') != NULL ? "[%s]:%lld" : "%s:%lld", text,
                   (long long)json_int_or(port, strtoll(host[1].fallback, NULL, 10)));
    return true;
}

static void ignore(struct reader *r, const char *path)
{
    buf_printf(&r->ignored, "%s%s", r->ignored.size > 0 ? ", " : "", path);
}

static int setting_take(struct reader *r, const struct setting *s, const struct json *v, struct err *reterr)
{
    struct buf word = {0};
    const bool is_address = s->form == HOST || s->form == PORT;
    if (json_type(v) == JSON_NULL || (s->form == SCALAR && is_unset(v)))
        return 0;
    buf_printf(&word, "--%s=", s->flag);
    const bool is_valid = s->form == SCALAR || s->form == EXACT ? scalar_append(v, "", &word)
                          : is_address ? address_append(r->config, s->form == HOST ? s : s - 1, &word)
                                       : elements_append(s->form, v, &word);
    r->result.argv[r->result.argc++] = arena_strdup(r->arena, buf_slice(&word));
    buf_release(&word);
    return is_valid ? 0 : err_set(reterr, ERR_BAD_REQUEST, "%s has the wrong type or an invalid character", s->path);
}

static bool is_done_anyway(const struct flag_row *row, const struct json *v)
{
    SCOPED(buf_release) struct buf text = {0};
    const bool is_simple = json_type(v) == JSON_ARRAY ? elements_append(LIST, v, &text) : scalar_append(v, "", &text);
    return is_simple && flag_row_lists(row, buf_slice(&text));
}

/* For a setting that has no flag here. */
static int row_check(struct reader *r, const char *path, const struct flag_row *row, const struct json *v,
                     struct err *reterr)
{
    if (is_unset(v) || is_done_anyway(row, v))
        return 0;
    if (separated_has(SLICE(ESSENTIAL), ' ', row->field))
        return err_set(reterr, ERR_BAD_REQUEST, "%s: %.*s; remove the setting", path, SLICE_ARGS(row->reason));

    ignore(r, path);
    return 0;
}

/* Only a key without a dot can continue the path of a row. So each row is taken at most once. */
static int value_take(struct reader *r, const char *path, const struct json *v, struct err *reterr)
{
    for (size_t i = 0; i < ARRAY_LEN(settings); i++)
        if (strcmp(path, settings[i].path) == 0)
            return setting_take(r, &settings[i], v, reterr);
    struct flag_row row;
    if (flag_table_field("kubelet", slice_str(path), &row) &&
        (json_type(v) != JSON_OBJECT || row.support == SUPPORT_ABSENT))
        return row_check(r, path, &row, v, reterr);
    if (json_type(v) != JSON_OBJECT && !is_unset(v))
        ignore(r, path);
    int rv = 0;
    for (struct json_iterator at = json_iterate(json_type(v) == JSON_OBJECT ? v : NULL); rv == 0 && json_next(&at);) {
        const char *below = arena_printf(r->arena, "%.200s%s%.200s", path, *path == '\0' ? "" : ".", at.key.data);
        if (at.key.size == 0 || strcspn(at.key.data, ".") < at.key.size)
            ignore(r, below);
        else
            rv = value_take(r, below, at.value, reterr);
    }
    return rv;
}

static int config_parse(struct reader *r, struct slice text, struct err *reterr)
{
    SCOPED(buf_release) struct buf json = {0}, repeated = {0};
    struct json *config = NULL;
    int rv = yaml_to_json(text, &json, reterr);
    if (rv == 0)
        rv = json_parse(r->doc, buf_slice(&json), &config, reterr);
    if (rv == 0 && (!slice_is(json_string_at(config, "kind"), KIND) ||
                    !slice_is(json_string_at(config, "apiVersion"), API_VERSION)))
        rv = err_set(reterr, ERR_BAD_REQUEST, "the file is not a " KIND " of " API_VERSION);
    if (rv == 0 && json_duplicate(config, &repeated))
        rv = err_set(reterr, ERR_BAD_REQUEST, "%s is set twice", repeated.data);
    r->config = config;
    return rv;
}

int kubelet_config_read(struct slice text, struct arena *arena, struct kubelet_config *ret, struct err *reterr)
{
    struct reader r = {.arena = arena, .doc = json_doc_new()};
    r.result.argv = arena_alloc(arena, (1 + ARRAY_LEN(settings)) * sizeof *r.result.argv);
    r.result.argv[r.result.argc++] = "nodeagent";
    int rv = config_parse(&r, text, reterr);
    if (rv == 0)
        rv = value_take(&r, "", r.config, reterr);
    r.result.ignored = r.ignored.size == 0 ? NULL : arena_strdup(arena, buf_slice(&r.ignored));
    if (rv == 0)
        *ret = r.result;
    buf_release(&r.ignored);
    json_doc_free(r.doc);
    return rv;
}

/* --- printing --- */

static struct json *element_of(struct json_doc *d, enum form form, struct slice text)
{
    if (form == LIST)
        return json_new_string(d, text);
    struct json *element = json_new_object(d);
    if (form == PERIODS) {
        SCOPED_TEXT char *period = mem_slice_dup(slice_from(text, slice_find(text, '=') + 1));
        json_set_int(d, element, "priority", strtoll(text.data, NULL, 10));
        json_set_int(d, element, "shutdownGracePeriodSeconds", duration_parse_s(period, INT32_MAX));
        return element;
    }
    struct slice value = slice_cut(&text, ':');
    json_set_string(d, element, "key", slice_cut(&value, '='));
    if (value.size > 0)
        json_set_string(d, element, "value", value);
    json_set_string(d, element, "effect", text);
    return element;
}

static struct json *value_of_text(struct json_doc *d, enum form form, const char *text)
{
    const char *colon = strrchr(text, ':');
    const size_t bracket = *text == '[' ? 1 : 0;
    if (form == SCALAR || form == EXACT)
        return json_new_str(d, text);
    if (form == HOST)
        return colon == NULL ? NULL
                             : json_new_string(
                                   d, slice_of(text + bracket, MAX((size_t)(colon - text), 2 * bracket) - 2 * bracket));
    if (form == PORT)
        return json_new_int(d, colon == NULL ? 0 : strtoll(colon + 1, NULL, 10));
    const bool is_map = form == PAIRS || form == THRESHOLDS;
    struct json *all = is_map ? json_new_object(d) : json_new_array(d);
    for (struct slice rest = slice_str(text); rest.size > 0;) {
        struct slice one = slice_cut(&rest, ',');
        const struct slice key = is_map ? slice_cut(&one, form == PAIRS ? '=' : '<') : one;
        if (is_map)
            json_set_slice(d, all, slice_trim(key), json_new_string(d, slice_trim(one)));
        else
            json_append(all, element_of(d, form, one));
    }
    return all;
}

/* NULL: the flag is not set. */
static struct json *value_of(struct json_doc *d, enum form form, const struct flag *f)
{
    if (f->type == FLAG_BOOL)
        return json_new_bool(d, *(const bool *)f->target);
    if (f->type == FLAG_INT)
        return json_new_int(d, *(const int64_t *)f->target);
    if (f->type == FLAG_TEXT) {
        const char *text = *(const char *const *)f->target;
        return text == NULL || !json_utf8(slice_str(text)) ? NULL : value_of_text(d, form, text);
    }
    ASSERT(f->type == FLAG_MS);
    const unsigned ms = *(const unsigned *)f->target;
    SCOPED_TEXT char *text = ms % 1000 == 0 ? mem_printf("%us", ms / 1000) : mem_printf("%ums", ms);
    return json_new_str(d, text);
}

void kubelet_config_print(const struct flag *flags, struct buf *out)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *all = json_new_object(d), *config = json_ensure_object(d, all, "kubeletconfig");
    json_set_str(d, config, "apiVersion", API_VERSION);
    json_set_str(d, config, "kind", KIND);
    for (size_t i = 0; i < ARRAY_LEN(settings); i++) {
        const struct flag *f = flags;
        while (f->name != NULL && strcmp(f->name, settings[i].flag) != 0)
            f++;
        ASSERT(f->name != NULL);
        struct json *value = value_of(d, settings[i].form, f);
        char *path = mem_strdup(settings[i].path), *dot = strrchr(path, '.');
        if (dot != NULL)
            *dot = '\0';
        if (value != NULL)
            json_set(d, dot == NULL ? config : json_ensure_object(d, config, path), dot == NULL ? path : dot + 1,
                     value);
        mem_free(path);
    }
    json_print(all, out);
}
