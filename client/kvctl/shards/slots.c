/* Sets of slots as text. */
#include "client/kvctl/shards/plan.h"
#include "common/format.h"

#include <stdlib.h>
#include <string.h>

static bool take_slot(const char **text, unsigned long *ret_slot)
{
    char *end;

    *text += strspn(*text, " ");
    if (**text < '0' || **text > '9') {
        return false;
    }
    *ret_slot = strtoul(*text, &end, 10);
    *text = end + strspn(end, " ");
    return *ret_slot < KV_SLOTS;
}

bool kvctl_slots_parse(const char *text, struct kv_slot_set *set)
{
    for (;; text++) {
        unsigned long first, last;

        if (!take_slot(&text, &first)) {
            return false;
        }
        last = first;
        if (*text == '-') {
            text++;
            if (!take_slot(&text, &last) || last < first) {
                return false;
            }
        }
        while (first <= last) {
            kv_slot_set_add(set, (unsigned)first++);
        }
        if (*text != ',') {
            return *text == '\0';
        }
    }
}

bool kvctl_slots_range(const struct kv_slot_set *set, unsigned *first, unsigned *ret_last)
{
    while (*first < KV_SLOTS && !kv_slot_set_has(set, *first)) {
        ++*first;
    }
    *ret_last = *first;
    while (*ret_last + 1 < KV_SLOTS && kv_slot_set_has(set, *ret_last + 1)) {
        ++*ret_last;
    }
    return *first < KV_SLOTS;
}

struct kvctl_slots_text kvctl_slots_text(const struct kv_slot_set *set)
{
    struct kvctl_slots_text slots = {""};

    for (unsigned first = 0, last; kvctl_slots_range(set, &first, &last); first = last + 1) {
        const size_t used = strlen(slots.text);
        const size_t room = sizeof slots.text - used;
        const char *comma = used > 0 ? "," : "";

        if (room < sizeof ",16382-16383,...") {
            kv_format(slots.text + used, room, ",...");
            break;
        }
        if (first == last) {
            kv_format(slots.text + used, room, "%s%u", comma, first);
        } else {
            kv_format(slots.text + used, room, "%s%u-%u", comma, first, last);
        }
    }
    return slots;
}
