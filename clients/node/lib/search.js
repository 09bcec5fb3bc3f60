//  search: looks for a public endpoint that answers, at the start and whenever the present one does not serve.
//
//  Three candidates at a time are asked for HELLO, one of them from the program's own list: a learned one may be
//  outdated. A member of the same cluster is taken; another cluster only at an address that the program has named, and
//  only if no member of the current cluster answers. A cluster with another name never gets this far; see identity.js.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { NAMES, S } = require('./errors.js');
const { CauseKind } = require('./wire.js');

const PAUSE = 250; // For an answer; doubled with each cycle, up to eight times
const GROUP = 3;
const REJECTIONS = [CauseKind.LOGIN_REFUSED, CauseKind.TOO_OLD];
const RENEWAL_WAIT = 1000; // An unanswered renewal starts a search after this long.
const LINGER = 10000; // Connections to candidates outlast a search that has found nobody by this long.

class Search {
  constructor(machine, configured) {
    this.machine = machine;
    this.configured = configured;
    this.routers = []; // Learned
    this.active = this.silent = false;
    this.due = Infinity;
    this.begunAt = -Infinity; // When the last search began although the router was answering
    this.lingersUntil = -Infinity;
    this.cluster = null;
    this.asked = new Set();
    this.left = []; // Of this cycle
    this.cycle = this.barren = 0; // barren: cycles without a reply from the current cluster
    this.ours = false;
    this.spare = null; // A member to take if there is no better one
    this.foreign = null; // Another cluster at a configured address
    this.causes = new Map(); // The last failure of each endpoint, as { text, kind }
    this.mismatches = new Set(); // The endpoints at which a cluster with another name has answered
  }

  //  silent: the router does not answer, or there is none. Else it answers, but serves nothing.
  begin(silent) {
    this.silent ||= silent;
    if (this.active) return;
    Object.assign(this, { active: true, cycle: 0, barren: 0, ours: false, spare: null, foreign: null });
    this.left = this.candidates();
    this.due = this.machine.now;
    if (!silent) this.begunAt = this.machine.now;
  }

  end() {
    this.active = this.silent = false;
    this.due = Infinity;
    this.asked = new Set();
  }

  //  A handshake can take longer than a search. If its connection were closed, every later search would fail too.
  needs(link) {
    return this.asked.has(link) || (this.machine.now < this.lingersUntil && this.candidates().includes(link.endpoint));
  }

  //  Two learned ones, one of the program's, and so on, each once.
  candidates() {
    const [learned, own, order] = [[...this.routers], [...this.configured], new Set()];
    while (learned.length || own.length)
      for (const end of [...learned.splice(0, GROUP - 1), ...own.splice(0, 1)]) order.add(end);
    return [...order];
  }

  tick() {
    const { machine } = this;
    if (!this.active || this.due > machine.now) return;
    if (this.spare) {
      this.take(this.spare, false);
      return;
    }
    if (!this.left.length) {
      this.endCycle();
      if (!this.active) return;
    }
    for (const endpoint of this.left.splice(0, this.cluster ? GROUP : this.left.length)) { // At the start all at once
      const link = machine.link(endpoint);
      if (!link || (link === machine.router && !this.silent)) continue;
      this.asked.add(link);
      if (!link.awaitsHandshake) machine.question(link, 'HELLO', null, (from, reply) => this.answer(from, reply));
    }
    //  Leases are running out, and followers miss the entries that a restarted server has lost, so renewals back off less.
    const doublings = machine.carriesRenewals && !machine.router ? Math.min(this.cycle >> 2, 2) : Math.min(this.cycle, 3);
    this.due = machine.now + PAUSE * 2 ** doublings;
  }

  endCycle() {
    this.barren = this.ours ? 0 : this.barren + 1;
    this.ours = false;
    this.cycle++;
    const enough = this.machine.router ? 16 : Math.min(this.candidates().length, 2);
    if (this.foreign && this.barren >= enough) this.take(this.foreign, true);
    else if (!this.silent) {
      this.end(); // Nobody is better than the present one
      this.lingersUntil = this.machine.now + LINGER;
    } else {
      this.machine.onConnected(false);
      this.left = this.candidates();
    }
  }

