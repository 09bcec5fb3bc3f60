//  callbacks: runs the callbacks of one kept entry or table in order, and awaits each before the next.
//
//  The work itself continues meanwhile, so a callback may wait for it or close it.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { inspect } = require('./builtins.js').util;
const { warn } = require('./retry.js');
const { TimeSlice } = require('./timing.js');

const BACKLOG_MAX = 16 << 20; // A table stops fetching while this many bytes of changes wait for their callbacks.
const CALL_BYTES = 256; // The approximate size of a waiting call, without its key and value
const NOTICES_MAX = 1024; // The most states and failures that wait for a callback that hangs
const STALLED = 1000; // Milliseconds after which a callback is assumed to be waiting for the work itself

/** @typedef {{ name: string, value: unknown, bytes: number, next?: Call, after?: () => void }} Call */

class Callbacks {
  #functions;
  #onRoom;
  /** @type {Call | undefined} The last call that is running or waiting. */
  #last;
  #bytes = 0;
  #notices = 0;
  #stallTimer;
  #closed = false;

  /**
   * @param {Record<string, Function | undefined>} functions
   * @param {() => void} onRoom Called when the backlog is no longer full.
   */
  constructor(functions, onRoom) {
    for (const [name, callback] of Object.entries(functions))
      if (callback !== undefined && typeof callback !== 'function') throw new TypeError(`${name} must be a function`);
    this.#functions = functions;
    this.#onRoom = onRoom;
  }

  get isFull() {
    return this.#bytes > BACKLOG_MAX;
  }

  /**
   * Calls a callback now, or after the earlier ones. Returns false if no callback will get the value.
   * @param {string} name
   * @param {unknown} value
   * @param {number} [size] The bytes of the table entry that the call is about.
   */
  call(name, value, size = undefined) {
    if (!this.#functions[name] || (size === undefined && this.#notices >= NOTICES_MAX)) return false;
    const previous = this.#last;
    const call = this.#last = { name, value, bytes: size === undefined ? 0 : size + CALL_BYTES };
    this.#bytes += call.bytes;
    if (!call.bytes) this.#notices++;
    if (previous) previous.next = call;
    else this.#drain();
    return true;
  }

  async #drain() {
    const slice = new TimeSlice();
    for (let call = this.#last; call; call = call.next) {
      if (call !== this.#last && slice.isOver) await slice.next();
      try {
        const result = this.#closed && call.bytes ? undefined : this.#functions[call.name](call.value);
        if (typeof result?.then === 'function') await result;
      } catch (fault) {
        warn(`the ${call.name} callback failed: ${inspect(fault, { customInspect: false })}`);
      }
      const wasFull = this.isFull;
      this.#bytes -= call.bytes;
      if (!call.bytes) this.#notices--;
      if (wasFull && !this.isFull) this.#onRoom();
      this.#stallTimer?.refresh();
      call.after?.();
    }
    this.#last = undefined;
  }

  /**
   * Calls `done` when the changes so far have been handled, or when a callback stalls, because that may be waiting for `done`.
   * It replaces an earlier `done` that is still waiting.
   * @param {() => void} done
   */
  afterChanges(done) {
    this.#cancelWait();
    if (!this.#bytes) {
      done();
      return;
    }
    const finish = () => {
      if (this.#stallTimer !== timer) return;
      this.#cancelWait();
      done();
    };
    const timer = this.#stallTimer = setTimeout(finish, STALLED);
    this.#last.after = finish;
  }

  #cancelWait() {
    clearTimeout(this.#stallTimer);
    this.#stallTimer = undefined;
  }

  /** Drops the changes that have not been delivered. States are still delivered. */
  close() {
    this.#closed = true;
    this.#cancelWait();
  }
}

module.exports = { Callbacks };
