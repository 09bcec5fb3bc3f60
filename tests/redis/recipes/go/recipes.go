// recipes: what programs in Go do with Redis, again and again: a cache, sessions, locks, limits and pipelines, and the
// commands in the file that COMMANDS names. Arguments: go-redis|rueidis|valkey-go|locks|rueidislock|redis_rate
// one|cluster HOST:PORT. Prints "good" for each round, or why it was not. With "sums", a client of the cluster prints
// how many keys SCAN, KEYS and DBSIZE find. The cluster clients of rueidis and valkey-go have their default options.
// SPDX-License-Identifier: MPL-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redis/redis_rate/v10"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"
	"github.com/valkey-io/valkey-go"
)

const (
	release = `if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end`
	allow   = `local count = redis.call('INCR', KEYS[1])
if count == 1 then redis.call('EXPIRE', KEYS[1], 60) end
return count <= tonumber(ARGV[1]) and 1 or 0`
)

type wrong struct{ error }

func equal(found, wanted any) {
	if !reflect.DeepEqual(found, wanted) {
		panic(wrong{fmt.Errorf("%v, not %v", found, wanted)})
	}
}

// must returns the value of a reply that is no error.
func must[T any](value T, fault error) T {
	if fault != nil {
		panic(wrong{fault})
	}
	return value
}

// store is what the libraries say differently.
type store struct {
	set  func(ctx context.Context, key, value string, absent bool) bool
	get  func(ctx context.Context, key string) string
	del  func(ctx context.Context, key string) int64
	eval func(ctx context.Context, script, key, word string) int64
	many func(ctx context.Context, keys []string) []int64 // Increments all in a transaction
	// Any command; words[key] is a key, unless that is the end. nil is no error.
	send func(ctx context.Context, words []string, key int) (any, error)
	// Subscribes, publishes, and returns the message that arrives.
	echo func(ctx context.Context, channel string) string
}

// flat is a reply as commands.txt writes it.
func flat(reply any) string {
	var parts []string
	switch value := reflect.ValueOf(reply); value.Kind() {
	case reflect.Invalid:
		return "nil"
	case reflect.Slice:
		for at := range value.Len() {
			parts = append(parts, flat(value.Index(at).Interface()))
		}
	case reflect.Map:
		for key, part := range value.Seq2() {
			parts = append(parts, flat(key.Interface()), flat(part.Interface()))
		}
	default:
		return fmt.Sprint(reply)
	}
	return strings.Join(parts, " ")
}

func (db store) commands(ctx context.Context, tag string) {
	for line := range strings.Lines(string(must(os.ReadFile(os.Getenv("COMMANDS"))))) {
		command, wanted, ok := strings.Cut(strings.TrimSpace(line), " => ")
		if !ok {
			continue
		}
		words := strings.Fields(strings.ReplaceAll(command, "@", tag))
		key := slices.IndexFunc(append(words, tag), func(word string) bool { return strings.HasPrefix(word, tag) })
		reply, fault := db.send(ctx, words, key)
		found := flat(reply)
		if fault != nil {
			found = fault.Error()
		}
		part, some := strings.CutPrefix(wanted, "~")
		if !(some && strings.Contains(found, part)) && !slices.Contains(strings.Split(wanted, "|"), found) {
			panic(wrong{fmt.Errorf("%s: %s", command, found)})
		}
	}
}

// first waits for a message.
func first(ctx context.Context, messages chan string) string {
	select {
	case message := <-messages:
		return message
	case <-ctx.Done():
		return "no message"
	}
}

func goRedis(db redis.UniversalClient) store {
	scripts := map[string]*redis.Script{release: redis.NewScript(release), allow: redis.NewScript(allow)}
	return store{
		func(ctx context.Context, key, value string, absent bool) bool {
			if absent {
				return must(db.SetNX(ctx, key, value, time.Minute).Result())
			}
			return must(db.Set(ctx, key, value, time.Minute).Result()) == "OK"
		},
		func(ctx context.Context, key string) string { return must(db.Get(ctx, key).Result()) },
		func(ctx context.Context, key string) int64 { return must(db.Del(ctx, key).Result()) },
		func(ctx context.Context, script, key, word string) int64 {
			return must(scripts[script].Run(ctx, db, []string{key}, word).Int64())
		},
		func(ctx context.Context, keys []string) (found []int64) {
			for _, one := range must(db.TxPipelined(ctx, func(pipe redis.Pipeliner) error {
				for _, key := range keys {
					pipe.Incr(ctx, key)
				}
				return nil
			})) {
				found = append(found, one.(*redis.IntCmd).Val())
			}
			return found
		},
		func(ctx context.Context, words []string, key int) (any, error) {
			var args []any
			for _, word := range words {
				args = append(args, word)
			}
			reply, fault := db.Do(ctx, args...).Result()
			if fault == redis.Nil {
				return nil, nil
			}
			return reply, fault
		},
		func(ctx context.Context, channel string) string {
			subscriber := db.Subscribe(ctx, channel)
			defer subscriber.Close()
			must(subscriber.Receive(ctx))
			must(db.Publish(ctx, channel, "hello").Result())
			return must(subscriber.ReceiveMessage(ctx)).Payload
		},
	}
}

