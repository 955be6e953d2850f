// SPDX-License-Identifier: Apache-2.0
// The page about the user's own token and permissions.

import * as api from "../api.js";
import { fill, h } from "../dom.js";
import { dateTime, duration } from "../format.js";
import { Place, refuseToken } from "../kv.js";
import { go, repeat } from "../navigation.js";
import * as session from "../session.js";
import { VERBATIM, actionButton, announce, badge, copyButton, empty, facts, form, heading, notice, table } from "../widgets.js";

const NOT_RENEWED = "This token can no longer be renewed, for example because the policies of its user or role have changed. " +
  "It is valid until it expires. Sign in again for a new one.";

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
 * Return the path in what the user has typed, which may be the address of a request.
 * @param {string} typed
 */
async function pathIn(typed) {
  const path = typed.trim().replace(/^https?:\/\/[^/]+/, "").replace(/\?\w+=.*/, "");
  const mounts = path.startsWith("v1/") ? Object.keys((await api.read("sys/internal/ui/mounts")).secret) : [];
  return mounts.some((mount) => path.startsWith(mount)) ? path : path.replace(/^\/*(v1\/)?/, "");
}

/**
 * Return the API paths to check for a typed path. The `optional` ones are shown only if they give some access.
 *
 * Policies name a KV version 2 secret by its data and metadata paths. A name such as "config" can also be an API path.
 * @param {string} path
 */
async function pathsToCheck(path) {
  const place = await Place.of(path).catch(() => null);
  if (!place?.versioned) return { paths: [place?.path ?? path], optional: [] };
  const ofSecret = place.isFolder ? [place.at("metadata")] : [place.at("data"), place.at("metadata")];
  if (/^(data|(detailed-)?metadata|delete|undelete|destroy|subkeys)\//.test(place.name)) return { paths: [path], optional: ofSecret };
  return { paths: ofSecret, optional: /^(config|(detailed-)?metadata)$/.test(place.name) ? [path] : [] };
}

/**
 * Judge some of the requests to an API path, by the capabilities that the token has there.
 * @param {string} path
 * @param {string[]} names The capabilities of the requests.
 * @param {string[]} granted
 */
async function judge(path, names, granted) {
  const help = await api.request("GET", path, { query: { help: "1" } });
  const used = names.filter((name) => help.capabilities?.includes(name) ?? true); // An older leader does not list them.
  const usable = used.filter((name) => granted.includes(name));
  const hasSudo = granted.includes("sudo");
  const lackSudo = usable.filter((name) => help.needs_sudo?.includes(name === "create" ? "update" : name) && !hasSudo);
  const allowed = used.filter((name) => help.needs_no_policy?.includes(name) || (usable.includes(name) && !lackSudo.includes(name)));
  const lacksUpdate = granted.includes("create") && !used.includes("create") && used.includes("update") && !granted.includes("update");
  return { allowed: hasSudo && allowed.length ? [...allowed, "sudo"] : allowed, lackSudo, lacksUpdate };
}

/**
 * Return the capabilities with which requests to an API path succeed, and what the token lacks to use its others.
 * @param {string} path
 */
async function access(path) {
  // The server checks a list request with a final slash. Below sys/ and auth/, it checks other requests without one.
  const folder = path.replace(/\/?$/, "/");
  const single = /^(sys|auth)\/./.test(path) ? folder.slice(0, -1) : path;
  const { data } = await api.request("POST", "sys/capabilities-self", { body: { paths: [single, folder] } });
  if (data[single].includes("root")) return { allowed: ["root"], lackSudo: [], lacksUpdate: false };
  const writes = path === folder ? [] : ["create", "update"]; // A write with a final slash is always refused.
  const [others, lists] = await Promise.all([
    judge(single, ["read", "patch", "delete", ...writes], data[single]),
    judge(folder, ["list", "scan"], data[folder]),
  ]);
  const allowed = [...new Set([...others.allowed, ...lists.allowed])].sort();
  return { allowed, lackSudo: [...others.lackSudo, ...lists.lackSudo], lacksUpdate: others.lacksUpdate && !allowed.includes("update") };
}

/** @param {Awaited<ReturnType<typeof access>>} found */
function accessCell({ allowed, lackSudo, lacksUpdate }) {
  if (allowed.includes("root")) return badge("good", "Everything");
  return [
    allowed.length ? badges(allowed) : badge("problem", "No access"),
    lackSudo.length > 0 && h("p", { class: "hint" }, `To ${lackSudo.join(" or ")} this path, you also need the capability sudo.`),
    lacksUpdate && h("p", { class: "hint" }, "To write to this path, you need the capability update, not create."),
  ];
}

function permissionForm() {
  const path = h("input", { required: true, "aria-label": "Path", placeholder: "A path, such as secret/app or sys/metrics", ...VERBATIM });
  const result = h("div", { class: "errors", "aria-live": "polite" });
  const check = async () => {
    fill(result);
    const typed = await pathIn(path.value);
    refuseToken(typed);
    if (!typed) throw new Error("Enter a path.");
    const { paths, optional } = await pathsToCheck(typed);
    const rows = await Promise.all([...paths, ...optional].map(async (one) => ({ one, found: await access(one) })));
    const shown = rows.filter(({ one, found }) => paths.includes(one) || found.allowed.length);
    fill(result, table(["API path", "You may"], shown.map(({ one, found }) => [h("code", {}, one), accessCell(found)])));
  };
  return form(check, h("div", { class: "inline" }, path, h("button", {}, "Check")), result);
}

/**
 * Show how long a token is valid, and keep that current.
 * @param {{end: number, expire_time: string}} expiry It changes with each lookup. `end` is on the browser's clock.
 * @param {AbortSignal} left
 */
function timeLeft(expiry, left) {
  const shown = h("span");
  const draw = () => {
    const { end, expire_time } = expiry;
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
  const expiry = { end: 0, expire_time: "" };
  const lookUp = async () => {
    const found = await api.read("auth/token/lookup-self");
    expiry.end = Date.now() + found.ttl * 1000;
    expiry.expire_time = found.expire_time;
    session.setExpiry(token, found.expire_time);
    return found;
  };
  const own = await api.orNull(lookUp(), 403);
  const copy = copyButton("token", token, "Copy token");
  if (!own) return [heading("Me", copy), empty("Your token may not look itself up. The policy default allows that.")];

  const entity = own.entity_id ? await api.orNull(api.read(`identity/entity/id/${own.entity_id}`), 403, 404) : null;
  const errors = h("div", { class: "errors" });
  const renew = async () => {
    const before = await lookUp();
    session.setExpiry(token, null); // It is unknown if the response is lost.
    const renewal = api.request("POST", "auth/token/renew-self", { body: { extend_only: true } });
    const { auth, warnings } = await api.ifUnconfirmed(renewal, "Your token may have been renewed.").catch((error) => {
      throw api.hasStatus(error, 400) ? new Error(NOT_RENEWED) : error;
    });
    const after = await lookUp();
    // At the maximum TTL, the server reports success with a warning.
    if (warnings?.length && auth.lease_duration <= before.ttl + 1) {
      throw new Error("This token cannot be extended, because it has reached its maximum lifetime. Sign in again for a new one.");
    }
    if (after.expire_time === before.expire_time) {
      return fill(errors, notice("neutral", "Your token is unchanged, because it has more time left than a renewal gives."));
    }
    announce(`Your token is valid for ${duration(auth.lease_duration)}`);
    go();
  };
  return [
    heading("Me", own.renewable && actionButton("Renew", errors, renew), copy),
    errors,
    facts([
      ["Signed in as", own.display_name],
      ["Time left", own.expire_time ? timeLeft(expiry, left) : "This token does not expire"],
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
