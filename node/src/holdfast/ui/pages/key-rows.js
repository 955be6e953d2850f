// SPDX-License-Identifier: Apache-2.0
// The editor's fields for the keys and values of a secret.

import { h } from "../dom.js";
import { asText, parse } from "../json.js";
import { HIDDEN, VERBATIM } from "../widgets.js";

const LONG_VALUE = 20000; // Browsers take seconds to wrap a line that is much longer.

/**
 * The fields for one key.
 *
 * A stored value is not in the page until the user asks for it. A masked field would not do, because its text is copied as dots.
 * Browsers change line endings in fields, so a field that the user has not changed keeps what was stored.
 */
class Row {
  /** @param {[string, unknown] | null} stored */
  constructor(stored) {
    const text = stored ? asText(stored[1]) : "";
    this.stored = stored;
    this.usesCrLf = text.includes("\r\n") && !/[\r\n]/.test(text.replaceAll("\r\n", ""));
    this.losesCr = text.includes("\r") && !this.usesCrLf;
    this.removed = false;
    const keydown = (/** @type {KeyboardEvent} */ event) => {
      if (event.key !== "Enter" || event.isComposing) return;
      event.preventDefault();
      (this.value.isConnected ? this.value : this.covered).focus();
    };
    this.key = h("textarea", { "aria-label": "Key", placeholder: "Key", rows: 1, keydown, ...VERBATIM }); // A long key wraps.
    this.value = h("textarea", { "aria-label": "Value", placeholder: "Value", rows: 1, ...VERBATIM });
    this.type = h("select", { "aria-label": "Type" }, h("option", {}, "Text"), h("option", {}, "JSON"));
    this.note = h("small", { "aria-live": "polite" });
    this.key.value = stored?.[0] ?? "";
    this.value.value = text;
    this.type.value = !stored || typeof stored[1] === "string" ? "Text" : "JSON";
    this.initial = { key: this.key.value, value: this.value.value, type: this.type.value };
    this.covered = this.cover();
    this.removal = h("button", { type: "button", click: () => this.setRemoved(true) }, "Remove");
    this.undo = h("button", { type: "button", hidden: true, click: () => this.setRemoved(false) }, "Undo");
    const attributes = { class: "row", role: "group", "aria-label": stored?.[0] || "New key", input: () => this.update() };
    this.element = h("div", attributes, this.key, text ? this.covered : this.value, this.type, this.undo, this.removal, this.note);
  }

  /**
   * Mark the row as removed, or bring it back. No other button moves under the pointer, so a double click does no harm.
   * @param {boolean} removed
   */
  setRemoved(removed) {
    this.removed = removed;
    this.element.classList.toggle("removed", removed);
    for (const control of [this.key, this.value, this.covered, this.removal]) control.disabled = removed;
    this.removal.textContent = removed ? "Removed" : "Remove";
    this.type.hidden = removed;
    this.undo.hidden = !removed;
    (removed ? this.undo : this.removal).focus({ preventScroll: true });
  }

  /** Create the button that stands in for a stored value. */
  cover() {
    const click = (/** @type {Event} */ event) => {
      this.update();
      /** @type {Element} */ (event.currentTarget).replaceWith(this.value);
      this.value.focus();
    };
    return h("button", { type: "button", class: "cover", "aria-label": "Show and edit", click }, h("code", {}, HIDDEN), "Show and edit");
  }

  /** Point out white space that is easy to overlook. */
  update() {
    const text = this.value.value;
    const edited = this.type.value === "Text" && text !== this.initial.value;
    this.value.wrap = text.length > LONG_VALUE ? "off" : "soft";
    this.note.textContent = !edited ? "" : [
      text.endsWith("\n") ? "The value ends with a line break." : text !== text.trim() && "The value begins or ends with a space.",
      this.losesCr && "Its carriage returns will be stored as line feeds.",
    ].filter(Boolean).join(" ");
  }

  /**
   * Return the key and the value, or null for a removed row and for a new one that was left empty.
   * @returns {[string, unknown] | null}
   */
  entry() {
    const { stored, initial } = this;
    const text = this.value.value;
    if (this.removed || (!stored && !this.key.value && !text)) return null;
    const keptKey = stored && this.key.value === initial.key;
    const key = keptKey ? stored[0] : this.key.value.trim();
    if (!key && !keptKey) throw new Error("Every value needs a key.");
    if (stored && text === initial.value && this.type.value === initial.type) return [key, stored[1]];
    if (this.type.value === "Text") return [key, this.usesCrLf ? text.replaceAll("\n", "\r\n") : text];
    try {
      return [key, parse(text)];
    } catch {
      throw new Error(`The value of ${key} is not valid JSON. Correct it, or change its type to Text.`);
    }
  }
}

/** The rows of a secret. */
export class Rows {
  /** @param {Record<string, unknown>} data */
  constructor(data) {
    /** @type {Set<Row>} */
    this.rows = new Set();
    this.element = h("div", { class: "rows" });
    this.addButton = h("button", { type: "button", click: () => this.add(null).key.focus() }, "Add a key");
    for (const entry of Object.entries(data)) this.add(entry);
    if (!this.rows.size) this.add(null);
  }

  /** @param {[string, unknown] | null} stored */
  add(stored) {
    const row = new Row(stored);
    this.rows.add(row);
    this.element.append(row.element);
    return row;
  }

  /** Return a text that differs whenever a field has changed. */
  fingerprint() {
    return JSON.stringify([...this.rows].map((row) => [row.key.value, row.value.value, row.type.value, row.removed]));
  }

  data() {
    const entries = [...this.rows].map((row) => row.entry()).filter((entry) => entry !== null);
    const repeated = entries.find(([key], at) => entries.findIndex(([other]) => other === key) < at);
    if (repeated) throw new Error(`The key ${repeated[0]} is there twice. Rename or remove one.`);
    if (!entries.length) throw new Error("A secret needs at least one key.");
    return Object.fromEntries(entries);
  }
}
