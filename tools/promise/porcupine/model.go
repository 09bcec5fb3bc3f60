// SPDX-License-Identifier: MPL-2.0

package main

import (
	"fmt"

	"github.com/anishathalye/porcupine"
)

// A register is the state of one key. A lock exists while it is held, and its value is the latest token.
type register struct {
	exists bool
	value  int64
}

// The statuses that each operation can return, apart from "maybe" (in doubt) and "nothing" (not executed).
var statuses = map[string][]string{
	"get":    {"ok", "notfound"},
	"put":    {"ok"},
	"put_nx": {"ok", "exists"},
	"del":    {"ok", "notfound"},
	"cas":    {"ok", "mismatch"},
	"incr":   {"ok"},

	"lock":   {"ok"},
	"unlock": {"ok", "notfound"},

	// These operate on a number that is stored in several keys, and report the value that they saw in each.
	"txn_get":    {"ok"},
	"txn_put":    {"ok"},
	"txn_incr":   {"ok"},
	"txn_follow": {"ok"},

	// A pipeline creates the keys of a sequence, one in each step. Its state is the number of steps so far.
	"step":      {"ok"},
	"get_steps": {"ok"},
}

// execute returns what a single correct server would reply, and the key's next state.
func execute(before register, op event) (status string, result int64, after register) {
	switch {
	case (op.Op == "get" || op.Op == "del") && !before.exists:
		return "notfound", 0, before
	case op.Op == "get":
		return "ok", before.value, before
	case op.Op == "del":
		return "ok", 0, register{}
	case op.Op == "incr":
		return "ok", before.value + op.Value, register{true, before.value + op.Value}
	case op.Op == "put_nx" && before.exists:
		return "exists", 0, before
	case op.Op == "cas" && before != register{true, op.Expected}:
		return "mismatch", 0, before
	default:
		return "ok", 0, register{true, op.Value}
	}
}

// stepLock allows one holder at a time, each with a greater token. A holder must not find its lock gone, because the
// client records a release in doubt instead if the lease may have ended.
func stepLock(before register, op event) (bool, register) {
	if op.Op == "lock" {
		return !before.exists && op.Result > before.value, register{true, op.Result}
	}
	if before == (register{true, op.Value}) {
		return op.Status != "notfound", register{false, op.Value}
	}
	return op.Status == "maybe", before
}

// stepTransaction requires the counter's current value in all of its keys. A followed table may lag, but only as a whole.
func stepTransaction(before register, op event) (bool, register) {
	legal := true
	for _, value := range op.Values {
		legal = legal && value == op.Values[0] && (value == before.value || op.Op == "txn_follow" && value < before.value)
	}
	if op.Op == "txn_incr" {
		return legal, register{true, before.value + 1}
	}
	if op.Op == "txn_put" {
		return true, register{true, op.Value}
	}
	return legal, before
}

// stepSequence requires the steps in their order. A reader gets the keys from last to first, so the first one that it
// finds was the latest at some instant, and it must find all before that one too.
func stepSequence(before register, op event) (bool, register) {
	if op.Op == "step" && op.Value == before.value+1 {
		return true, register{true, op.Value}
	}
	legal := op.Op == "get_steps" || op.Status == "maybe"
	for i, value := range op.Values {
		legal = legal && (value != 0) == (int64(i) < before.value)
	}
	return legal, before
}

func step(before register, op event) (bool, register) {
	switch op.Op {
	case "lock", "unlock":
		return stepLock(before, op)
	case "txn_get", "txn_put", "txn_incr", "txn_follow":
		return stepTransaction(before, op)
	case "step", "get_steps":
		return stepSequence(before, op)
	}
	status, result, after := execute(before, op)
	return op.Status == "maybe" || op.Status == status && op.Result == result, after
}

func describe(op event) string {
	request := fmt.Sprintf("%s(%s, %d)", op.Op, op.Key, op.Value)
	switch op.Op {
	case "get", "del", "lock", "txn_get", "txn_incr", "txn_follow", "get_steps":
		request = fmt.Sprintf("%s(%s)", op.Op, op.Key)
	case "cas":
		request = fmt.Sprintf("cas(%s, %d, %d)", op.Key, op.Expected, op.Value)
	}
	switch {
	case op.Status == "maybe":
		return request + " -> in doubt"
	case len(op.Values) > 0:
		return fmt.Sprintf("%s -> %v", request, op.Values)
	case op.Status == "ok" && (op.Op == "get" || op.Op == "incr" || op.Op == "lock"):
		return fmt.Sprintf("%s -> %d", request, op.Result)
	default:
		return request + " -> " + op.Status
	}
}

// The model describes one key. An event holds both request and reply, so it is the input, and there is no output.
var model = porcupine.Model{
	Init: func() any { return register{} },
	Step: func(state, input, _ any) (bool, any) {
		return step(state.(register), input.(event))
	},
	DescribeOperation:         func(input, _ any) string { return describe(input.(event)) },
	DescribeOperationMetadata: func(client any) string { return fmt.Sprint("client ", client) },
	DescribeState: func(state any) string {
		if key := state.(register); key.exists {
			return fmt.Sprint(key.value)
		}
		return "absent"
	},
}
