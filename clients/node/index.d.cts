//  zgrid: a distributed in-memory map. SPDX-License-Identifier: MPL-2.0

/** Keys are strings or bytes. They come back as strings, or as bytes if they are no UTF-8. */
export type Key = string | Uint8Array;

/** What values are in a program, and the bytes that the servers store. */
export interface Codec<V = any> {
  name: string;
  encode(value: V): Uint8Array;
  decode(data: Buffer): V;
}

export interface GridOptions {
  /** `bytes` (the default; takes strings, too), `text`, `json`, `v8`, or one of your own. */
  codec?: string | Codec;
  /** Seconds for a call, 5 by default. Meanwhile the client retries, and changes to another member. */
  timeout?: number;
  /** The `cluster.name` that the servers must report. The default is that of the first server that answers. */
  cluster?: string;
  /** A zgrid key file. It turns TLS on, and supplies the user, the secret and, if the URL names none, the servers. */
  key?: string;
  /** A PEM file with the certificates to trust. The default is `tls.crt` beside the key file, or the system's. */
  ca?: string;
  /** A PEM file with a client certificate. */
  cert?: string;
  /** A PEM file with the private key of `cert`, unless that file contains it. */
  certKey?: string;
  /** Called whenever the state changes. If it throws, the client emits a process warning and continues. */
  onState?: (state: 'connected' | 'disconnected' | 'closed') => unknown;
}

export interface MapOptions {
  codec?: string | Codec;
  /** Seconds that entries live unless a call says otherwise. */
  ttl?: number;
  /** Keeps copies of what was read for so many seconds at most. Servers tell when a key changes. */
  near?: number;
}

export interface LockOptions {
  /** Seconds until the lock is free again if this program fails: 30. */
  lease?: number;
  /** Seconds to wait for it, then `Locked` is thrown. Without it: as long as it takes. */
  wait?: number;
  map?: string;
  /** Bounds the whole call, even on a frozen server. The call rejects with the signal's reason, and a late grant is released. */
  signal?: AbortSignal;
  /** Renews the lease until the lock is released, and aborts `lost` if that fails. */
  renew?: boolean;
}

export interface ElectionOptions extends Omit<LockOptions, 'lease' | 'renew'> {
  /** What observers see of this candidate. The default is "host:pid". */
  identity?: string;
  /** Seconds until another candidate takes over if this program fails. The default is 10. */
  lease?: number;
}

export interface Leader {
  token: number;
  identity: string;
}

export interface WatchOptions {
  /** Watches only this key. Without `key` and `prefix`, it watches the whole map. */
  key?: Key;
  prefix?: Key;
  /** Delivers the existing entries first. */
  snapshot?: boolean;
  /** Resumes an earlier watch, with its filter and the rest of its snapshot. */
  cursor?: Key;
}

/** `ttl` is the entry's remaining time in seconds, or Infinity. A write to a collection has the type's name as its value. */
export type Change<V = any> = { key: Key; version: number; ttl: number }
  & ({ kind: 'put'; value: V } | { kind: 'delete' | 'expire' | 'evict'; value: undefined }
    | { kind: 'collection'; value: 'hash' | 'list' | 'set' | 'zset' | 'stream' });

export interface WaitOptions {
  /** Seconds until the call rejects with `Timeout`. The default is no limit. */
  timeout?: number;
  /** Ends the wait. The call rejects with the signal's reason. */
  signal?: AbortSignal;
}

export type KeptState = 'down' | 'up' | 'replaced' | 'closed';

export interface KeepOptions {
  /** Seconds that the entry outlives this program, from 0.1 to 3600. The default is 10. */
  ttl?: number;
  /** Never displaces another value. If the key exists, the entry stays down with `NameTaken`. After a lapse, it gets a new
   *  token, or is replaced if the key was taken meanwhile. */
  ifFree?: boolean;
  /** Called whenever the state changes. */
  onState?: (state: KeptState) => unknown;
  /** Receives each failure once, except for outages. Most are retried.
   *  Without it, errors that no call receives become process warnings. */
  onError?: (error: ZgridError) => unknown;
}

export type ClaimOptions = Omit<KeepOptions, 'ifFree'> & WaitOptions;

/** Fields and their values. */
export type Rows<V = any> = Iterable<readonly [Key, V]> | Record<string, V>;

export type TableState = 'stale' | 'synced' | 'closed';

/** A difference in a followed table. Every kind of removal is a `delete`. */
export type TableChange<V = any> = { kind: 'put'; key: Key; value: V; previous: V | undefined }
  | { kind: 'delete'; key: Key; value: undefined; previous: V };

/** A difference in a table that follows rows. Without `field`, it concerns a whole key: a plain value has changed, or a hash has
 *  appeared, has left, or has changed `loading` or `owned`. A hash that leaves is one change, and `previous` has its last rows. */
export type RowChange<V = any> = (TableChange<V> & { field: Key }) | (TableChange<V | FollowedRows<V>> & { field?: undefined });

