/* Where the archive of `make dist` (tools/dist.sh) installs the helper programs that it carries. They are searched
 * after the host's own, whose iptables must match the host's firewall. The directories do not exist on other hosts. */
#ifndef COMMON_CARRIED_H
#define COMMON_CARRIED_H

#define CARRIED_PROGRAMS "/usr/local/lib/keelson/carried/bin"
#define CARRIED_CNI_PLUGINS "/usr/local/lib/keelson/carried/cni"

#endif
