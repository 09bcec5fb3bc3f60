// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"math"
	"strings"
	"time"
)

const (
	defaultMap   = "default" // It holds Redis database 0
	jobLease     = 30 * time.Second
	ackTimeout   = 30 * time.Second // An ACK that fails makes its job run again, so it is retried through a slow failover
	queueWaitMax = 2 * time.Second  // Servers hold a WAIT no longer than this
)

// TakeOption is Lease, Wait or AutoRenew.
type TakeOption interface{ takeOption(*takeOptions) }

type takeOptions struct {
	lease, wait time.Duration
	renew       bool
}

func (o Lease) takeOption(t *takeOptions)         { t.lease = time.Duration(o) }
func (o Wait) takeOption(t *takeOptions)          { t.wait = time.Duration(o) }
func (autoRenewOption) takeOption(t *takeOptions) { t.renew = true }

// Queue is a reliable first-in, first-out queue. A job that is taken returns to the queue unless it is acknowledged
// before its lease ends, so every job is delivered at least once. The queue is a list, and Redis clients can push to it.
type Queue[V any] struct {
	source      *Map[V]
	key         string
	maxAttempts int   // 0 means no limit
	err         error // Every call returns it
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
		q.err = invalid("Queue", m.name, key, "this client does not fence queues; use the map without WithFence")
	}
	return q
}

// WithMaxAttempts returns the same queue with a limit for the jobs that are taken through it. A job that has been
// delivered this many times moves to the queue Dead when it is released or its lease ends.
func (q *Queue[V]) WithMaxAttempts(attempts int) *Queue[V] {
	limited := *q
	if limited.maxAttempts = attempts; attempts < 1 {
		limited.err = invalid("Queue", q.source.name, q.key, "the maximum number of attempts must be at least 1")
	}
	return &limited
}

// Dead returns the dead-letter queue, which is an ordinary queue without a limit on attempts.
func (q *Queue[V]) Dead() *Queue[V] {
	if _, rest, _ := strings.Cut(q.key, "{"); strings.IndexByte(rest, '}') > 0 {
		return q.source.Queue(q.key + ":dead")
	}
	dead := q.source.Queue("{" + q.key + "}.dead")
	if q.key == "" || strings.Contains(q.key, "}") {
		dead.err = invalid("Queue", q.source.name, q.key, "a name that is empty, or contains } but no hash tag, has no dead-letter queue")
	}
	return dead
}

// RequeueDead moves up to count dead letters, oldest first, to the back of the queue and resets their attempts. If count
// is negative, it moves as many as were dead when it began. It returns how many it has moved, even after an error.
func (q *Queue[V]) RequeueDead(ctx context.Context, count int64) (moved int64, err error) {
	if err := cmp.Or(q.err, q.source.err); err != nil {
		return 0, err
	}
	if count < 0 {
		count = math.MaxInt64
	}
	for moved < count {
		r, err := q.call(ctx, write, "REQUEUE", nil, pair{"count", min(count-moved, math.MaxInt32)})
		if err != nil {
			return moved, err
		}
		counts, _ := r.value.([]any)
		if len(counts) < 2 {
			return moved, invalid("REQUEUE", q.source.name, q.key, "malformed reply")
		}
		batch, stillDead := numberOf(counts[0]), numberOf(counts[1])
		if batch <= 0 {
			break
		}
		moved += batch
		count = min(count, moved+stillDead) // Jobs that fail again meanwhile must not keep the call going
	}
	return moved, nil
}

// QueueStats counts a queue's jobs by state. A delayed job that is due counts as ready.
type QueueStats struct{ Ready, Leased, Delayed, Dead int64 }

// Stats counts the jobs.
func (q *Queue[V]) Stats(ctx context.Context) (QueueStats, error) {
	r, err := q.call(ctx, read, "JOBS", nil)
	if err != nil {
		return QueueStats{}, err
	}
	counts, _ := r.value.(map[string]any)
	return QueueStats{Ready: numberOf(counts["ready"]), Leased: numberOf(counts["leased"]),
		Delayed: numberOf(counts["delayed"]), Dead: numberOf(counts["dead"])}, nil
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
	return q.push(ctx, 0, values)
}

