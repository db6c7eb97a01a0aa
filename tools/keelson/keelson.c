/* The entry point of `keelson`, which creates and administers clusters: the table of commands, and their help. */
#include "common/base.h"
#include "tools/keelson/keelson.h"

#include <stdio.h>

#include "common/process/flags.h"
#include "common/mem.h"
#include "common/uv/uv_seed.h"
#include "common/process/version.h"
#include "tools/keelson/process/bundled_environment.h"
#include "tools/keelson/cmd/commands.h"

const struct keelson_verb keelson_verbs[] = {
    {.about = "Create and delete a cluster"},
    {"up", keelson_up, "start a cluster on this machine",
     "up [--masters 3] [--nodes 2] [--dir .cluster] [--keep=false] [--load-balancer] [--dual-stack] "
     "[--ingress] [--nginx] [--gateway-api] "
     "| " KEELSON_EPHEMERAL_USAGE,
     "start a local cluster and wait until it is Ready; --ephemeral starts a control plane for tests, which is deleted "
     "when keelson or the COMMAND exits; with --from it is an isolated copy of a backup",
     "keelson up --masters 1 --nodes 1"},
    {"init", keelson_init, "make this host the first master of a new cluster", KEELSON_INIT_USAGE,
     "make this host the first master of a new cluster", "keelson init --name k8s.example.com"},
    {"token", keelson_token, "print the command that joins another host", KEELSON_TOKEN_USAGE,
     "on a master: create a token, and print the command that joins another host with it", "keelson token --master"},
    {"join", keelson_join, "join this host as a node, a master or a witness", KEELSON_JOIN_USAGE,
     "join this host to a cluster as a node, a master or a witness; on an installed host, resume an interrupted join "
     "or take a new address, which needs no token",
     "keelson join https://10.0.0.11:6443 --token abcdef.0123456789abcdef --ca-hash sha256:…"},
    {"migrate", keelson_migrate, "take over a cluster of kubeadm, or return to it", KEELSON_MIGRATE_USAGE,
     "on a master of kubeadm: replace the control plane of all masters over ssh, while pods keep running; confirm "
     "stops serving the former Kubernetes version, and back returns to kubeadm with all writes; exit code 3 if a check "
     "refuses the move",
     "keelson migrate from-kubeadm --dry-run"},
    {"down", keelson_down, "delete a local cluster, or uninstall this host", KEELSON_DOWN_USAGE,
     "stop the cluster and delete it; on an installed host, ask first, leave the cluster and remove this host's "
     "state, but keep volumes and backups",
     "keelson down"},
    {.about = "Inspect it"},
    {"status", keelson_status, "show processes, leaders, nodes and problems", KEELSON_STATUS_USAGE,
     "show processes, leaders, nodes and certificates, and on an installed master check the whole cluster; exit code 3 "
     "if a process has died or the cluster has a problem",
     "keelson status"},
    {"doctor", keelson_doctor, "check this machine and the cluster, and print remedies", KEELSON_DOCTOR_USAGE,
     "check this machine and the cluster, and print each problem with its remedy; exit code 3 if there are any",
     "keelson doctor"},
    {"logs", keelson_logs, "print the log of a process on this machine", KEELSON_LOGS_USAGE,
     "print the log of a process on this machine", "keelson logs apiserver -f"},
    {"why", keelson_why, "explain why a pod is pending, or why it got its node", KEELSON_WHY_USAGE,
     "explain why a pod is pending and what would help, or why it was scheduled to its node",
     "keelson why pod/web-0 -n shop"},
    {.about = "Operate it"},
    {"config", keelson_config, "check, show or apply settings", KEELSON_CONFIG_USAGE,
     "check a configuration file, print the effective settings, or apply a file and restart what it affects; on a "
     "master, the cluster's settings reach the other masters one at a time",
     "keelson config apply keelson.yaml"},
    {"upgrade", keelson_upgrade, "restart with another release, one master at a time", KEELSON_UPGRADE_USAGE,
     "restart this host's processes with the installed release, one master at a time; --all takes a backup, and "
     "installs and restarts all hosts over ssh; a cluster of keelson up switches "
     "to this release, or to the one in --to",
     "apt install ./newer.deb && keelson upgrade --all --package newer.deb"},
    {"master", keelson_master, "list the masters, or remove a lost one", KEELSON_MASTER_USAGE,
     "list the masters with their roles and lag, or remove a permanently lost master", "keelson master remove host-b"},
    {"node", keelson_node, "drain a node, or make it schedulable again", KEELSON_NODE_USAGE,
     "evict all pods from a node, respecting disruption budgets, or make it schedulable again",
     "keelson node drain host-d"},
    {"image", keelson_image, "import, list or remove the images of this machine's nodes", KEELSON_IMAGE_USAGE,
     "import, list or remove the images of the nodes on this machine; FILE is a file of docker save, an OCI "
     "layout, or - for standard input",
     "docker save shop:1 | keelson image import -"},
    {"ingress", keelson_ingress, "serve Ingresses on this host, or check existing ones", KEELSON_INGRESS_USAGE,
     "start or stop serving Ingresses on ports 80 and 443 of this host; check lists what works, differs and is "
     "refused in the Ingresses of a file, a directory, - for standard input, or any cluster, with exit code 3 unless "
     "all work",
     "keelson ingress on"},
    {"kubeconfig", keelson_kubeconfig, "print a kubeconfig for an administrator or a user", KEELSON_KUBECONFIG_USAGE,
     "on a master: print a new kubeconfig for an administrator or a user",
     "keelson kubeconfig --user ann --group dev --valid 8h"},
    {"pki", keelson_pki, "rotate the cluster's CAs", KEELSON_PKI_USAGE,
     "on a master: rotate the cluster's CAs without downtime; once all users have new kubeconfigs, --finish stops "
     "trusting the old CAs; ServiceAccount tokens stay valid, because a separate key signs them",
     "keelson pki rotate-ca"},
    {.about = "Repair it"},
    {"undo", keelson_undo, "take back a change or a deletion", KEELSON_UNDO_USAGE,
     "undo the last change of an object, the deletion of a namespace, or all changes in a span of time; it prints its "
     "plan and asks, and exits with 3 if differences remain",
     "keelson undo namespace/shop"},
    {"snapshot", keelson_snapshot, "save, list, verify or restore backups", KEELSON_SNAPSHOT_USAGE,
     "on a master: save a backup, or list those of all masters; on any host: check that a backup can be restored; on "
     "an empty host: restore the cluster's first master from a backup; verify and restore also take a directory, and "
     "use its newest backup",
     "keelson snapshot save /mnt/cluster.backup"},
    {"recover", keelson_recover, "continue on one master after quorum is permanently lost", KEELSON_RECOVER_USAGE,
     "on a surviving master, after quorum is permanently lost: continue as the only master, with its data",
     "keelson recover"},
    {.about = "Test its failures"},
    {"chaos", keelson_chaos, "inject a fault, or run a checked load under faults", KEELSON_CHAOS_USAGE,
     "break the cluster on purpose: inject one fault for a while, or run a checked load or your own scenario under "
     "faults and write a "
     "report; on installed hosts, run it on a master that reaches the others by ssh",
     "keelson chaos partition --isolate leader --for 30s"},
    {"stop", keelson_stop, "stop a member's processes", "stop MEMBER [--dir DIR]",
     "stop a member's processes; a node's containers keep running", "keelson stop node-2"},
    {"kill", keelson_kill, "kill a member's processes and containers", "kill MEMBER [--dir DIR]",
     "send SIGKILL to a member's processes and containers", "keelson kill master-1"},
    {"start", keelson_start, "start a member's stopped processes", "start MEMBER [--process NAME] [--dir DIR]",
     "start a member's stopped processes; MEMBER is master-N, node-N or balance, or on an installed host master, node "
     "or balance",
     "keelson start master-1"},
    {.about = "For systemd, test suites and shells"},
    {"run", keelson_run, "run one of this host's processes in the foreground", KEELSON_RUN_USAGE,
     "run one of this host's processes in the foreground, as the systemd units do", "keelson run apiserver"},
    {"keep", keelson_keep, "run the supervisor", "keep [--dir DIR]",
     "run the supervisor, which restarts processes that exit, and on an installed host renews certificates and takes "
     "backups; up and init start it",
     "keelson keep"},
    {"balance", keelson_balance, "run the API load balancer",
     "balance --listen A:P --targets A:P,… --ca F --cert F --key F",
     "run the API load balancer, which forwards connections to the masters that are ready",
     "keelson balance --listen 127.0.0.1:6443 --targets 10.0.0.11:6443 --ca ca.crt --cert a.crt --key a.key"},
    {"envtest", keelson_envtest, "stand in for etcd or kube-apiserver in a test suite", KEELSON_ENVTEST_USAGE,
     "stand in for etcd or kube-apiserver in test suites that use KUBEBUILDER_ASSETS", "keelson envtest etcd --help"},
    {"completion", keelson_completion, "print a shell completion script", KEELSON_COMPLETION_USAGE,
     "print a shell completion script", ". <(keelson completion bash)"},
    {0},
};

