// Jedis8Steps: the program for Jedis 8.
// SPDX-License-Identifier: MPL-2.0
import java.util.LinkedHashSet;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisClient;
import redis.clients.jedis.RedisSentinelClient;
import redis.clients.jedis.UnifiedJedis;

public class Jedis8Steps {
    public static void main(String[] arguments) {
        var addresses = new LinkedHashSet<>(Steps.ADDRESSES.stream().map(HostAndPort::from).toList());
        UnifiedJedis client = Steps.MASTER == null
            ? RedisClient.builder().hostAndPort(addresses.iterator().next()).build()
            : RedisSentinelClient.builder().masterName(Steps.MASTER).sentinels(addresses).build();
        Steps.run(client::mset, client::mget);
    }
}
