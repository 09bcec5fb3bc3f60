//  sessions: remembers where a session has written, so that a closing client can end it there.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

class SessionUse {
  #partitions;
  #written;

  constructor(session = null, hello = {}) {
    this.session = session;
    this.canEnd = session !== null;
    this.#partitions = Math.min(hello.partitions ?? 1, 1 << 14);
    this.#written = new Uint8Array(this.#partitions);
  }

  add(slot) {
    if (slot >= 0) this.#written[(slot * this.#partitions) >> 14] = 1;
  }

  //  Returns one record for each partition in which the session has written.
  byeRecords() {
    return [...this.#written.keys()].filter((partition) => this.canEnd && this.#written[partition])
      .map((partition) => ['BYE', null, null, null, { partition, session: this.session }]);
  }
}

module.exports = { SessionUse };
