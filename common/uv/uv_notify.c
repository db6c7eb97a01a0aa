/* The sd_notify protocol; see uv_notify.h. */
#include "common/base.h"

#include "common/mem.h"
#include "common/uv/uv_env.h"
#include "common/uv/uv_notify.h"

#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>
#include <uv.h>

#define LOOK_MS 50 /* between checks of `ready` */

struct notify {
    uv_timer_t timer;
    struct log *log;
    struct sockaddr_un manager;
    socklen_t manager_size;
    int fd;
    bool (*ready)(void *arg);
    void *arg;
    uint64_t watchdog_ms; /* between two keep-alives; 0: no watchdog */
};

static void say(const struct notify *n, const char *text)
{
    if (sendto(n->fd, text, strlen(text), MSG_NOSIGNAL, (const struct sockaddr *)&n->manager, n->manager_size) < 0)
        log_warn(n->log, "cannot notify the service manager", "text=%s error=%d", text, errno);
}

static void alive(uv_timer_t *timer) { say(timer->data, "WATCHDOG=1"); }

static void look(uv_timer_t *timer)
{
    struct notify *n = timer->data;
    if (!n->ready(n->arg))
        return;
    say(n, "READY=1");
    (void)uv_timer_stop(timer);
    if (n->watchdog_ms > 0)
        (void)uv_timer_start(timer, alive, 0, n->watchdog_ms);
}

static void timer_closed(uv_handle_t *handle)
{
    struct notify *n = handle->data;
    (void)close(n->fd);
    mem_free(n);
}

static void notify_close(void *seam) { uv_close((uv_handle_t *)&((struct notify *)seam)->timer, timer_closed); }

/* A path, or an abstract socket name after '@'. */
static bool take_address(const char *text, struct notify *n)
{
    const size_t size = strlen(text);
    if ((text[0] != '/' && text[0] != '@') || size >= sizeof n->manager.sun_path)
        return false;
    n->manager.sun_family = AF_UNIX;
    memcpy(n->manager.sun_path, text, size);
    if (text[0] == '@')
        n->manager.sun_path[0] = '\0';
    n->manager_size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size);
    return true;
}

/* A third of the service manager's timeout, if the watchdog is for this process. */
static uint64_t watchdog_ms(void)
{
    const char *us = getenv("WATCHDOG_USEC"), *pid = getenv("WATCHDOG_PID");
    if (us == NULL || (pid != NULL && strtol(pid, NULL, 10) != (long)getpid()))
        return 0;
    return strtoull(us, NULL, 10) / 3000;
}

void uv_notify_start(struct uv_env *uv, bool (*ready)(void *arg), void *arg)
{
    const char *address = getenv("NOTIFY_SOCKET");
    if (address == NULL)
        return;
    struct notify *n = NEW(struct notify);
    *n = (struct notify){.log = uv_env_env(uv)->log, .ready = ready, .arg = arg, .watchdog_ms = watchdog_ms()};
    n->fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (n->fd < 0 || !take_address(address, n)) {
        log_warn(n->log, "cannot notify the service manager", "NOTIFY_SOCKET=%s", address);
        if (n->fd >= 0)
            (void)close(n->fd);
        mem_free(n);
    } else {
        (void)uv_timer_init(uv_env_loop(uv), &n->timer);
        n->timer.data = n;
        (void)uv_timer_start(&n->timer, look, 0, LOOK_MS);
        uv_unref((uv_handle_t *)&n->timer);
        uv_env_add(uv, notify_close, n);
    }
    (void)unsetenv("NOTIFY_SOCKET");
    (void)unsetenv("WATCHDOG_USEC");
    (void)unsetenv("WATCHDOG_PID");
}
