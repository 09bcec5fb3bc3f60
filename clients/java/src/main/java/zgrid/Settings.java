//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;

/** The URL, the program's options, the environment and the key file, combined. The timeout is in milliseconds. */
record Settings(List<String> endpoints, Codec<?> codec, long timeout, Credentials credentials, String cluster) {
    private static final int KEY_FILE_MAX = 65536;

    static Settings of(String given, Map<String, String> explicit, Map<String, String> environment) {
        String url = Objects.requireNonNullElse(given, "").strip();
        String named = url.isEmpty() ? environment.getOrDefault("ZGRID_SERVER", "").strip() : url;
        String defaultKey = environment.getOrDefault("ZGRID_KEY", "");
        Map<String, String> overrides = new HashMap<>(explicit);
        if (named.isEmpty() && !defaultKey.isEmpty()) overrides.putIfAbsent("key", defaultKey);
        Url parsed = Url.parse(named.isEmpty() && !overrides.containsKey("key") ? "127.0.0.1" : named, overrides);
        List<String> endpoints = parsed.endpoints();
        Map<String, Object> options = parsed.options();
        if (!defaultKey.isEmpty() && !options.containsKey("user")
            && (options.containsKey("tls") || url.isEmpty() || endpoints.isEmpty()))
            options.putIfAbsent("key", defaultKey);
        if (options.get("key") instanceof String file) {
            Map<String, String> fields = readKeyFile(file);
            options.putAll(Map.of("tls", true, "user", fields.get("user"), "password", fields.get("secret")));
            if (endpoints.isEmpty()) endpoints = serversOf(file, fields.getOrDefault("endpoints", ""));
        }
        if (endpoints.isEmpty())
            throw new IllegalArgumentException("the URL names no server; add a host, or a key file with ?key=FILE");
        double seconds = (Double) options.getOrDefault("timeout", 5.0);
        if (!(seconds > 0 && seconds <= 1e9))
            throw new IllegalArgumentException("timeout must be more than 0 seconds, not " + seconds);
        return new Settings(endpoints, Codec.named((String) options.getOrDefault("codec", "bytes")),
            Math.max(1, Math.round(seconds * 1000)), new Credentials(options), (String) options.get("cluster"));
    }

    static Map<String, String> readKeyFile(String file) {
        String text = new String(Safety.readFile("key", file, KEY_FILE_MAX), StandardCharsets.UTF_8);
        Map<String, String> fields = new HashMap<>();
        int number = 0;
        for (String line : text.replaceFirst("^\uFEFF", "").lines().toList()) {
            number++;
            String[] words = line.strip().split("\\s+");
            if (words[0].isEmpty() || words[0].startsWith("#") || words[0].equals("server")) continue;
            if (words.length != 2 || !words[0].matches("user|secret|endpoints")
                || fields.put(words[0], words[1]) != null)
                throw new IllegalArgumentException(file + ":" + number
                    + ": not a zgrid key file; create one with `zgrid keys user`");
        }
        String damaged = !fields.getOrDefault("user", "").matches("[\\w.@-]{1,64}") ? "user"
            : !fields.getOrDefault("secret", "").matches("\\p{XDigit}{64}") ? "secret" : null;
        if (damaged != null)
            throw new IllegalArgumentException(file + ": the `" + damaged
                + "` line is missing or damaged; copy the key file again");
        return fields;
    }

    private static List<String> serversOf(String file, String endpoints) {
        String hosts = Arrays.stream(endpoints.split(",")).filter(host -> !host.isEmpty() && !host.startsWith("ipc://"))
            .collect(Collectors.joining(","));
        if (hosts.isEmpty()) throw new IllegalArgumentException(file + " names no TCP server; add a host to the URL");
        return Url.endpoints(hosts, file);
    }
}