export interface FollowRowsOptions<V = any> extends Omit<FollowOptions<V>, 'onChange' | 'onCommit'> {
  /** Includes hashes, whose rows count only toward `maxBytes`. */
  rows: true;
  onChange?: (change: RowChange<V>) => unknown;
  onCommit?: (changes: RowChange<V>[]) => unknown;
}

export interface FollowOptions<V = any> {
  /** Follows only the keys that start with this. The default is the whole map. */
  prefix?: Key;
  /** Called for each difference once its whole commit is visible, starting with the existing entries. A promise that it returns
   *  is awaited. */
  onChange?: (change: TableChange<V>) => unknown;
  /** Called after `onChange` with all differences of one commit, if it has any. A commit is one or more whole transactions or
   *  writes, or a snapshot. */
  onCommit?: (changes: TableChange<V>[]) => unknown;
  /** Called whenever the state changes. */
  onState?: (state: TableState) => unknown;
  /** Receives each failure once, except for outages, and an error with `key` for each entry that is left out. Without it,
   *  errors that no call receives become process warnings. */
  onError?: (error: ZgridError) => unknown;
  /** The table stops with `TableTooLarge` above this number of entries. The default is 1,000,000. */
  maxEntries?: number;
  /** The same for the size of its keys and encoded values. The default is 1 GiB. */
  maxBytes?: number;
}

export interface QueueOptions {
  /** Seconds until a job that was taken returns to the queue. The default is 30. */
  lease?: number;
  /** A job that this object takes moves to the queue `dead` once so many attempts have failed. The default is no limit. */
  maxAttempts?: number;
  /** Renews each job's lease until the job is acknowledged, released or abandoned, and aborts `job.lost` if that fails. */
  renew?: boolean;
}

export interface ReleaseOptions {
  /** Seconds until the job is ready again. It then joins the back of the queue. */
  delay?: number;
  /** Why the job failed. If it becomes a dead letter, it keeps the first 1,024 bytes. */
  reason?: string | Error;
}

export interface QueueStats {
  ready: number;
  leased: number;
  delayed: number;
  dead: number;
}

export interface TakeOptions {
  /** Replaces the queue's lease for this job. */
  lease?: number;
  /** Seconds to wait for a job. The default is no limit. */
  timeout?: number;
  /** Bounds the whole call, even on a frozen server. The call rejects with the signal's reason, and a late grant is released. */
  signal?: AbortSignal;
}

export interface Commit {
  /** Version 0 means that the key must not exist. */
  expect?: Iterable<{ map: string | GridMap; key: Key; version: number }>;
  put?: Iterable<{ map: string | GridMap; key: Key; value: any; ttl?: number; keepTtl?: boolean }>;
  delete?: Iterable<{ map: string | GridMap; key: Key }>;
  /** A lock that must still be held, or a token that applies to every key that is written. */
  fence?: Fence | number;
  /** Seconds for this call. */
  timeout?: number;
}

export interface Transaction {
  /** A map as this transaction sees it. Pass a map instead of a name to use its codec and TTL. */
  map<V>(map: GridMap<V>): TransactionMap<V>;
  map<V = any>(name: string, options?: Omit<MapOptions, 'near'>): TransactionMap<V>;
  /** A queue whose pushes are part of this transaction. A name refers to the map "default". */
  queue<V>(queue: Queue<V>): TransactionQueue<V>;
  queue<V = any>(name: Key, options?: { codec?: string | Codec }): TransactionQueue<V>;
  /** Acknowledges a job with the commit. If its lease has ended, the transaction rejects with `LeaseLost`. */
  ack(job: Job): void;
}

export interface TransactionQueue<V = any> {
  push(...values: V[]): void;
  pushAfter(seconds: number, ...values: V[]): void;
}

/** Reads are repeatable and see the transaction's own writes. Writes take effect when the transaction commits. */
export interface TransactionMap<V = any> {
  get(key: Key): Promise<V | undefined>;
  /** Reads the keys in one round trip, and omits those that do not exist. */
  getMany<K extends Key>(keys: Iterable<K>): Promise<Map<K, V>>;
  has(key: Key): Promise<boolean>;
  set(key: Key, value: V, options?: { ttl?: number; keepTtl?: boolean }): void;
  delete(key: Key): void;
  /** Adds to a number without reading it, so it causes no conflict. */
  add(key: Key, amount?: number | bigint, options?: { initial?: number; initialTtl?: number; ttl?: number }): void;
  queue<J = V>(key: Key): TransactionQueue<J>;
  hash<E = V>(key: Key, options?: { ttl?: number }): TransactionHash<E>;
  list<E = V>(key: Key, options?: { ttl?: number }): TransactionList<E>;
  setOf<E = V>(key: Key, options?: { ttl?: number }): TransactionSet<E>;
  sortedSet<E = V>(key: Key, options?: { ttl?: number }): TransactionSortedSet<E>;
}

