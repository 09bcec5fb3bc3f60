// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"sync"
)

// keptValue is the content of a kept entry that has a single value.
type keptValue struct {
	keeper *keeper

	mutex     sync.Mutex // Guards update, updateErr and the fields of an update
	update    *keptUpdate
	updateErr error

	// The remaining fields belong to the keeper's goroutine.
	value   []byte
	sending *keptUpdate // The new value in the last KEEP, if it had one
}

// keptUpdate is a new value that the cluster has not accepted yet.
type keptUpdate struct {
	value  []byte
	result chan error // nil once Set has stopped waiting
}

func (v *keptValue) isDue() bool {
	v.mutex.Lock()
	defer v.mutex.Unlock()
	return v.update != nil
}

// next returns a KEEP with the new value if there is one, and otherwise with the current value.
func (v *keptValue) next() keptStore {
	v.mutex.Lock()
	defer v.mutex.Unlock()
	value := v.value
	if v.sending = v.update; v.sending != nil {
		value = v.sending.value
	}
	return keptStore{value: value, size: len(value), creates: true}
}

// finish reports whether a new value has been stored or rejected. A full cluster rejects it only if Set can still say
// so. Otherwise it is retried.
func (v *keptValue) finish(err error) bool {
	update := v.sending
	if update == nil {
		return false
	}
	if v.sending = nil; err == nil {
		v.value = update.value
	}
	v.mutex.Lock()
	defer v.mutex.Unlock()
	v.updateErr = err
	if _, status := classify(err); err != nil && status != StatusTooBig && !(errors.Is(err, ErrFull) && update.result != nil) {
		return false
	}
	if v.update == update {
		v.update = nil
	}
	if update.result != nil {
		update.result <- err
	} else if err != nil {
		v.keeper.health.retrier.log(err)
	}
	return true
}

// lapse has nothing to prepare, because every KEEP has the whole value.
func (v *keptValue) lapse() {}

func (v *keptValue) refusal() error {
	v.mutex.Lock()
	defer v.mutex.Unlock()
	return v.updateErr
}

// set passes a new value to the keeper, and waits for the result while the entry is up.
func (v *keptValue) set(ctx context.Context, value []byte) (err error) {
	k := v.keeper
	k.health.forgetTooBig()
	result := make(chan error, 1)
	update := &keptUpdate{value, result}
	v.mutex.Lock()
	v.update = update
	v.mutex.Unlock()
	tell(k.wake)
	for len(result) == 0 && err == nil {
		state, changed, _ := k.health.current()
		if state != KeptUp {
			err = k.health.waitError()
			break
		}
		select {
		case err := <-result:
			return err
		case <-changed:
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	v.mutex.Lock()
	defer v.mutex.Unlock()
	if update.result = nil; len(result) > 0 {
		return <-result
	}
	return err
}
