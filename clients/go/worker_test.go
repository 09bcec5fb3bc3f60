// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"testing"
	"time"
)

// The Go client's part in tests/system/check_client_outage.py, which names the queue in WORKER_QUEUE.
func TestWorker(t *testing.T) {
	key := os.Getenv("WORKER_QUEUE")
	if key == "" {
		t.Skip("no queue is named")
	}
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, watching, working := context.Background(), connect(t, "?codec=text"), connect(t, "?codec=text")
	watch, err := MapOf[string](watching, "news").Watch(ctx)
	must(err)
	fmt.Println("ready")
	job, err := QueueOf[string](working, key).Take(ctx, Lease(2*time.Minute))
	must(err)
	fmt.Println(job.Value)
	_, err = bufio.NewReader(os.Stdin).ReadString('\n')
	must(err)
	leased, err := job.Ack(ctx)
	must(err)
	fmt.Println(map[bool]string{true: "acknowledged", false: "too late"}[leased])
	change, err := watch.Next(ctx)
	must(err)
	fmt.Println(change.Value)
}