/** In a transaction, a collection's writes return nothing and cause no conflict. Reads and pops see those writes, and make the
 *  commit depend on the whole collection. */
type InTransaction<C, Writes extends keyof C> = Omit<C, Writes | 'clear' | 'command'>
  & { [Name in Writes]: C[Name] extends (...values: infer Values) => unknown ? (...values: Values) => void : never }
  & { clear(): void; command(name: string, ...words: (Key | number | bigint)[]): Promise<CommandResult> | undefined };

export type TransactionHash<V = any> = InTransaction<GridHash<V>, 'set' | 'setMany' | 'delete' | 'increment'>;
export type TransactionList<V = any> = InTransaction<GridList<V>, 'push' | 'unshift' | 'set' | 'remove' | 'trim'>;
export type TransactionSet<V = any> = InTransaction<Omit<GridSet<V>, 'pop'>, 'add' | 'delete'>;
export type TransactionSortedSet<V = any> = InTransaction<GridSortedSet<V>, 'add' | 'addMany' | 'increment' | 'delete' | 'deleteByScore'>;

/** The condition that a lock or kept entry is still held with this token. Another process can rebuild it from its three properties. */
export class Fence {
  constructor(map: string, key: Key, token: number | bigint);
  private readonly brand; // A plain object with the same properties is not accepted.
  readonly map: string;
  readonly key: Key;
  readonly token: number;
}

/** The options of a call that also accepts a `Fence`, and then runs as a small transaction. */
type WithFence<Options> = Omit<Options, 'fence'> & { fence?: Fence | number };

export interface ReadOptions {
  /** The token of a lock. Earlier holders can then no longer write the key, and the near cache is not used. */
  fence?: number;
}

/** The index that `Array.map` passes to a method that is used as its callback. It is ignored. */
type CallbackIndex = number;

export interface WriteOptions {
  /** Seconds to live; Infinity: the entry stays. */
  ttl?: number;
  /** The token of the lock that protects the entry: `Fenced` is thrown if a later holder has used the key. */
  fence?: number;
}

/** Resolves when a server has answered. Rejects with `Unavailable` and the reason if none does.
 *  url: zgrid://host,host:port/?codec=json&timeout=2, by default ZGRID_SERVER or this machine.
 *  zgrids://user:secret@host/?ca=tls.crt is encrypted. */
export function connect(url?: string | string[], options?: GridOptions): Promise<Grid>;

/** A cluster. */
export class Grid {
  /** Connects when it is first used. */
  constructor(url?: string | string[], options?: GridOptions);
  map<V = any>(name: string, options?: MapOptions): GridMap<V>;
  /** A reliable queue in the map "default". */
  queue<V = any>(name: Key, options?: QueueOptions & { codec?: string | Codec }): Queue<V>;
  /** Resolves with the lock when it is held. */
  lock(name: Key, options?: LockOptions): Promise<Lock>;
  /** Runs a function while the lock is held, and resolves with its result. */
  lock<R>(name: Key, run: (lock: Lock) => R | Promise<R>): Promise<R>;
  lock<R>(name: Key, options: LockOptions, run: (lock: Lock) => R | Promise<R>): Promise<R>;
  /** Resolves when this candidate is the leader. It keeps campaigning while the cluster is unavailable. */
  election(name: Key, options?: ElectionOptions): Promise<Election>;
  /** Runs a function as the leader, resigns, and resolves with the function's result. */
  election<R>(name: Key, run: (leader: Election) => R | Promise<R>): Promise<R>;
  election<R>(name: Key, options: ElectionOptions, run: (leader: Election) => R | Promise<R>): Promise<R>;
  /** The current leader of an election, or undefined. */
  leader(name: Key, options?: { map?: string }): Promise<Leader | undefined>;
  /** Follows the leader of an election. */
  observe(name: Key, options?: { map?: string }): Promise<Observer>;
  /** Runs a function as one transaction over any keys and maps, and resolves with its result. The function runs again if
   *  a key that it read has changed, so it should have no other effects. If it throws, nothing is written. Rejects with
   *  `Conflict` after 30 seconds of conflicts. A `timeout` replaces that limit, and bounds the whole call. With a `Fence`,
   *  it commits only while that lock is held. A numeric `fence` applies to every key that is written. */
  transact<R>(run: (tx: Transaction) => R | Promise<R>, options?: { timeout?: number; fence?: Fence | number }): Promise<R>;
  /** Applies all writes atomically if all conditions hold, and resolves with whether they did. */
  commit(changes: Commit): Promise<boolean>;
  /** Sends a message to all subscribers; resolves with their number. */
  publish(channel: Key, message: any): Promise<number>;
  /** Names with * ? or [ are patterns. Resolves when all members know of it. */
  subscribe<V = any>(...channels: Key[]): Promise<Subscription<V>>;
  /** Any operation of the protocol, with its reply as it is. */
  request(op: string, record?: { map?: string; key?: Key; value?: any; [option: string]: any }): Promise<{
    status: number; value: any; version: number; meta: Record<string, any>; }>;
  /** Gives the bodies of queue loops, and then pending requests, up to the client's timeout each. It then releases renewing
   *  locks, leaderships, and the jobs that are renewed or still in a loop, and disconnects. Calls that wait for a lock or a job
   *  reject with `Closed`; queue loops, subscriptions, watches and followed tables end, and kept entries are deleted. */
  close(): Promise<void>;
}

