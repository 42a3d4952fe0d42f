/** Makes the changes of one pass, in an order that never refuses what two versions allow, nor allows what neither does. */

import { type AuthStore, failsToReduce, type Permission, PermissionType, ROOT } from "../../state/auth/mod.ts";
import { EMPTY_BYTES, latin1 } from "../../base/bytes.ts";
import type { AuthChanges } from "./auth_changes.ts";
import type { Declarations, DeclaredRole, DeclaredUser } from "./declarations.ts";
import { type Grant, rangeId, rangeText } from "./grants.ts";
import { type Item, type PasswordItem, roleItems, userItems } from "./ledger.ts";
import type { ReplacedPasswords } from "./replaced_passwords.ts";
import { hasOtherAdministrator, hasPassword, type Identification, isInForce, type Revocations } from "./revocations.ts";

export interface ProvisioningReport {
  /** The changes that this member made. */
  readonly changes: string[];
  /** Declarations that could not be applied. */
  readonly problems: string[];
}

/** One attempt to apply the declarations. */
export interface Pass extends ProvisioningReport {
  readonly revocations: Revocations;
  /** The items that could not be applied or revoked. The next pass tries them again. */
  readonly failed: Item[];
  /** Whether a password that has been applied before is set again if the user now has another. */
  readonly resetsPasswords: boolean;
  /** Undefined for a pass that leaves the cluster's record alone, and sets any password. */
  readonly replaced: ReplacedPasswords | undefined;
  isDue(item: Item): boolean;
}

const LAST_ADMINISTRATOR =
  "because no other administrator can log in: declare root, or another user with the role root, with a password-file";

export class Reconciler {
  readonly #changes: AuthChanges;
  readonly #identification: Identification;
  /** Caches each user's declared password with a hash known to match it, which saves a bcrypt run. */
  #hashes = new Map<string, { readonly password: string; readonly hashed: string }>();
  /** The users in the declarations that were last applied, by name. */
  #declared = new Map<string, DeclaredUser>();
  /** The users whose declared password has changed while this member ran, and has yet to be set, with its earlier hash. */
  readonly #editedPasswords = new Map<string, string | undefined>();
  /** The users whose declared password was not set, because it is one that has been replaced. */
  readonly #outdatedPasswords = new Set<string>();

  constructor(changes: AuthChanges, identification: Identification) {
    this.#changes = changes;
    this.#identification = identification;
  }

