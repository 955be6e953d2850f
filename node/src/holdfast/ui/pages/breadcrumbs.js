// SPDX-License-Identifier: Apache-2.0
// The links to the folders above a secret or folder.

import { h } from "../dom.js";
import { visible } from "../format.js";
import { href } from "../navigation.js";

/** @param {import("../kv.js").Place} place */
export function breadcrumbs(place) {
  const names = [place.mount, ...(place.name.match(/[^/]*\//g) ?? [])];
  const folders = names.map((name, at) => h("a", { href: href("secrets", names.slice(0, at + 1).join("")) }, visible(name.slice(0, -1))));
  return h("nav", { class: "breadcrumbs", "aria-label": "Folders" }, h("a", { href: href("secrets") }, "Secrets"), folders);
}
