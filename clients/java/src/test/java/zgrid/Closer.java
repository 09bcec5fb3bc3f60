//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.io.IOException;
import java.util.List;

/** The Java client's part in tests/system/check_client_close.py. Usage: Closer URL */
final class Closer {
    private Closer() {
    }

    public static void main(String[] arguments) throws IOException {
        try (Grid grid = Grid.connect(arguments[0])) {
            GridLock lock = grid.lock("a");
            for (String key : List.of("a", "b", "{a}2")) grid.map("close").add(key, 1);
            lock.close();
            grid.map("close").get("c");
            System.out.println("ready");
            System.in.read();
        }
    }
}
