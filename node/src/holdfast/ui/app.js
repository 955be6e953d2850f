// SPDX-License-Identifier: Apache-2.0
// The entry point. It draws the header, and shows the page that the address names.

import * as api from "./api.js";
import { fill, h } from "./dom.js";
import { keepsNumbers } from "./json.js";
import { finishAtCallback, signOut } from "./login.js";
import { go, guardChanges, href, mayLeave, route } from "./navigation.js";
import { accessPage } from "./pages/access.js";
import { clusterPage } from "./pages/cluster.js";
import { editPage } from "./pages/editor.js";
import { secretsPage } from "./pages/folders.js";
import { mePage } from "./pages/me.js";
import { unwrapPage } from "./pages/share.js";
import { signInPage } from "./pages/sign-in.js";
import { unsealPage } from "./pages/unseal.js";
import * as session from "./session.js";
import { heading, notice, tabs } from "./widgets.js";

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
let shownAddress = location.hash;
let message = ""; // An error for the top of the next page.

async function leave() {
  if (!mayLeave()) return;
  guardChanges(() => false);
  if (!(await signOut())) message = "You are signed out, but your token could not be revoked. It may be valid until it expires.";
  go(href("secrets"));
}

/**
 * @param {string} page
 * @param {boolean} withMenu
 */
function drawHeader(page, withMenu) {
  const user = withMenu && session.current();
  const menu = ["Secrets", "Access", "Cluster", "Me"].map((name) => {
    const target = name.toLowerCase();
    return { name, href: href(target), current: target === (page === "edit" ? "secrets" : page) };
  });
  const signOutButton = h("button", { type: "button", click: leave }, "Sign out");
  fill(header,
    h("a", { class: "brand", href: href("secrets") }, h("img", { src: "/ui/icon.svg", alt: "" }), "holdfast"),
    user && [tabs("Main", menu), h("div", { class: "user" }, h("span", {}, user.name), signOutButton)]);
}

/**
 * Return the content for a route of an unsealed server.
 * @param {Route} current
 * @returns {Promise<Content>}
 */
async function content(current) {
  if (current.page === "unwrap") return unwrapPage();
  if (!session.current()) return signInPage();
  // Without a leader the token cannot be checked, and the cluster page must still open.
  if (!(await api.accepts().catch(() => true))) {
    session.end();
    message = "Your session has ended. Sign in again.";
    return signInPage();
  }
  const page = PAGES.get(current.page);
  if (!page) throw new Error("There is no such page.");
  return page(current);
}

async function show() {
  if (!mayLeave()) return history.pushState(null, "", shownAddress);
  guardChanges(() => false);
  shownAddress = location.hash;
  visit.abort();
  visit = new AbortController();
  const current = route(visit.signal);
  let page, sealed = false;
  main.ariaBusy = "true";
  try {
    const seal = await api.request("GET", "sys/seal-status", { token: "" });
    sealed = seal.sealed;
    page = sealed ? unsealPage(seal, current.left) : await content(current);
  } catch (error) {
    const again = h("button", { type: "button", click: () => go() }, "Try again");
    page = [heading("This page cannot be shown", again), notice("problem", /** @type {Error} */ (error).message)];
  }
  if (current.left.aborted) return;
  drawHeader(current.page, !sealed);
  fill(main, message && notice("problem", message), page);
  message = "";
  main.ariaBusy = null;
  document.title = `${main.querySelector("h1")?.textContent} · holdfast`;
  scrollTo(0, 0);
  /** @type {HTMLElement} */ (main.querySelector("[data-focus]") ?? main).focus({ preventScroll: true });
}

if (keepsNumbers) {
  await finishAtCallback().catch((error) => (message = error.message));
  if (location.pathname !== "/ui/") history.replaceState(null, "", `/ui/${location.hash}`);
  addEventListener("hashchange", show);
  await show();
} else {
  fill(main, notice("problem", "This browser is too old to edit secrets without rounding large numbers. Update it."));
}
