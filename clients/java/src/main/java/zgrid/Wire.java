//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/** Frames of ZMTP 3, and slots of keys. No sockets. */
final class Wire {
    static final byte[] SIGNATURE = {0x5a, 0x47, 1};
    private static final long FRAME_MAX = Integer.MAX_VALUE - 64;
    private static final int HANDSHAKE_MAX = 2048; // Bytes of a server before the connection is open
    private static final char[] TABLE = new char[256];

    static {
        for (int value = 0; value < 256; value++) {
            int crc = value << 8;
            for (int bit = 0; bit < 8; bit++) crc = (crc & 0x8000) != 0 ? crc << 1 ^ 0x1021 : crc << 1;
            TABLE[value] = (char) crc;
        }
    }

    private Wire() {
    }

    static byte[] latin(String text) {
        return text.getBytes(StandardCharsets.ISO_8859_1);
    }

    static String latin(byte[] data, int from, int to) {
        return new String(data, from, Math.max(0, to - from), StandardCharsets.ISO_8859_1);
    }

    static byte[] frame(byte[]... parts) {
        return frame(Arrays.asList(parts));
    }

    /** A message of one frame. */
    static byte[] frame(List<byte[]> parts) {
        int size = 0;
        for (byte[] part : parts) size = Math.addExact(size, part.length);
        ByteBuffer data = ByteBuffer.allocate(Math.addExact(size, size < 256 ? 2 : 9));
        if (size < 256) data.put((byte) 0).put((byte) size);
        else data.put((byte) 2).putLong(size);
        for (byte[] part : parts) data.put(part);
        return data.array();
    }

    static boolean isBody(byte[] data, int at) {
        return data.length >= at + 3 && data[at] == 0x5a && data[at + 1] == 0x47 && data[at + 2] == 1;
    }

    /** Where a key belongs: the part in braces counts, if there is one. */
    static int slotOf(byte[] key) {
        int start = 0;
        int end = key.length;
        int open = find(key, '{', 0);
        int close = open < 0 ? -1 : find(key, '}', open);
        if (close > open + 1) {
            start = open + 1;
            end = close;
        }
        int crc = 0;
        for (int at = start; at < end; at++) crc = (crc << 8 ^ TABLE[crc >> 8 ^ key[at] & 0xff]) & 0xffff;
        return crc & 16383;
    }

    private static int find(byte[] key, char wanted, int from) {
        for (int at = from; at < key.length; at++) if (key[at] == wanted) return at;
        return -1;
    }

    static final String REFUSED = "unknown user or wrong password; use the secret from a key file";

    /** The other end does not speak this protocol; the connection must end. */
    static class Broken extends RuntimeException {
        private static final long serialVersionUID = 1;

        final Cause.Kind kind;

        Broken(String why) {
            this(why, Cause.Kind.OTHER);
        }

        Broken(String why, Cause.Kind kind) {
            super(why);
            this.kind = kind;
        }
    }

    /** The server says why it ends an open connection. */
    static final class Denied extends Broken {
        private static final long serialVersionUID = 1;

        Denied(String why) {
            super(why);
        }
    }

    /** Takes a stream apart into messages. */
    static final class Frames {
        private final String metadata;
        private final Safety safety;
        private final String mechanism;
        boolean open;
        boolean greeted;
        private boolean hasReport; // The server has reported an arriving upload
        private boolean hasRelayReport; // The server has reported a transfer between members
        private List<byte[]> rest = new ArrayList<>(); // Pieces that hold no whole frame
        private long size;
        private long wanted; // Bytes until the next frame is complete
        private List<byte[]> parts = new ArrayList<>();
        private final ByteArrayOutputStream answer = new ByteArrayOutputStream();

        Frames(String type, Safety safety) {
            metadata = "\13Socket-Type\0\0\0" + (char) type.length() + type;
            this.safety = safety;
            mechanism = safety.user() == null ? "NULL" : "PLAIN";
        }

        /** What a client sends first: ZMTP 3.0, its mechanism, and who it is. */
        byte[] begin() {
            byte[] first = Arrays.copyOf(latin("\377\0\0\0\0\0\0\0\1\177\3\0" + mechanism), 64);
            answer.writeBytes(first);
            if (safety.user() == null) say("READY", metadata);
            else say("HELLO", shortText(safety.user()) + shortText(safety.password()));
            return answer();
        }

        private static String shortText(String text) {
            byte[] data = text.getBytes(StandardCharsets.UTF_8);
            return (char) data.length + latin(data, 0, data.length);
        }

