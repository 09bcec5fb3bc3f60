//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import javax.net.ssl.KeyManager;
import javax.net.ssl.TrustManager;

/**
 * The login and the certificates for all of a client's connections. Their files are read again after a failed
 * handshake. A file that has become missing or damaged keeps its last contents, whatever happens to the others.
 */
final class Credentials {
    static final Credentials NONE = new Credentials(Map.of());
    private static final long INTERVAL = 1000; // Milliseconds between two readings

    private final Map<String, String> files = new HashMap<>(); // By option. A JVM cannot change its directory.
    private String user;
    private String password;
    private TrustManager[] trusted; // null stands for the system's roots.
    private KeyManager[] identity;
    private Safety current = Safety.NONE;
    private boolean suspect;
    private long readAt = -Machine.NEVER;

    /** Takes the options of a URL, with the key file's login. Throws IllegalArgumentException for an unusable file. */
    Credentials(Map<String, Object> options) {
        if (!options.containsKey("tls")) return;
        for (String name : new String[] {"key", "ca", "cert", "cert_key"})
            if (options.get(name) instanceof String file) files.put(name, file);
        user = (String) options.get("user");
        password = (String) options.get("password");
        findDefaultCa();
        if (files.containsKey("ca")) readTrusted();
        if (files.containsKey("cert")) readIdentity();
        current = Safety.of(user, password, identity, trusted);
    }

    /** Makes the next connection read the files again. */
    synchronized void handshakeFailed() {
        suspect = !files.isEmpty();
    }

    /** The credentials for a new connection. */
    synchronized Safety current() {
        if (!suspect || Sockets.now() - readAt < INTERVAL) return current;
        suspect = false;
        readAt = Sockets.now();
        findDefaultCa();
        if (isRegular("key")) attempt(this::readLogin);
        if (isRegular("ca")) attempt(this::readTrusted);
        if (isRegular("cert") && (!files.containsKey("cert_key") || isRegular("cert_key"))) attempt(this::readIdentity);
        attempt(() -> current = Safety.of(user, password, identity, trusted));
        return current;
    }

    /** A pipe can be read only once, and opening it again could block. */
    private boolean isRegular(String option) {
        return files.containsKey(option) && Files.isRegularFile(Path.of(files.get(option)));
    }

    private static void attempt(Runnable read) {
        try {
            read.run();
        } catch (RuntimeException damaged) {
            // The operator may be in the middle of replacing the file, and the next failure reads it again.
        }
    }

    private void findDefaultCa() {
        if (!files.containsKey("key")) return;
        Path beside = Path.of(files.get("key")).resolveSibling("tls.crt");
        if (Files.exists(beside, LinkOption.NOFOLLOW_LINKS)) files.putIfAbsent("ca", beside.toString());
    }

    private void readLogin() {
        Map<String, String> fields = Settings.readKeyFile(files.get("key"));
        user = fields.get("user");
        password = fields.get("secret");
    }

    private void readTrusted() {
        trusted = Safety.trustManagers(files.get("ca"));
    }

    private void readIdentity() {
        identity = Safety.keyManagers(files.get("cert"), files.get("cert_key"));
    }
}
