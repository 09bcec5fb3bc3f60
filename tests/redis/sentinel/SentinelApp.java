// SentinelApp LIBRARY: writes through Sentinel with Jedis or Lettuce. ../sentinel_apps.py describes how it is run.
// SPDX-License-Identifier: MPL-2.0
import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.SslOptions;
import java.io.FileInputStream;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.LinkedHashSet;
import java.util.Scanner;
import java.util.function.Consumer;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisSentinelClient;

public class SentinelApp {
    static final String[] HOSTS = System.getenv("SENTINEL_HOSTS").split(" ");
    static final int PORT = Integer.parseInt(System.getenv("SENTINEL_PORT"));
    static final String PASSWORD = System.getenv("SENTINEL_PASSWORD");

    static TrustManagerFactory trust() throws Exception {
        var store = KeyStore.getInstance(KeyStore.getDefaultType());
        store.load(null, null);
        try (var file = new FileInputStream(System.getenv("SSL_CERT_FILE"))) {
            for (var certificate : CertificateFactory.getInstance("X.509").generateCertificates(file)) {
                store.setCertificateEntry("certificate" + store.size(), certificate);
            }
        }
        var factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        factory.init(store);
        return factory;
    }

    static Consumer<String> jedis() throws Exception {
        var context = SSLContext.getInstance("TLS");
        context.init(null, trust().getTrustManagers(), null);
        SSLContext.setDefault(context);
        var sentinels = new LinkedHashSet<HostAndPort>();
        for (var host : HOSTS) {
            sentinels.add(new HostAndPort(host, PORT));
        }
        var login = DefaultJedisClientConfig.builder().user("jobs").password(PASSWORD).ssl(true).build();
        var client = RedisSentinelClient.builder().masterName("mymaster").sentinels(sentinels)
            .sentinelClientConfig(login).clientConfig(login).build();
        return number -> client.sadd("jedis", number);
    }

    static Consumer<String> lettuce() throws Exception {
        var uri = RedisURI.builder().withSentinelMasterId("mymaster").withAuthentication("jobs", PASSWORD).withSsl(true);
        for (var host : HOSTS) {
            uri.withSentinel(RedisURI.Builder.redis(host, PORT).withAuthentication("jobs", PASSWORD).withSsl(true).build());
        }
        var client = RedisClient.create(uri.build());
        client.setOptions(ClientOptions.builder().sslOptions(SslOptions.builder().trustManager(trust()).build()).build());
        var commands = client.connect().sync();
        return number -> commands.sadd("lettuce", number);
    }

    public static void main(String[] arguments) throws Exception {
        var add = arguments[0].equals("jedis") ? jedis() : lettuce();
        for (var numbers = new Scanner(System.in); numbers.hasNextLine();) {
            try {
                add.accept(numbers.nextLine());
                System.out.println("ok");
            } catch (RuntimeException error) {
                System.err.println(error);
                System.out.println("failed");
            }
        }
        System.exit(0);
    }
}
