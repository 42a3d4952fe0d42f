import {
  create,
  type DescMessage,
  type DescMethod,
  type DescMethodUnary,
  type MessageInitShape,
  toBinary,
} from "@bufbuild/protobuf";
import { Auth } from "../../gen/etcdserverpb/auth_pb.ts";
import type { ApplyError } from "../../state/apply/mod.ts";
import type { AuthStore, Permission } from "../../state/auth/mod.ts";
import type { Keyspace } from "../../state/keyspace/mod.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import type { MemberError } from "../common/mod.ts";
import type { StateFacade } from "../facade/mod.ts";

export interface ChangedMember {
  readonly keyspace: Keyspace;
  readonly facade: StateFacade;
}

/** Records the changes in the audit log. */
export interface ChangeAudit {
  /** Throws while no change may be made, because it could not be recorded. */
  check(): void;
  /** `request` is that of an administrator's call of `method`. A change that has an error may still have been applied. */
  record(method: DescMethod, request: Uint8Array, error: string | undefined): void;
}

/** A change has failed. It may still be applied, unless the state machine has refused it. */
export class ChangeError extends Error {
  readonly reason: ApplyError | MemberError;

  constructor(reason: ApplyError | MemberError) {
    super(reason);
    this.reason = reason;
  }
}

/** Errors which mean that another member took the same step first. */
const ALREADY_DONE: readonly string[] = ["user_exists", "role_exists", "permission_not_granted", "role_not_granted"];

/**
 * Proposes the entries that an administrator's commands would. A change resolves to false if another member has already
 * made it, and rejects on any other error.
 */
export class AuthChanges {
  readonly #member: ChangedMember;
  readonly #beforeEach: () => void;
  readonly #audit: ChangeAudit | undefined;

  /** `beforeEach` prevents a change by throwing. */
  constructor(member: ChangedMember, beforeEach: () => void, audit?: ChangeAudit) {
    this.#audit = audit;
    this.#member = member;
    this.#beforeEach = beforeEach;
  }

  /** The auth store is looked up each time, because a snapshot replaces it. */
  get auth(): AuthStore {
    return this.#member.keyspace.auth;
  }

  /** Returns the user's stored hash if it matches the password, and otherwise a new hash. */
  async hash(name: string, password: string): Promise<string> {
    this.#beforeEach();
    const result = await this.#member.facade.logins.hash(password, name);
    if (typeof result === "string") throw new Error(result);
    return result.hashed;
  }

  /** Whether a password has this hash, which is in base64. */
  matches(password: string, hashed: string): Promise<boolean> {
    this.#beforeEach();
    return this.#member.facade.logins.matches(password, hashed);
  }

  enable(): Promise<boolean> {
    return this.#propose(RaftOperation.AUTH_ENABLE, Auth.method.authEnable, {});
  }

  addRole(name: string): Promise<boolean> {
    return this.#propose(RaftOperation.AUTH_ROLE_ADD, Auth.method.roleAdd, { name });
  }

  grantPermission(name: string, { type, key, rangeEnd }: Permission): Promise<boolean> {
    const grant = { name, perm: { permType: type, key, rangeEnd } };
    return this.#propose(RaftOperation.AUTH_ROLE_GRANT_PERMISSION, Auth.method.roleGrantPermission, grant);
  }

  revokePermission(role: string, { key, rangeEnd }: Permission): Promise<boolean> {
    const revoke = { role, key, rangeEnd };
    return this.#propose(RaftOperation.AUTH_ROLE_REVOKE_PERMISSION, Auth.method.roleRevokePermission, revoke);
  }

  addUser(name: string, hashedPassword: string): Promise<boolean> {
    return this.#propose(RaftOperation.AUTH_USER_ADD, Auth.method.userAdd, { name, hashedPassword });
  }

  deleteUser(name: string): Promise<boolean> {
    return this.#propose(RaftOperation.AUTH_USER_DELETE, Auth.method.userDelete, { name }, ["user_not_found"]);
  }

  changePassword(name: string, hashedPassword: string): Promise<boolean> {
    const change = { name, hashedPassword };
    return this.#propose(RaftOperation.AUTH_USER_CHANGE_PASSWORD, Auth.method.userChangePassword, change);
  }

  grantRole(user: string, role: string): Promise<boolean> {
    return this.#propose(RaftOperation.AUTH_USER_GRANT_ROLE, Auth.method.userGrantRole, { user, role });
  }

  revokeRole(name: string, role: string): Promise<boolean> {
    const alreadyDone = [...ALREADY_DONE, "user_not_found"];
    const revoke = { name, role };
    return this.#propose(RaftOperation.AUTH_USER_REVOKE_ROLE, Auth.method.userRevokeRole, revoke, alreadyDone);
  }

  #propose<Schema extends DescMessage>(
    operation: number,
    method: DescMethodUnary<Schema, DescMessage>,
    request: MessageInitShape<Schema>,
    alreadyDone: readonly string[] = ALREADY_DONE,
  ): Promise<boolean> {
    return new Promise((resolve, reject) => {
      this.#beforeEach();
      this.#audit?.check();
      const body = toBinary(method.input, create(method.input, request));
      const { facade } = this.#member;
      facade.propose(facade.ownCaller, operation, body, (outcome, failure) => {
        const error = failure ?? outcome?.error;
        if (error !== undefined && alreadyDone.includes(error)) return resolve(false);
        this.#audit?.record(method, body, error);
        if (error === undefined) resolve(true);
        else reject(new ChangeError(error));
      });
    });
  }
}
