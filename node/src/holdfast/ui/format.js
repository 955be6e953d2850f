// SPDX-License-Identifier: Apache-2.0
// Numbers and times as people read them.

/** @type {[string, number][]} */
const UNITS = [["day", 86400], ["hour", 3600], ["minute", 60], ["second", 1]];

/**
 * Return a number with its noun, such as "2 servers".
 * @param {number} number
 * @param {string} noun
 */
export function count(number, noun) {
  return `${number.toLocaleString("en")} ${noun}${number === 1 ? "" : "s"}`;
}

/**
 * Return a length of time, such as "90 minutes" or "3 hours". It is rounded down.
 * @param {number} seconds
 */
export function duration(seconds) {
  const [unit, size] = UNITS.find(([, size]) => seconds >= 2 * size) ?? ["second", 1];
  return count(Math.max(0, Math.floor(seconds / size)), unit);
}

/**
 * Return how long ago something happened.
 * @param {number} seconds
 */
export function ago(seconds) {
  return seconds < 2 ? "Just now" : `${duration(seconds)} ago`;
}

/**
 * Return the seconds of a duration in the API's notation, such as "1m2.5s". It is negative for "never".
 * @param {string} text
 */
export function seconds(text) {
  /** @type {Record<string, number>} */
  const sizes = { h: 3600, m: 60, s: 1, ms: 1e-3, µs: 1e-6, ns: 1e-9 };
  return [...text.matchAll(/(-?[\d.]+)([^\d.]+)/g)].reduce((sum, [, number, unit]) => sum + Number(number) * sizes[unit], 0);
}

/**
 * Return a size, such as "1.5 GiB".
 * @param {number} bytes
 */
export function size(bytes) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(bytes, 1)) / 10));
  return `${Number((bytes / 1024 ** power).toFixed(1))} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

/**
 * Return a time in the user's time zone and notation.
 * @param {string | number} time
 */
export function dateTime(time) {
  return new Date(time).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "short" });
}
