// SPDX-License-Identifier: MPL-2.0

package zgrid

import "slices"

// A request can wait at its primary while a transaction has locked its key. Later requests for the key stay in the
// client meanwhile, because the primary would reject them, or execute them first.

// A write that is still parked at its deadline would end as MAYBE, so attempts in its last milliseconds do not park.
const parkMargin = 400

func (r *request) isOrdered() bool { return r.lane() >= 0 && !r.parks() }

// chooseParking lets only the first retry for each key park, because another could overtake a rejected one.
func chooseParking(retries []*request) {
	seen := map[nearKey]bool{}
	for _, r := range retries {
		if name := (nearKey{r.table, r.key}); r.state == later && r.isOrdered() {
			r.mayPark = r.mayPark && !seen[name]
			seen[name] = true
		}
	}
}

// admit reports whether a request may be sent now. Otherwise it waits until unpark is called for its key.
func (m *machine) admit(r *request) bool {
	name, parks := nearKey{r.table, r.key}, r.mayPark
	r.mayPark = false
	if followers, ok := m.followers[name]; ok && r.isOrdered() {
		m.followers[name], r.state, r.link = append(followers, r), later, nil
		return false
	}
	if r.parked = parks; parks && r.isOrdered() {
		if m.followers == nil {
			m.followers = map[nearKey][]*request{}
		}
		m.followers[name] = nil
	}
	return true
}

// unpark schedules the requests that have waited for a parked one.
func (m *machine) unpark(r *request) {
	if r.parked = false; !r.isOrdered() {
		return
	}
	name := nearKey{r.table, r.key}
	for _, follower := range m.followers[name] {
		if follower.state == later {
			m.postpone(follower, 0)
		}
	}
	delete(m.followers, name)
}

// attempt returns the request as it is sent. The option park is added to a copy, because later attempts may lack it.
func (r *request) attempt() *request {
	if !r.parked {
		return r
	}
	other := *r
	if other.body = slices.Clone(r.body); other.addOption("\xa4park") {
		other.body = append(other.body, 0xc3)
	}
	return &other
}
