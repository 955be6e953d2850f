// SPDX-License-Identifier: Apache-2.0
// The read-only pages of policies, auth methods, groups and entities.

import * as api from "../api.js";
import { h } from "../dom.js";
import { dateTime, duration } from "../format.js";
import { asText } from "../json.js";
import { href } from "../navigation.js";
import { empty, facts, heading, links, tabs } from "../widgets.js";

/** @import {Content} from "../dom.js" */

/** @type {Record<string, string>} The folder in which each auth method lists its users or roles. */
const ROLES = { userpass: "users", approle: "role", cert: "certs", token: "roles", jwt: "role", oidc: "role", kubernetes: "role" };

/** @type {Record<string, string>} The fields whose items have a page of their own, and its section. */
const LINKED = {
  policies: "policies",
  token_policies: "policies",
  member_entity_ids: "entities",
  member_group_ids: "groups",
  parent_group_ids: "groups",
  group_ids: "groups",
};

/**
 * Return the name of a group or an entity. An entity with a generated name is better known by its first alias.
 * @param {{name: string, aliases?: {name: string}[]}} object
 */
function label({ name, aliases }) {
  return name.startsWith("entity_") && aliases?.length ? `${aliases[0].name} (${name})` : name;
}

/**
 * Return the names of the groups or entities by ID. It is empty if the token may not list them.
 * @param {"group" | "entity"} kind
 * @returns {Promise<[string, string][]>}
 */
async function names(kind) {
  const found = await api.orNull(api.list(`identity/${kind}/id`), 403);
  return Object.entries(found?.key_info ?? {}).map(([id, object]) => [id, label(object)]);
}

/**
 * Return the text for the value of a field, or for one item of a list.
 * @param {string} name
 * @param {any} value
 */
function text(name, value) {
  if (name.endsWith("_time")) return dateTime(value);
  if (/(ttl|period)$/.test(name) && typeof value === "number" && value > 0) return `${value} (${duration(value)})`;
  if (name.startsWith("alias") && value.mount_path) return `${value.name} at ${value.mount_path}`;
  return asText(value);
}

/**
 * Show the fields of an object that are not empty, under the names that holdfast_config uses.
 * @param {string} title
 * @param {Record<string, any>} object
 * @param {Map<string, string>} [known] Names by ID.
 */
function fields(title, object, known) {
  const item = (/** @type {string} */ name, /** @type {any} */ value) => LINKED[name]
    ? h("a", { href: href("access", `${LINKED[name]}/${value}`) }, known?.get(value) ?? value)
    : h("span", { class: "value" }, text(name, value));
  const set = Object.entries(object).filter(([, value]) => value !== "" && (typeof value !== "object" || Object.keys(value ?? {}).length));
  const items = (/** @type {string} */ name, /** @type {any} */ value) => [value].flat().map((one) => item(name, one));
  return [h("h2", {}, title), facts(set.map(([name, value]) => [name, h("span", { class: "items" }, items(name, value))]))];
}

/** @param {string} name */
async function policies(name) {
  if (name) {
    const { policy } = await api.read(`sys/policies/acl/${name}`);
    const withoutText = name === "root" ? "This policy is built in, and allows everything." : "This policy has no text.";
    return [h("h2", {}, name), policy ? h("pre", { class: "card" }, policy.trim()) : empty(withoutText)];
  }
  const { keys } = await api.list("sys/policies/acl");
  return links(keys.map((name) => ({ name, href: href("access", `policies/${name}`) })), "There are no policies.");
}

/** @param {string} path A mount's path, followed by the name of a user or role if one is wanted. */
async function authMethods(path) {
  const mounts = await api.read("sys/auth");
  const mount = Object.keys(mounts).find((one) => path.startsWith(one));
  if (!mount) {
    const entry = (/** @type {string} */ name) =>
      ({ name, href: href("access", `auth/${name}`), note: [mounts[name].type, mounts[name].description].filter(Boolean).join(", ") });
    return links(Object.keys(mounts).sort().map(entry), "There are no auth methods.");
  }
  const kind = ROLES[mounts[mount].type];
  if (!kind) return empty(`This page cannot show the roles of an auth method of the type ${mounts[mount].type}.`);
  const name = path.slice(mount.length);
  if (name) return fields(`${name} in ${mount}`, await api.read(`auth/${mount}${kind}/${name}`));
  const { keys } = await api.list(`auth/${mount}${kind}`);
  return [
    h("h2", {}, `${kind === "users" ? "Users" : "Roles"} of ${mount}`),
    h("p", { class: "hint" }, "Its accessor, for templated policies, is ", h("code", {}, mounts[mount].accessor), "."),
    links(keys.map((name) => ({ name, href: href("access", `auth/${mount}${name}`) })), "There are none."),
  ];
}

/**
 * @param {"group" | "entity"} kind
 * @param {string} section
 * @param {string} id
 */
async function identities(kind, section, id) {
  if (id) {
    const pending = [names("group"), kind === "group" ? names("entity") : []];
    const [object, ...known] = await Promise.all([api.read(`identity/${kind}/id/${id}`), ...pending]);
    const { name, direct_group_ids, inherited_group_ids, namespace_id, modify_index, ...rest } = object;
    return fields(label(object), rest, new Map(known.flat()));
  }
  const found = await api.list(`identity/${kind}/id`);
  const entries = Object.entries(found.key_info ?? {}).map(([id, object]) => ({
    name: label(object),
    href: href("access", `${section}/${id}`),
    note: kind === "group" ? `Entities that are direct members: ${object.num_member_entities}` : undefined,
  }));
  return links(entries.sort((a, b) => a.name.localeCompare(b.name)), `There are no ${section}.`);
}

/** @type {{key: string, name: string, content: (rest: string) => Promise<Content>}[]} */
const SECTIONS = [
  { key: "policies", name: "Policies", content: policies },
  { key: "auth", name: "Auth methods", content: authMethods },
  { key: "groups", name: "Groups", content: (id) => identities("group", "groups", id) },
  { key: "entities", name: "Entities", content: (id) => identities("entity", "entities", id) },
];

/** @param {import("../navigation.js").Route} route */
export async function accessPage({ path }) {
  const [key, ...rest] = path.split("/");
  const section = SECTIONS.find((one) => one.key === key) ?? SECTIONS[0];
  const content = await section.content(rest.join("/")).catch((error) => {
    if (!api.hasStatus(error, 403, 404)) throw error;
    return empty(error.status === 403 ? `Your policies do not allow you to see this. That needs the capability ${error.needs}.` : "This does not exist.");
  });
  return [
    heading("Access"),
    h("p", { class: "hint" }, "To change these, edit ", h("code", {}, "holdfast_config"), " in the inventory and run the playbook configure."),
    tabs("Access", SECTIONS.map((one) => ({ name: one.name, href: href("access", one.key), current: one === section }))),
    ...[content].flat(),
  ];
}
