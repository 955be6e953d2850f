// SPDX-License-Identifier: Apache-2.0
// The rules for saving an edit: what is written, and when the user must decide.

import { mayHaveArrived } from "./api.js";
import { equal } from "./json.js";
import { Conflict, isSame } from "./kv.js";
import { differences, merge, withKeys } from "./merge.js";

/** @import {Place, Stored} from "./kv.js" */
/** @import {Keys} from "./merge.js" */

/**
 * @typedef {object} Question What a save would replace. Passed to the next save, it is the user's consent.
 * @property {Stored | null | undefined} found It is null if there is no secret, and undefined if the token may not read it.
 * @property {string[]} conflicts The keys that both have changed.
 * @property {string[]} [taken] The keys that only somebody else has changed, whose values the editor must now show.
 *   Without this list, the question is about the whole secret.
 * @property {boolean} [isOverwritten] True if the save has arrived, and something else was stored directly afterwards.
 *
 * @typedef {object} Attempt A save that may have arrived.
 * @property {string} path
 * @property {Keys} keys What the editor showed.
 * @property {Keys} data What was sent.
 * @property {number | undefined} cas
 */

/**
 * Return the position of the last attempt that has arrived and was replaced by a later version, or -1.
 *
 * If its version cannot be read any more, an attempt counts as arrived.
 * @param {Place} secret
 * @param {Attempt[]} attempts
 * @param {Stored} found
 */
async function lastReplaced(secret, attempts, found) {
  const replaced = await Promise.all(attempts.map(async ({ data, cas }) => {
    if (!found.metadata || cas === undefined || found.metadata.version <= cas + 1) return false;
    const next = await secret.read(cas + 1);
    return !next?.data || equal(next.data, data);
  }));
  return replaced.lastIndexOf(true);
}

/** An edit of a secret, from the opening of the editor until it is saved. */
export class Draft {
  /**
   * @param {Stored | null} before The newest version when the editor was opened.
   * @param {Keys | null} base The keys that the editor began with, or null if a save replaces the whole secret.
   */
  constructor(before, base) {
    this.before = before;
    this.base = base;
    /** @type {Attempt[]} */
    this.unconfirmed = [];
    /** @type {Set<string>} The keys that were in conflict. They count as changed even with their first values. */
    this.contested = new Set();
    /** True once the server has confirmed a write. */
    this.isWritten = false;
    /** True if the read that follows a write in KV version 1 has failed. */
    this.isUnchecked = false;
  }

  /**
   * Stop treating a key as changed, because the editor now shows the value that it has in `theirs`.
   * @param {string} key
   * @param {Keys} theirs
   */
  accept(key, theirs) {
    this.base &&= withKeys(this.base, theirs, [key]);
    this.contested.delete(key);
    for (const attempt of this.unconfirmed) attempt.keys = withKeys(attempt.keys, theirs, [key]);
  }

  /**
   * Merge the editor's keys with the stored ones. A key is changed if it differs from the first keys, or from an attempt.
   * @param {Keys} base
   * @param {Keys} mine
   * @param {Keys} theirs
   * @param {number} [arrived] The position of an attempt that has arrived. Only somebody else can have brought back older values.
   */
  merged(base, mine, theirs, arrived = -1) {
    const bases = [base, ...this.unconfirmed.map(({ keys }) => keys)];
    const changed = new Set([...bases.flatMap((one) => differences(one, mine)), ...this.contested]);
    return merge([...changed], bases.slice(arrived + 1), mine, theirs);
  }

  /**
   * Return the question about a secret that somebody has changed, and accept their changes that are not in conflict.
   * @param {Stored | null} found
   * @param {Keys} mine
   * @param {number} [arrived]
   * @returns {Question}
   */
  ask(found, mine, arrived) {
    const theirs = found?.data;
    if (!this.base || !theirs) return { found, conflicts: [] };
    const { data, conflicts } = this.merged(this.base, mine, theirs, arrived);
    const own = differences(data, theirs);
    for (const key of differences(this.base, theirs)) {
      if (!own.includes(key)) this.accept(key, theirs);
    }
    for (const key of conflicts) this.contested.add(key);
    return { found, conflicts, taken: differences(mine, data) };
  }

  /**
   * Store the editor's keys and return null, or return a question.
   * @param {Place} secret
   * @param {Keys} mine
   * @param {Question} [consent]
   * @returns {Promise<Question | null>}
   */
  async save(secret, mine, consent) {
    await secret.checkMount();
    // Check-and-set does not notice a deletion, and only KV version 2 has it. So a read is the last request before the write.
    const found = await secret.readIfAllowed();
    const attempts = this.unconfirmed.filter(({ path }) => path === secret.path);
    const agreed = consent !== undefined && isSame(found, consent.found);
    let data = mine;
    if (this.base && found?.data) {
      const arrived = await lastReplaced(secret, attempts, found);
      const merged = this.merged(this.base, mine, found.data, arrived);
      if (merged.conflicts.some((key) => !agreed || !consent.conflicts.includes(key))) return this.ask(found, mine, arrived);
      data = merged.data;
      if (!Object.keys(data).length) throw new Error("Somebody has removed the other keys, and a secret needs at least one.");
    } else if (!agreed) {
      const isOwn = [...attempts.map(({ keys }) => keys), mine].some((keys) => equal(keys, found?.data));
      // Without a read, check-and-set can still tell that a secret is new.
      const isExpected = found === undefined ? secret.versioned && !this.before : isSame(found, this.before);
      if (!isOwn && !isExpected) return { found, conflicts: [] };
    }

    const cas = found === undefined && agreed ? undefined : found?.metadata?.version ?? 0;
    // An earlier save can still be on its way. Only a new version makes its check-and-set fail.
    const isPending = secret.versioned && attempts.some((attempt) => attempt.cas === cas);
    if (equal(data, found?.data) && !isPending) return null;
    try {
      await secret.write(data, cas);
    } catch (error) {
      if (error instanceof Conflict) return found === undefined ? { found, conflicts: [] } : this.save(secret, mine, consent);
      if (mayHaveArrived(error)) this.unconfirmed.push({ path: secret.path, keys: mine, data, cas });
      throw error;
    }
    this.isWritten = true;
    return secret.versioned || found === undefined ? null : this.readBack(secret, mine, data);
  }

  /**
   * Return a question if the secret is not what has just been written. Without check-and-set, two saves can cross.
   * @param {Place} secret
   * @param {Keys} mine
   * @param {Keys} sent
   * @returns {Promise<Question | null>}
   */
  async readBack(secret, mine, sent) {
    const found = await secret.read().catch(() => undefined);
    this.isUnchecked = found === undefined;
    if (found === undefined || equal(found?.data, sent)) return null;
    return { ...this.ask(found, mine), isOverwritten: true };
  }
}
