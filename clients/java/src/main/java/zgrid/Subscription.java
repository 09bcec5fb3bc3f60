//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashSet;
import java.util.Iterator;
import java.util.NoSuchElementException;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Messages of channels, in a loop: {@code for (Message<String> message : subscription)}. It ends when another thread
 * closes the subscription.
 *
 * <p>Up to 128 MiB of messages wait for a program that is busy. Later ones are dropped, and {@link #lost} counts them.
 *
 * @param <V> the messages
 */
public final class Subscription<V> implements Iterable<Message<V>>, AutoCloseable {
    private static final int OVERHEAD = 128; // Bytes of memory for each message besides its channel and payload
    private static final Object[] END = {};

    //  Messages are dropped here and not left to the server, because the server does not say how many it drops
    final AtomicLong room = new AtomicLong(128 << 20);
    private final Codec<V> codec;
    private final Subscriber subscriber;
    private final BlockingQueue<Object[]> messages = new LinkedBlockingQueue<>();
    private final CountDownLatch confirmed = new CountDownLatch(1);
    private final AtomicBoolean closed = new AtomicBoolean();
    private final AtomicLong lost = new AtomicLong();
    private volatile ZgridException fault;

    Subscription(Codec<V> codec, Subscriber.Members members, Settings settings, Resolver resolver,
                 String... channels) {
        if (channels.length == 0) throw new IllegalArgumentException("at least one channel or pattern is required");
        this.codec = codec;
        Set<String> topics = new HashSet<>();
        for (String channel : channels) topics.add(topicOf(channel));
        subscriber = new Subscriber(this, topics, members, settings, resolver);
    }

    /** A name with one of * ? [ and \ is a pattern. */
    private static String topicOf(String channel) {
        byte[] name = channel.getBytes(StandardCharsets.UTF_8);
        if (name.length == 0 || name.length > 255 || channel.indexOf('\0') >= 0)
            throw new IllegalArgumentException(
                "a channel name must be 1 to 255 bytes with no zero byte: \"" + channel + "\"");
        String kind = channel.matches("(?s).*[*?\\[\\\\].*") ? "p" : "c";
        return kind + Wire.latin(name, 0, name.length) + "\0";
    }

    /** Returns when all members know of it. The timeout is in milliseconds. */
    Subscription<V> start(long timeout) {
        Thread thread = new Thread(subscriber, "zgrid subscription");
        thread.setDaemon(true);
        thread.start();
        try {
            if (!confirmed.await(timeout, TimeUnit.MILLISECONDS))
                fail(new ZgridException.Unavailable("SUBSCRIBE: " + subscriber.failure(), Status.UNAVAILABLE));
        } catch (InterruptedException stop) {
            close();
            Thread.currentThread().interrupt();
            throw new ZgridException.Closed("the thread was interrupted while it subscribed");
        }
        if (fault != null) throw fault;
        if (isClosed()) throw ZgridException.of(Status.CLOSED, "SUBSCRIBE", null);
        return this;
    }

    void confirm() {
        confirmed.countDown();
    }

    void fail(ZgridException reason) {
        fault = reason;
        close();
    }

    void lose(long count) {
        lost.addAndGet(count);
    }

    /** Synchronized with close, so that no message is queued after END. */
    synchronized void deliver(Object[] record) {
        if (isClosed()) return;
        if (room.get() <= 0) lose(1);
        else {
            room.addAndGet(-sizeOf(record));
            messages.add(record);
        }
    }

    private static long sizeOf(Object[] record) {
        long size = OVERHEAD;
        for (Object part : record) if (part instanceof byte[] data) size += data.length;
        return size;
    }

    private static String textOf(Object text) {
        return text instanceof byte[] data ? new String(data, StandardCharsets.UTF_8) : String.valueOf(text);
    }

    /**
     * The number of messages that did not arrive. A possible gap of unknown size, such as a reconnection, counts as
     * one. A program that sees this number grow should reload whatever state it derives from the messages.
     */
    public long lost() {
        return lost.get();
    }

    /** The next message; null if none arrives for so long, or the subscription is closed. */
    public Message<V> poll(Duration wait) throws InterruptedException {
        Object[] record = messages.poll(TimeUnit.NANOSECONDS.convert(wait), TimeUnit.NANOSECONDS);
        if (record == END) messages.add(END); // For the others that wait
        else if (record != null) room.addAndGet(sizeOf(record));
        if (record == END && fault != null) throw fault;
        return record == null || record == END ? null
            : new Message<>(textOf(record[1]), Operations.decode(codec, record[3]));
    }

    /** Waits for messages. An interrupted thread finds no more of them. */
    @Override
    public Iterator<Message<V>> iterator() {
        return new Iterator<>() {
            private Message<V> next;

            @Override
            public boolean hasNext() {
                try {
                    while (next == null && messages.peek() != END) next = poll(Duration.ofHours(1));
                } catch (InterruptedException stop) {
                    Thread.currentThread().interrupt();
                }
                if (next == null && fault != null) throw fault;
                return next != null;
            }

            @Override
            public Message<V> next() {
                if (!hasNext()) throw new NoSuchElementException();
                Message<V> found = next;
                next = null;
                return found;
            }
        };
    }

    boolean isClosed() {
        return closed.get();
    }

    @Override
    public synchronized void close() {
        if (closed.getAndSet(true)) return;
        messages.add(END);
        confirmed.countDown();
        subscriber.wake();
    }
}
