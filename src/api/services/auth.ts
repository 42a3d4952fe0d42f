import { type DescMessage, toBinary } from "@bufbuild/protobuf";
import { utf8 } from "../../base/bytes.ts";
import {
  AuthDisableRequestSchema,
  AuthEnableRequestSchema,
  AuthenticateRequestSchema,
  AuthRoleAddRequestSchema,
  AuthRoleDeleteRequestSchema,
  AuthRoleGetRequestSchema,
  AuthRoleGrantPermissionRequestSchema,
  AuthRoleListRequestSchema,
  AuthRoleRevokePermissionRequestSchema,
  AuthStatusRequestSchema,
  AuthUserAddRequestSchema,
  AuthUserChangePasswordRequestSchema,
  AuthUserDeleteRequestSchema,
  AuthUserGetRequestSchema,
  AuthUserGrantRoleRequestSchema,
  AuthUserListRequestSchema,
  AuthUserRevokeRoleRequestSchema,
} from "../../gen/etcdserverpb/auth_pb.ts";
import { PASSWORD_SIZE_MAX } from "../../io/passwords.ts";
import { Code, ownError, tryLater, type UnaryCall } from "../../transport/rpc/call/mod.ts";
import type { Caller, StateFacade } from "../../member/mod.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import { fromApply, fromLogin, fromMember } from "../errors.ts";
import { propose, respond } from "./kv.ts";
import { decodeMessage, fail } from "../request.ts";
import type { ServiceMethod } from "../service.ts";

/** Bytes that a waiting login holds besides its request. */
const LOGIN_COST = 1024;
const TOO_MANY_LOGINS = tryLater("TOO_MANY_LOGINS");

const SERVICE = "/etcdserverpb.Auth/";

const NOT_REDUCED = ownError("PERMISSION_NOT_REDUCED");

/** Reads, too, go through the log, as in etcd: the response is then as new as any change that was acknowledged. */
export function authService(facade: StateFacade): ServiceMethod[] {
  const replicated = (name: string, schema: DescMessage, operation: number): ServiceMethod => ({
    kind: "unary",
    path: `${SERVICE}${name}`,
    access: "request",
    handle: (call, request, caller) => {
      // Nothing enters the log that could not be applied, or that each member would read in vain.
      propose(facade, caller, call, operation, toBinary(schema, decodeMessage(schema, request)));
    },
  });
  return [
    replicated("AuthEnable", AuthEnableRequestSchema, RaftOperation.AUTH_ENABLE),
    replicated("AuthDisable", AuthDisableRequestSchema, RaftOperation.AUTH_DISABLE),
    replicated("AuthStatus", AuthStatusRequestSchema, RaftOperation.AUTH_STATUS),
    {
      kind: "unary",
      path: `${SERVICE}Authenticate`,
      access: "open",
      mayBlock: true,
      handle: (call, request) => authenticate(facade, call, request),
    },
    {
      kind: "unary",
      path: `${SERVICE}UserAdd`,
      access: "request",
      handle: (call, request, caller) => userAdd(facade, caller, call, request),
    },
    replicated("UserGet", AuthUserGetRequestSchema, RaftOperation.AUTH_USER_GET),
    replicated("UserList", AuthUserListRequestSchema, RaftOperation.AUTH_USER_LIST),
    replicated("UserDelete", AuthUserDeleteRequestSchema, RaftOperation.AUTH_USER_DELETE),
    {
      kind: "unary",
      path: `${SERVICE}UserChangePassword`,
      access: "request",
      handle: (call, request, caller) => userChangePassword(facade, caller, call, request),
    },
    replicated("UserGrantRole", AuthUserGrantRoleRequestSchema, RaftOperation.AUTH_USER_GRANT_ROLE),
    replicated("UserRevokeRole", AuthUserRevokeRoleRequestSchema, RaftOperation.AUTH_USER_REVOKE_ROLE),
    replicated("RoleAdd", AuthRoleAddRequestSchema, RaftOperation.AUTH_ROLE_ADD),
    replicated("RoleGet", AuthRoleGetRequestSchema, RaftOperation.AUTH_ROLE_GET),
    replicated("RoleList", AuthRoleListRequestSchema, RaftOperation.AUTH_ROLE_LIST),
    replicated("RoleDelete", AuthRoleDeleteRequestSchema, RaftOperation.AUTH_ROLE_DELETE),
    {
      kind: "unary",
      path: `${SERVICE}RoleGrantPermission`,
      access: "request",
      handle: (call, request, caller) => roleGrantPermission(facade, caller, call, request),
    },
    replicated(
      "RoleRevokePermission",
      AuthRoleRevokePermissionRequestSchema,
      RaftOperation.AUTH_ROLE_REVOKE_PERMISSION,
    ),
  ];
}

