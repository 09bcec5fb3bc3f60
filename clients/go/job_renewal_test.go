// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"runtime"
	"testing"
	"time"
)

func isLost(job *Job[int]) bool {
	select {
	case <-job.Lost():
		return true
	default:
		return false
	}
}

// cutOff keeps a client from sending or receiving anything.
func cutOff(grid *Grid) (resume func()) {
	channel := grid.sockets.openChannel()
	grid.sockets.mutex.Lock()
	channel.mutex.Lock()
	return func() {
		channel.mutex.Unlock()
		grid.sockets.mutex.Unlock()
	}
}

func queueWithJob(t *testing.T) *Queue[int] {
	jobs := QueueOf[int](connect(t, "?timeout=20"), "go "+t.Name())
	must(jobs.Push(patiently(t), 1))
	return jobs
}

func TestJobOutlastsItsLease(t *testing.T) {
	t.Parallel()
	ctx, jobs := patiently(t), queueWithJob(t)
	for lease := 500 * time.Millisecond; ; lease *= 2 { // A slow machine may miss the renewals of a short lease
		job := must(jobs.Take(ctx, Lease(lease), AutoRenew))
		if pause(ctx, lease+2*time.Second); !isLost(job) {
			want(t, []bool{true, false}, []bool{must(jobs.source.grid.Commit(ctx, job.ThenAck())), isLost(job)}, nil)
			return
		}
	}
}

func TestOnlyAnotherAckIsALoss(t *testing.T) {
	ctx, jobs := patiently(t), queueWithJob(t)
	must(jobs.Push(ctx, 2))
	for _, own := range []bool{true, false} {
		job := must(jobs.Take(ctx, Lease(time.Hour), AutoRenew))
		acks := beginAcks([]Step{job.ThenAck()})
		must(jobs.Job(job.Receipt).Ack(ctx))
		job.state.renewal.renew() // It learns that the lease is gone before the commit's reply arrives
		want(t, false, isLost(job), nil)
		endAcks(acks, own, nil)
		want(t, !own, isLost(job), nil)
	}
}

func TestUnconfirmedLeaseIsLost(t *testing.T) {
	t.Parallel()
	ctx, jobs := patiently(t), queueWithJob(t)
	job := must(jobs.Take(ctx, Lease(time.Second), AutoRenew))
	lost := job.Lost()
	defer cutOff(jobs.source.grid)()
	select {
	case <-lost:
	case <-ctx.Done():
		t.Error("the loss was not reported")
	}
	runtime.KeepAlive(job)
}

func TestAbandonedJobReturns(t *testing.T) {
	t.Parallel()
	ctx, jobs, lease := patiently(t), queueWithJob(t), Lease(300*time.Millisecond)
	var kept *Job[int]
	panicOf(func() {
		for kept = range jobs.All(ctx, lease, AutoRenew) {
			panic("the job has failed")
		}
	})
	want(t, 2, must(jobs.Take(ctx, lease, AutoRenew)).Attempts, nil)
	eventually(t, func() bool {
		runtime.GC()
		return must(jobs.Len(ctx)) == 1 && isLost(kept)
	})
}

func TestCloseReleasesRenewedJob(t *testing.T) {
	ctx, jobs := patiently(t), queueWithJob(t)
	for job, err := range jobs.All(ctx, Lease(time.Hour), AutoRenew) {
		if job == nil {
			want(t, ErrClosed, nil, err)
			break
		}
		want(t, true, must(job.Extend(ctx, 2*time.Hour)), jobs.source.grid.Close())
		want(t, true, isLost(job), nil)
	}
	want(t, QueueStats{Ready: 1}, must(QueueOf[int](connect(t, ""), jobs.key).Stats(ctx)), nil)
}
