//  options: checks the options of a call.
//
//  Ignoring an option could cost a write its condition, TTL or fence, so an unknown one is an error. Programs may still
//  share one object between calls, because options that cannot change a call's result are skipped.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { Fence } = require('./fence.js');

const NO_OPTIONS = Object.freeze({});
const FLAGS = ['ifAbsent', 'ifPresent', 'keepTtl'];
const INDEX_LIMIT = 2 ** 32; // Array indexes are smaller, and fencing tokens are larger.

//  These options of other calls have no effect when an entry is stored, removed or read.
const UNUSED_BY_STORE = ['near', 'initial', 'wait', 'renew'];
const UNUSED_BY_REMOVE = [...UNUSED_BY_STORE, 'ttl', 'initialTtl', 'keepTtl', 'lease', 'ifPresent'];
const UNUSED_BY_READ = [...UNUSED_BY_REMOVE, 'ifAbsent'];

//  `equals: undefined` is a condition, and `fence: undefined` may be the token of a released lock.
function isUnset(name, value) {
  return value === undefined ? name !== 'equals' && name !== 'fence' : value === false && FLAGS.includes(name);
}

/**
 * Returns the options, and throws if one of them is neither valid nor harmless.
 * @param {any} options A falsy value, as from `ttl && { ttl }`, means no options.
 * @param {string[]} names
 * @param {(name: string, value: any) => boolean} [isHarmless]
 */
function checkOptions(options, names, isHarmless) {
  if (!options) return NO_OPTIONS;
  const valid = () => (names.length ? `valid options: ${names.join(', ')}` : 'this call has no options');
  if (typeof options !== 'object' || Array.isArray(options))
    throw new TypeError(`options must be an object, not ${Array.isArray(options) ? 'an array' : typeof options}; ${valid()}`);
  for (const name of Object.keys(options))
    if (!names.includes(name) && !isUnset(name, options[name]) && !isHarmless?.(name, options[name]))
      throw new TypeError(`unknown option "${name}"; ${valid()}`);
  if (!['undefined', 'number', 'bigint'].includes(typeof (options.fence ?? undefined)) && !(options.fence instanceof Fence))
    throw new TypeError('fence must be a Fence or a number; pass lock.fence or lock.token');
  return options;
}

const only = (options, ...names) => checkOptions(options, names);

//  As a callback of `map` or `forEach`, a method gets an index in place of its options, followed by the collection.
function unlessCallback(options, source) {
  if (source === undefined) return options;
  const isCallback = Array.isArray(source) ? typeof options === 'number'
    : (source instanceof Set || source instanceof Map) && source.has(options);
  return isCallback ? undefined : options;
}

//  `Array.from` passes only the index. That is safe to skip where a number cannot be meant as a version or a TTL.
function unlessIndex(options, source) {
  return Number.isInteger(options) && options < INDEX_LIMIT ? undefined : unlessCallback(options, source);
}

module.exports = { UNUSED_BY_READ, UNUSED_BY_REMOVE, UNUSED_BY_STORE, checkOptions, only, unlessCallback, unlessIndex };