async function authenticate(facade: StateFacade, call: UnaryCall, bytes: Uint8Array): Promise<void> {
  const { name, password } = decodeMessage(AuthenticateRequestSchema, bytes);
  // It may wait long for its turn, and keeps the request and its texts, which take up to two bytes a character.
  const cost = LOGIN_COST + 3 * bytes.length;
  if (!call.budget.tryReserve(cost)) return fail(call, TOO_MANY_LOGINS);
  const result = await facade.logins.logIn(name, password, call).finally(() => call.budget.release(cost));
  if (typeof result !== "string") return respond(facade, call, result);
  const error = fromLogin(result);
  // Go's client logs in before each stream. After an error with one of etcd's texts it closes its watches for good; after
  // UNAVAILABLE with any other text it tries again.
  const isTransient = error.code === Code.UNAVAILABLE || result === "too_many_requests";
  fail(call, isTransient ? ownError("LOGIN_INTERRUPTED", { detail: error.message }) : error);
}

/** The log gets the hash of a password, never the password. */
async function userAdd(facade: StateFacade, caller: Caller, call: UnaryCall, bytes: Uint8Array): Promise<void> {
  const request = decodeMessage(AuthUserAddRequestSchema, bytes);
  const { password } = request;
  request.password = request.hashedPassword = "";
  if (request.options?.noPassword !== true) {
    const hashed = await hash(facade, caller, call, request.name, password);
    if (hashed === undefined) return;
    request.hashedPassword = hashed;
  }
  propose(facade, caller, call, RaftOperation.AUTH_USER_ADD, toBinary(AuthUserAddRequestSchema, request));
}

async function userChangePassword(
  facade: StateFacade,
  caller: Caller,
  call: UnaryCall,
  bytes: Uint8Array,
): Promise<void> {
  const request = decodeMessage(AuthUserChangePasswordRequestSchema, bytes);
  const { password } = request;
  if (password !== "") {
    request.password = "";
    const hashed = await hash(facade, caller, call, request.name, password);
    if (hashed === undefined) return;
    request.hashedPassword = hashed;
  }
  const operation = RaftOperation.AUTH_USER_CHANGE_PASSWORD;
  propose(facade, caller, call, operation, toBinary(AuthUserChangePasswordRequestSchema, request));
}

/**
 * Where several ranges of a role start at the same key, etcd can add a grant beside the old one of its range instead of
 * replacing it. Every member has to apply the entry as etcd does, so a grant that would fail to reduce access is refused here.
 */
async function roleGrantPermission(
  facade: StateFacade,
  caller: Caller,
  call: UnaryCall,
  bytes: Uint8Array,
): Promise<void> {
  const request = decodeMessage(AuthRoleGrantPermissionRequestSchema, bytes);
  const body = toBinary(AuthRoleGrantPermissionRequestSchema, request);
  const { name, perm } = request;
  // Other callers get etcd's error, and learn nothing about the role.
  if (perm !== undefined && facade.access.checkAdmin(caller) === undefined) {
    const granted = { type: perm.permType, key: perm.key.slice(), rangeEnd: perm.rangeEnd.slice() };
    const problem = await facade.access.checkGrant(name, granted, call);
    if (problem !== undefined) return fail(call, problem === "not_reduced" ? NOT_REDUCED : fromMember(problem));
  }
  propose(facade, caller, call, RaftOperation.AUTH_ROLE_GRANT_PERMISSION, body);
}

/** Only for those whose request could be granted, as it costs much. Undefined: the call has got its response. */
async function hash(
  facade: StateFacade,
  caller: Caller,
  call: UnaryCall,
  name: string,
  password: string,
): Promise<string | undefined> {
  // etcd notices the length first, as it hashes before it asks who wants that.
  const isTooLong = utf8(password).length > PASSWORD_SIZE_MAX;
  const denied = isTooLong ? undefined : facade.access.checkAdmin(caller);
  if (denied !== undefined) {
    fail(call, fromApply(denied));
    return undefined;
  }
  const result = await facade.logins.hash(password, name, call);
  if (typeof result !== "string") return result.hashed;
  fail(call, fromLogin(result));
  return undefined;
}
