/* stream_probe.h -- the rows that writes of streams will look up (command_probe in command.h). */

#ifndef COMMAND_STREAM_PROBE_H
#define COMMAND_STREAM_PROBE_H

#include "command/command.h"

command_probe stream_probe_append;   /* key ... */
command_probe stream_probe_entries;  /* key ... id ... */
command_probe stream_probe_pending;  /* key group ... id ... */
command_probe stream_probe_claimed;  /* the same, with their entries */
command_probe stream_probe_delivery; /* GROUP group ... */

#endif
