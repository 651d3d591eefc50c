import java.time.Duration;
import java.util.Map;
import java.util.Scanner;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.UnifiedJedis;
import redis.clients.jedis.exceptions.JedisException;

/** Configuration, a lock and a rate limit on kvd, with Jedis. See docs/guide/java.md. */
public final class Demo {
    private static final String USAGE = """
            usage: Demo config ADDRESSES           prints each version of the settings
                   Demo set ADDRESSES NAME VALUE   changes a setting
                   Demo lock ADDRESSES             takes turns with other workers
                   Demo limit ADDRESSES            admits or denies the user of each input line""";

    public static void main(String[] args) throws InterruptedException {
        if (args.length < 2 || args.length != (args[0].equals("set") ? 4 : 2)) {
            exitWithUsage();
        }
        var nodes = Stream.of(args[1].split(",")).map(HostAndPort::from);
        try (var jedis = Kvd.connect(nodes.collect(Collectors.toSet()))) {
            var config = new Config(jedis, "settings", "settings:changes");
            switch (args[0]) {
                case "config" -> print(config);
                case "set" -> config.set(Map.of(args[2], args[3]));
                case "lock" -> takeTurns(jedis);
                case "limit" -> admitLines(new RateLimit(jedis, 10, Duration.ofHours(1)));
                default -> exitWithUsage();
            }
        }
    }

    private static void exitWithUsage() {
        System.err.println(USAGE);
        System.exit(1);
    }

    private static void print(Config config) throws InterruptedException {
        while (true) {
            config.watch(System.out::println);
            System.err.println("the stream was trimmed: reading all settings again");
        }
    }

    private static void takeTurns(UnifiedJedis jedis) throws InterruptedException {
        while (true) {
            var lock = FencedLock.acquire(jedis, "report", Duration.ofSeconds(10));
            try {
                System.out.println("locked " + lock.token());
                Thread.sleep(300); // the work
                if (lock.set("last-report", Long.toString(lock.token()))) {
                    System.out.println("wrote " + lock.token());
                } else {
                    System.err.println("the lock is lost");
                }
            } finally {
                lock.release();
            }
            Thread.sleep(200); // the lock has no queue: give the others a chance
        }
    }

    private static void admitLines(RateLimit limit) {
        var lines = new Scanner(System.in);
        while (lines.hasNextLine()) {
            try {
                System.out.println(limit.take(lines.nextLine())
                        .map(wait -> "denied for " + wait.toSeconds() + " s")
                        .orElse("allowed"));
            } catch (JedisException e) {
                System.out.println("unknown: " + e.getMessage());
            }
        }
    }
}
