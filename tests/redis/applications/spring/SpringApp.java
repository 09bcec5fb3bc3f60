// SpringApp: Spring Session with its index and events, on a Lettuce client that prefers to read from replicas.
// SPDX-License-Identifier: MPL-2.0
import io.lettuce.core.ClientOptions;
import io.lettuce.core.ReadFrom;
import io.lettuce.core.SslOptions;
import io.lettuce.core.TimeoutOptions;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.event.EventListener;
import org.springframework.data.redis.connection.RedisSentinelConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceClientConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.session.FindByIndexNameSessionRepository;
import org.springframework.session.Session;
import org.springframework.session.data.redis.config.annotation.web.http.EnableRedisIndexedHttpSession;
import org.springframework.session.events.SessionDeletedEvent;
import org.springframework.session.events.SessionExpiredEvent;

public class SpringApp extends Application {
    static final Set<String> DELETED = ConcurrentHashMap.newKeySet();
    static final Set<String> EXPIRED = ConcurrentHashMap.newKeySet();

    @Configuration
    @EnableRedisIndexedHttpSession
    static class Settings {
        @Bean
        LettuceConnectionFactory connectionFactory() throws Exception {
            var sentinels = new RedisSentinelConfiguration().master("mymaster");
            for (var host : HOSTS) {
                sentinels.sentinel(host, PORT);
            }
            sentinels.setUsername("jobs");
            sentinels.setPassword(PASSWORD);
            var options = ClientOptions.builder().timeoutOptions(TimeoutOptions.enabled())
                .sslOptions(SslOptions.builder().trustManager(trust()).build()).build();
            // A command for a dead replica waits for the whole timeout, which is one minute by default.
            return new LettuceConnectionFactory(sentinels, LettuceClientConfiguration.builder().clientOptions(options)
                .readFrom(ReadFrom.REPLICA_PREFERRED).commandTimeout(Duration.ofSeconds(5)).useSsl().build());
        }

        @EventListener
        void onDeleted(SessionDeletedEvent event) {
            DELETED.add(event.getSessionId());
        }

        @EventListener
        void onExpired(SessionExpiredEvent event) {
            EXPIRED.add(event.getSessionId());
        }
    }

    @SuppressWarnings("unchecked")
    final FindByIndexNameSessionRepository<Session> sessions =
        new AnnotationConfigApplicationContext(Settings.class).getBean(FindByIndexNameSessionRepository.class);
    final Map<Integer, String> ids = new HashMap<>();

    Session logIn(String user) {
        var session = sessions.createSession();
        session.setAttribute(FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME, user);
        sessions.save(session);
        return session;
    }

    void checkSession(Integer number) {
        var found = sessions.findByPrincipalName("user" + number);
        check(found.keySet().equals(Set.of(ids.get(number))), "user " + number + " has the sessions " + found.keySet());
        check(number.equals(found.get(ids.get(number)).getAttribute("cart")), "session " + number + " has lost its cart");
    }

    @Override
    void step(int number) {
        var session = sessions.findById(logIn("user" + number).getId());
        check(session != null, "a new session is missing");
        // Spring Security changes the ID after a login.
        ids.put(number, session.changeSessionId());
        session.setAttribute("cart", number);
        sessions.save(session);
        checkSession(number);

        var guest = logIn("guest" + number).getId();
        sessions.deleteById(guest);
        check(sessions.findById(guest) == null, "a deleted session is still there");
    }

    @Override
    void verify(List<Integer> completed) throws Exception {
        completed.forEach(this::checkSession);

        var leaving = logIn("leaving").getId();
        sessions.deleteById(leaving);
        eventually(() -> DELETED.contains(leaving), "there is no event for a deleted session");

        var idle = logIn("idle");
        idle.setMaxInactiveInterval(Duration.ofSeconds(2));
        sessions.save(idle);
        eventually(() -> EXPIRED.contains(idle.getId()), "there is no event for an expired session");
        check(sessions.findById(idle.getId()) == null, "an expired session is still there");
    }

    public static void main(String[] arguments) {
        serve(SpringApp::new);
    }
}
