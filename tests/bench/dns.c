/* What an answer of the cluster's DNS costs in processor time: the server as it is, over real sockets, with the names
 * of 10 000 Services; a second process asks, with 64 questions under way. make build/release/bench_dns &&
 * build/release/bench_dns [QUESTIONS] */
#include "common/base.h"

#include "common/uv/uv_env.h"
#include "netproxy/dns/dns.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define LISTEN "127.0.0.1:24353"
#define PORT 24353
#define SERVICES 10000
#define UNDER_WAY 64
#define LOOK_MS 20

struct bench {
    struct uv_env *uv;
    struct env *env;
    struct dns *dns;
    struct timer look;
    pid_t client;
};

static size_t write_name(const char *name, uint8_t *out)
{
    size_t at = 0;
    struct slice rest = slice_str(name);
    while (rest.size > 0) {
        struct slice label = slice_cut(&rest, '.');
        out[at++] = (uint8_t)label.size;
        memcpy(out + at, label.data, label.size);
        at += label.size;
    }
    out[at++] = 0;
    return at;
}

static size_t write_question(unsigned number, const char *format, unsigned type, uint8_t *out)
{
    const uint8_t head[] = {(uint8_t)(number >> 8), (uint8_t)number, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0};
    const uint8_t tail[] = {0, (uint8_t)type, 0, 1};
    char name[128];
    (void)snprintf(name, sizeof name, format, number * 7919 % SERVICES);
    memcpy(out, head, sizeof head);
    size_t size = sizeof head + write_name(name, out + sizeof head);
    memcpy(out + size, tail, sizeof tail);
    return size + sizeof tail;
}

/* Ends with 1 when answers are missing or say that there is nothing. */
static int ask(unsigned questions, const char *format, unsigned type, unsigned code)
{
    const struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(PORT), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    uint8_t bytes[4096];
    unsigned sent = 0, answered = 0;
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || connect(fd, (const struct sockaddr *)&to, sizeof to) != 0)
        return 1;
    while (answered < questions) {
        struct pollfd waits = {.fd = fd, .events = POLLIN};
        while (sent < questions && sent - answered < UNDER_WAY)
            if (send(fd, bytes, write_question(sent++, format, type, bytes), 0) < 0)
                return 1;
        if (poll(&waits, 1, 2000) != 1)
            return 1;
        ssize_t n;
        while ((n = recv(fd, bytes, sizeof bytes, MSG_DONTWAIT)) > 12) {
            if ((bytes[3] & 15) != code)
                return 1;
            answered++;
        }
    }
    return 0;
}

static void ended(void *arg) { (void)arg; }

static void look(struct timer *t)
{
    struct bench *b = container_of(t, struct bench, look);
    int status;
    if (waitpid(b->client, &status, WNOHANG) == 0) {
        loop_timer_start(&b->env->loop, &b->look, LOOK_MS);
        return;
    }
    if (!WIFEXITED(status) || WEXITSTATUS(status) != 0) {
        (void)fprintf(stderr, "answers were lost or wrong\n");
        exit(1);
    }
    dns_close(b->dns, ended, b);
}

static void fill(struct dns_zone *z)
{
    for (unsigned i = 0; i < SERVICES; i++) {
        struct json_doc *d = json_doc_new();
        struct json *service;
        char text[256], key[32];
        (void)snprintf(key, sizeof key, "ns/s%u", i);
        (void)snprintf(text, sizeof text,
                       "{\"metadata\":{\"name\":\"s%u\",\"namespace\":\"ns\"},\"spec\":{\"clusterIP\":\"10.96.%u.%u\","
                       "\"ports\":[{\"name\":\"http\",\"port\":80}]}}",
                       i, i / 250, i % 250 + 1);
        if (json_parse(d, slice_str(text), &service, NULL) != 0)
            exit(1);
        dns_zone_put(z, slice_str(key), service, NULL, 0);
        json_doc_free(d);
    }
}

static double used_s(void)
{
    struct rusage u;
    (void)getrusage(RUSAGE_SELF, &u);
    return (double)(u.ru_utime.tv_sec + u.ru_stime.tv_sec) + (double)(u.ru_utime.tv_usec + u.ru_stime.tv_usec) / 1e6;
}

static void run(struct dns_zone *zone, unsigned questions, const char *what, const char *format, unsigned type,
                unsigned code)
{
    struct bench b = {.uv = uv_env_new("bench", LOG_WARN)};
    struct err why;
    b.env = uv_env_env(b.uv);
    if (dns_new(b.env, &(struct dns_options){.listen = LISTEN, .domain = "cluster.local"}, &b.dns, &why) != 0) {
        (void)fprintf(stderr, "%s\n", why.message);
        exit(1);
    }
    dns_set_zone(b.dns, zone);
    timer_init(&b.look, look);
    loop_timer_start(&b.env->loop, &b.look, LOOK_MS);
    b.client = fork();
    if (b.client == 0)
        _exit(ask(questions, format, type, code));
    const double before = used_s();
    uv_env_run(b.uv, NULL, NULL);
    const double used = used_s() - before;
    printf("%s: %.1f µs of CPU, %.0f answers a second of it\n", what, used * 1e6 / questions, questions / used);
    uv_env_free(b.uv);
}

int main(int argc, char **argv)
{
    const unsigned questions = argc > 1 ? (unsigned)strtoul(argv[1], NULL, 10) : 100000;
    struct dns_zone zone;
    dns_zone_init(&zone, "cluster.local");
    fill(&zone);
    run(&zone, questions, "address", "s%u.ns.svc.cluster.local", DNS_A, 0);
    run(&zone, questions, "port", "_http._tcp.s%u.ns.svc.cluster.local", DNS_SRV, 0);
    run(&zone, questions, "no such name", "s%u.ns.svc.cluster.local.ns.svc.cluster.local", DNS_A, 3);
    dns_zone_release(&zone);
    return 0;
}
