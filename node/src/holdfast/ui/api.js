// SPDX-License-Identifier: Apache-2.0
// Requests to the server's public API.

import { parse } from "./json.js";
import * as session from "./session.js";

/** @typedef {{body?: unknown, token?: string, query?: Record<string, string>, wrapFor?: string, timeout?: number}} Options */

let clockDifference = 0;

/** Plain words for errors whose texts the server shares with OpenBao. */
const PLAIN_ERRORS = Object.entries({
  "active cluster node not found": "The cluster has no leader. Try again, or ask an operator to run the playbook status.",
  "Vault is sealed": "This server is sealed. Try again once it is unsealed, which key holders can do in a new tab.",
  "check-and-set parameter required": "This secret has cas_required, so only a token that may read it can replace it here.",
});

/** Return the time on the server's clock in milliseconds. It can be two seconds behind. */
export function serverTime() {
  return Date.now() + clockDifference;
}

/** A failed request. `status` is 0 if there was no response. */
export class ApiError extends Error {
  /**
   * @param {number} status
   * @param {string} message
   * @param {any} [body]
   */
  constructor(status, message, body) {
    super(message);
    this.status = status;
    this.body = body;
    /** The capability and the path that a refused read needs. */
    this.needs = "";
  }
}

/** A request that a standby has redirected. The browser may not follow, because the active server is another origin. */
export class Redirected extends ApiError {
  /**
   * @param {string} message
   * @param {string | null} active The origin of the active server, if it is known.
   */
  constructor(message, active) {
    super(307, message);
    this.active = active;
  }
}

/** Return the origin of the active server, or null if it is unknown or this one. */
async function activeServer() {
  const address = (await request("GET", "sys/leader", { token: "", timeout: 10 })).leader_address;
  const origin = /^https?:\/\//.test(address) && URL.canParse(address) ? new URL(address).origin : null;
  return origin === location.origin ? null : origin;
}

/**
 * Return the URL of an API path. Refuse segments that the browser would resolve, because the result would name another path.
 * @param {string} path
 */
function url(path) {
  const segments = path.split("/");
  if (segments.some((segment, at) => segment === "." || segment === ".." || (!segment && at < segments.length - 1))) {
    throw new Error('A path cannot contain "//", or a name that is "." or "..".');
  }
  return `/v1/${segments.map(encodeURIComponent).join("/")}`;
}

/**
 * Return the server's reason for an error response, on one line.
 * @param {number} status
 * @param {any} body
 */
function reason(status, body) {
  const text = (body?.errors ?? []).join(" ").replace(/\d+ errors? occurred:|\t\* /g, "").replace(/\s+/g, " ").trim();
  const plain = PLAIN_ERRORS.find(([original]) => text.includes(original));
  if (plain) return plain[1];
  return text ? text[0].toUpperCase() + text.slice(1) : `The server responded with status ${status}.`;
}

/**
 * Send a request with the session's token, unless `options` names another or "". Return the body, or null if there is none.
 * @param {string} method
 * @param {string} path
 * @param {Options} [options]
 * @returns {Promise<any>}
 */
export async function request(method, path, { body, token = session.current()?.token, query, wrapFor, timeout = 100 } = {}) {
  if (token && !/^[!-~]+$/.test(token)) {
    throw new Error("This is not a token: it contains a space or an unusual character.");
  }
  const target = url(path) + (query ? `?${new URLSearchParams(query)}` : "");
  const headers = {
    "X-Vault-Request": "true",
    ...(token && { "X-Vault-Token": token }),
    ...(wrapFor && { "X-Vault-Wrap-TTL": wrapFor }),
    ...(body !== undefined && { "Content-Type": "application/json" }),
  };
  let response, text;
  try {
    const signal = AbortSignal.timeout(timeout * 1000);
    response = await fetch(target, { method, headers, body: JSON.stringify(body), redirect: "manual", signal });
    text = await response.text();
  } catch {
    throw new ApiError(0, "The server did not respond. Check your connection, and try again.");
  }
  if (response.type === "opaqueredirect") {
    const active = path === "sys/leader" ? null : await activeServer();
    const advice = active ? `Open the active server at ${active}/ui/.` : "Check the proxy in front of the server, or try again.";
    throw new Redirected(`This server does not serve the request itself. ${advice}`, active);
  }
  clockDifference = Date.parse(response.headers.get("Date") ?? "") - Date.now() || 0;
  let parsed = null;
  try {
    parsed = text ? parse(text) : null;
  } catch {
    throw new ApiError(0, `The response (status ${response.status}) is not from holdfast. Check the proxy in front of the server.`);
  }
  if (!response.ok) {
    const error = new ApiError(response.status, reason(response.status, parsed), parsed);
    if (method === "GET") error.needs = `${query?.list ? "list" : "read"} on ${path}`;
    throw error;
  }
  return parsed;
}

