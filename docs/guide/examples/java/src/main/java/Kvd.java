import java.util.Set;
import java.util.function.Supplier;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisSentinelClient;
import redis.clients.jedis.UnifiedJedis;
import redis.clients.jedis.exceptions.JedisDataException;
import redis.clients.jedis.exceptions.JedisException;

/** Connections to kvd that survive a failover. */
final class Kvd {
    private Kvd() {}

    static UnifiedJedis connect(Set<HostAndPort> nodes) {
        var timeouts = DefaultJedisClientConfig.builder()
                .timeoutMillis(2000)
                .blockingSocketTimeoutMillis(3000)
                .build();
        return RedisSentinelClient.builder()
                .masterName("mymaster")
                .sentinels(nodes)
                .clientConfig(timeouts)
                .build();
    }

    /** Repeats a call during a failover. The call must be safe to apply twice. */
    static <T> T retry(Supplier<T> call) throws InterruptedException {
        for (int attempt = 1; ; attempt++) {
            try {
                return call.get();
            } catch (JedisException e) {
                boolean rejected = e instanceof JedisDataException
                        && !e.getMessage().matches("(NOREPLICAS|MASTERDOWN|UNCERTAIN|LOADING) .*");
                if (rejected || attempt == 100) {
                    throw e;
                }
                Thread.sleep(200);
            }
        }
    }
}
