// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// The state machine does what clients/cases.json says, without a server.

type step struct {
	Servers  []string
	Ask      string
	Record   []any
	Timeout  int64
	Cancel   string
	Open     string
	Close    string
	Reply    string
	Records  [][]any
	Half     bool
	Progress string
	Relaying bool
	Wait     *int64
	Expect   map[string]any
}

type scenario struct {
	Name, After string
	Steps       []step
}

type cases struct {
	Slots   [][2]any
	URLs    [][3]any
	Streams []struct {
		Name     string
		In       []string
		Messages [][]string
		Out      string
		User     []string
	}
	Errors    [][3]any
	Scenarios []scenario

	FeatureErrors    [][3]any   `json:"feature_errors"`
	FeatureScenarios []scenario `json:"feature_scenarios"`
	Cursors          []cursorCase
	Transactions     []transactionCase

	QueueScenarios    []scenario        `json:"queue_scenarios"`
	QueueTransactions []transactionCase `json:"queue_transactions"`
	CollectionCursors []cursorCase      `json:"collection_cursors"`
}

func readCases(t *testing.T) (found cases) {
	name := os.Getenv("ZGRID_CASES")
	if name == "" {
		name = "../cases.json"
	}
	data, err := os.ReadFile(name)
	if err == nil {
		err = json.Unmarshal(data, &found)
	}
	if err != nil || len(found.Slots)*len(found.URLs)*len(found.Streams)*len(found.Errors)*len(found.Scenarios)*
		len(found.FeatureErrors)*len(found.FeatureScenarios)*len(found.Cursors)*len(found.Transactions)*
		len(found.QueueScenarios)*len(found.QueueTransactions)*len(found.CollectionCursors) == 0 {
		t.Fatalf("%s: %v", name, err)
	}
	found.Errors = append(found.Errors, found.FeatureErrors...)
	found.Scenarios = append(append(found.Scenarios, found.FeatureScenarios...), found.QueueScenarios...)
	found.Transactions = append(found.Transactions, found.QueueTransactions...)
	found.Cursors = append(found.Cursors, found.CollectionCursors...)
	return found
}

func TestSlots(t *testing.T) {
	for _, one := range readCases(t).Slots {
		key, _ := hex.DecodeString(one[0].(string))
		if found := slotOf(string(key)); float64(found) != one[1] {
			t.Errorf("%q: %d, wanted %v", key, found, one[1])
		}
	}
}

func TestURLs(t *testing.T) {
	for _, one := range readCases(t).URLs {
		endpoints, options, err := parseURL(one[0].(string), nil)
		if one[1] == nil {
			if err == nil || strings.Contains(err.Error(), "secret") {
				t.Errorf("%s: %v %v", one[0], endpoints, err)
			}
			continue
		}
		found := map[string]any{}
		for name, value := range options {
			found[name] = value
			if number, err := strconv.ParseFloat(value, 64); err == nil {
				found[name] = number
			} else if value == "true" {
				found[name] = true
			}
		}
		if err != nil || !reflect.DeepEqual(one[1:], []any{plain(endpoints), found}) {
			t.Errorf("%s: %v %v %v", one[0], endpoints, options, err)
		}
	}
}

func TestErrors(t *testing.T) {
	kinds := map[any]error{"Maybe": ErrMaybe, "Unavailable": ErrUnavailable, "Timeout": ErrTimeout, "Full": ErrFull,
		"Refused": ErrRefused, "InvalidCursor": ErrInvalidCursor, "CursorExpired": ErrCursorExpired}
	for _, one := range readCases(t).Errors {
		r := &request{kind: kindOf(one[0]), status: Status(one[1].(float64))}
		if err := check(r, one[0].(string), "m", ""); kinds[one[2]] == nil || !errors.Is(err, kinds[one[2]]) {
			t.Errorf("%v: %v", one, err)
		}
	}
}

