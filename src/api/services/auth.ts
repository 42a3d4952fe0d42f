/**
 * As in etcd, every request of a user becomes a WAL entry, even a read. Its response is then as new as every
 * acknowledged change. The state machine checks the caller's permission when it applies the entry.
 */
import {
  type DescMessage,
  type DescMethodUnary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import { utf8 } from "../../base/bytes.ts";
import { idText } from "../../cluster/membership/mod.ts";
import { Permission_Type } from "../../gen/authpb/auth_pb.ts";
import { Auth, AuthenticateResponseSchema, type AuthStatusResponseSchema } from "../../gen/etcdserverpb/auth_pb.ts";
import { Auth as KeelsonAuth, type Revocation } from "../../gen/keelson/v1/auth_pb.ts";
import { PASSWORD_SIZE_MAX } from "../../base/limits.ts";
import { isNameless, type LoginError, NAME_SIZE_MAX } from "../../member/mod.ts";
import { Code, ownError, type RpcError, tryLater } from "../../transport/rpc/call/mod.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import type { AuditSubject } from "../declaration.ts";
import { fromApply, fromLogin, fromMember } from "../errors.ts";
import type { MemberHost } from "../host.ts";
import { implement } from "../implement.ts";
import type { PendingResponse } from "../pending_response.ts";
import { certificateGeneration, revokeCertificates } from "../revocation.ts";
import { replicate, responseOf, resultOf, type WriteContext } from "../writes/mod.ts";

/** Bytes that a waiting login holds besides its request. */
const LOGIN_COST = 1024;

const TOO_MANY_LOGINS = tryLater("TOO_MANY_LOGINS");
const NOT_REDUCED = ownError("PERMISSION_NOT_REDUCED");

const proposeStatus = replicated(Auth.method.authStatus, RaftOperation.AUTH_STATUS);
const disable = replicated(Auth.method.authDisable, RaftOperation.AUTH_DISABLE);
const getUser = replicated(Auth.method.userGet, RaftOperation.AUTH_USER_GET);
const addUser = replicated(Auth.method.userAdd, RaftOperation.AUTH_USER_ADD);
const addRole = replicated(Auth.method.roleAdd, RaftOperation.AUTH_ROLE_ADD);
const changePassword = replicated(Auth.method.userChangePassword, RaftOperation.AUTH_USER_CHANGE_PASSWORD);
const grantPermission = replicated(Auth.method.roleGrantPermission, RaftOperation.AUTH_ROLE_GRANT_PERMISSION);

const contextOf = ({ member: { facade }, renewedTokens }: MemberHost) => ({ facade, headers: facade, renewedTokens });

export const authService = implement(Auth, contextOf, {
  authEnable: {
    access: "request",
    servesSetup: true,
    effect: "write",
    handle: replicated(Auth.method.authEnable, RaftOperation.AUTH_ENABLE),
  },
  authDisable: {
    access: "request",
    servesSetup: true,
    effect: "write",
    handle(request, context) {
      const { facade: { access }, caller } = context;
      const settings = access.protectingSettings;
      if (settings.length > 0 && access.isEnabled) {
        const denied = access.checkAdmin(caller);
        throw denied ? fromApply(denied) : ownError("AUTHENTICATION_REQUIRED", { detail: settings.join(", ") });
      }
      return disable(request, context);
    },
  },
  authStatus: {
    access: "request",
    servesSetup: true,
    needsNoUser: true,
    effect: "read",
    // An unauthenticated caller must not cause a WAL entry, so its request is served as a read, without a proposal.
    handle: (request, context) =>
      context.caller.refusal === "user_empty" || isNameless(context.caller)
        ? readStatus(context)
        : proposeStatus(request, context),
  },
  authenticate: {
    access: "open",
    effect: "write",
    audit: aboutUser,
    mayBlock: true,
    // Go's client logs in before it resumes a stream. So a login tolerates an election for as long as an open stream
    // does, instead of being refused as soon as there is no leader.
    withoutLeader: "waits_for_election",
    async handle({ name, password }, { facade, renewedTokens, call, bytes }) {
      // A waiting login keeps the request and its decoded strings, which take up to two bytes per character.
      const cost = LOGIN_COST + 3 * bytes.length;
      if (!call.budget.tryReserve(cost)) throw TOO_MANY_LOGINS;
      const outcome = await facade.logins.logIn(name, password, call).finally(() => call.budget.release(cost));
      if (typeof outcome === "string") throw loginError(outcome);
      renewedTokens.noteLogin(call);
      return responseOf(AuthenticateResponseSchema, (onResult) => onResult(resultOf(outcome, undefined)));
    },
  },
  userAdd: {
    access: "request",
    servesSetup: true,
    effect: "write",
    audit: aboutUser,
    async handle(request, context) {
      const user = storable(request);
      const hashedPassword = request.options?.noPassword ? "" : await hashPassword(request, context);
      return addUser({ ...user, password: "", hashedPassword }, context);
    },
  },
  userGet: {
    access: "request",
    servesSetup: true,
    effect: "read",
    audit: aboutUser,
    handle(request, context) {
      // etcd lets every caller look up its own user. So a caller without a user name that asks for the empty name gets
      // "user not found", not an authentication error.
      if (request.name === "" && context.caller.refusal === "user_empty") throw fromApply("user_not_found");
      return getUser(request, context);
    },
  },
  userList: {
    access: "request",
    servesSetup: true,
    effect: "read",
    handle: replicated(Auth.method.userList, RaftOperation.AUTH_USER_LIST),
  },
  userDelete: {
    access: "request",
    servesSetup: true,
    effect: "write",
    audit: aboutUser,
    handle: replicated(Auth.method.userDelete, RaftOperation.AUTH_USER_DELETE),
  },
  userChangePassword: {
    access: "request",
    servesSetup: true,
    effect: "write",
    audit: ({ name, password, hashedPassword }) => ({
      about: { user: name, action: password === "" && hashedPassword === "" ? "REMOVE_PASSWORD" : undefined },
    }),
    async handle(request, context) {
      const hashedPassword = request.password === "" ? request.hashedPassword : await hashPassword(request, context);
      return changePassword({ ...request, password: "", hashedPassword }, context);
    },
  },
  userGrantRole: {
    access: "request",
    servesSetup: true,
    effect: "write",
    audit: ({ user, role }) => ({ about: { user, role } }),
    handle: replicated(Auth.method.userGrantRole, RaftOperation.AUTH_USER_GRANT_ROLE),
  },
  userRevokeRole: {
    access: "request",
    servesSetup: true,
    effect: "write",
    audit: ({ name, role }) => ({ about: { user: name, role } }),
    handle: replicated(Auth.method.userRevokeRole, RaftOperation.AUTH_USER_REVOKE_ROLE),
  },
  roleAdd: {
    access: "request",
    servesSetup: true,
    effect: "write",
    audit: ({ name }) => ({ about: { role: name } }),
    handle: (request, context) => addRole(storable(request), context),
  },
  roleGet: {
    access: "request",
    servesSetup: true,
    effect: "read",
    audit: ({ role }) => ({ about: { role } }),
    handle: replicated(Auth.method.roleGet, RaftOperation.AUTH_ROLE_GET),
  },
  roleList: {
    access: "request",
    servesSetup: true,
    effect: "read",
    handle: replicated(Auth.method.roleList, RaftOperation.AUTH_ROLE_LIST),
  },
  roleDelete: {
    access: "request",
    servesSetup: true,
    effect: "write",
    audit: ({ role }) => ({ about: { role } }),
    handle: replicated(Auth.method.roleDelete, RaftOperation.AUTH_ROLE_DELETE),
  },
  // If several ranges of a role start at the same key, etcd can add a grant beside the old one instead of replacing it.
  // Every member must apply the entry as etcd does, so a grant that would fail to reduce access is refused before the
  // WAL.
  roleGrantPermission: {
    access: "request",
    servesSetup: true,
    effect: "write",
    audit: ({ name, perm }) => ({
      about: { role: name, permission: perm && Permission_Type[perm.permType] },
      keys: perm && [{ use: "grant", key: perm.key, rangeEnd: perm.rangeEnd }],
    }),
    async handle(request, context) {
      const { name, perm } = request;
      const { facade: { access }, call, caller } = context;
      // The grant is checked only for administrators. Other callers get etcd's error, and learn nothing about the role.
      if (perm !== undefined && access.checkAdmin(caller) === undefined) {
        const granted = { type: perm.permType, key: perm.key, rangeEnd: perm.rangeEnd };
        const problem = await access.checkGrant(name, granted, call);
        if (problem !== undefined) throw problem === "not_reduced" ? NOT_REDUCED : fromMember(problem);
      }
      return grantPermission(request, context);
    },
  },
  roleRevokePermission: {
    access: "request",
    servesSetup: true,
    effect: "write",
    audit: ({ role, key, rangeEnd }) => ({ about: { role }, keys: [{ use: "revoke", key, rangeEnd }] }),
    handle: replicated(Auth.method.roleRevokePermission, RaftOperation.AUTH_ROLE_REVOKE_PERMISSION),
  },
});

const LOGOUT_REMEDIES = {
  jwt: "a JWT is valid until it expires; discard it, or give its user a different password",
  oidc: "an OIDC token is valid until it expires; discard it, and sign out at the identity provider",
  certificate: "a certificate is valid until it expires; end it with `keelson cert revoke`",
} as const;

/** Ends simple tokens and certificates. The logout of any other credential explains how to revoke it. */
export const keelsonAuthService = implement(
  KeelsonAuth,
  ({ member, clock }: MemberHost) => ({ member, clock, facade: member.facade, headers: member.facade }),
  {
    logout: {
      access: "user",
      effect: "write",
      async handle(_request, { facade, caller: { proof, credential } }) {
        if (proof === "none" || proof === "guest" || !facade.access.isEnabled) throw fromApply("auth_not_enabled");
        if (proof !== "simple token") throw ownError("LOGOUT_UNSUPPORTED", { detail: LOGOUT_REMEDIES[proof] });
        const result = await facade.logins.logOut(credential as string);
        if (typeof result === "string") throw fromMember(result);
        if ("olderMemberId" in result) throw ownError("LOGOUT_NEEDS_UPGRADE", { detail: idText(result.olderMemberId) });
        if (result.error !== undefined) throw fromApply(result.error);
        return {};
      },
    },
    revokeCertificates: {
      access: "admin",
      effect: "write",
      audit: aboutRevocation,
      auditResponse: ({ revocation }) => aboutRevocation(revocation!),
      handle: revokeCertificates,
    },
    certificateGeneration: {
      access: "admin",
      effect: "write",
      audit: ({ user }) => ({ about: { user } }),
      async handle(request, { member, facade, call }) {
        const unreadable = await facade.access.catchUp(call);
        if (unreadable !== undefined) throw fromMember(unreadable);
        return await certificateGeneration(request, member);
      },
    },
  },
);

/** Returns a handler that proposes its request. The request is re-encoded, so that no unknown field enters the WAL. */
function replicated<In extends DescMessage, Out extends DescMessage>(
  { input, output }: DescMethodUnary<In, Out>,
  operation: number,
): (request: MessageShape<In>, context: WriteContext) => PendingResponse<MessageInitShape<Out>> {
  return (request, context) => replicate(context, operation, toBinary(input, request), output);
}

/** Refuses a name that no checkpoint could store. Members apply every entry, so this must precede the proposal. */
function storable<Request extends { readonly name: string }>(request: Request): Request {
  if (utf8(request.name).length > NAME_SIZE_MAX) throw ownError("NAME_TOO_LONG", { detail: `${NAME_SIZE_MAX}` });
  return request;
}

async function readStatus({ facade, call }: WriteContext): Promise<MessageInitShape<typeof AuthStatusResponseSchema>> {
  const status = await facade.access.readStatus(call);
  if (typeof status === "string") throw fromMember(status);
  return { enabled: status.isEnabled, authRevision: BigInt(status.revision) };
}

function aboutUser({ name }: { readonly name: string }): AuditSubject {
  return { about: { user: name } };
}

function aboutRevocation({ serial, user, generation }: Omit<Revocation, "$typeName">): AuditSubject {
  return { about: { serial: serial || undefined, user: user || undefined, generation: generation || undefined } };
}

/**
 * Go's client logs in before each stream. After an error with one of etcd's texts it closes its watches for good, but
 * after UNAVAILABLE with any other text it tries again.
 */
function loginError(reason: LoginError): RpcError {
  const error = fromLogin(reason);
  const isTransient = error.code === Code.UNAVAILABLE || reason === "too_many_requests";
  return isTransient ? ownError("LOGIN_INTERRUPTED", { detail: error.message }) : error;
}

/**
 * Hashes a user's password, so that only the hash enters the WAL. Hashing is expensive, so the caller's permission is
 * checked first.
 */
async function hashPassword(
  { name, password }: { readonly name: string; readonly password: string },
  { facade, call, caller }: WriteContext,
): Promise<string> {
  // Skip the permission check for a password that is too long. etcd hashes before it checks the caller, and so reports
  // the length error first.
  const denied = utf8(password).length > PASSWORD_SIZE_MAX ? undefined : facade.access.checkAdmin(caller);
  if (denied !== undefined) throw fromApply(denied);
  const result = await facade.logins.hash(password, name, call);
  if (typeof result === "string") throw fromLogin(result);
  return result.hashed;
}
