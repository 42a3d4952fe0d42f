import { create, type DescMessage, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import {
  AuthEnableRequestSchema,
  AuthRoleAddRequestSchema,
  AuthRoleGrantPermissionRequestSchema,
  AuthRoleRevokePermissionRequestSchema,
  AuthUserAddRequestSchema,
  AuthUserChangePasswordRequestSchema,
  AuthUserDeleteRequestSchema,
  AuthUserGrantRoleRequestSchema,
  AuthUserRevokeRoleRequestSchema,
} from "../../gen/etcdserverpb/auth_pb.ts";
import type { AuthStore, Permission } from "../../state/auth/mod.ts";
import type { Keyspace } from "../../state/keyspace/mod.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import type { StateFacade } from "../facade/mod.ts";

export interface ChangedMember {
  readonly keyspace: Keyspace;
  readonly facade: StateFacade;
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

  /** `beforeEach` prevents a change by throwing. */
  constructor(member: ChangedMember, beforeEach: () => void) {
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
    return this.#propose(RaftOperation.AUTH_ENABLE, AuthEnableRequestSchema, {});
  }

  addRole(name: string): Promise<boolean> {
    return this.#propose(RaftOperation.AUTH_ROLE_ADD, AuthRoleAddRequestSchema, { name });
  }

  grantPermission(name: string, { type, key, rangeEnd }: Permission): Promise<boolean> {
    const grant = { name, perm: { permType: type, key, rangeEnd } };
    return this.#propose(RaftOperation.AUTH_ROLE_GRANT_PERMISSION, AuthRoleGrantPermissionRequestSchema, grant);
  }

  revokePermission(role: string, { key, rangeEnd }: Permission): Promise<boolean> {
    const revoke = { role, key, rangeEnd };
    return this.#propose(RaftOperation.AUTH_ROLE_REVOKE_PERMISSION, AuthRoleRevokePermissionRequestSchema, revoke);
  }

  addUser(name: string, hashedPassword: string): Promise<boolean> {
    return this.#propose(RaftOperation.AUTH_USER_ADD, AuthUserAddRequestSchema, { name, hashedPassword });
  }

  deleteUser(name: string): Promise<boolean> {
    return this.#propose(RaftOperation.AUTH_USER_DELETE, AuthUserDeleteRequestSchema, { name }, ["user_not_found"]);
  }

  changePassword(name: string, hashedPassword: string): Promise<boolean> {
    const change = { name, hashedPassword };
    return this.#propose(RaftOperation.AUTH_USER_CHANGE_PASSWORD, AuthUserChangePasswordRequestSchema, change);
  }

  grantRole(user: string, role: string): Promise<boolean> {
    return this.#propose(RaftOperation.AUTH_USER_GRANT_ROLE, AuthUserGrantRoleRequestSchema, { user, role });
  }

  revokeRole(name: string, role: string): Promise<boolean> {
    const alreadyDone = [...ALREADY_DONE, "user_not_found"];
    const revoke = { name, role };
    return this.#propose(RaftOperation.AUTH_USER_REVOKE_ROLE, AuthUserRevokeRoleRequestSchema, revoke, alreadyDone);
  }

  #propose<Schema extends DescMessage>(
    operation: number,
    schema: Schema,
    request: MessageInitShape<Schema>,
    alreadyDone: readonly string[] = ALREADY_DONE,
  ): Promise<boolean> {
    return new Promise((resolve, reject) => {
      this.#beforeEach();
      const body = toBinary(schema, create(schema, request));
      const { facade } = this.#member;
      facade.propose(facade.ownCaller, operation, body, (outcome, failure) => {
        const error = failure ?? outcome?.error;
        if (error === undefined || alreadyDone.includes(error)) resolve(error === undefined);
        else reject(new Error(error));
      });
    });
  }
}
