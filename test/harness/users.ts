/** Sets up authentication and RBAC on a test member, through the member's own services. */
import { EMPTY_BYTES, utf8 } from "../../src/base/bytes.ts";
import { Permission_Type } from "../../src/gen/authpb/auth_pb.ts";
import { Auth } from "../../src/gen/etcdserverpb/auth_pb.ts";
import { metadataFromPairs } from "../../src/transport/rpc/call/local.ts";
import { RaftOperation } from "../../src/transport/wire/mod.ts";
import type { Shown, TestMember } from "./member.ts";

/** "rw a", "r a-c" (from a to before c), "w a-" (from a on). */
export type PermissionText = string;

/**
 * Adds a root user and these users with one role each, and enables authentication. Each password is the user's name.
 */
export async function enableAccess(
  server: TestMember,
  users: Readonly<Record<string, readonly PermissionText[]>>,
  shown?: Shown,
): Promise<void> {
  for (const [name, permissions] of Object.entries(users)) {
    await server.call(Auth.method.userAdd, { name, password: name }, shown);
    await server.call(Auth.method.roleAdd, { name }, shown);
    await server.call(Auth.method.userGrantRole, { user: name, role: name }, shown);
    for (const text of permissions) {
      await server.call(Auth.method.roleGrantPermission, { name, perm: permissionOf(text) }, shown);
    }
  }
  await server.call(Auth.method.userAdd, { name: "root", password: "root" }, shown);
  await server.call(Auth.method.userGrantRole, { user: "root", role: "root" }, shown);
  await server.call(Auth.method.authEnable, {}, shown);
}

/** Disables authentication as another member would that has no access settings, or etcd. */
export function disableElsewhere({ member, clock }: TestMember): Promise<unknown> {
  const root = { proof: "none" as const, credential: undefined, identify: () => member.keyspace.auth.ownRequester };
  const propose = (settle: () => void) => member.facade.propose(root, RaftOperation.AUTH_DISABLE, EMPTY_BYTES, settle);
  return clock.run(new Promise<void>(propose));
}

export function permissionOf(text: PermissionText) {
  const [kind, range] = text.split(" ");
  const [key, end] = range.split("-");
  const permType = { r: Permission_Type.READ, w: Permission_Type.WRITE, rw: Permission_Type.READWRITE }[kind]!;
  return {
    permType,
    key: utf8(key),
    rangeEnd: end === undefined ? utf8("") : end === "" ? Uint8Array.of(0) : utf8(end),
  };
}

/** Logs in, and returns the credentials for further calls. */
export async function logIn(server: TestMember, name: string, password = name): Promise<Shown> {
  return withToken((await server.call(Auth.method.authenticate, { name, password })).token);
}

/** Removes the prefix that Go's gRPC adds to errors from a watcher's cancel reason. */
export function plainReason(cancelReason: string): string {
  return cancelReason.replace(/^rpc error: code = \w+ desc = /, "");
}

export function withToken(token: string): Shown {
  return { metadata: metadataFromPairs([["token", token]]) };
}
