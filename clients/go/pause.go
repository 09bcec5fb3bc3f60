// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"time"
)

const retryPause = 50 * time.Millisecond // Between the attempts of watches and candidates, and at the start of an outage

// isTransient reports whether a call has failed only because the cluster did not answer in time.
func isTransient(err error) bool {
	if errors.Is(err, ErrClusterMismatch) {
		return false
	}
	return errors.Is(err, ErrTimeout) || errors.Is(err, ErrUnavailable) || errors.Is(err, ErrMaybe)
}

// backoff returns the pause after a number of consecutive failures. It doubles each time, up to the limit.
func backoff(failures int, limit time.Duration) time.Duration {
	return min(retryPause<<min(max(failures-1, 0), 10), limit)
}

// pause sleeps, and returns the context's error if that has ended.
func pause(ctx context.Context, duration time.Duration) error {
	select {
	case <-time.After(duration):
	case <-ctx.Done():
	}
	return ctx.Err()
}
