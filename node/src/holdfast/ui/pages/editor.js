// SPDX-License-Identifier: Apache-2.0
// The page that creates or edits a secret.

import { hasStatus } from "../api.js";
import { fill, h } from "../dom.js";
import { Conflict, Place, refuseToken } from "../kv.js";
import { merge } from "../merge.js";
import { go, guardChanges, href } from "../navigation.js";
import { VERBATIM, actionButton, announce, field, form, heading, notice, submit } from "../widgets.js";
import { breadcrumbs } from "./breadcrumbs.js";
import { Rows } from "./key-rows.js";

/** @import {Stored} from "../kv.js" */

/**
 * Return the place of a new secret.
 * @param {Place} folder
 * @param {string} typed
 */
function named(folder, typed) {
  const name = typed.trim().replace(/^\/+/, "");
  refuseToken(name);
  if (!name || name.endsWith("/")) throw new Error("Enter a name that does not end in a slash, such as app/database.");
  return folder.child(name);
}

/**
 * Return the hint about the path that a typed name results in.
 * @param {Place} folder
 * @param {string} typed
 */
function pathHint(folder, typed) {
  const name = typed.trim().replace(/^\/+/, "");
  const repeats = name.startsWith(folder.mount) ? ` The name is added to ${folder.path}, so you may want to leave that out.` : "";
  return name && `The path will be ${folder.path}${name}.${repeats}`;
}

/**
 * Return the sentence about what remains of a secret that is replaced.
 * @param {Place} secret
 */
async function whatIsKept(secret) {
  const keeps = await secret.keepsVersion();
  if (keeps === null) return "This mount keeps the previous version unless max_versions is 1, which you may not read.";
  return keeps ? "The previous version is kept." : "No version is kept, so they cannot be brought back.";
}

/**
 * Return the sentences about saving over a deleted version, or nothing if there is none that could be undeleted.
 * @param {Place} secret
 * @param {Stored | null} newest
 */
async function overDeleted(secret, newest) {
  if (!newest?.metadata || newest.data || newest.metadata.destroyed) return "";
  return `Saving stores only the keys on this page, in place of the deleted ones. ${await whatIsKept(secret)}`;
}

/**
 * Return the reason why a secret was not saved, and what saving it as a whole would do.
 * @param {Place} secret
 * @param {Stored | null} before
 * @param {Stored | null | undefined} found
 */
async function replacementText(secret, before, found) {
  const link = h("a", { href: href("secrets", secret.path) }, secret.path);
  if (found === undefined) return [`You may not read ${secret.path}. If it exists, saving replaces all its keys. `, await whatIsKept(secret)];
  if (!found?.data) {
    const effect = await overDeleted(secret, found);
    if (!before) return [link, " exists already, but its newest version is deleted. ", effect];
    const changed = found && found.metadata?.version !== before.metadata?.version;
    return [`Somebody has ${changed ? "changed this secret and then deleted it" : "deleted this secret"} since you opened it. `, effect];
  }
  const cause = before ? ["Somebody has changed ", link, " since you opened it."] : [link, " exists already."];
  return [...cause, ` Replacing it removes all its keys: ${Object.keys(found.data).join(", ")}. `, await whatIsKept(secret)];
}

/**
 * Return the editor. For a folder, it creates a secret there. With a version in the query, it begins with that version's keys.
 * @param {import("../navigation.js").Route} route
 */
