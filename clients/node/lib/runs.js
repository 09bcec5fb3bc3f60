//  runs: keeps pipelined requests in order when a primary rejects one write, and would execute the next.
//
//  That happens when another client's transaction locks the key for a moment. A request therefore names the write that is
//  in flight before it in the option `after`, and the primary rejects it unless that write has been executed.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { Buffer } = require('./builtins.js').buffer;
const { encode } = require('./msgpack.js');

const MAPS_KEPT = 64; // Empty tables are kept for this many maps, which saves an allocation for each write.
const FULL_RECORD = Buffer.from([0x96]); // The header of an array with the id and all five elements
const NILS = Buffer.alloc(2, 0xc0);
const INDEPENDENT = new Set(['ACK', 'LEASE']); // They concern a lease, not the contents of the key.

//  The encoded key and value are reused, because the program may have changed its buffers since the call.
function withOptions({ data, record }, more) {
  const end = data.length - (record.length > 4 ? encode(record[4]).length : 0);
  return Buffer.concat([FULL_RECORD, data.subarray(1, end), NILS.subarray(record.length - 2), encode({ ...record[4], ...more })]);
}

class Runs {
  /** @type {Map<string, Map<number, object>>} The last write in flight on one connection, by map and slot. */
  #last = new Map();

  /** @returns {boolean} Whether a write must wait for a reply, because `after` cannot name a write of another session. */
  blocks({ record: [, map], slot, guard }) {
    const before = guard && this.#last.get(map)?.get(slot);
    return Boolean(before) && before.guard !== guard && !before.guard.equals(guard);
  }

  /** @returns {Buffer} The bytes to send for a request. `open` has the unanswered requests by id. */
  send(request, open) {
    const { record: [op, map], slot, guard } = request;
    let writes = this.#last.get(map);
    const before = writes?.get(slot);
    if ((!before && !guard) || INDEPENDENT.has(op)) return request.data;
    if (guard && op !== 'TAKE') { // Any worker may get any job, so takes need no order among themselves.
      if (!writes) this.#last.set(map, writes = new Map());
      writes.set(slot, request);
      request.earlier = before ?? null;
      if (before) before.later = request;
    }
    if (!before) return request.data;
    //  `after` needs the predecessor's session, which the message's WITH may lack. A session in turn needs its own ack.
    return withOptions(request, { after: before.id, session: before.guard, ack: open.keys().next().value });
  }

  //  If the last write is cancelled or times out, the next request must follow the one before it.
  land(request) {
    const { earlier, later, slot, record: [, map] } = request;
    request.earlier = request.later = null;
    if (earlier) earlier.later = later;
    if (later) later.earlier = earlier;
    const writes = this.#last.get(map);
    if (writes?.get(slot) !== request) return;
    if (earlier) writes.set(slot, earlier);
    else writes.delete(slot);
    if (!writes.size && this.#last.size > MAPS_KEPT) this.#last.delete(map);
  }
}

module.exports = { Runs, withOptions };
