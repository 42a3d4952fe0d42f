/**
 * Keeps a set of texts in the replicated state, as the permissions of a reserved role that no user holds. Each text
 * is the key of one permission, after the role's name and a space (frozen).
 *
 * These are etcd's own entries, so every member applies them, and they travel with snapshots and backups. Unlike keys,
 * they need root, raise no key revision, are accepted under NOSPACE, and are beyond a rollback or a delete of all keys.
 * Each write raises the auth revision, which ends all JWTs, so a text that is already as wanted is not written.
 */

import { EMPTY_BYTES, utf8, utf8Text } from "../../base/bytes.ts";
import { type Permission, PermissionType } from "../../state/auth/mod.ts";
import type { AuthChanges } from "./auth_changes.ts";

const NO_TEXTS: ReadonlySet<string> = new Set();

export class RecordRole {
  readonly #name: string;
  readonly #changes: AuthChanges;
  readonly #texts = new WeakMap<readonly Permission[], ReadonlySet<string>>();

  constructor(name: string, changes: AuthChanges) {
    this.#name = name;
    this.#changes = changes;
  }

  /** This is the same object until the role changes. */
  get texts(): ReadonlySet<string> {
    const permissions = this.#changes.auth.permissions(this.#name);
    if (permissions === undefined) return NO_TEXTS;
    if (!this.#texts.has(permissions)) {
      const texts = permissions.map(({ key }) => utf8Text(key).slice(this.#name.length + 1));
      this.#texts.set(permissions, new Set(texts));
    }
    return this.#texts.get(permissions)!;
  }

  async add(text: string): Promise<void> {
    if (this.texts === NO_TEXTS) await this.#changes.addRole(this.#name);
    if (!this.texts.has(text)) await this.#changes.grantPermission(this.#name, this.#permissionOf(text));
  }

  async remove(text: string): Promise<void> {
    if (this.texts.has(text)) await this.#changes.revokePermission(this.#name, this.#permissionOf(text));
  }

  #permissionOf(text: string): Permission {
    return { type: PermissionType.READ, key: utf8(`${this.#name} ${text}`), rangeEnd: EMPTY_BYTES };
  }
}
