// SPDX-License-Identifier: Apache-2.0
// Merging the user's changes to a secret with somebody else's. No I/O.

/** @typedef {Record<string, unknown>} Keys */

/**
 * Return true if a key has the same value in both secrets, or is in neither.
 * @param {string} key
 * @param {Keys} one
 * @param {Keys} other
 */
function same(key, one, other) {
  const text = (/** @type {Keys} */ keys) => (Object.hasOwn(keys, key) ? JSON.stringify(keys[key]) : undefined);
  return text(one) === text(other);
}

/**
 * Apply the changes from `base` to `mine` to `theirs`. Also return the keys that both have changed differently.
 * @param {Keys} base
 * @param {Keys} mine
 * @param {Keys} theirs
 */
export function merge(base, mine, theirs) {
  const changed = Object.keys({ ...base, ...mine }).filter((key) => !same(key, base, mine));
  const merged = new Map(Object.entries(theirs));
  for (const key of changed) {
    if (Object.hasOwn(mine, key)) merged.set(key, mine[key]);
    else merged.delete(key);
  }
  const conflicts = changed.filter((key) => !same(key, base, theirs) && !same(key, mine, theirs));
  return { data: Object.fromEntries(merged), conflicts };
}
