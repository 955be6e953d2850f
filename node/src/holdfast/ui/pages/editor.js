// SPDX-License-Identifier: Apache-2.0
// The page that creates or edits a secret.

import { hasStatus } from "../api.js";
import { fill, h } from "../dom.js";
import { Conflict, Place, refuseToken } from "../kv.js";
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
 * Return the reason why a secret was not saved.
 * @param {string} path
 * @param {Stored | null} before
 * @param {Stored | null | undefined} found
 */
function conflictText(path, before, found) {
  if (found === undefined) return `You may not read ${path}. If it exists, saving replaces all its keys.`;
  if (!before) return found?.data ? `${path} exists already.` : `${path} exists already, but its newest version is deleted.`;
  return `Somebody has ${found?.data ? "changed" : "deleted"} this secret since you opened it.`;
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
  const conflict = h("div", { class: "errors" });
  const fields = h("fieldset", { class: "card panel" }, place.isFolder && field("Name", name), rows.element, h("div", {}, rows.addButton));
  name.addEventListener("input", () => fill(conflict)); // Its button would replace the secret of the earlier name.
  let saved = rows.fingerprint();
  if (!left.aborted) guardChanges(() => rows.fingerprint() !== saved);

  /** @type {(secret: Place, expected: Stored | null | undefined) => Promise<void>} */
  const save = async (secret, expected) => {
    fill(conflict);
    fields.disabled = true; // Anything typed from now on would not be saved.
    try {
      await secret.write(rows.data(), expected);
    } catch (error) {
      if (left.aborted) announce(`${secret.path} was not saved`);
      if (hasStatus(error, 403)) error.message = `You may not write ${secret.path}. Your changes are not saved.`;
      if (!(error instanceof Conflict)) throw error;
      return fill(conflict, notice("problem",
        h("p", {}, conflictText(secret.path, before, error.found), " Your changes are not saved."),
        actionButton("Save mine anyway", conflict, () => save(secret, error.found))));
    } finally {
      fields.disabled = false;
    }
    saved = rows.fingerprint();
    announce(left.aborted ? `${secret.path} is saved` : "Saved");
    if (!left.aborted) go(href("secrets", secret.path));
  };

  return [
    breadcrumbs(place),
    heading(place.isFolder ? `New secret in ${place.path}` : `${before ? "Edit" : "Create"} ${place.path}`),
    before?.metadata && h("p", { class: "hint" },
      version > 0 && `These are the keys of version ${version}. `, `Saving creates version ${before.metadata.version + 1}.`),
    form(() => save(place.isFolder ? named(place, name.value) : place, before),
      fields,
      conflict,
      h("div", { class: "buttons" }, submit("Save"), h("a", { class: "button", href: href("secrets", place.path) }, "Cancel"))),
  ];
}