func rueidisOf(db rueidis.Client) store {
	scripts := map[string]*rueidis.Lua{release: rueidis.NewLuaScript(release), allow: rueidis.NewLuaScript(allow)}
	return store{
		func(ctx context.Context, key, value string, absent bool) bool {
			command := db.B().Set().Key(key).Value(value).ExSeconds(60).Build()
			if absent {
				command = db.B().Set().Key(key).Value(value).Nx().ExSeconds(60).Build()
			}
			fault := db.Do(ctx, command).Error()
			return !rueidis.IsRedisNil(fault) && must(true, fault)
		},
		func(ctx context.Context, key string) string { // From its cache, where there is one
			return must(db.DoCache(ctx, db.B().Get().Key(key).Cache(), time.Minute).ToString())
		},
		func(ctx context.Context, key string) int64 {
			return must(db.Do(ctx, db.B().Del().Key(key).Build()).AsInt64())
		},
		func(ctx context.Context, script, key, word string) int64 {
			return must(scripts[script].Exec(ctx, db, []string{key}, []string{word}).AsInt64())
		},
		func(ctx context.Context, keys []string) (found []int64) {
			commands := rueidis.Commands{db.B().Multi().Build()}
			for _, key := range keys {
				commands = append(commands, db.B().Incr().Key(key).Build())
			}
			return must(db.DoMulti(ctx, append(commands, db.B().Exec().Build())...)[len(commands)].AsIntSlice())
		},
		func(ctx context.Context, words []string, key int) (any, error) {
			command := db.B().Arbitrary(words[:key]...)
			if key < len(words) {
				command = command.Keys(words[key]).Args(words[key+1:]...)
			}
			reply, fault := db.Do(ctx, command.Build()).ToAny()
			if rueidis.IsRedisNil(fault) {
				return nil, nil
			}
			return reply, fault
		},
		func(ctx context.Context, channel string) string {
			subscriber, end := db.Dedicate()
			defer end()
			messages := make(chan string, 1)
			subscriber.SetPubSubHooks(rueidis.PubSubHooks{
				OnMessage: func(found rueidis.PubSubMessage) { messages <- found.Message }})
			must(0, subscriber.Do(ctx, db.B().Subscribe().Channel(channel).Build()).Error())
			must(0, db.Do(ctx, db.B().Publish().Channel(channel).Message("hello").Build()).Error())
			return first(ctx, messages)
		},
	}
}

func valkeyOf(db valkey.Client) store {
	scripts := map[string]*valkey.Lua{release: valkey.NewLuaScript(release), allow: valkey.NewLuaScript(allow)}
	return store{
		func(ctx context.Context, key, value string, absent bool) bool {
			command := db.B().Set().Key(key).Value(value).ExSeconds(60).Build()
			if absent {
				command = db.B().Set().Key(key).Value(value).Nx().ExSeconds(60).Build()
			}
			fault := db.Do(ctx, command).Error()
			return !valkey.IsValkeyNil(fault) && must(true, fault)
		},
		func(ctx context.Context, key string) string {
			return must(db.DoCache(ctx, db.B().Get().Key(key).Cache(), time.Minute).ToString())
		},
		func(ctx context.Context, key string) int64 {
			return must(db.Do(ctx, db.B().Del().Key(key).Build()).AsInt64())
		},
		func(ctx context.Context, script, key, word string) int64 {
			return must(scripts[script].Exec(ctx, db, []string{key}, []string{word}).AsInt64())
		},
		func(ctx context.Context, keys []string) (found []int64) {
			commands := valkey.Commands{db.B().Multi().Build()}
			for _, key := range keys {
				commands = append(commands, db.B().Incr().Key(key).Build())
			}
			return must(db.DoMulti(ctx, append(commands, db.B().Exec().Build())...)[len(commands)].AsIntSlice())
		},
		func(ctx context.Context, words []string, key int) (any, error) {
			command := db.B().Arbitrary(words[:key]...)
			if key < len(words) {
				command = command.Keys(words[key]).Args(words[key+1:]...)
			}
			reply, fault := db.Do(ctx, command.Build()).ToAny()
			if valkey.IsValkeyNil(fault) {
				return nil, nil
			}
			return reply, fault
		},
		func(ctx context.Context, channel string) string {
			subscriber, end := db.Dedicate()
			defer end()
			messages := make(chan string, 1)
			subscriber.SetPubSubHooks(valkey.PubSubHooks{
				OnMessage: func(found valkey.PubSubMessage) { messages <- found.Message }})
			must(0, subscriber.Do(ctx, db.B().Subscribe().Channel(channel).Build()).Error())
			must(0, db.Do(ctx, db.B().Publish().Channel(channel).Message("hello").Build()).Error())
			return first(ctx, messages)
		},
	}
}

