//  identity: the cluster that a client belongs to. An address can pass to another cluster at any time, so every new connection
//  is checked before it is used.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const describe = (name) => (name ? `the cluster ${JSON.stringify(name)}` : 'a cluster without a name');

class Identity {
  #name;
  #stated;
  #id = null;

  /** @param {string} [name] The name that the program expects. The default is that of the first cluster that answers. */
  constructor(name) {
    this.#name = name;
    this.#stated = name !== undefined;
  }

  get isKnown() {
    return this.#name !== undefined;
  }

  //  A running cluster can be renamed, so its ID identifies it too.
  learn(hello) {
    this.#id = hello.cluster;
    if (!this.#stated) this.#name = hello.cluster_name ?? this.#name;
  }

  /** @returns {string | undefined} Why the server that sent this HELLO must not be used. */
  mismatch({ cluster, cluster_name: name = '' }) {
    if (!this.isKnown || name === this.#name || cluster === this.#id) return undefined;
    return `the server belongs to ${describe(name)}, but this client expects ${describe(this.#name)}`;
  }
}

module.exports = { Identity };
