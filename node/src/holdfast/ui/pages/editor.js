// SPDX-License-Identifier: Apache-2.0
// The page that creates or edits a secret.

import { hasStatus, orNull } from "../api.js";
import { fill, h } from "../dom.js";
import { asText, parse } from "../json.js";
import { Conflict, Place } from "../kv.js";
import { go, guardChanges, href } from "../navigation.js";
import { VERBATIM, actionButton, announce, field, form, heading, notice, submit } from "../widgets.js";
import { breadcrumbs } from "./breadcrumbs.js";

/** @import {Stored} from "../kv.js" */

/** The fields for one key. Browsers change line endings in fields, so a field that the user has not changed keeps what was stored. */
class Row {
  /**
   * @param {[string, unknown] | null} stored
   * @param {(row: Row) => void} remove
   */
  constructor(stored, remove) {
    this.stored = stored;
    this.key = h("input", { "aria-label": "Key", placeholder: "Key", ...VERBATIM });
    this.value = h("textarea", { "aria-label": "Value", placeholder: "Value", rows: 1, ...VERBATIM });
    this.type = h("select", { "aria-label": "Type" }, h("option", {}, "Text"), h("option", {}, "JSON"));
    if (stored) {
      this.key.value = stored[0];
      this.value.value = asText(stored[1]);
      this.type.value = typeof stored[1] === "string" ? "Text" : "JSON";
    }
    this.initial = { key: this.key.value, value: this.value.value, type: this.type.value };
    const removal = h("button", { type: "button", click: () => remove(this) }, "Remove");
    this.element = h("div", { class: "row", role: "group", "aria-label": stored?.[0] || "New key" }, this.key, this.value, this.type, removal);
  }

  /**
   * Return the key and the value, or null for a new row that was left empty.
   * @returns {[string, unknown] | null}
   */
  entry() {
    const { stored, initial } = this;
    if (!stored && !this.key.value && !this.value.value) return null;
    const keptKey = stored && this.key.value === initial.key;
    const key = keptKey ? stored[0] : this.key.value.trim();
    if (!key && !keptKey) throw new Error("Every value needs a key.");
    if (stored && this.value.value === initial.value && this.type.value === initial.type) return [key, stored[1]];
    try {
      return [key, this.type.value === "JSON" ? parse(this.value.value) : this.value.value];
    } catch {
      throw new Error(`The value of ${key} is not valid JSON. Correct it, or change its type to Text.`);
    }
  }
}

/** The rows of a secret. */
class Rows {
  /** @param {Record<string, unknown>} data */
  constructor(data) {
    /** @type {Set<Row>} */
    this.rows = new Set();
    this.element = h("div", { class: "rows masked" });
    this.addButton = h("button", { type: "button", click: () => this.add(null).key.focus() }, "Add a key");
    for (const entry of Object.entries(data)) this.add(entry);
    if (!this.rows.size) this.add(null);
  }

  /** @param {[string, unknown] | null} stored */
  add(stored) {
    const row = new Row(stored, () => {
      this.rows.delete(row);
      row.element.remove();
      this.addButton.focus();
    });
    this.rows.add(row);
    this.element.append(row.element);
    return row;
  }

  /** Return a text that differs whenever a field has changed. */
  fingerprint() {
    return JSON.stringify([...this.rows].map((row) => [row.key.value, row.value.value, row.type.value]));
  }

  data() {
    const entries = [...this.rows].map((row) => row.entry()).filter((entry) => entry !== null);
    const repeated = entries.find(([key], at) => entries.findIndex(([other]) => other === key) < at);
    if (repeated) throw new Error(`The key ${repeated[0]} is there twice. Rename or remove one.`);
    if (!entries.length) throw new Error("A secret needs at least one key.");
    return Object.fromEntries(entries);
  }
}

/**
 * Return the place of a new secret.
 * @param {Place} folder
 * @param {string} typed
 */
function named(folder, typed) {
  const name = typed.trim().replace(/^\/+/, "");
  if (!name || name.endsWith("/")) throw new Error("Enter a name that does not end in a slash, such as app/database.");
  return folder.child(name);
}

/**
 * Return the editor. For a folder, it creates a secret there. With a version in the query, it begins with that version's keys.
 * @param {import("../navigation.js").Route} route
 */
export async function editPage({ path, query, left }) {
  const place = await Place.of(path);
  const before = place.isFolder ? null : await place.read();
  const version = Number(query.get("version"));
  const rows = new Rows((before && version ? await place.read(version) : before)?.data ?? {});
  const name = h("input", { required: true, "data-focus": true, placeholder: "Such as app/database", ...VERBATIM });
  const conflict = h("div", { class: "errors" });
  const target = () => (place.isFolder ? named(place, name.value) : place);

  /** @type {(secret: Place, expected: Stored | null) => Promise<void>} */
  const save = async (secret, expected) => {
    fill(conflict);
    try {
      await secret.write(rows.data(), expected);
    } catch (error) {
      if (hasStatus(error, 403)) error.message = `You may not write ${secret.path}. Your changes are not saved.`;
      if (!(error instanceof Conflict)) throw error;
      const theirs = await orNull(secret.read(), 403);
      return fill(conflict, notice("problem",
        h("p", {}, before ? "Somebody has changed this secret since you opened it. " : `${secret.path} exists already. `,
          "Your changes are not saved."),
        theirs && actionButton("Replace it with mine", conflict, () => save(secret, theirs))));
    }
    announce("Saved");
    go(href("secrets", secret.path));
  };

  const initial = rows.fingerprint();
  if (!left.aborted) guardChanges(() => rows.fingerprint() !== initial);
  /** @type {HTMLInputElement} */
  const reveal = h("input", { type: "checkbox", change: () => rows.element.classList.toggle("masked", !reveal.checked) });
  return [
    breadcrumbs(place),
    heading(place.isFolder ? `New secret in ${place.path}` : `${before ? "Edit" : "Create"} ${place.path}`),
    before?.metadata && h("p", { class: "hint" },
      version > 0 && `These are the keys of version ${version}. `, `Saving creates version ${before.metadata.version + 1}.`),
    form(() => save(target(), before),
      h("div", { class: "card panel" },
        place.isFolder && field("Name", name),
        rows.element,
        h("div", { class: "buttons" }, rows.addButton, h("label", { class: "check" }, reveal, "Show values"))),
      conflict,
      h("div", { class: "buttons" }, submit("Save"), h("a", { class: "button", href: href("secrets", place.path) }, "Cancel"))),
  ];
}
