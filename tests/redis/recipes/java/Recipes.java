// SPDX-License-Identifier: MPL-2.0

import io.lettuce.core.ScanIterator;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.api.sync.RedisCommands;
import io.lettuce.core.cluster.api.sync.RedisClusterCommands;
import io.lettuce.core.codec.ByteArrayCodec;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.NestedMultiOutput;
import io.lettuce.core.protocol.CommandArgs;
import io.lettuce.core.protocol.ProtocolKeyword;
import io.lettuce.core.pubsub.RedisPubSubAdapter;
import io.lettuce.core.pubsub.StatefulRedisPubSubConnection;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.logging.LogManager;
import java.util.stream.Collectors;
import org.redisson.Redisson;
import org.redisson.config.Config;
import org.springframework.data.redis.cache.RedisCacheConfiguration;
import org.springframework.data.redis.cache.RedisCacheManager;
import org.springframework.data.redis.cache.RedisCacheWriter;
import org.springframework.data.redis.connection.RedisClusterConfiguration;
import org.springframework.data.redis.connection.RedisConnection;
import org.springframework.data.redis.connection.lettuce.LettuceConnection;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.RedisCallback;
import org.springframework.data.redis.core.RedisOperations;
import org.springframework.data.redis.core.SessionCallback;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.data.redis.core.script.RedisScript;
import org.springframework.integration.redis.util.RedisLockRegistry;
import redis.clients.jedis.AbstractPipeline;
import redis.clients.jedis.AbstractTransaction;
import redis.clients.jedis.CommandArguments;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.JedisPubSub;
import redis.clients.jedis.RedisClient;
import redis.clients.jedis.RedisClusterClient;
import redis.clients.jedis.Response;
import redis.clients.jedis.UnifiedJedis;
import redis.clients.jedis.params.SetParams;

/**
 * What programs in Java do with Redis, again and again: a cache, sessions, locks, limits and pipelines, and the commands
 * in the file that COMMANDS names. Arguments: jedis|lettuce|spring|redisson|spring-integration one|cluster HOST:PORT.
 * Prints "good" for each round, or why it was not. With "sums", a client of the cluster prints how many keys SCAN, KEYS
 * and DBSIZE find, as far as its library counts them.
 */
public final class Recipes {
    private static final int MANY = 20;
    private static final int PATIENCE = 20; // Seconds
    private static final String RELEASE =
        "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end";
    private static final String ALLOW = "local count = redis.call('INCR', KEYS[1]) "
        + "if count == 1 then redis.call('EXPIRE', KEYS[1], 60) end "
        + "return count <= tonumber(ARGV[1]) and 1 or 0";

    /** What the libraries say differently. */
    private interface Store {
        boolean set(String key, String value, int seconds, boolean absent);

        String get(String key);

        long del(String key);

        long run(String script, String key, String word);

        /** Increments all keys at once. */
        List<Long> many(List<String> keys);

        /** How many keys there are. */
        List<Long> sums();

        /** Any command; words[key] is a key, unless that is the end. */
        Object send(String[] words, int key);

        /** Subscribes, publishes, and returns the message that arrives. */
        String echo(String channel) throws Exception;
    }

    private interface Recipe {
        void play(String name) throws Exception;
    }

    /** A command's name for Lettuce. */
    private record Keyword(String name) implements ProtocolKeyword {
        @Override
        public byte[] getBytes() {
            return name.getBytes();
        }

        @Override
        public String toString() {
            return name;
        }
    }

    private record Jedis(UnifiedJedis one, boolean cluster) implements Store {
        @Override
        public boolean set(String key, String value, int seconds, boolean absent) {
            SetParams params = SetParams.setParams().ex(seconds);
            return "OK".equals(one.set(key, value, absent ? params.nx() : params));
        }

        @Override
        public String get(String key) {
            return one.get(key);
        }

        @Override
        public long del(String key) {
            return one.del(key);
        }

        @Override
        public long run(String script, String key, String word) {
            return (Long) one.eval(script, List.of(key), List.of(word));
        }

        @Override
        public List<Long> many(List<String> keys) {
            List<Long> found = new ArrayList<>();
            if (cluster) {
                try (AbstractPipeline pipe = one.pipelined()) {
                    List<Response<Long>> replies = new ArrayList<>();
                    keys.forEach(key -> replies.add(pipe.incr(key)));
                    pipe.sync();
                    replies.forEach(reply -> found.add(reply.get()));
                }
            } else {
                try (AbstractTransaction multi = one.multi()) {
                    keys.forEach(multi::incr);
                    multi.exec().forEach(reply -> found.add((Long) reply));
                }
            }
            return found;
        }

