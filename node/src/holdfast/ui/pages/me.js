// SPDX-License-Identifier: Apache-2.0
// The page about the user's own token and permissions.

import * as api from "../api.js";
import { fill, h } from "../dom.js";
import { dateTime, duration } from "../format.js";
import { Place } from "../kv.js";
import { go, repeat } from "../navigation.js";
import * as session from "../session.js";
import { VERBATIM, actionButton, announce, badge, copyButton, empty, facts, form, heading, table } from "../widgets.js";

/** @param {string[]} names */
function badges(names) {
  return h("span", { class: "badges" }, names.length ? names.map((name) => badge("neutral", name)) : "None");
}

/**
 * Return the names of groups. A group that the token may not read keeps its ID.
 * @param {string[]} ids
 */
async function groupNames(ids) {
  if (!ids.length) return [];
  const paths = ids.map((id) => `identity/group/id/${id}`);
  const may = await api.permissions(paths);
  const groups = await Promise.all(paths.map((path) => (may(path, "read") ? api.orNull(api.read(path), 403, 404) : null)));
  return groups.map((group, at) => group?.name ?? ids[at]);
}

/**
 * Return the API paths to check for a typed path. Policies name a KV version 2 secret by its data and metadata paths.
 * @param {string} path
 */
async function pathsToCheck(path) {
  const place = await Place.of(path).catch(() => null);
  const isApiPath = !place?.versioned || /^(data|metadata|delete|undelete|destroy|subkeys)\/|^config$/.test(place.name);
  return isApiPath ? [path] : [place.at("data"), place.at("metadata")];
}

function permissionForm() {
  const path = h("input", { required: true, "aria-label": "Path", placeholder: "A path, such as secret/app or sys/metrics", ...VERBATIM });
  const result = h("div", { class: "errors", "aria-live": "polite" });
  const check = async () => {
    const paths = await pathsToCheck(path.value.trim().replace(/^\/+(v1\/)?/, ""));
    const { data } = await api.request("POST", "sys/capabilities-self", { body: { paths } });
    const shown = (/** @type {string[]} */ names) =>
      names.includes("deny") ? badge("problem", "No access") : names.includes("root") ? badge("good", "Everything") : badges(names);
    fill(result, table(["API path", "You may"], paths.map((one) => [h("code", {}, one), shown(data[one])])));
  };
  return form(check, h("div", { class: "inline" }, path, h("button", {}, "Check")), result);
}

/**
 * Show how long a token is valid, and keep that current.
 * @param {{ttl: number, expire_time: string}} own
 * @param {AbortSignal} left
 */
function timeLeft({ ttl, expire_time }, left) {
  const end = Date.now() + ttl * 1000;
  const shown = h("span");
  const draw = () => {
    const seconds = Math.round((end - Date.now()) / 1000);
    shown.textContent = seconds > 0 ? `${duration(seconds)}, until ${dateTime(expire_time)}` : `None since ${dateTime(expire_time)}`;
  };
  draw();
  repeat(1000, left, draw);
  return shown;
}

/**
 * Return the sentence about what signing out does to the token.
 * @param {string} type
 * @param {boolean} fromLogin
 */
function afterSignOut(type, fromLogin) {
  if (type === "batch") return "Signing out cannot revoke this token, because it is a batch token. It is valid until it expires.";
  return fromLogin ? "Signing out revokes this token, also where you have pasted it." : "Signing out does not revoke a token that you entered.";
}

/** @param {import("../navigation.js").Route} route */
export async function mePage({ left }) {
  const { token, fromLogin } = /** @type {session.Session} */ (session.current());
  const own = await api.orNull(api.read("auth/token/lookup-self"), 403);
  const copy = copyButton("token", token, "Copy token");
  if (!own) return [heading("Me", copy), empty("Your token may not look itself up. The policy default allows that.")];

  const entity = own.entity_id ? await api.orNull(api.read(`identity/entity/id/${own.entity_id}`), 403, 404) : null;
  const errors = h("div", { class: "errors" });
  const renew = async () => {
    const before = await api.read("auth/token/lookup-self");
    const { auth, warnings } = await api.request("POST", "auth/token/renew-self");
    // At the maximum TTL, the server reports success with a warning.
    if (warnings?.length && auth.lease_duration <= before.ttl + 1) {
      throw new Error("This token cannot be extended, because it has reached its maximum lifetime. Sign in again for a new one.");
    }
    announce(`Your token is valid for ${duration(auth.lease_duration)}`);
    go();
  };
  return [
    heading("Me", own.renewable && actionButton("Renew", errors, renew), copy),
    errors,
    facts([
      ["Signed in as", own.display_name],
      ["Time left", own.expire_time ? timeLeft(own, left) : "This token does not expire"],
      ["Uses left at this lookup", own.num_uses ? Math.max(own.num_uses, 0) : null],
      ["Policies", badges([...new Set([...(own.policies ?? []), ...(own.identity_policies ?? [])])].sort())],
      ["Entity", entity?.name ?? (own.entity_id || null)],
      ["Groups", entity && badges(await groupNames(entity.group_ids ?? []))],
    ]),
    h("p", { class: "hint" }, afterSignOut(own.type, fromLogin)),
    h("h2", {}, "What may I do?"),
    permissionForm(),
  ];
}
