/* standard_streams.h -- descriptors 0 to 2 of a program that was started without them. */

#ifndef BASE_STANDARD_STREAMS_H
#define BASE_STANDARD_STREAMS_H

/* Opens /dev/null for each that is closed. Else the next file or socket gets its number, and is
 * read or written as that stream. */
void standard_streams_fill(void);

#endif
