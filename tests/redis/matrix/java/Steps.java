// Steps: what the Java programs share. ../../library_matrix.py describes how they are run.
// SPDX-License-Identifier: MPL-2.0
import java.util.Arrays;
import java.util.List;
import java.util.Scanner;
import java.util.function.Consumer;
import java.util.function.Function;

final class Steps {
    static final List<String> ADDRESSES = List.of(System.getenv("ADDRESSES").split(" "));
    static final String MASTER = System.getenv("MASTER");

    static void run(Consumer<String[]> write, Function<String[], List<String>> read) {
        for (var lines = new Scanner(System.in); lines.hasNextLine();) {
            var words = lines.nextLine().split(" ");
            var arguments = Arrays.copyOfRange(words, 1, words.length);
            try {
                if (words[0].equals("MSET")) {
                    write.accept(arguments);
                    System.out.println("ok");
                } else {
                    System.out.println("ok " + String.join(" ", read.apply(arguments)));
                }
            } catch (RuntimeException error) {
                System.out.println("failed " + error.toString().replace('\n', ' '));
            }
        }
        System.exit(0);
    }
}
