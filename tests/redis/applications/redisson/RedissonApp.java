// RedissonApp: two Redisson clients share locks, an RMapCache, an RLocalCachedMap and a Bloom filter.
// They read from replicas, which is Redisson's default.
// SPDX-License-Identifier: MPL-2.0
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.redisson.Redisson;
import org.redisson.api.RBloomFilter;
import org.redisson.api.RLocalCachedMap;
import org.redisson.api.RLock;
import org.redisson.api.RMapCache;
import org.redisson.api.RedissonClient;
import org.redisson.api.map.event.EntryExpiredListener;
import org.redisson.api.options.LocalCachedMapOptions;
import org.redisson.config.Config;

public class RedissonApp extends Application {
    static final int BLOOM_CAPACITY = 10_000_000;
    static final int ITEMS_PER_STEP = 100;
    static final int ITEMS_PER_QUERY = 1000;

    final RedissonClient first = connect();
    final RedissonClient second = connect();
    final ExecutorService rival = Executors.newSingleThreadExecutor();
    final AtomicInteger holders = new AtomicInteger();
    final AtomicInteger overlaps = new AtomicInteger();
    final RLock leadership = first.getLock("leadership");
    final RMapCache<String, Integer> cache = first.getMapCache("cache");
    final Set<String> expired = ConcurrentHashMap.newKeySet();
    final RLocalCachedMap<String, Integer> writerSettings = settings(first);
    final RLocalCachedMap<String, Integer> readerSettings = settings(second);
    final RBloomFilter<String> filter = first.getBloomFilter("filter");

    RedissonApp() throws Exception {
        // Redisson's watchdog must renew this lock through all failovers.
        leadership.lock();
        EntryExpiredListener<String, Integer> listener = event -> expired.add(event.getKey());
        cache.addListener(listener);
        check(filter.tryInit(BLOOM_CAPACITY, 0.01), "the Bloom filter already exists");
    }

    static RedissonClient connect() throws Exception {
        var config = new Config().setUsername("jobs").setPassword(PASSWORD).setSslTrustManagerFactory(trust());
        // By default, up to half an hour passes between two removals of expired entries.
        config.setMinCleanUpDelay(1).setMaxCleanUpDelay(2);
        var sentinels = config.useSentinelServers().setMasterName("mymaster")
            .setSentinelUsername("jobs").setSentinelPassword(PASSWORD);
        for (var host : HOSTS) {
            sentinels.addSentinelAddress("rediss://" + host + ":" + PORT);
        }
        return Redisson.create(config);
    }

    static RLocalCachedMap<String, Integer> settings(RedissonClient client) {
        // Without a reconnection strategy, a cache stays stale if it misses an invalidation during a failover.
        return client.getLocalCachedMap(LocalCachedMapOptions.<String, Integer>name("settings")
            .reconnectionStrategy(LocalCachedMapOptions.ReconnectionStrategy.CLEAR));
    }

    static List<String> items(int number) {
        return IntStream.range(0, ITEMS_PER_STEP).mapToObj(index -> number + "/" + index).toList();
    }

    Void holdBriefly(RLock lock) throws InterruptedException {
        // A limited wait, because the rival keeps the lock if a failover interrupts its unlock.
        if (!lock.tryLock(5, TimeUnit.SECONDS)) {
            throw new IllegalStateException("the lock was not released");
        }
        if (holders.incrementAndGet() > 1) {
            overlaps.incrementAndGet();
        }
        Thread.sleep(5);
        holders.decrementAndGet();
        lock.unlock();
        return null;
    }

    void useLocks(int number) throws Exception {
        check(!second.getLock("leadership").tryLock(), "a second client took the leader's lock");
        var other = rival.submit(() -> holdBriefly(second.getLock("order:" + number)));
        try {
            holdBriefly(first.getLock("order:" + number));
        } finally {
            other.get();
        }
    }

    void useMapCache(int number) {
        cache.fastPut("brief:" + number, number, 1, TimeUnit.SECONDS);
        cache.fastPut("lasting:" + number, number, 1, TimeUnit.HOURS);
        check(Integer.valueOf(number).equals(cache.get("lasting:" + number)), "a new entry of the RMapCache is missing");
    }

    void useLocalCache(int number) throws Exception {
        writerSettings.put("version", number);
        eventually(() -> Integer.valueOf(number).equals(readerSettings.get("version")), "the local cache stays stale");
    }

    void useBloomFilter(int number) {
        filter.add(items(number));
        check(filter.contains(items(number)) == ITEMS_PER_STEP, "the Bloom filter lacks new items");
    }

    @Override
    void step(int number) throws Exception {
        useLocks(number);
        useMapCache(number);
        useLocalCache(number);
        useBloomFilter(number);
    }

    @Override
    void verify(List<Integer> completed) throws Exception {
        check(overlaps.get() == 0, "two clients held a lock at the same time");
        check(leadership.isHeldByCurrentThread(), "the leader has lost its lock");
        leadership.unlock();
        check(second.getLock("leadership").tryLock(), "the leader's lock was not released");

        var lastBrief = "brief:" + completed.get(completed.size() - 1);
        eventually(() -> expired.contains(lastBrief), "the RMapCache does not report an expired entry");
        // size() includes expired entries until Redisson has removed them from the server.
        eventually(() -> cache.size() == cache.readAllKeySet().stream().filter(key -> key.startsWith("lasting:")).count(),
            "expired entries remain in the RMapCache");
        var entries = cache.readAllMap();
        for (Integer number : completed) {
            check(number.equals(entries.get("lasting:" + number)), "the RMapCache has lost entry " + number);
        }
        var added = completed.stream().flatMap(number -> items(number).stream()).toList();
        for (int start = 0; start < added.size(); start += ITEMS_PER_QUERY) {
            var batch = added.subList(start, Math.min(start + ITEMS_PER_QUERY, added.size()));
            check(filter.contains(batch) == batch.size(), "the Bloom filter has lost items");
        }
        check(readerSettings.cachedKeySet().contains("version"), "the local cache is not in use");
        check(filter.getExpectedInsertions() == BLOOM_CAPACITY, "the Bloom filter has lost its configuration");
        // The filter is so far below its capacity that a false positive is practically impossible.
        check(filter.contains(items(-1)) == 0, "the Bloom filter contains items that were never added");
        check(filter.count() >= 0.99 * added.size(), "the Bloom filter counts too few items");
    }

    public static void main(String[] arguments) {
        serve(RedissonApp::new);
    }
}
