//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.ObjectInputStream;
import java.io.ObjectOutputStream;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;

/**
 * What values are in a program, and the bytes that the servers store. Programs make their own with {@link #of}.
 *
 * @param <T> the values
 */
public interface Codec<T> {
    /** Bytes as they are. */
    Codec<byte[]> BYTES = of("bytes", data -> data, data -> data);

    /** Text in UTF-8. */
    Codec<String> TEXT = of("text", Codec::bytesOf, Codec::textOf);

    /** JSON as Map, List, String, Long, Double and Boolean. */
    Codec<Object> JSON = of("json", value -> bytesOf(Json.write(value)), data -> Json.parse(textOf(data)));

    /**
     * Java's own serialization. Reading it may run whatever code its writer wants: only for clusters in which you trust
     * everybody who writes.
     */
    Codec<Object> JAVA = of("java", Codec::serialize, Codec::deserialize);

    /** One half of a codec. It may throw anything: the call fails with a {@link ZgridException.CodecError}. */
    @FunctionalInterface
    interface Step<A, B> {
        /** Gives one form for the other. */
        B apply(A value) throws Exception;
    }

    /** For messages. */
    String name();

    /** What is stored. */
    byte[] encode(T value) throws Exception;

    /** The value of what is stored. */
    T decode(byte[] data) throws Exception;

    /** A codec of two functions, such as those of Jackson: {@code of ("user", json::writeValueAsBytes, ...)}. */
    static <T> Codec<T> of(String name, Step<T, byte[]> encode, Step<byte[], T> decode) {
        return new Codec<>() {
            @Override
            public String name() {
                return name;
            }

            @Override
            public byte[] encode(T value) throws Exception {
                return encode.apply(value);
            }

            @Override
            public T decode(byte[] data) throws Exception {
                return decode.apply(data);
            }
        };
    }

    /** bytes, text, json or java. */
    static Codec<?> named(String name) {
        return switch (name) {
            case "bytes" -> BYTES;
            case "text" -> TEXT;
            case "json" -> JSON;
            case "java" -> JAVA;
            default -> throw new IllegalArgumentException("unknown codec \"" + name
                + "\"; valid codecs: bytes, text, json, java");
        };
    }

    private static byte[] bytesOf(String text) throws CharacterCodingException {
        ByteBuffer data = StandardCharsets.UTF_8.newEncoder().encode(CharBuffer.wrap(text));
        byte[] all = new byte[data.remaining()];
        data.get(all);
        return all;
    }

    private static String textOf(byte[] data) throws CharacterCodingException {
        //  The constructor is much faster than a decoder, but it replaces invalid bytes instead of rejecting them.
        String text = new String(data, StandardCharsets.UTF_8);
        if (text.indexOf('\uFFFD') < 0) return text;
        return StandardCharsets.UTF_8.newDecoder().decode(ByteBuffer.wrap(data)).toString();
    }

    private static byte[] serialize(Object value) throws IOException {
        ByteArrayOutputStream data = new ByteArrayOutputStream();
        try (ObjectOutputStream out = new ObjectOutputStream(data)) {
            out.writeObject(value);
        }
        return data.toByteArray();
    }

    private static Object deserialize(byte[] data) throws IOException, ClassNotFoundException {
        try (ObjectInputStream in = new ObjectInputStream(new ByteArrayInputStream(data))) {
            return in.readObject();
        }
    }
}
