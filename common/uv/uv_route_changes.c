/* Subscribes to rtnetlink's notifications; see uv_route_changes.h. Only their arrival matters, not their content. */
#include "common/base.h"

#include "common/mem.h"
#include "common/uv/uv_route_changes.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/rtnetlink.h>
#include <sys/socket.h>

#define GROUPS (RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR | RTMGRP_IPV4_ROUTE | RTMGRP_IPV6_ROUTE)

struct route_changes {
    struct mnl_socket *socket; /* NULL: not subscribed */
};

static void unsubscribe(struct route_changes *c)
{
    if (c->socket != NULL)
        (void)mnl_socket_close(c->socket); /* nothing was written */
    c->socket = NULL;
}

static void subscribe(struct route_changes *c)
{
    c->socket = mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (c->socket != NULL && mnl_socket_bind(c->socket, GROUPS, MNL_SOCKET_AUTOPID) != 0)
        unsubscribe(c);
}

struct route_changes *route_changes_new(void)
{
    struct route_changes *c = NEW(struct route_changes);
    subscribe(c);
    return c;
}

void route_changes_free(struct route_changes *c)
{
    unsubscribe(c);
    mem_free(c);
}

/* A new socket replaces one with notifications, because draining thousands of them would stall the loop. */
bool route_changes_take(struct route_changes *c)
{
    char byte;
    if (c->socket != NULL && recv(mnl_socket_get_fd(c->socket), &byte, 1, 0) < 0 && errno == EAGAIN)
        return false;
    unsubscribe(c);
    subscribe(c);
    return true;
}
