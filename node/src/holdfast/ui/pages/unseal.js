// SPDX-License-Identifier: Apache-2.0
// The pages of a server that is sealed, or has been removed from its cluster.

import * as api from "../api.js";
import { fill, h } from "../dom.js";
import { go, repeat } from "../navigation.js";
import { VERBATIM, actionButton, announce, clearErrors, field, form, notice, playbook, submit } from "../widgets.js";

/**
 * @typedef {object} Seal The response of sys/seal-status.
 * @property {boolean} initialized
 * @property {boolean} sealed
 * @property {boolean} migration
 * @property {boolean} recovery_seal
 * @property {boolean} removed_from_cluster
 * @property {number} t
 * @property {number} progress
 * @property {string} nonce It names the round in which keys are being entered.
 * @property {string[]} [warnings]
 */

const REFRESH_MS = 3000;
// One of several keys has 33 bytes. The server would count a shorter one, and fail only at the last key.
const WHOLE_KEY = /^([\da-f]{66}|(?![\da-f]+$)[a-z\d+/]{44})$/i;
const DISCARDED = "The count has started again: a key was wrong, somebody chose Start again, or the server has restarted. " +
  "Every key holder must enter their key again.";
const REMOVED = [
  "This server has been removed",
  "It is no longer part of its cluster. Open another server of the cluster. An operator can list them:",
  "status",
];

/**
 * Return the title, the explanation and the playbook for a server that unseal keys cannot unseal here, or null.
 * @param {Seal} seal
 */
function withoutKeys(seal) {
  if (seal.removed_from_cluster) return REMOVED;
  if (!seal.initialized) return ["This server is not initialised", "It is not part of a cluster yet. An operator can build one:", "build"];
  if (seal.migration) return ["This server is changing its seal", "An operator can finish the seal migration:", "build"];
  if (seal.recovery_seal && (seal.warnings || !seal.t)) {
    return ["This server is sealed", "It uses auto-unseal. If it stays sealed, an operator can find out why:", "status"];
  }
  return null;
}

/** @param {...import("../dom.js").Content} content */
function panel(...content) {
  return h("div", { class: "narrow" }, h("section", { class: "card panel" }, ...content));
}

/** @param {string[]} reason A result of `withoutKeys`. */
function explanation([title, text, name]) {
  return panel(h("h1", {}, title), h("p", {}, text), playbook(name));
}

export function removedPage() {
  return explanation(REMOVED);
}

/**
 * Return the page of a sealed server. It follows the keys that other key holders enter.
 * @param {Seal} seal
 * @param {AbortSignal} left
 */
export function unsealPage(seal, left) {
  const kind = seal.recovery_seal ? "Recovery" : "Unseal";
  const noun = `${kind.toLowerCase()} key`;
  const reason = withoutKeys(seal);
  const bar = h("progress", { "aria-label": `${kind} keys entered` });
  const progress = h("p", { "aria-live": "polite" });
  const discarded = h("div", { class: "errors", "aria-live": "polite" });
  const errors = h("div", { class: "errors" });
  let shown = seal;
  let ownRound = ""; // The nonce of the round in which this user has entered a key.
  let changes = 0; // A poll that overlaps one of this page's own changes may be out of date.

  const update = (/** @type {Seal} */ now) => {
    if (left.aborted) return;
    if (!now.sealed) announce("The server is unsealed");
    if (!now.sealed || withoutKeys(now)?.[1] !== reason?.[1]) return go();
    if (now.progress && (now.progress !== shown.progress || now.nonce !== shown.nonce)) {
      clearErrors(keyForm);
      if (!ownRound || ownRound === now.nonce) fill(discarded);
    }
    if (shown.nonce && now.nonce !== shown.nonce) fill(discarded, notice("warning", DISCARDED));
    shown = now;
    const text = `${kind} keys entered: ${now.progress} of ${now.t}`;
    if (progress.textContent !== text) progress.textContent = text;
    [bar.max, bar.value] = [now.t || 1, now.progress];
    again.hidden = !now.progress;
  };
  const refresh = async () => {
    const before = changes;
    const now = await api.sealStatus().catch(() => null);
    if (now && changes === before) update(now);
  };
  /** @type {(body: unknown) => Promise<Seal>} */
  const post = (body) => api.request("POST", "sys/unseal", { body, token: "" }).finally(() => changes++);
  const again = actionButton("Start again", errors, async () => update(await post({ reset: true })));

  const key = h("input", { type: "password", required: true, "data-focus": true, ...VERBATIM });
  const send = async () => {
    const body = { key: key.value.trim() };
    key.value = "";
    const article = seal.recovery_seal ? "a" : "an";
    if (!/^[\w+/=]+$/.test(body.key)) throw new Error(`This is not ${article} ${noun}. Enter one key, in base64 or hexadecimal.`);
    const before = await api.sealStatus();
    if (before.t > 1 && !WHOLE_KEY.test(body.key)) {
      throw new Error(`This is not a whole ${noun}, so it was not sent. A key has 44 characters in base64, or 66 in hexadecimal.`);
    }
    const after = await post(body).catch(async (error) => {
      await refresh();
      if (!api.hasStatus(error, 400)) throw error;
      ownRound = "";
      fill(discarded);
      throw new Error(before.t > 1 ? "At least one of the keys is wrong, so every key holder must enter theirs again." : "This key is wrong.");
    });
    ownRound = after.nonce;
    if (!after.progress) shown = after; // The round is complete. A server that is joining stays sealed for a while.
    update(after);
    fill(discarded);
    if (after.sealed && after.progress && after.progress === before.progress) throw new Error("This key has been entered already.");
  };
  const keyForm = form(send, field(`${kind} key`, key), submit("Unseal"));

  repeat(REFRESH_MS, left, refresh);
  update(seal);
  if (reason) return explanation(reason);
  return panel(
    h("h1", {}, "This server is sealed"),
    seal.recovery_seal && h("p", {}, "It uses auto-unseal. If it was sealed by request, recovery keys or a restart unseal it."),
    h("p", { class: "hint" }, `Each key holder enters one ${noun}. The keys unseal only the server at ${location.host}.`),
    h("div", {}, progress, bar),
    discarded,
    keyForm,
    again,
    errors);
}
