/* clock.h -- the machine's clocks. Only server and main read them; node is given its times through
 * a port (node/ports.h), and raft, keyspace, command and machine know none. kv asks only whether
 * a read has slept. */

#ifndef BASE_CLOCK_H
#define BASE_CLOCK_H

#include <stdint.h>

uint64_t clock_wall_ms(void);  /* since 1970 */
uint64_t clock_wall_us(void);
uint64_t clock_boot_us(void);  /* CLOCK_BOOTTIME: monotonic, goes on while the machine sleeps */
/* Processor time of the calling thread. */
uint64_t clock_thread_us(void);
/* How often the calling thread has slept, as for a disk. To wait for a processor is no sleep. */
uint64_t clock_thread_sleeps(void);

#endif
