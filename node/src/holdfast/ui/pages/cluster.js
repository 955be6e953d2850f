// SPDX-License-Identifier: Apache-2.0
// The read-only page of the cluster's health.

import * as api from "../api.js";
import { fill, h } from "../dom.js";
import { ago, count, seconds, size } from "../format.js";
import { condition, findings } from "../health.js";
import { go } from "../navigation.js";
import { badge, heading, notice, playbook, table } from "../widgets.js";

/** @import {State} from "../health.js" */

const REFRESH_MS = 5000;
const PATHS = ["sys/storage/raft/autopilot/state", "sys/storage/raft/upgrade", "sys/metrics"];
const RECORD = "holdfast/snapshot"; // The record of the scheduled snapshots. Without it, the age of a snapshot has a fixed limit.

/**
 * Return the record of the scheduled snapshots, or null. A token need not be able to read it.
 * @param {Map<string, boolean>} readable
 */
async function snapshotRecord(readable) {
  if (!readable.has(RECORD)) readable.set(RECORD, (await api.permissions([RECORD]))(RECORD, "read"));
  if (!readable.get(RECORD)) return null;
  return api.request("GET", RECORD, { timeout: 10 }).catch((error) => {
    if (api.hasStatus(error, 403)) readable.set(RECORD, false);
    return null;
  });
}

/**
 * Read the cluster's state. Also return the paths that the token may not read, and the errors of the others.
 * @param {Map<string, boolean>} readable What is known about the token. A refused path is not read again, because the server logs each refusal.
 */
async function observe(readable) {
  const hasLeader = await api.hasLeader();
  if (!hasLeader && (await api.isOutOfService())) throw new api.ApiError(503, "This server is sealed, or has been removed.");
  /** @type {string[]} */
  const errors = [];
  const isDenied = (/** @type {string} */ path) => readable.get(path) === false;
  const optional = (/** @type {string} */ path) => isDenied(path) ? undefined : api.request("GET", path, { timeout: 10 }).catch((error) => {
    if (api.hasStatus(error, 403)) readable.set(path, false);
    else if (!api.hasStatus(error, 400, 404)) errors.push(error.message); // Those two mean that the storage is not Raft.
  });
  const [autopilot, upgrade, metrics] = hasLeader ? await Promise.all(PATHS.map(optional)) : [];
  const denied = hasLeader ? PATHS.filter(isDenied) : [];
  if (autopilot === null) errors.push("The leader has not reported its members yet.");
  if (denied.length && !(await api.accepts())) throw new api.ApiError(403, "Your session has ended.");
  const record = metrics && await snapshotRecord(readable).catch(() => null);
  /** @type {Map<string, number>} */
  const gauges = new Map(metrics?.Gauges.map((/** @type {any} */ gauge) => [gauge.Name, Number(JSON.stringify(gauge.Value))]));
  const saved = gauges.get("holdfast.snapshot.saved_timestamp_seconds");
  const free = gauges.get("holdfast.storage.free_bytes");
  /** @type {State} */
  const state = {
    hasLeader,
    autopilot: autopilot?.data ?? null,
    upgrade: upgrade?.data ?? null,
    snapshotAge: saved === undefined ? null : saved ? api.serverTime() / 1000 - saved : Infinity,
    snapshotInterval: Number(record?.data?.every) || null,
    disk: free === undefined ? null : { free, used: gauges.get("holdfast.storage.size_bytes") ?? 0 },
  };
  return { state, denied: denied.sort(), errors: [...new Set(errors)] };
}

/** @param {State} state */
function figures({ autopilot, snapshotAge, disk }) {
  const shown = [
    ["Leader", autopilot?.leader],
    ["Failure tolerance", autopilot && count(autopilot.failure_tolerance, "server")],
    ["Last snapshot", snapshotAge === null ? null : snapshotAge === Infinity ? "None recorded" : ago(snapshotAge)],
    ["Free disk on this server", disk && size(disk.free)],
  ].filter(([, value]) => value);
  return h("dl", { class: "figures" }, shown.map(([name, value]) => h("div", { class: "card" }, h("dt", {}, name), h("dd", {}, value))));
}

/** @param {NonNullable<State["autopilot"]>} autopilot */
function members({ servers, leader }) {
  const rows = Object.values(servers).sort((a, b) => a.id.localeCompare(b.id, "en", { numeric: true })).map((member) => {
    const silence = seconds(member.last_contact);
    const hasIndex = silence >= 0 && member.last_index > 0; // A leader knows only what members have told it since its election.
    return [
      h("strong", {}, member.id),
      member.status[0].toUpperCase() + member.status.slice(1),
      badge(condition(member) === "Healthy" ? "good" : "problem", condition(member)),
      silence < 0 ? "Unknown" : ago(silence),
      hasIndex ? Math.max(0, servers[leader].last_index - member.last_index).toLocaleString("en") : "Unknown",
      member.version || "Unknown",
    ];
  });
  return [h("h2", {}, "Members"), table(["Server", "Role", "Health", "Last contact", "Entries behind", "Version"], rows)];
}

/**
 * Return the notices above the figures. The cluster is called healthy only if its members could be read.
 * @param {Awaited<ReturnType<typeof observe>>} observed
 */
function notices({ state, denied, errors }) {
  const found = findings(state);
  const healthy = state.autopilot && !errors.length && !found.some(({ tone }) => tone === "problem");
  return [
    healthy && notice("good", "The cluster has a leader, and all members are healthy."),
    ...errors.map((text) => notice("problem", h("p", {}, text), playbook("status"))),
    ...found.map((finding) => notice(finding.tone, h("p", {}, finding.text), playbook(finding.playbook))),
    denied.length > 0 && notice("neutral", `To see everything, your token needs the capability read on ${denied.join(", ")}.`),
    state.hasLeader && !state.autopilot && !denied.length && !errors.length &&
      notice("neutral", "This server does not store its data with Raft, so there are no members to show."),
  ];
}

/**
 * Return the cluster page, which refreshes itself while it is visible.
 * @param {import("../navigation.js").Route} route
 */
export async function clusterPage({ left }) {
  const top = h("div", { class: "stack" });
  const details = h("div", { class: "stack" });
  const showNotices = (/** @type {import("../dom.js").Content} */ content) => {
    const next = h("div", {}, content);
    if (next.textContent !== top.textContent) fill(top, [...next.children]); // Replacing equal notices would take away the focus.
  };
  const readable = new Map();
  const draw = async () => {
    const observed = await observe(readable);
    showNotices(notices(observed));
    fill(details, figures(observed.state), observed.state.autopilot && members(observed.state.autopilot));
  };
  const refresh = async () => {
    if (left.aborted) return;
    try {
      if (!document.hidden) await draw();
    } catch (error) {
      if (api.hasStatus(error, 403, 503) && !left.aborted) return go(); // The session has ended, or the server is out of service.
      showNotices(notice("problem", h("p", {}, /** @type {Error} */ (error).message), playbook("status")));
      fill(details);
    }
    setTimeout(refresh, REFRESH_MS);
  };
  await draw();
  setTimeout(refresh, REFRESH_MS);
  return [heading("Cluster"), top, details];
}
