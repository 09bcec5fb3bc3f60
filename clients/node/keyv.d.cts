//  A store for Keyv. SPDX-License-Identifier: MPL-2.0
import { EventEmitter } from 'node:events';
import { Grid, GridMap, GridOptions } from './index.cjs';

/** `new Keyv({ store: new KeyvZgrid('zgrid://127.0.0.1/') })`. Takes what `connect` takes, or a Grid that you have. */
export class KeyvZgrid extends EventEmitter {
  constructor(url?: string | string[] | Grid, options?: GridOptions & { /** `keyv` */ map?: string });
  readonly grid: Grid;
  readonly map: GridMap<string>;
  opts: { url: string; dialect: string };
  namespace: string | undefined;
  get(key: string): Promise<any>;
  getMany(keys: string[]): Promise<any[]>;
  /** ttl: milliseconds. */
  set(key: string, value: any, ttl?: number): Promise<boolean>;
  /** Resolves with true for each entry. Keyv's own type for stores says void. */
  setMany(entries: { key: string; value: any; ttl?: number }[]): Promise<any>;
  has(key: string): Promise<boolean>;
  hasMany(keys: string[]): Promise<boolean[]>;
  delete(key: string): Promise<boolean>;
  /** true if there was one of them. Keyv 6 gets a result for each key instead. */
  deleteMany(keys: string[]): Promise<boolean>;
  /** Removes the entries of its namespace. */
  clear(): Promise<void>;
  iterator(namespace?: string): AsyncGenerator<any, void>;
  /** Closes the connections, but not those of a Grid that it was given. */
  disconnect(): Promise<void>;
}
export default KeyvZgrid;
