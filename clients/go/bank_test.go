// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"testing"
	"time"
)

const bankAccounts = 10

// transfer moves a random amount between two accounts, and counts that under the client's name.
func transfer(tx *Tx, accounts, transfers *Map[int64], name string) error {
	add := func(m *Map[int64], key string, amount int64) error {
		value, err := m.In(tx).Get(key)
		if err != nil && !errors.Is(err, ErrNotFound) {
			return err
		}
		return m.In(tx).Set(key, value+amount)
	}
	chosen, amount := rand.Perm(bankAccounts), 1+rand.Int64N(9)
	return cmp.Or(add(accounts, fmt.Sprint("a", chosen[0]), -amount), add(accounts, fmt.Sprint("a", chosen[1]), amount),
		add(transfers, name, 1))
}

func totalOf(ctx context.Context, accounts *Map[int64]) (total int64, err error) {
	err = accounts.grid.Transact(ctx, func(tx *Tx) error {
		total = 0
		for number := range bankAccounts {
			value, err := accounts.In(tx).Get(fmt.Sprint("a", number))
			if err != nil && !errors.Is(err, ErrNotFound) {
				return err
			}
			total += value
		}
		return nil
	})
	return total, err
}

// TestBank makes transfers until the standard input ends, and prints their outcomes and the total of all accounts.
// Its arguments are a URL, which may be empty, and the client's name.
func TestBank(t *testing.T) {
	if flag.NArg() != 2 {
		t.Skip("no URL and name are given")
	}
	ctx := context.Background()
	grid, err := Connect(ctx, flag.Arg(0))
	if err != nil {
		t.Fatal(err)
	}
	accounts, transfers := MapOf[int64](grid, "accounts", With(JSON)), MapOf[int64](grid, "transfers", With(JSON))
	running, stop := context.WithCancel(ctx)
	go func() {
		io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	for round := 1; pause(running, 10*time.Millisecond) == nil; round++ {
		switch err := grid.Transact(ctx, func(tx *Tx) error { return transfer(tx, accounts, transfers, flag.Arg(1)) }); {
		case err == nil:
			fmt.Println("ok")
		case errors.Is(err, ErrMaybe):
			fmt.Println("maybe")
		default:
			fmt.Println("failed")
		}
		if round%5 == 0 {
			if total, err := totalOf(ctx, accounts); err == nil {
				fmt.Println("total", total)
			}
		}
	}
	os.Exit(0) // Otherwise "PASS" would be printed as a further line
}
