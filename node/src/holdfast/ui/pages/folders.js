// SPDX-License-Identifier: Apache-2.0
// The pages that list mounts and folders.

import * as api from "../api.js";
import { h } from "../dom.js";
import { Place, TYPES, refuseToken } from "../kv.js";
import { go, href } from "../navigation.js";
import { VERBATIM, empty, form, heading, links, table } from "../widgets.js";
import { breadcrumbs } from "./breadcrumbs.js";
import { otherSpelling, secretPage } from "./secret.js";

/** @type {Record<string, string>} The engines that have no secrets to browse, by type. */
const KEY_ENGINES = { pki: "PKI certificates", ssh: "SSH certificates", transit: "Transit encryption" };

/**
 * Create the field for typing a path, for users who may not list the folders above their secrets.
 * @param {string} value
 */
function pathForm(value) {
  const path = h("input", { value, "aria-label": "Path", placeholder: "Path of a secret or folder, such as secret/app", ...VERBATIM });
  const open = async () => {
    const typed = path.value.trim().replace(/^\/+/, "");
    refuseToken(typed);
    go(href("secrets", typed && (await Place.of(typed)).path)); // A password pasted here by mistake does not reach the address bar.
  };
  return form(open, h("div", { class: "inline" }, path, h("button", {}, "Open")));
}

async function mountsPage() {
  /** @type {[string, any][]} */
  const mounts = Object.entries((await api.read("sys/internal/ui/mounts")).secret);
  const entries = mounts.filter(([, mount]) => TYPES.includes(mount.type)).map(([name, mount]) => {
    const note = mount.type === "cubbyhole"
      ? "Private to your token, and deleted with it"
      : mount.description || `KV version ${mount.options?.version ?? 1}`;
    return { name, href: href("secrets", name), kind: "folder", note };
  });
  entries.sort((a, b) => Number(a.name === "cubbyhole/") - Number(b.name === "cubbyhole/") || a.name.localeCompare(b.name));
  const others = mounts.filter(([, mount]) => mount.type in KEY_ENGINES).sort(([a], [b]) => a.localeCompare(b));
  const rows = others.map(([name, mount]) => [name, KEY_ENGINES[mount.type], mount.description]);
  return [
    heading("Secrets", h("a", { class: "button", href: href("unwrap") }, "Open a shared secret")),
    pathForm(""),
    links(entries, "Your policies give you access to no secrets."),
    rows.length > 0 && h("h2", {}, "Engines for the command line and the API"),
    rows.length > 0 && table(["Path", "Engine", "Description"], rows),
  ];
}

/** @param {Place} place */
async function folderPage(place) {
  const names = await api.orNull(place.names(), 403);
  const entries = names?.map((name) => ({ name, href: href("secrets", place.path + name), kind: name.endsWith("/") ? "folder" : "secret" }));
  entries?.sort((a, b) => a.kind.localeCompare(b.kind));
  return [
    breadcrumbs(place),
    heading(place.path, h("a", { class: "button primary", href: href("edit", place.path) }, "New secret")),
    pathForm(place.path),
    entries ? links(entries, "This folder is empty.") : empty("You may not list this folder. Type the path of a secret or folder above."),
  ];
}

/**
 * Return true if the token can see a secret's name in its folder.
 * @param {Place} place
 */
async function isListed(place) {
  const folder = new Place(place.mount, place.folder.slice(place.mount.length), place.versioned);
  return Boolean((await api.orNull(folder.names(), 403))?.includes(place.path.slice(place.folder.length)));
}

/**
 * Return the page of the mounts, a folder or a secret. A folder's path may lack its last slash.
 * @param {import("../navigation.js").Route} route
 */
export async function secretsPage({ path, query }) {
  if (!path) return mountsPage();
  const place = await Place.of(path);
  if (place.isFolder) return folderPage(place);
  const newest = await place.readIfAllowed();
  if (!newest) {
    const below = await api.orNull(place.child("/").names(), 403);
    // A secret that the token may not read can have the name of a folder.
    if (below?.length && (newest === null || !(await isListed(place)))) return folderPage(place.child("/"));
  }
  if (newest !== undefined) return secretPage(place, newest, Number(query.get("version")));
  return [
    breadcrumbs(place),
    heading(place.path),
    pathForm(place.path),
    empty("You may not read this secret. That needs the capability read on ", h("code", {}, place.at("data")), ".", otherSpelling(place)),
  ];
}
