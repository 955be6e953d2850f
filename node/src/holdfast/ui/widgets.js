// SPDX-License-Identifier: Apache-2.0
// The parts that several pages use.

import { accepts, hasStatus } from "./api.js";
import { fill, h } from "./dom.js";
import { visible } from "./format.js";
import { asText } from "./json.js";
import * as session from "./session.js";

/** @import {Content} from "./dom.js" */
/** @typedef {"good" | "warning" | "problem" | "neutral"} Tone */

/** The attributes of a field whose text the browser must not correct, remember or send to a spelling service. */
export const VERBATIM = { spellcheck: "false", autocomplete: "off", autocapitalize: "off", autocorrect: "off" };

export const HIDDEN = "••••••••••••";

let hideStatus = 0;

/**
 * Show a short confirmation, which screen readers also read out.
 * @param {string} text
 */
export function announce(text) {
  const status = /** @type {HTMLElement} */ (document.getElementById("status"));
  status.textContent = text;
  status.togglePopover(false); // Showing it again puts it in front of a dialog.
  status.togglePopover(true);
  clearTimeout(hideStatus);
  hideStatus = setTimeout(() => (status.textContent = ""), 4000);
}

/**
 * @param {Tone} tone
 * @param {...Content} content
 */
export function notice(tone, ...content) {
  return h("div", { class: `notice ${tone}`, role: tone === "problem" && "alert" }, ...content);
}

/**
 * @param {Tone} tone
 * @param {string} text
 */
export function badge(tone, text) {
  return h("span", { class: `badge ${tone}` }, text);
}

/**
 * Return the text for a failed action. It tells an ended session from a missing permission.
 * @param {unknown} error
 */
export async function explain(error) {
  if (hasStatus(error, 403) && session.current() && !(await accepts().catch(() => true))) {
    return "Your session has ended. Copy any changes that you want to keep, and reload the page to sign in again.";
  }
  return error instanceof Error ? error.message : String(error);
}

/**
 * Return an event listener that runs `action`, one run at a time, and shows its error in `errors`.
 * @param {Element} errors
 * @param {() => unknown} action
 */
function guarded(errors, action) {
  let running = false;
  return async (/** @type {Event} */ event) => {
    event.preventDefault();
    // The second click of a double click can hit a button that the user has not seen yet.
    if (running || /** @type {UIEvent} */ (event).detail > 1) return;
    const source = /** @type {Element} */ (event.currentTarget);
    running = true;
    source.ariaBusy = "true";
    fill(errors);
    try {
      await action();
    } catch (error) {
      fill(errors, notice("problem", await explain(error)));
      errors.scrollIntoView({ block: "nearest" });
    } finally {
      running = false;
      source.ariaBusy = null;
    }
  };
}

/**
 * Create a form that runs `action` when it is submitted.
 * @param {() => unknown} action
 * @param {...Content} content
 */
export function form(action, ...content) {
  const errors = h("div", { class: "errors" });
  return h("form", { submit: guarded(errors, action) }, ...content, errors);
}

/**
 * Remove the error that a form shows.
 * @param {HTMLFormElement} element
 */
export function clearErrors(element) {
  element.lastElementChild?.replaceChildren();
}

/**
 * Create a button that sends requests. Its error appears in `errors`.
 * @param {string} label
 * @param {Element} errors
 * @param {() => unknown} action
 * @param {Record<string, string>} [attributes]
 */
export function actionButton(label, errors, action, attributes) {
  return h("button", { type: "button", click: guarded(errors, action), ...attributes }, label);
}

/** @param {string} label */
export function submit(label) {
  return h("button", { class: "primary" }, label);
}

/**
 * @param {string} label
 * @param {HTMLElement} control
 */
export function field(label, control) {
  control.id = `field-${crypto.getRandomValues(new Uint32Array(1))[0]}`;
  return h("div", { class: "field" }, h("label", { for: control.id }, label), control);
}

/**
 * Put text on the clipboard. Without TLS, browsers offer only the older interface.
 * @param {string} text
 */
async function copy(text) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text);
  const supply = (/** @type {ClipboardEvent} */ event) => {
    event.clipboardData?.setData("text/plain", text);
    event.preventDefault();
  };
  document.addEventListener("copy", supply);
  const copied = document.execCommand("copy");
  document.removeEventListener("copy", supply);
  if (!copied) throw new Error("not copied");
}

/**
 * Create a button that copies `text`. `name` says what that is, such as "token".
 * @param {string} name
 * @param {string} text
 * @param {string} [label]
 */
export function copyButton(name, text, label = "Copy") {
  const click = () => copy(text).then(() => announce("Copied"), () => announce("The browser does not allow this page to copy"));
  return h("button", { type: "button", "aria-label": `Copy ${name}`, click }, label);
}

/**
 * Show text that is meant to be copied, such as a command.
 * @param {string} name
 * @param {string} text
 */
export function copyable(name, text) {
  return h("div", { class: "copyable" }, h("code", {}, text), copyButton(name, text));
}

/**
 * Show the command that runs a playbook.
 * @param {string} name
 */
export function playbook(name) {
  return copyable("command", `ansible-playbook -i INVENTORY holdfast.raft.${name}`);
}

/**
 * Show a key and its value as a row of a list of pairs. The value is not in the page until the user asks for it.
 * @param {string} name
 * @param {unknown} value It is undefined for a key that the secret lacks.
 * @param {{note?: string, button?: Node}} [extras]
 */
