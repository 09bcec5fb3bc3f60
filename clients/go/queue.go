// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"math"
	"time"
)

const (
	defaultMap   = "default" // It holds Redis database 0
	jobLease     = 30 * time.Second
	ackTimeout   = 30 * time.Second // An ACK that fails makes its job run again, so it is retried through a slow failover
	queueWaitMax = 2 * time.Second  // Servers hold a WAIT no longer than this
)

// TakeOption is Lease or Wait.
type TakeOption interface{ takeOption(*takeOptions) }

type takeOptions struct{ lease, wait time.Duration }

func (o Lease) takeOption(t *takeOptions) { t.lease = time.Duration(o) }
func (o Wait) takeOption(t *takeOptions)  { t.wait = time.Duration(o) }

// Queue is a reliable first-in, first-out queue. A job that is taken returns to the queue unless it is acknowledged
// before its lease ends, so every job is delivered at least once. The queue is a list, and Redis clients can push to it.
type Queue[V any] struct {
	source *Map[V]
	key    string
	err    error // Every call returns it
}

// Job is one delivery of a queue's element. Goroutines may share it.
type Job[V any] struct {
	Value   V
	Receipt string // It identifies the lease at any member and in any client; see Queue.Job
	queue   *Queue[V]
}

// QueueOf returns the queue with this key in the map "default", which Redis clients see as database 0. Of the options,
// only With applies.
func QueueOf[V any](grid *Grid, key string, options ...MapOption) *Queue[V] {
	return MapOf[V](grid, defaultMap, options...).Queue(key)
}

// Queue returns the queue with this key. It uses the map's codec, but not its TTL or near cache.
func (m *Map[V]) Queue(key string) *Queue[V] {
	q := &Queue[V]{source: m, key: key}
	if m.options.fence != 0 {
		q.err = &Error{Op: "Queue", Map: m.name, Key: key, Status: StatusMalformed, kind: ErrRefused,
			Detail: "this client does not fence queues; use the map without WithFence"}
	}
	return q
}

// call executes one operation on the queue's key.
func (q *Queue[V]) call(ctx context.Context, kind kind, op string, value any, options ...pair) (*request, error) {
	r, err := newRequest(kind, slotOf(q.key), op, q.source.name, bin(q.key), value, options)
	if err = cmp.Or(q.err, err); err != nil {
		return nil, err
	}
	if op == "WAIT" {
		r.wait = numberOf(options[0].value)
	} else if op == "ACK" && (len(options) == 0 || options[0].name != "release") {
		r.minTimeout = ackTimeout.Milliseconds()
	}
	if err := q.source.run(ctx, r); err != nil {
		return nil, err
	}
	return r, check(r, op, q.source.name, q.key)
}

// Push appends values, atomically and exactly once, and returns the new length. Together they must fit within the
// setting limits.value_max.
func (q *Queue[V]) Push(ctx context.Context, values ...V) (int64, error) {
	if len(values) == 0 {
		return q.Len(ctx)
	}
	words := append(make([]any, 0, 1+len(values)), "RPUSH")
	for _, value := range values {
		data, err := encodeWith(q.source.options.codec, value)
		if err != nil {
			return 0, err
		}
		words = append(words, data)
	}
	r, err := q.call(ctx, write, "UPDATE", words, pair{"queue", true})
	if err != nil {
		return 0, err
	}
	return numberOf(r.value), nil
}

// Len returns the number of jobs that are waiting. Jobs that have been taken do not count.
func (q *Queue[V]) Len(ctx context.Context) (int64, error) {
	r, err := q.call(ctx, read, "QUERY", []any{"LLEN"})
	if err != nil {
		return 0, err
	}
	return numberOf(r.value), nil
}

