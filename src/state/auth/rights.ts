/** Caches each user's effective permissions. A change of a user or role invalidates only the affected users. */
import { type UserRanges, userRanges } from "./key_ranges.ts";
import type { Role, User } from "./record.ts";

/** The effective permissions of one user. */
export interface Rights extends UserRanges {
  /** Has the root role, and so may do everything. */
  readonly isAdministrator: boolean;
}

/**
 * "gain": the user may do all that it could before. "loss": it may have lost a permission, or its password has changed.
 */
export type AccessChange = "gain" | "loss";

/** The changes by user name, or "all" if authentication was enabled or disabled, or the whole state replaced. */
export type AccessChanges = ReadonlyMap<string, AccessChange> | "all";

export class RightsIndex {
  /** For each role, the names of the users that have it. */
  readonly #holders = new Map<string, Set<string>>();
  readonly #byUser = new Map<string, Rights>();
  readonly #byRole = new WeakMap<Role, UserRanges>();
  /** The auth revision of each user's last loss of access, where that is later than `#allRevision`. */
  readonly #lossRevisions = new Map<string, number>();
  /** The auth revision of each user's last gain or loss of access, where that is later than `#allRevision`. */
  readonly #changeRevisions = new Map<string, number>();
  #allRevision = 0;
  #changes: Map<string, AccessChange> | "all" = new Map();

  /** Returns a user's rights from the cache, or else from `derive`. Returns undefined if there is no such user. */
  of(username: string, derive: (username: string) => Rights | undefined): Rights | undefined {
    let rights = this.#byUser.get(username);
    if (rights === undefined && (rights = derive(username)) !== undefined) this.#byUser.set(username, rights);
    return rights;
  }

  /** Returns the same object until the role changes, so all users who have only this role share it. */
  rangesOf(role: Role): UserRanges {
    if (!this.#byRole.has(role)) this.#byRole.set(role, userRanges(role.permissions));
    return this.#byRole.get(role)!;
  }

  holdersOf(role: string): string[] {
    return [...this.#holders.get(role) ?? []];
  }

  /** Updates the index after a user was added, changed or deleted. */
  replaceUser(before: User | undefined, after: User | undefined): void {
    for (const role of before?.roles ?? []) {
      const holders = this.#holders.get(role);
      if (holders?.delete(before!.name) && holders.size === 0) this.#holders.delete(role);
    }
    for (const role of after?.roles ?? []) {
      this.#holders.set(role, (this.#holders.get(role) ?? new Set<string>()).add(after!.name));
    }
    if (after !== undefined) return;
    this.#lossRevisions.delete(before!.name);
    this.#changeRevisions.delete(before!.name);
  }

  change(username: string, change: AccessChange, revision: number): void {
    this.#byUser.delete(username);
    this.#changeRevisions.set(username, revision);
    if (change === "loss") this.#lossRevisions.set(username, revision);
    if (this.#changes !== "all" && this.#changes.get(username) !== "loss") this.#changes.set(username, change);
  }

  changeAll(revision: number): void {
    this.#allRevision = revision;
    this.#lossRevisions.clear();
    this.#changeRevisions.clear();
    this.#changes = "all";
  }

  lossRevisionOf(username: string): number {
    return this.#lossRevisions.get(username) ?? this.#allRevision;
  }

  changeRevisionOf(username: string): number {
    return this.#changeRevisions.get(username) ?? this.#allRevision;
  }

  takeChanges(): AccessChanges {
    const changes = this.#changes;
    this.#changes = new Map();
    return changes;
  }
}
