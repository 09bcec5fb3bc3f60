//  keyv: a store for Keyv, and so for whatever takes one: new Keyv({ store: new KeyvZgrid('zgrid://127.0.0.1/') })
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { EventEmitter } = require('./builtins.js').events;
const { Grid } = require('./grid.js');

const CLEAR_BATCH = 1000;
const BARE = '\x1f'; // Follows the namespace in a key that Keyv gave without it

//  Keys of a namespace begin with its name and a colon
const pattern = (namespace) => (namespace ? `${namespace.replace(/[\\*?[\]]/g, '\\$&')}:*` : undefined);

class KeyvZgrid extends EventEmitter {
  #isKeyv6 = false;

  //  url: as for connect, or a Grid
  constructor(url, { map = 'keyv', ...options } = {}) {
    super();
    this.owned = !(url instanceof Grid);
    if (!this.owned && Object.keys(options).length)
      throw new TypeError('with an existing Grid, the only valid option is map');
    this.grid = this.owned ? new Grid(url, options) : url;
    this.map = this.grid.map(map, { codec: 'text' });
    this.opts = { url: 'zgrid', dialect: 'redis' }; // Keyv iterates over stores that it knows only
    this.namespace = undefined; // Keyv sets it
  }

  //  Keyv does not tell a store its version, but only Keyv 6 and later ask for this property.
  get capabilities() {
    this.#isKeyv6 = true;
    return undefined;
  }

  //  With useKeyPrefix: false, and always from version 6 on, Keyv leaves it to the store to keep namespaces apart.
  nameOf(key) {
    return !this.namespace || key.startsWith(`${this.namespace}:`) ? key : `${this.namespace}:${BARE}${key}`;
  }

  //  Release 0.2 stored such keys without their namespace, so those entries are still read, and removed by writes.
  //  With Keyv 6 they would belong to another cache, because its default is to have no namespace.
  #hasOldName(key) {
    return !this.#isKeyv6 && this.nameOf(key) !== key;
  }

  async get(key) {
    return await this.map.get(this.nameOf(key)) ?? (this.#hasOldName(key) ? this.map.get(key) : undefined);
  }

  getMany(keys) {
    return Promise.all(keys.map((key) => this.get(key)));
  }

  //  ttl: milliseconds; without it, and with 0, the entry stays
  async set(key, value, ttl) {
    await this.map.set(this.nameOf(key), value, ttl ? { ttl: Math.max(ttl, 1) / 1000 } : undefined);
    if (this.#hasOldName(key)) await this.map.delete(key);
    return true;
  }

  setMany(entries) {
    return Promise.all(entries.map(({ key, value, ttl }) => this.set(key, value, ttl)));
  }

  async has(key) {
    return await this.map.has(this.nameOf(key)) || (this.#hasOldName(key) && this.map.has(key));
  }

  hasMany(keys) {
    return Promise.all(keys.map((key) => this.has(key)));
  }

  delete(key) {
    return this.#deleteAny([key]);
  }

  //  Keyv 6 expects a result for each key, and earlier versions expect true if there was one of them.
  async deleteMany(keys) {
    return this.#isKeyv6 ? Promise.all(keys.map((key) => this.delete(key))) : this.#deleteAny(keys);
  }

  async #deleteAny(keys) {
    const names = keys.flatMap((key) => (this.#hasOldName(key) ? [this.nameOf(key), key] : [this.nameOf(key)]));
    return await this.map.deleteMany(names) > 0;
  }

  //  Of this namespace; without one the whole map
  async clear() {
    if (!this.namespace) {
      await this.map.clear();
      return;
    }
    const keys = [];
    for await (const [key] of this.map.scan({ match: pattern(this.namespace), values: false }))
      if (keys.push(key) === CLEAR_BATCH) await this.map.deleteMany(keys.splice(0));
    await this.map.deleteMany(keys);
  }

  async* iterator(namespace) {
    const bare = `${namespace}:${BARE}`;
    for await (const [key, value] of this.map.scan({ match: pattern(namespace) }))
      yield [typeof key === 'string' && key.startsWith(bare) ? key.slice(bare.length) : key, value];
  }

  //  A Grid that it was given stays open
  async disconnect() {
    if (this.owned) await this.grid.close();
  }
}

module.exports = { KeyvZgrid };
