// SPDX-License-Identifier: Apache-2.0
// Addresses of pages. They are in the URL's fragment, such as #/secrets/secret/app?version=2.

/** @typedef {{page: string, path: string, query: URLSearchParams, left: AbortSignal}} Route */

let hasChanges = () => false;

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