func TestStreams(t *testing.T) {
	for _, one := range readCases(t).Streams {
		frames, found, failed := frames{socket: "DEALER"}, [][]string{}, false
		if one.User != nil {
			frames.user = &user{one.User[0], one.User[1]}
			frames.answer = greeting("DEALER", frames.user)
		}
		for _, piece := range one.In {
			data, _ := hex.DecodeString(piece)
			err := frames.feed(data, func(parts [][]byte) error {
				message := []string{}
				for _, part := range parts {
					message = append(message, hex.EncodeToString(part))
				}
				found = append(found, message)
				return nil
			})
			clear(data) // Nothing of it may be in use
			failed = failed || err != nil
		}
		if failed != (one.Messages == nil) || !failed && !reflect.DeepEqual(found, one.Messages) ||
			hex.EncodeToString(frames.answer) != one.Out {
			t.Errorf("%s: %v, failed: %v, answer %x", one.Name, found, failed, frames.answer)
		}
	}
}

// plain is a value as JSON has it.
func plain(value any) any {
	switch value := value.(type) {
	case []byte:
		if len(value) > 1000 {
			return map[string]any{"bytes": float64(len(value))}
		}
		return string(value)
	case int64:
		return float64(value)
	case []string:
		return plain(slices.Collect(func(yield func(any) bool) {
			for _, one := range value {
				yield(one)
			}
		}))
	case []any:
		found := make([]any, len(value))
		for at, one := range value {
			found[at] = plain(one)
		}
		return found
	case map[string]any:
		found := map[string]any{}
		for name, one := range value {
			found[name] = plain(one)
		}
		return found
	}
	return value
}

// real is a value as a server or a program has it.
func real(value any) any {
	switch value := value.(type) {
	case float64:
		return int64(value)
	case string:
		if strings.HasPrefix(value, "session-") {
			return []byte(value)
		}
	case []any:
		found := []any{}
		for _, one := range value {
			found = append(found, real(one))
		}
		return found
	case map[string]any:
		if owners, ok := value["owners"].([]any); ok {
			found := []byte{}
			for _, one := range owners {
				found = append(found, byte(int(one.(float64))>>8), byte(int(one.(float64))))
			}
			return found
		}
		if size, ok := value["bytes"].(float64); ok {
			return make([]byte, int(size))
		}
		found := map[string]any{}
		for name, one := range value {
			found[name] = real(one)
		}
		return found
	}
	return value
}

type player struct {
	now              int64
	machine          *machine
	servers          []string
	ids              map[string]any
	requests         map[*request]string
	did              map[string][]any
	near             near
	askedForProgress []*link
}

func (p *player) note(what string, one any) {
	p.did[what] = append(p.did[what], one)
}

// pump does what the client does without time passing.
func (p *player) pump() {
	for m := p.machine; ; {
		m.flush(p.now)
		idle := len(m.closes)+len(m.connects)+len(m.sends)+len(m.finished) == 0
		for _, link := range m.closes {
			p.note("close", link.endpoint)
		}
		for _, link := range m.connects {
			p.note("connect", link.endpoint)
			if !bytes.Equal(link.out, greeting("DEALER", nil)) {
				panic("no greeting")
			}
			link.out = nil
		}
		for _, link := range m.sends {
			p.take(link)
		}
		for _, r := range m.finished {
			p.note("done", []any{p.requests[r], float64(r.status), plain(r.value)})
		}
		m.closes, m.connects, m.sends, m.finished = nil, nil, nil, nil
		if idle {
			if m.nextAt() > p.now {
				return
			}
			m.tick(p.now)
		}
	}
}

