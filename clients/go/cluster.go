// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
)

// An address can be reused by another cluster, so the client checks every connection before it sends requests on it.

const levelMin = 7 // The lowest format level that has every feature of this client

var (
	errNotReady = errors.New("not ready")
	errTooOld   = errors.New("the server is too old for this client; " + upgradeAdvice)
)

// clusterIdentity is the cluster that a client belongs to.
type clusterIdentity struct {
	id     string // Empty until the first connection
	name   string
	named  bool // The name is known, although it may be empty
	stated bool // The name comes from the program
}

// check accepts the same cluster even if it has been renamed, and a restored one, which has the same name but another ID.
func (c clusterIdentity) check(hello *hello) error {
	if hello.level < levelMin { // It would ignore the options that it does not know, and give wrong results
		return errTooOld
	}
	if !c.named || hello.name == c.name || c.id != "" && hello.cluster == c.id {
		return nil
	}
	return fmt.Errorf("the server belongs to %s, but this client expects %s", describeCluster(hello.name), describeCluster(c.name))
}

// learnName takes the name from a HELLO that check has accepted.
func (c *clusterIdentity) learnName(hello *hello) {
	if !c.stated && hello.named {
		c.name, c.named = hello.name, true
	}
}

func describeCluster(name string) string {
	if name == "" {
		return "an unnamed cluster"
	}
	return fmt.Sprintf("cluster %q", name)
}

// isTrusted reports whether the program's requests may be sent on a link.
func (m *machine) isTrusted(link *link) bool {
	return link.verified || !m.cluster.named
}

// verify sends HELLO on a new connection once requests are waiting for it.
func (m *machine) verify(link *link) {
	if !link.verifying && slices.ContainsFunc(link.queue, func(r *request) bool { return r.then == nil }) {
		link.verifying, link.since = true, m.now
		m.question(link, m.finishVerifying, "HELLO")
	}
}

func (m *machine) finishVerifying(link *link, answer *request) {
	if hello := helloOf(answer); hello == nil {
		m.disconnect(link, errNotReady)
	} else if err := m.cluster.check(hello); err != nil {
		m.disconnect(link, err)
	} else {
		link.verified, link.verifying = true, false
	}
}

// checkMember returns ErrClusterMismatch if a public endpoint belongs to another cluster. It opens a separate connection,
// because a subscriber cannot send HELLO on its own.
func (s *sockets) checkMember(ctx context.Context, endpoint string) error {
	conn, err := s.safety.dial(ctx, endpoint)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	hello, err := exchangeHello(conn, s.safety.user.Load())
	if err != nil {
		return err
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if err := s.machine.cluster.check(hello); err != nil {
		return &Error{Op: "subscribe", Status: StatusClusterMismatch, kind: ErrClusterMismatch, Detail: err.Error()}
	}
	return nil
}

func exchangeHello(conn io.ReadWriter, user *user) (found *hello, err error) {
	stream, data := frames{socket: "DEALER", user: user, answer: greeting("DEALER", user)}, make([]byte, readSize)
	take := func(parts [][]byte) error {
		d := decoder{data: bytes.TrimPrefix(parts[len(parts)-1], []byte(signature))}
		if reply, _ := d.next(0).([]any); len(reply) >= 3 {
			found = helloOf(&request{status: Status(numberOf(reply[1])), value: reply[2]})
		}
		if found == nil {
			return errors.New("the server is not ready")
		}
		return nil
	}
	for asked := false; found == nil && err == nil; {
		if stream.open && !asked {
			body, _ := appendAny([]byte(signature), []any{1, "HELLO"})
			stream.answer, asked = append(appendFrame(stream.answer, len(body)), body...), true
		}
		conn.Write(stream.answer) // After an error, the read below fails too
		stream.answer = nil
		size, readErr := conn.Read(data)
		err = errors.Join(stream.feed(data[:size], take), readErr)
	}
	return found, err
}
