// SPDX-License-Identifier: Apache-2.0
// The sign-in page.

import * as api from "../api.js";
import { fill, h } from "../dom.js";
import * as login from "../login.js";
import { go, href, repeat } from "../navigation.js";
import { VERBATIM, field, form, notice, playbook, submit } from "../widgets.js";

/** @param {HTMLInputElement} input */
const mountOf = (input) => input.value.trim().replace(/^\/*(auth\/)?|\/+$/g, "");

/**
 * Create the field for an auth method's path. It suggests the mounts that the server lists.
 * @param {string[]} listed
 * @param {string} usual
 */
function mountField(listed, usual) {
  const input = h("input", { value: listed[0] ?? usual, list: "mounts", required: true, ...VERBATIM });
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
  return form(() => login.withProvider(mountOf(mount.input), role.value.trim()),
    options(listed, field("Role", role), ...mount.content), button);
}

/** @param {string[]} listed */
function passwordForm(listed) {
  const mount = mountField(listed, "userpass");
  const username = h("input", { required: true, "data-focus": true, ...VERBATIM, autocomplete: "username" });
  const password = h("input", { type: "password", required: true, autocomplete: "current-password" });
  return form(() => login.withPassword(mountOf(mount.input), username.value.trim(), password.value).then(() => go()),
    field("Username", username), field("Password", password), options(listed, ...mount.content), submit("Sign in"));
}

function tokenForm() {
  const token = h("input", { type: "password", required: true, "data-focus": true, ...VERBATIM });
  return form(() => login.withToken(token.value.trim()).then(() => go()), field("Token", token), submit("Sign in"));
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
  if (noLeader) repeat(3000, left, () => api.hasLeader().then((found) => (noLeader.hidden = found), () => {}));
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
