//  msgpack: MessagePack as the protocol uses it. Bytes are Buffers, integers beyond 2^53 are BigInts.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { Buffer } = require('./builtins.js').buffer; // The globals of Node.js are getters: each use would be a call

let out = Buffer.allocUnsafe(65536);
let at = 0;

function room(size) {
  if (at + size <= out.length) return;
  const larger = Buffer.allocUnsafe(Math.max(out.length * 2, at + size));
  out.copy(larger, 0, 0, at);
  out = larger;
}

function head(size, small, smallMax, codes) {
  room(9);
  if (size <= smallMax) out[at++] = small | size;
  else if (codes[0] && size < 256) {
    out[at++] = codes[0];
    out[at++] = size;
  } else if (size < 65536) {
    out[at++] = codes[1];
    at = out.writeUInt16BE(size, at);
  } else {
    out[at++] = codes[2];
    at = out.writeUInt32BE(size, at);
  }
}

function integer(given) {
  const value = Number.isSafeInteger(Number(given)) ? Number(given) : given; // A BigInt may be small
  room(9);
  if (value >= 0 && value < 128) out[at++] = value;
  else if (value < 0 && value >= -32) out[at++] = value & 0xff;
  else if (value >= 0 && value < 65536) {
    out[at++] = 0xcd;
    at = out.writeUInt16BE(value, at);
  } else if (value >= 0 && value < 4294967296) {
    out[at++] = 0xce;
    at = out.writeUInt32BE(value, at);
  } else {
    out[at++] = value < 0 ? 0xd3 : 0xcf;
    at = value < 0 ? out.writeBigInt64BE(BigInt(value), at) : out.writeBigUInt64BE(BigInt(value), at);
  }
}

//  Copies a short text of ASCII, which is faster than a call of Node's. False: it is none.
function writeAscii(value, to, from) {
  for (let place = 0; place < value.length; place++) {
    const code = value.charCodeAt(place);
    if (code > 127) return false;
    to[from + place] = code;
  }
  return true;
}

function text(value) {
  room(32);
  if (value.length < 32 && writeAscii(value, out, at + 1)) {
    out[at] = 0xa0 | value.length;
    at += 1 + value.length;
    return;
  }
  const size = Buffer.byteLength(value);
  head(size, 0xa0, 31, [0xd9, 0xda, 0xdb]);
  room(size);
  at += out.write(value, at);
}

function bytes(value) {
  head(value.length, 0, -1, [0xc4, 0xc5, 0xc6]);
  room(value.length);
  out.set(value, at);
  at += value.length;
}

function any(value) {
  if (value === null || value === undefined) {
    room(1);
    out[at++] = 0xc0;
  } else if (typeof value === 'string') text(value);
  else if (value instanceof Uint8Array) bytes(value);
  else if (Number.isSafeInteger(value) || typeof value === 'bigint') integer(value);
  else if (typeof value === 'number') {
    room(9);
    out[at++] = 0xcb;
    at = out.writeDoubleBE(value, at);
  } else if (typeof value === 'boolean') {
    room(1);
    out[at++] = value ? 0xc3 : 0xc2;
  } else if (Array.isArray(value)) {
    head(value.length, 0x90, 15, [0, 0xdc, 0xdd]);
    value.forEach(any);
  } else if (typeof value === 'object') {
    const pairs = Object.entries(value).filter(([, one]) => one !== undefined);
    head(pairs.length, 0x80, 15, [0, 0xde, 0xdf]);
    for (const [name, one] of pairs) {
      text(name);
      any(one);
    }
  } else throw new TypeError(`cannot encode type ${typeof value}`);
}

//  The first bytes of a buffer, in one of their own.
function copyOf(buffer, size) {
  const data = Buffer.allocUnsafe(size);
  if (size > 64) data.set(new Uint8Array(buffer.buffer, buffer.byteOffset, size));
  else for (let place = 0; place < size; place++) data[place] = buffer[place];
  return data;
}

//  One record.
function encode(value) {
  at = 0;
  any(value);
  return encoded();
}