  get #auth(): AuthStore {
    return this.#changes.auth;
  }

  async run({ roles, users }: Declarations, pass: Pass): Promise<void> {
    const before = this.#declared;
    this.#declared = new Map(users.map((user) => [user.name, user]));
    this.#hashes = new Map([...this.#hashes].filter(([name]) => this.#declared.has(name)));
    for (const { name, password } of users) {
      const earlier = before.get(name);
      const isEdited = earlier !== undefined && earlier.password !== password && !this.#editedPasswords.has(name);
      if (isEdited) this.#editedPasswords.set(name, this.#hashes.get(name)?.hashed);
    }
    for (const item of pass.revocations.passwords) {
      if (!this.#isLastPassword(item)) await this.#revokePassword(item, pass);
    }
    for (const grant of pass.revocations.early) await this.#revoke(grant, pass);
    for (const role of roles) await this.#applyRole(role, pass);
    // Edited users go first, so that they do not wait while a newly started member checks all other passwords.
    const { edited = [], same = [] } = Object.groupBy(
      users,
      (user) => isSame(user, before.get(user.name)) ? "same" : "edited",
    );
    // Revocations do not wait for those checks either.
    const { gaining = [], others = [] } = Object.groupBy(
      [...edited, ...same],
      (user) => this.#gainsRole(user, pass) ? "gaining" : "others",
    );
    for (const user of gaining) await this.#applyUser(user, pass);
    for (const grant of pass.revocations.late) {
      if (!this.#isLastWayIn(grant)) await this.#revoke(grant, pass);
    }
    for (const user of others) await this.#applyUser(user, pass);
    // The same edit may have given another administrator a password.
    for (const grant of pass.revocations.late) {
      if (grant.role === ROOT) await this.#revoke(grant, pass);
    }
    for (const item of pass.revocations.passwords) await this.#revokePassword(item, pass);
  }

  /** Whether no administrator could log in without this password. Its own user may still do so by OIDC. */
  #isLastPassword({ user }: PasswordItem): boolean {
    return !this.#identification.byOidc(user) && this.#auth.hasRole(user, ROOT) &&
      !hasOtherAdministrator(this.#auth, user, this.#identification);
  }

  /** Sets an empty hash, which matches no password. That also ends the user's tokens. */
  async #revokePassword(item: PasswordItem, { changes, problems, failed }: Pass): Promise<void> {
    const { user: name } = item;
    if (!hasPassword(this.#auth, name)) return;
    if (this.#isLastPassword(item)) {
      problems.push(`user ${name} keeps its password, ${LAST_ADMINISTRATOR}`);
      failed.push(item);
      return;
    }
    await this.#changes.changePassword(name, "");
    changes.push(`revoked the password of user ${name}`);
  }

  #isLastWayIn(grant: Grant): boolean {
    return grant.kind === "membership" && grant.role === ROOT && this.#auth.hasRole(grant.user, ROOT) &&
      !hasOtherAdministrator(this.#auth, grant.user, this.#identification);
  }

  #gainsRole({ name: user, roles }: DeclaredUser, { isDue }: Pass): boolean {
    return roles.some((role) => !this.#auth.hasRole(user, role) && isDue({ kind: "membership", user, role }));
  }

  async #revoke(grant: Grant, { changes, problems, failed, revocations }: Pass): Promise<void> {
    const { role } = grant;
    if (grant.kind === "permission") {
      if (isInForce(this.#auth, grant) && await this.#changes.revokePermission(role, grant)) {
        changes.push(`revoked access to ${rangeText(grant)} from role ${role}`);
      }
      return;
    }
    const { user: name } = grant;
    if (!this.#auth.hasRole(name, role)) return;
    // Deleting a user takes the role root too, whichever of its roles is revoked first.
    const isDeleted = revocations.people.has(name) && !this.#isLastWayIn({ ...grant, role: ROOT });
    if (this.#isLastWayIn(grant)) {
      problems.push(`user ${name} keeps role root, ${LAST_ADMINISTRATOR}`);
      failed.push(grant);
      return;
    }
    if (isDeleted) {
      if (await this.#changes.deleteUser(name)) changes.push(`deleted user ${name}, so that its OIDC groups apply`);
    } else if (await this.#changes.revokeRole(name, role)) {
      changes.push(`revoked role ${role} from user ${name}`);
    }
  }

  async #applyRole(role: DeclaredRole, { changes, isDue }: Pass): Promise<void> {
    const { name } = role;
    const due = roleItems(role).filter(isDue);
    if (due.length === 0) return;
    const held = (): readonly Permission[] => this.#auth.permissions(name) ?? [];
    const isMissing = this.#auth.permissions(name) === undefined;
    if (isMissing && await this.#changes.addRole(name)) changes.push(`added role ${name}`);
    if (name === ROOT) return;
    const heldByRange = Map.groupBy(held(), rangeId);
    for (const permission of due.filter((item) => item.kind === "permission")) {
      const { type } = permission;
      const types = heldByRange.get(rangeId(permission))?.map((other) => other.type) ?? [];
      const isCovered = (other: number): boolean => other === type || type === PermissionType.READWRITE;
      if (types.includes(type) && types.every(isCovered)) continue;
      // Revoke first, because etcd may add the grant beside the old one instead of replacing it.
      if (types.length > 0 && failsToReduce(held(), permission)) await this.#changes.revokePermission(name, permission);
      await this.#changes.grantPermission(name, permission);
      changes.push(`granted role ${name} access to ${rangeText(permission)}`);
    }
  }

  async #applyUser(user: DeclaredUser, pass: Pass): Promise<void> {
    const stored = this.#auth.user(user.name);
    // A user that was deleted stays deleted, unless its declaration has gained something.
    if (stored === undefined && !userItems(user).some(pass.isDue)) return;
    if (user.password !== undefined && stored?.options?.noPassword === true) {
      pass.problems.push(`user ${user.name} was added with --no-password and cannot get one: delete the user first`);
      pass.failed.push(...userItems(user));
    } else {
      await this.#applyAccount(user, pass);
    }
    await this.#applyGrants(user, pass);
  }

  /**
   * A user without a password gets an empty hash, which matches no password, rather than etcd's `no_password` option:
   * that option can never be changed, and root cannot be deleted and added again.
   */
  async #applyAccount({ name, password }: DeclaredUser, pass: Pass): Promise<void> {
    const { changes, isDue } = pass;
    const resetsPasswords = this.#outdatedPasswords.delete(name) || pass.resetsPasswords;
    const storedHash = (): string => this.#storedHash(name);
    const before = storedHash();
    // A password that a member with newer declarations has revoked stays revoked. Root's is never revoked.
    const isRevoked = name !== ROOT && this.#auth.user(name)?.password.length === 0;
    const keepsPassword = isRevoked || (!resetsPasswords && this.#auth.user(name) !== undefined);
    if (keepsPassword && !isDue({ kind: "password", user: name })) return;
    let hashedPassword = password === undefined ? "" : await this.#hash(name, password);
    if (this.#auth.user(name) === undefined && await this.#changes.addUser(name, hashedPassword)) {
      changes.push(`added user ${name}`);
      return;
    }
    if (password === undefined) return;
    // Hash again if another member has set a password meanwhile: it is most likely the same one with another salt.
    if (storedHash() !== before) hashedPassword = await this.#hash(name, password);
    if (hashedPassword !== storedHash() && await this.#mayReplace(name, password, pass)) {
      await this.#changes.changePassword(name, hashedPassword);
      changes.push(`changed the password of user ${name}`);
    }
    this.#editedPasswords.delete(name);
  }

  /**
   * Refuses a password that was replaced, unless this member saw it arrive. It records the stored one as replaced only if
   * that was this member's declared password. One that was set by hand may be the newer one, which the file has yet to get.
   */
  async #mayReplace(name: string, password: string, { replaced, problems }: Pass): Promise<boolean> {
    const stored = this.#storedHash(name);
    if (replaced === undefined || stored === "") return true;
    if (this.#editedPasswords.has(name)) {
      if (this.#editedPasswords.get(name) === stored) await replaced.add(name, stored);
      return true;
    }
    // The stored password gets a new hash if --bcrypt-cost has changed.
    if (!await replaced.has(name, password) || await this.#changes.matches(password, stored)) return true;
    problems.push(
      `user ${name} keeps its password, because its password-file has an earlier one: update that file. ` +
        "If it is meant, set it with `user passwd`",
    );
    this.#outdatedPasswords.add(name);
    return false;
  }

  async #applyGrants({ name, roles }: DeclaredUser, { changes, problems, failed, isDue }: Pass): Promise<void> {
    const held = new Set(this.#auth.user(name)?.roles);
    for (const role of roles) {
      const item: Item = { kind: "membership", user: name, role };
      if (held.has(role) || !isDue(item)) continue;
      if (role !== ROOT && this.#auth.permissions(role) === undefined) {
        problems.push(`user ${name} cannot get role ${role}, which does not exist`);
        failed.push(item);
        continue;
      }
      await this.#changes.grantRole(name, role);
      changes.push(`granted user ${name} role ${role}`);
    }
  }

  #storedHash(name: string): string {
    return btoa(latin1(this.#auth.user(name)?.password ?? EMPTY_BYTES));
  }

  /** Returns the stored hash if it matches the password, and otherwise a new hash. */
  async #hash(name: string, password: string): Promise<string> {
    const known = this.#hashes.get(name);
    if (known?.password === password && known.hashed === this.#storedHash(name)) return known.hashed;
    const hashed = await this.#changes.hash(name, password);
    this.#hashes.set(name, { password, hashed });
    return hashed;
  }
}

function isSame({ password, roles }: DeclaredUser, other: DeclaredUser | undefined): boolean {
  return other !== undefined && other.password === password && JSON.stringify(other.roles) === JSON.stringify(roles);
}
