/* Chooses a pod's addresses as a kubelet does; see addresses.h. */
#include "common/base.h"
#include "nodeagent/host/addresses.h"

#include <stdio.h>

#include "common/ip.h"

void addresses_add(char addresses[ADDRESSES_TEXT_MAX], struct slice address, bool ipv6_first)
{
    struct ip ip;
    char added[IP_TEXT_MAX], other[IP_TEXT_MAX];
    if (!ip_read(slice_cut(&address, '/'), &ip) || strchr(addresses, ',') != NULL)
        return;
    const bool ipv6 = ip_family(&ip) == IP_V6, leads = ipv6 == ipv6_first, alone = addresses[0] == '\0';
    if (!alone && addresses_begin_with_ipv6(addresses) == ipv6)
        return;
    ip_print(&ip, added);
    (void)snprintf(other, sizeof other, "%s", addresses);
    (void)snprintf(addresses, ADDRESSES_TEXT_MAX, "%s%s%s", leads ? added : other, alone ? "" : ",",
                   leads ? other : added);
}
