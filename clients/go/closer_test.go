// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"fmt"
	"os"
	"testing"
)

// The Go client's part in tests/system/check_client_close.py.
func TestCloser(t *testing.T) {
	if os.Getenv("CLOSER") == "" {
		t.Skip("CLOSER is not set")
	}
	ctx, grid := patiently(t), connect(t, "")
	counters, lock := MapOf[int](grid, "close"), must(grid.Lock(ctx, "a"))
	for _, key := range []string{"a", "b", "{a}2"} {
		must(counters.Add(ctx, key, 1))
	}
	want(t, nil, nil, lock.Release(ctx))
	want(t, ErrNotFound, nil, errorOf(counters.Get(ctx, "c")))
	fmt.Println("ready")
	must(fmt.Scanln())
	want(t, nil, nil, grid.Close())
}
