// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"testing"
)

func TestQuietCursorAdvances(t *testing.T) {
	ctx, m := patiently(t), MapOf[int](connect(t, ""), "go quiet")
	watch := must(m.Watch(ctx, Prefix("quiet")))
	defer watch.Close()
	for before := watch.Cursor(); watch.Cursor() == before && !t.Failed(); {
		want(t, nil, nil, m.Set(ctx, "busy", 1))
		want(t, context.DeadlineExceeded, nil, errorOf(watch.Next(briefly(t))))
	}
}
