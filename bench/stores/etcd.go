// SPDX-License-Identifier: MPL-2.0

package main

import (
	"fmt"

	etcd "go.etcd.io/etcd/client/v3"
)

type etcdStore struct{ client *etcd.Client }

func connectEtcd(addresses []string) (store, error) {
	client, err := etcd.New(etcd.Config{Endpoints: addresses, DialTimeout: patience})
	return etcdStore{client}, err
}

func (s etcdStore) write(key, value string) error {
	_, err := s.client.Put(background, key, value)
	return err
}

func (s etcdStore) read(key string) (string, error) {
	reply, err := s.client.Get(background, key)
	if err != nil {
		return "", err
	}
	if len(reply.Kvs) == 0 {
		return "", fmt.Errorf("the key %s is missing", key)
	}
	return string(reply.Kvs[0].Value), nil
}

func (s etcdStore) beginSwaps(key, first string) (swap, error) {
	stored, err := s.client.Put(background, key, first)
	if err != nil {
		return nil, err
	}
	revision := stored.Header.Revision
	return func(value string) error {
		unchanged := etcd.Compare(etcd.ModRevision(key), "=", revision)
		reply, err := s.client.Txn(background).If(unchanged).Then(etcd.OpPut(key, value)).Commit()
		if err != nil {
			return err
		}
		if !reply.Succeeded {
			return fmt.Errorf("the key %s has changed", key)
		}
		revision = reply.Header.Revision
		return nil
	}, nil
}
