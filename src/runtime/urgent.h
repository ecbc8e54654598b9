/* urgent.h -- threads that a whole cluster waits for go before others; those that one client
 * waits for, behind. */

#ifndef RUNTIME_URGENT_H
#define RUNTIME_URGENT_H

/* Nine and three times the share of a thread with the usual 0. Commands keep that: with a higher
 * one a leader lost its leadership under large pipelines. */
#define CONSENSUS_NICE (-10)
#define LOG_NICE (-5)
/* All readers together weigh less than one other thread, and a hot key's client waits less than
 * half as long beside them. But where other processes of the same scheduling group fill the
 * processors, a thread this nice waits 5 to 12 ms for each row. So the first readers, which get
 * every job while they are free, give way less: a few clients then read five times as fast. */
#define READ_NICE 15
#define FIRST_READERS 2
#define FIRST_READ_NICE 7

/* The calling thread goes before others from now on, where the system allows it (root,
 * CAP_SYS_NICE, or an RLIMIT_NICE of 30, which is LimitNICE=-10 of systemd); elsewhere it stays as
 * it is, and says so in the log at level debug. For threads that need little and are waited for
 * much: an overloaded node whose heartbeats wait behind its own commands loses its office. */
void urgent_thread(int nice);
/* The calling thread, when it is woken, no longer takes the processor from another (SCHED_BATCH),
 * and is nicer by so much. For threads that get many small jobs: else each of them
 * interrupts its giver. Where the system refuses, the same holds as above. */
void patient_thread(int nicer);

#endif
