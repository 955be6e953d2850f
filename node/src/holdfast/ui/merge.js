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
 * Apply the user's changes to `theirs`. Also return the keys that both have changed differently.
 *
 * A stored value that is in one of the `bases` is not somebody else's, and a key that differs from one of them is changed.
 * @param {Keys[]} bases The keys that the editor began with, and those of each save that may have arrived.
 * @param {Keys} mine
 * @param {Keys} theirs
 */
export function merge(bases, mine, theirs) {
  /** @type {(key: string, one: Keys, other: Keys) => boolean} */
  const same = (key, one, other) => equal(valueOf(one, key), valueOf(other, key));
  const all = [...bases, mine];
  const changed = [...new Set(all.flatMap(Object.keys))].filter((key) => bases.some((base) => !same(key, base, mine)));
  const conflicts = changed.filter((key) => !all.some((own) => same(key, own, theirs)));
  return { data: withKeys(theirs, mine, changed), conflicts };
}
