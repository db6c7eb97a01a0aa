/* `nodeagent image VERB ARGUMENT NAME NODE ROOT [NODE ROOT…]` implements `keelson image`, which runs it. VERB is
 * import, list or remove. An argument that the verb does not take is "". main.c calls this. */
#ifndef NODEAGENT_COMMAND_IMAGE_COMMAND_H
#define NODEAGENT_COMMAND_IMAGE_COMMAND_H

#include "common/base.h"

int image_command_main(int argc, char **argv); /* argv[0] is "image"; returns the exit code */

#endif
