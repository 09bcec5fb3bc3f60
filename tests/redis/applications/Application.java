// Application: what the Java applications share. ../sentinel_applications.py describes how they are run.
// SPDX-License-Identifier: MPL-2.0
import java.io.FileInputStream;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.TrustManagerFactory;

abstract class Application {
    static final String[] HOSTS = System.getenv("SENTINEL_HOSTS").split(" ");
    static final int PORT = Integer.parseInt(System.getenv("SENTINEL_PORT"));
    static final String PASSWORD = System.getenv("SENTINEL_PASSWORD");

    abstract void step(int number) throws Exception;

    abstract void verify(List<Integer> completed) throws Exception;

    static void check(boolean condition, String problem) {
        if (!condition) {
            throw new AssertionError(problem);
        }
    }

    static void eventually(Callable<Boolean> condition, String problem) throws Exception {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(60);
        while (!condition.call()) {
            check(System.nanoTime() < deadline, problem);
            Thread.sleep(10);
        }
    }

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

    /** Answers requests until the input ends. The libraries' threads would keep the process alive after an exception. */
    static void serve(Callable<Application> constructor) {
        try {
            constructor.call().answerRequests();
        } catch (Exception | AssertionError error) {
            error.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }

    private void answerRequests() {
        var completed = new ArrayList<Integer>();
        for (var input = new Scanner(System.in); input.hasNextLine();) {
            var request = input.nextLine();
            try {
                if (request.equals("verify")) {
                    verify(completed);
                } else {
                    step(Integer.parseInt(request));
                    completed.add(Integer.parseInt(request));
                }
                System.out.println("ok");
            } catch (AssertionError error) {
                System.out.println("wrong " + error.getMessage());
            } catch (Exception error) {
                error.printStackTrace();
                System.out.println("failed " + error.toString().replaceAll("\\s+", " "));
            }
        }
    }
}
