//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.io.OutputStream;
import java.util.concurrent.FutureTask;
import java.util.concurrent.ThreadLocalRandom;

/**
 * Makes transfers until the standard input ends, and prints their outcomes and the total of all accounts.
 * Usage: Bank URL NAME, where the URL may be empty.
 */
final class Bank {
    private static final int ACCOUNTS = 10;

    private Bank() {
    }

    private static void add(Transaction tx, String map, String key, long amount) {
        TransactionMap<String, String> numbers = tx.map(map, Codec.TEXT);
        numbers.set(key, Long.toString(Long.parseLong(numbers.getOrDefault(key, "0")) + amount));
    }

    /** Moves a random amount between two accounts, and counts that under the client's name. */
    static Void transfer(Transaction tx, String accounts, String transfers, String name) {
        ThreadLocalRandom random = ThreadLocalRandom.current();
        int from = random.nextInt(ACCOUNTS);
        int amount = random.nextInt(1, 10);
        add(tx, accounts, "a" + from, -amount);
        add(tx, accounts, "a" + (from + random.nextInt(1, ACCOUNTS)) % ACCOUNTS, amount);
        add(tx, transfers, name, 1);
        return null;
    }

    static long total(Transaction tx, String accounts) {
        long total = 0;
        for (int number = 0; number < ACCOUNTS; number++)
            total += Long.parseLong(tx.map(accounts, Codec.TEXT).getOrDefault("a" + number, "0"));
        return total;
    }

    public static void main(String[] arguments) throws InterruptedException {
        FutureTask<Long> input = new FutureTask<>(() -> System.in.transferTo(OutputStream.nullOutputStream()));
        Callbacks.daemon(input, "input").start();
        try (Grid grid = Grid.connect(arguments[0])) {
            for (int round = 1; !input.isDone(); round++) {
                try {
                    grid.transact(tx -> transfer(tx, "accounts", "transfers", arguments[1]));
                    System.out.println("ok");
                } catch (ZgridException fault) {
                    System.out.println(fault instanceof ZgridException.Maybe ? "maybe" : "failed");
                }
                try {
                    if (round % 5 == 0) System.out.println("total " + grid.transact(tx -> total(tx, "accounts")));
                } catch (ZgridException ignored) {
                    // The next read follows soon
                }
                Thread.sleep(10);
            }
        }
    }
}