        @Override
        public List<Long> sums() {
            long scan = 0;
            for (var all = one.scanIteration(100, "*"); !all.isIterationCompleted();) {
                scan += all.nextBatchList().size();
            }
            return List.of(scan, one.dbSize());
        }

        @Override
        public Object send(String[] words, int key) {
            CommandArguments command = new CommandArguments(words[0]::getBytes);
            for (int at = 1; at < words.length; at++) {
                command = at == key ? command.key(words[at]) : command.add(words[at]);
            }
            return one.executeCommand(command);
        }

        @Override
        public String echo(String channel) throws Exception {
            CompletableFuture<String> found = new CompletableFuture<>();
            JedisPubSub subscriber = new JedisPubSub() {
                @Override
                public void onSubscribe(String name, int count) {
                    one.publish(channel, "hello");
                }

                @Override
                public void onMessage(String name, String message) {
                    found.complete(message);
                    unsubscribe();
                }
            };
            CompletableFuture.runAsync(() -> one.subscribe(subscriber, channel)).get(PATIENCE, TimeUnit.SECONDS);
            return found.getNow(null);
        }
    }

    private record Lettuce(RedisClusterCommands<String, String> one,
        Supplier<StatefulRedisPubSubConnection<String, String>> subscribers) implements Store {
        @Override
        public boolean set(String key, String value, int seconds, boolean absent) {
            io.lettuce.core.SetArgs args = io.lettuce.core.SetArgs.Builder.ex(seconds);
            return "OK".equals(one.set(key, value, absent ? args.nx() : args));
        }

        @Override
        public String get(String key) {
            return one.get(key);
        }

        @Override
        public long del(String key) {
            return one.del(key);
        }

        @Override
        public long run(String script, String key, String word) {
            return one.<Long>eval(script, ScriptOutputType.INTEGER, new String[] {key}, word);
        }

        @Override
        public List<Long> many(List<String> keys) {
            List<Long> found = new ArrayList<>();
            if (one instanceof RedisCommands<String, String> plain) {
                plain.multi();
                keys.forEach(plain::incr);
                plain.exec().forEach(reply -> found.add((Long) reply));
            } else {
                keys.forEach(key -> found.add(one.incr(key)));
            }
            return found;
        }

        @Override
        public List<Long> sums() {
            return List.of(ScanIterator.scan(one).stream().count(), (long) one.keys("*").size(), one.dbsize());
        }

        @Override
        public Object send(String[] words, int key) {
            CommandArgs<String, String> args = new CommandArgs<>(StringCodec.UTF8);
            for (int at = 1; at < words.length; at++) {
                args = at == key ? args.addKey(words[at]) : args.add(words[at]);
            }
            return one.dispatch(new Keyword(words[0]), new NestedMultiOutput<>(StringCodec.UTF8), args);
        }

        @Override
        public String echo(String channel) throws Exception {
            CompletableFuture<String> found = new CompletableFuture<>();
            try (var subscriber = subscribers.get()) {
                subscriber.addListener(new RedisPubSubAdapter<>() {
                    @Override
                    public void message(String name, String message) {
                        found.complete(message);
                    }
                });
                subscriber.sync().subscribe(channel);
                one.publish(channel, "hello");
                return found.get(PATIENCE, TimeUnit.SECONDS);
            }
        }
    }

    private record Spring(StringRedisTemplate one, RedisCacheManager caches, boolean cluster) implements Store {
        @Override
        public boolean set(String key, String value, int seconds, boolean absent) {
            Duration time = Duration.ofSeconds(seconds);
            if (absent) {
                return one.opsForValue().setIfAbsent(key, value, time);
            }
            one.opsForValue().set(key, value, time);
            return true;
        }

        @Override
        public String get(String key) {
            return one.opsForValue().get(key);
        }

        @Override
        public long del(String key) {
            caches.getCache("pages").put(key, "cached");
            equal(caches.getCache("pages").get(key, String.class), "cached");
            caches.getCache("pages").evict(key);
            equal(caches.getCache("pages").get(key), null);
            return one.delete(key) ? 1 : 0;
        }

        @Override
        public long run(String script, String key, String word) {
            return one.execute(RedisScript.of(script, Long.class), List.of(key), word);
        }

