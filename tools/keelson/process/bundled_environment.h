/* The environment of a host that was installed from the archive (common/carried.h). Every process of keelson inherits
 * it, because `keelson` starts them all. */
#ifndef TOOLS_KEELSON_PROCESS_BUNDLED_ENVIRONMENT_H
#define TOOLS_KEELSON_PROCESS_BUNDLED_ENVIRONMENT_H

/* Adds the carried programs to PATH, and names the host's CA certificates. It does nothing on other hosts. */
void bundled_environment_enter(void);

#endif