        private void say(String name, String body) {
            byte[] command = latin((char) name.length() + name + body);
            answer.write(4);
            answer.write(command.length);
            answer.writeBytes(command);
        }

        /** Asks the server to repeat its PONG while a transfer delays replies. */
        void askForProgress() {
            say("PING", "\0\0progress");
        }

        /** Whether the bytes that were fed last report an upload, or end within a message. */
        boolean takeProgress() {
            boolean hasProgress = hasReport || open && !clean();
            hasReport = false;
            return hasProgress;
        }

        /** Whether they report a transfer between members. */
        boolean takeRelayReport() {
            boolean isRelaying = hasRelayReport;
            hasRelayReport = false;
            return isRelaying;
        }

        /** Nothing is incomplete. */
        boolean clean() {
            return open && size == 0 && parts.isEmpty();
        }

        /** What is to be sent in return, once. */
        byte[] answer() {
            byte[] all = answer.toByteArray();
            answer.reset();
            return all;
        }

        /** The messages that are complete with these bytes: each a list of frames. */
        List<List<byte[]>> feed(byte[] data) {
            List<List<byte[]>> messages = new ArrayList<>();
            rest.add(data);
            size += data.length;
            if (size < wanted) return messages;
            byte[] all = rest.size() == 1 ? data : join();
            int at = greeted ? 0 : takeGreeting(all);
            for (long end = next(all, at); end > 0; end = next(all, at)) {
                int flags = all[at];
                byte[] body = Arrays.copyOfRange(all, at + ((flags & 2) != 0 ? 9 : 2), (int) end);
                at = (int) end;
                if ((flags & 4) != 0) command(body);
                else if (!open) throw new Broken("received a message before READY");
                else {
                    parts.add(body);
                    if ((flags & 1) == 0) {
                        messages.add(parts);
                        parts = new ArrayList<>();
                    }
                }
            }
            size = all.length - at;
            rest = new ArrayList<>();
            if (size > 0) rest.add(at == 0 ? all : Arrays.copyOfRange(all, at, all.length));
            return messages;
        }

        private byte[] join() {
            ByteBuffer all = ByteBuffer.allocate(Math.toIntExact(size));
            rest.forEach(all::put);
            return all.array();
        }

        /** Where the frame at this place ends; 0 if it is not complete. */
        private long next(byte[] all, int at) {
            wanted = 0;
            if (!greeted || all.length < at + 2) return 0;
            int start = at + ((all[at] & 2) != 0 ? 9 : 2);
            if ((all[at] & 0xf8) != 0) throw new Broken("the peer is not a ZeroMQ socket");
            if (all.length < start) return 0;
            long length = (all[at] & 2) != 0 ? ByteBuffer.wrap(all, at + 1, 8).getLong() : all[at + 1] & 0xff;
            if (length < 0 || length > (open ? FRAME_MAX : HANDSHAKE_MAX))
                throw new Broken("received an oversized frame of " + Long.toUnsignedString(length) + " bytes");
            if (all.length >= start + length) return start + length;
            wanted = start + length - at;
            return 0;
        }

        private int takeGreeting(byte[] all) {
            if (all.length == 0) return 0;
            if (all[0] != -1 || all.length > 9 && (all[9] & 1) == 0)
                throw new Broken("not a zgrid server: it sent "
                    + Json.write(latin(all, 0, Math.min(20, all.length))));
            if (all.length > 10 && all[10] < 3) throw new Broken("the server uses a ZMTP version older than 3.0");
            if (all.length < 64) return 0;
            String found = latin(all, 12, 32).replace("\0", "");
            if (!found.equals(mechanism)) throw new Broken("the server requires security mechanism " + found);
            greeted = true;
            return 64;
        }

        private void command(byte[] body) {
            String name = body.length == 0 ? "" : latin(body, 1, Math.min(body.length, 1 + (body[0] & 0xff)));
            if (name.equals("READY")) open = true;
            else if (name.equals("WELCOME")) say("INITIATE", metadata);
            else if (name.equals("ERROR") && open) throw new Denied(latin(body, 7, body.length));
            else if (name.equals("ERROR"))
                throw safety.user() == null ? new Broken("handshake rejected: " + latin(body, 7, body.length))
                    : new Broken(REFUSED, Cause.Kind.LOGIN_REFUSED);
            else if (name.equals("PING")) say("PONG", latin(body, 7, Math.min(23, body.length)));
            else if (name.equals("PONG") && latin(body, 5, body.length).equals("progress")) hasReport = true;
            else if (name.equals("PONG") && latin(body, 5, body.length).equals("relaying")) hasRelayReport = true;
        }
    }
}
