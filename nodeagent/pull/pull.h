/* One step of a pull from one source with one login. It blocks. image/image_pull.c runs it as `nodeagent-pull pull`.
 *
 * Standard input has the job as JSON, because every user of the machine can read arguments:
 *   image, insecure, plainHttp   the source
 *   isLast                       no other source follows
 *   login                        from registry_files_logins
 *   layout                       a directory with blobs/sha256
 *   stallMs                      a transfer fails after this long without a byte
 *   architecture, knownDigest    to resolve the image. Nothing is downloaded if it still has that digest
 *   resolved                     to download its blobs instead: the first step's result
 *
 * Standard output has the result, and the exit code is 0 even if that is an error:
 *   code, error, responded       a failure, and whether the registry sent any response
 *   digest                       the registry's
 *   entry                        the manifest's descriptor; absent for the known digest
 *   blobs                        the descriptors of the configuration and then the distinct layers, with valid digests
 *   plainHttp, authorization     what worked
 *
 * A blob gets its name in the layout only after it is verified. One that exists is not downloaded. */
#ifndef NODEAGENT_PULL_PULL_H
#define NODEAGENT_PULL_PULL_H

int pull_main(void);

#endif
