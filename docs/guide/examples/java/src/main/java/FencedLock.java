import java.time.Duration;
import java.util.List;
import java.util.UUID;
import redis.clients.jedis.UnifiedJedis;

/** A lock that is held. Each holder has a greater token than the one before. */
record FencedLock(UnifiedJedis jedis, String name, String owner, long token) {
    private static final String ACQUIRE = """
            local holder = redis.call('GET', KEYS[1])
            if holder and holder ~= ARGV[1] then return 0 end
            redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
            return redis.call('INCR', KEYS[2])""";
    private static final String SET = """
            if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
            redis.call('SET', KEYS[2], ARGV[2])
            return 1""";
    private static final String RELEASE = """
            if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
            return redis.call('DEL', KEYS[1])""";

    static FencedLock acquire(UnifiedJedis jedis, String name, Duration ttl)
            throws InterruptedException {
        var owner = UUID.randomUUID().toString();
        var keys = List.of(name, name + ":token");
        var arguments = List.of(owner, Long.toString(ttl.toMillis()));
        while (true) {
            long token = (Long) Kvd.retry(() -> jedis.eval(ACQUIRE, keys, arguments));
            if (token > 0) {
                return new FencedLock(jedis, name, owner, token);
            }
            Thread.sleep(100);
        }
    }

    /** Writes a key. Returns false if the lock is lost. */
    boolean set(String key, String value) throws InterruptedException {
        return Kvd.retry(() -> jedis.eval(SET, 2, name, key, owner, value)).equals(1L);
    }

    void release() throws InterruptedException {
        Kvd.retry(() -> jedis.eval(RELEASE, 1, name, owner));
    }
}
