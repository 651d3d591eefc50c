/* Checks of records that come from outside, in a snapshot or in a piece of a move. Pure. */
#ifndef KV_MACHINE_SOUND_H
#define KV_MACHINE_SOUND_H

#include "server/machine/store/record.h"

/* Returns what is wrong with the value of a key of a known type, or NULL. */
const char *kv_value_fault(enum kv_machine_type type, bool is_large, struct kv_slice value);
/* Tells whether a large collection of this type may have this live element. */
bool kv_element_is_sound(enum kv_machine_type type, struct kv_slice name, struct kv_slice value);

#endif
