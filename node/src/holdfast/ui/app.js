// SPDX-License-Identifier: Apache-2.0
// The entry point. It draws the header, and shows the page that the address names.

import * as api from "./api.js";
import { fill, h } from "./dom.js";
import { keepsNumbers } from "./json.js";
import { finishAtCallback, signOut } from "./login.js";
import { go, guardChanges, href, mayLeave, restoreAddress, route, setAddress } from "./navigation.js";
import { accessPage } from "./pages/access.js";
import { clusterPage } from "./pages/cluster.js";
import { editPage } from "./pages/editor.js";
import { secretsPage } from "./pages/folders.js";
import { mePage } from "./pages/me.js";
import { unwrapPage } from "./pages/share.js";
import { signInPage } from "./pages/sign-in.js";
import { removedPage, unsealPage } from "./pages/unseal.js";
import * as session from "./session.js";
import { announce, heading, notice, tabs } from "./widgets.js";

/** @import {Content} from "./dom.js" */
/** @import {Route} from "./navigation.js" */

/** @type {Map<string, (route: Route) => Promise<Content>>} */
const PAGES = new Map([
  ["secrets", secretsPage],
  ["edit", editPage],
  ["access", accessPage],
  ["cluster", clusterPage],
  ["me", mePage],
]);

const header = /** @type {HTMLElement} */ (document.querySelector("header"));
const main = /** @type {HTMLElement} */ (document.querySelector("main"));
let visit = new AbortController();
/** @type {HTMLElement | null} */
let message = null; // A notice for the top of the next page.

/** Remove everything of the user's from the screen. It sends no request, so it does not depend on the server. */
function clear() {
  guardChanges(() => false);
  visit.abort();
  announce("");
  fill(main);
  main.ariaBusy = null;
  document.title = "holdfast";
}

async function leave() {
  if (!mayLeave()) return;
  clear();
  const revoking = signOut();
  setAddress(href("secrets"));
  drawHeader("", false);
  fill(main, heading("Signed out"));
  const outcome = await revoking;
  if (outcome === "failed") {
    message = notice("problem", "You are signed out, but your token could not be revoked. It may be valid until it expires.");
  } else if (outcome === "refused") {
    message = notice("neutral", "You are signed out. The server already refuses your token. " +
      "If that is because your account is disabled, the token is not revoked.");
  }
  if (message) main.prepend(message); // The next page waits for the server.
  go();
}

/**
 * @param {string} page
 * @param {boolean} withMenu
 */
function drawHeader(page, withMenu) {
  const user = session.current();
  const menu = ["Secrets", "Access", "Cluster", "Me"].map((name) => {
    const target = name.toLowerCase();
    return { name, href: href(target), current: target === (page === "edit" ? "secrets" : page) };
  });
  const signOutButton = h("button", { type: "button", click: leave }, "Sign out");
  fill(header,
    h("a", { class: "brand", href: href("secrets") }, h("img", { src: "/ui/icon.svg", alt: "" }), "holdfast"),
    user && [withMenu && tabs("Main", menu), h("div", { class: "user" }, h("span", {}, user.name), signOutButton)]);
}

/**
 * Return the content for a route of an unsealed server.
 * @param {Route} current
 * @returns {Promise<Content>}
 */
async function content(current) {
  if (current.page === "unwrap") return unwrapPage();
  if (!session.current()) return signInPage(current.left);
  // Without a leader the token cannot be checked, and the cluster page must still open.
  if (!(await api.accepts().catch(() => true))) {
    if (current.left.aborted) return null;
    session.end();
    message = notice("problem", "Your session has ended. Sign in again.");
    return signInPage(current.left);
  }
  const page = PAGES.get(current.page);
  if (!page) throw new Error("There is no such page.");
  return page(current);
}

async function show() {
  if (!mayLeave()) return restoreAddress();
  guardChanges(() => false);
  setAddress(location.hash);
  visit.abort();
  visit = new AbortController();
  const current = route(visit.signal);
  let page, inService = true;
  main.ariaBusy = "true";
  // The old page stays until the new one has loaded. It must not repeat an action, or take input that would be lost.
  for (const control of main.querySelectorAll("form, button")) control.toggleAttribute("inert", true);
  try {
    const seal = await api.sealStatus();
    inService = !seal.sealed && !seal.removed_from_cluster;
    if (inService) page = await content(current);
    else page = seal.removed_from_cluster ? removedPage() : unsealPage(seal, current.left);
  } catch (error) {
    const again = h("button", { type: "button", click: () => go() }, "Try again");
    page = [heading("This page cannot be shown", again), notice("problem", /** @type {Error} */ (error).message)];
  }
  if (current.left.aborted) return;
  drawHeader(current.page, inService);
  fill(main, message, page);
  message = null;
  main.ariaBusy = null;
  document.title = `${main.querySelector("h1")?.textContent} · holdfast`;
  scrollTo(0, 0);
  /** @type {HTMLElement} */ (main.querySelector("[data-focus]") ?? main).focus({ preventScroll: true });
}

if (keepsNumbers) {
  drawHeader("", false); // Signing out is possible before the server responds.
  await finishAtCallback().catch((error) => (message = notice("problem", error.message)));
  if (location.pathname !== "/ui/") history.replaceState(null, "", `/ui/${location.hash}`);
  addEventListener("hashchange", show);
  // The browser can keep a page that the user has left, and show it again after a sign-out.
  addEventListener("pagehide", clear);
  addEventListener("pageshow", (event) => {
    if (!event.persisted) return;
    drawHeader("", false);
    show();
  });
  await show();
} else {
  fill(main, notice("problem", "This browser is too old to edit secrets without rounding large numbers. Update it."));
}
