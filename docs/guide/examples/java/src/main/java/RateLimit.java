import java.time.Duration;
import java.util.Optional;
import redis.clients.jedis.BuilderFactory;
import redis.clients.jedis.CommandArguments;
import redis.clients.jedis.CommandObject;
import redis.clients.jedis.UnifiedJedis;
import redis.clients.jedis.util.SafeEncoder;

/** Admits count requests of a user at once, and then count in each period. */
record RateLimit(UnifiedJedis jedis, int count, Duration period) {
    /** Takes a permit, or returns the time until the next one. */
    Optional<Duration> take(String user) {
        var command = new CommandArguments(() -> SafeEncoder.encode("CL.THROTTLE"))
                .key("limit:" + user).add(count - 1).add(count).add(period.toSeconds());
        var reply = jedis.executeCommand(new CommandObject<>(command, BuilderFactory.LONG_LIST));
        return reply.get(0) == 0 ? Optional.empty() : Optional.of(Duration.ofSeconds(reply.get(3)));
    }
}
