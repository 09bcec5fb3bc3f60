//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.math.BigInteger;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.Map;

/** MessagePack as the protocol uses it: records, options, and what servers answer. */
final class Pack {
    private static final VarHandle LONG = MethodHandles.byteArrayViewVarHandle(long[].class, ByteOrder.BIG_ENDIAN);
    private static final int ID = 2; // Where the eight bytes of a record's id stand

    private byte[] out;
    private int at;

    private Pack(int room) {
        out = new byte[room];
    }

    /** A record without its id, which setId puts in. */
    static byte[] record(Object... elements) {
        int room = 10;
        for (Object one : elements) room += one instanceof byte[] data ? data.length + 5 : 24;
        Pack pack = new Pack(room);
        pack.out[0] = (byte) (0x90 | elements.length + 1);
        pack.out[1] = (byte) 0xcf;
        pack.at = ID + 8;
        for (Object one : elements) pack.any(one);
        return pack.at == pack.out.length ? pack.out : Arrays.copyOf(pack.out, pack.at);
    }

    /** Adds options to an encoded record. Its key and value are copied, as the program may have reused its arrays. */
    static byte[] withOptions(byte[] data, Object[] elements, Map<String, Object> more) {
        Map<Object, Object> options = new LinkedHashMap<>();
        Pack pack = new Pack(data.length + 64);
        pack.raw(data);
        pack.out[0] = (byte) 0x96;
        if (elements.length > 4) {
            pack.at -= record(elements[4]).length - (ID + 8);
            if (elements[4] instanceof Map<?, ?> given) options.putAll(given);
        }
        for (int count = elements.length; count < 4; count++) pack.any(null);
        options.putAll(more);
        pack.any(options);
        return Arrays.copyOf(pack.out, pack.at);
    }

    static void setId(byte[] record, long id) {
        LONG.set(record, ID, id);
    }

    static void setLast(byte[] record, long number) {
        LONG.set(record, record.length - 8, number);
    }

    /** Names and values in turns; those that are null are left out. null if none is left. */
    static Map<String, Object> options(Object... pairs) {
        Map<String, Object> found = null;
        for (int at = 0; at < pairs.length; at += 2) {
            if (pairs[at + 1] == null) continue;
            if (found == null) found = new LinkedHashMap<>();
            found.put((String) pairs[at], pairs[at + 1]);
        }
        return found;
    }

    /** A version from a reply, with all 64 bits, because that of a missing key has the highest one set. */
    static long version(Object number) {
        return number == null ? 0 : ((Number) number).longValue();
    }

    /** The inverse of {@link #version}. */
    static Object unsigned(long version) {
        return version >= 0 ? (Object) version : new BigInteger(Long.toUnsignedString(version));
    }

    private void room(int size) {
        if (at + size > out.length) out = Arrays.copyOf(out, Math.max(out.length * 2, at + size));
    }

    private void number(int code, long value, int size) {
        room(size + 1);
        out[at++] = (byte) code;
        for (int shift = 8 * size - 8; shift >= 0; shift -= 8) out[at++] = (byte) (value >> shift);
    }

    /** The size of what follows: within the first byte, or in one, two or four more. code: of the two bytes. */
    private void head(int size, int small, int smallMax, int code) {
        if (size <= smallMax) number(small | size, 0, 0);
        else if (size < 256 && code < 0xdc) number(code - 1, size, 1);
        else if (size < 65536) number(code, size, 2);
        else number(code + 1, size, 4);
    }

    private void integer(long value) {
        if (value >= -32 && value < 128) number((int) value, 0, 0);
        else if (value < 0) number(0xd3, value, 8);
        else if (value < 65536) number(0xcd, value, 2);
        else if (value < 1L << 32) number(0xce, value, 4);
        else number(0xcf, value, 8);
    }

    private void raw(byte[] data) {
        room(data.length);
        System.arraycopy(data, 0, out, at, data.length);
        at += data.length;
    }

