// SPDX-License-Identifier: Apache-2.0
// The sign-in page.

import * as api from "../api.js";
import { fill, h } from "../dom.js";
import * as login from "../login.js";
import { go, href, repeat } from "../navigation.js";
import { VERBATIM, field, form, notice, playbook, submit } from "../widgets.js";

const REFRESH_MS = 3000;

/**
 * Return the mount path in a field. If there is none, show the field.
 * @param {HTMLInputElement} input
 */
function mountOf(input) {
  const mount = input.value.trim().replace(/^\/*(auth\/)?|\/+$/g, "");
  if (mount) return mount;
  input.closest("details")?.toggleAttribute("open", true);
  input.focus();
  throw new Error("Enter the mount path of the auth method.");
}

/**
 * Create a form that signs in. If the server is out of service by then, the page that says so replaces it.
 * @param {() => Promise<unknown>} action
 * @param {...Node} content
 */
function signInForm(action, ...content) {
  const run = () => action().catch(async (error) => {
    if (!api.hasStatus(error, 503) || !(await api.isOutOfService())) throw error;
    go();
  });
  return form(run, ...content);
}

/**
 * Create the field for an auth method's path. It suggests the mounts that the server lists.
 * @param {string[]} listed
 * @param {string} usual
 */
function mountField(listed, usual) {
  const input = h("input", { value: listed[0] ?? usual, list: "mounts", ...VERBATIM });
  const suggestions = h("datalist", { id: "mounts" }, listed.map((value) => h("option", { value })));
  return { input, content: [field("Mount path", input), suggestions] };
}

/**
 * @param {string[]} listed
 * @param {...Node} content
 */
function options(listed, ...content) {
  return h("details", { open: listed.length > 1 }, h("summary", {}, "Options"), h("div", { class: "stack" }, content));
}

/** @param {string[]} listed */
function providerForm(listed) {
  const mount = mountField(listed, "oidc");
  const role = h("input", { placeholder: "The default role", ...VERBATIM });
  const button = submit("Continue to your provider");
  button.dataset.focus = "";
  return signInForm(() => login.withProvider(mountOf(mount.input), role.value.trim()),
    options(listed, field("Role", role), ...mount.content), button);
}

/** @param {string[]} listed */
function passwordForm(listed) {
  const mount = mountField(listed, "userpass");
  const username = h("input", { required: true, "data-focus": true, ...VERBATIM, autocomplete: "username" });
  const password = h("input", { type: "password", required: true, autocomplete: "current-password" });
  return signInForm(() => login.withPassword(mountOf(mount.input), username.value.trim(), password.value).then(() => go()),
    field("Username", username), field("Password", password), options(listed, ...mount.content), submit("Sign in"));
}

function tokenForm() {
  const token = h("input", { type: "password", required: true, "data-focus": true, ...VERBATIM });
  return signInForm(() => login.withToken(token.value.trim()).then(() => go()), field("Token", token), submit("Sign in"));
}

const METHODS = [
  { name: "Single sign-on", types: ["oidc", "jwt"], form: providerForm },
  { name: "Password", types: ["userpass"], form: passwordForm },
  { name: "Token", types: [], form: tokenForm },
];

/**
 * Return the sign-in page. It begins with the first method that has a mount with listing_visibility "unauth".
 * @param {AbortSignal} left
 */
export async function signInPage(left) {
  const mounts = await api.read("sys/internal/ui/mounts", { token: "", timeout: 5 }).then((found) => found.auth, (error) => {
    if (error instanceof api.Redirected && error.active) location.replace(`${error.active}/ui/${location.hash}`);
    return {};
  });
  const noLeader = !(await api.hasLeader().catch(() => true)) &&
    notice("problem", h("p", {}, "The cluster has no leader, so nobody can sign in. An operator can find the cause:"), playbook("status"));
  repeat(REFRESH_MS, left, async () => {
    if ((await api.isOutOfService()) && !left.aborted) go();
    else if (noLeader) noLeader.hidden = await api.hasLeader().catch(() => false);
  });
  const listed = (/** @type {string[]} */ types) =>
    types.flatMap((type) => Object.keys(mounts).filter((path) => mounts[path].type === type)).map((path) => path.slice(0, -1));
  const first = METHODS.find(({ types }) => listed(types).length) ?? METHODS[2];
  const place = h("div", {}, first.form(listed(first.types)));
  const choices = METHODS.map((method) => {
    const change = () => fill(place, method.form(listed(method.types)));
    return h("label", {}, h("input", { type: "radio", name: "method", checked: method === first, change }), h("span", {}, method.name));
  });
  return h("div", { class: "narrow" },
    noLeader,
    h("section", { class: "card panel" },
      h("h1", {}, "Sign in"), h("div", { class: "choices", role: "radiogroup", "aria-label": "Sign-in method" }, choices), place),
    h("p", { class: "hint" }, "Has somebody sent you a secret? ", h("a", { href: href("unwrap") }, "Open a shared secret")));
}