// Take waits for the next job and leases it, for 30 seconds unless Lease says otherwise. It keeps retrying while the
// cluster is unreachable. If the context ends first, it returns the context's error. If the time of the option Wait passes
// first, it returns ErrEmpty, or the last failure if the cluster is still unreachable. That failure comes up to two client
// timeouts later, or at the context's deadline if it has one, because a deadline replaces the timeout.
//
// With ErrCodec it also returns the job, without a value, so that the caller can remove it with Ack.
func (q *Queue[V]) Take(ctx context.Context, options ...TakeOption) (*Job[V], error) {
	chosen := takeOptions{lease: jobLease, wait: math.MaxInt64}
	for _, option := range options {
		option.takeOption(&chosen)
	}
	lease, err := milliseconds(chosen.lease, "Lease")
	if err != nil {
		return nil, err
	}
	begin := time.Now()
	left := func() time.Duration { return max(0, chosen.wait) - time.Since(begin) }
	for {
		r, err := q.call(ctx, write, "TAKE", nil, pair{"px", lease})
		if err == nil {
			return q.jobOf(r)
		}
		if errors.Is(err, ErrNotFound) {
			err = q.await(ctx, left)
		} else if isTransient(err) && (left() > 0 || endOf(ctx) != nil) {
			// Repeating a TAKE whose reply was lost is safe, because its job returns when the lease ends
			err = cmp.Or(endOf(ctx), pause(ctx, retryPause))
		}
		if err != nil {
			return nil, err
		}
	}
}

// await returns nil as soon as another TAKE is worth trying, and ErrEmpty if the queue stays empty until no time is left.
func (q *Queue[V]) await(ctx context.Context, left func() time.Duration) error {
	for left() > 0 {
		_, err := q.call(ctx, read, "WAIT", nil, pair{"wait", max(1, min(left(), queueWaitMax).Milliseconds())})
		if isTransient(err) {
			return endOf(ctx) // The next TAKE waits for the failover, or reports the outage
		}
		if !errors.Is(err, ErrNotFound) {
			return err
		}
	}
	return &Error{Op: "TAKE", Map: q.source.name, Key: q.key, Status: StatusNotFound, kind: ErrEmpty}
}

func (q *Queue[V]) jobOf(r *request) (job *Job[V], err error) {
	parts, _ := r.value.([]any)
	if len(parts) < 2 {
		return nil, &Error{Op: "TAKE", Map: q.source.name, Key: q.key, Status: StatusMalformed, kind: ErrRefused,
			Detail: "malformed reply"}
	}
	job = q.Job(textOf(parts[0]))
	job.Value, err = q.source.decode(parts[1])
	return job, err
}

// All yields what Take returns. It ends after it has yielded an error other than ErrCodec, or without an error once the
// queue has been empty for the time of the option Wait.
func (q *Queue[V]) All(ctx context.Context, options ...TakeOption) iter.Seq2[*Job[V], error] {
	return func(yield func(*Job[V], error) bool) {
		for {
			job, err := q.Take(ctx, options...)
			if errors.Is(err, ErrEmpty) || !yield(job, err) || job == nil {
				return
			}
		}
	}
}

// Job returns the job with this receipt, without its value, so that another process can finish it.
func (q *Queue[V]) Job(receipt string) *Job[V] {
	return &Job[V]{Receipt: receipt, queue: q}
}

// Ack removes the job permanently. It returns false if the lease is gone: either it has expired and the job will be
// delivered again, or the job was already acknowledged or released.
//
// During an outage it keeps trying until the context's deadline, and without one for at least 30 seconds.
// It is sent even if the context has already ended, as it has when a worker shuts down, and then waits at most 250 ms.
func (j *Job[V]) Ack(ctx context.Context) (bool, error) {
	return j.finish(ctx)
}

// Release returns the job to the front of the queue. Its result and its use of the context are those of Ack.
func (j *Job[V]) Release(ctx context.Context) (bool, error) {
	return j.finish(ctx, pair{"release", true})
}

func (j *Job[V]) finish(ctx context.Context, options ...pair) (bool, error) {
	if endOf(ctx) != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.Background(), releaseGrace)
		defer cancel()
	}
	_, err := j.queue.call(ctx, write, "ACK", j.Receipt, options...)
	return existed(err)
}

// Extend makes the lease end this long from now. It returns false if the lease is gone.
func (j *Job[V]) Extend(ctx context.Context, lease time.Duration) (bool, error) {
	px, err := milliseconds(lease, "the lease")
	if err == nil {
		_, err = j.queue.call(ctx, write, "ACK", j.Receipt, pair{"px", px})
	}
	return existed(err)
}
