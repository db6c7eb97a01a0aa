/* Counts the open files of containers. A container can have millions, so server/cadvisor.c leaves it to a helper.
 *
 *   nodeagent descriptors CGROUP…
 *
 * It prints a line for each: its descriptors, the sockets among them, and its first process's soft limit. The line of
 * a cgroup without processes is empty. */
#ifndef NODEAGENT_HOST_DESCRIPTORS_H
#define NODEAGENT_HOST_DESCRIPTORS_H

int host_descriptors_main(int argc, char **argv);

#endif
