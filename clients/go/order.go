// SPDX-License-Identifier: MPL-2.0

package zgrid

import "slices"

// The server does not order a TRANSACT with other requests, so the client does. Each key that an open transaction names
// has a chain of its open requests, oldest first. A request is sent when it belongs to the first turn in all of its
// chains. Without transactions there are no chains, and requests skip this work.

// orderedKeys returns the keys on which a request must keep its place, each of them once.
func (r *request) orderedKeys() []nearKey {
	if r.slot < 0 || r.parks() {
		return r.named
	}
	return []nearKey{{r.table, r.key}}
}

func isTransaction(r *request) bool { return r.named != nil }

// firstTurn returns how many requests at the front of a chain may be in flight together. Ordinary requests share a turn,
// because the server orders them. Optimistic ones do too, because a conflict can reorder them anyway, and commits that
// are bound to fail would delay all others. Any other transaction has its own turn.
func firstTurn(chain []*request) int {
	ordinary, optimistic := true, true
	for at, r := range chain {
		ordinary, optimistic = ordinary && !isTransaction(r), optimistic && r.optimistic
		if !ordinary && !optimistic {
			return max(at, 1)
		}
	}
	return len(chain)
}

// hold adds a new request to the chains of its keys, and reports whether it has to wait.
func (m *machine) hold(r *request) bool {
	if r.urgent {
		return false
	} else if isTransaction(r) {
		m.startChains(r.named)
	} else if len(m.chains) == 0 {
		return false
	}
	for _, name := range r.orderedKeys() {
		if chain, ok := m.chains[name]; ok {
			chain = append(chain, r)
			m.chains[name], r.chained = chain, true
			if firstTurn(chain) < len(chain) {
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
		if chain, ok := m.chains[name]; ok && r.slot >= 0 && !r.chained && !r.urgent {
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
	at, admitted := slices.Index(chain, r), firstTurn(chain)
	if at < admitted {
		admitted--
	}
	chain = slices.Delete(chain, at, at+1)
	m.chains[name] = chain
	if !slices.ContainsFunc(chain, isTransaction) {
		delete(m.chains, name)
		for _, other := range chain {
			other.chained = false
		}
	}
	return chain[admitted:firstTurn(chain)]
}

// replaceInChain gives a single-key request's place to its copy.
func (m *machine) replaceInChain(r, by *request) {
	if r.chained {
		chain := m.chains[nearKey{r.table, r.key}]
		chain[slices.Index(chain, r)], r.chained = by, false
	}
}
