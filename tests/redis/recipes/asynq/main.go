// Runs tasks through asynq with its default settings, and fails unless each one ends up as expected.
// Arguments: one|cluster HOST:PORT. With REDIS_PASSWORD and REDIS_CERTIFICATES, it logs in as "asynq" over TLS.
// SPDX-License-Identifier: MPL-2.0

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/hibiken/asynq"
)

const plainTasks = 50

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func expect(what string, wanted, found any) {
	if fmt.Sprint(wanted) != fmt.Sprint(found) {
		log.Fatalf("%s: expected %v, found %v", what, wanted, found)
	}
}

// await needs no timeout, because the test that runs this program has one.
func await(what string, condition func() bool) {
	fmt.Println("waiting for", what)
	for !condition() {
		time.Sleep(100 * time.Millisecond)
	}
}

func connection(kind, address string) asynq.RedisConnOpt {
	user, password, config := "", os.Getenv("REDIS_PASSWORD"), (*tls.Config)(nil)
	if password != "" {
		user, config = "asynq", &tls.Config{RootCAs: x509.NewCertPool()}
		config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(os.Getenv("REDIS_CERTIFICATES"))))
	}
	if kind == "cluster" {
		return asynq.RedisClusterClientOpt{Addrs: []string{address}, Username: user, Password: password, TLSConfig: config}
	}
	return asynq.RedisClientOpt{Addr: address, Username: user, Password: password, TLSConfig: config}
}

// worker records the payload of every task that it runs.
type worker struct {
	mutex sync.Mutex
	runs  []string
}

func (w *worker) ProcessTask(ctx context.Context, task *asynq.Task) error {
	w.mutex.Lock()
	w.runs = append(w.runs, string(task.Payload()))
	w.mutex.Unlock()
	if retries, _ := asynq.GetRetryCount(ctx); task.Type() == "failing" && retries == 0 {
		return errors.New("the first attempt fails")
	}
	_, err := task.ResultWriter().Write([]byte("done"))
	return err
}

func main() {
	redis, handler := connection(os.Args[1], os.Args[2]), &worker{}
	client, inspector, server := asynq.NewClient(redis), asynq.NewInspector(redis), asynq.NewServer(redis, asynq.Config{})
	enqueue := func(kind, payload string, options ...asynq.Option) (*asynq.TaskInfo, error) {
		return client.Enqueue(asynq.NewTask(kind, []byte(payload)), options...)
	}
	reaches := func(task *asynq.TaskInfo, state asynq.TaskState) *asynq.TaskInfo {
		await(fmt.Sprintf("the state %s of the task %q", state, task.Payload), func() bool {
			task = must(inspector.GetTaskInfo(task.Queue, task.ID))
			return task.State == state
		})
		return task
	}

	keep, wanted := asynq.Retention(time.Hour), []string{"archived", "retried", "retried", "scheduled", "unique"}
	for number := range plainTasks {
		wanted = append(wanted, string(must(enqueue("plain", fmt.Sprint(number))).Payload))
	}
	must(enqueue("plain", "unique", asynq.Unique(time.Hour)))
	_, err := enqueue("plain", "unique", asynq.Unique(time.Hour))
	expect("a duplicate is refused", true, errors.Is(err, asynq.ErrDuplicateTask))
	scheduled := must(enqueue("plain", "scheduled", asynq.ProcessIn(3*time.Second), keep))
	retried := must(enqueue("failing", "retried", keep))
	archived := must(enqueue("failing", "archived", asynq.MaxRetry(0)))
	expect("pending tasks", plainTasks+3, must(inspector.GetQueueInfo("default")).Pending)

	expect("starting the server", nil, server.Start(handler))
	expect("the error", "the first attempt fails", reaches(retried, asynq.TaskStateRetry).LastErr)
	// By default, the retry would take up to 50 seconds, so it is triggered as `asynq task run` does it.
	expect("running the retry", nil, inspector.RunTask(retried.Queue, retried.ID))
	expect("retries", 1, reaches(retried, asynq.TaskStateCompleted).Retried)
	reaches(archived, asynq.TaskStateArchived)
	expect("the result", "done", string(reaches(scheduled, asynq.TaskStateCompleted).Result))
	await("the server's heartbeat", func() bool { return len(must(inspector.Servers())) == 1 })
	await("an idle queue", func() bool {
		queue := must(inspector.GetQueueInfo("default"))
		return queue.Pending+queue.Active == 0
	})
	server.Shutdown()

	slices.Sort(wanted)
	slices.Sort(handler.runs)
	expect("the tasks that ran", wanted, handler.runs)
	expect("completed tasks", 2, must(inspector.DeleteAllCompletedTasks("default")))
	expect("archived tasks", 1, must(inspector.DeleteAllArchivedTasks("default")))
	expect("deleting the empty queue", nil, inspector.DeleteQueue("default", false))
}