  answer(link, { status, value: hello }) {
    if (status !== S.OK) {
      this.causes.set(link.endpoint, { text: status === S.TRYAGAIN ? 'not ready' : NAMES[status], kind: CauseKind.OTHER });
      return;
    }
    if (!this.active || this.machine.dropIfTooOld(link, hello)) return;
    this.asked.add(link); // An earlier search may have asked it
    if (!this.cluster) this.take({ link, hello }, false);
    else if (hello.cluster === this.cluster) {
      this.ours = true;
      if (hello.isolated && !this.silent) return; // A member without a quorum is no better than the present one.
      if (this.silent && hello.epoch >= this.machine.epoch) this.take({ link, hello }, false);
      else if (!this.spare || this.spare.hello.epoch < hello.epoch) this.spare = { link, hello };
    } else if (this.configured.includes(link.endpoint)) {
      this.foreign = { link, hello };
      if (this.candidates().length === 1) this.take(this.foreign, true);
    }
  }

  take({ link, hello }, anew) {
    this.end();
    this.cluster = hello.cluster;
    this.lingersUntil = -Infinity;
    this.causes.clear();
    this.mismatches.clear();
    this.machine.settle(link, hello, anew);
  }

  //  The present router answers after all.
  heard() {
    if (this.active && this.silent) this.end();
  }

  //  The router refuses a request. If it does nothing else for a second, it may be cut off.
  refused() {
    const { machine } = this;
    if (machine.refusedFrom === Infinity) machine.refusedFrom = machine.now;
    else if (machine.now - machine.refusedFrom >= machine.refusedFor) {
      machine.refusedFrom = machine.now;
      machine.refusedFor = Math.min(machine.refusedFor * 2, 8000);
      this.begin(false);
    }
  }

  //  Starts a search each second while a renewal has no result, and returns when to check again. A router that is cut off
  //  from the other members still answers probes, so the other rules may notice only after the lease has ended.
  checkRenewal(request) {
    if (!request.isRenewal) return Infinity;
    const due = Math.max(request.askedAt, this.begunAt) + RENEWAL_WAIT;
    if (due > this.machine.now) return due;
    this.begin(false);
    return this.machine.now + PAUSE;
  }

  //  A connection could not be made, or has ended.
  failed(link, text, kind) {
    if (kind === CauseKind.WRONG_CLUSTER) this.mismatches.add(link.endpoint);
    else this.mismatches.delete(link.endpoint);
    this.causes.set(link.endpoint, { text, kind });
    this.asked.delete(link);
    if (this.spare?.link === link) this.spare = null;
    if (this.foreign?.link === link) this.foreign = null;
    if (this.active && !this.asked.size && this.left.length) this.due = this.machine.now; // The next ones at once
    if (this.denied()) this.machine.lookAt = this.machine.now;
  }

  //  Drops the last error of an endpoint that is no longer used, unless error messages still need it.
  forget(endpoint) {
    if (this.configured.includes(endpoint)) return;
    this.causes.delete(endpoint);
    this.mismatches.delete(endpoint);
  }

  //  Waiting is useless if every server rejects the user or is too old, or if the URL has pointed to the wrong cluster from the start.
  denied() {
    return !this.machine.router && this.configured.every((end) =>
      REJECTIONS.includes(this.causes.get(end)?.kind) || (!this.cluster && this.mismatches.has(end)));
  }

  hasCause(wanted) {
    return this.causes.values().some(({ kind }) => kind === wanted);
  }

  //  Why there is no router.
  cause() {
    const known = [...new Set([...this.configured, ...this.mismatches])]
      .map((end) => `${end}: ${this.causes.get(end)?.text ?? 'no answer'}`);
    return `cannot reach a zgrid server (${known.join('; ')})`;
  }
}

module.exports = { Search };
