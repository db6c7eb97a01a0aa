/* What lets pods, nodes and people in: every namespace has an account and the authority, tokens and certificates are
 * there for whom they should be, and go when their time is over and not before. */
#ifndef TESTS_UNIT_CONTROLLERS_SIM_CONTROLLERS_SIM_ACCESS_H
#define TESTS_UNIT_CONTROLLERS_SIM_CONTROLLERS_SIM_ACCESS_H

#include "tests/unit/controllers/sim/controllers_sim.h"

#include "common/encoding/base64.h"
#include "tests/support/api/csr_samples.h"

#define PARTS 3
#define HOUR_US (3600 * 1000000LL)

static void access_begin(struct world *w)
{
    post(w, "/apis/rbac.authorization.k8s.io/v1/clusterroles",
         "{'metadata':{'name':'sum'},'rules':[],'aggregationRule':{'clusterRoleSelectors':[{'matchLabels':{'part':'yes'"
         "}}]}}");
    for (int i = 0; i < PARTS; i++)
        post(w, "/apis/rbac.authorization.k8s.io/v1/clusterroles",
             "{'metadata':{'name':'part-%d','labels':{'part':'yes'}},'rules':[]}", i);
}

static void make_token(struct world *w)
{
    (void)try(w,
              "{'metadata':{'name':'robot-token','annotations':{'kubernetes.io/service-account.name':'robot'}},'type':"
              "'kubernetes.io/service-account-token'}",
              "POST " CORE "/secrets");
}

static void change_accounts(struct world *w)
{
    static const char *const namespaces[] = {"default", "kube-system", "tight"};
    const char *namespace = namespaces[below(&w->sim, ARRAY_LEN(namespaces))];
    (void)try(w, "", "DELETE /api/v1/namespaces/%s/serviceaccounts/default", namespace);
    if (chance(w, 2))
        (void)try(w, "", "DELETE /api/v1/namespaces/%s/configmaps/kube-root-ca.crt", namespace);
    else
        (void)try(w, "{'data':{'ca.crt':'forged','more':'x'}}",
                  "PATCH /api/v1/namespaces/%s/configmaps/kube-root-ca.crt", namespace);
    if (chance(w, 2))
        (void)try(w, "{'metadata':{'name':'robot'}}", "POST " CORE "/serviceaccounts");
    else
        (void)try(w, "", "DELETE " CORE "/serviceaccounts/robot");
    make_token(w);
}

static void change_bootstrap_tokens(struct world *w)
{
    char until[TIME_TEXT_MAX], body[512];
    time_format(now_us(w) + (int64_t)(5 + below(&w->sim, 60)) * 1000000, 0, until);
    (void)snprintf(body, sizeof body,
                   "{'metadata':{'name':'bootstrap-token-aaaaa%u'},'type':'bootstrap.kubernetes.io/"
                   "token','stringData':{'token-id':"
                   "'aaaaa%u','token-secret':'0123456789abcdef','expiration':'%s'}}",
                   w->round, w->round, until);
    (void)try(w, body, "POST /api/v1/namespaces/kube-system/secrets");
    (void)snprintf(body, sizeof body, "{'stringData':{'expiration':'%s'}}", until);
    (void)try(w, body, "PATCH /api/v1/namespaces/kube-system/secrets/bootstrap-token-aaaaa%u",
              w->round - 1); /* more time */
}

static void change_roles(struct world *w)
{
    char body[256];
    (void)snprintf(
        body, sizeof body,
        "{'metadata':{'labels':{'part':'%s'}},'rules':[{'verbs':['get'],'apiGroups':[''],'resources':['r%u']}]}",
        chance(w, 3) ? "no" : "yes", (unsigned)below(&w->sim, 4));
    (void)try(w, body, "PATCH /apis/rbac.authorization.k8s.io/v1/clusterroles/part-%u",
              (unsigned)below(&w->sim, PARTS));
}

static void ask_for_certificate(struct world *w, const char *name, const char *pem, const char *signer)
{
    struct buf request = {0};
    base64_append(&request, slice_str(pem));
    post(w, "/apis/certificates.k8s.io/v1/certificatesigningrequests",
         "{'metadata':{'name':'%s-%u'},'spec':{'signerName':'kubernetes.io/%s','usages':['client auth','digital "
         "signature'],'request':'%s'}}",
         name, w->round, signer, request.data);
    buf_release(&request);
}

/* A node's request is for the controllers to decide, the other one for a person, who takes his time. */
static void change_certificates(struct world *w)
{
    char body[256];
    ask_for_certificate(w, "node", CSR_NODE, "kube-apiserver-client-kubelet");
    ask_for_certificate(w, "jane", CSR_CLIENT, "kube-apiserver-client");
    if (w->round == 0)
        return;
    (void)snprintf(body, sizeof body, "{'status':{'conditions':[{'type':'%s','status':'True','reason':'x'}]}}",
                   chance(w, 2) ? "Approved" : "Denied");
    (void)try(w, body, "PATCH /apis/certificates.k8s.io/v1/certificatesigningrequests/jane-%u/approval", w->round - 1);
}

/* In the end there is an account with a token. */
static void access_finish(struct world *w)
{
    (void)try(w, "{'metadata':{'name':'robot'}}", "POST " CORE "/serviceaccounts");
    make_token(w);
}

static void access_change(struct world *w)
{
    change_accounts(w);
    change_bootstrap_tokens(w);
    change_roles(w);
    change_certificates(w);
}