/** A map in the cluster. `for await (const [key, value] of map)` reads all of it. */
export class GridMap<V = any> {
  private constructor();
  readonly name: string;
  /** undefined: there is no entry. */
  get(key: Key, options?: WithFence<ReadOptions> | CallbackIndex): Promise<V | undefined>;
  /** The same map with another timeout for each call, in seconds. */
  withTimeout(seconds: number): GridMap<V>;
  /** If the key is missing, one caller in the cluster runs its loader and stores the result, while the others wait for up
   *  to 60 seconds. A `timeout` replaces that limit, and bounds the whole call. The callers of one client share a load and
   *  its error. If the key is deleted meanwhile, the result is not stored. */
  getOrLoad<K extends Key>(key: K, loader: (key: K) => V | Promise<V>, options?: { ttl?: number; timeout?: number }):
    Promise<V>;
  /** Follows the changes of a key, a prefix or the whole map. Every change after it resolves is delivered. */
  watch(options?: WatchOptions): Promise<Watch<V>>;
  /** Stores an entry that lives as long as this client renews it. It returns immediately, even while the cluster is down. */
  keep(key: Key, value: V, options?: KeepOptions): KeptEntry<V>;
  /** Keeps the first name that is free, as with `ifFree`, and resolves when it holds one. Rejects with `NameTaken` if there is none. */
  claim(names: Iterable<Key>, value: V, options?: ClaimOptions): Promise<KeptEntry<V>>;
  /** Stores a hash that only this client changes, and that lives as long as it is renewed. It returns immediately, even while the
   *  cluster is down. */
  own<R = V>(key: Key, options?: KeepOptions): OwnedTable<R>;
  /** Maintains a local copy in which each hash is a read-only map of its rows. */
  follow(options: FollowRowsOptions<V>): FollowedTable<V | FollowedRows<V>>;
  /** Maintains a read-only local copy of a prefix or the whole map. It returns immediately, even while the cluster is down. */
  follow(options?: FollowOptions<V>): FollowedTable<V>;
  /** false: the condition does not hold, and nothing has changed. */
  set(key: Key, value: V, options?: WithFence<WriteOptions> & { ifAbsent?: boolean; ifPresent?: boolean; keepTtl?: boolean }):
    Promise<boolean>;
  has(key: Key, options?: WithFence<ReadOptions> | CallbackIndex): Promise<boolean>;
  /** false: there was none. */
  delete(key: Key, options?: { version?: number; fence?: Fence | number }): Promise<boolean>;
  clear(): Promise<void>;
  size(): Promise<number>;
  /** Those that exist. */
  getMany<K extends Key>(keys: Iterable<K>, options?: WithFence<ReadOptions> | CallbackIndex): Promise<Map<K, V>>;
  /** Stores all, each on its own. */
  setMany(entries: Iterable<readonly [Key, V]> | Record<string, V>, options?: WithFence<WriteOptions>): Promise<void>;
  /** Resolves with how many there were. */
  deleteMany(keys: Iterable<Key>, options?: { fence?: Fence | number }): Promise<number>;
  /** Value and version; undefined and 0 if there is none. */
  entry(key: Key, options?: WithFence<ReadOptions> | CallbackIndex): Promise<{ value: V | undefined; version: number }>;
  /** Stores a value if the entry still has this version (0: is absent), or equals this. Resolves with the new version;
   *  else rejects with `Conflict`. */
  replace(key: Key, value: V, options?: WriteOptions & { version?: number; equals?: V; keepTtl?: boolean }):
    Promise<number>;
  /** Removes an entry and resolves with its value. */
  pop(key: Key, options?: { fence?: number }): Promise<V | undefined>;
  /** Stores a value and resolves with the one before. */
  exchange(key: Key, value: V, options?: WriteOptions): Promise<V | undefined>;
  /** Adds to a number, which may be absent, and resolves with the sum. Counts once, whatever fails. Unlike `ttl`,
   *  `initialTtl` applies only if this call creates the entry. */
  add(key: Key, amount?: number | bigint, options?: WithFence<WriteOptions> & { initial?: number; initialTtl?: number }): Promise<number>;
  /** Adds bytes to the end, without the codec; resolves with the new length. */
  append(key: Key, data: Key, options?: { ttl?: number; fence?: number }): Promise<number>;
  /** Seconds left; Infinity: it stays; undefined: there is no entry. */
  ttl(key: Key, options?: ReadOptions | CallbackIndex): Promise<number | undefined>;
  /** Sets the seconds left; Infinity: it stays. false: there is no entry. */
  expire(key: Key, ttl: number, options?: { fence?: number }): Promise<boolean>;
  /** Marks an entry as used. */
  touch(key: Key): Promise<boolean>;
  /** match: a glob for keys. values false: without values. The value of a collection, such as a queue, is undefined. */
  scan(options?: { match?: Key; regex?: Key; values?: boolean }): AsyncGenerator<[Key, V]>;
  entries(): AsyncGenerator<[Key, V]>;
  keys(): AsyncGenerator<Key>;
  values(): AsyncGenerator<V>;
  [Symbol.asyncIterator](): AsyncGenerator<[Key, V]>;
  /** A reliable queue under one key of this map. The map's `ttl` does not apply to it. */
  queue<J = V>(key: Key, options?: QueueOptions): Queue<J>;
  /** The hash under a key. `fence` applies to all of its calls, and each write sets `ttl`, by default the map's. */
  hash<E = V>(key: Key, options?: WriteOptions): GridHash<E>;
  /** The list under a key, with the same options as `hash`. */
  list<E = V>(key: Key, options?: WriteOptions): GridList<E>;
  /** The set under a key, with the same options as `hash`. */
  setOf<E = V>(key: Key, options?: WriteOptions): GridSet<E>;
  /** The sorted set under a key, with the same options as `hash`. */
  sortedSet<E = V>(key: Key, options?: WriteOptions): GridSortedSet<E>;
  /** A lock for one key of this map. */
  lock(key: Key, options?: LockOptions): Promise<Lock>;
  lock<R>(key: Key, run: (lock: Lock) => R | Promise<R>): Promise<R>;
  lock<R>(key: Key, options: LockOptions, run: (lock: Lock) => R | Promise<R>): Promise<R>;
}

