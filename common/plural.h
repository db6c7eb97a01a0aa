/* The ending of a counted noun in a message. */
#ifndef COMMON_PLURAL_H
#define COMMON_PLURAL_H

#define plural_s(count) ((count) == 1 ? "" : "s")

#endif
