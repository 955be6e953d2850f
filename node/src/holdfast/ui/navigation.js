// SPDX-License-Identifier: Apache-2.0
// Addresses of pages. They are in the URL's fragment, such as #/secrets/secret/app?version=2.

/** @typedef {{page: string, path: string, query: URLSearchParams, left: AbortSignal}} Route */

let hasChanges = () => false;
let shownAddress = location.hash;

/**
 * Return the address of a page.
 * @param {string} page
 * @param {string} [path]
 * @param {number} [version]
 */
export function href(page, path = "", version = 0) {
  return `#/${page}/${path.split("/").map(encodeURIComponent).join("/")}${version ? `?version=${version}` : ""}`;
}

/**
 * Return the route in the address bar. `left` is aborted when the user leaves the page.
 * @param {AbortSignal} left
 * @returns {Route}
 */
export function route(left) {
  const [address, query] = location.hash.slice(2).split("?");
  const [page, ...rest] = address.split("/");
  let path = rest.join("/");
  try {
    path = decodeURIComponent(path);
  } catch {
    // Somebody has typed a % that is part of a name.
  }
  return { page: page || "secrets", path, query: new URLSearchParams(query), left };
}

/**
 * Show a page. By default, load the current page again.
 * @param {string} [address]
 */
export function go(address = location.hash) {
  if (address !== location.hash) history.pushState(null, "", address);
  dispatchEvent(new HashChangeEvent("hashchange"));
}

/**
 * Give the page that is shown this address, without loading it.
 * @param {string} address
 */
export function setAddress(address) {
  if (address !== location.hash) history.replaceState(null, "", address);
  shownAddress = address;
}

/** Return to the address of the page that is shown, because the user stays on it. */
export function restoreAddress() {
  history.pushState(null, "", shownAddress);
}

/**
 * Call `action` at this interval until the user leaves the page.
 * @param {number} milliseconds
 * @param {AbortSignal} left
 * @param {() => unknown} action
 */
export function repeat(milliseconds, left, action) {
  if (left.aborted) return;
  const timer = setInterval(action, milliseconds);
  left.addEventListener("abort", () => clearInterval(timer));
}

/**
 * Ask before the user leaves this page while `changed` returns true.
 * @param {() => boolean} changed
 */
export function guardChanges(changed) {
  hasChanges = changed;
}

/** Return true if the page has no unsaved changes, or the user gives them up. */
export function mayLeave() {
  return !hasChanges() || confirm("Leave this page? Anything that you have not saved or copied will be lost.");
}

addEventListener("beforeunload", (event) => hasChanges() && event.preventDefault());