export type CommandResult = null | number | bigint | string | Buffer | CommandResult[];

/** A missing key is an empty collection. Iteration reads it in pages, and so does not show a single moment. */
declare class Collection<Element> {
  protected constructor();
  size(): Promise<number>;
  /** Deletes the key, and resolves with whether it existed. */
  clear(): Promise<boolean>;
  /** Runs any Redis command of the type. Omit the key. The codec applies to neither the arguments nor the result. */
  command(name: string, ...words: (Key | number | bigint)[]): Promise<CommandResult>;
  [Symbol.asyncIterator](): AsyncGenerator<Element>;
}

export class GridHash<V = any> extends Collection<[Key, V]> {
  get(field: Key): Promise<V | undefined>;
  /** Omits the fields that do not exist. */
  getMany<K extends Key>(fields: Iterable<K>): Promise<Map<K, V>>;
  getAll(): Promise<Map<Key, V>>;
  /** Resolves with whether the field is new. */
  set(field: Key, value: V, options?: { ifAbsent?: boolean }): Promise<boolean>;
  /** Stores all fields atomically, and resolves with the number of new ones. */
  setMany(entries: Iterable<readonly [Key, V]> | Record<string, V>): Promise<number>;
  has(field: Key): Promise<boolean>;
  /** Resolves with the number of fields that were removed. */
  delete(...fields: Key[]): Promise<number>;
  /** Adds to a number that is stored as decimal text, and resolves with the sum. */
  increment(field: Key, amount?: number | bigint): Promise<number>;
  keys(): Promise<Key[]>;
  values(): Promise<V[]>;
}

/** Negative indexes count from the end, and ranges include both ends. */
export class GridList<V = any> extends Collection<V> {
  /** Appends values, and resolves with the new length. */
  push(...values: V[]): Promise<number>;
  /** Prepends values in the given order, and resolves with the new length. */
  unshift(...values: V[]): Promise<number>;
  pop(): Promise<V | undefined>;
  shift(): Promise<V | undefined>;
  at(index: number): Promise<V | undefined>;
  /** Rejects with `Conflict` if there is no such element. */
  set(index: number, value: V): Promise<void>;
  range(first?: number, last?: number): Promise<V[]>;
  /** Resolves with -1 if the list does not contain the value. */
  indexOf(value: V): Promise<number>;
  /** Removes all occurrences, or `count` of them (from the end if it is negative), and resolves with their number. */
  remove(value: V, count?: number): Promise<number>;
  /** Keeps only this range. */
  trim(first: number, last: number): Promise<void>;
}

/** Members are equal if their encoded bytes are, so the order of a JSON object's keys matters. */
export class GridSet<V = any> extends Collection<V> {
  /** Resolves with the number of new members. */
  add(...members: V[]): Promise<number>;
  /** Resolves with the number of members that were removed. */
  delete(...members: V[]): Promise<number>;
  has(member: V): Promise<boolean>;
  hasMany(members: Iterable<V>): Promise<boolean[]>;
  values(): Promise<V[]>;
  /** Removes a random member. */
  pop(): Promise<V | undefined>;
  /** Up to `count` different random members. The default is 1. */
  sample(count?: number): Promise<V[]>;
}