static int64_t token_until_us(const struct seen *secret)
{
    struct buf text = {0};
    int64_t us = 0;
    assert_ok(base64_decode(json_string_at(secret->tree, "data.expiration"), &text));
    assert_ok(time_parse(buf_slice(&text), &us));
    buf_release(&text);
    return us;
}

static const struct json *decision_of(const struct seen *csr)
{
    const struct json *approved = condition_in(csr->tree, "Approved");
    return approved != NULL ? approved : condition_in(csr->tree, "Denied");
}

static void access_judge(struct world *w, enum kind kind, const struct seen *o)
{
    struct slice name = name_of(o), uid = annotation_of(o, "kubernetes.io/service-account.uid");
    if (kind == SECRETS && o->gone && slice_has_prefix(name, SLICE("bootstrap-token-")) &&
        token_until_us(o) > now_us(w))
        broken(&w->sim, "%.*s goes before its end", SLICE_ARGS(name));
    const struct seen *robot = find(w, ACCOUNTS, "default/robot");
    if (kind == SECRETS && o->gone && slice_is(name, "robot-token") && uid.size > 0 && robot != NULL &&
        slice_equal(uid, uid_of(robot)))
        broken(&w->sim, "a token goes before its account");
    if (kind != CSRS)
        return;
    if (json_at(o->tree, "status.certificate") != NULL && !holds_condition(o->tree, "Approved"))
        broken(&w->sim, "%.*s has a certificate that nobody approved", SLICE_ARGS(name));
    if (o->before != NULL && json_at(o->before, "status.certificate") != NULL &&
        !json_equal(json_at(o->before, "status.certificate"), json_at(o->tree, "status.certificate")))
        broken(&w->sim, "%.*s has a second certificate", SLICE_ARGS(name));
    if (o->gone && now_us(w) < time_at(decision_of(o), "lastUpdateTime") + HOUR_US)
        broken(&w->sim, "%.*s goes within the hour", SLICE_ARGS(name));
}

static const char *accounts_left(struct world *w)
{
    struct seen *o;
    for (size_t at = 0; (o = next(w, NAMESPACES, &at)) != NULL;) {
        struct slice name = name_of(o);
        const struct seen *ca = find(w, CONFIGMAPS, "%.*s/kube-root-ca.crt", SLICE_ARGS(name));
        const struct json *data = ca == NULL ? NULL : json_at(ca->tree, "data");
        if (find(w, ACCOUNTS, "%.*s/default", SLICE_ARGS(name)) == NULL)
            return because(w, "%.*s has no account", SLICE_ARGS(name));
        if (json_size(data) != 1 || !slice_is(json_string(json_get(data, "ca.crt")), "PEM"))
            return because(w, "%.*s does not have the authority", SLICE_ARGS(name));
    }
    const struct seen *robot = find(w, ACCOUNTS, "default/robot"), *token = find(w, SECRETS, "default/robot-token");
    if (token != NULL && (robot == NULL || json_at(token->tree, "data.token") == NULL ||
                          !slice_equal(annotation_of(token, "kubernetes.io/service-account.uid"), uid_of(robot))))
        return robot == NULL ? "a token has outlived its account" : "an account's Secret has no token of its own";
    return NULL;
}

/* The rules of its parts by their names, each once. */
static const char *roles_left(struct world *w)
{
    char wanted[64] = "", is[64] = "";
    for (int i = 0; i < PARTS; i++) {
        const struct seen *part = find(w, ROLES, "part-%d", i);
        struct slice resource =
            json_string(json_element(json_get(json_element(json_at(part->tree, "rules"), 0), "resources"), 0));
        char one[16];
        (void)snprintf(one, sizeof one, "%.*s ", SLICE_ARGS(resource));
        if (resource.size > 0 && slice_is(label_of(part, "part"), "yes") && strstr(wanted, one) == NULL)
            (void)strncat(wanted, one, sizeof wanted - strlen(wanted) - 1);
    }
    struct json_iterator i = json_iterate(json_at(find(w, ROLES, "sum")->tree, "rules"));
    while (json_next(&i))
        (void)snprintf(is + strlen(is), sizeof is - strlen(is), "%.*s ",
                       SLICE_ARGS(json_string(json_element(json_get(i.value, "resources"), 0))));
    return strcmp(wanted, is) == 0 ? NULL : because(w, "the sum of the roles is %s, not %s", is, wanted);
}

static const char *access_left(struct world *w)
{
    struct seen *o;
    const char *why = accounts_left(w);
    why = why != NULL ? why : roles_left(w);
    for (size_t at = 0; (o = next(w, SECRETS, &at)) != NULL;)
        if (slice_has_prefix(name_of(o), SLICE("bootstrap-token-")))
            return because(w, "%.*s is still there", SLICE_ARGS(name_of(o)));
    for (size_t at = 0; (o = next(w, CSRS, &at)) != NULL;) {
        struct slice name = name_of(o);
        if (slice_has_prefix(name, SLICE("node")) && !holds_condition(o->tree, "Approved"))
            return because(w, "nobody approves of %.*s", SLICE_ARGS(name));
        if (holds_condition(o->tree, "Approved") && json_at(o->tree, "status.certificate") == NULL)
            return because(w, "%.*s has no certificate", SLICE_ARGS(name));
        if (decision_of(o) != NULL && now_us(w) > time_at(decision_of(o), "lastUpdateTime") + HOUR_US + 60 * 1000000)
            return because(w, "%.*s is still there", SLICE_ARGS(name));
    }
    return why;
}

static const struct subject subject_access = {.begin = access_begin,
                                              .change = access_change,
                                              .judge = access_judge,
                                              .finish = access_finish,
                                              .left = access_left};

#endif
