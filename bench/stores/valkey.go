// SPDX-License-Identifier: MPL-2.0

package main

import (
	"io"
	"net"
	"sync/atomic"
	"time"
)

// clusterClient is a client library for Valkey Cluster.
type clusterClient interface {
	// set stores a value, followed in the same pipeline by the command of -wait. Unless expected is empty, the key must
	// have that value.
	set(key, value, expected string) error
	read(key string) (string, error)
}

type valkeyStore struct {
	clusterClient
	writes atomic.Int64
}

func newValkeyStore(client clusterClient, primaries []string) store {
	s := &valkeyStore{clusterClient: client}
	if *wait == "WAITAOF" && *operation != "read" {
		for _, address := range primaries {
			connection, err := net.DialTimeout("tcp", address, patience)
			check(err)
			go io.Copy(io.Discard, connection)
			go s.requestAcknowledgements(connection)
		}
	}
	return s
}

// requestAcknowledgements keeps a stall from flattering zgrid. WAITAOF asks the replica for one acknowledgement, which
// may come before its sync. If all tasks are then blocked, nothing asks again for up to a second. A WAIT that cannot
// succeed does, so one is sent after each millisecond without a finished write.
func (s *valkeyStore) requestAcknowledgements(primary net.Conn) {
	var before int64
	for range time.Tick(time.Millisecond) {
		now := s.writes.Load()
		if now == before {
			_, err := io.WriteString(primary, "WAIT 2 1\r\n")
			check(err)
		}
		before = now
	}
}

func (s *valkeyStore) write(key, value string) error {
	defer s.writes.Add(1)
	return s.set(key, value, "")
}

func (s *valkeyStore) beginSwaps(key, current string) (swap, error) {
	err := s.write(key, current)
	return func(value string) error {
		defer s.writes.Add(1)
		expected := current
		current = value
		return s.set(key, value, expected)
	}, err
}
