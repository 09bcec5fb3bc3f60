// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// What errors.Is finds in the errors of this package. Each says whether the cluster has done what it was asked for.
var (
	ErrNotFound    = errors.New("no such key")
	ErrEmpty       = errors.New("the queue is empty")
	ErrMaybe       = errors.New("no reply; the request may have been executed")
	ErrTimeout     = errors.New("timed out; nothing was changed")
	ErrUnavailable = errors.New("no member can serve the request")          // Nothing has changed
	ErrConflict    = errors.New("the condition was not met")                // Nothing has changed
	ErrFenced      = errors.New("the lock has passed on to a later holder") // An ErrConflict, too
	ErrLocked      = errors.New("the lock is already held")
	ErrLockLost    = errors.New("the lock is no longer held")        // Its lease had ended
	ErrFull        = errors.New("the memory limit has been reached") // The old value stays
	ErrRefused     = errors.New("refused by the server")             // The wrong type or size, or the map does not have that
	ErrCodec       = errors.New("cannot encode or decode the value") // It cannot store a value, or read what is stored
	ErrURL         = errors.New("invalid URL")
	ErrClosed      = errors.New("the client is closed") // Of what was under way, nobody knows
)

// The errors of a watch's cursor. Both are also an ErrRefused. A cursor from another cluster matches both, so
// ErrCursorExpired covers every case in which a program should start again from a snapshot.
var (
	ErrInvalidCursor = errors.New("the cursor is garbled, or belongs to another watch or cluster")
	ErrCursorExpired = errors.New("the changes after the cursor are no longer kept; open a new watch with a snapshot")
)

// ErrLeaseLost means that a transaction changed nothing, because a job that it acknowledged was no longer leased.
var ErrLeaseLost = errors.New("the job's lease has ended; nothing was changed")

// ErrServerTooOld means that the servers do not support this client or request, or that an upgrade has not been finished.
// Nothing was changed. It is also an ErrRefused.
var ErrServerTooOld = errors.New("the server does not support this request; " + upgradeAdvice)

const upgradeAdvice = "upgrade all members, then run `zgrid upgrade finish`"

// ErrClusterMismatch means that the server's cluster has another name than the one that the client expects. Nothing was
// changed, and the client recovers when its own cluster returns. It is also an ErrUnavailable.
var ErrClusterMismatch = errors.New("the server belongs to another cluster")

// ErrReplaced means that a newer owner or another write has replaced a kept entry. It is also an ErrConflict.
var ErrReplaced = errors.New("another owner or write has replaced the kept entry")

// ErrNameTaken means that the key of an entry with IfFree, or every name of a claim, is in use. It is also an ErrConflict.
var ErrNameTaken = errors.New("the name is taken")

// ErrTooBig means that a value, or an update of an owned table, exceeds a size limit. It is also an ErrRefused.
var ErrTooBig = errors.New("the request is too large")

// ErrTableFull means that a followed table has stopped, because it would exceed MaxEntries or MaxBytes.
var ErrTableFull = errors.New("the followed table is too large")

// Status is how the protocol says what has happened.
type Status int

// The statuses, by their number in the protocol.
const (
	StatusOK Status = iota
	StatusNotFound
	StatusExists
	StatusMismatch
	StatusWrongType
	StatusOverflow
	StatusNoSuchLock
	StatusFenced
	StatusPartial
	StatusMaybe
	StatusMoved
	StatusTryAgain
	StatusBusy
	StatusUnavailable
	StatusTimeout
	StatusSessionExpired
	StatusStaleRequest
	StatusNoMem
	StatusTooBig
	StatusMalformed
	StatusBadOp
	StatusDenied
	StatusNotInAPMode
	StatusClusterMismatch
	StatusLocked
	StatusCursorExpired
	StatusReplaced
)

// statusClosed marks a request that was ended by Close. No server sends it.
const statusClosed Status = -1

var statusNames = strings.Fields(`OK NOTFOUND EXISTS MISMATCH WRONGTYPE OVERFLOW NOSUCHLOCK FENCED PARTIAL MAYBE MOVED
	TRYAGAIN BUSY UNAVAILABLE TIMEOUT SESSION_EXPIRED STALE_REQUEST NOMEM TOOBIG MALFORMED BADOP DENIED NOT_IN_AP_MODE
	CLUSTER_MISMATCH LOCKED CURSOR_EXPIRED REPLACED`)

