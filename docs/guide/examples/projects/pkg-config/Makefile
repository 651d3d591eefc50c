# An installed libkv, by pkg-config.
CFLAGS += $(shell pkg-config --cflags libkv)

all: visits visits-static

visits: visits.c
	$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $< $(shell pkg-config --libs libkv)

# For -lkv the linker prefers libkv.so.
visits-static: visits.c
	$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $< $(patsubst -lkv,-l:libkv.a,$(shell pkg-config --static --libs libkv))

.PHONY: all
