// SPDX-License-Identifier: Apache-2.0
// The editor's fields for the keys and values of a secret.

import { h } from "../dom.js";
import { asText, parse, repeatsName } from "../json.js";
import { HIDDEN, VERBATIM } from "../widgets.js";

const LONG_VALUE = 20000; // Browsers take seconds to wrap a line that is much longer.

const ON_WINDOWS = navigator.platform.startsWith("Win"); // Its clipboard has CRLF whatever the copied text had.

/**
 * Return the line ends of a text. It is "Mixed" for any text that neither of the others describes.
 * @param {string} text
 * @returns {string}
 */
function lineEnds(text) {
  if (!text.includes("\r")) return "LF";
  return /[\r\n]/.test(text.replaceAll("\r\n", "")) ? "Mixed" : "CRLF";
}

/**
 * Return what the text of a value does not show: that it is JSON, or its unusual line ends.
 * @param {unknown} value
 */
export function formOf(value) {
  if (typeof value !== "string") return value === undefined ? "" : "JSON";
  return lineEnds(value) === "LF" ? "" : `${lineEnds(value)} line ends`;
}

/**
 * The fields for one key.
 *
 * A stored value is not in the page until the user asks for it. A masked field would not do, because its text is copied as dots.
 * A field turns all line ends into LF, so the row keeps them itself: those of the last text that filled the whole field.
 */
class Row {
  /** @param {[string, unknown] | null} stored */
  constructor(stored) {
    const text = stored ? asText(stored[1]) : "";
    this.stored = stored;
    this.whole = text;
    this.chosenEnds = lineEnds(text);
    this.removed = false;
    const keydown = (/** @type {KeyboardEvent} */ event) => {
      if (event.key !== "Enter" || event.isComposing) return;
      event.preventDefault();
      (this.value.isConnected ? this.value : this.covered).focus();
    };
    this.key = h("textarea", { "aria-label": "Key", placeholder: "Key", rows: 1, keydown, ...VERBATIM }); // A long key wraps.
    this.value = h("textarea", { "aria-label": "Value", placeholder: "Value", rows: 1, ...VERBATIM });
    this.type = h("select", { "aria-label": "Type" }, h("option", {}, "Text"), h("option", {}, "JSON"));
    this.mixed = h("option", {}, "Mixed");
    const choose = () => (this.chosenEnds = this.ends.value);
    this.ends = h("select", { "aria-label": "Line ends", input: choose }, h("option", {}, "LF"), h("option", {}, "CRLF"), this.mixed);
    this.endsField = h("label", { class: "ends", hidden: true }, "Line ends", this.ends);
    this.note = h("small", { "aria-live": "polite" });
    this.value.addEventListener("beforeinput", (event) => this.beforeInput(event));
    this.value.addEventListener("paste", (event) => (this.pasted = event.clipboardData?.getData("text/plain")));
    this.value.addEventListener("input", (event) => {
      if (/** @type {InputEvent} */ (event).inputType === "historyUndo" && this.shows(text)) this.setWhole(text);
    });
    this.key.value = stored?.[0] ?? "";
    this.value.value = text;
    this.type.value = !stored || typeof stored[1] === "string" ? "Text" : "JSON";
    this.initial = { key: this.key.value, value: this.value.value };
    this.covered = this.cover();
    this.removal = h("button", { type: "button", click: () => this.setRemoved(true) }, "Remove");
    this.undo = h("button", { type: "button", hidden: true, click: () => this.setRemoved(false) }, "Undo");
    const attributes = { class: "row", role: "group", "aria-label": stored?.[0] || "New key", input: () => this.update() };
    this.element = h("div", attributes, this.key, text ? this.covered : this.value, this.type, this.undo, this.removal,
      this.endsField, this.note);
  }

  /** @param {string} text */
  setWhole(text) {
    this.whole = text;
    this.chosenEnds = lineEnds(text);
  }

  /**
   * Take the line ends of text that replaces the whole value.
   * @param {InputEvent} event
   */
  beforeInput({ inputType, data }) {
    const { selectionStart, selectionEnd, value } = this.value;
    if (selectionEnd - selectionStart < value.length || inputType.startsWith("history")) return;
    const text = inputType === "insertFromPaste" ? this.pasted : data;
    this.setWhole(ON_WINDOWS ? "" : text ?? "");
  }

  /**
   * Return true if the field has this text, apart from its line ends.
   * @param {string} text
   */
  shows(text) {
    return this.value.value === text.replace(/\r\n?/g, "\n");
  }

