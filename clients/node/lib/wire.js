//  wire: frames of ZMTP 3, and slots of keys. No sockets.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { Buffer } = require('./builtins.js').buffer;

const SIGNATURE = Buffer.from([0x5a, 0x47, 1]);
const FRAME_MAX = 2 ** 31 - 1;
const HANDSHAKE_MAX = 2048; // Bytes of a server before the connection is open
const NOTHING = Buffer.alloc(0);

function command(name, ...parts) {
  const body = Buffer.concat([Buffer.from([name.length]), Buffer.from(name), ...parts]);
  const data = frame([body]);
  data[0] |= 4;
  return data;
}

//  The server answers it with PONG.
const PING = command('PING', Buffer.alloc(2));
//  Asks the server to repeat its PONG while a transfer delays replies.
const ASK_FOR_PROGRESS = command('PING', Buffer.from('\0\0progress'));

//  A message of one frame.
function frame(parts) {
  let size = 0;
  for (const part of parts) size += part.length;
  let at = size < 256 ? 2 : 9;
  const data = Buffer.allocUnsafe(at + size);
  if (at === 2) {
    data[0] = 0;
    data[1] = size;
  } else {
    data[0] = 2;
    data.writeBigUInt64BE(BigInt(size), 1);
  }
  for (const part of parts) {
    data.set(part, at);
    at += part.length;
  }
  return data;
}

const REFUSED = 'unknown user or wrong password; use the secret from a key file';

//  The connection failures that the client treats differently. Their texts must decide nothing, because they can quote the peer.
const CauseKind = Object.freeze({ OTHER: 0, LOGIN_REFUSED: 1, WRONG_CLUSTER: 2, TOO_OLD: 3 });

//  The other end does not speak this protocol; the connection must end.
class Broken extends Error {
  constructor(message, kind = CauseKind.OTHER) {
    super(message);
    this.kind = kind;
  }
}

//  The server says why it ends an open connection.
class Denied extends Broken {}

//  Takes a stream apart into messages.
class Frames {
  //  user: { name, password }, if the server wants one
  constructor(type = 'DEALER', user = undefined) {
    this.metadata = Buffer.from(`\x0bSocket-Type\0\0\0${String.fromCharCode(type.length)}${type}`, 'latin1');
    this.user = user;
    this.mechanism = user ? 'PLAIN' : 'NULL';
    this.open = this.greeted = false;
    this.rest = []; // Pieces that hold no whole frame
    this.size = 0;
    this.wanted = 0; // Bytes until the next frame is complete
    this.parts = [];
    this.answer = NOTHING; // To be sent
    this.hasReport = false; // The server has reported an arriving upload.
    this.hasRelayReport = false; // The server has reported a transfer between members.
  }

  //  What a client sends first: ZMTP 3.0, its mechanism, and who it is.
  begin() {
    const first = Buffer.alloc(64);
    first.write(`\xff\0\0\0\0\0\0\0\x01\x7f\x03\0${this.mechanism}`, 'latin1');
    if (!this.user) return Buffer.concat([first, command('READY', this.metadata)]);
    const words = [this.user.name, this.user.password].map((word) => Buffer.from(word));
    return Buffer.concat([first, command('HELLO', ...words.flatMap((word) => [Buffer.from([word.length]), word]))]);
  }

  //  The messages that are complete with these bytes: each an array of frames.
  feed(data) {
    this.rest.push(data);
    this.size += data.length;
    if (this.size < this.wanted) return [];
    const all = this.rest.length === 1 ? data : Buffer.concat(this.rest);
    const messages = [];
    let at = this.greeted ? 0 : this.takeGreeting(all);
    for (let found = this.next(all, at); found; found = this.next(all, at)) {
      at = found.end;
      const body = all.subarray(found.start, found.end);
      if (found.flags & 4) this.command(body);
      else if (!this.open) throw new Broken('received a message before READY');
      else {
        this.parts.push(body);
        if (!(found.flags & 1)) {
          messages.push(this.parts);
          this.parts = [];
        }
      }
    }
    this.size = all.length - at;
    this.rest = this.size ? [all.subarray(at)] : [];
    return messages;
  }

