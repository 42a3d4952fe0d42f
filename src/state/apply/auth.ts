/** The operations on users and roles. */
import type { DescMessage, MessageShape } from "@bufbuild/protobuf";
import type { AuthError, AuthStore, Permission, Requester } from "../auth/mod.ts";
import {
  AuthDisableRequestSchema,
  AuthEnableRequestSchema,
  AuthenticateResponseSchema,
  AuthRoleAddRequestSchema,
  AuthRoleDeleteRequestSchema,
  AuthRoleGetRequestSchema,
  AuthRoleGetResponseSchema,
  AuthRoleGrantPermissionRequestSchema,
  AuthRoleListRequestSchema,
  AuthRoleListResponseSchema,
  AuthRoleRevokePermissionRequestSchema,
  AuthStatusRequestSchema,
  AuthStatusResponseSchema,
  AuthUserAddRequestSchema,
  AuthUserChangePasswordRequestSchema,
  AuthUserDeleteRequestSchema,
  AuthUserGetRequestSchema,
  AuthUserGetResponseSchema,
  AuthUserGrantRoleRequestSchema,
  AuthUserListRequestSchema,
  AuthUserListResponseSchema,
  AuthUserRevokeRoleRequestSchema,
} from "../../gen/etcdserverpb/auth_pb.ts";
import { InternalAuthenticateRequestSchema } from "../../gen/etcdserverpb/raft_internal_pb.ts";
import type { Permission as PermissionMessage } from "../../gen/authpb/auth_pb.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import { type LoginFields, loginFieldsOf } from "./login_fields.ts";
import { type Decode, encode } from "./message.ts";

/** An error, or the encoded response without its header. Most responses have only a header, and are undefined. */
export type AuthResponse = AuthError | Uint8Array | undefined;

/** Information about the log entry that carries an operation. */
export interface AuthContext {
  readonly index: number;
  readonly requester: Requester;
  readonly isReplay: boolean;
  readonly isWaitedFor: boolean;
  readonly tokens: TokenListener | undefined;
}

/** Simple tokens are not part of the replicated state. This listener is told of each login and logout. */
export interface TokenListener {
  addLogin(login: AppliedLogin): void;
  addLogout(endedToken: string, loginIndex: number): void;
}

export interface AppliedLogin extends Pick<AuthContext, "isReplay" | "isWaitedFor">, LoginFields {
  /** If the login has a `secretDigest`, the digest replaces the secret part of this token. */
  readonly token: string;
  readonly username: string;
}

/** A decoded operation on users or roles, ready to be executed. */
export type AuthOperation = (auth: AuthStore, context: AuthContext) => AuthResponse;

/** Reads an operation on users and roles; undefined: `operation` is not one of them. Throws WireError. */
export function readAuth(operation: number, body: Uint8Array, decode: Decode): AuthOperation | undefined {
  return READERS.get(operation)?.(body, decode);
}

type Reader = (body: Uint8Array, decode: Decode) => AuthOperation;

/** An operation that needs the root role once access control is enabled. */
function administration<Schema extends DescMessage>(
  schema: Schema,
  perform: (auth: AuthStore, request: MessageShape<Schema>) => AuthResponse,
): Reader {
  return query(schema, (auth, request, { requester }) => auth.checkAdmin(requester) ?? perform(auth, request));
}

/** An operation that does not always need the root role. `perform` does its own permission check, if any. */
function query<Schema extends DescMessage>(
  schema: Schema,
  perform: (auth: AuthStore, request: MessageShape<Schema>, context: AuthContext) => AuthResponse,
): Reader {
  return (body, decode) => {
    const request = decode(schema, body);
    return (auth, context) => perform(auth, request, context);
  };
}

/**
 * Decodes a login. Every member derives the same simple token from the entry's random prefix and its index, as etcd
 * does. If the entry has no prefix, the proposer issues a signed token instead.
 */
function readLogin(request: Uint8Array, decode: Decode): AuthOperation {
  const { name, simpleToken } = decode(InternalAuthenticateRequestSchema, request);
  const fields = loginFieldsOf(request);
  const { user: username = name, secretDigest: prefix = simpleToken, endedToken, loginIndex = 0 } = fields;
  return (auth, { index, isReplay, isWaitedFor, tokens }) => {
    if (endedToken !== undefined) {
      auth.logOut(index);
      return void tokens?.addLogout(endedToken, loginIndex);
    }
    const error = auth.checkLogin(username);
    if (error !== undefined) return error;
    const token = prefix && `${prefix}.${index - 1}`;
    // The token is not registered if the user name is not UTF-8, because etcd 3.7 could not decode the log entries of
    // that user's requests.
    if (token !== "" && username.isWellFormed()) {
      tokens?.addLogin({ ...fields, token, username, isReplay, isWaitedFor });
    }
    return encode(AuthenticateResponseSchema, { token });
  };
}

