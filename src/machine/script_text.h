/* script_text.h -- what the text of a script shows before it runs. */

#ifndef MACHINE_SCRIPT_TEXT_H
#define MACHINE_SCRIPT_TEXT_H

#include "base/bytes.h"

/* One or more letters, digits and underscores. */
bool script_text_is_name(struct bytes text);

/* true: it can run only commands that it spells out, and all of them read. false: not known. */
bool script_text_only_reads(struct bytes source);

#endif