/** Rank 0 has the lowest score, or with `reverse` the highest. Ranges include both ends. Iteration has no defined order. */
export class GridSortedSet<V = any> extends Collection<[V, number]> {
  /** Sets a member's score, and resolves with whether the member is new. */
  add(member: V, score: number, options?: { ifAbsent?: boolean }): Promise<boolean>;
  /** Resolves with the number of new members. */
  addMany(entries: Iterable<readonly [V, number]>): Promise<number>;
  /** Resolves with the new score. */
  increment(member: V, amount?: number): Promise<number>;
  /** Resolves with the number of members that were removed. */
  delete(...members: V[]): Promise<number>;
  deleteByScore(min: number, max: number): Promise<number>;
  score(member: V): Promise<number | undefined>;
  rank(member: V, options?: { reverse?: boolean }): Promise<number | undefined>;
  range(first?: number, last?: number, options?: { reverse?: boolean }): Promise<[V, number][]>;
  rangeByScore(min: number, max: number, options?: { reverse?: boolean; offset?: number; limit?: number }):
    Promise<[V, number][]>;
  count(min: number, max: number): Promise<number>;
  popMin(): Promise<[V, number] | undefined>;
  popMax(): Promise<[V, number] | undefined>;
}

/** `for await (const job of queue)` takes one job after another, until the queue or its client is closed. */
export class Queue<V = any> implements AsyncIterable<Job<V>> {
  private constructor();
  /** Appends jobs atomically, and resolves with the new length. */
  push(...values: V[]): Promise<number>;
  /** Adds jobs that join the back of the queue after a delay. */
  pushAfter(seconds: number, ...values: V[]): Promise<void>;
  /** The queue of the jobs that have used up `maxAttempts`. It has no limit of its own. */
  readonly dead: Queue<V>;
  /** Moves the oldest dead letters, by default all, to the back of this queue with their attempts reset. Resolves with their number. */
  requeueDead(count?: number): Promise<number>;
  stats(): Promise<QueueStats>;
  /** The number of jobs that are waiting, without those that are leased or delayed. */
  size(): Promise<number>;
  /** Waits for a job, even through outages, and leases it. Resolves with undefined if the queue stays empty for `timeout`
   *  seconds. If the cluster is still unavailable after that time, it rejects with the last error. */
  take(options?: TakeOptions & { timeout?: undefined }): Promise<Job<V>>;
  take(options: TakeOptions): Promise<Job<V> | undefined>;
  /** Like `job.ack`, for a program that has only the receipt. */
  ack(receipt: string): Promise<boolean>;
  /** Like `job.extend`, for a program that has only the receipt. */
  extend(receipt: string, lease?: number): Promise<boolean>;
  /** Like `job.release`, for a program that has only the receipt. */
  release(receipt: string, options?: ReleaseOptions | Error): Promise<boolean>;
  release(receipt: string): Promise<boolean>;
  /** Stops taking jobs through this object: iteration ends, and `take` rejects with `Closed`. Jobs can still be pushed and
   *  acknowledged. */
  close(): Promise<void>;
  [Symbol.asyncIterator](): AsyncGenerator<Job<V>>;
}

/** A job that was taken from a queue. It returns to the queue unless it is acknowledged before its lease ends. */
export class Job<V = any> {
  private constructor();
  /** Reading it throws `CodecError` if the job cannot be decoded. The job can still be acknowledged. With `maxAttempts`, such a
   *  job is released instead of delivered. */
  readonly value: V;
  /** Identifies this delivery. Any client can pass it to the queue's `ack`, `extend` or `release`. */
  readonly receipt: string;
  /** How often the job has been delivered, including this time. */
  readonly attempts: number;
  /** Why the job failed, if it was taken from a dead-letter queue. */
  readonly reason: string | undefined;
  /** With `renew`, it is aborted with `LeaseLost` when the lease is gone or has run out unconfirmed. Otherwise reading it throws. */
  readonly lost: AbortSignal;
  /** Removes the job permanently. Resolves with false if its lease had already ended. */
  ack(): Promise<boolean>;
  /** Restarts the lease, by default with its original length. Resolves with false if it had already ended. */
  extend(lease?: number): Promise<boolean>;
  /** Puts the job back at the front of the queue, or delays it. Resolves with false if its lease had already ended. */
  release(options?: ReleaseOptions | Error): Promise<boolean>;
  release(): Promise<boolean>;
}

export class Lock {
  private constructor();
  /** Larger than every earlier one. After the release it is undefined, or with `renew`, reading it throws `LockLost`. */
  readonly token: number;
  /** The condition that this lock is still held. Reading it throws `LockLost` after the release. */
  readonly fence: Fence;
  /** Whether it is not released yet. Its lease may have ended. */
  readonly held: boolean;
  /** With `renew`, it is aborted when the lock is lost, before its lease can have ended. Otherwise reading it throws. */
  readonly lost: AbortSignal;
  /** Rejects with `LockLost` if the lease had ended. */
  release(): Promise<void>;
  /** Begins the lease anew. */
  renew(lease?: number): Promise<void>;
}