        @Override
        public List<Long> many(List<String> keys) {
            List<Long> found = new ArrayList<>();
            SessionCallback<List<Object>> callback = new SessionCallback<>() {
                @Override
                @SuppressWarnings("unchecked")
                public <K, V> List<Object> execute(RedisOperations<K, V> operations) {
                    if (!cluster) {
                        operations.multi();
                    }
                    keys.forEach(key -> operations.opsForValue().increment((K) key));
                    return cluster ? null : operations.exec();
                }
            };
            List<Object> replies = cluster ? one.executePipelined(callback) : one.execute(callback);
            replies.forEach(reply -> found.add((Long) reply));
            return found;
        }

        @Override
        public List<Long> sums() {
            return List.of(one.execute((RedisCallback<Long>) connection -> connection.serverCommands().dbSize()),
                (long) one.keys("*").size());
        }

        @Override
        public Object send(String[] words, int key) {
            byte[][] args = new byte[words.length - 1][];
            Arrays.setAll(args, at -> words[at + 1].getBytes());
            try (RedisConnection connection = one.getRequiredConnectionFactory().getConnection()) {
                var output = new NestedMultiOutput<>(ByteArrayCodec.INSTANCE);
                return ((LettuceConnection) connection).execute(words[0], output, args);
            }
        }

        @Override
        public String echo(String channel) throws Exception {
            CompletableFuture<String> found = new CompletableFuture<>();
            try (RedisConnection subscriber = one.getRequiredConnectionFactory().getConnection()) {
                subscriber.subscribe((message, pattern) -> found.complete(message.toString()), channel.getBytes());
                one.convertAndSend(channel, "hello");
                return found.get(PATIENCE, TimeUnit.SECONDS);
            }
        }
    }

    private Recipes() {
    }

    private static void equal(Object found, Object wanted) {
        if (!Objects.equals(found, wanted)) {
            throw new IllegalStateException(found + ", not " + wanted);
        }
    }

    private static LettuceConnectionFactory factory(boolean cluster, String host, int port) {
        LettuceConnectionFactory factory = cluster
            ? new LettuceConnectionFactory(new RedisClusterConfiguration(List.of(host + ":" + port)))
            : new LettuceConnectionFactory(host, port);
        factory.afterPropertiesSet();
        factory.start();
        return factory;
    }

    private static Store connect(String library, boolean cluster, String host, int port) {
        if (library.equals("jedis")) {
            return new Jedis(cluster ? RedisClusterClient.create(new HostAndPort(host, port))
                : RedisClient.create(host, port), cluster);
        }
        if (library.equals("lettuce")) {
            String uri = "redis://" + host + ":" + port;
            if (cluster) {
                var client = io.lettuce.core.cluster.RedisClusterClient.create(uri);
                return new Lettuce(client.connect().sync(), client::connectPubSub);
            }
            var client = io.lettuce.core.RedisClient.create(uri);
            return new Lettuce(client.connect().sync(), client::connectPubSub);
        }
        LettuceConnectionFactory factory = factory(cluster, host, port);
        //  Otherwise a program may read what it has just replaced
        RedisCacheWriter writer = RedisCacheWriter.create(factory, options -> options.immediateWrites());
        RedisCacheManager caches = RedisCacheManager.builder(writer)
            .cacheDefaults(RedisCacheConfiguration.defaultCacheConfig().entryTtl(Duration.ofMinutes(1))).build();
        caches.afterPropertiesSet();
        return new Spring(new StringRedisTemplate(factory), caches, cluster);
    }

    /** A reply as commands.txt writes it. */
    private static String flat(Object reply) {
        if (reply instanceof List<?> parts) {
            return parts.stream().map(Recipes::flat).collect(Collectors.joining(" "));
        }
        if (reply instanceof Map.Entry<?, ?> pair) {
            return flat(pair.getKey()) + " " + flat(pair.getValue());
        }
        return reply == null ? "nil" : reply instanceof byte[] bytes ? new String(bytes) : reply.toString();
    }

    private static void commands(Store one, String tag) throws Exception {
        for (String line : Files.readAllLines(Path.of(System.getenv("COMMANDS")))) {
            String[] sides = line.split(" => ");
            if (sides.length < 2) {
                continue;
            }
            String[] words = sides[0].replace("@", tag).split(" ");
            String found;
            try {
                found = flat(one.send(words, (int) Arrays.stream(words).takeWhile(word -> !word.startsWith(tag)).count()));
            } catch (RuntimeException fault) {
                found = fault + " " + fault.getCause();
            }
            boolean good = sides[1].startsWith("~") ? found.contains(sides[1].substring(1))
                : List.of(sides[1].split("\\|")).contains(found);
            equal(good ? line : sides[0] + " => " + found, line);
        }
    }

