// SPDX-License-Identifier: Apache-2.0
// Secrets in KV mounts of both versions and in the cubbyhole.

import * as api from "./api.js";
import { equal } from "./json.js";

/** @typedef {{version: number, created_time: string, deletion_time: string, destroyed: boolean}} Version */
/** @typedef {{data: Record<string, unknown> | null, metadata: Version | null}} Stored `data` is null for a deleted version. */

export const TYPES = ["kv", "generic", "cubbyhole"];

// A token is 24 random letters and digits, or a much longer text in base64. Both have capitals.
const TOKEN = /(^|\/)(hv)?[sbr]\.(?=[\w-]*[A-Z])([A-Za-z0-9]{24}(?![\w-])|[\w-]{55,})/;

/** The stored secret is not the one that the user began with. */
export class Conflict extends Error {
  constructor() {
    super("Somebody has changed this secret since you opened it. Reload the page to see it.");
  }
}

/**
 * Return true if a version has been deleted. A deletion time can also lie in the future.
 * @param {Version} version
 */
export function isDeleted(version) {
  return Boolean(version.deletion_time) && Date.parse(version.deletion_time) <= api.serverTime() + 2000;
}

/**
 * Refuse a path into which the user seems to have pasted a token, because paths are not hashed in the audit log.
 * @param {string} path
 */
export function refuseToken(path) {
  if (TOKEN.test(path)) throw new Error("This looks like a token, not a path, so it was not sent.");
}

/**
 * Return true if two reads have found the same secret, or both none (null), or were both refused (undefined).
 * @param {Stored | null | undefined} one
 * @param {Stored | null | undefined} other
 */
export function isSame(one, other) {
  if (!one || !other) return one === other;
  return one.metadata?.version === other.metadata?.version && equal(one.data, other.data);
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
    const mounts = (await api.read("sys/internal/ui/mounts")).secret;
    const mount = Object.keys(mounts).find((one) => `${path}/`.startsWith(one));
    if (!mount) throw new Error(`No mount has the path ${path}, or your policies give you no access to it.`);
    if (!TYPES.includes(mounts[mount].type)) throw new Error(`${mount} is not a mount for secrets.`);
    return new Place(mount, path.slice(mount.length), mounts[mount].options?.version === "2");
  }

  /** Refuse to go on if the mount has changed since the page was loaded, because the API paths then name something else. */
  async checkMount() {
    const now = await Place.of(this.path);
    if (now.mount === this.mount && now.versioned === this.versioned) return;
    throw new Error(`The mount has changed since you opened this page: ${now.mount} is now KV version ${now.versioned ? 2 : 1}. ` +
      "Copy any changes that you want to keep, and reload the page.");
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

  /** Return the newest version, null if there is none, or undefined if the token may not read it. */
  readIfAllowed() {
    return this.read().catch(async (error) => {
      if (!api.hasStatus(error, 403) || !(await api.accepts())) throw error;
      return undefined;
    });
  }

  /** Return true if a write keeps the version before it, or null if the token may not read the limits on versions. */
  async keepsVersion() {
    if (!this.versioned) return false;
    const settings = await Promise.all([`${this.mount}config`, this.at("metadata")].map((path) => api.orNull(api.read(path), 403, 404)));
    const limit = Math.max(...settings.map((one) => one?.max_versions ?? 0)); // The higher one applies, and 0 means ten.
    if (limit > 1) return true;
    return settings.includes(null) ? null : limit === 0;
  }

  /**
   * Store `data`. In KV version 2, throw Conflict if `cas` is given and is not the newest version.
   * @param {Record<string, unknown>} data
   * @param {number | undefined} cas
   */
  async write(data, cas) {
    await api.request("POST", this.at("data"), { body: this.versioned ? { data, options: { cas } } : data }).catch((error) => {
      const lostRace = api.hasStatus(error, 400) && /check-and-set parameter did not match/i.test(error.message);
      throw lostRace ? new Conflict() : error;
    });
  }

  /**
   * Delete the secret if it is still `before`. In KV version 2, only its newest version is marked as deleted.
   * @param {Stored} before
   */
  async delete(before) {
    await this.checkMount();
    const found = await this.read();
    if (!found?.data) return this.checkMount(); // It is deleted already, unless the mount has just changed.
    if (!isSame(found, before)) throw new Conflict();
    await api.ifUnconfirmed(api.request("DELETE", this.at("data")), "The secret may have been deleted.");
  }

  /** @param {number} version */
  async undelete(version) {
    // The server also reports success for a version that has been destroyed.
    const found = api.request("POST", this.at("undelete"), { body: { versions: [version] } }).then(() => this.read(version));
    const restored = await api.ifUnconfirmed(found, "This version may have been undeleted.");
    if (!restored?.data) throw new Error("This version has been destroyed, so it cannot be undeleted.");
  }

  /**
   * Return a wrapping token that opens `shown` once. Throw Conflict if the secret has changed, unless `shown` is an older version.
   * @param {Stored} shown
   * @param {boolean} older
   * @param {string} wrapFor
   * @returns {Promise<string>}
   */
  async wrap(shown, older, wrapFor) {
    const version = shown.metadata?.version;
    const check = async () => {
      const found = await this.read(older ? version : undefined).finally(() => this.checkMount());
      // The server would wrap its response about a deleted version too.
      if (!found?.data) throw new Error("This secret has been deleted since you opened it.");
      if (!isSame(found, shown)) throw new Conflict();
    };
    await check();
    const query = version ? { version: String(version) } : undefined;
    const { wrap_info } = await api.request("GET", this.at("data"), { query, wrapFor });
    if (!version) await check(); // Without a version, the request may have wrapped a newer secret.
    return wrap_info.token;
  }
}
