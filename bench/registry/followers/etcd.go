// SPDX-License-Identifier: MPL-2.0

package main

import (
	"maps"
	"sync"

	etcd "go.etcd.io/etcd/client/v3"
)

const transactionRows = 128 // The most that etcd accepts by default

type etcdClient struct{ *etcd.Client }

func connectEtcd(address string) client {
	connection, err := etcd.New(etcd.Config{Endpoints: []string{address}, DialTimeout: ttl})
	check(err)
	return etcdClient{connection}
}

func (c etcdClient) ping() {
	_, err := c.Get(background, prefix)
	check(err)
}

func (c etcdClient) put(key, value string) {
	_, err := c.Put(background, key, value)
	check(err)
}

func (c etcdClient) putAll(all rows) { c.putInTransactions(all) }
func (c etcdClient) close()          { check(c.Close()) }

func (c etcdClient) putInTransactions(all rows, options ...etcd.OpOption) {
	var puts []etcd.Op
	left := len(all)
	for key, value := range all {
		puts = append(puts, etcd.OpPut(key, value, options...))
		if left--; left == 0 || len(puts) == transactionRows {
			_, err := c.Txn(background).Then(puts...).Commit()
			check(err)
			puts = puts[:0]
		}
	}
}

func (c etcdClient) snapshot() (found rows, revision int64) {
	reply, err := c.Get(background, prefix, etcd.WithPrefix())
	check(err)
	found = make(rows, len(reply.Kvs))
	for _, entry := range reply.Kvs {
		found[string(entry.Key)] = string(entry.Value)
	}
	return found, reply.Header.Revision
}

func (c etcdClient) list() rows {
	found, _ := c.snapshot()
	return found
}

func (c etcdClient) own(all rows) func() {
	lease, err := c.Grant(background, int64(ttl.Seconds()))
	check(err)
	renewals, err := c.KeepAlive(background, lease.ID)
	check(err)
	go func() {
		for range renewals {
		}
	}()
	c.putInTransactions(all, etcd.WithLease(lease.ID))
	return func() {
		_, err := c.Revoke(background, lease.ID)
		check(err)
	}
}

func (c etcdClient) follow(onChange func(key string)) table {
	found, revision := c.snapshot()
	local := &etcdTable{rows: found}
	replies := c.Watch(background, prefix, etcd.WithPrefix(), etcd.WithRev(revision+1))
	go func() {
		for reply := range replies {
			if c.Ctx().Err() != nil {
				return // The client has been closed
			}
			check(reply.Err())
			local.apply(reply.Events)
			if onChange != nil {
				for _, event := range reply.Events {
					onChange(string(event.Kv.Key))
				}
			}
		}
	}()
	return local
}

// etcdTable is the local copy that a program has to keep itself with etcd.
type etcdTable struct {
	mutex sync.Mutex
	rows  rows
}

func (t *etcdTable) apply(events []*etcd.Event) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	for _, event := range events {
		if event.Type == etcd.EventTypeDelete {
			delete(t.rows, string(event.Kv.Key))
		} else {
			t.rows[string(event.Kv.Key)] = string(event.Kv.Value)
		}
	}
}

func (t *etcdTable) size() int {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return len(t.rows)
}

func (t *etcdTable) contents() rows {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return maps.Clone(t.rows)
}
