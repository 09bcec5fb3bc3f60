// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"
)

func patiently(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 40*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func TestOrderWithEmail(t *testing.T) {
	ctx, grid := patiently(t), connect(t, "")
	orders, jobs := MapOf[int](grid, "go orders"), QueueOf[string](grid, "go emails").WithMaxAttempts(5)
	leader := must(grid.Election(ctx, "go shop"))
	place := func(tx *Tx) error {
		orders.In(tx).Set("o1", 7)
		return jobs.In(tx).Push("o1")
	}
	want(t, nil, nil, grid.TransactWithFence(ctx, leader.Token(), place))
	want(t, ErrFenced, nil, grid.TransactWithFence(ctx, leader.Token()-1, place))
	want(t, nil, nil, leader.Resign(ctx))
	want(t, ErrLockLost, nil, grid.TransactWithFence(ctx, leader.Token(), place))
	want(t, nil, nil, jobs.PushAfter(ctx, time.Hour, "reminder"))
	want(t, QueueStats{Ready: 1, Delayed: 1}, must(jobs.Stats(ctx)), nil)

	want(t, true, must(must(jobs.Take(ctx)).ReleaseAfter(ctx, 20*time.Millisecond)), nil)
	job := must(jobs.Take(ctx))
	want(t, []any{"o1", 2}, []any{job.Value, job.Attempts}, nil)
	finish := func(tx *Tx) error {
		orders.In(tx).Set("o1", must(orders.In(tx).Get("o1"))+1)
		return errors.Join(tx.Ack(job), tx.Ack(job))
	}
	want(t, nil, nil, grid.Transact(ctx, finish))
	want(t, ErrLeaseLost, nil, grid.Transact(ctx, finish))
	want(t, []any{8, false, QueueStats{Delayed: 1}},
		[]any{must(orders.Get(ctx, "o1")), must(job.Release(ctx)), must(jobs.Stats(ctx))}, nil)
}

func TestDeadLetters(t *testing.T) {
	ctx, queues := patiently(t), MapOf[int](connect(t, ""), "go dead")
	for _, name := range []string{"plain", "{tag}ged", "half{"} {
		jobs := queues.Queue(name).WithMaxAttempts(2)
		must(jobs.Push(ctx, 1))
		for attempt := 1; attempt <= 2; attempt++ {
			job := must(jobs.Take(ctx))
			want(t, attempt, job.Attempts, errorOf(job.Release(ctx)))
		}
		want(t, QueueStats{Dead: 1}, must(jobs.Stats(ctx)), nil)
		want(t, 1, must(jobs.Dead().Take(ctx, Wait(0))).Value, nil)
	}
	want(t, ErrRefused, nil, errorOf(queues.Queue("plain").WithMaxAttempts(0).Take(ctx)))
	err := queues.Queue("bad}").PushAfter(ctx, time.Hour, 1)
	want(t, true, errors.Is(err, ErrRefused) && !errors.Is(err, ErrServerTooOld), nil)
}

func TestDeadLettersHaveReasons(t *testing.T) {
	ctx, grid := patiently(t), connect(t, "")
	texts, jobs := QueueOf[string](grid, "go reasons"), QueueOf[int](grid, "go reasons").WithMaxAttempts(2)
	must(texts.Push(ctx, "not a number", "1"))
	for job, err := range jobs.All(ctx, Wait(0)) {
		want(t, []any{1, ""}, []any{job.Value, job.Reason}, err)
		must(job.ReleaseWithReason(ctx, 0, "\xff"+strings.Repeat("é", 600)))
	}
	want(t, true, strings.Contains(must(texts.Dead().Take(ctx)).Reason, "cannot decode"), nil)
	want(t, "\uFFFD"+strings.Repeat("é", 510), must(texts.Dead().Take(ctx)).Reason, nil)
}

func TestRequeueDead(t *testing.T) {
	ctx, jobs := patiently(t), queueWithJob(t).WithMaxAttempts(1)
	must(must(jobs.Take(ctx)).Release(ctx))
	must(jobs.Dead().Push(ctx, make([]int, 5000)...))
	want(t, []int64{0, 2, 4999, 0}, []int64{must(jobs.RequeueDead(ctx, 0)), must(jobs.RequeueDead(ctx, 2)),
		must(jobs.RequeueDead(ctx, -1)), must(jobs.RequeueDead(ctx, -1))}, nil)
	job := must(jobs.Take(ctx))
	want(t, []any{1, 1, "", QueueStats{Ready: 5000, Leased: 1}}, []any{job.Value, job.Attempts, job.Reason, must(jobs.Stats(ctx))}, nil)
}

func TestJobsCountOnce(t *testing.T) {
	ctx, grid := patiently(t), connect(t, "")
	counts := MapOf[int](grid, "go exact")
	jobs := counts.Queue("jobs")
	must(grid.Commit(ctx, counts.ThenSet("n", 0), jobs.ThenPush(make([]int, 100)...)))
	var workers sync.WaitGroup
	for range 4 {
		workers.Add(1)
		go func() {
			defer workers.Done()
			for job, err := range jobs.All(ctx, Wait(0)) {
				want(t, nil, nil, errors.Join(err, grid.Transact(ctx, func(tx *Tx) error {
					counts.In(tx).Set("n", must(counts.In(tx).Get("n"))+1)
					return tx.Ack(job)
				})))
			}
		}()
	}
	workers.Wait()
	want(t, []any{100, QueueStats{}}, []any{must(counts.Get(ctx, "n")), must(jobs.Stats(ctx))}, nil)
}
