//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.cert.Certificate;
import java.util.List;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SNIHostName;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;

/** Who a program is, and how its connections are encrypted: by Java's own TLS. Without a context they are plain. */
record Safety(String user, String password, SSLContext context) {
    static final Safety NONE = new Safety(null, null, null);
    private static final int PEM_MAX = 16 << 20;

    /** Sets up TLS. Without trust managers, the system's roots are trusted. */
    static Safety of(String user, String password, KeyManager[] own, TrustManager[] trusted) {
        try {
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(own, trusted, null);
            return new Safety(user, password, context);
        } catch (GeneralSecurityException fault) {
            throw new IllegalArgumentException("cannot set up TLS: " + fault.getMessage(), fault);
        }
    }

    /** Reads the file that an option names. The error omits a name that looks like a secret passed by mistake. */
    static byte[] readFile(String option, String file, int limit) {
        try (InputStream in = new FileInputStream(file)) {
            byte[] data = in.readNBytes(limit + 1);
            if (data.length <= limit) return data;
            throw new IllegalArgumentException("the " + option + " file " + file + " is larger than " + limit
                + " bytes; check its name");
        } catch (IOException fault) {
            boolean secret = file.matches("(?s).*(\\p{XDigit}{64}|\n|-----).*");
            throw new IllegalArgumentException("cannot read the " + option + " file"
                + (secret ? "; give its name, not its contents" : " " + fault.getMessage()));
        }
    }

    private static KeyStore emptyStore() throws IOException, GeneralSecurityException {
        KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
        store.load(null, null);
        return store;
    }

    static TrustManager[] trustManagers(String file) {
        try {
            KeyStore store = emptyStore();
            for (Certificate one : Pem.certificates(readFile("ca", file, PEM_MAX)))
                store.setCertificateEntry("server " + store.size(), one);
            TrustManagerFactory factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
            factory.init(store);
            return factory.getTrustManagers();
        } catch (IOException | GeneralSecurityException fault) {
            throw new IllegalArgumentException("the ca file " + file + " has no valid PEM certificate: "
                + fault.getMessage(), fault);
        }
    }

    static KeyManager[] keyManagers(String file, String keyFile) {
        byte[] certificates = readFile("cert", file, PEM_MAX);
        byte[] keys = keyFile == null ? certificates : readFile("cert_key", keyFile, PEM_MAX);
        try {
            List<Certificate> chain = Pem.certificates(certificates);
            PrivateKey key = Pem.privateKey(keys, chain.get(0).getPublicKey());
            char[] password = "zgrid".toCharArray(); // The store never leaves memory, but insists on a password
            KeyStore store = emptyStore();
            store.setKeyEntry("client", key, password, chain.toArray(Certificate[]::new));
            KeyManagerFactory factory = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
            factory.init(store, password);
            return factory.getKeyManagers();
        } catch (IOException | GeneralSecurityException | IllegalArgumentException fault) {
            throw new IllegalArgumentException("cannot use the client certificate " + file + "; it needs a matching, "
                + "unencrypted PEM key in the same file or in cert_key: " + fault.getMessage(), fault);
        }
    }

    /** Returns TLS for a new connection, or null if connections are plain. The certificate must name the host. */
    Sealed seal(String endpoint) {
        if (context == null) return null;
        SSLEngine engine = context.createSSLEngine(Url.hostOf(endpoint), Url.portOf(endpoint));
        engine.setUseClientMode(true);
        SSLParameters parameters = engine.getSSLParameters();
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        setServerName(parameters, Url.hostOf(endpoint));
        engine.setSSLParameters(parameters);
        return new Sealed(engine);
    }

    /** Java omits a name without a dot, but the server needs it to choose its certificate. */
    private static void setServerName(SSLParameters parameters, String host) {
        boolean shortName = host.matches("(?![0-9]+$)\\p{Alnum}([\\p{Alnum}-]{0,61}\\p{Alnum})?");
        if (shortName) parameters.setServerNames(List.of(new SNIHostName(host)));
    }

    /** Omits the password. */
    @Override
    public String toString() {
        return context == null ? "no TLS" : "TLS as " + user;
    }
}