    private void any(Object value) {
        if (value == null) number(0xc0, 0, 0);
        else if (value instanceof byte[] data) {
            head(data.length, 0, -1, 0xc5);
            raw(data);
        } else if (value instanceof String text) {
            byte[] data = text.getBytes(StandardCharsets.UTF_8);
            head(data.length, 0xa0, 31, 0xda);
            raw(data);
        } else if (value instanceof Long || value instanceof Integer) integer(((Number) value).longValue());
        else if (value instanceof BigInteger large && large.signum() > 0 && large.bitLength() <= 64)
            number(0xcf, large.longValue(), 8);
        else if (value instanceof Double number) number(0xcb, Double.doubleToLongBits(number), 8);
        else if (value instanceof Boolean truth) number(truth ? 0xc3 : 0xc2, 0, 0);
        else if (value instanceof Object[] values) {
            head(values.length, 0x90, 15, 0xdc);
            for (Object one : values) any(one);
        } else if (value instanceof Map<?, ?> pairs) {
            head(pairs.size(), 0x80, 15, 0xde);
            pairs.forEach((name, one) -> {
                any(name);
                any(one);
            });
        } else throw new IllegalArgumentException("cannot encode type " + value.getClass().getName());
    }

    /** Takes a body apart: null, Boolean, Long, Double, String, byte[], Object[] and Map. */
    static final class Reader {
        private final byte[] data;
        private final int end;
        private int at;

        Reader(byte[] data, int start, int end) {
            this.data = data;
            this.at = start;
            this.end = end;
        }

        boolean done() {
            return at >= end;
        }

        private int take(long size) {
            if (size > end - at) throw new IllegalArgumentException("truncated data");
            int from = at;
            at += (int) size;
            return from;
        }

        private long number(int size) {
            long value = 0;
            for (int from = take(size); from < at; from++) value = value << 8 | data[from] & 0xff;
            return value;
        }

        private byte[] bytes(long size) {
            int from = take(size);
            return Arrays.copyOfRange(data, from, at);
        }

        private String text(long size) {
            int from = take(size);
            return new String(data, from, at - from, StandardCharsets.UTF_8);
        }

        private Object[] array(long count, int depth) {
            if (count > end - at) throw new IllegalArgumentException("truncated data");
            Object[] values = new Object[(int) count];
            for (int place = 0; place < count; place++) values[place] = next(depth + 1);
            return values;
        }

        private Map<String, Object> map(long count, int depth) {
            Map<String, Object> values = new LinkedHashMap<>();
            for (; count > 0; count--) values.put(String.valueOf(next(depth + 1)), next(depth + 1));
            return values;
        }

        Object next() {
            return next(0);
        }

        private Object next(int depth) {
            if (depth > 32) throw new IllegalArgumentException("data is nested too deeply");
            int code = data[take(1)] & 0xff;
            if (code < 0x80) return (long) code;
            if (code < 0x90) return map(code & 15, depth);
            if (code < 0xa0) return array(code & 15, depth);
            if (code < 0xc0) return text(code & 31);
            if (code >= 0xe0) return (long) code - 256;
            return switch (code) {
                case 0xc0 -> null;
                case 0xc2 -> false;
                case 0xc3 -> true;
                case 0xc4, 0xc5, 0xc6 -> bytes(number(1 << code - 0xc4));
                case 0xca -> (double) Float.intBitsToFloat((int) number(4));
                case 0xcb -> Double.longBitsToDouble(number(8));
                case 0xcc, 0xcd, 0xce -> number(1 << code - 0xcc);
                case 0xcf -> unsigned(number(8));
                case 0xd0 -> (long) (byte) number(1);
                case 0xd1 -> (long) (short) number(2);
                case 0xd2 -> (long) (int) number(4);
                case 0xd3 -> number(8);
                case 0xd9, 0xda, 0xdb -> text(number(1 << code - 0xd9));
                case 0xdc, 0xdd -> array(number(code == 0xdc ? 2 : 4), depth);
                case 0xde, 0xdf -> map(number(code == 0xde ? 2 : 4), depth);
                default -> throw new IllegalArgumentException("unexpected type byte " + Integer.toHexString(code));
            };
        }
    }
}
