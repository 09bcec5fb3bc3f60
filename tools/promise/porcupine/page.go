// SPDX-License-Identifier: MPL-2.0

package main

import (
	"sort"
	"time"

	"github.com/anishathalye/porcupine"
)

// A browser cannot draw a whole history, so the page shows only as many keys as have rows that fit on a screen.
const keysOnPage = 3

// isShared tells the keys that all clients use from those of a lock, a counter or a worker, which show less.
func isShared(key *keyHistory) bool {
	clients := map[string]bool{}
	for _, e := range key.events {
		clients[e.Client] = true
	}
	return len(clients) > 3
}

// slowestDuring returns the shared key with the slowest operation that overlaps the fault, or nil.
func slowestDuring(fault event, keys []*keyHistory) (slowest *keyHistory) {
	longest := int64(-1)
	for _, key := range keys {
		if !isShared(key) {
			continue
		}
		for _, e := range key.events {
			if e.Start <= fault.End && e.End >= fault.Start && e.End-e.Start > longest {
				slowest, longest = key, e.End-e.Start
			}
		}
	}
	return slowest
}

// chooseKeys prefers a violation, then an undecided key, then one key for each fault. Several violations would be hard to
// read, because they tend to happen at the same time.
func chooseKeys(keys []*keyHistory, faults []event) (chosen []*keyHistory) {
	for _, result := range []porcupine.CheckResult{porcupine.Illegal, porcupine.Unknown} {
		if found := withResult(keys, result); len(found) > 0 {
			return found[:1]
		}
	}
	seen := map[*keyHistory]bool{nil: true}
	for _, fault := range faults {
		if key := slowestDuring(fault, keys); !seen[key] {
			seen[key] = true
			chosen = append(chosen, key)
		}
	}
	if len(chosen) == 0 {
		chosen = keys
	}
	if len(chosen) > keysOnPage {
		chosen = chosen[:keysOnPage]
	}
	return chosen
}

// assignRows gives each client a row, and further rows for those of its operations that overlap.
func assignRows(partitions [][]porcupine.Operation) {
	var operations []*porcupine.Operation
	for _, partition := range partitions {
		for i := range partition {
			operations = append(operations, &partition[i])
		}
	}
	client := func(i int) string { return operations[i].Input.(event).Client }
	sort.Slice(operations, func(i, j int) bool {
		return client(i) < client(j) || client(i) == client(j) && operations[i].Call < operations[j].Call
	})
	var busyUntil []int64
	firstRow := 0
	for i, operation := range operations {
		if i > 0 && client(i) != client(i-1) {
			firstRow = len(busyUntil)
		}
		row := firstRow
		for row < len(busyUntil) && busyUntil[row] > operation.Call {
			row++
		}
		if row == len(busyUntil) {
			busyUntil = append(busyUntil, 0)
		}
		operation.ClientId, busyUntil[row] = row, operation.Return
	}
}

func writePage(path string, keys []*keyHistory, faults []event, timeout time.Duration) error {
	var partitions [][]porcupine.Operation
	for _, key := range chooseKeys(keys, faults) {
		partitions = append(partitions, key.operations())
	}
	assignRows(partitions)
	partitioned := model
	partitioned.Partition = func([]porcupine.Operation) [][]porcupine.Operation { return partitions }
	_, info := porcupine.CheckOperationsVerbose(partitioned, nil, timeout)
	var annotations []porcupine.Annotation
	for _, fault := range faults {
		annotations = append(annotations, porcupine.Annotation{
			Tag: "Faults", Start: fault.Start, End: fault.End, Description: fault.Fault, BackgroundColor: "#ffd9a0",
		})
	}
	info.AddAnnotations(annotations)
	return porcupine.VisualizePath(model, info, path)
}