static void usage(FILE *to)
{
    (void)fprintf(to, "keelson: a Kubernetes-compatible cluster, on your own hosts or on this machine\nusage: keelson "
                      "COMMAND [arguments]; keelson help COMMAND shows its flags and an example\n");
    for (const struct keelson_verb *v = keelson_verbs; v->about != NULL; v++)
        if (v->name == NULL)
            (void)fprintf(to, "\n%s:\n", v->about);
        else
            (void)fprintf(to, "  keelson %-11s %s\n", v->name, v->summary);
}

/* A command that failed to call take_flags would reject the flag --tell, and do nothing. */
void verb_describe(const struct keelson_verb *v, struct command_description *ret)
{
    char name[] = "verb", flag[] = "--tell", *argv[] = {name, flag, NULL};
    SCOPED_TEXT char *text = mem_printf("usage: keelson %s\n\n%s\n\nexample:\n  %s", v->usage, v->about, v->example);
    *ret = (struct command_description){.text = text};
    if (v->run == keelson_envtest) /* its programs have flags of their own */
        buf_printf(&ret->help, "%s\n", text);
    else
        (void)v->run((struct keelson_args){2, argv, ret});
    ret->text = NULL;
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
    if (version_is_asked("keelson", argc, argv))
        return 0;
    bundled_environment_enter();
    bool help = argc > 1 && (asks_for_help(argv[1]) || strcmp(argv[1], "help") == 0);
    const char *name = help && argc > 2 ? argv[2] : argv[1];
    if (argc < 2 || (help && argc == 2)) {
        usage(help ? stdout : stderr);
        return help ? 0 : 2;
    }
    for (const struct keelson_verb *v = keelson_verbs; v->about != NULL; v++) {
        if (v->name == NULL || strcmp(name, v->name) != 0)
            continue;
        const int own = v->run == keelson_envtest ? MIN(argc, 3) : argc; /* its programs print their own help */
        for (int i = 2; i < own && strcmp(argv[i], "--") != 0; i++)
            help |= asks_for_help(argv[i]);
        return help ? help_about(v) : v->run((struct keelson_args){argc - 1, argv + 1, NULL});
    }
    (void)fprintf(stderr, "keelson: unknown command %s: see keelson --help\n", name);
    return 2;
}
