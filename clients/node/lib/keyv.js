//  keyv: a store for Keyv, and so for whatever takes one: new Keyv({ store: new KeyvZgrid('zgrid://127.0.0.1/') })
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { EventEmitter } = require('./builtins.js').events;
const { Grid } = require('./grid.js');

const CLEAR_BATCH = 1000;
const MARK = ':\x1f'; // Ends the namespace in a stored name, unless the key is stored unchanged

//  Every name in a namespace begins with that namespace and a colon.
const pattern = (namespace) => (namespace ? `${namespace.replace(/[\\*?[\]]/g, '\\$&')}:*` : undefined);

function prefixOf(namespace) {
  if (namespace?.includes(MARK)) throw new TypeError('a namespace must not contain a colon followed by U+001F');
  return (namespace ?? '') + MARK;
}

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

  //  Whether a key is stored unchanged, which is safe only if no other namespace can produce the same name. Keyv 6 never adds
  //  the namespace to a key, and Keyv 5 usually does, so that it ends at the first colon.
  #isUnchanged(key, namespace) {
    if (key.includes(MARK)) return false;
    if (!namespace) return !key.includes(':');
    return !this.#isKeyv6 && !namespace.includes(':') && key.startsWith(`${namespace}:`);
  }

  #nameOf(key) {
    return this.#isUnchanged(key, this.namespace) ? key : prefixOf(this.namespace) + key;
  }

  //  Yields the name, key and value of each entry of a namespace. The pattern alone also matches those of others.
  async* #scan(namespace, values) {
    const prefix = prefixOf(namespace);
    for await (const [name, value] of this.map.scan({ match: pattern(namespace), values })) {
      const text = name.toString();
      if (text.startsWith(prefix)) yield { name, key: text.slice(prefix.length), value };
      else if (this.#isUnchanged(text, namespace)) yield { name, key: text, value };
    }
  }

  async get(key) {
    return this.map.get(this.#nameOf(key));
  }

  getMany(keys) {
    return Promise.all(keys.map((key) => this.get(key)));
  }

  //  ttl: milliseconds; without it, and with 0, the entry stays
  async set(key, value, ttl) {
    await this.map.set(this.#nameOf(key), value, ttl ? { ttl: Math.max(ttl, 1) / 1000 } : undefined);
    return true;
  }

  setMany(entries) {
    return Promise.all(entries.map(({ key, value, ttl }) => this.set(key, value, ttl)));
  }

  async has(key) {
    return this.map.has(this.#nameOf(key));
  }

  hasMany(keys) {
    return Promise.all(keys.map((key) => this.has(key)));
  }

  async delete(key) {
    return this.map.delete(this.#nameOf(key));
  }

  //  Keyv 6 expects a result for each key, and earlier versions expect true if there was one of them.
  async deleteMany(keys) {
    if (this.#isKeyv6) return Promise.all(keys.map((key) => this.delete(key)));
    return await this.map.deleteMany(keys.map((key) => this.#nameOf(key))) > 0;
  }

  async clear() {
    const names = [];
    for await (const { name } of this.#scan(this.namespace, false))
      if (names.push(name) === CLEAR_BATCH) await this.map.deleteMany(names.splice(0));
    await this.map.deleteMany(names);
  }

  async* iterator(namespace = this.namespace) {
    for await (const { key, value } of this.#scan(namespace, true)) yield [key, value];
  }

  //  A Grid that it was given stays open
  async disconnect() {
    if (this.owned) await this.grid.close();
  }
}

module.exports = { KeyvZgrid };
