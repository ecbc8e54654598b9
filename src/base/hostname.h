/* hostname.h -- the form of a host in a setting or a command. No resolver is asked. */

#ifndef BASE_HOSTNAME_H
#define BASE_HOSTNAME_H

#include "base/bytes.h"

/* One name, or one IP address with its zone: no port, scheme or brackets. */
bool hostname_is_well_formed(struct bytes host);

#endif
