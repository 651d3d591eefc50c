/* An intrusive doubly linked list. It allocates nothing, and each operation takes constant time.
 * Not thread-safe. The prefix is kv_dlist because kv_list belongs to the data type.
 *
 *     KV_DLIST_FOR_EACH (job, &queue, struct job, link) { ... }
 */
#ifndef KV_COMMON_LIST_H
#define KV_COMMON_LIST_H

#include <stdbool.h>
#include <stddef.h>

/* An item's place in a list. It is zero after a removal. */
struct kv_dlink {
    struct kv_dlink *next; /* NULL in the last item */
    struct kv_dlink *prev; /* in the first item: the last item, so that a list is one pointer */
};

/* Zero is the empty list. No item points to this struct, so an assignment moves a list. */
struct kv_dlist {
    struct kv_dlink *first;
};

/* Returns the struct of `type` that contains *pointer as its `member`. */
#define KV_CONTAINER_OF(pointer, type, member) ((type *)((char *)(pointer)-offsetof(type, member)))

static inline void *kv_dlist_item(struct kv_dlink *link, size_t offset)
{
    return link ? (char *)link - offset : NULL;
}

/* These return an item of `type`, whose link is `member`, or NULL if there is none. */
#define KV_DLIST_ITEM(link, type, member) ((type *)kv_dlist_item(link, offsetof(type, member)))
#define KV_DLIST_FIRST(list, type, member) KV_DLIST_ITEM((list)->first, type, member)
#define KV_DLIST_LAST(list, type, member) KV_DLIST_ITEM(kv_dlist_last(list), type, member)
#define KV_DLIST_NEXT(item, type, member) KV_DLIST_ITEM((item)->member.next, type, member)

/* Declares `item`, and visits the list from first to last. The body must not remove `item`. */
/* NOLINTBEGIN(bugprone-macro-parentheses): a declaration takes none */
#define KV_DLIST_FOR_EACH(item, list, type, member)             \
    for (type *item = KV_DLIST_FIRST(list, type, member); item; \
         item = KV_DLIST_NEXT(item, type, member))

/* As KV_DLIST_FOR_EACH, but the body may remove and free `item`. It must not remove the next. */
#define KV_DLIST_FOR_EACH_SAFE(item, list, type, member)                       \
    for (type *item = KV_DLIST_FIRST(list, type, member), *item##_next = NULL; \
         item && (item##_next = KV_DLIST_NEXT(item, type, member), true);      \
         item = item##_next)
/* NOLINTEND(bugprone-macro-parentheses) */

static inline bool kv_dlist_is_empty(const struct kv_dlist *list)
{
    return !list->first;
}

/* Returns whether a link that began as zero is in a list. */
static inline bool kv_dlink_is_linked(const struct kv_dlink *link)
{
    return link->prev;
}

/* NULL: the list is empty. */
static inline struct kv_dlink *kv_dlist_last(const struct kv_dlist *list)
{
    return list->first ? list->first->prev : NULL;
}

/* NULL: `link` is the first. */
static inline struct kv_dlink *kv_dlist_prev(const struct kv_dlist *list,
                                             const struct kv_dlink *link)
{
    return link == list->first ? NULL : link->prev;
}

/* These two add a link that is in no list. It need not be zero. */
static inline void kv_dlist_prepend(struct kv_dlist *list, struct kv_dlink *link)
{
    struct kv_dlink *first = list->first;

    link->next = first;
    if (first) {
        link->prev = first->prev;
        first->prev = link;
    } else {
        link->prev = link;
    }
    list->first = link;
}

static inline void kv_dlist_append(struct kv_dlist *list, struct kv_dlink *link)
{
    struct kv_dlink *first = list->first;

    link->next = NULL;
    if (first) {
        link->prev = first->prev;
        link->prev->next = link;
        first->prev = link;
    } else {
        link->prev = link;
        list->first = link;
    }
}

/* Removes a link that is in this list. */
static inline void kv_dlist_remove(struct kv_dlist *list, struct kv_dlink *link)
{
    struct kv_dlink *first = list->first, *next = link->next, *prev = link->prev;

    *(link == first ? &list->first : &prev->next) = next;
    (next ? next : first)->prev = prev;
    *link = (struct kv_dlink){0};
}

#endif
