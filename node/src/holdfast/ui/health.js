// SPDX-License-Identifier: Apache-2.0
// The rules that turn the cluster's state into findings. No I/O.

import { age, size } from "./format.js";

/**
 * @typedef {object} Member A server in autopilot's state.
 * @property {string} id
 * @property {string} status
 * @property {string} node_status
 * @property {boolean} healthy
 * @property {boolean} sealed
 * @property {string} last_contact
 * @property {number} last_index
 * @property {string} version
 *
 * @typedef {object} State A part is null if it could not be read.
 * @property {boolean} hasLeader
 * @property {{failure_tolerance: number, leader: string, servers: Record<string, Member>} | null} autopilot
 * @property {{format: number, next_format: number} | null} upgrade
 * @property {number | null} snapshotAge In seconds. It is Infinity if no snapshot is recorded.
 * @property {number | null} snapshotInterval In seconds, if snapshots are scheduled.
 * @property {{free: number, used: number} | null} disk In bytes.
 *
 * @typedef {{tone: "problem" | "warning", text: string, playbook: string}} Finding
 */

// The limits of the alerts in monitoring/.
const MAX_SNAPSHOT_AGE_S = 26 * 3600;
const OVERDUE_INTERVALS = 2;
const SPARE_BYTES = 256 * 1024 * 1024;

/**
 * Return a member's condition.
 * @param {Member} member
 */
export function condition(member) {
  if (member.sealed && member.node_status === "alive") return "Sealed";
  return member.healthy ? "Healthy" : "Not healthy";
}

/**
 * Return the problems and then the warnings, each with the playbook to run.
 * @param {State} state
 */
export function findings({ hasLeader, autopilot, upgrade, snapshotAge, snapshotInterval, disk }) {
  /** @type {Finding[]} */
  const found = [];
  const add = (/** @type {Finding["tone"]} */ tone, /** @type {string} */ text, /** @type {string} */ playbook) =>
    found.push({ tone, text, playbook });
  if (!hasLeader) add("problem", "The cluster has no leader, so it serves no requests. Find the cause:", "status");
  const members = Object.values(autopilot?.servers ?? {});
  for (const member of members) {
    if (condition(member) === "Sealed") add("problem", `${member.id} is sealed. Unseal it:`, "unseal");
    else if (!member.healthy) add("problem", `${member.id} is not healthy. Find the cause and its remedy:`, "status");
  }
  if (!found.length && autopilot?.failure_tolerance === 0) {
    add("warning", "The cluster stops if one server fails. Add hosts to the inventory until there are three voters:", "grow");
  }
  if (new Set(members.map((member) => member.version).filter(Boolean)).size > 1) {
    add("warning", "The servers run different versions. Continue the upgrade:", "upgrade");
  } else if (upgrade && upgrade.next_format > upgrade.format) {
    add("warning", "The upgrade is not finished, so new features are refused. Once you will not need a rollback, finish it:",
      "upgrade -e holdfast_finish_upgrade=true");
  }
  if (snapshotAge !== null && snapshotAge > (snapshotInterval ? OVERDUE_INTERVALS * snapshotInterval : MAX_SNAPSHOT_AGE_S)) {
    const text = snapshotAge === Infinity ? "The cluster has no record of a snapshot." : `The last snapshot is ${age(snapshotAge)} old.`;
    add("warning", `${text} Save one:`, "snapshot");
  }
  if (disk && disk.free < 2 * disk.used + SPARE_BYTES) {
    add("warning", `This server's disk has only ${size(disk.free)} free. Make room, and check the other hosts:`, "status");
  }
  return found;
}