export function hiddenValue(name, value, { note, button } = {}) {
  const term = h("dt", {}, visible(name), note && h("small", {}, note));
  if (value === "" || value === undefined) {
    return h("div", {}, term, h("dd", {}, h("span", { class: "hint" }, value === "" ? "Empty" : "No such key"), button));
  }
  const shown = h("code", { class: "value" });
  /** @type {HTMLButtonElement} */
  const toggle = h("button", { type: "button", click: () => show(toggle.textContent === "Show") });
  const show = (/** @type {boolean} */ revealed) => {
    shown.textContent = revealed ? asText(value) : HIDDEN;
    toggle.textContent = revealed ? "Hide" : "Show";
    toggle.ariaLabel = `${toggle.textContent} ${name}`;
  };
  show(false);
  return h("div", {}, term, h("dd", {}, shown, h("span", { class: "buttons" }, toggle, copyButton(name, asText(value)), button)));
}

/**
 * Show the keys of a secret.
 * @param {Record<string, unknown>} data
 */
export function hiddenValues(data) {
  const rows = Object.entries(data).map(([name, value]) => hiddenValue(name, value, { note: typeof value === "string" ? "" : "JSON" }));
  return rows.length ? h("dl", { class: "card pairs" }, rows) : empty("This secret has no keys.");
}

/**
 * Show labelled facts. A fact whose content is false or null is left out.
 * @param {[string, Content][]} pairs
 */
export function facts(pairs) {
  const known = pairs.filter(([, content]) => content !== false && content !== null && content !== undefined);
  return h("dl", { class: "card pairs" }, known.map(([name, content]) => h("div", {}, h("dt", {}, name), h("dd", {}, content))));
}

/**
 * Create a table. On a narrow screen, each row becomes a block whose cells carry their column's name.
 * @param {string[]} columns
 * @param {Content[][]} rows
 */
export function table(columns, rows) {
  const head = h("tr", {}, columns.map((name) => h("th", { scope: "col" }, name)));
  const body = rows.map((row) => h("tr", {}, row.map((cell, at) => h("td", { "data-label": columns[at] }, h("div", {}, cell)))));
  return h("div", { class: "card" }, h("table", {}, h("thead", {}, head), h("tbody", {}, body)));
}

const SHOWN_LINKS = 200;

/**
 * Show links, with a filter and pages if there are many. The browser's history keeps both, for Back.
 * @param {{name: string, href: string, kind?: string, note?: string}[]} entries
 * @param {string} whenEmpty
 */
export function links(entries, whenEmpty) {
  if (!entries.length) return empty(whenEmpty);
  const list = h("ul", { class: "card links" });
  const value = entries.length > 10 && history.state?.filter;
  const filter = h("input", { type: "search", value, "aria-label": "Filter by name", placeholder: "Filter by name", ...VERBATIM, input: () => turn(0) });
  let first = 0;
  const previous = h("button", { type: "button", click: () => turn(first - SHOWN_LINKS) }, "Previous");
  const next = h("button", { type: "button", click: () => turn(first + SHOWN_LINKS) }, "Next");
  const range = h("span", { "aria-live": "polite" });
  const pager = h("nav", { class: "pager", "aria-label": "Pages" }, previous, range, next);
  function draw(/** @type {number} */ wanted) {
    const found = entries.filter(({ name }) => name.toLowerCase().includes(filter.value.trim().toLowerCase()));
    first = wanted < found.length ? wanted : 0;
    const items = found.slice(first, first + SHOWN_LINKS).map(({ name, href, kind, note }) =>
      h("li", {}, h("a", { href, class: kind }, h("span", {}, visible(name)), note && h("small", {}, note))));
    fill(list, items, !found.length && h("li", { class: "empty" }, "No name matches the filter."));
    const [from, to, all] = [first + 1, first + items.length, found.length].map((number) => number.toLocaleString("en"));
    range.textContent = `${from} to ${to} of ${all}`;
    previous.disabled = first === 0;
    next.disabled = to === all;
    pager.hidden = found.length <= SHOWN_LINKS;
  }
  function turn(/** @type {number} */ wanted) {
    if (wanted !== first) scrollTo(0, 0);
    draw(wanted);
    history.replaceState({ filter: filter.value, first }, "");
  }
  draw(history.state?.first ?? 0);
  return h("div", { class: "stack" }, entries.length > 10 && filter, list, pager);
}

/**
 * Show links of which one leads to the current page.
 * @param {string} label
 * @param {{name: string, href: string, current: boolean}[]} entries
 */
export function tabs(label, entries) {
  const anchors = entries.map(({ name, href, current }) => h("a", { href, "aria-current": current && "page" }, name));
  return h("nav", { class: "tabs", "aria-label": label }, anchors);
}

/** @param {...Content} content */
export function empty(...content) {
  return h("p", { class: "card empty" }, ...content);
}

/**
 * Show the page's heading, with buttons beside it.
 * @param {string} title
 * @param {...Content} buttons
 */
export function heading(title, ...buttons) {
  const parts = visible(title).split(/(?<=\/)/).flatMap((part) => [part, h("wbr")]); // A long path wraps after a slash.
  return h("div", { class: "heading" }, h("h1", {}, parts), h("div", { class: "buttons" }, ...buttons));
}

/**
 * Open a modal dialog. `content` is called with a function that closes it.
 * @param {string} title
 * @param {(close: () => void) => Content} content
 */
export function dialog(title, content) {
  /** @type {HTMLDialogElement} */
  const box = h("dialog", { "aria-label": title, close: () => box.remove() });
  fill(box, h("div", { class: "stack" }, h("h2", {}, title), content(() => box.close())));
  document.querySelector("main")?.append(box);
  box.showModal();
}
