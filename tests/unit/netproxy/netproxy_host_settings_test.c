/* What netproxy logs when a command for a setting of the host fails. No command is really run. */
#include "tests/test.h"

#include "netproxy/host_settings.h"

struct host {
    struct proc_run *running;
    struct buf log;
    bool is_prepared;
};

static void run(void *impl, struct proc_run *r) { ((struct host *)impl)->running = r; }
static void run_at_once(void *impl UNUSED, struct deferred *d) { d->run(d); }
static int64_t wall_ms(void *impl UNUSED) { return 0; }
static void write_line(void *impl, const char *line, size_t size) { buf_append(impl, line, size); }
static void applied(void *arg, const struct err *why) { ((struct host *)arg)->is_prepared = why == NULL; }
static void closed(void *arg UNUSED) {}

static void a_kernel_without_br_netfilter_is_reported(void **state UNUSED)
{
    for (int lacks = 0; lacks < 2; lacks++) {
        struct host h = {0};
        struct log log = {"netproxy", LOG_WARN, wall_ms, write_line, &h.log};
        struct env env = {.proc = {&(struct proc_ops){.run = run}, &h}, .log = &log};
        env.loop.ops = &(struct loop_ops){.defer = run_at_once};
        struct host_settings *s = host_settings_new(&(struct host_settings_options){
            .env = &env, .cidr = "10.244.0.0/16", .dns_address = "", .applied = applied, .arg = &h});

        host_settings_apply(s);
        for (struct proc_run *r; (r = h.running) != NULL;) {
            const bool fails =
                strcmp(r->argv[0], "modprobe") == 0 || (lacks && strstr(r->argv[2], "net.bridge.") != NULL);
            h.running = NULL;
            r->done(r, 0, &(struct proc_exit){.code = fails});
        }
        assert_true(h.is_prepared);
        assert_int_equal(h.log.size > 0, lacks);
        assert_true(!lacks || strstr(h.log.data, "NetworkPolicies") != NULL);

        host_settings_close(s, closed, NULL);
        buf_release(&h.log);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_kernel_without_br_netfilter_is_reported)};
    return RUN_TESTS(tests);
}
