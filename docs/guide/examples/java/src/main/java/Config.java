import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;
import redis.clients.jedis.StreamEntryID;
import redis.clients.jedis.UnifiedJedis;
import redis.clients.jedis.params.XAddParams;
import redis.clients.jedis.params.XReadParams;
import redis.clients.jedis.resps.StreamEntry;

/** Settings in a hash, and their changes in a stream with the IDs 0-1, 0-2, and so on. */
record Config(UnifiedJedis jedis, String hash, String stream) {
    private record Snapshot(Map<String, String> settings, StreamEntryID id) {}

    void set(Map<String, String> changes) {
        try (var multi = jedis.multi()) {
            var stored = multi.hset(hash, changes);
            var logged = multi.xadd(stream, new XAddParams().id("0-*").maxLen(1000), changes);
            multi.exec();
            stored.get(); // throws the error of its command
            logged.get();
        }
    }

    /** Calls apply with the settings, and again after each change. Returns after a gap. */
    void watch(Consumer<Map<String, String>> apply) throws InterruptedException {
        var snapshot = Kvd.retry(this::read);
        var settings = new TreeMap<>(snapshot.settings());
        var last = snapshot.id();
        apply.accept(new TreeMap<>(settings));
        while (!Thread.interrupted()) {
            for (var entry : changesAfter(last)) {
                if (entry.getID().getSequence() != last.getSequence() + 1) {
                    return;
                }
                last = entry.getID();
                settings.putAll(entry.getFields());
                apply.accept(new TreeMap<>(settings));
            }
        }
        throw new InterruptedException();
    }

    private Snapshot read() {
        try (var multi = jedis.multi()) {
            var settings = multi.hgetAll(hash);
            var newest = multi.xrevrange(stream, "+", "-", 1);
            multi.exec();
            var id = newest.get().isEmpty() ? new StreamEntryID() : newest.get().get(0).getID();
            return new Snapshot(settings.get(), id);
        }
    }

    private List<StreamEntry> changesAfter(StreamEntryID id) throws InterruptedException {
        var params = new XReadParams().block(1000).count(100);
        var reply = Kvd.retry(() -> jedis.xreadAsMap(params, Map.of(stream, id)));
        return reply == null ? List.of() : reply.get(stream);
    }
}