export class Election {
  private constructor();
  /** The fencing token. Reading it throws `LockLost` after resigning. */
  readonly token: number;
  /** The condition that this leadership still lasts. Reading it throws `LockLost` after resigning. */
  readonly fence: Fence;
  readonly identity: string;
  /** It is aborted when the leadership is lost, before its lease can have ended. */
  readonly lost: AbortSignal;
  /** Lets the next candidate take over. It does nothing if this one is not the leader. */
  resign(): Promise<void>;
}

/** Yields the current leader and every later one, with undefined while there is none. Leaving the loop closes it. */
export class Observer implements AsyncIterableIterator<Leader | undefined> {
  private constructor();
  /** Why the last leader may be out of date: a failure that is being retried, or 12 s without a confirmation. */
  readonly error: ZgridError | undefined;
  next(): Promise<IteratorResult<Leader | undefined, undefined>>;
  return(): Promise<IteratorResult<Leader | undefined, undefined>>;
  close(): Promise<void>;
  [Symbol.asyncIterator](): this;
}

/** `for await (const change of watch)`. It continues after a failover or an outage. Leaving the loop closes it. */
export class Watch<V = any> implements AsyncIterableIterator<Change<V>> {
  private constructor();
  /** The position after the last change that was returned. Pass it to `watch` to resume from there. */
  readonly cursor: string;
  /** Whether existing entries may still follow. */
  readonly inSnapshot: boolean;
  /** The next change. Resolves with undefined after `timeout` seconds, or when the snapshot ends without another entry. */
  poll(timeout?: number): Promise<Change<V> | undefined>;
  next(): Promise<IteratorResult<Change<V>, undefined>>;
  return(): Promise<IteratorResult<Change<V>, undefined>>;
  close(): Promise<void>;
  [Symbol.asyncIterator](): this;
}

/** An entry that the client renews in the background, and restores if it has lapsed. */
export class KeptEntry<V = any> {
  private constructor();
  readonly key: Key;
  /** It is undefined until the entry is first stored. With `ifFree`, it grows from owner to owner, and after each lapse. */
  readonly token: number | undefined;
  /** The condition that the entry still exists with its present token. Reading it throws `Fenced` until the entry is first stored. */
  readonly fence: Fence;
  /** It is `down` at first, after a lapse or a final error, and when no renewal has succeeded for a TTL. `replaced` is final. */
  readonly state: KeptState;
  /** The latest problem, until it is over. */
  readonly error: ZgridError | undefined;
  /** Resolves when the entry is up. Rejects with `NameTaken`, `Replaced` or `Closed`, and with `Refused` if it has never been up. */
  waitUp(options?: WaitOptions): Promise<void>;
  /** Changes the value, and resolves with true once it is stored. Resolves with false if the client will keep trying in the
   *  background, or if a later `set` came first. If it rejects because the value is too large, the old one is still kept. */
  set(value: V): Promise<boolean>;
  /** Deletes the entry unless it was replaced. In an outage, it gives up after a bounded wait and lets the entry lapse. */
  close(): Promise<void>;
}

/** The rows of one owner. Reads are local, and see each change immediately. Writes resolve with true once they are stored, and with
 *  false if the client will keep trying in the background. The other members are those of a `KeptEntry`. */
export class OwnedTable<V = any> implements Iterable<[Key, V]> {
  private constructor();
  readonly key: Key;
  readonly token: number | undefined;
  readonly fence: Fence;
  readonly state: KeptState;
  readonly error: ZgridError | undefined;
  readonly size: number;
  /** Resolves when the table is up, and the servers have all changes that were made before this call. */
  waitUp(options?: WaitOptions): Promise<void>;
  get(field: Key): V | undefined;
  has(field: Key): boolean;
  entries(): IterableIterator<[Key, V]>;
  keys(): IterableIterator<Key>;
  values(): IterableIterator<V>;
  forEach(callback: (value: V, field: Key, table: this) => void, thisArg?: unknown): void;
  [Symbol.iterator](): IterableIterator<[Key, V]>;
  set(field: Key, value: V): Promise<boolean>;
  delete(field: Key): Promise<boolean>;
  /** Sets rows and then deletes fields, in one commit. Above 10,000 rows or 8 MiB, it rejects with `Refused` and changes nothing. */
  update(rows: Rows<V>, options?: { delete?: Iterable<Key> }): Promise<boolean>;
  /** Adds any number of rows in pieces. It reads them over several turns of the event loop, so do not change them meanwhile. */
  load(rows: Rows<V>): Promise<boolean>;
  /** Removes all rows in one small commit. The table stays up. */
  clear(): Promise<boolean>;
  /** Deletes the table unless it was replaced. Changes that are still pending are dropped. */
  close(): Promise<void>;
}