// sums are what all masters say together.
func sums(library, address string) (scan, keys, size int64) {
	ctx := context.Background()
	switch library {
	case "rueidis":
		db := must(rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{address}}))
		for _, node := range db.Nodes() {
			for cursor := uint64(0); ; {
				page := must(node.Do(ctx, node.B().Scan().Cursor(cursor).Count(100).Build()).AsScanEntry())
				scan += int64(len(page.Elements))
				if cursor = page.Cursor; cursor == 0 {
					break
				}
			}
			keys += int64(len(must(node.Do(ctx, node.B().Keys().Pattern("*").Build()).AsStrSlice())))
			size += must(node.Do(ctx, node.B().Dbsize().Build()).AsInt64())
		}
	case "valkey-go":
		db := must(valkey.NewClient(valkey.ClientOption{InitAddress: []string{address}}))
		for _, node := range db.Nodes() {
			for cursor := uint64(0); ; {
				page := must(node.Do(ctx, node.B().Scan().Cursor(cursor).Count(100).Build()).AsScanEntry())
				scan += int64(len(page.Elements))
				if cursor = page.Cursor; cursor == 0 {
					break
				}
			}
			keys += int64(len(must(node.Do(ctx, node.B().Keys().Pattern("*").Build()).AsStrSlice())))
			size += must(node.Do(ctx, node.B().Dbsize().Build()).AsInt64())
		}
	default:
		db := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{address}})
		must(0, db.ForEachMaster(ctx, func(ctx context.Context, node *redis.Client) error {
			found := node.Scan(ctx, 0, "", 100).Iterator()
			for found.Next(ctx) {
				atomic.AddInt64(&scan, 1)
			}
			atomic.AddInt64(&keys, int64(len(must(node.Keys(ctx, "*").Result()))))
			return found.Err()
		}))
		size = must(db.DBSize(ctx).Result())
	}
	return scan, keys, size
}

func (db store) play(ctx context.Context, name string) {
	db.commands(ctx, "{"+name+"}")
	equal(db.echo(ctx, name+"news"), "hello")
	equal(db.set(ctx, name+"session", `{"user":7}`, true), true)
	equal(must(db.send(ctx, []string{"GETEX", name + "session", "EX", "1200"}, 1)), `{"user":7}`)
	equal(db.del(ctx, name+"session"), int64(1))
	equal(db.set(ctx, name+"page", "<html>", false), true)
	equal(db.get(ctx, name+"page"), "<html>")
	equal(db.del(ctx, name+"page"), int64(1))
	equal(db.set(ctx, name+"lock", "me", true), true)
	equal(db.set(ctx, name+"lock", "you", true), false)
	equal(db.eval(ctx, release, name+"lock", "you"), int64(0))
	equal(db.eval(ctx, release, name+"lock", "me"), int64(1))
	for _, allowed := range []int64{1, 1, 0} {
		equal(db.eval(ctx, allow, name+"limit", "2"), allowed)
	}
	var keys []string
	var ones []int64
	for number := range 20 { // A transaction of a client of the cluster has one slot
		keys, ones = append(keys, fmt.Sprintf("{%s}%d", name, number)), append(ones, 1)
	}
	equal(db.many(ctx, keys), ones)
}

