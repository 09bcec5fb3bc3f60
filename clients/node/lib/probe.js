//  probe: asks a member for HELLO on a separate connection, because a subscriber's connection cannot carry requests.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { dial } = require('./dial.js');
const { S, errorOf } = require('./errors.js');
const { Decoder, encode } = require('./msgpack.js');
const { Frames, SIGNATURE, frame } = require('./wire.js');

/**
 * @param {string} endpoint
 * @param {object} safety
 * @param {() => void} onProgress Called whenever the member responds. The caller limits the wait.
 * @param {(fault: Error | null, hello?: object) => void} done
 * @returns {() => void} A function that cancels the probe.
 */
function probe(endpoint, safety, onProgress, done) {
  const frames = new Frames('DEALER', safety.user);
  let socket;
  let over = false;

  const cancelDial = dial(endpoint, safety, undefined, (failure, connected) => {
    if (!connected) return finish(failure);
    onProgress();
    safety.watchHandshake(connected, frames);
    socket = connected.on('error', finish).on('close', () => finish(new Error('connection closed by the server')));
    return socket.on('data', receive).write(frames.begin());
  });

  function cancel() {
    over = true;
    cancelDial();
    socket?.destroy();
  }

  function finish(fault, hello) {
    if (over) return;
    cancel();
    done(fault, hello);
  }

  function receive(data) {
    onProgress();
    try {
      const wasOpen = frames.open;
      const [message] = frames.feed(data);
      if (frames.answer.length) socket.write(frames.answer);
      frames.answer = Buffer.alloc(0);
      if (frames.open && !wasOpen) socket.write(frame([SIGNATURE, encode([1, 'HELLO'])]));
      if (!message) return;
      const [, status, hello, , meta] = new Decoder(message.at(-1), SIGNATURE.length).next();
      finish(status === S.OK && hello ? null : errorOf(status, 'HELLO', meta), hello);
    } catch (fault) {
      finish(fault);
    }
  }

  return cancel;
}

module.exports = { probe };
