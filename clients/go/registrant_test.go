// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func statusNumber(err error) int {
	var failure *Error
	if errors.As(err, &failure) {
		return int(failure.Status)
	}
	return 0
}

// The Go client's part in tests/system/check_client_registry.py, which describes its commands.
func TestRegistrant(t *testing.T) {
	if os.Getenv("REGISTRANT") == "" {
		t.Skip("REGISTRANT is not set")
	}
	grid := connect(t, "")
	var kept *Kept[string]
	var table *Table[string]
	var changes atomic.Int64
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		if words := strings.Fields(input.Text()); words[0] == "open" {
			if kept != nil {
				kept.Close()
				table.Close()
			}
			changes.Store(0)
			m := MapOf[string](grid, words[1])
			kept = must(m.Keep(words[2], "here", TTL(3*time.Second)))
			table = must(m.Follow("config/", func(TableChange[string]) { changes.Add(1) }, MaxEntries(100)))
		}
		state := TableSynced
		if table.Stale() {
			state = TableStale
		}
		fmt.Print(kept.State(), " ", statusNumber(kept.Err()), " ", state, " ", statusNumber(table.Err()), " ", changes.Load())
		for key, value := range table.All() {
			fmt.Printf(" %s=%s", key, value)
		}
		fmt.Println()
	}
}
