// SPDX-License-Identifier: Apache-2.0
// Merging the user's changes to a secret with somebody else's. No I/O.

import { equal } from "./json.js";

/** @typedef {Record<string, unknown>} Keys */

/**
 * Return the value of a key, or undefined if the secret does not have it.
 * @param {Keys} keys
 * @param {string} key
 */
export function valueOf(keys, key) {
  return Object.hasOwn(keys, key) ? keys[key] : undefined;
}

/**
 * Return `target` with the values that `source` has for these keys. A key that `source` lacks is removed.
 * @param {Keys} target
 * @param {Keys} source
 * @param {string[]} keys
 * @returns {Keys}
 */
export function withKeys(target, source, keys) {
  const result = new Map(Object.entries(target));
  for (const key of keys) {
    if (Object.hasOwn(source, key)) result.set(key, source[key]);
    else result.delete(key);
  }
  return Object.fromEntries(result);
}

/**
 * Return the keys whose values differ, or that only one of the two has.
 * @param {Keys} one
 * @param {Keys} other
 */
export function differences(one, other) {
  return Object.keys({ ...one, ...other }).filter((key) => !equal(valueOf(one, key), valueOf(other, key)));
}

/**
 * Apply the user's changes to `theirs`. Also return the keys that both have changed differently.
 * @param {string[]} changed The keys that the user has changed.
 * @param {Keys[]} expected What may be stored if nobody else has written. A value in one of these is not somebody else's.
 * @param {Keys} mine
 * @param {Keys} theirs
 */
export function merge(changed, expected, mine, theirs) {
  const conflicts = changed.filter((key) => ![...expected, mine].some((own) => equal(valueOf(own, key), valueOf(theirs, key))));
  return { data: withKeys(theirs, mine, changed), conflicts };
}
