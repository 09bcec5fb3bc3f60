// SPDX-License-Identifier: MPL-2.0

package main

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

type natsStore struct{ bucket jetstream.KeyValue }

func connectNATS(addresses []string) (store, error) {
	connection, err := nats.Connect(strings.Join(addresses, ","))
	if err != nil {
		return nil, err
	}
	bucket, err := openBucket(connection)
	if err != nil {
		connection.Close()
	}
	return natsStore{bucket}, err
}

func openBucket(connection *nats.Conn) (jetstream.KeyValue, error) {
	streams, err := jetstream.New(connection)
	if err != nil {
		return nil, err
	}
	// A cluster that has no leader yet does not answer at all.
	brief, cancel := context.WithTimeout(background, 2*time.Second)
	defer cancel()
	if *operation != "fill" {
		return streams.KeyValue(brief, name)
	}
	return streams.CreateKeyValue(brief, jetstream.KeyValueConfig{Bucket: name, Replicas: *replicas, Storage: jetstream.FileStorage})
}

func (s natsStore) write(key, value string) error {
	_, err := s.bucket.PutString(background, key, value)
	return err
}

func (s natsStore) read(key string) (string, error) {
	entry, err := s.bucket.Get(background, key)
	if err != nil {
		return "", err
	}
	return string(entry.Value()), nil
}

func (s natsStore) beginSwaps(key, first string) (swap, error) {
	revision, err := s.bucket.PutString(background, key, first)
	return func(value string) error {
		for {
			next, err := s.bucket.Update(background, key, []byte(value), revision)
			if !isStillInFlight(err) {
				revision = next
				return err
			}
		}
	}, err
}

// NATS refuses an update while it counts the key's previous write as in flight, which can outlast that write's reply.
func isStillInFlight(err error) bool {
	var refusal *jetstream.APIError
	return errors.As(err, &refusal) && refusal.ErrorCode == jetstream.JSErrCodeStreamWrongLastSequenceConstant
}
