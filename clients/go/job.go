// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"
)

const reasonMax = 1024 // Bytes

// Job is one delivery of a queue's element. Goroutines may share it.
type Job[V any] struct {
	Value    V
	Receipt  string // It identifies the lease at any member and in any client; see Queue.Job
	Attempts int    // The number of deliveries, including this one. It is 0 for the result of Queue.Job
	Reason   string // Why a job from the dead-letter queue has failed. It is empty for other jobs
	queue    *Queue[V]
	state    *jobState
}

// jobState is shared by a job and the steps that acknowledge it. Once it is unreachable, the program has dropped the job.
type jobState struct {
	committed atomic.Bool // A transaction has acknowledged the job
	renewal   *jobRenewal // nil without AutoRenew
}

// Job returns the job with this receipt, without its value, so that another process can finish it.
func (q *Queue[V]) Job(receipt string) *Job[V] {
	return &Job[V]{Receipt: receipt, queue: q, state: &jobState{}}
}

// Ack removes the job permanently. It returns false if the lease is gone: either it has expired and the job will be
// delivered again, or the job was already acknowledged or released.
//
// During an outage it keeps trying until the context's deadline, and without one for at least 30 seconds.
// If the context is cancelled, as it is when a worker shuts down, the request still gets the client's timeout.
func (j *Job[V]) Ack(ctx context.Context) (bool, error) {
	return j.finish(ctx, "")
}

// Release returns the job to the front of the queue. Its result and its use of the context are those of Ack.
func (j *Job[V]) Release(ctx context.Context) (bool, error) {
	return j.finish(ctx, "", pair{"release", true})
}

// ReleaseAfter is like Release, but with a positive delay the job waits that long and then joins the back of the queue.
func (j *Job[V]) ReleaseAfter(ctx context.Context, delay time.Duration) (bool, error) {
	return j.finish(ctx, "", withDelay(pair{"release", true}, delay)...)
}

// ReleaseWithReason is like ReleaseAfter, and also says why the job has failed. If that was its last attempt, the dead
// letter keeps the first 1,024 bytes as its Reason.
func (j *Job[V]) ReleaseWithReason(ctx context.Context, delay time.Duration, reason string) (bool, error) {
	return j.finish(ctx, reason, withDelay(pair{"release", true}, delay)...)
}

func (j *Job[V]) finish(ctx context.Context, reason string, options ...pair) (bool, error) {
	if j.state.committed.Load() {
		return false, nil
	}
	ctx, cancel := lingering(ctx, j.queue.source.grid.timeout)
	defer cancel()
	renewal := j.state.renewal
	renewal.beginAck()
	_, err := j.queue.call(ctx, write, "ACK", withReason(j.Receipt, reason), options...)
	if errors.Is(err, ErrNotFound) {
		renewal.markGone()
	}
	renewal.endAck(err == nil, err)
	j.state.abandon() // Even if the request has failed, the program is done with the job
	return existed(err)
}

// withReason returns the value of an ACK. It makes the reason valid UTF-8, and cuts it between two characters.
func withReason(receipt, reason string) any {
	if reason == "" {
		return receipt
	}
	reason = strings.ToValidUTF8(reason, "\uFFFD")
	return []any{receipt, strings.ToValidUTF8(reason[:min(len(reason), reasonMax)], "")}
}

// lingering returns a context that outlasts the cancellation of ctx by grace, but keeps its deadline unless that has passed.
func lingering(ctx context.Context, grace time.Duration) (context.Context, context.CancelFunc) {
	if ctx.Done() == nil {
		return ctx, func() {}
	}
	detached := context.WithoutCancel(ctx)
	var cancel context.CancelFunc
	if deadline, ok := ctx.Deadline(); !ok {
		detached, cancel = context.WithCancel(detached)
	} else if time.Now().Before(deadline) {
		detached, cancel = context.WithDeadline(detached, deadline)
	} else {
		return context.WithTimeout(detached, releaseGrace)
	}
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(grace, cancel) })
	return detached, func() {
		stop()
		cancel()
	}
}

// Extend makes the lease end this long from now. It returns false if the lease is gone. With AutoRenew, later renewals
// use the new length.
func (j *Job[V]) Extend(ctx context.Context, lease time.Duration) (bool, error) {
	if j.state.committed.Load() {
		return false, nil
	}
	px, err := milliseconds(lease, "the lease")
	if err != nil {
		return false, err
	}
	sent := time.Now()
	_, err = j.queue.call(ctx, write, "ACK", j.Receipt, pair{"px", px})
	if err == nil {
		j.state.renewal.resize(sent, lease)
	} else if errors.Is(err, ErrNotFound) {
		j.state.renewal.markGone()
	}
	return existed(err)
}

// Lost returns a channel that is closed if a job with AutoRenew loses its lease, or if the lease runs out before a renewal
// is confirmed. Another worker may then have the job. Closing the client counts as a loss, but acknowledging or releasing
// the job does not. For other jobs, the channel is nil.
func (j *Job[V]) Lost() <-chan struct{} {
	if j.state == nil || j.state.renewal == nil {
		return nil
	}
	j.state.renewal.checkClock() // A program that has been paused may run before the timer does
	return j.state.renewal.lost
}

// Err returns nil until Lost is closed, and then an ErrLeaseLost that wraps the reason why the last renewal failed.
func (j *Job[V]) Err() error {
	select {
	case <-j.Lost():
		return fmt.Errorf("zgrid: %w: %w", ErrLeaseLost, j.state.renewal.cause)
	default:
		return nil
	}
}

// beginAcks returns the jobs that a commit is about to acknowledge.
func beginAcks(steps []Step) (jobs []*jobState) {
	for _, step := range steps {
		if step.job != nil {
			step.job.renewal.beginAck()
			jobs = append(jobs, step.job)
		}
	}
	return jobs
}

// endAcks records the commit's outcome. If one of several leases has ended, the next renewals find out which.
func endAcks(jobs []*jobState, committed bool, err error) {
	for _, job := range jobs {
		if committed {
			job.committed.Store(true)
		} else if len(jobs) == 1 && errors.Is(err, ErrLeaseLost) {
			job.renewal.markGone()
		}
		job.renewal.endAck(committed, err)
	}
}