//  A record of an id and these elements.
function encodeRecord(id, elements) {
  at = 0;
  head(1 + elements.length, 0x90, 15, [0, 0xdc, 0xdd]);
  integer(id);
  for (let place = 0; place < elements.length; place++) any(elements[place]);
  return encoded();
}

function encoded() {
  const data = copyOf(out, at);
  if (out.length > 1 << 22) out = Buffer.allocUnsafe(65536); // A large value does not keep its memory
  return data;
}

const SHORT_TEXT = 12; // V8 would store a longer concatenation as a tree of its pieces.

//  This is faster than a call into Node.js for a few characters. It returns '' unless they are all ASCII.
function readAscii(data, from, to) {
  let result = '';
  for (let place = from; place < to; place++) {
    if (data[place] > 127) return '';
    result += String.fromCharCode(data[place]);
  }
  return result;
}

//  Takes a body apart. Buffers that it returns are parts of the body.
class Decoder {
  constructor(data, start) {
    this.data = data;
    this.at = start;
  }

  get done() {
    return this.at >= this.data.length;
  }

  take(size) {
    const from = this.at;
    this.at += size;
    if (this.at > this.data.length) throw new RangeError('truncated data');
    return from;
  }

  number(size, signed) {
    const from = this.take(size);
    if (size < 8) return signed ? this.data.readIntBE(from, size) : this.data.readUIntBE(from, size);
    const high = this.data.readUInt32BE(from);
    if (high < 2 ** 21) return high * 2 ** 32 + this.data.readUInt32BE(from + 4);
    const value = signed ? this.data.readBigInt64BE(from) : this.data.readBigUInt64BE(from);
    const small = Number(value);
    return Number.isSafeInteger(small) ? small : value;
  }

  text(size) {
    const from = this.take(size);
    return (size <= SHORT_TEXT && readAscii(this.data, from, this.at)) || this.data.toString('utf8', from, this.at);
  }

  bytes(size) {
    const from = this.take(size);
    return this.data.subarray(from, this.at);
  }

  array(count, depth) {
    if (count > this.data.length - this.at) throw new RangeError('truncated data');
    const values = new Array(count);
    for (let place = 0; place < count; place++) values[place] = this.next(depth + 1);
    return values;
  }

  map(count, depth) {
    if (count > this.data.length - this.at) throw new RangeError('truncated data');
    const values = Object.create(null);
    for (; count > 0; count--) values[String(this.next(depth + 1))] = this.next(depth + 1);
    return values;
  }

  next(depth = 0) {
    if (depth > 32) throw new RangeError('data is nested too deeply');
    const code = this.data[this.take(1)];
    if (code < 0x80) return code;
    if (code < 0x90) return this.map(code & 15, depth);
    if (code < 0xa0) return this.array(code & 15, depth);
    if (code < 0xc0) return this.text(code & 31);
    if (code >= 0xe0) return code - 256;
    switch (code) {
      case 0xc0: return null;
      case 0xc2: return false;
      case 0xc3: return true;
      case 0xc4: case 0xc5: case 0xc6: return this.bytes(this.number(1 << (code - 0xc4)));
      case 0xca: return this.data.readFloatBE(this.take(4));
      case 0xcb: return this.data.readDoubleBE(this.take(8));
      case 0xcc: case 0xcd: case 0xce: case 0xcf: return this.number(1 << (code - 0xcc));
      case 0xd0: case 0xd1: case 0xd2: case 0xd3: return this.number(1 << (code - 0xd0), true);
      case 0xd9: case 0xda: case 0xdb: return this.text(this.number(1 << (code - 0xd9)));
      case 0xdc: case 0xdd: return this.array(this.number(code === 0xdc ? 2 : 4), depth);
      case 0xde: case 0xdf: return this.map(this.number(code === 0xde ? 2 : 4), depth);
      default: throw new RangeError(`unexpected type byte ${code.toString(16)}`);
    }
  }
}

module.exports = { Decoder, copyOf, encode, encodeRecord, writeAscii };