// PushAfter is like Push, but workers get the jobs only after the delay. As with time.After, a negative delay counts as 0.
func (q *Queue[V]) PushAfter(ctx context.Context, delay time.Duration, values ...V) error {
	if len(values) == 0 {
		return cmp.Or(q.err, q.source.err)
	}
	_, err := q.push(ctx, delay, values)
	return err
}

func (q *Queue[V]) push(ctx context.Context, delay time.Duration, values []V) (int64, error) {
	words, err := q.pushCommand(values)
	if err != nil {
		return 0, err
	}
	r, err := q.call(ctx, write, "UPDATE", words, withDelay(pair{"queue", true}, delay)...)
	if err != nil {
		return 0, err
	}
	return numberOf(r.value), nil
}

func (q *Queue[V]) pushCommand(values []V) ([]any, error) {
	words := append(make([]any, 0, 1+len(values)), "RPUSH")
	for _, value := range values {
		data, err := encodeWith(q.source.options.codec, value)
		if err != nil {
			return nil, err
		}
		words = append(words, data)
	}
	return words, nil
}

// withDelay rounds the delay up to whole milliseconds, so that a short one is not lost.
func withDelay(option pair, delay time.Duration) []pair {
	if delay <= 0 {
		return []pair{option}
	}
	return []pair{option, {"delay", (delay - 1).Milliseconds() + 1}}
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
// With WithMaxAttempts, a job that cannot be decoded is released until it becomes a dead letter, and Take continues.
// Otherwise Take returns ErrCodec and the job, without a value or renewal, so that the caller can remove it with Ack.
func (q *Queue[V]) Take(ctx context.Context, options ...TakeOption) (*Job[V], error) {
	chosen := takeOptions{lease: jobLease, wait: math.MaxInt64}
	for _, option := range options {
		option.takeOption(&chosen)
	}
	lease, err := milliseconds(chosen.lease, "Lease")
	if err != nil {
		return nil, err
	}
	pairs := []pair{{"px", lease}}
	if q.maxAttempts > 0 {
		pairs = append(pairs, pair{"attempts", q.maxAttempts})
	}
	begin := time.Now()
	left := func() time.Duration { return max(0, chosen.wait) - time.Since(begin) }
	for {
		job, err := q.takeOnce(ctx, chosen, pairs)
		if job != nil {
			return job, err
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

// takeOnce sends one TAKE. It returns neither a job nor an error if it has released a job that it could not decode.
func (q *Queue[V]) takeOnce(ctx context.Context, chosen takeOptions, options []pair) (*Job[V], error) {
	grid := q.source.grid
	if chosen.renew {
		grid.sockets.addHolders(1)
		defer grid.sockets.addHolders(-1)
	}
	sent := time.Now()
	r, err := q.call(ctx, write, "TAKE", nil, options...)
	if err != nil {
		return nil, err
	}
	job, err := q.jobOf(r)
	if errors.Is(err, ErrCodec) && q.maxAttempts > 0 {
		_, err = q.call(ctx, write, "ACK", withReason(job.Receipt, err.Error()), pair{"release", true})
		_, err = existed(err)
		return nil, err
	}
	if err == nil && chosen.renew {
		job.startRenewal(ctx, sent, chosen.lease)
	}
	return job, err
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
		return nil, invalid("TAKE", q.source.name, q.key, "malformed reply")
	}
	job = q.Job(textOf(parts[0]))
	job.Attempts = max(1, int(numberOf(r.meta["attempts"])))
	job.Reason = textOf(r.meta["reason"])
	job.Value, err = q.source.decode(parts[1])
	return job, err
}

// All yields what Take returns. It ends after it has yielded an error other than ErrCodec, or without an error once the
// queue has been empty for the time of the option Wait. If the program leaves the loop, by break, return or panic, the
// current job is no longer renewed.
func (q *Queue[V]) All(ctx context.Context, options ...TakeOption) iter.Seq2[*Job[V], error] {
	return func(yield func(*Job[V], error) bool) {
		var job *Job[V]
		defer func() {
			if job != nil {
				job.state.abandon()
			}
		}()
		for {
			var err error
			job, err = q.Take(ctx, options...)
			if errors.Is(err, ErrEmpty) || !yield(job, err) || job == nil {
				return
			}
			job = nil // If the program has dropped it, it must be collectable while Take waits
		}
	}
}
