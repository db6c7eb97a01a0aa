/* A virtual address of the masters: one of them has it at a time, on the network that it is of, and its relay answers
 * there. A part of the keeper.
 *
 *   own apiserver ready ──▶ stands for election ──Lease won──▶ has the address ──Lease lost, or not ready──▶ gives it
 * up
 *
 * The kernel takes the address away some seconds after it was last renewed. So a process that is dead, or hangs, has
 * lost it, too, before another master may win the Lease. */
#ifndef TOOLS_KEELSON_ADDRESS_H
#define TOOLS_KEELSON_ADDRESS_H

#include "common/base.h"
#include "tools/keelson/cluster/keelson_plan.h"

#include <net/if.h>

/* Could this machine have the address? ERR_BAD_REQUEST: it is none, or of no network here. `ret_device`: may be NULL.
 */
int virtual_address_check(const char *address, char ret_device[IF_NAMESIZE], struct err *reterr);
/* Asks the network who has it. ERR_ADDRESS_IN_USE: another machine, or this one by itself. Takes a second. */
int virtual_address_is_free(const char *address, struct err *reterr);

int64_t virtual_address_due_s(const struct cluster *c);               /* 0: there is none */
int virtual_address_run(const struct cluster *c, struct err *reterr); /* until it is another one */

#endif