// locks are those of redsync and redislock.
func locks(db redis.UniversalClient) func(ctx context.Context, name string) {
	sync, locker := redsync.New(goredis.NewPool(db)), redislock.New(db)
	return func(ctx context.Context, name string) {
		one := sync.NewMutex(name+"sync", redsync.WithExpiry(20*time.Second))
		must(0, one.LockContext(ctx))
		if sync.NewMutex(name+"sync", redsync.WithTries(1)).LockContext(ctx) == nil {
			panic(wrong{fmt.Errorf("two have the lock")})
		}
		equal(must(one.ExtendContext(ctx)), true)
		equal(must(one.UnlockContext(ctx)), true)
		other := must(locker.Obtain(ctx, name+"lock", 20*time.Second, nil))
		if _, fault := locker.Obtain(ctx, name+"lock", time.Second, nil); fault != redislock.ErrNotObtained {
			panic(wrong{fmt.Errorf("two have the lock: %v", fault)})
		}
		must(0, other.Refresh(ctx, 20*time.Second, nil))
		must(0, other.Release(ctx))
	}
}

// notifiedLock is that of rueidislock, which waits for CLIENT TRACKING to report that a lock is free.
func notifiedLock(option rueidis.ClientOption) func(ctx context.Context, name string) {
	// By default it waits 20 ms for a reply, which a busy machine does not keep
	options := rueidislock.LockerOption{ClientOption: option, TryNextAfter: 5 * time.Second}
	other := must(rueidislock.NewLocker(options))
	options.NoLoopTracking = true
	one := must(rueidislock.NewLocker(options))
	return func(ctx context.Context, name string) {
		_, unlock, fault := one.WithContext(ctx, name)
		must(0, fault)
		defer unlock()
		if _, _, fault = other.TryWithContext(ctx, name); !errors.Is(fault, rueidislock.ErrNotLocked) {
			panic(wrong{fmt.Errorf("two have the lock: %v", fault)})
		}
		taken := make(chan string, 1)
		go func() {
			_, unlock, fault := other.WithContext(ctx, name)
			if fault == nil {
				unlock()
			}
			taken <- fmt.Sprint(fault)
		}()
		unlock()
		equal(first(ctx, taken), "<nil>")
	}
}

// rate is the limiter of redis_rate.
func rate(db redis.UniversalClient) func(ctx context.Context, name string) {
	limiter := redis_rate.NewLimiter(db)
	return func(ctx context.Context, name string) {
		for _, allowed := range []int{1, 1, 0} {
			equal(must(limiter.Allow(ctx, name, redis_rate.PerHour(2))).Allowed, allowed)
		}
		must(0, limiter.Reset(ctx, name))
		equal(must(limiter.AllowAtMost(ctx, name, redis_rate.PerHour(2), 5)).Allowed, 2)
	}
}

func connect(library string, cluster bool, address string) func(ctx context.Context, name string) {
	switch library {
	case "rueidis":
		return rueidisOf(must(rueidis.NewClient(rueidis.ClientOption{
			InitAddress: []string{address}, ForceSingleClient: !cluster}))).play
	case "valkey-go":
		return valkeyOf(must(valkey.NewClient(valkey.ClientOption{
			InitAddress: []string{address}, ForceSingleClient: !cluster}))).play
	case "rueidislock":
		return notifiedLock(rueidis.ClientOption{InitAddress: []string{address}, ForceSingleClient: !cluster})
	}
	db := redis.NewUniversalClient(&redis.UniversalOptions{Addrs: []string{address}, IsClusterMode: cluster})
	switch library {
	case "locks":
		return locks(db)
	case "redis_rate":
		return rate(db)
	}
	return goRedis(db).play
}

func round(play func(ctx context.Context, name string), name string) (said string) {
	ctx, end := context.WithTimeout(context.Background(), 20*time.Second)
	defer end()
	defer func() {
		if fault := recover(); fault != nil {
			said = strings.ReplaceAll(fmt.Sprint(fault), "\n", " ")
		}
	}()
	play(ctx, name)
	return "good"
}

func main() {
	if os.Args[2] == "sums" {
		fmt.Println(sums(os.Args[1], os.Args[3]))
		return
	}
	play := connect(os.Args[1], os.Args[2] == "cluster", os.Args[3])
	for number := 1; ; number++ {
		fmt.Println(round(play, fmt.Sprintf("go:%s:%s:%d:", os.Args[1], os.Args[2], number)))
		time.Sleep(100 * time.Millisecond)
	}
}