func (p *player) take(link *link) {
	if strings.Contains(string(link.out), "\x04\x0f\x04PING\x00\x00progress") {
		p.askedForProgress = append(p.askedForProgress, link)
	}
	frames := frames{greeted: true, open: true}
	err := frames.feed(link.out, func(parts [][]byte) error {
		message := []any{link.endpoint}
		d := decoder{data: parts[0][3:]}
		for d.more() {
			message = append(message, plain(d.next(0)))
		}
		p.note("send", message)
		return d.err
	})
	link.out = nil
	if err != nil || len(frames.rest) > 0 {
		panic(fmt.Sprint("broken frames: ", err))
	}
}

// match binds variables.
func (p *player) match(wanted, found any) error {
	switch wanted := wanted.(type) {
	case string:
		if strings.HasPrefix(wanted, "$") {
			if p.ids[wanted] == nil {
				p.ids[wanted] = found
			}
			if p.ids[wanted] != found {
				return fmt.Errorf("%s is %v, found %v", wanted, p.ids[wanted], found)
			}
			return nil
		}
	case []any:
		list, _ := found.([]any)
		if len(list) != len(wanted) {
			return fmt.Errorf("wanted %v, found %v", wanted, found)
		}
		order := make([]int, len(wanted)) // The ids of records first: an ack may name one that follows
		for at := range order {
			order[at] = at
		}
		slices.SortStableFunc(order, func(one, other int) int { return rank(wanted[one]) - rank(wanted[other]) })
		for _, at := range order {
			if err := p.match(wanted[at], list[at]); err != nil {
				return err
			}
		}
		return nil
	case map[string]any:
		other, _ := found.(map[string]any)
		if len(wanted) != len(other) {
			return fmt.Errorf("wanted %v, found %v", wanted, found)
		}
		for name, one := range wanted {
			if err := p.match(one, other[name]); err != nil {
				return err
			}
		}
		return nil
	}
	if !reflect.DeepEqual(wanted, found) {
		return fmt.Errorf("wanted %v, found %v", wanted, found)
	}
	return nil
}

func rank(record any) int {
	if list, ok := record.([]any); ok && len(list) > 0 && list[0] == 1.0 {
		return 1
	}
	return 0
}

func (p *player) expect(wanted map[string]any) error {
	p.pump()
	endpoint := func(one any) string {
		if list, ok := one.([]any); ok {
			one = list[0]
		}
		return one.(string)
	}
	sort := func(one, other any) int { return cmp.Compare(endpoint(one), endpoint(other)) }
	for _, what := range []string{"connect", "close", "send", "done"} {
		if what == "send" && wanted["sent"] == "any" {
			continue
		}
		hoped, _ := wanted[what].([]any)
		found := p.did[what]
		if what != "done" {
			hoped = slices.Clone(hoped)
			slices.SortStableFunc(hoped, sort)
			slices.SortStableFunc(found, sort)
		}
		if err := p.match(hoped, found); err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
	}
	p.did = map[string][]any{}
	if state, ok := wanted["state"]; ok && (state == "connected") != p.machine.connected() {
		return fmt.Errorf("the state is not %s", state)
	}
	if copies, ok := wanted["copies"]; ok {
		found := map[string]any{}
		for name, one := range p.near.copies {
			found[name.key] = nil
			if one.status == StatusOK {
				found[name.key] = plain(one.data)
			}
		}
		if !reflect.DeepEqual(copies, any(found)) {
			return fmt.Errorf("copies: wanted %v, found %v", copies, found)
		}
	}
	return nil
}

func (p *player) wait(milliseconds int64) {
	end := p.now + milliseconds
	for p.pump(); p.machine.nextAt() <= end; p.pump() {
		p.now = max(p.now, p.machine.nextAt())
		p.machine.tick(p.now)
	}
	p.now = end
}

func kindOf(op any) kind {
	kinds := map[any]kind{"LOCK": waits, "PUBLISH": unguarded, "DESTROY": unguarded, "GET": read, "PING": read,
		"SIZE": read, "QUERY": read, "JOBS": read, "RENEW": read}
	if kind, ok := kinds[op]; ok {
		return kind
	}
	return write
}

