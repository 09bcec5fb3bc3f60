// olric: what programs do with the client of Olric, again and again: entries with conditions and a time to live,
// counters, locks, pipelines, scans and channels. Arguments: dmap one|cluster HOST:PORT. Prints "good" for each
// round, or why it was not.
// SPDX-License-Identifier: MPL-2.0

package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"github.com/olric-data/olric"
)

const (
	count   = 20 // Keys, in several partitions
	members = 3  // The client asks one after the other for the routes of a scan, also those that have ended
)

type wrong struct{ error }

func equal[T comparable](found, wanted T) {
	if found != wanted {
		panic(wrong{fmt.Errorf("%v, not %v", found, wanted)})
	}
}

func fine(fault error) {
	if fault != nil {
		panic(wrong{fault})
	}
}

// must returns the value of a reply that is no error.
func must[T any](value T, fault error) T {
	fine(fault)
	return value
}

// The client returns other values than its own errors, with the same text.
func fails(found, wanted error) {
	equal(fmt.Sprint(found), wanted.Error())
}

func entries(ctx context.Context, maps olric.DMap) {
	pipe := must(maps.Pipeline())
	defer pipe.Close()
	var written []*olric.FuturePut
	for at := range count {
		written = append(written, must(pipe.Put(ctx, fmt.Sprint("key", at), at, olric.EX(time.Minute))))
	}
	fine(pipe.Exec(ctx))
	for _, one := range written {
		fine(one.Result())
	}
	for at := range count {
		found := must(maps.Get(ctx, fmt.Sprint("key", at)))
		equal(must(found.Int()), at)
		left := time.Until(time.UnixMilli(found.TTL()))
		equal(left > 0 && left < time.Minute+time.Second, true) // Clocks of the server are rounded
	}
	fails(maps.Put(ctx, "key0", 1, olric.NX()), olric.ErrKeyFound)
	fails(maps.Put(ctx, "absent", 1, olric.XX()), olric.ErrKeyNotFound)
	_, fault := maps.Get(ctx, "absent")
	fails(fault, olric.ErrKeyNotFound)
	fine(maps.Put(ctx, "text", "old"))
	equal(must(must(maps.GetPut(ctx, "text", "new")).String()), "old")
	keys, fault := maps.Scan(ctx, olric.Match("^key"))
	for range members {
		if fault != nil {
			keys, fault = maps.Scan(ctx, olric.Match("^key"))
		}
	}
	fine(fault)
	defer keys.Close()
	seen := map[string]bool{}
	for keys.Next() {
		seen[keys.Key()] = true
	}
	equal(len(seen), count)
}

func counters(ctx context.Context, maps olric.DMap) {
	must(maps.Delete(ctx, "count", "real"))
	equal(must(maps.Incr(ctx, "count", 5)), 5)
	equal(must(maps.Decr(ctx, "count", 2)), 3)
	equal(must(maps.IncrByFloat(ctx, "real", 1.5)), 1.5)
}

func locks(ctx context.Context, maps olric.DMap) {
	lock := must(maps.LockWithTimeout(ctx, "job", 10*time.Second, 10*time.Second))
	_, fault := maps.Lock(ctx, "job", 10*time.Millisecond)
	fails(fault, olric.ErrLockNotAcquired)
	fine(lock.Lease(ctx, time.Second))
	fine(lock.Unlock(ctx))
	fails(lock.Unlock(ctx), olric.ErrNoSuchLock)
}

func channels(ctx context.Context, client olric.Client, address, name string) {
	topics := must(client.NewPubSub(olric.ToAddress(address)))
	news := topics.Subscribe(ctx, name)
	defer news.Close()
	must(news.Receive(ctx))
	must(topics.Publish(ctx, name, "hello"))
	equal(must(news.ReceiveMessage(ctx)).Payload, "hello")
}

// round leaves out Destroy, which the client sends to its members in turn as well.
func round(client olric.Client, address, name string) (fault error) {
	defer func() {
		switch found := recover().(type) {
		case nil:
		case wrong:
			fault = found
		default:
			panic(found)
		}
	}()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	maps := must(client.NewDMap(name))
	entries(ctx, maps)
	counters(ctx, maps)
	locks(ctx, maps)
	channels(ctx, client, address, name)
	return nil
}

func main() {
	address := os.Args[3]
	client := must(olric.NewClusterClient([]string{address}, olric.WithRoutingTableFetchInterval(time.Second),
		olric.WithLogger(log.New(io.Discard, "", 0))))
	for {
		if fault := round(client, address, fmt.Sprint("olric-", os.Getpid())); fault != nil {
			fmt.Println(fault)
		} else {
			fmt.Println("good")
		}
		time.Sleep(10 * time.Millisecond)
	}
}
