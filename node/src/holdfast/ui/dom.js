// SPDX-License-Identifier: Apache-2.0
// The one way to create elements. Strings become text nodes, so text from users can never become markup.

/** @typedef {Node | string | number | null | undefined | false} Item */
/** @typedef {Item | Item[]} Content */

/**
 * Replace the content of an element. Empty items are left out.
 * @param {Element} element
 * @param {...Content} content
 */
export function fill(element, ...content) {
  element.replaceChildren();
  for (const item of content.flat()) {
    if (item || item === 0) element.append(item instanceof Node ? item : String(item));
  }
}

/**
 * Create an element. An attribute whose value is a function is an event listener, such as `click`.
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Record<string, string | number | boolean | undefined | ((event: any) => void)>} [attributes]
 * @param {...Content} content
 */
export function h(tag, attributes = {}, ...content) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") element.addEventListener(name, value);
    else if (value !== false && value !== undefined) element.setAttribute(name, value === true ? "" : String(value));
  }
  fill(element, ...content);
  return element;
}
