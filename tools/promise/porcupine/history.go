// SPDX-License-Identifier: MPL-2.0

package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/anishathalye/porcupine"
)

// An event is one line of the history file: an operation, or a fault if Fault is set.
type event struct {
	Fault, Client, Op, Key, Status      string
	Value, Expected, Result, Start, End int64
	Values                              []int64
}

// A keyHistory has the operations on one key that may have taken effect or returned something.
type keyHistory struct {
	events  []event
	inDoubt int
	result  porcupine.CheckResult
}

// changesNothing reports whether the history is as strict without this operation. A lock that was granted without
// its client's knowledge only makes others wait.
func (e event) changesNothing() bool {
	return e.Status == "nothing" || e.Status == "maybe" && (e.Op == "get" || e.Op == "txn_get" || e.Op == "txn_follow" || e.Op == "lock")
}

func (e event) isValid() bool {
	known := e.Fault != ""
	for _, status := range statuses[e.Op] {
		known = known || e.Status == status || e.Status == "maybe" || e.Status == "nothing"
	}
	hasValues := strings.HasPrefix(e.Op, "txn_") && e.Op != "txn_put" || e.Op == "get_steps"
	lacksValues := hasValues && e.Status == "ok" && len(e.Values) == 0
	return known && !lacksValues && e.Start <= e.End
}

// readHistory returns the keys in the order of their first use, and the faults.
func readHistory(path string) (keys []*keyHistory, faults []event, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, nil, err
	}
	defer file.Close()
	byName := map[string]*keyHistory{}
	lines := bufio.NewScanner(file)
	for number := 1; lines.Scan(); number++ {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil || !e.isValid() {
			return nil, nil, fmt.Errorf("line %d is not a valid operation or fault", number)
		}
		if e.Fault != "" {
			faults = append(faults, e)
			continue
		}
		if e.changesNothing() {
			continue
		}
		key := byName[e.Key]
		if key == nil {
			key = &keyHistory{}
			byName[e.Key] = key
			keys = append(keys, key)
		}
		key.events = append(key.events, e)
		if e.Status == "maybe" {
			key.inDoubt++
		}
	}
	if lines.Err() == nil && len(keys) == 0 {
		return nil, nil, errors.New("the history has no operations")
	}
	return keys, faults, lines.Err()
}

// operations converts the events for Porcupine. A write in doubt stays open until after all other operations on its key.
// It may therefore take effect at any time after its start, or last of all, which nobody can tell from never.
func (key *keyHistory) operations() []porcupine.Operation {
	last := key.events[0].End
	for _, e := range key.events {
		if e.End > last {
			last = e.End
		}
	}
	operations := make([]porcupine.Operation, len(key.events))
	for i, e := range key.events {
		operations[i] = porcupine.Operation{Input: e, Call: e.Start, Return: e.End, Metadata: e.Client}
		if e.Status == "maybe" {
			operations[i].Return = last + 1
		}
	}
	return operations
}
