// SPDX-License-Identifier: Apache-2.0
// The page that creates or edits a secret.

import { hasStatus } from "../api.js";
import { fill, h } from "../dom.js";
import { Draft } from "../draft.js";
import { visible } from "../format.js";
import { Place, refuseToken } from "../kv.js";
import { differences, valueOf } from "../merge.js";
import { go, guardChanges, href } from "../navigation.js";
import { VERBATIM, actionButton, announce, clearErrors, field, form, heading, hiddenValue, notice, submit } from "../widgets.js";
import { breadcrumbs } from "./breadcrumbs.js";
import { Rows, formOf } from "./key-rows.js";

/** @import {Question} from "../draft.js" */
/** @import {Stored} from "../kv.js" */
/** @import {Keys} from "../merge.js" */

const MAY_HAVE_ARRIVED = "This save may have arrived. Save again to be sure that the secret is what this page shows. ";

/**
 * Return the first sentence of a question.
 * @param {Question} question
 */
function outcome({ isOverwritten }) {
  return isOverwritten ? "Your save arrived, but what is stored now is not what you sent. " : "Your changes are not saved. ";
}

/**
 * Return the place of a new secret.
 * @param {Place} folder
 * @param {string} typed
 */
function named(folder, typed) {
  const name = typed.trim().replace(/^\/+/, "");
  refuseToken(name);
  if (!name || name.endsWith("/")) throw new Error("Enter a name that does not end in a slash, such as app/database.");
  return folder.child(name);
}

/**
 * Return the hint about the path that a typed name results in.
 * @param {Place} folder
 * @param {string} typed
 */
function pathHint(folder, typed) {
  const name = typed.trim().replace(/^\/+/, "");
  const repeats = name.startsWith(folder.mount) ? ` The name is added to ${folder.path}, so you may want to leave that out.` : "";
  return name && `The path will be ${visible(folder.path + name)}.${repeats}`;
}

/**
 * Return the sentence about what remains of a secret that is replaced.
 * @param {Place} secret
 */
async function whatIsKept(secret) {
  const keeps = await secret.keepsVersion();
  if (keeps === null) return "This mount keeps the previous version unless max_versions is 1, which you may not read.";
  return keeps ? "The previous version is kept." : "No version is kept, so they cannot be brought back.";
}

/**
 * Return the sentences about saving over a deleted version, or nothing if there is none that could be undeleted.
 * @param {Place} secret
 * @param {Stored | null} newest
 */
async function overDeleted(secret, newest) {
  if (!newest?.metadata || newest.data || newest.metadata.destroyed) return "";
  return `Saving stores only the keys on this page, in place of the deleted ones. ${await whatIsKept(secret)}`;
}

/**
 * Return the reason why a secret was not saved, and what saving it as a whole would do.
 * @param {Place} secret
 * @param {Stored | null} before
 * @param {Stored | null | undefined} found
 */
async function replacementText(secret, before, found) {
  const link = h("a", { href: href("secrets", secret.path) }, secret.path);
  if (found === undefined) return [`You may not read ${secret.path}. If it exists, saving replaces all its keys. `, await whatIsKept(secret)];
  if (!found?.data) {
    const effect = await overDeleted(secret, found);
    if (!before) return [link, " exists already, but its newest version is deleted. ", effect];
    const changed = found && found.metadata?.version !== before.metadata?.version;
    return [`Somebody has ${changed ? "changed this secret and then deleted it" : "deleted this secret"} since you opened it. `, effect];
  }
  const cause = before ? ["Somebody has changed ", link, " since you opened it."] : [link, " exists already."];
  return [...cause, ` Replacing it removes all its keys: ${Object.keys(found.data).join(", ")}. `, await whatIsKept(secret)];
}

/**
 * Return the editor. For a folder, it creates a secret there. With a version in the query, it begins with that version's keys.
 * @param {import("../navigation.js").Route} route
 */
