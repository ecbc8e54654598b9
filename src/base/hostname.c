/* hostname.c -- see hostname.h. */

#include "base/hostname.h"

#include <string.h>

#define HOSTNAME_SIZE_MAX 255 /* of DNS, and of the peer channel */
#define HOST_CHARACTERS "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.:-_%"
#define IPV6_CHARACTERS "0123456789abcdefABCDEF.:"
#define IPV6_COLONS_MIN 6 /* unless it has "::"; as in 0:0:0:0:0:ffff:10.0.0.1 */

bool hostname_is_well_formed(struct bytes host)
{
    char text[HOSTNAME_SIZE_MAX + 1] = "";
    if (host.size == 0 || host.size >= sizeof(text))
        return false;
    memcpy(text, host.data, host.size);
    if (strspn(text, HOST_CHARACTERS) != host.size)
        return false;
    text[strcspn(text, "%")] = '\0'; /* a zone follows */
    size_t colons = 0;
    for (const char *at = text; *at != '\0'; at++)
        colons += *at == ':';
    if (colons == 0)
        return true;
    const size_t size = strlen(text);
    if (strspn(text, IPV6_CHARACTERS) != size)
        return false;
    if (text[size - 1] == ':' && (size == 1 || text[size - 2] != ':'))
        return false; /* what is left of fe80::1 if 1 is taken for a port */
    return colons >= IPV6_COLONS_MIN || strstr(text, "::") != NULL;
}
