// SPDX-License-Identifier: MPL-2.0

// The judge of ./check-promise has Porcupine check a history key by key. It writes Porcupine's page, and prints
// how many keys are not linearizable or undecided, as JSON.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"sort"
	"time"

	"github.com/anishathalye/porcupine"
)

// check sets the result of each key. Keys with many writes in doubt go last, so that they cannot use up the time
// that would reveal a violation on another key.
func check(keys []*keyHistory, timeout time.Duration) {
	ordered := append([]*keyHistory(nil), keys...)
	sort.SliceStable(ordered, func(i, j int) bool { return ordered[i].inDoubt < ordered[j].inDoubt })
	deadline := time.Now().Add(timeout)
	for _, key := range ordered {
		key.result = porcupine.Unknown
		// Porcupine takes a timeout of zero to mean no limit.
		if left := time.Until(deadline); left > 0 {
			key.result = porcupine.CheckOperationsTimeout(model, key.operations(), left)
		}
	}
}

func withResult(keys []*keyHistory, result porcupine.CheckResult) (found []*keyHistory) {
	for _, key := range keys {
		if key.result == result {
			found = append(found, key)
		}
	}
	return found
}

func run(history, page string, timeout time.Duration) error {
	keys, faults, err := readHistory(history)
	if err != nil {
		return err
	}
	check(keys, timeout)
	// Drawing repeats the search for a few keys, which takes long only if they are undecided.
	if err := writePage(page, keys, faults, timeout/4); err != nil {
		return err
	}
	illegal := []string{}
	for _, key := range withResult(keys, porcupine.Illegal) {
		illegal = append(illegal, key.events[0].Key)
	}
	return json.NewEncoder(os.Stdout).Encode(map[string]any{
		"keys":         len(keys),
		"illegal":      len(illegal),
		"illegal_keys": illegal,
		"undecided":    len(withResult(keys, porcupine.Unknown)),
	})
}

func main() {
	timeout := flag.Duration("timeout", time.Minute, "how long Porcupine may search in total")
	page := flag.String("page", "history.html", "where to write Porcupine's page")
	flag.Parse()
	if err := run(flag.Arg(0), *page, *timeout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
