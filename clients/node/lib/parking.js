//  parking: lets a request wait at its primary while a transaction has locked its key.
//
//  Later requests for the same map and slot stay in the client meanwhile, because the primary would reject them, or
//  execute them first.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { LATER, WAITS } = require('./request.js');

const MARGIN = 400; // A write that is still parked at its deadline would end as MAYBE, so the last attempts do not park.

const nameOf = (request) => (request.lane < 0 || request.kind >= WAITS ? request : `${request.slot} ${request.record[1]}`);

class Parking {
  #parked = new Map();

  //  Accepts an offer to park, unless the deadline is near.
  static accept(request, now) {
    request.mayPark = now + MARGIN < request.deadline;
    return request.mayPark;
  }

  //  Only the first retry for each map and slot may park, because another could overtake a rejected one.
  static choose(retries) {
    const seen = new Set();
    for (const request of retries) {
      if (request.state !== LATER) continue;
      const name = nameOf(request);
      if (seen.has(name)) request.mayPark = false;
      seen.add(name);
    }
  }

  //  Returns whether the request may be sent now. Otherwise land() returns it later.
  admit(request) {
    if (!request.mayPark && !this.#parked.size) return true;
    const ahead = this.#parked.get(nameOf(request));
    if (ahead) ahead.followers.push(Object.assign(request, { state: LATER, link: null }));
    else if (request.mayPark) this.#parked.set(nameOf(request), Object.assign(request, { followers: [] }));
    request.mayPark = false;
    return !ahead;
  }

  //  Removes a parked request, and returns those that have waited for it.
  land(request) {
    const { followers } = request;
    request.followers = null;
    this.#parked.delete(nameOf(request));
    return followers.filter((follower) => follower.state === LATER);
  }
}

module.exports = { Parking };
