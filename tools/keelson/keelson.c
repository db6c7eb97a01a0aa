/* keelson: makes clusters, and looks after them. One row per verb. */
#include "common/base.h"
#include "tools/keelson/keelson.h"

#include <stdio.h>

#include "common/process/flags.h"
#include "common/mem.h"
#include "common/uv/uv_seed.h"
#include "tools/keelson/cmd/keelson_commands.h"

const struct keelson_verb keelson_verbs[] = {
    {.about = "On hosts of your own"},
    {"init", keelson_init, KEELSON_INIT_USAGE, "make this host the first master of a new cluster",
     "keelson init --name k8s.example.com"},
    {"join", keelson_join, KEELSON_JOIN_USAGE,
     "make this host a node of a cluster, one more master, or the witness of two",
     "keelson join https://10.0.0.11:6443 --token abcdef.0123456789abcdef --ca-hash sha256:…"},
    {"token", keelson_token, KEELSON_TOKEN_USAGE, "on a master: print what another host joins with",
     "keelson token --master"},
    {"master", keelson_master, KEELSON_MASTER_USAGE,
     "tell who the masters are, who leads and how far behind each is; or take one out that is gone for good",
     "keelson master remove host-b"},
    {"node", keelson_node, KEELSON_NODE_USAGE, "have all pods leave a node, as disruption budgets allow, or come again",
     "keelson node drain host-d"},
    {"ingress", keelson_ingress, KEELSON_INGRESS_USAGE,
     "have this host take requests for Ingresses, at its ports 80 and 443, or no more", "keelson ingress on"},
    {"upgrade", keelson_upgrade, KEELSON_UPGRADE_USAGE,
     "go over to the programs that are installed now, one master after the other; a cluster of keelson up: to those of "
     "this release, or of the one in --to",
     "apt install ./keelson_*.deb && keelson upgrade"},
    {"kubeconfig", keelson_kubeconfig, KEELSON_KUBECONFIG_USAGE,
     "on a master: print a new kubeconfig, of an administrator or of a person",
     "keelson kubeconfig --user ann --group dev --valid 8h"},
    {"pki", keelson_pki, KEELSON_PKI_USAGE,
     "on a master: exchange the cluster's authorities while it serves, then, once everybody has new kubeconfigs, trust "
     "the "
     "old ones no more (--finish); tokens of ServiceAccounts stay valid, as a key of their own signs them",
     "keelson pki rotate-ca"},
    {"snapshot", keelson_snapshot, KEELSON_SNAPSHOT_USAGE,
     "on a master: take a backup; on an empty host: make the cluster's first master from one",
     "keelson snapshot save /mnt/cluster.backup"},
    {"recover", keelson_recover, KEELSON_RECOVER_USAGE,
     "on the master that is left, when most masters are lost for good: go on alone, with all that it holds",
     "keelson recover"},
    {"run", keelson_run, KEELSON_RUN_USAGE, "become one of this host's processes, as systemd's units do",
     "keelson run apiserver"},
    {.about = "A cluster on this machine"},
    {"up", keelson_up,
     "up [--masters 3] [--nodes 2] [--dir .cluster] [--keep=false] [--load-balancer] [--dual-stack] "
     "[--ingress] "
     "| " KEELSON_EPHEMERAL_USAGE,
     "start a cluster and wait until it is Ready; with --keep=false what ends by itself stays so, with --load-balancer "
     "Services of that type get addresses, with --dual-stack there is IPv6, too; --ephemeral: a control plane for a "
     "test, gone when this process ends",
     "keelson up --masters 1 --nodes 1"},
    {"down", keelson_down, KEELSON_DOWN_USAGE,
     "stop the cluster and delete it; on an installed host, remove its part of the cluster but keep volumes and "
     "backups",
     "keelson down"},
    {"balance", keelson_balance, "balance --listen A:P --targets A:P,… --ca F --cert F --key F",
     "the relay in front of the masters",
     "keelson balance --listen 127.0.0.1:6443 --targets 10.0.0.11:6443 --ca ca.crt --cert a.crt --key a.key"},
    {"keep", keelson_keep, "keep [--dir .cluster]",
     "start again what ends by itself, and on an installed host renew certificates and take backups; up and init do "
     "this",
     "keelson keep"},
    {"envtest", keelson_envtest, KEELSON_ENVTEST_USAGE, "what test suites with KUBEBUILDER_ASSETS start by these names",
     "keelson envtest etcd --help"},
    {.about = "Of both"},
    {"status", keelson_status, KEELSON_STATUS_USAGE,
     "what runs, what died, who leads, which nodes are Ready; exit code 3 if something died", "keelson status"},
    {"doctor", keelson_doctor, KEELSON_DOCTOR_USAGE,
     "name what is wrong with this machine and the cluster, each with its remedy; exit code 3 if anything is",
     "keelson doctor"},
    {"logs", keelson_logs, KEELSON_LOGS_USAGE, "what a process of this host wrote", "keelson logs apiserver -f"},
    {"image", keelson_image, KEELSON_IMAGE_USAGE,
     "import, list or remove the images of the nodes on this machine; FILE is an archive of docker save, an OCI "
     "layout, or - for standard input",
     "docker save shop:1 | keelson image import -"},
    {"why", keelson_why, KEELSON_WHY_USAGE, "why the pod is on its node, or on none, and what would help",
     "keelson why pod/web-0 -n shop"},
    {"start", keelson_start, "start MEMBER [--dir .cluster]",
     "start what of it does not run: master-N, node-N or balance; of an installed host master, node or balance",
     "keelson start master-1"},
    {"stop", keelson_stop, "stop MEMBER [--dir .cluster]", "end its processes; containers of a node run on",
     "keelson stop node-2"},
    {"kill", keelson_kill, "kill MEMBER [--dir .cluster]", "kill -9 everything of it, containers too",
     "keelson kill master-1"},
    {"completion", keelson_completion, KEELSON_COMPLETION_USAGE, "a script that completes commands and flags",
     ". <(keelson completion bash)"},
    {0},
};

