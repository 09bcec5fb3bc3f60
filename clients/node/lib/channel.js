//  channel: the separate queue and connections of renewals, which must never wait behind the program's requests.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { Sockets } = require('./sockets.js');

const BACKLOG_BYTES = 64 << 10; // How many bytes of unanswered requests may be ahead of a renewal

/** @param {import('./core.js').Machine} machine */
function hasBacklog(machine) {
  let size = 0;
  for (const request of machine.open.values()) {
    size += request.data?.length ?? 0;
    if (size > BACKLOG_BYTES) return true;
  }
  return false;
}

class RenewalChannel {
  #main;
  #onReconnect;
  /** @type {Sockets | undefined} */
  #own;

  /**
   * @param {Sockets} main The connections of the program's requests.
   * @param {() => void} onReconnect Called when a server may have restarted. It must not send requests synchronously.
   */
  constructor(main, onReconnect) {
    this.#main = main;
    this.#onReconnect = onReconnect;
  }

  get machine() {
    return this.#own?.machine;
  }

  /** Starts to connect. Call it once a lease has been granted, so that the client already knows its cluster. */
  open() {
    if (this.#own || this.#main.closing) return;
    const { search, router, timeout, identity, onDone } = this.#main.machine;
    const own = this.#own = new Sockets(search.configured, timeout, this.#main.safety);
    own.probesRarely = this.#main.probesRarely = true;
    Object.assign(own.machine, { identity, onDone, carriesRenewals: true, onReconnect: this.#onReconnect });
    //  The configured members may have left the cluster since the client started.
    Object.assign(own.machine.search, { cluster: search.cluster, routers: router ? [router.endpoint, ...search.routers] : search.routers });
    own.machine.onConnected = (connected) => connected || this.#main.checkConnection(); // An idle client would not notice.
    own.checkConnection();
  }

  /**
   * The program's connections stand in while the channel is not connected, if they have no backlog or if it cannot connect.
   * @returns {Sockets} The connections for the next renewal.
   */
  get sockets() {
    this.open();
    if (!this.#own) return this.#main;
    const [{ router, search }, main] = [this.#own.machine, this.#main.machine];
    return !router && main.router && (!hasBacklog(main) || (search.cycle > 0 && search.causes.size > 0)) ? this.#main : this.#own;
  }

  /** @param {import('./request.js').Request} request */
  run(request) {
    return this.sockets.run(request.skipOrdering());
  }

  async close() {
    this.#own?.beginClose();
    await this.#own?.close();
  }
}

module.exports = { RenewalChannel };
