// SPDX-License-Identifier: Apache-2.0
// The page of a sealed server.

import * as api from "../api.js";
import { h } from "../dom.js";
import { go, repeat } from "../navigation.js";
import { VERBATIM, actionButton, announce, field, form, playbook, submit } from "../widgets.js";

/** @typedef {{initialized: boolean, sealed: boolean, migration: boolean, recovery_seal: boolean, t: number, progress: number}} Seal */

const REFRESH_MS = 3000;
// One of several keys has 33 bytes. The server would count a shorter one, and fail only at the last key.
const WHOLE_KEY = /^([\da-f]{66}|(?![\da-f]+$)[a-z\d+/]{44})$/i;

/**
 * Return the title, the explanation and the playbook for a server that unseal keys cannot unseal here, or null.
 * @param {Seal} seal
 */
function withoutKeys(seal) {
  if (!seal.initialized) return ["This server is not initialised", "It is not part of a cluster yet. An operator can build one:", "build"];
  if (seal.migration) return ["This server is changing its seal", "An operator can finish the seal migration:", "build"];
  if (seal.recovery_seal) return ["This server is sealed", "It uses auto-unseal. If it stays sealed, an operator can find out why:", "status"];
  return null;
}

/**
 * Return the page of a sealed server. It follows the keys that other key holders enter.
 * @param {Seal} seal
 * @param {AbortSignal} left
 */
export function unsealPage(seal, left) {
  const bar = h("progress", { "aria-label": "Unseal keys entered" });
  const progress = h("p", { "aria-live": "polite" });
  const errors = h("div", { class: "errors" });
  const reset = async () => {
    update(await api.request("POST", "sys/unseal", { body: { reset: true }, token: "" }));
    announce("Every key holder must enter their key again");
  };
  const again = actionButton("Start again", errors, reset);
  const update = (/** @type {Seal} */ now) => {
    if (left.aborted) return;
    if (!now.sealed) announce("The server is unsealed");
    if (!now.sealed || now.initialized !== seal.initialized) return go();
    const text = `Unseal keys entered: ${now.progress} of ${now.t}`;
    if (progress.textContent !== text) progress.textContent = text;
    [bar.max, bar.value] = [now.t || 1, now.progress];
    again.hidden = !now.progress;
  };
  const refresh = () => api.request("GET", "sys/seal-status", { token: "" }).then(update, () => {});
  repeat(REFRESH_MS, left, refresh);
  update(seal);

  const key = h("input", { type: "password", required: true, "data-focus": true, ...VERBATIM });
  const send = async () => {
    const body = { key: key.value.trim() };
    key.value = "";
    if (!/^[\w+/=]+$/.test(body.key)) throw new Error("This is not an unseal key. Enter one key, in base64 or hexadecimal.");
    const before = await api.request("GET", "sys/seal-status", { token: "" });
    if (before.t > 1 && !WHOLE_KEY.test(body.key)) {
      throw new Error("This is not a whole unseal key, so it was not sent. A key has 44 characters in base64, or 66 in hexadecimal.");
    }
    const after = await api.request("POST", "sys/unseal", { body, token: "" }).finally(refresh).catch(async (error) => {
      const wasLast = api.hasStatus(error, 400, 500) && before.progress === before.t - 1;
      if (wasLast && !(await api.request("GET", "sys/seal-status", { token: "" })).progress) {
        error.message = `At least one of the keys is wrong, so every key holder must enter theirs again. ${error.message}`;
      }
      throw error;
    });
    if (after.sealed && after.progress && after.progress === before.progress) throw new Error("This key has been entered already.");
  };
  const other = withoutKeys(seal);
  const content = other ? [h("h1", {}, other[0]), h("p", {}, other[1]), playbook(other[2])] : [
    h("h1", {}, "This server is sealed"),
    h("p", { class: "hint" }, `Each key holder enters one unseal key. The keys unseal only the server at ${location.host}.`),
    h("div", {}, progress, bar),
    form(send, field("Unseal key", key), submit("Unseal")),
    again,
    errors,
  ];
  return h("div", { class: "narrow" }, h("section", { class: "card panel" }, content));
}
