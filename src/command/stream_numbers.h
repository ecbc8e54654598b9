/* stream_numbers.h -- numbers of groups and consumers in subkeys: the count of their bytes and
 * these, big-endian. For the files of groups' rows. */

#ifndef COMMAND_STREAM_NUMBERS_H
#define COMMAND_STREAM_NUMBERS_H

#include "base/encode.h"
#include "command/stream_group.h"

#define NUMBER_MAX 9 /* bytes */
#define PLACE_SIZE 17 /* behind the number in a subkey of SPACE_PENDING_BY_TIME */
#define NUMBERED_ID_MAX (NUMBER_MAX + STREAM_ID_SIZE)

static inline size_t put_number(uint8_t *to, uint64_t number)
{
    uint8_t bytes[8];
    size_t leading = 0;
    put_be64(bytes, number);
    while (leading < 7 && bytes[leading] == 0)
        leading++;
    to[0] = (uint8_t)(8 - leading);
    memcpy(to + 1, bytes + leading, 8 - leading);
    return 1 + 8 - leading;
}

static inline size_t number_size(uint64_t number)
{
    uint8_t bytes[NUMBER_MAX];
    return put_number(bytes, number);
}

static inline bool has_number(struct bytes subkey, uint64_t number)
{
    uint8_t bytes[NUMBER_MAX];
    return bytes_has_prefix(subkey, bytes_of(bytes, put_number(bytes, number)));
}

static inline struct bytes numbered_id(uint8_t key[static NUMBERED_ID_MAX], uint64_t number,
                                       struct stream_id id)
{
    const size_t size = put_number(key, number);
    stream_id_encode(id, key + size);
    return bytes_of(key, size + STREAM_ID_SIZE);
}

/* change pending ones more, of consumer; group_save() writes it down. */
void group_count_pending(struct stream *s, struct stream_group *g, uint64_t consumer, int change);

#endif
