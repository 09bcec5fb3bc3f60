//  transaction-collections: collections as a transaction sees them. They inherit their reads and pops. The other writes are
//  synchronous, so that a bad argument fails the transaction even though nobody awaits the call.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { bytesOf } = require('./calls.js');
const { copyOf } = require('./codecs.js');
const { GridHash, GridList, GridSet, GridSortedSet, QUERIES, argumentOf, commandName } = require('./collections.js');
const { only } = require('./options.js');

const inTransaction = (Collection) => class extends Collection {
  #attempt;
  #map;
  #key;
  #times;

  constructor(attempt, map, key, options) {
    super(map, key);
    this.#attempt = attempt;
    this.#map = map.name;
    this.#key = attempt.keyOf(key);
    this.#times = map.times(only(options, 'ttl'));
  }

  #record(name, words) {
    if (name === 'SPOP') throw new TypeError('a transaction cannot pop a random member; use sample and delete');
    const rest = [this.#map, this.#attempt.keyOf(this.#key), [name, ...words.map(argumentOf).map(copyOf)]];
    return QUERIES.has(name) ? ['QUERY', ...rest] : ['UPDATE', ...rest, this.#times];
  }

  async send(name, words) {
    const record = this.#record(name, words);
    return (await (QUERIES.has(name) ? this.#attempt.read(record) : this.#attempt.writeWithResult(record))).value;
  }

  change(name, words) {
    const record = this.#record(name, words);
    if (words.length) this.#attempt.write(record);
  }

  command(command, ...words) {
    const name = commandName(command);
    return QUERIES.has(name) ? this.send(name, words) : this.#attempt.write(this.#record(name, words));
  }

  clear() {
    this.#attempt.write(['DEL', this.#map, this.#attempt.keyOf(this.#key)]);
  }
};

class TransactionHash extends inTransaction(GridHash) {
  set(field, value, options) {
    this.command(only(options, 'ifAbsent').ifAbsent ? 'HSETNX' : 'HSET', bytesOf(field), this.encode(value));
  }

  setMany(entries, options) {
    only(options);
    this.change('HSET', this.encodeEntries(entries));
  }

  delete(...fields) {
    this.change('HDEL', fields.map(bytesOf));
  }

  increment(field, amount = 1) {
    this.command(typeof amount === 'bigint' || Number.isInteger(amount) ? 'HINCRBY' : 'HINCRBYFLOAT', bytesOf(field), amount);
  }
}

class TransactionList extends inTransaction(GridList) {
  push(...values) {
    this.change('RPUSH', values.map(this.encode, this));
  }

  unshift(...values) {
    this.change('LPUSH', values.map(this.encode, this).reverse());
  }

  set(index, value, options) {
    only(options);
    this.command('LSET', index, this.encode(value));
  }

  remove(value, count = 0) {
    this.command('LREM', count, this.encode(value));
  }

  trim(first, last) {
    this.command('LTRIM', first, last);
  }
}

class TransactionSet extends inTransaction(GridSet) {
  add(...members) {
    this.change('SADD', members.map(this.encode, this));
  }

  delete(...members) {
    this.change('SREM', members.map(this.encode, this));
  }
}

class TransactionSortedSet extends inTransaction(GridSortedSet) {
  add(member, score, options) {
    this.command('ZADD', ...only(options, 'ifAbsent').ifAbsent ? ['NX'] : [], score, this.encode(member));
  }

  addMany(entries, options) {
    only(options);
    this.change('ZADD', this.encodeEntries(entries));
  }

  increment(member, amount = 1) {
    this.command('ZINCRBY', amount, this.encode(member));
  }

  delete(...members) {
    this.change('ZREM', members.map(this.encode, this));
  }
}

module.exports = { TransactionHash, TransactionList, TransactionSet, TransactionSortedSet };