const READERS: ReadonlyMap<number, Reader> = new Map<number, Reader>([
  [RaftOperation.AUTH_ENABLE, administration(AuthEnableRequestSchema, (auth) => auth.enable())],
  [RaftOperation.AUTH_DISABLE, administration(AuthDisableRequestSchema, (auth) => auth.disable())],
  [
    RaftOperation.AUTH_USER_ADD,
    administration(AuthUserAddRequestSchema, (auth, { name, password, hashedPassword, options }) => {
      return auth.addUser(name, { plain: password, hashed: hashedPassword }, options);
    }),
  ],
  [
    RaftOperation.AUTH_USER_DELETE,
    administration(AuthUserDeleteRequestSchema, (auth, { name }) => auth.deleteUser(name)),
  ],
  [
    RaftOperation.AUTH_USER_CHANGE_PASSWORD,
    administration(AuthUserChangePasswordRequestSchema, (auth, { name, password, hashedPassword }) => {
      return auth.changePassword(name, { plain: password, hashed: hashedPassword });
    }),
  ],
  [
    RaftOperation.AUTH_USER_GRANT_ROLE,
    administration(AuthUserGrantRoleRequestSchema, (auth, { user, role }) => auth.grantRole(user, role)),
  ],
  [
    RaftOperation.AUTH_USER_REVOKE_ROLE,
    administration(AuthUserRevokeRoleRequestSchema, (auth, { name, role }) => auth.revokeRole(name, role)),
  ],
  [
    RaftOperation.AUTH_USER_LIST,
    administration(AuthUserListRequestSchema, (auth) => {
      return encode(AuthUserListResponseSchema, { users: auth.userNames() });
    }),
  ],
  [
    RaftOperation.AUTH_ROLE_LIST,
    administration(AuthRoleListRequestSchema, (auth) => {
      return encode(AuthRoleListResponseSchema, { roles: auth.roleNames() });
    }),
  ],
  [RaftOperation.AUTH_ROLE_ADD, administration(AuthRoleAddRequestSchema, (auth, { name }) => auth.addRole(name))],
  [
    RaftOperation.AUTH_ROLE_DELETE,
    administration(AuthRoleDeleteRequestSchema, (auth, { role }) => auth.deleteRole(role)),
  ],
  [
    RaftOperation.AUTH_ROLE_GRANT_PERMISSION,
    administration(AuthRoleGrantPermissionRequestSchema, (auth, { name, perm }) => {
      return auth.grantPermission(name, perm && fromMessage(perm));
    }),
  ],
  [
    RaftOperation.AUTH_ROLE_REVOKE_PERMISSION,
    administration(AuthRoleRevokePermissionRequestSchema, (auth, { role, key, rangeEnd }) => {
      return auth.revokePermission(role, key, rangeEnd);
    }),
  ],
  [RaftOperation.AUTHENTICATE, readLogin],
  [
    RaftOperation.AUTH_STATUS,
    query(AuthStatusRequestSchema, (auth) => {
      return encode(AuthStatusResponseSchema, { enabled: auth.isEnabled, authRevision: BigInt(auth.revision) });
    }),
  ],
  [
    RaftOperation.AUTH_USER_GET,
    query(AuthUserGetRequestSchema, (auth, { name }, { requester }) => {
      const error = name === requester.username ? undefined : auth.checkAdmin(requester);
      if (error !== undefined) return error;
      const user = auth.user(name);
      return user === undefined ? "user_not_found" : encode(AuthUserGetResponseSchema, { roles: [...user.roles] });
    }),
  ],
  [
    RaftOperation.AUTH_ROLE_GET,
    query(AuthRoleGetRequestSchema, (auth, { role }, { requester }) => {
      const error = auth.hasRole(requester.username, role) ? undefined : auth.checkAdmin(requester);
      if (error !== undefined) return error;
      const permissions = auth.permissions(role);
      if (permissions === undefined) return "role_not_found";
      return encode(AuthRoleGetResponseSchema, { perm: permissions.map(toMessage) });
    }),
  ],
]);

function fromMessage({ permType, key, rangeEnd }: PermissionMessage): Permission {
  return { type: permType, key: key.slice(), rangeEnd: rangeEnd.slice() };
}

function toMessage({ type, key, rangeEnd }: Permission) {
  return { permType: type, key, rangeEnd };
}
