//  collections: hashes, lists, sets and sorted sets. Each method is one QUERY or UPDATE; index.d.cts has their types.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { bytesOf, check, distinct, textOf } = require('./calls.js');
const { copyOf, encodeWith, wordOf } = require('./codecs.js');
const { rejectFence } = require('./fence.js');
const { only } = require('./options.js');
const { Request } = require('./request.js');
const { slotOf } = require('./wire.js');

const PAGE = 256; // Elements that an iterator reads at a time
const QUERIES = new Set(('HGET HMGET HEXISTS HSTRLEN HLEN HGETALL HKEYS HVALS HRANDFIELD HSCAN LLEN LRANGE LINDEX LPOS ISQUEUE '
  + 'SISMEMBER SMISMEMBER SCARD SMEMBERS SRANDMEMBER SSCAN ZCARD ZSCORE ZMSCORE ZRANK ZREVRANK ZCOUNT ZLEXCOUNT ZRANGE '
  + 'ZREVRANGE ZRANGEBYSCORE ZREVRANGEBYSCORE ZRANGEBYLEX ZREVRANGEBYLEX ZRANDMEMBER ZSCAN XLEN XRANGE XREVRANGE XINFO '
  + 'XAFTER XREADY XPENDING GETBIT BITCOUNT BITPOS PFCOUNT').split(' '));

//  The server sends pairs either nested or as one flat array, depending on the command.
function pairsOf(items) {
  const flat = items.flat();
  return Array.from({ length: flat.length / 2 }, (_, at) => [flat[2 * at], flat[2 * at + 1]]);
}

const scoreOf = (score) => (typeof score === 'number' ? score : Number(String(score).replace('inf', 'Infinity')));

function argumentOf(word) {
  if (typeof word === 'number' || typeof word === 'bigint') return String(word).replace('Infinity', 'inf');
  if (typeof word === 'string' || word instanceof Uint8Array) return bytesOf(word);
  throw new TypeError(`the arguments of a command must be strings, numbers or bytes, not ${typeof word}`);
}

function commandName(name) {
  if (typeof name !== 'string') throw new TypeError(`the command must be a string, not ${typeof name}`);
  return name.toUpperCase();
}

class Collection {
  #map;
  #key;
  #fence;
  #writeOptions;

  constructor(map, key, options) {
    const { px, fence } = map.times(map.grid.checkFence(only(options, 'ttl', 'fence'))) ?? {};
    rejectFence(fence);
    this.#map = map;
    this.#key = copyOf(bytesOf(key));
    this.#fence = fence === undefined ? undefined : { fence };
    this.#writeOptions = px === undefined ? this.#fence : { px, fence };
  }

  async command(name, ...words) {
    return this.send(commandName(name), words);
  }

  clear() {
    return this.#map.delete(this.#key, this.#fence);
  }

  async send(name, words) {
    const value = [name, ...words.map(argumentOf)];
    const reply = QUERIES.has(name) ? this.#map.run(new Request(['QUERY', this.#map.name, this.#key, value, this.#fence], slotOf(this.#key)))
      : this.#map.write('UPDATE', this.#key, value, this.#writeOptions);
    return check(await reply).value;
  }

  //  The server rejects a command without elements, but an empty array is not a mistake in a program.
  async change(name, words) {
    return words.length ? this.send(name, words) : 0;
  }

  async* pages(name) {
    let cursor = '0';
    do {
      const [next, items] = await this.command(name, cursor, 'COUNT', PAGE);
      cursor = String(next);
      yield items;
    } while (cursor !== '0');
  }