  //  Whether the bytes that were fed last show a transfer on this connection: an upload report, or a part of a message.
  takeProgress() {
    const { hasReport } = this;
    this.hasReport = false;
    return this.open && (hasReport || this.size > 0 || this.parts.length > 0);
  }

  //  Whether they report a transfer between members.
  takeRelayReport() {
    const { hasRelayReport } = this;
    this.hasRelayReport = false;
    return this.open && hasRelayReport;
  }

  next(all, at) {
    this.wanted = 0;
    if (!this.greeted || all.length < at + 2) return null;
    const flags = all[at];
    const start = at + (flags & 2 ? 9 : 2);
    if (flags & 0xf8) throw new Broken('the peer is not a ZeroMQ socket');
    if (all.length < start) return null;
    const size = flags & 2 ? Number(all.readBigUInt64BE(at + 1)) : all[at + 1];
    if (size > (this.open ? FRAME_MAX : HANDSHAKE_MAX)) {
      throw new Broken(`received an oversized frame of ${size} bytes`);
    }
    if (all.length < start + size) {
      this.wanted = start + size - at;
      return null;
    }
    return { flags, start, end: start + size };
  }

  takeGreeting(all) {
    if (all[0] !== 0xff || (all.length > 9 && !(all[9] & 1)))
      throw new Broken(`not a zgrid server: it sent ${JSON.stringify(all.toString('latin1', 0, 20))}`);
    if (all.length > 10 && all[10] < 3) throw new Broken('the server uses a ZMTP version older than 3.0');
    if (all.length < 64) return 0;
    const mechanism = all.toString('latin1', 12, 32).replace(/\0+$/, '');
    if (mechanism !== this.mechanism) {
      throw new Broken(`the server requires security mechanism ${JSON.stringify(mechanism)}`);
    }
    this.greeted = true;
    return 64;
  }

  command(body) {
    const name = body.toString('latin1', 1, 1 + body[0]);
    if (name === 'READY') this.open = true;
    else if (name === 'WELCOME') this.answer = Buffer.concat([this.answer, command('INITIATE', this.metadata)]);
    else if (name === 'ERROR' && this.open) throw new Denied(body.toString('utf8', 7));
    else if (name === 'ERROR') {
      throw this.user ? new Broken(REFUSED, CauseKind.LOGIN_REFUSED) : new Broken(`handshake rejected: ${body.toString('latin1', 7)}`);
    } else if (name === 'PING') this.answer = Buffer.concat([this.answer, command('PONG', body.subarray(7, 23))]);
    else if (name === 'PONG' && body.toString('latin1', 5) === 'progress') this.hasReport = true;
    else if (name === 'PONG' && body.toString('latin1', 5) === 'relaying') this.hasRelayReport = true;
  }
}

const TABLE = Uint16Array.from({ length: 256 }, (_, byte) => {
  let crc = byte << 8;
  for (let bit = 0; bit < 8; bit++) crc = crc & 0x8000 ? (crc << 1) ^ 0x1021 : crc << 1;
  return crc;
});

function crcOf(data, start, end) {
  let crc = 0;
  for (let at = start; at < end; at++) crc = ((crc << 8) ^ TABLE[(crc >> 8) ^ data[at]]) & 0xffff;
  return crc;
}

//  Where a key belongs: the part in braces counts, if there is one.
function slotOf(key) {
  let start = 0;
  while (start < key.length && key[start] !== 0x7b) start++;
  const end = ++start < key.length ? key.indexOf(0x7d, start) : -1;
  return (end > start ? crcOf(key, start, end) : crcOf(key, 0, key.length)) & 16383;
}

//  A string that identifies an entry, for use as the key of a Map.
const nameOf = (map, key) => `${map.length} ${map}${key.toString('latin1')}`;

module.exports = { ASK_FOR_PROGRESS, Broken, CauseKind, Denied, Frames, PING, SIGNATURE, frame, nameOf, slotOf };
