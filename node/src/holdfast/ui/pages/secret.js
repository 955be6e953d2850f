// SPDX-License-Identifier: Apache-2.0
// The page of one secret, with its versions.

import * as api from "../api.js";
import { h } from "../dom.js";
import { dateTime, visible } from "../format.js";
import { isDeleted } from "../kv.js";
import { go, href } from "../navigation.js";
import { actionButton, announce, badge, dialog, empty, form, heading, hiddenValues, notice, table } from "../widgets.js";
import { breadcrumbs } from "./breadcrumbs.js";
import { shareDialog } from "./share.js";

/** @import {Place, Stored, Version} from "../kv.js" */

/**
 * Suggest a secret's path to a user who has entered its API path.
 * @param {Place} place
 */
export function otherSpelling(place) {
  const path = place.mount + place.name.replace(/^(data|metadata)\//, "");
  return place.versioned && path !== place.path && [" Did you mean ", h("a", { href: href("secrets", path) }, path), "?"];
}

/**
 * @param {Place} place
 * @param {Stored} shown
 * @param {Awaited<ReturnType<typeof api.permissions>>} may
 */
function deleteDialog(place, shown, may) {
  const path = place.at("undelete");
  let undeleting = `Undeleting it needs the capability update on ${path}.`;
  if (may(path, "update", false)) undeleting = "It can be undeleted.";
  else if (!may(path, "update")) undeleting = `You may not undelete it: that needs the capability update on ${path}.`;
  const remove = async () => {
    await place.delete(shown);
    announce("Deleted");
    go(href("secrets", place.versioned ? place.path : place.folder));
  };
  dialog(`Delete ${visible(place.path)}?`, (close) => form(remove,
    h("p", {}, place.versioned
      ? `Applications can then no longer read the newest version. ${undeleting}`
      : "This mount keeps no versions, so the secret cannot be brought back."),
    h("div", { class: "buttons" }, h("button", { type: "button", click: close }, "Cancel"), h("button", { class: "danger" }, "Delete"))));
}

/**
 * @param {Place} place
 * @param {Version[]} versions
 * @param {number} shown
 */
function versionTable(place, versions, shown) {
  const rows = versions.map((one, at) => [
    one.version === shown
      ? h("strong", {}, `Version ${one.version}`)
      : h("a", { href: href("secrets", place.path, one.version) }, `Version ${one.version}`),
    dateTime(one.created_time),
    one.destroyed ? badge("problem", "Destroyed") : isDeleted(one) ? badge("warning", "Deleted") : at ? "Older" : badge("good", "Current"),
  ]);
  return [h("h2", {}, "Versions"), table(["Version", "Saved", "State"], rows)];
}

/**
 * Return the page of a secret. It offers only the actions that the token's policies allow.
 * @param {Place} place
 * @param {Stored | null} newest
 * @param {number} wanted The version to show, or 0 for the newest.
 */
export async function secretPage(place, newest, wanted) {
  const may = await api.permissions([place.at("data"), place.at("metadata"), place.at("undelete")]);
  const edit = (/** @type {string} */ label, version = 0) =>
    may(place.at("data"), newest ? "update" : "create") && h("a", { class: "button primary", href: href("edit", place.path, version) }, label);
  if (!newest) {
    return [breadcrumbs(place), heading(place.path, edit("Create it")), empty("There is no secret at this path.", otherSpelling(place))];
  }

  const older = place.versioned && wanted > 0 && wanted !== newest.metadata?.version;
  const [stored, versions] = await Promise.all([
    older ? place.read(wanted) : newest,
    place.versioned && may(place.at("metadata"), "read") ? place.versions() : null,
  ]);
  const { data, metadata } = stored ?? {};
  const errors = h("div", { class: "errors" });
  const undelete = (/** @type {number} */ version) => place.undelete(version).then(() => (announce("Undeleted"), go()));
  const buttons = data ? [
    !older && may(place.at("data"), "delete") && h("button", { type: "button", click: () => deleteDialog(place, newest, may) }, "Delete"),
    h("button", { type: "button", click: () => shareDialog(place, { data, metadata: metadata ?? null }, older) }, "Share"),
    older ? edit("Restore this version", wanted) : edit("Edit"),
  ] : [
    metadata && !metadata.destroyed && may(place.at("undelete"), "update") && actionButton("Undelete", errors, () => undelete(metadata.version)),
    !older && edit("Write a new version"),
  ];
  const absence = !metadata ? `There is no version ${wanted}.` : `This version has been ${metadata.destroyed ? "destroyed" : "deleted"}.`;
  return [
    breadcrumbs(place),
    heading(place.path, buttons),
    metadata && h("p", { class: "hint" }, `Version ${metadata.version}, saved ${dateTime(metadata.created_time)}. `,
      older && h("a", { href: href("secrets", place.path) }, "Show the newest version")),
    errors,
    data && metadata?.deletion_time && notice("warning", `This version will be deleted on ${dateTime(metadata.deletion_time)}.`),
    data ? hiddenValues(data) : empty(absence),
    ...(versions ? versionTable(place, versions, metadata?.version ?? 0) : []),
  ];
}
