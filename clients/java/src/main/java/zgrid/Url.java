//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The endpoints and options of a URL: zgrid://host,host:3321/?codec=json&timeout=2,
 * zgrids://user:password@host/?ca=tls.crt, zgrids:///?key=app.key.
 *
 * <p>Error messages never quote the URL, because a typing error can put the password in any part of it.
 */
record Url(List<String> endpoints, Map<String, Object> options) {
    private static final int PORT = 3320;
    private static final Pattern HOST = Pattern.compile("(?:tcp://)?(\\[[0-9a-fA-F:.%\\w]+]|[\\w.-]+)(?::(\\d{1,5}))?");
    private static final List<String> OPTIONS = List.of("codec", "timeout", "ca", "key", "cert", "cert_key", "cluster");

    /** Reads no files and no environment variables. The result may have no endpoints. */
    static Url parse(String url, Map<String, String> overrides) {
        if (url.matches("(?s)(?!zgrids?://|tcp://)\\w+://.*"))
            throw new IllegalArgumentException("the URL must begin with zgrid:// or zgrids://");
        String[] parts = url.replaceFirst("^zgrids?://", "").split("\\?", 2);
        int slash = parts[0].contains("tcp://") ? -1 : parts[0].indexOf('/');
        if (slash >= 0 && slash < parts[0].length() - 1)
            throw new IllegalArgumentException(
                "the URL must not have a path; select a map with Grid.map, and write / in a password as %2F");
        Map<String, Object> options = new LinkedHashMap<>();
        if (url.startsWith("zgrids://")) options.put("tls", true);
        String authority = slash < 0 ? parts[0] : parts[0].substring(0, slash);
        int at = authority.lastIndexOf('@');
        if (at >= 0) user(authority.substring(0, at), options);
        if (parts.length > 1)
            for (String pair : parts[1].split("&")) if (!pair.isEmpty()) option(pair, parts[1], options);
        options.putAll(overrides);
        check(options);
        String hosts = authority.substring(at + 1);
        if (hosts.isEmpty() && options.isEmpty())
            throw new IllegalArgumentException("the URL names no server; use zgrid://HOST");
        return new Url(hosts.isEmpty() ? List.of() : endpoints(hosts, "the URL"), options);
    }

    private static void check(Map<String, Object> options) {
        if (options.containsKey("key")) {
            if (options.containsKey("user"))
                throw new IllegalArgumentException("give either a key file or a user and password, not both");
            options.put("tls", true);
        }
        if (!options.containsKey("tls")) {
            if (options.containsKey("user"))
                throw new IllegalArgumentException("a password requires TLS; use zgrids://");
            for (String name : List.of("ca", "cert"))
                if (options.containsKey(name))
                    throw new IllegalArgumentException("the " + name + " option requires TLS; use zgrids://");
        }
        if (options.containsKey("cert_key") && !options.containsKey("cert"))
            throw new IllegalArgumentException("the cert_key option requires the cert option");
    }

    private static void user(String text, Map<String, Object> options) {
        String[] words = text.replace("+", "%2B").split(":", 2);
        options.put("user", decoded(words[0]));
        options.put("password", words.length < 2 ? "" : decoded(words[1]));
        for (String name : List.of("user", "password"))
            if (((String) options.get(name)).getBytes(StandardCharsets.UTF_8).length > 255)
                throw new IllegalArgumentException("user name and password are limited to 255 bytes each");
    }

    /** A percent sign that begins no escape stands for itself. */
    private static String decoded(String word) {
        return URLDecoder.decode(word.replaceAll("%(?!\\p{XDigit}{2})", "%25"), StandardCharsets.UTF_8);
    }

    private static void option(String pair, String query, Map<String, Object> options) {
        String[] parts = pair.split("=", 2);
        String name = decoded(parts[0]);
        if (!OPTIONS.contains(name)) {
            String shown = parts.length == 2 && !query.contains("@") ? " \"" + name + "\"" : "";
            throw new IllegalArgumentException("unknown option" + shown + " in the URL; valid options: "
                + String.join(", ", OPTIONS));
        }
        String value = parts.length < 2 ? "" : decoded(parts[1]);
        if (value.isEmpty()) throw new IllegalArgumentException("the " + name + " option in the URL has no value");
        try {
            options.put(name, name.equals("timeout") ? Double.valueOf(value) : value);
        } catch (NumberFormatException fault) {
            throw new IllegalArgumentException("the timeout option in the URL is not a number");
        }
    }

    /** Turns a comma-separated list into endpoints of the form tcp://host:port. source names the list in errors. */
    static List<String> endpoints(String hosts, String source) {
        List<String> endpoints = new ArrayList<>();
        for (String host : hosts.split(",", -1)) {
            Matcher found = HOST.matcher(host.trim());
            int port = !found.matches() ? 0 : found.group(2) == null ? PORT : Integer.parseInt(found.group(2));
            if (port < 1 || port > 65535)
                throw new IllegalArgumentException("server " + (endpoints.size() + 1) + " in " + source
                    + " is not a valid host or host:port");
            endpoints.add("tcp://" + found.group(1) + ":" + port);
        }
        return endpoints;
    }

    /** The host of an endpoint, without brackets. */
    static String hostOf(String end) {
        return end.substring(6, end.lastIndexOf(':')).replaceAll("^\\[|]$", "");
    }

    static int portOf(String end) {
        return Integer.parseInt(end.substring(end.lastIndexOf(':') + 1));
    }

    /** Omits the values of the options, because one of them is the password. */
    @Override
    public String toString() {
        return endpoints + " with " + options.keySet();
    }
}