  /** Return the field's text with its line ends. */
  text() {
    if (this.chosenEnds === "Mixed" && this.shows(this.whole)) return this.whole;
    return this.chosenEnds === "CRLF" ? this.value.value.replaceAll("\n", "\r\n") : this.value.value;
  }

  /**
   * Mark the row as removed, or bring it back. No other button moves under the pointer, so a double click does no harm.
   * @param {boolean} removed
   */
  setRemoved(removed) {
    this.removed = removed;
    this.element.classList.toggle("removed", removed);
    for (const control of [this.key, this.value, this.covered, this.ends, this.removal]) control.disabled = removed;
    this.removal.textContent = removed ? "Removed" : "Remove";
    this.type.hidden = removed;
    this.undo.hidden = !removed;
    (removed ? this.undo : this.removal).focus({ preventScroll: true });
  }

  /** Create the button that stands in for a stored value. */
  cover() {
    const click = (/** @type {Event} */ event) => {
      /** @type {Element} */ (event.currentTarget).replaceWith(this.value);
      this.update();
      this.value.focus();
    };
    return h("button", { type: "button", class: "cover", "aria-label": "Show and edit", click }, h("code", {}, HIDDEN), "Show and edit");
  }

  /** Show the line ends, and point out white space that is easy to overlook. */
  update() {
    const text = this.value.value;
    const edited = this.type.value === "Text" && text !== this.initial.value;
    this.value.wrap = text.length > LONG_VALUE ? "off" : "soft";
    const losesCr = this.chosenEnds === "Mixed" && !this.shows(this.whole);
    this.mixed.hidden = this.mixed.disabled = lineEnds(this.whole) !== "Mixed" || !this.shows(this.whole);
    this.ends.value = losesCr ? "LF" : this.chosenEnds;
    this.endsField.hidden = !this.value.isConnected || this.type.value !== "Text" || !text.includes("\n");
    this.note.textContent = !edited ? "" : [
      text.endsWith("\n") ? "The value ends with a line break." : text !== text.trim() && "The value begins or ends with a space.",
      losesCr && "Its mixed line ends will all be stored as LF.",
    ].filter(Boolean).join(" ");
  }

  /** Return the key as it would be stored. */
  name() {
    return this.stored && this.key.value === this.initial.key ? this.stored[0] : this.key.value.trim();
  }

  /**
   * Return the key and the value, or null for a removed row and for a new one that was left empty.
   * @returns {[string, unknown] | null}
   */
  entry() {
    const key = this.name();
    const text = this.text();
    if (this.removed || (!this.stored && !this.key.value && !text)) return null;
    if (!key && this.stored?.[0] !== "") throw new Error("Every value needs a key.");
    if (key.includes("\n") && key !== this.stored?.[0]) throw new Error("A key has a line break. Give each key its own row.");
    if (this.type.value === "Text") return [key, text];
    let value;
    try {
      value = parse(text);
    } catch {
      throw new Error(`The value of ${key} is not valid JSON. Correct it, or change its type to Text.`);
    }
    if (repeatsName(text)) throw new Error(`The value of ${key} has a name twice in one object. Rename or remove one.`);
    return [key, value];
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

  /**
   * Show a stored value in place of the rows of its key.
   * @param {string} key
   * @param {unknown} value If it is undefined, the rows are only taken away.
   */
  set(key, value) {
    const old = [...this.rows].filter((row) => row.name() === key);
    if (value !== undefined) {
      const { element } = this.add([key, value]);
      old[0]?.element.before(element);
    }
    for (const row of old) {
      this.rows.delete(row);
      row.element.remove();
    }
  }

  /** Return the stored name and the new name of each key that has been renamed. */
  renames() {
    return [...this.rows].flatMap((row) => (row.stored && !row.removed && row.name() !== row.stored[0] ? [[row.stored[0], row.name()]] : []));
  }

  /** Return a text that differs whenever a field has changed. */
  fingerprint() {
    return JSON.stringify([...this.rows].map((row) => [row.key.value, row.text(), row.type.value, row.removed]));
  }

  data() {
    const entries = [...this.rows].map((row) => row.entry()).filter((entry) => entry !== null);
    const repeated = entries.find(([key], at) => entries.findIndex(([other]) => other === key) < at);
    if (repeated) throw new Error(`The key ${repeated[0]} is there twice. Rename or remove one.`);
    if (!entries.length) throw new Error("A secret needs at least one key.");
    return Object.fromEntries(entries);
  }
}