func (p *player) ask(name string, record []any, timeout int64) {
	record = real(record).([]any)
	slot, key := -1, ""
	if len(record) > 2 && record[2] != nil {
		key = record[2].(string)
		record[2] = bin(key)
		if record[0] != "PUBLISH" {
			slot = slotOf(key)
		}
	}
	options, hasOptions := record[len(record)-1].(map[string]any)
	if hasOptions && len(record) == 5 {
		pairs := []pair{}
		for name, value := range options {
			pairs = append(pairs, pair{name, value})
		}
		record[4] = pairs
	}
	kind := kindOf(record[0])
	r, err := newRequest(kind, slot, record...)
	if err != nil {
		panic(err)
	}
	if timeout > 0 {
		r.deadline = p.now + timeout
		r.addDeadline(timeout)
	}
	if r.parks() {
		r.wait = options["wait"].(int64)
	} else if len(record) > 4 && r.op == "GET" {
		r.stamp = p.near.stamp(key) // Of the options there is only track
	}
	p.requests[r] = name
	p.machine.ask(r, p.now)
}

func (p *player) reply(endpoint string, records [][]any, half bool) {
	out := []byte(signature)
	for _, record := range records {
		record = real(any(record)).([]any)
		if name, ok := record[0].(string); ok {
			record[0] = int64(p.ids[name].(float64))
		}
		out, _ = appendAny(out, record)
	}
	data := append(appendFrame(nil, len(out)), out...)
	if half {
		data = data[:len(data)/2]
	}
	p.machine.receive(p.machine.links[endpoint], data, p.now)
}

func (p *player) step(s step) error {
	if s.Servers != nil {
		p.servers = s.Servers
		return nil
	}
	if p.machine == nil {
		p.machine = newMachine(p.servers, 5000)
		p.machine.lastID += uint64(p.now)
		p.machine.onInvalidate, p.machine.onDone = p.near.invalidated, p.near.done
		p.near.used.Store(true)
	}
	switch m := p.machine; {
	case s.Ask != "":
		p.ask(s.Ask, s.Record, s.Timeout)
	case s.Cancel != "":
		for r, name := range p.requests {
			if name == s.Cancel {
				m.abandon(r, p.now)
			}
		}
	case s.Open != "":
		m.receive(m.links[s.Open], append(greeting("DEALER", nil)[:64], "\x04\x06\x05READY"...), p.now)
	case s.Close != "":
		m.closed(m.links[s.Close], errors.New("it has ended"), p.now)
	case s.Progress != "":
		if !slices.Contains(p.askedForProgress, m.links[s.Progress]) {
			return fmt.Errorf("%s was not asked for progress reports", s.Progress)
		}
		report := "\x04\x0d\x04PONGprogress"
		if s.Relaying {
			report = "\x04\x0d\x04PONGrelaying"
		}
		m.receive(m.links[s.Progress], []byte(report), p.now)
	case s.Reply != "":
		p.reply(s.Reply, s.Records, s.Half)
	case s.Wait != nil:
		p.wait(*s.Wait)
	default:
		return p.expect(s.Expect)
	}
	return nil
}

func TestDepartedMembers(t *testing.T) {
	m, owner := newMachine([]string{"tcp://a:3320"}, 5000), &Subscription{grid: &Grid{}, room: 1 << 20}
	owner.topics = map[string]bool{"cnews": true}
	reader := &subscriber{owner: owner, numbers: map[string]uint64{}}
	for member := range 1500 {
		m.closed(m.link(fmt.Sprintf("tcp://m%d:3320", member)), errors.New("refused"), 0)
		m.trim()
		body := must(appendAny([]byte(signature), []any{member, "news", 1, ""}))
		want(t, nil, nil, reader.take([][]byte{[]byte("cnews"), body}))
	}
	want(t, 0, len(m.links)+len(m.search.causes), nil)
	want(t, "1500 1 true", fmt.Sprint(len(owner.messages), owner.lost.Load(), len(reader.numbers) < 1024), nil)
}