/** The rows of a hash in a followed table. It changes with the table, and keeps its last rows when the hash leaves. */
export class FollowedRows<V = any> implements Iterable<[Key, V]> {
  private constructor();
  /** Whether it is an owned table. */
  readonly owned: boolean;
  /** Whether its owner is storing rows in pieces. They all appear when that has finished. */
  readonly loading: boolean;
  readonly size: number;
  get(field: Key): V | undefined;
  has(field: Key): boolean;
  entries(): IterableIterator<[Key, V]>;
  keys(): IterableIterator<Key>;
  values(): IterableIterator<V>;
  forEach(callback: (value: V, field: Key, rows: this) => void, thisArg?: unknown): void;
  [Symbol.iterator](): IterableIterator<[Key, V]>;
}

/** A local copy that is read like a `Map`. It is not linearizable, but it never shows part of a transaction, and it does not change
 *  between two reads unless the program awaits something. Its values are shared between reads, so do not modify them. */
export class FollowedTable<V = any> implements Iterable<[Key, V]> {
  private constructor();
  readonly state: TableState;
  /** Whether the contents may be out of date: at first, within 5 seconds of an outage, and after the table has stopped. */
  readonly stale: boolean;
  /** The latest problem, until it is over. */
  readonly error: ZgridError | undefined;
  readonly size: number;
  /** Resolves when the table has caught up. Rejects with `Closed` or `TableTooLarge`, and with `Refused` if it has never caught up. */
  waitSynced(options?: WaitOptions): Promise<void>;
  /** Resolves when the table has every write that was acknowledged before this call. Its callbacks may run later. */
  sync(options?: WaitOptions): Promise<void>;
  get(key: Key): V | undefined;
  has(key: Key): boolean;
  entries(): IterableIterator<[Key, V]>;
  keys(): IterableIterator<Key>;
  values(): IterableIterator<V>;
  forEach(callback: (value: V, key: Key, table: this) => void, thisArg?: unknown): void;
  [Symbol.iterator](): IterableIterator<[Key, V]>;
  /** Stops following. The contents stay readable. */
  close(): Promise<void>;
}

/** `for await (const [channel, message] of subscription)`. Leaving the loop closes it. */
export class Subscription<V = any> implements AsyncIterableIterator<[string, V]> {
  private constructor();
  /** How many messages may have been missed. A gap of unknown size, such as a reconnection, counts as one. */
  readonly lost: number;
  next(): Promise<IteratorResult<[string, V], undefined>>;
  return(): Promise<IteratorResult<[string, V], undefined>>;
  close(): Promise<void>;
  [Symbol.asyncIterator](): this;
}

/** The base of all errors. status: the number of the protocol. */
export class ZgridError extends Error {
  status?: number;
  /** The entry that a watch or a followed table could not decode. */
  key?: Key;
  /** The row that the error concerns. */
  field?: Key;
}
/** A write that may have been executed: its answer was lost. */
export class Maybe extends ZgridError {}
/** No answer in time. Nothing was changed. */
export class Timeout extends ZgridError {}
/** No member of the cluster could do it in time. Nothing was changed. */
export class Unavailable extends ZgridError {}
/** Only a cluster with another name is reachable. Nothing was changed. */
export class ClusterMismatch extends Unavailable {}
/** The condition of a write does not hold. Nothing was changed. */
export class Conflict extends ZgridError {}
/** The lock of a `Fence` is no longer held, or a later token has been used on the key. */
export class Fenced extends Conflict {}
/** Another owner or write has replaced a kept entry. */
export class Replaced extends Conflict {}
/** `claim`, or `keep` or `own` with `ifFree`, has found no free name. */
export class NameTaken extends Conflict {}
/** Somebody else holds the lock. */
export class Locked extends ZgridError {}
/** The lock is not held any more. */
export class LockLost extends ZgridError {}
/** The servers have no memory left for it. The old value stays. */
export class Full extends ZgridError {}
/** The servers do not do this: a value of the wrong type or size, an operation that the map does not have. */
export class Refused extends ZgridError {}
/** The cursor of a watch is garbled, or belongs to another cluster, map or filter. */
export class InvalidCursor extends Refused {}
/** Open a new watch with a snapshot. The `InvalidCursor` for another or a restarted cluster is an instance of this class too. */
export class CursorExpired extends Refused {}
/** The servers do not support this client or request, or an upgrade has not been finished. */
export class ServerTooOld extends Refused {}
/** A transaction acknowledged a job whose lease had ended. Nothing was changed. */
export class LeaseLost extends ZgridError {}
/** The codec cannot store a value, or cannot read what is stored. */
export class CodecError extends ZgridError {}
/** A followed table has stopped, because it would exceed `maxEntries` or `maxBytes`. */
export class TableTooLarge extends ZgridError {}
/** The handle was closed. */
export class Closed extends ZgridError {}