export async function editPage({ path, query, left }) {
  const place = await Place.of(path);
  const before = place.isFolder ? null : await place.read();
  const version = Number(query.get("version"));
  const data = (before && version ? await place.read(version) : before)?.data;
  if (version && !data) throw new Error(`Version ${version} of ${place.path} has been deleted, or does not exist.`);
  const rows = new Rows(data ?? {});
  const name = h("input", { required: true, "data-focus": true, placeholder: "Such as app/database", ...VERBATIM });
  const fullPath = h("p", { class: "hint errors", "aria-live": "polite" });
  const conflict = h("div", { class: "errors", tabindex: -1 });
  const fields = h("fieldset", { class: "card panel" },
    place.isFolder && [field("Name", name), fullPath], rows.element, h("div", {}, rows.addButton));
  name.addEventListener("input", () => {
    fill(conflict); // Its button would replace the secret of the earlier name.
    fill(fullPath, pathHint(place, name.value));
  });
  const saveButton = submit("Save");
  const draft = new Draft(before, version ? null : before?.data ?? null);
  let initial = rows.fingerprint();
  const hasChanges = () => rows.fingerprint() !== initial || draft.unconfirmed.length > 0;
  if (!left.aborted) guardChanges(hasChanges);

  /** @param {...import("../dom.js").Content} content */
  const tell = (...content) => {
    if (left.aborted) throw new Error("The editor is closed.");
    fill(conflict, ...content);
    conflict.focus();
    conflict.scrollIntoView({ block: "nearest" });
  };

  /** @type {(secret: Place, question: Question) => Promise<void>} */
  const askAboutSecret = async (secret, question) => {
    const { found } = question;
    const label = found === undefined || found?.data ? "Replace the whole secret" : "Save mine anyway";
    const text = h("p", {}, outcome(question), await replacementText(secret, before, found));
    tell(notice("problem", text, actionButton(label, conflict, () => save(secret, question))));
  };

  /**
   * Show the merged secret, and ask about the keys in conflict. For a renamed key, each of its names is a choice.
   * @type {(secret: Place, question: Question, mine: Keys) => void}
   */
  const askAboutKeys = (secret, question, mine) => {
    const { found, conflicts, taken = [] } = question;
    const theirs = found?.data ?? {};
    const renames = rows.renames().filter((names) => names.some((key) => conflicts.includes(key)));
    const otherNames = differences(mine, theirs).filter((key) => renames.flat().includes(key) && !taken.includes(key));
    const take = (/** @type {string} */ key) => {
      rows.set(key, valueOf(theirs, key));
      draft.accept(key, theirs);
      initial = ""; // The first values would now be a change too.
    };
    taken.forEach(take);

    /** @param {string[]} open The keys about which the user has not decided. */
    const offer = (open) => {
      const both = open.filter((key) => conflicts.includes(key));
      const choices = open.map((key) => {
        const click = (/** @type {UIEvent} */ event) => {
          if (event.detail > 1) return; // The next key's button has moved under the pointer.
          take(key);
          if (open.length > 1) offer(open.filter((other) => other !== key));
          else tell(notice("warning", "Their values are now on this page. Save to store your other changes."));
        };
        const button = h("button", { type: "button", "aria-label": `Keep theirs for ${key}`, click }, "Keep theirs");
        return hiddenValue(key, valueOf(theirs, key), { note: formOf(valueOf(theirs, key)), button });
      });
      tell(notice("problem",
        h("p", {}, outcome(question), "Somebody has changed this secret since you opened it. ",
          taken.length > 0 && `This page now has their changes to: ${taken.join(", ")}. `,
          both.length > 0 && `You both changed: ${both.join(", ")}. `,
          renames.map(([from, to]) => `You renamed ${from} to ${to}. `),
          open.length ? "These are their values. Saving yours replaces them." : "Save again to store what this page shows."),
        open.length > 0 && [
          h("dl", { class: "card pairs" }, choices),
          actionButton("Save mine anyway", conflict, () => save(secret, { found, conflicts: open })),
        ]));
    };
    offer([...new Set([...conflicts, ...otherNames])]);
  };

  /** @type {(secret: Place, consent?: Question) => Promise<void>} */
  const save = async (secret, consent) => {
    if (fields.disabled) return; // The other button has begun a save.
    fill(conflict);
    clearErrors(editor);
    const mine = rows.data();
    const attempts = draft.unconfirmed.length;
    fields.disabled = true; // Anything typed from now on would not be saved.
    try {
      const question = await draft.save(secret, mine, consent);
      if (question) {
        await (question.taken ? askAboutKeys(secret, question, mine) : askAboutSecret(secret, question));
        fields.disabled = false;
        return;
      }
    } catch (error) {
      fields.disabled = false;
      if (left.aborted) announce(`${secret.path} ${draft.unconfirmed.length || draft.isWritten ? "may not have been" : "was not"} saved`);
      if (hasStatus(error, 403)) error.message = `You may not write ${secret.path}. Your changes are not saved.`;
      if (draft.unconfirmed.length > attempts) throw new Error(MAY_HAVE_ARRIVED + /** @type {Error} */ (error).message);
      throw error;
    }
    if (left.aborted) return announce(`${secret.path} is saved`);
    if (draft.isUnchecked) announce("Saved, but it could not be read again. Check that it has your changes");
    else announce(draft.base && !draft.isWritten && !hasChanges() ? "You have changed nothing" : "Saved");
    saveButton.disabled = true;
    guardChanges(() => false);
    go(href("secrets", secret.path));
  };

  const editor = form(() => save(place.isFolder ? named(place, name.value) : place),
    fields,
    conflict,
    h("div", { class: "buttons" }, saveButton, h("a", { class: "button", href: href("secrets", place.path) }, "Cancel")));
  const warning = version > 0 && before?.data
    ? `Saving replaces all keys of the newest version: ${Object.keys(before.data).join(", ")}. ${await whatIsKept(place)}`
    : await overDeleted(place, before);
  return [
    breadcrumbs(place),
    heading(place.isFolder ? `New secret in ${place.path}` : `${before ? "Edit" : "Create"} ${place.path}`),
    before?.metadata && h("p", { class: "hint" }, version > 0 && `These are the keys of version ${version}. `, "Saving creates a new version."),
    warning && notice("warning", warning),
    editor,
  ];
}
