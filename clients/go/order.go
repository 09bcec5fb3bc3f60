// SPDX-License-Identifier: MPL-2.0

package zgrid

import "slices"

// The server does not order a TRANSACT with other requests, so the client does. Each key that an open transaction names
// has a chain of its open requests, oldest first. A transaction is sent when it is first in all of its chains, and any
// other request when no transaction precedes it. Without transactions there are no chains, and requests skip this work.

// orderedKeys returns the keys on which a request must keep its place, each of them once.
func (r *request) orderedKeys() []nearKey {
	if r.slot < 0 || r.parks() {
		return r.named
	}
	return []nearKey{{r.table, r.key}}
}

func isTransaction(r *request) bool { return r.named != nil }

// hold adds a new request to the chains of its keys, and reports whether it has to wait.
func (m *machine) hold(r *request) bool {
	if isTransaction(r) {
		m.startChains(r.named)
	} else if len(m.chains) == 0 {
		return false
	}
	for _, name := range r.orderedKeys() {
		if chain, ok := m.chains[name]; ok {
			m.chains[name] = append(chain, r)
			if r.chained = true; len(chain) > 0 {
				r.state = held
				r.blockedKeys++
			}
		}
	}
	return r.state == held
}

// startChains creates the missing chains from the requests that are already open.
func (m *machine) startChains(names []nearKey) {
	before := len(m.chains)
	for _, name := range names {
		if _, ok := m.chains[name]; !ok {
			m.chains[name] = nil
		}
	}
	if len(m.chains) == before {
		return
	}
	for r := m.open.first; r != nil; r = r.behind {
		name := nearKey{r.table, r.key}
		if chain, ok := m.chains[name]; ok && r.slot >= 0 && !r.chained {
			m.chains[name], r.chained = append(chain, r), true
		}
	}
}

// unchain removes a finished request from its chains, and queues the requests that no longer have to wait.
func (m *machine) unchain(r *request) {
	var ready []*request
	for _, name := range r.orderedKeys() {
		for _, next := range m.leaveChain(name, r) {
			if next.blockedKeys--; next.blockedKeys == 0 {
				ready = append(ready, next)
			}
		}
	}
	r.chained = false
	slices.SortFunc(ready, func(one, other *request) int { return int(one.id) - int(other.id) })
	for _, next := range ready {
		m.unblocked = true
		m.place(next)
	}
}

// leaveChain returns the requests whose turn on this key has come.
func (m *machine) leaveChain(name nearKey, r *request) []*request {
	chain := m.chains[name]
	at := slices.Index(chain, r)
	chain = slices.Delete(chain, at, at+1)
	m.chains[name] = chain
	barrier := slices.IndexFunc(chain, isTransaction)
	if barrier == 0 && at == 0 {
		return chain[:1]
	}
	if barrier < 0 {
		barrier = len(chain)
		delete(m.chains, name)
		for _, other := range chain {
			other.chained = false
		}
	}
	if isTransaction(r) && at < barrier {
		return chain[at:barrier]
	}
	return nil
}

// replaceInChain gives a single-key request's place to its copy.
func (m *machine) replaceInChain(r, by *request) {
	if r.chained {
		chain := m.chains[nearKey{r.table, r.key}]
		chain[slices.Index(chain, r)], r.chained = by, false
	}
}
