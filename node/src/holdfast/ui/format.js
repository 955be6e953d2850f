// SPDX-License-Identifier: Apache-2.0
// Numbers, times and names as people read them.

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
 * Return a length of time to the second, such as "90 minutes" or "2 days 23 hours".
 * @param {number} seconds
 */
export function duration(seconds) {
  let rest = Math.max(0, Math.floor(seconds));
  const parts = [];
  for (const [unit, size] of UNITS) {
    if (rest < (parts.length ? size : 2 * size)) continue;
    parts.push(count(Math.floor(rest / size), unit));
    rest %= size;
  }
  return parts.join(" ") || count(rest, "second");
}

/**
 * Return the age of something. From two minutes on, it leaves out the seconds.
 * @param {number} seconds
 */
export function age(seconds) {
  return duration(seconds < 120 ? seconds : seconds - (seconds % 60));
}

/**
 * Return how long ago something happened.
 * @param {number} seconds
 */
export function ago(seconds) {
  return seconds < 2 ? "Just now" : `${age(seconds)} ago`;
}

/**
 * Return a name or a path with a mark for all white space, except a single space between words.
 * @param {string} name
 */
export function visible(name) {
  const spaces = name.replace(/(?<=^|\/) +| +(?=$|\/)| {2,}/g, (run) => "␣".repeat(run.length));
  return spaces.replace(/[^\S ]|\u200b/g, (other) => `\\u${other.charCodeAt(0).toString(16).padStart(4, "0")}`);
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