  encode(value) {
    return wordOf(encodeWith(this.#map.codec, value));
  }

  decode(data) {
    return data === null ? undefined : this.#map.decode(data);
  }
}

class GridHash extends Collection {
  async get(field) {
    return this.decode(await this.command('HGET', bytesOf(field)));
  }

  async getMany(fields) {
    const names = distinct(fields);
    const values = names.length ? await this.send('HMGET', names.map(bytesOf)) : [];
    return new Map(names.flatMap((name, at) => (values[at] === null ? [] : [[name, this.decode(values[at])]])));
  }

  async getAll() {
    return new Map(this.#entries(await this.command('HGETALL')));
  }

  async set(field, value, options) {
    const { ifAbsent } = only(options, 'ifAbsent');
    return await this.command(ifAbsent ? 'HSETNX' : 'HSET', bytesOf(field), this.encode(value)) === 1;
  }

  async setMany(entries, options) {
    only(options);
    return this.change('HSET', this.encodeEntries(entries));
  }

  encodeEntries(entries) {
    const pairs = [...(Symbol.iterator in entries ? entries : Object.entries(entries))];
    return pairs.flatMap(([field, value]) => [bytesOf(field), this.encode(value)]);
  }

  async has(field) {
    return await this.command('HEXISTS', bytesOf(field)) === 1;
  }

  async delete(...fields) {
    return this.change('HDEL', fields.map(bytesOf));
  }

  async increment(field, amount = 1) {
    const whole = typeof amount === 'bigint' || Number.isInteger(amount);
    const sum = await this.command(whole ? 'HINCRBY' : 'HINCRBYFLOAT', bytesOf(field), amount);
    return whole ? sum : Number(sum);
  }

  size() {
    return this.command('HLEN');
  }

  async keys() {
    return (await this.command('HKEYS')).map(textOf);
  }

  async values() {
    return (await this.command('HVALS')).map(this.decode, this);
  }

  async* [Symbol.asyncIterator]() {
    for await (const page of this.pages('HSCAN')) yield* this.#entries(page);
  }

  #entries(items) {
    return pairsOf(items).map(([field, value]) => [textOf(field), this.decode(value)]);
  }
}

class GridList extends Collection {
  async push(...values) {
    return values.length ? this.send('RPUSH', values.map(this.encode, this)) : this.size();
  }

  //  LPUSH would reverse the values, unlike Array.unshift.
  async unshift(...values) {
    return values.length ? this.send('LPUSH', values.map(this.encode, this).reverse()) : this.size();
  }

  async pop() {
    return this.decode(await this.send('RPOP', []));
  }

  async shift() {
    return this.decode(await this.send('LPOP', []));
  }

  async at(index) {
    return this.decode(await this.command('LINDEX', index));
  }

  async set(index, value, options) {
    only(options);
    await this.command('LSET', index, this.encode(value));
  }

  async range(first = 0, last = -1) {
    return (await this.command('LRANGE', first, last)).map(this.decode, this);
  }

  async indexOf(value) {
    return await this.command('LPOS', this.encode(value)) ?? -1;
  }

  async remove(value, count = 0) {
    return this.command('LREM', count, this.encode(value));
  }

  async trim(first, last) {
    await this.command('LTRIM', first, last);
  }

  size() {
    return this.command('LLEN');
  }

  async* [Symbol.asyncIterator]() {
    for (let first = 0; ; first += PAGE) {
      const page = await this.range(first, first + PAGE - 1);
      yield* page;
      if (page.length < PAGE) return;
    }
  }
}

class GridSet extends Collection {
  async add(...members) {
    return this.change('SADD', members.map(this.encode, this));
  }

  async delete(...members) {
    return this.change('SREM', members.map(this.encode, this));
  }

  async has(member) {
    return await this.command('SISMEMBER', this.encode(member)) === 1;
  }

  async hasMany(members) {
    const words = [...members].map(this.encode, this);
    return words.length ? (await this.send('SMISMEMBER', words)).map(Boolean) : [];
  }

  async values() {
    return (await this.command('SMEMBERS')).map(this.decode, this);
  }

  async pop() {
    return this.decode(await this.send('SPOP', []));
  }

  async sample(count = 1) {
    return (await this.command('SRANDMEMBER', count)).map(this.decode, this);
  }

  size() {
    return this.command('SCARD');
  }

  async* [Symbol.asyncIterator]() {
    for await (const page of this.pages('SSCAN')) yield* page.map(this.decode, this);
  }
}

class GridSortedSet extends Collection {
  async add(member, score, options) {
    const flags = only(options, 'ifAbsent').ifAbsent ? ['NX'] : [];
    return await this.command('ZADD', ...flags, score, this.encode(member)) === 1;
  }

  async addMany(entries, options) {
    only(options);
    return this.change('ZADD', this.encodeEntries(entries));
  }

  encodeEntries(entries) {
    return [...entries].flatMap(([member, score]) => [score, this.encode(member)]);
  }

  async increment(member, amount = 1) {
    return this.command('ZINCRBY', amount, this.encode(member));
  }

  async delete(...members) {
    return this.change('ZREM', members.map(this.encode, this));
  }

  deleteByScore(min, max) {
    return this.command('ZREMRANGEBYSCORE', min, max);
  }

  async score(member) {
    return await this.command('ZSCORE', this.encode(member)) ?? undefined;
  }

  async rank(member, options) {
    return await this.command(only(options, 'reverse').reverse ? 'ZREVRANK' : 'ZRANK', this.encode(member)) ?? undefined;
  }

  async range(first = 0, last = -1, options = undefined) {
    return this.#entries(await this.command(only(options, 'reverse').reverse ? 'ZREVRANGE' : 'ZRANGE', first, last, 'WITHSCORES'));
  }

  async rangeByScore(min, max, options) {
    const { reverse, offset = 0, limit = -1 } = only(options, 'reverse', 'offset', 'limit');
    const words = reverse ? ['ZREVRANGEBYSCORE', max, min] : ['ZRANGEBYSCORE', min, max];
    return this.#entries(await this.command(...words, 'WITHSCORES', 'LIMIT', offset, limit));
  }

  count(min, max) {
    return this.command('ZCOUNT', min, max);
  }

  async popMin() {
    return this.#entries(await this.send('ZPOPMIN', []))[0];
  }

  async popMax() {
    return this.#entries(await this.send('ZPOPMAX', []))[0];
  }

  size() {
    return this.command('ZCARD');
  }

  async* [Symbol.asyncIterator]() {
    for await (const page of this.pages('ZSCAN')) yield* this.#entries(page);
  }

  #entries(items) {
    return pairsOf(items).map(([member, score]) => [this.decode(member), scoreOf(score)]);
  }
}

module.exports = { GridHash, GridList, GridSet, GridSortedSet, QUERIES, argumentOf, commandName };
