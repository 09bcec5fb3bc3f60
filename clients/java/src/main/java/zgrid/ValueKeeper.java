//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** Writes the value of a {@link KeptEntry}. */
final class ValueKeeper extends Keeper {
    private byte[] value; // The value that is restored after a lapse
    private byte[] update; // A new value that the server has not accepted yet, or null
    private byte[] sent; // The value of the last KEEP
    private CompletableFuture<Void> updated;

    ValueKeeper(Operations<?, ?> operations, byte[] key, byte[] value, KeepOptions options) {
        super(operations, key, options, "kept entry", "KEEP");
        this.value = value;
    }

    synchronized CompletableFuture<Void> set(byte[] data) {
        checkOpen();
        update = data;
        if (updated == null) updated = new CompletableFuture<>();
        CompletableFuture<Void> result = updated;
        writeSoon();
        return result;
    }

    @Override
    boolean needsWrite() {
        return !stored || update != null;
    }

    /** After a lapse, the old value goes first if the new one has failed, so that it cannot keep the entry away. */
    @Override
    void sendWrite() {
        sent = update != null && (stored || !writeFailed) ? update : value;
        write(sent, sent.length, Map.of());
    }

    @Override
    void onWritten() {
        stored = true;
        if (sent != value) writeFailed = false;
        value = sent;
        if (value != update) return;
        update = null;
        settleUpdate(null);
    }

    @Override
    boolean onWriteFailed(ZgridException fault) {
        if (sent == value || fault.status != Status.TOOBIG && fault.status != Status.MALFORMED) {
            writeFailed = sent != value && (stored || !fault.isTransient());
            return false;
        }
        writeFailed = false;
        if (sent == update) {
            rejected = fault;
            failWaiters(fault);
        }
        sent = value; // This frees the refused value.
        return true;
    }

    @Override
    void onFirstRejection(ZgridException fault) {
        if (sent == update) settleUpdate(fault);
    }

    @Override
    void failWaiters(ZgridException fault) {
        update = null;
        settleUpdate(fault);
    }

    private void settleUpdate(ZgridException fault) {
        settle(updated, fault);
        updated = null;
    }
}
