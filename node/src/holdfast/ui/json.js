// SPDX-License-Identifier: Apache-2.0
// JSON that keeps every digit of a number. Plain JSON.parse would round a large one, and an edit would then store the wrong value.

const exact = /** @type {any} */ (JSON);

/** True if this browser lets a page read and write the digits of a number. */
export const keepsNumbers = typeof exact.rawJSON === "function";

/**
 * Parse JSON. A number that JavaScript would write differently becomes an object, which JSON.stringify writes as it was read.
 * @param {string} text
 * @returns {any}
 */
export function parse(text) {
  /** @type {(name: string, value: unknown, context: {source: string}) => unknown} */
  const keepDigits = (_, value, context) =>
    typeof value === "number" && String(value) !== context.source ? exact.rawJSON(context.source) : value;
  return exact.parse(text, keepDigits);
}

/**
 * Return true if an object in valid JSON has a name twice. Parsing keeps only its last value.
 * @param {string} text
 */
export function repeatsName(text) {
  // Outside its strings, JSON has one colon for each name.
  const names = (/** @type {string} */ json) => json.replace(/"[^"\\]*(?:\\.[^"\\]*)*"/g, "").split(":").length;
  return names(text) > names(JSON.stringify(parse(text)));
}

/**
 * Return true if two values are the same JSON, in any order of their keys.
 * @param {unknown} one
 * @param {unknown} other
 */
export function equal(one, other) {
  /** @type {(name: string, value: any) => unknown} */
  const sortKeys = (_, value) => {
    const hasKeys = value && typeof value === "object" && !Array.isArray(value) && !exact.isRawJSON(value);
    return hasKeys ? Object.fromEntries(Object.keys(value).sort().map((key) => [key, value[key]])) : value;
  };
  return JSON.stringify(one, sortKeys) === JSON.stringify(other, sortKeys);
}

/**
 * Return a value as people read and copy it: a string as it is, and anything else as JSON.
 * @param {unknown} value
 */
export function asText(value) {
  return typeof value === "string" ? value : JSON.stringify(value, null, 2);
}
