/* What logind needs of systemd to end the machine, on a bus of the test's own: it says "poweroff" when it is asked to,
 * and refuses, so that logind takes all back. A reload of logind is a signal to the process LOGIND of the environment.
 *   cc systemd_bus.c -lsystemd && DBUS_SYSTEM_BUS_ADDRESS=… LOGIND=PID ./a.out */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <systemd/sd-bus.h>

static int on_call(sd_bus_message *m, void *data, sd_bus_error *error)
{
    (void)data;
    if (sd_bus_message_is_method_call(m, "org.freedesktop.DBus.Properties", "Get"))
        return sd_bus_reply_method_return(m, "v", "s", "loaded");
    if (sd_bus_message_is_method_call(m, NULL, "KillUnit")) {
        const char *logind = getenv("LOGIND");
        if (logind != NULL)
            (void)kill((pid_t)strtol(logind, NULL, 10), SIGHUP);
        return sd_bus_reply_method_return(m, "");
    }
    if (sd_bus_message_is_method_call(m, NULL, "StartUnit")) {
        (void)puts("poweroff");
        (void)fflush(stdout);
        return sd_bus_error_set_const(error, SD_BUS_ERROR_FAILED, "this machine goes on");
    }
    return sd_bus_reply_method_return(m, "o", "/org/freedesktop/systemd1/unit/any");
}

int main(void)
{
    sd_bus *bus = NULL;
    int rv = sd_bus_open_system(&bus);
    if (rv >= 0)
        rv = sd_bus_add_fallback(bus, NULL, "/org/freedesktop/systemd1", on_call, NULL);
    if (rv >= 0)
        rv = sd_bus_request_name(bus, "org.freedesktop.systemd1", 0);
    while (rv >= 0) {
        rv = sd_bus_process(bus, NULL);
        if (rv == 0)
            rv = sd_bus_wait(bus, UINT64_MAX);
    }
    (void)fprintf(stderr, "systemd_bus: %d\n", -rv);
    return 1;
}
