// Jedis7Steps: the program for Jedis 7. Jedis 8 has other client classes.
// SPDX-License-Identifier: MPL-2.0
import java.util.LinkedHashSet;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.JedisPooled;
import redis.clients.jedis.JedisSentineled;
import redis.clients.jedis.UnifiedJedis;

public class Jedis7Steps {
    public static void main(String[] arguments) {
        var addresses = new LinkedHashSet<>(Steps.ADDRESSES.stream().map(HostAndPort::from).toList());
        UnifiedJedis client = Steps.MASTER == null
            ? JedisPooled.builder().hostAndPort(addresses.iterator().next()).build()
            : JedisSentineled.builder().masterName(Steps.MASTER).sentinels(addresses).build();
        Steps.run(client::mset, client::mget);
    }
}
