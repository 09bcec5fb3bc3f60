// SPDX-License-Identifier: MPL-2.0

package zgrid

import "strings"

// needsRelease04 makes an older server reject a request whose options it would otherwise ignore.
var needsRelease04 = pair{"must", []any{"delay"}}

// explainOldServer turns an old server's rejection of a request with these options into ErrServerTooOld.
func explainOldServer(err error, options []pair) error {
	failure, ok := err.(*Error)
	if !ok || failure.Op != "JOBS" && optionOf(options, "must") == nil {
		return err
	}
	if failure.Status == StatusBadOp || olderRefusalOf(failure) == noDelayIn03 {
		return tooOld(*failure, "0.4")
	}
	return err
}

// olderRefusal is a reason that older members give only in their text.
type olderRefusal int

const (
	otherRefusal olderRefusal = iota
	noDelayIn03
	noKeepNXIn06
)

// olderRefusalOf translates an older member's text into a reason. No other code may look at the wording of a refusal.
func olderRefusalOf(failure *Error) olderRefusal {
	switch {
	case failure.Status != StatusMalformed:
		return otherRefusal
	case strings.Contains(failure.Detail, "option nx"):
		return noKeepNXIn06
	case strings.Contains(failure.Detail, "required option"):
		return noDelayIn03
	}
	return otherRefusal
}

// hasRelease05 reports whether the cluster was last seen at the format level of release 0.5 or later. That may be out of
// date, so it is no reason to refuse a call.
func (g *Grid) hasRelease05() bool {
	return g.sockets.machine.level.Load() >= 5
}

// explainRelease05 turns an old server's rejection of a feature of release 0.5 into ErrServerTooOld.
func (g *Grid) explainRelease05(err error) error {
	if failure, ok := err.(*Error); ok && (failure.Status == StatusBadOp || failure.Status == StatusMalformed) && !g.hasRelease05() {
		return tooOld(*failure, "0.5")
	}
	return err
}

func tooOld(failure Error, release string) error {
	failure.kind = ErrServerTooOld
	failure.Detail = "this call needs zgrid release " + release + " or later; upgrade all members, then run `zgrid upgrade finish`"
	return &failure
}