export async function editPage({ path, query, left }) {
  const place = await Place.of(path);
  const before = place.isFolder ? null : await place.read();
  const version = Number(query.get("version"));
  const data = (before && version ? await place.read(version) : before)?.data;
  if (version && !data) throw new Error(`Version ${version} of ${place.path} has been deleted, or does not exist.`);
  const rows = new Rows(data ?? {});
  const name = h("input", { required: true, "data-focus": true, placeholder: "Such as app/database", ...VERBATIM });
  const fullPath = h("p", { class: "hint errors", "aria-live": "polite" });
  const conflict = h("div", { class: "errors", tabindex: -1 });
  const fields = h("fieldset", { class: "card panel" },
    place.isFolder && [field("Name", name), fullPath], rows.element, h("div", {}, rows.addButton));
  name.addEventListener("input", () => {
    fill(conflict); // Its button would replace the secret of the earlier name.
    fill(fullPath, pathHint(place, name.value));
  });
  const base = version ? null : before?.data; // Without it, a save replaces the whole secret.
  let saved = rows.fingerprint();
  if (!left.aborted) guardChanges(() => rows.fingerprint() !== saved);

  /** @type {(text: import("../dom.js").Content, label: string, again: () => Promise<void>) => void} */
  const ask = (text, label, again) => {
    if (left.aborted) throw new Error("The editor is closed.");
    fill(conflict, notice("problem", h("p", {}, "Your changes are not saved. ", text), actionButton(label, conflict, again)));
    conflict.focus();
    conflict.scrollIntoView({ block: "nearest" });
  };

  /**
   * Store the rows, or ask the user about a conflict. Return true if they are stored.
   * @param {Place} secret
   * @param {Stored | null | undefined} expected
   * @param {string[]} overruled The keys whose values in `expected` the user has agreed to replace.
   * @returns {Promise<boolean>}
   */
  const store = async (secret, expected, overruled) => {
    const mine = rows.data();
    const { data, conflicts } = base && expected?.data ? merge(base, mine, expected.data) : { data: mine, conflicts: [] };
    if (conflicts.some((key) => !overruled.includes(key))) {
      ask(`Somebody has changed this secret since you opened it. You both changed: ${conflicts.join(", ")}. ` +
        "Saving yours replaces their changes to those keys, and keeps the others.", "Save mine anyway", () => save(secret, expected, conflicts));
      return false;
    }
    if (!Object.keys(data).length) throw new Error("Somebody has removed the other keys, and a secret needs at least one.");
    try {
      await secret.write(data, expected);
      return true;
    } catch (error) {
      if (!(error instanceof Conflict)) throw error;
      const { found } = error;
      if (base && found?.data) return store(secret, found, []);
      const label = found === undefined || found?.data ? "Replace the whole secret" : "Save mine anyway";
      ask(await replacementText(secret, before, found), label, () => save(secret, found));
      return false;
    }
  };

  /** @type {(secret: Place, expected: Stored | null | undefined, overruled?: string[]) => Promise<void>} */
  const save = async (secret, expected, overruled = []) => {
    fill(conflict);
    fields.disabled = true; // Anything typed from now on would not be saved.
    try {
      if (!(await store(secret, expected, overruled))) return;
    } catch (error) {
      if (left.aborted) announce(`${secret.path} ${hasStatus(error, 0) ? "may not have been" : "was not"} saved`);
      if (hasStatus(error, 403)) error.message = `You may not write ${secret.path}. Your changes are not saved.`;
      throw error;
    } finally {
      fields.disabled = false;
    }
    saved = rows.fingerprint();
    announce(left.aborted ? `${secret.path} is saved` : "Saved");
    if (!left.aborted) go(href("secrets", secret.path));
  };

  const warning = version > 0 && before?.data
    ? `Saving replaces all keys of the newest version: ${Object.keys(before.data).join(", ")}. ${await whatIsKept(place)}`
    : await overDeleted(place, before);
  return [
    breadcrumbs(place),
    heading(place.isFolder ? `New secret in ${place.path}` : `${before ? "Edit" : "Create"} ${place.path}`),
    before?.metadata && h("p", { class: "hint" }, version > 0 && `These are the keys of version ${version}. `, "Saving creates a new version."),
    warning && notice("warning", warning),
    form(() => save(place.isFolder ? named(place, name.value) : place, before),
      fields,
      conflict,
      h("div", { class: "buttons" }, submit("Save"), h("a", { class: "button", href: href("secrets", place.path) }, "Cancel"))),
  ];
}
