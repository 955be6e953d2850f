// SPDX-License-Identifier: Apache-2.0
// The three ways to sign in, and signing out.

import * as api from "./api.js";
import * as session from "./session.js";

const PENDING = "holdfast.login";
const CALLBACK = /^\/ui\/vault\/auth\/.+\/oidc\/callback$/;
const USERNAME = /^\w([\w.-]*\w)?$/; // The server has no login path for any other name.

/**
 * Begin a session. A token from a login is revoked at sign-out, and one that the user has entered is not.
 * @param {string} token
 * @param {boolean} fromLogin
 */
async function begin(token, fromLogin) {
  const own = await api.orNull(api.read("auth/token/lookup-self", { token }), 403);
  if (!own && !(await api.accepts(token))) throw new Error("The server does not accept this token. It may have expired.");
  session.begin({ token, fromLogin, expires: own?.expire_time, name: own?.meta?.username ?? own?.display_name ?? "token" });
}

/** @param {string} token */
export async function withToken(token) {
  if (!token) throw new Error("Enter a token.");
  // Any request with a wrapping token would use it up.
  if (await api.wrappedOrigin(token)) throw new Error('This token is for a shared secret. Choose "Open a shared secret" below.');
  return begin(token, false);
}

/**
 * Send a request to an auth method, without a token.
 * @param {string} mount
 * @param {string} path
 * @param {unknown} body
 */
function post(mount, path, body) {
  return api.request("POST", `auth/${mount}/${path}`, { body, token: "" }).catch((error) => {
    const reason = error.message.replace(/\.$/, "");
    if (api.hasStatus(error, 400)) error.message = `${reason}. The mount path is ${mount}, which you can change under Options.`;
    if (api.hasStatus(error, 403, 404)) error.message = `${reason}. The mount path (${mount}) may be wrong, or your account locked or disabled.`;
    throw error;
  });
}

/**
 * @param {string} mount
 * @param {string} username
 * @param {string} password
 */
export async function withPassword(mount, username, password) {
  if (!USERNAME.test(username)) throw new Error("Invalid username or password");
  const { auth } = await post(mount, `login/${username}`, { password });
  await begin(auth.client_token, true);
}

/**
 * Send the browser to the OpenID provider, which returns it to the callback address.
 * @param {string} mount
 * @param {string} role
 */
export async function withProvider(mount, role) {
  const nonce = crypto.getRandomValues(new Uint32Array(4)).join("-");
  const callback = `${location.origin}/ui/vault/auth/${mount}/oidc/callback`;
  const address = (await post(mount, "oidc/auth_url", { role, redirect_uri: callback, client_nonce: nonce })).data.auth_url;
  if (!address) throw new Error(`The role does not allow a sign-in from here. Add ${callback} to its allowed_redirect_uris.`);
  const target = new URL(address);
  if (!["https:", "http:"].includes(target.protocol)) throw new Error("The provider's address is not a web address.");
  sessionStorage.setItem(PENDING, JSON.stringify({ mount, nonce, state: target.searchParams.get("state"), page: location.hash }));
  location.assign(target);
}

/** Finish the sign-in if the provider has just returned the browser. Only a sign-in that this tab began is accepted. */
export async function finishAtCallback() {
  if (!CALLBACK.test(location.pathname)) return;
  const query = new URLSearchParams(location.search);
  const pending = JSON.parse(sessionStorage.getItem(PENDING) ?? "null");
  sessionStorage.removeItem(PENDING);
  history.replaceState(null, "", `/ui/${pending?.page ?? ""}`);
  if (!pending || pending.state !== query.get("state")) throw new Error("This sign-in did not begin in this tab. Sign in again.");
  const reason = [query.get("error"), query.get("error_description")].filter(Boolean).join(": ");
  if (query.has("error")) throw new Error(`The provider has refused the sign-in: ${reason}`);
  const parameters = { state: pending.state, code: query.get("code") ?? "", client_nonce: pending.nonce };
  const response = await api.request("GET", `auth/${pending.mount}/oidc/callback`, { query: parameters, token: "" });
  await begin(response.auth.client_token, true);
}

/**
 * End the session at once, and then revoke its token if it is from a login.
 *
 * "refused" means that the server rejects a token before its end. It does not say if that is for good.
 * @returns {Promise<"done" | "refused" | "failed">}
 */
export async function signOut() {
  const { token, fromLogin, expires } = session.current() ?? {};
  session.end();
  try {
    if (fromLogin) await api.request("POST", "auth/token/revoke-self", { token, timeout: 10 });
    return "done";
  } catch (error) {
    if (!api.hasStatus(error, 403) || (await api.accepts(token).catch(() => true))) return "failed";
    return expires && Date.parse(expires) <= api.serverTime() + 2000 ? "done" : "refused";
  }
}
