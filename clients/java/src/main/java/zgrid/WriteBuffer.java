//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The writes of one attempt of a transaction. Those for the same key stay in program order. */
final class WriteBuffer {
    final List<Step> steps = new ArrayList<>();
    private final Map<Near.Name, List<Integer>> indexes = new HashMap<>();

    void add(Step step) {
        List<Integer> earlier = indexes.computeIfAbsent(step.name, name -> new ArrayList<>());
        if (step.overwrites() && earlier.size() == 1 && steps.get(earlier.get(0)).overwrites()) {
            steps.set(earlier.get(0), step);
            return;
        }
        earlier.add(steps.size());
        steps.add(step);
    }

    /** The writes that change a key's contents. */
    List<Step> changesOf(Near.Name name) {
        return indexes.getOrDefault(name, List.of()).stream().map(steps::get).filter(step -> !step.isAck()).toList();
    }
}
