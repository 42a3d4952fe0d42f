import { create, type DescMessage, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { type AuthStore, failsToReduce, type Permission, PermissionType, ROOT } from "../../state/auth/mod.ts";
import { EMPTY_BYTES, latin1 } from "../../base/bytes.ts";
import {
  AuthEnableRequestSchema,
  AuthRoleAddRequestSchema,
  AuthRoleGrantPermissionRequestSchema,
  AuthRoleRevokePermissionRequestSchema,
  AuthUserAddRequestSchema,
  AuthUserChangePasswordRequestSchema,
  AuthUserGrantRoleRequestSchema,
  AuthUserRevokeRoleRequestSchema,
} from "../../gen/etcdserverpb/auth_pb.ts";
import type { Keyspace } from "../../state/keyspace/mod.ts";
import { FIRST_REVISION } from "../../state/mvcc/mod.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import type { Read } from "../common/mod.ts";
import type { StateFacade } from "../facade/mod.ts";
import type { Declarations, DeclaredRole, DeclaredUser } from "./declarations.ts";
import { type Grant, rangeId, rangeText, type UndeclaredGrant, undeclaredGrants } from "./grants.ts";
import {
  inheritedLedger,
  type Item,
  itemId,
  type Ledger,
  ledgerAfter,
  ledgerBefore,
  type LedgerStore,
  type PasswordItem,
  roleItems,
  userItems,
} from "./ledger.ts";
import { missingItems } from "./missing_items.ts";
import { prefixDoubts } from "./prefix_doubts.ts";
import {
  dormantPasswords,
  hasOtherAdministrator,
  hasPassword,
  type Identification,
  planRevocations,
  type Revocations,
} from "./revocations.ts";

export interface ProvisionedMember {
  readonly keyspace: Keyspace;
  readonly facade: StateFacade;
  readonly members: readonly { readonly id: bigint }[];
  readonly ledgerExchange: {
    serve(appliedIds: () => Iterable<string>): void;
    collect(memberIds: readonly bigint[]): Promise<ReadonlySet<string> | undefined>;
  };
  readonly impairments: { has(code: "QUARANTINED"): boolean };
  linearizableRead(read: Read): void;
}

export interface ProvisioningReport {
  /** The changes that this member made. */
  readonly changes: string[];
  /** Declarations that could not be applied. */
  readonly problems: string[];
}

/** One attempt to apply the declarations. */
interface Pass extends ProvisioningReport {
  readonly revocations: Revocations;
  /** The items that could not be applied or revoked. The next pass tries them again. */
  readonly failed: Item[];
  isDue(item: Item): boolean;
}

/** Errors which mean that another member took the same step first. */
const ALREADY_DONE: readonly string[] = ["user_exists", "role_exists", "permission_not_granted", "role_not_granted"];

const LAST_ADMINISTRATOR =
  "because no other administrator can log in: declare root, or another user with the role root, with a password-file";

/** Applies declared users and roles. Methods reject if the cluster does not respond, and can be called again. */
export class Provisioner {
  readonly #member: ProvisionedMember;
  readonly #store: LedgerStore;
  readonly #identification: Identification;
  /** Caches each user's declared password with a hash known to match it, which saves a bcrypt run. */
  #hashes = new Map<string, { readonly password: string; readonly hashed: string }>();
  /** The users in the declarations that were last applied, by name. */
  #declared = new Map<string, DeclaredUser>();
  #outdated: AbortSignal | undefined;

  constructor(member: ProvisionedMember, store: LedgerStore, identification: Identification) {
    this.#store = store;
    this.#identification = identification;
    this.#member = member;
    member.ledgerExchange.serve(() => store.ledger.applied.keys());
  }

  get wasEverEnabled(): boolean {
    return this.#auth.wasEverEnabled;
  }

  /** The cluster has never held a key, and authentication has never been enabled. */
  get isClusterNew(): boolean {
    return this.#member.keyspace.store.revision === FIRST_REVISION && !this.wasEverEnabled;
  }

  /** A number that grows with each change of a user or a role. */
  get authRevision(): number {
    return this.#auth.revision;
  }

  prefixDoubts(declared: Declarations): string[] {
    return prefixDoubts(this.#auth, declared);
  }

  /** Returns the undeclared grants that stay. Those in the ledger are about to be revoked. */
  undeclaredGrants(declared: Declarations): UndeclaredGrant[] {
    const { applied, unsettled } = this.#store.ledger;
    return undeclaredGrants(this.#auth, declared)
      .filter(({ grant }) => !applied.has(itemId(grant)) && !unsettled.has(itemId(grant)));
  }

  missingItems(declared: Declarations): string[] {
    return missingItems(this.#auth, this.#store.ledger, declared);
  }

  /** Creates root, applies the declarations, and enables authentication last. Does nothing if it was ever enabled. */
  async enableOnce(declared: Declarations, rootPassword: string | undefined): Promise<ProvisioningReport> {
    const report: ProvisioningReport = { changes: [], problems: [] };
    await this.#catchUp();
    if (this.wasEverEnabled) return report;
    const declaredRoot = declared.users.find(({ name }) => name === ROOT);
    const root = {
      name: ROOT,
      password: declaredRoot?.password ?? rootPassword,
      roles: [...new Set([ROOT, ...declaredRoot?.roles ?? []])],
    };
    const roles = [{ name: ROOT, permissions: [] }, ...declared.roles];
    const users = [root, ...declared.users.filter((user) => user !== declaredRoot)];
    await this.#store.save(ledgerBefore(this.#store.ledger, declared));
    await this.#apply({ roles, users }, {
      ...report,
      revocations: { passwords: [], early: [], late: [] },
      failed: [],
      isDue: () => true,
    });
    if (!this.wasEverEnabled && await this.#propose(RaftOperation.AUTH_ENABLE, AuthEnableRequestSchema, {})) {
      report.changes.push("enabled authentication");
    }
    return report;
  }

  /**
   * Applies what the declarations add to the ledger, and revokes what they drop from it. It proposes nothing more once
   * `outdated` is aborted: the first pass may take minutes, in which an administrator may remove a user from the
   * declarations and delete it. Calls must not overlap.
   */
  async apply(declared: Declarations, outdated?: AbortSignal): Promise<ProvisioningReport> {
    const report: ProvisioningReport = { changes: [], problems: [] };
    this.#outdated = outdated;
    try {
      await this.#catchUp();
      const earlier = this.#store.hasRecord ? this.#store.ledger : await this.#inherit(declared);
      outdated?.throwIfAborted();
      const ledger = ledgerBefore(earlier, declared);
      await this.#store.save(ledger);
      const pass: Pass = {
        ...report,
        revocations: planRevocations(ledger, declared),
        failed: dormantPasswords(this.#auth, ledger, declared),
        isDue: (item) => !ledger.applied.has(itemId(item)),
      };
      await this.#apply(declared, pass);
      await this.#store.save(ledgerAfter(declared, pass.failed));
      return report;
    } catch (error) {
      if (error !== outdated?.reason) throw error;
      return { ...report, problems: [] };
    } finally {
      this.#outdated = undefined;
    }
  }

  /** Without its peers' ledgers, a new member would grant again what an administrator has taken away by hand. */
  async #inherit(declared: Declarations): Promise<Ledger> {
    const { ledgerExchange, members } = this.#member;
    const appliedIds = await ledgerExchange.collect(members.map(({ id }) => id));
    if (appliedIds === undefined) throw new Error("a peer has not yet reported what it has applied of its users file");
    // The peers may have applied some of these items only just now.
    await this.#catchUp();
    return inheritedLedger(declared, appliedIds);
  }

  /** The auth store is looked up each time, because a snapshot replaces it. */
  get #auth(): AuthStore {
    return this.#member.keyspace.auth;
  }

  async #catchUp(): Promise<void> {
    if (this.#member.impairments.has("QUARANTINED")) throw new Error("this member is in quarantine");
    const error = await new Promise((resolve) => this.#member.linearizableRead(resolve));
    if (error !== undefined) throw new Error(String(error));
  }

  async #apply({ roles, users }: Declarations, pass: Pass): Promise<void> {
    const before = this.#declared;
    this.#declared = new Map(users.map((user) => [user.name, user]));
    this.#hashes = new Map([...this.#hashes].filter(([name]) => this.#declared.has(name)));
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
    await this.#propose(RaftOperation.AUTH_USER_CHANGE_PASSWORD, AuthUserChangePasswordRequestSchema, { name });
    changes.push(`revoked the password of user ${name}`);
  }

  #isLastWayIn(grant: Grant): boolean {
    return grant.kind === "membership" && grant.role === ROOT &&
      !hasOtherAdministrator(this.#auth, grant.user, this.#identification);
  }

  #gainsRole({ name: user, roles }: DeclaredUser, { isDue }: Pass): boolean {
    return roles.some((role) => !this.#auth.hasRole(user, role) && isDue({ kind: "membership", user, role }));
  }

  async #revoke(grant: Grant, { changes, problems, failed }: Pass): Promise<void> {
    const { role } = grant;
    if (grant.kind === "permission") {
      const isHeld = this.#auth.permissions(role)?.some((held) => rangeId(held) === rangeId(grant));
      if (isHeld && await this.#revokePermission(role, grant)) {
        changes.push(`revoked access to ${rangeText(grant)} from role ${role}`);
      }
      return;
    }
    const { user: name } = grant;
    if (!this.#auth.hasRole(name, role)) return;
    if (this.#isLastWayIn(grant)) {
      problems.push(`user ${name} keeps role root, ${LAST_ADMINISTRATOR}`);
      failed.push(grant);
      return;
    }
    if (await this.#propose(RaftOperation.AUTH_USER_REVOKE_ROLE, AuthUserRevokeRoleRequestSchema, { name, role })) {
      changes.push(`revoked role ${role} from user ${name}`);
    }
  }

  #revokePermission(role: string, { key, rangeEnd }: Permission): Promise<boolean> {
    const revoke = { role, key, rangeEnd };
    return this.#propose(RaftOperation.AUTH_ROLE_REVOKE_PERMISSION, AuthRoleRevokePermissionRequestSchema, revoke);
  }

  async #applyRole(role: DeclaredRole, { changes, isDue }: Pass): Promise<void> {
    const { name } = role;
    const due = roleItems(role).filter(isDue);
    if (due.length === 0) return;
    const held = (): readonly Permission[] => this.#auth.permissions(name) ?? [];
    const isMissing = this.#auth.permissions(name) === undefined;
    if (isMissing && await this.#propose(RaftOperation.AUTH_ROLE_ADD, AuthRoleAddRequestSchema, { name })) {
      changes.push(`added role ${name}`);
    }
    if (name === ROOT) return;
    const heldByRange = Map.groupBy(held(), rangeId);
    for (const permission of due.filter((item) => item.kind === "permission")) {
      const { type, key, rangeEnd } = permission;
      const types = heldByRange.get(rangeId(permission))?.map((other) => other.type) ?? [];
      const isCovered = (other: number): boolean => other === type || type === PermissionType.READWRITE;
      if (types.includes(type) && types.every(isCovered)) continue;
      // Revoke first, because etcd may add the grant beside the old one instead of replacing it.
      if (types.length > 0 && failsToReduce(held(), permission)) await this.#revokePermission(name, permission);
      const grant = { name, perm: { permType: type, key, rangeEnd } };
      await this.#propose(RaftOperation.AUTH_ROLE_GRANT_PERMISSION, AuthRoleGrantPermissionRequestSchema, grant);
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
  async #applyAccount({ name, password }: DeclaredUser, { changes, isDue }: Pass): Promise<void> {
    const storedHash = (): string => this.#storedHash(name);
    const before = storedHash();
    // A password that a member with newer declarations has revoked stays revoked. Root's is never revoked.
    const isRevoked = name !== ROOT && this.#auth.user(name)?.password.length === 0;
    if (isRevoked && !isDue({ kind: "password", user: name })) return;
    let hashedPassword = password === undefined ? "" : await this.#hash(name, password);
    if (this.#auth.user(name) === undefined) {
      if (await this.#propose(RaftOperation.AUTH_USER_ADD, AuthUserAddRequestSchema, { name, hashedPassword })) {
        changes.push(`added user ${name}`);
        return;
      }
    }
    if (password === undefined) return;
    // Hash again if another member has set a password meanwhile: it is most likely the same one with another salt.
    if (storedHash() !== before) hashedPassword = await this.#hash(name, password);
    if (hashedPassword === storedHash()) return;
    const change = { name, hashedPassword };
    await this.#propose(RaftOperation.AUTH_USER_CHANGE_PASSWORD, AuthUserChangePasswordRequestSchema, change);
    changes.push(`changed the password of user ${name}`);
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
      await this.#propose(RaftOperation.AUTH_USER_GRANT_ROLE, AuthUserGrantRoleRequestSchema, { user: name, role });
      changes.push(`granted user ${name} role ${role}`);
    }
  }

  #storedHash(name: string): string {
    return btoa(latin1(this.#auth.user(name)?.password ?? EMPTY_BYTES));
  }

  /** Returns the stored hash if it matches the password, and otherwise a new hash. */
  async #hash(name: string, password: string): Promise<string> {
    this.#outdated?.throwIfAborted();
    const known = this.#hashes.get(name);
    if (known?.password === password && known.hashed === this.#storedHash(name)) return known.hashed;
    const result = await this.#member.facade.logins.hash(password, name);
    if (typeof result === "string") throw new Error(result);
    this.#hashes.set(name, { password, hashed: result.hashed });
    return result.hashed;
  }

  /** Proposes one change. Resolves to false if another member has already made it. */
  #propose<Schema extends DescMessage>(
    operation: number,
    schema: Schema,
    request: MessageInitShape<Schema>,
  ): Promise<boolean> {
    return new Promise((resolve, reject) => {
      this.#outdated?.throwIfAborted();
      const body = toBinary(schema, create(schema, request));
      const { facade } = this.#member;
      facade.propose(facade.ownCaller, operation, body, (outcome, failure) => {
        const error = failure ?? outcome?.error;
        if (error === undefined || ALREADY_DONE.includes(error)) resolve(error === undefined);
        else reject(new Error(error));
      });
    });
  }
}

function isSame({ password, roles }: DeclaredUser, other: DeclaredUser | undefined): boolean {
  return other !== undefined && other.password === password && JSON.stringify(other.roles) === JSON.stringify(roles);
}
