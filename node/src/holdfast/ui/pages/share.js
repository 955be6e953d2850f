// SPDX-License-Identifier: Apache-2.0
// Sharing a secret once through response wrapping, and opening a shared secret.

import * as api from "../api.js";
import { fill, h } from "../dom.js";
import { dateTime, visible } from "../format.js";
import { guardChanges, href, setAddress } from "../navigation.js";
import { VERBATIM, copyable, dialog, field, form, heading, hiddenValues, notice, submit } from "../widgets.js";

const NOT_VALID = "This token has expired, is mistyped, or was opened already. If not by you, tell the sender.";
const USED_UP = "This token has been used up, probably by your attempt that got no response. Ask the sender to share the secret again.";
const LIFETIMES = { "10m": "10 minutes", "1h": "1 hour", "24h": "1 day", "168h": "7 days" };

/**
 * Open the dialog that wraps a secret. The wrapping token is not part of the link, so it stays out of the browser's history.
 * @param {import("../kv.js").Place} place
 * @param {import("../kv.js").Stored} shown
 * @param {boolean} older
 */
export function shareDialog(place, shown, older) {
  dialog(`Share ${visible(place.path)}`, (close) => {
    const lifetime = h("select", {}, Object.entries(LIFETIMES).map(([value, text]) => h("option", { value, selected: value === "1h" }, text)));
    const wrap = async () => {
      const token = await place.wrap(shown, older, lifetime.value);
      fill(body,
        h("p", {}, "Send the recipient this address and this one-time token."),
        copyable("address", `${location.origin}/ui/${href("unwrap")}`),
        copyable("one-time token", token),
        h("p", { class: "hint" }, `It works once, within ${lifetime.selectedOptions[0].text}. In a shell, holdfast unwrap opens it too.`),
        h("div", { class: "buttons" }, h("button", { type: "button", click: close }, "Done")));
      body.querySelector("button")?.focus();
    };
    const body = h("div", { class: "stack" }, form(wrap,
      h("p", {}, "Create a token that opens a copy of this secret once. The recipient needs no account."),
      field("Expires after", lifetime),
      h("div", { class: "buttons" }, h("button", { type: "button", click: close }, "Cancel"), submit("Create token"))));
    return body;
  });
}

/**
 * Return the keys of a wrapped response. Anything but a KV version 2 secret is shown whole, because it can be read only once.
 * @param {any} response
 * @param {string} path The API path that the response is from.
 */
function keysOf({ data, auth }, path) {
  const versioned = path.includes("/data/") && data?.data && data.metadata?.destroyed === false && Object.keys(data).length === 2;
  return versioned ? data.data : { ...data, ...(auth && { auth }) };
}

/** Return the page that opens a shared secret. It needs no session. */
export function unwrapPage() {
  const input = h("input", { type: "password", required: true, "data-focus": true, ...VERBATIM });
  let unconfirmed = ""; // The token of a request that may have arrived.
  const open = async () => {
    const token = input.value.trim();
    const notValid = new Error(token === unconfirmed ? USED_UP : NOT_VALID);
    const origin = await api.wrappedOrigin(token);
    if (!origin) throw notValid;
    const opening = api.request("POST", "sys/wrapping/unwrap", { token });
    const response = await api.ifUnconfirmed(opening, "This attempt may have used up the token.").catch((error) => {
      if (api.mayHaveArrived(error)) unconfirmed = token;
      throw api.hasStatus(error, 400, 403) ? notValid : error; // Another request was faster.
    });
    guardChanges(() => page.isConnected);
    if (page.isConnected) setAddress(href("unwrap", "opened")); // The browser ignores a link to the address that it shows.
    page.className = "stack";
    fill(page,
      heading("Shared secret"),
      h("p", { class: "hint" }, `From ${origin.creation_path}, shared ${dateTime(origin.creation_time)}.`),
      notice("warning", "Copy what you need now. This secret cannot be opened again."),
      hiddenValues(keysOf(response ?? {}, origin.creation_path)));
    page.querySelector("button")?.focus();
  };
  const page = h("div", { class: "narrow" }, h("section", { class: "card panel" },
    h("h1", {}, "Open a shared secret"),
    h("p", { class: "hint" }, "Enter the token that you were sent. It works only once."),
    form(open, field("One-time token", input), submit("Open"))));
  return page;
}