static void usage(FILE *to)
{
    (void)fprintf(to, "keelson: a Kubernetes-compatible cluster, on hosts of your own or on this machine\n"
                      "usage: keelson COMMAND [arguments]; keelson help COMMAND tells its flags, with an example\n");
    for (const struct keelson_verb *v = keelson_verbs; v->about != NULL; v++)
        if (v->name == NULL)
            (void)fprintf(to, "\n%s:\n\n", v->about);
        else
            (void)fprintf(to, "  keelson %s\n      %s\n", v->usage, v->about);
}

/* A verb that did not take its flags as it should would refuse this one, and do nothing. */
void verb_describe(const struct keelson_verb *v, struct command_description *ret)
{
    char name[] = "verb", flag[] = "--tell", *argv[] = {name, flag, NULL};
    char *text = mem_printf("usage: keelson %s\n\n%s\n\nexample:\n  %s", v->usage, v->about, v->example);
    *ret = (struct command_description){.text = text};
    if (v->run == keelson_envtest) /* its programs have flags of their own */
        buf_printf(&ret->help, "%s\n", text);
    else
        (void)v->run((struct keelson_args){2, argv, ret});
    ret->text = NULL;
    mem_free(text);
}

static int help_about(const struct keelson_verb *v)
{
    struct command_description description;
    verb_describe(v, &description);
    (void)fwrite(description.help.data, 1, description.help.size, stdout);
    buf_release(&description.help);
    return 0;
}

static bool asks_for_help(const char *word) { return strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0; }

int main(int argc, char **argv)
{
    uv_seed_tables();
    bool help = argc > 1 && (asks_for_help(argv[1]) || strcmp(argv[1], "help") == 0);
    const char *name = help && argc > 2 ? argv[2] : argv[1];
    if (argc < 2 || (help && argc == 2)) {
        usage(help ? stdout : stderr);
        return help ? 0 : 2;
    }
    for (const struct keelson_verb *v = keelson_verbs; v->about != NULL; v++) {
        if (v->name == NULL || strcmp(name, v->name) != 0)
            continue;
        const int own = v->run == keelson_envtest ? MIN(argc, 3) : argc; /* its programs help by themselves */
        for (int i = 2; i < own; i++)
            help |= asks_for_help(argv[i]);
        return help ? help_about(v) : v->run((struct keelson_args){argc - 1, argv + 1, NULL});
    }
    (void)fprintf(stderr, "keelson: unknown command %s: see keelson --help\n", name);
    return 2;
}
