/* nodeagent-pull: talks to registries for the node agent; see pull.h. It is a program of its own, so that an idle agent
 * does not have libcurl and its libraries in memory. */
#include "common/base.h"

#include <stdio.h>

#include "common/uv/uv_seed.h"
#include "nodeagent/pull/pull.h"

int main(int argc, char **argv)
{
    uv_seed_tables();
    if (argc == 2 && strcmp(argv[1], "pull") == 0)
        return pull_main();

    (void)fputs("nodeagent-pull: only the node agent runs this program\n", stderr);
    return 2;
}