func TestRefusedLoginIsNotRecognizedByText(t *testing.T) {
	m := newMachine([]string{"tcp://a:3320"}, 5000)
	link, login := m.link("tcp://a:3320"), &user{}
	m.closed(link, errors.New(errLoginRefused.Error()), 0)
	want(t, false, m.search.denied(), nil)
	want(t, StatusUnavailable, m.search.failure.Load().Status, nil)
	message := m.search.cause()

	link.frames = frames{socket: "DEALER", user: login}
	m.receive(link, appendCommand(greeting("DEALER", login)[:64], "ERROR", "\x03400"), 0)
	want(t, true, m.search.denied(), nil)
	want(t, StatusDenied, m.search.failure.Load().Status, nil)
	want(t, message, m.search.cause(), nil)
}

// Each scenario also runs with a clock and request IDs that start just below 2^31 and 2^32.
func TestScenarios(t *testing.T) {
	for _, start := range []int64{0, 1<<31 - 7, 1<<32 - 7} {
		playScenarios(t, start)
	}
}

func playScenarios(t *testing.T, start int64) {
	all := readCases(t).Scenarios
	for _, one := range all {
		steps := one.Steps
		for _, before := range all {
			if before.Name == one.After {
				steps = slices.Concat(before.Steps, steps)
			}
		}
		p := &player{servers: []string{"tcp://a:3320"}, ids: map[string]any{}, requests: map[*request]string{},
			did: map[string][]any{}, now: start}
		for at, step := range steps {
			if err := p.step(step); err != nil {
				t.Errorf("step %d of %q: %v", at+1, one.Name, err)
				break
			}
		}
	}
}

// Whatever a server answers, the state machine goes on.
func FuzzAnswers(f *testing.F) {
	hello := map[string]any{"cluster": "c", "level": levelMin, "epoch": 1, "era": 1, "session": []byte("s"), "window": []any{8, 999},
		"batch": 9, "frame": 9999}
	routes := map[string]any{"epoch": 1, "partitions": 1, "endpoints": []any{"tcp://b:1"}, "owners": []byte{0, 0}}
	for _, record := range [][]any{{2, 0, nil, 1, nil}, {3, 0, hello, 0, nil}, {4, 0, routes}, {5, 0, hello},
		{2, 10, nil, 0, map[string]any{"owner": "tcp://b:1", "epoch": 9}}, {2, 12, nil, 0, map[string]any{"retry": 5}},
		{0, "INVALIDATE", []any{"m", "k"}, 1, nil}} {
		seed, _ := appendAny(nil, record)
		f.Add(seed, seed)
	}
	f.Add([]byte("\xdd\x7f\xff\xff\xff\x05"), []byte{}) // An array that ends early
	f.Fuzz(func(t *testing.T, one, other []byte) {
		p := &player{servers: []string{"tcp://a:3320"}, ids: map[string]any{}, requests: map[*request]string{},
			did: map[string][]any{}, machine: newMachine([]string{"tcp://a:3320"}, 5000)}
		p.ask("get", []any{"GET", "m", "k"}, 0)
		p.ask("put", []any{"PUT", "m", "k", "v"}, 0)
		hello, _ := appendAny(nil, []any{4, 0, hello})
		for _, body := range [][]byte{hello, one, other} {
			for _, link := range p.machine.links {
				if link.state == connecting {
					p.machine.receive(link, append(greeting("DEALER", nil)[:64], "\x04\x06\x05READY"...), p.now)
				}
				p.pump()
				if link.state == open {
					data := append([]byte(signature), body...)
					p.machine.receive(link, append(appendFrame(nil, len(data)), data...), p.now)
				}
			}
			p.wait(100)
		}
		p.wait(20000)
		if len(p.did["done"]) != 2 {
			t.Errorf("%v", p.did["done"])
		}
	})
}
