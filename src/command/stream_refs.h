/* stream_refs.h -- what becomes of entries that consumer groups refer to when they are deleted or
 * trimmed. A group refers to an entry while it is pending there, or was not delivered yet. */

#ifndef COMMAND_STREAM_REFS_H
#define COMMAND_STREAM_REFS_H

#include "command/stream.h"

#define STREAM_LEVEL_REFS 5 /* feature level from which on XADD and XTRIM have the option */
#define STREAM_LEVEL_BACKLOG 15 /* and ACKED stops at undelivered entries: a script pays less */

enum stream_refs {
    REFS_UNSAID, /* as REFS_KEPT */
    REFS_KEPT,
    REFS_DELETED,
    REFS_ACKED /* only entries that no group refers to go */
};

/* KEEPREF, DELREF or ACKED at argument n, where *refs is unsaid yet. */
bool arg_stream_refs(const struct exec *x, uint32_t n, enum stream_refs *refs);

/* As stream_trim(), for REFS_DELETED and REFS_ACKED; "~" leaves no part of a node alone then, as
 * in Redis. Sets *has_noted if the stream has to be saved even where nothing went. */
uint64_t stream_trim_refs(struct exec *x, struct stream *s, const struct stream_trim *t,
                          enum stream_refs refs, bool *has_noted);

#endif
