// SPDX-License-Identifier: Apache-2.0
// Secrets in KV mounts of both versions and in the cubbyhole.

import * as api from "./api.js";

/** @typedef {{version: number, created_time: string, deletion_time: string, destroyed: boolean}} Version */
/** @typedef {{data: Record<string, unknown> | null, metadata: Version | null}} Stored `data` is null for a deleted version. */

export const TYPES = ["kv", "generic", "cubbyhole"];

/** The stored secret is not the one that the user began with. */
export class Conflict extends Error {}

/**
 * Return true if a version has been deleted. A deletion time can also lie in the future.
 * @param {Version} version
 */
export function isDeleted(version) {
  return Boolean(version.deletion_time) && new Date(version.deletion_time) <= new Date();
}

/** A secret, or a folder if `name` is empty or ends in a slash. */
export class Place {
  /**
   * @param {string} mount
   * @param {string} name
   * @param {boolean} versioned
   */
  constructor(mount, name, versioned) {
    this.mount = mount;
    this.name = name;
    this.versioned = versioned;
    this.path = mount + name;
    this.isFolder = this.path.endsWith("/");
    this.folder = this.path.slice(0, this.path.lastIndexOf("/") + 1);
  }

  /**
   * Find the mount of a path such as secret/app.
   * @param {string} path
   */
  static async of(path) {
    const mount = await api.read(`sys/internal/ui/mounts/${path}`).catch((error) => {
      if (api.hasStatus(error, 403)) error.message = `No mount has the path ${path}, or your policies give you no access to it.`;
      throw error;
    });
    if (!TYPES.includes(mount.type)) throw new Error(`${mount.path} is not a mount for secrets.`);
    return new Place(mount.path, path.slice(mount.path.length), mount.options?.version === "2");
  }

  /** @param {string} name */
  child(name) {
    return new Place(this.mount, this.name + name, this.versioned);
  }

  /**
   * Return the API path. Only KV version 2 has sections.
   * @param {"data" | "metadata" | "undelete"} section
   */
  at(section) {
    return this.versioned ? `${this.mount}${section}/${this.name}` : this.path;
  }

  async names() {
    return (await api.list(this.at("metadata"))).keys;
  }

  /**
   * Return a version of the secret, by default the newest, or null if there is no such secret or version.
   * @param {number} [version]
   * @returns {Promise<Stored | null>}
   */
  async read(version) {
    try {
      const found = await api.read(this.at("data"), { query: version ? { version: String(version) } : undefined });
      return this.versioned ? found : { data: found, metadata: null };
    } catch (error) {
      if (!api.hasStatus(error, 404)) throw error;
      return error.body?.data?.metadata ? error.body.data : null;
    }
  }

  /**
   * Return the versions, newest first, or null if the token may not read them.
   * @returns {Promise<Version[] | null>}
   */
  async versions() {
    const found = await api.orNull(api.read(this.at("metadata")), 403, 404);
    return found && Object.entries(found.versions).map(([number, version]) => ({ ...version, version: Number(number) })).reverse();
  }

  /**
   * Store `data` if the secret is still `before`, and throw Conflict otherwise.
   *
   * Only KV version 2 checks and writes in one step. Elsewhere the secret is read first, if the token may.
   * @param {Record<string, unknown>} data
   * @param {Stored | null} before
   */
  async write(data, before) {
    if (!this.versioned) {
      const now = await api.orNull(this.read(), 403);
      if (now && JSON.stringify(now) !== JSON.stringify(before)) throw new Conflict();
      return api.request("POST", this.path, { body: data });
    }
    const body = { data, options: { cas: before?.metadata?.version ?? 0 } };
    return api.request("POST", this.at("data"), { body }).catch((error) => {
      throw api.hasStatus(error, 400) && /check-and-set parameter did not match/i.test(error.message) ? new Conflict() : error;
    });
  }

  /** Delete the secret. In KV version 2, only its newest version is marked as deleted. */
  delete() {
    return api.request("DELETE", this.at("data"));
  }

  /** @param {number} version */
  undelete(version) {
    return api.request("POST", this.at("undelete"), { body: { versions: [version] } });
  }

  /**
   * Return a wrapping token that opens one version of the secret once.
   * @param {number | undefined} version
   * @param {string} wrapFor
   * @returns {Promise<string>}
   */
  async wrap(version, wrapFor) {
    const query = version ? { version: String(version) } : undefined;
    return (await api.request("GET", this.at("data"), { query, wrapFor })).wrap_info.token;
  }
}
