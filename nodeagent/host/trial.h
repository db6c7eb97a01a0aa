/* `nodeagent trial ROOT RUNTIME CGROUP` creates and deletes an empty container, with the mounts and cgroups that every
 * pod needs. It uses no image and no network. node/runtime_monitor.c runs it.
 *
 * `nodeagent trial ROOT` exits with 0 if the node has the disk space, processes and memory for that container. */
#ifndef NODEAGENT_HOST_TRIAL_H
#define NODEAGENT_HOST_TRIAL_H

#define HOST_TRIAL_DIRECTORY ".trial" /* in ROOT/run, beside the pods' directories */
#define HOST_TRIAL_FAILED 7           /* exit code; any other means that the helper itself has failed */

int host_trial_main(int argc, char **argv);

#endif
