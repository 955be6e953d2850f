// SPDX-License-Identifier: Apache-2.0
// The token of this browser tab. It is in sessionStorage, so other tabs do not have it.

/** @typedef {{token: string, name: string, fromLogin: boolean, expires?: string | null}} Session */

const KEY = "holdfast.session";

/** @returns {Session | null} */
export function current() {
  return JSON.parse(sessionStorage.getItem(KEY) ?? "null");
}

/** @param {Session} session */
export function begin(session) {
  sessionStorage.setItem(KEY, JSON.stringify(session));
}

/**
 * Record when a token now expires, unless the user has signed out in the meantime.
 * @param {string} token
 * @param {string | null} expires
 */
export function setExpiry(token, expires) {
  const session = current();
  if (session?.token === token) begin({ ...session, expires });
}

export function end() {
  sessionStorage.removeItem(KEY);
}