    /** One program holds a lock twice; another one fails to get it, then waits until it is free. */
    private static Recipe lock(Function<String, Lock> one, Function<String, Lock> other) {
        return name -> {
            Lock held = one.apply(name);
            Lock wanted = other.apply(name);
            equal(held.tryLock(PATIENCE, TimeUnit.SECONDS) && held.tryLock(), true);
            held.unlock();
            equal(wanted.tryLock(), false);
            FutureTask<Boolean> waiting = new FutureTask<>(() -> {
                boolean taken = wanted.tryLock(PATIENCE, TimeUnit.SECONDS);
                wanted.unlock();
                return taken;
            });
            new Thread(waiting).start();
            held.unlock();
            equal(waiting.get(), true);
        };
    }

    private static Function<String, Lock> redisson(boolean cluster, String host, int port) {
        Config config = new Config();
        if (cluster) {
            config.useClusterServers().addNodeAddress("redis://" + host + ":" + port);
        } else {
            config.useSingleServer().setAddress("redis://" + host + ":" + port);
        }
        return Redisson.create(config)::getLock;
    }

    private static Function<String, Lock> registry(LettuceConnectionFactory factory, RedisLockRegistry.RedisLockType type) {
        RedisLockRegistry registry = new RedisLockRegistry(factory, type.name());
        registry.setRedisLockType(type);
        return registry::obtain;
    }

    private static Recipe recipe(String library, boolean cluster, String host, int port) {
        if (library.equals("redisson")) {
            return lock(redisson(cluster, host, port), redisson(cluster, host, port));
        }
        if (library.equals("spring-integration")) {
            LettuceConnectionFactory factory = factory(cluster, host, port);
            List<Recipe> kinds = Arrays.stream(RedisLockRegistry.RedisLockType.values())
                .map(type -> lock(registry(factory, type), registry(factory, type))).toList();
            return name -> {
                for (Recipe kind : kinds) {
                    kind.play(name);
                }
            };
        }
        Store one = connect(library, cluster, host, port);
        return name -> play(one, name);
    }

    private static void play(Store one, String name) throws Exception {
        commands(one, "{" + name + "}");
        equal(one.echo(name + "news"), "hello");
        equal(one.set(name + "session", "{\"user\":7}", 60, true), true);
        equal(flat(one.send(new String[] {"GETEX", name + "session", "EX", "1200"}, 1)), "{\"user\":7}");
        equal(one.del(name + "session"), 1L);
        equal(one.set(name + "page", "<html>", 60, false), true);
        equal(one.get(name + "page"), "<html>");
        equal(one.del(name + "page"), 1L);
        equal(one.set(name + "lock", "me", 20, true), true);
        equal(one.set(name + "lock", "you", 20, true), false);
        equal(one.run(RELEASE, name + "lock", "you"), 0L);
        equal(one.run(RELEASE, name + "lock", "me"), 1L);
        for (long allowed : new long[] {1, 1, 0}) {
            equal(one.run(ALLOW, name + "limit", "2"), allowed);
        }
        List<String> keys = new ArrayList<>();
        List<Long> ones = new ArrayList<>();
        for (int number = 0; number < MANY; number++) {
            keys.add(name + number);
            ones.add(1L);
        }
        equal(one.many(keys), ones);
    }

    /** See the class. */
    public static void main(String[] args) throws InterruptedException {
        LogManager.getLogManager().reset(); // Lettuce logs each attempt to reconnect
        int colon = args[2].lastIndexOf(':');
        boolean cluster = !args[1].equals("one");
        int port = Integer.parseInt(args[2].substring(colon + 1));
        String host = args[2].substring(0, colon);
        if (args[1].equals("sums")) {
            System.out.println(connect(args[0], true, host, port).sums().toString().replaceAll("[^0-9 ]", ""));
            System.exit(0);
        }
        Recipe recipe = recipe(args[0], cluster, host, port);
        for (int number = 1;; number++) {
            try {
                recipe.play("java:" + args[0] + ":" + args[1] + ":" + number + ":");
                System.out.println("good");
            } catch (Exception fault) {
                System.out.println(fault.toString().replace('\n', ' '));
            }
            // One round after the other for as long as members come and go, without filling the processors
            Thread.sleep(100);
        }
    }
}
