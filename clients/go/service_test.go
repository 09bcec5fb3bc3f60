// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"testing"
	"time"
)

type gameResult struct {
	Player string
	Points float64
	Ms     int
}

// TestService is the Go worker of tests/system/check_client_service.py. It runs until it is killed.
func TestService(t *testing.T) {
	if flag.Lookup("test.run").Value.String() != "^TestService$" {
		t.Skip("it runs only when it is selected by name")
	}
	ctx := context.Background()
	grid, err := Connect(ctx, server(t))
	for isTransient(err) {
		grid, err = Connect(ctx, server(t))
	}
	for err == nil || isTransient(err) || errors.Is(err, ErrFenced) {
		err = serveOneTerm(ctx, grid)
	}
	t.Fatal(err)
}

func serveOneTerm(ctx context.Context, grid *Grid) error {
	leader, err := grid.Election(ctx, "shop", Lease(2*time.Second))
	if err != nil {
		return err
	}
	defer leader.Resign(ctx)
	fmt.Println("leading")
	game, jobs := MapOf[string](grid, "game"), QueueOf[gameResult](grid, "results").WithMaxAttempts(50)
	for leader.Token() != 0 {
		for job, err := range jobs.All(ctx, Lease(time.Second), AutoRenew, Wait(time.Second)) {
			if err != nil {
				return err
			}
			time.Sleep(time.Duration(job.Value.Ms) * time.Millisecond)
			err = grid.TransactIfHeld(ctx, leader.Fence(), func(tx *Tx) error {
				game.SortedSet("scores").In(tx).Increment(job.Value.Player, job.Value.Points)
				game.In(tx).Add("played", 1)
				return tx.Ack(job)
			})
			if err != nil && !errors.Is(err, ErrLeaseLost) {
				return err
			}
		}
	}
	return nil
}
