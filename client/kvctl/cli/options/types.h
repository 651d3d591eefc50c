/* The options of stream keys, sorting, scripts, bitmaps and places: rows of ../options.c. */
/* clang-format off */
/* stream keys */
{KVCTL_MAXLEN, "maxlen", NULL, 0, KVCTL_NUMBER, "N", "keep only the newest N entries"},
{KVCTL_MIN_ID, "minid", NULL, 0, KVCTL_STRING, "ID", "keep only the entries from this id on"},
{KVCTL_AFTER, "after", NULL, 0, KVCTL_STRING, "ID", "begin after this id; $: after the last one"},
{KVCTL_BLOCK, "block", NULL, 0, KVCTL_DURATION, "TIME", "wait this long for an entry, at most 10m"},
{KVCTL_FOLLOW, "follow", NULL, 0, KVCTL_FLAG, NULL,
 "keep running, and print entries as they are added"},
{KVCTL_NO_ACK, "no-ack", "noack", 0, KVCTL_FLAG, NULL, "the entries do not become pending"},
{KVCTL_PENDING, "pending", NULL, 0, KVCTL_FLAG, NULL,
 "read the consumer's pending entries again, instead of new ones"},
{KVCTL_IDLE, "idle", NULL, 0, KVCTL_DURATION, "TIME",
 "only entries that were last delivered at least this long ago"},
{KVCTL_CONSUMER, "consumer", NULL, 0, KVCTL_STRING, "NAME", "only the entries of this consumer"},
{KVCTL_CREATE_STREAM, "create", "mkstream", 0, KVCTL_FLAG, NULL,
 "create an empty stream if the key does not exist"},
/* sorting and scripts */
{KVCTL_BY, "by", NULL, 0, KVCTL_STRING, "PATTERN", "sort by the values that it names"},
{KVCTL_ALPHA, "alpha", NULL, 0, KVCTL_FLAG, NULL, "compare bytes, not numbers"},
{KVCTL_READ_ONLY, "read-only", NULL, 0, KVCTL_FLAG, NULL, "run as a read; a write is an error"},
{KVCTL_WITH_CODE, "with-code", "withcode", 0, KVCTL_FLAG, NULL, "also print the code"},
{KVCTL_REPLACE, "replace", NULL, 0, KVCTL_FLAG, NULL, "replace what has the same name"},
/* bitmaps and places */
{KVCTL_IN_BITS, "bits", NULL, 0, KVCTL_FLAG, NULL, "FIRST and LAST are bits"},
{KVCTL_RADIUS, "radius", NULL, 0, KVCTL_STRING, "LENGTH", "search a circle: 500m, 2.5km"},
{KVCTL_BOX, "box", NULL, 0, KVCTL_STRING, "WxH", "search a box of this size: 4x2.5km"},
{KVCTL_ANY, "any", NULL, 0, KVCTL_FLAG, NULL, "stop at --limit places, nearest or not"},
{KVCTL_DISTANCES, "distances", NULL, 0, KVCTL_FLAG, NULL, "store the distances as scores"},