/**
 * Return the `data` of a path.
 * @param {string} path
 * @param {Options} [options]
 */
export async function read(path, options) {
  return (await request("GET", path, options))?.data;
}

/**
 * Return all names below a path, and the details that the server lists with them.
 *
 * A policy can limit the size of a page, and the response does not say so. This asks until it gets no new name.
 * @param {string} path
 * @returns {Promise<{keys: string[], key_info: Record<string, any>}>}
 */
export async function list(path) {
  const keys = new Set();
  const key_info = {};
  for (let after = "", known = -1; keys.size > known; ) {
    known = keys.size;
    const page = await orNull(read(path, { query: { list: "true", limit: "max", ...(after && { after }) } }), 404);
    for (const key of page?.keys ?? []) keys.add((after = key));
    Object.assign(key_info, page?.key_info);
  }
  return { keys: [...keys], key_info };
}

/**
 * Return true if `error` is a response with one of these statuses.
 * @param {unknown} error
 * @param {...number} statuses
 * @returns {error is ApiError}
 */
export function hasStatus(error, ...statuses) {
  return error instanceof ApiError && statuses.includes(error.status);
}

/**
 * Return true if a write that has failed with `error` may have been carried out, or may still be.
 * @param {unknown} error
 */
export function mayHaveArrived(error) {
  return error instanceof ApiError && (error.status === 0 || (error.status >= 500 && error.status !== 507));
}

/**
 * Return the result of a write. If it fails and may still have been carried out, its error begins with `sentence`.
 * @template T
 * @param {Promise<T>} pending
 * @param {string} sentence
 * @returns {Promise<T>}
 */
export function ifUnconfirmed(pending, sentence) {
  return pending.catch((error) => {
    if (mayHaveArrived(error)) error.message = `${sentence} ${error.message}`;
    throw error;
  });
}

/**
 * Return the result of a request, or null if it fails with one of these statuses.
 * @template T
 * @param {Promise<T>} pending
 * @param {...number} statuses
 * @returns {Promise<T | null>}
 */
export async function orNull(pending, ...statuses) {
  try {
    return await pending;
  } catch (error) {
    if (hasStatus(error, ...statuses)) return null;
    throw error;
  }
}

/**
 * Return true if the server accepts a token. Unlike a lookup of the token, this needs no policy.
 * @param {string} [token]
 */
export async function accepts(token) {
  return (await orNull(read("sys/internal/ui/mounts", { token, timeout: 10 }), 403)) !== null;
}

/**
 * Return a function that tells if the token has a capability on one of `paths`. If the token may not ask, it returns `unknown`.
 * @param {string[]} paths
 * @returns {Promise<(path: string, capability: string, unknown?: boolean) => boolean>}
 */
export async function permissions(paths) {
  const found = await orNull(request("POST", "sys/capabilities-self", { body: { paths } }), 403);
  return (path, capability, unknown = true) => (found ? ["root", capability].some((name) => found.data[path]?.includes(name)) : unknown);
}

/** Return the response of sys/seal-status. */
export function sealStatus() {
  return request("GET", "sys/seal-status", { token: "", timeout: 20 });
}

/** Return true if this server says that it is sealed, or has been removed from its cluster. */
export async function isOutOfService() {
  const seal = await sealStatus().catch(() => null);
  return Boolean(seal?.sealed || seal?.removed_from_cluster);
}

/** Return true if this server knows the leader, or is not part of a cluster. */
export async function hasLeader() {
  const leader = await request("GET", "sys/leader", { token: "", timeout: 10 });
  return !leader.ha_enabled || Boolean(leader.leader_address);
}

/**
 * Return the origin of a wrapping token without using it up, or null if it is not one.
 * @param {string} token
 * @returns {Promise<{creation_path: string, creation_time: string} | null>}
 */
export async function wrappedOrigin(token) {
  return (await orNull(request("POST", "sys/wrapping/lookup", { body: { token }, token: "" }), 400, 403))?.data ?? null;
}
