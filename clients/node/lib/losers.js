//  losers: answers held commits whose conditions are already known to have failed.
//
//  Commits for one key are sent one at a time, so thousands that compete for it would time out in line. If one fails on its
//  conditions, the next one with the same conditions would have failed at that instant too, provided that it had been made.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { S } = require('./errors.js');
const { nameOf } = require('./wire.js');

/** @typedef {import('./request.js').Request} Request */

/** @param {Request} commit */
const conditionsOf = (commit) => commit.record[3][0].map(([map, key, version]) => [nameOf(map, key), String(version)]);

class Losers {
  /** @type {Request[]} */
  #waiting = [];
  #answering = false;

  /**
   * Called when the reply to `previous` gives a request its turn. Returns whether answer() takes care of it.
   * @param {Request} commit
   * @param {Request} previous
   * @param {number} lastId
   */
  absorb(commit, previous, lastId) {
    if (!commit.combinable || commit.batch || commit.optimistic || !commit.record[3][0].length) return false;
    const hasLost = previous.status === S.MISMATCH && commit.rank <= previous.sentAfter
      && JSON.stringify(conditionsOf(commit)) === JSON.stringify(conditionsOf(previous));
    commit.sentAfter = hasLost ? previous.sentAfter : lastId;
    if (hasLost) this.#waiting.push(commit);
    return hasLost;
  }

  /**
   * Each answer may add the next loser, so only the outermost call loops.
   * @param {{ finish: (request: Request, status: number) => void }} machine
   */
  answer(machine) {
    if (this.#answering) return;
    this.#answering = true;
    while (this.#waiting.length) machine.finish(this.#waiting.shift(), S.MISMATCH);
    this.#answering = false;
  }
}

module.exports = { Losers };
