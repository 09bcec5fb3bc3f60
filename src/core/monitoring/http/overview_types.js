//  overview_types.js: the types of the replies that overview.js reads. Only the type checker needs them, so they are not
//  part of the page. SPDX-License-Identifier: MPL-2.0
'use strict';

/**
 * @typedef {{name: string, level: string, unsafe: boolean, member: string, text: string}} Finding
 * @typedef {{id: string, name: string, status: string, primaries: number, copies: number, zone: string,
 *   release: string, voter: boolean, witness: boolean, redis: string, master?: boolean}} Member
 * @typedef {{partition: number, to: string, state: string, bytes: number, total: number}} Move
 * @typedef {{name: string, state: string, cluster: string, version: number, partitions: number, safe: boolean,
 *   ready: boolean, findings: Finding[], members: Member[],
 *   health?: {under_replicated: number, lost: number, unavailable?: number, last_backup?: number},
 *   moves: {total: number, left: number, paused: boolean, active: Move[]}}} State
 * @typedef {[number, number, string | null, string[], string | null]} Row partition, epoch, primary, copies, learner
 * @typedef {{version: number, copies_now: number, coordinator: string | null, cluster_name: string, table: Row[],
 *   unavailable?: number[]}} Table
 * @typedef {string | {base64: string}} Stored
 * @typedef {{event?: string, at: number, node: string, partition?: number, member?: string, text?: string, state?: string,
 *   lost?: number}} Happening
 * @typedef {{key: string, at: number, count: number, what: Happening, partitions: Set<number>}} Group
 * @typedef {{step_ms: number, reads: (number | null)[], writes: (number | null)[], p50_ns: (number | null)[],
 *   p99_ns: (number | null)[]}} Past
 * @typedef {{member: string, memory_bytes: number, memory_limit: number, process_bytes: number, process_limit: number,
 *   entries: number, entries_limit: number, evicts: number, disk_bytes: number, disk_free_bytes: number}} Usage
 * @typedef {{hidden: boolean, map: string, key: Stored, key_size: number}} Entry Names are absent if it is hidden.
 * @typedef {Entry & {group: Stored, type: string, state: string, ready: number, leased: number, delayed: number,
 *   dead: number, blocked: number, added_per_min: number, removed_per_min: number}} Queue
 * @typedef {{address: string, user?: string, name?: string}} Client
 * @typedef {Entry & Client & {scope: string, state: string, lag_ms: number, expiry_percent: number}} Watcher
 * @typedef {Entry & Client & {at: number, took_ns: number, op: string, command: string, script?: string,
 *   source?: string}} Slow
 * @typedef {Entry & {entries: number, used_bytes: number, get_hits: number, get_misses: number, evicted: number}} MapRow
 * @typedef {Entry & Client & {acquired_at: number, renewed_at: number, age_s: number, idle_s: number}} Holding
 * @typedef {{incomplete: string[], warnings: {certain: boolean, text: string}[], usage: Rows<Usage>, queues: Rows<Queue>,
 *   watchers: Rows<Watcher>, slow: Rows<Slow>, maps: Rows<MapRow>, hot: Rows<Entry & {per_s: number, writes: number}>,
 *   big: Rows<Entry & {bytes: number, ttl_ms: number, kept: number}>,
 *   locks: Rows<Holding & {state: string, expires_s: number, waiters: number}>, kept: Rows<Holding & {ttl_ms: number}>,
 *   lapses: Rows<Holding & {at: number, type: string, cause: string, omitted: number}>}} Overview
 */
/**
 * @template T
 * @typedef {{rows: T[], hidden: number, more: boolean}} Rows
 */
