// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// tableCommands executes the registrant's commands for owned tables, followed rows and claims.
type tableCommands struct {
	owned    *Owned[string]
	followed *countedTable
	claim    *Kept[string]
}

// countedTable is a table with statistics about its calls of OnCommit.
type countedTable struct {
	mutex            sync.Mutex
	table            *Table[string]
	commits, changes int
	totals           []int
}

func followCounted(m *Map[string], prefix string) *countedTable {
	c := &countedTable{}
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.table = must(m.Follow(prefix, nil, Rows, OnCommit(c.count)))
	return c
}

func (c *countedTable) count(changes []TableChange[string]) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.commits, c.changes = c.commits+1, c.changes+len(changes)
	total, hasAccounts := 0, false
	for key, value := range c.table.All() {
		if strings.Contains(key, "account") {
			total, hasAccounts = total+must(strconv.Atoi(value)), true
		}
	}
	if hasAccounts && !slices.Contains(c.totals, total) {
		c.totals = append(c.totals, total)
	}
}

func (c *countedTable) counts() []any {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	answer := []any{c.commits, c.changes}
	for _, total := range slices.Sorted(slices.Values(c.totals)) {
		answer = append(answer, total)
	}
	return answer
}

func durationOf(milliseconds string) time.Duration {
	return must(time.ParseDuration(milliseconds + "ms"))
}

func storedStatus(stored bool, err error) []any {
	if err == nil && !stored {
		return []any{int(StatusTimeout)}
	}
	return []any{statusNumber(err)}
}

func valueOrDash(value string, found bool) []any {
	if !found {
		return []any{"-"}
	}
	return []any{value}
}

func (c *tableCommands) execute(grid *Grid, words []string) (answer []any, known bool) {
	ctx := context.Background()
	switch words[0] {
	case "own":
		options := []KeepOption{TTL(durationOf(words[3]))}
		if words[4] == "1" {
			options = append(options, IfFree)
		}
		c.owned = must(MapOf[string](grid, words[1]).Own(words[2], options...))
	case "update":
		rows, remove := map[string]string{}, []string{}
		for _, word := range words[1:] {
			if field, isRemoval := strings.CutPrefix(word, "-"); isRemoval {
				remove = append(remove, field)
			} else {
				field, value, _ := strings.Cut(word, "=")
				rows[field] = value
			}
		}
		return storedStatus(c.owned.Update(ctx, rows, remove...)), true
	case "load":
		rows, value := map[string]string{}, strings.Repeat("x", must(strconv.Atoi(words[2])))
		for number := range must(strconv.Atoi(words[1])) {
			rows[fmt.Sprint("row", number)] = value
		}
		return storedStatus(c.owned.Load(ctx, rows)), true
	case "disown":
		c.owned.Close()
	case "follow":
		if c.followed != nil {
			c.followed.table.Close()
		}
		c.followed = followCounted(MapOf[string](grid, words[1]), words[2])
	case "sync":
		ctx, cancel := context.WithTimeout(ctx, durationOf(words[1]))
		defer cancel()
		return []any{waitStatus(c.followed.table.Sync(ctx))}, true
	case "value":
		return valueOrDash(c.followed.table.Get(words[1])), true
	case "rows":
		answer = []any{"-"}
		c.followed.table.View(func(view *TableView[string]) {
			if rows, found := view.Rows(words[1]); found {
				answer = []any{rows.Len(), map[bool]int{true: 1}[rows.Loading()]}
			}
		})
		return answer, true
	case "row":
		rows, _ := c.followed.table.Rows(words[1])
		return valueOrDash(rows.Get(words[2])), true
	case "counts":
		return c.followed.counts(), true
	case "claim":
		if c.claim != nil {
			c.claim.Close()
		}
		var err error
		if c.claim, err = MapOf[string](grid, words[1]).Claim(ctx, words[3:], "here", TTL(durationOf(words[2]))); err != nil {
			return []any{statusNumber(err), "-", 0}, true
		}
		return []any{0, c.claim.Key(), c.claim.Token()}, true
	case "fenced":
		return []any{statusNumber(grid.TransactIfHeld(ctx, c.claim.Fence(), func(tx *Tx) error {
			return MapOf[string](grid, words[1]).In(tx).Set(words[2], words[3])
		}))}, true
	default:
		return nil, false
	}
	return []any{0}, true
}
