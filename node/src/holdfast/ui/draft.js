// SPDX-License-Identifier: Apache-2.0
// The rules for saving an edit: what is written, and when the user must decide.

import { mayHaveArrived } from "./api.js";
import { equal } from "./json.js";
import { Conflict, isSame } from "./kv.js";
import { merge, withKeys } from "./merge.js";

/** @import {Place, Stored} from "./kv.js" */
/** @import {Keys} from "./merge.js" */

/**
 * @typedef {object} Question What a save would replace. Passed to the next save, it is the user's consent.
 * @property {Stored | null | undefined} found It is null if there is no secret, and undefined if the token may not read it.
 * @property {string[]} conflicts The keys that both have changed. Without any, the question is about the whole secret.
 */

/** An edit of a secret, from the opening of the editor until it is saved. */
export class Draft {
  /**
   * @param {Stored | null} before The newest version when the editor was opened.
   * @param {Keys | null} base The keys that the editor began with, or null if a save replaces the whole secret.
   */
  constructor(before, base) {
    this.before = before;
    this.base = base;
    /** @type {{path: string, keys: Keys, cas: number | undefined}[]} The saves that may have arrived. */
    this.unconfirmed = [];
  }

  /**
   * Stop treating a key as changed, because the editor now shows the value that it has in `theirs`.
   * @param {string} key
   * @param {Keys} theirs
   */
  accept(key, theirs) {
    this.base &&= withKeys(this.base, theirs, [key]);
    for (const attempt of this.unconfirmed) attempt.keys = withKeys(attempt.keys, theirs, [key]);
  }

  /**
   * Store the editor's keys and return null, or return a question and store nothing.
   * @param {Place} secret
   * @param {Keys} mine
   * @param {Question} [consent]
   * @returns {Promise<Question | null>}
   */
  async save(secret, mine, consent) {
    // Check-and-set does not notice a deletion, and only KV version 2 has it, so the secret is read first.
    const found = await secret.readIfAllowed();
    await secret.checkMount();
    const attempts = this.unconfirmed.filter(({ path }) => path === secret.path);
    const sent = attempts.map(({ keys }) => keys);
    const agreed = consent !== undefined && isSame(found, consent.found);
    let data = mine;
    if (this.base && found?.data) {
      const merged = merge([this.base, ...sent], mine, found.data);
      const { conflicts } = merged;
      if (conflicts.some((key) => !agreed || !consent.conflicts.includes(key))) return { found, conflicts };
      data = merged.data;
      if (!Object.keys(data).length) throw new Error("Somebody has removed the other keys, and a secret needs at least one.");
    } else if (!agreed) {
      const isOwn = [...sent, mine].some((keys) => equal(keys, found?.data));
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
      return null;
    } catch (error) {
      if (error instanceof Conflict) return found === undefined ? { found, conflicts: [] } : this.save(secret, mine, consent);
      if (mayHaveArrived(error)) this.unconfirmed.push({ path: secret.path, keys: mine, cas });
      throw error;
    }
  }
}