// String is the name in the protocol.
func (s Status) String() string {
	if s >= 0 && int(s) < len(statusNames) {
		return statusNames[s]
	}
	return fmt.Sprintf("status %d", int(s))
}

var statusErrors = map[Status]error{StatusNotFound: ErrNotFound, StatusExists: ErrConflict,
	StatusMismatch: ErrConflict, StatusNoSuchLock: ErrLockLost, StatusFenced: ErrFenced, StatusPartial: ErrUnavailable,
	StatusMaybe: ErrMaybe, StatusMoved: ErrUnavailable, StatusTryAgain: ErrUnavailable, StatusBusy: ErrUnavailable,
	StatusUnavailable: ErrUnavailable, StatusTimeout: ErrTimeout, StatusSessionExpired: ErrUnavailable,
	StatusClusterMismatch: ErrClusterMismatch, StatusNoMem: ErrFull, StatusLocked: ErrLocked,
	StatusCursorExpired: ErrCursorExpired, StatusReplaced: ErrReplaced, StatusBadOp: ErrServerTooOld}

// Error is what a call returns. errors.Is tells its kind, and whether a context has ended the call.
type Error struct {
	Op     string // Of the protocol
	Map    string
	Key    string
	Status Status
	Detail string // The server's own sentence
	kind   error
	ended  error // Of the context

	obstructed bool // The cause is a failed handshake or a local shortage
}

func (e *Error) Error() string {
	text := e.Op
	for _, name := range []string{e.Map, e.Key} {
		if name != "" {
			text += fmt.Sprintf(" %.100q", name)
		}
	}
	detail := e.Detail
	if detail == "" {
		detail = e.kind.Error()
	}
	if e.ended != nil {
		detail = e.ended.Error() + ": " + detail
	}
	return fmt.Sprintf("zgrid: %s: %s (%s)", text, detail, e.Status)
}

// Unwrap is for errors.Is.
func (e *Error) Unwrap() []error {
	kinds := []error{e.kind}
	if e.kind == ErrFenced || e.kind == ErrReplaced || e.kind == ErrNameTaken {
		kinds = append(kinds, ErrConflict)
	}
	if e.kind == ErrClusterMismatch {
		kinds = append(kinds, ErrUnavailable)
	}
	if e.kind == ErrInvalidCursor || e.kind == ErrCursorExpired || e.kind == ErrServerTooOld {
		kinds = append(kinds, ErrRefused)
	}
	if e.kind == ErrInvalidCursor && e.Status == StatusClusterMismatch {
		kinds = append(kinds, ErrCursorExpired)
	}
	if e.Status == StatusTooBig {
		kinds = append(kinds, ErrTooBig)
	}
	if e.ended != nil {
		kinds = append(kinds, e.ended)
	}
	return kinds
}

// check returns an error unless the status is OK or one of these.
func check(r *request, op, table, key string, allowed ...Status) error {
	if r.status == StatusOK || slices.Contains(allowed, r.status) {
		return nil
	}
	kind := statusErrors[r.status]
	if kind == nil {
		kind = ErrRefused
	}
	if op == "CHANGES" && (r.status == StatusMalformed || r.status == StatusClusterMismatch && !r.misdirected) {
		kind = ErrInvalidCursor
	}
	if op == "TRANSACT" && r.status == StatusNotFound {
		kind = ErrLeaseLost
	}
	detail := textOf(r.meta["error"])
	if r.status == StatusPartial && detail == "" {
		detail = "some partitions did not reply"
	}
	if r.status == StatusPartial && r.kind != read {
		kind = ErrMaybe // A read has changed nothing; DESTROY has, where partitions have answered
	}
	return &Error{Op: op, Map: table, Key: key, Status: r.status, Detail: detail, kind: kind, ended: r.ended}
}

// invalid returns the error for a call or a reply that the client itself rejects.
func invalid(op, table, key, detail string) error {
	return &Error{Op: op, Map: table, Key: key, Status: StatusMalformed, kind: ErrRefused, Detail: detail}
}
