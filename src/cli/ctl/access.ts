/** Implements the `auth`, `user` and `role` commands. */

import { hasRawBytes, rawBytes, rawText } from "../../base/text/raw_text.ts";
import { EtcdError, prefixEnd } from "../../client/mod.ts";
import { Auth, type HeaderResponse, type Init, type Method } from "../../client/messages/mod.ts";
import {
  badArguments,
  CommandError,
  type Console,
  type FlagValues,
  type Invocation,
} from "../../terminal/command_line/mod.ts";
import { readAll } from "./input.ts";
import { expectArguments } from "./numbers.ts";
import { openSession } from "../../connection/mod.ts";

const ZERO = new Uint8Array(1);
/** The values of etcd's enum Permission.Type. */
const PERMISSIONS: Readonly<Record<string, number>> = { READ: 0, WRITE: 1, READWRITE: 2 };
/** Advice for roles that tutorials describe as built in, although they are not. */
const ASSUMED_ROLES: ReadonlyMap<string, string> = new Map([
  ["etcd-cluster", "Members need no role: they authenticate each other by TLS, with --peer-client-cert-auth."],
  ["guest", "For reads without a login, run `role add guest`, and start the members with --auth-guest-role=guest."],
]);

/** Awaits a command, and adds advice to its error if `role` does not exist and is in ASSUMED_ROLES. */
async function aboutRole<Result>(role: string, command: Promise<Result>): Promise<Result> {
  try {
    return await command;
  } catch (error) {
    const advice = ASSUMED_ROLES.get(role);
    if (advice === undefined || !(error instanceof CommandError)) throw error;
    const { code, message, cause } = error;
    if (!(cause instanceof EtcdError) || cause.reason !== "ROLE_NAME_NOT_FOUND") throw error;
    throw new CommandError(code, `${message} Only root is built in.\n${advice}`, { cause });
  }
}

/** Calls an RPC whose response has only a header, and prints `sentence` as the confirmation. */
async function change<Request>(
  invocation: Invocation,
  method: Method<Request, HeaderResponse>,
  request: Init<Request>,
  sentence: string,
): Promise<void> {
  const session = await openSession(invocation);
  session.show("done", { response: await session.call(method, request, {}), sentence });
}

/** Enables authentication. If the user root lacks the role root, this first creates and grants that role. */
export async function enableAuth(invocation: Invocation): Promise<void> {
  expectArguments(invocation, 0, "auth enable command does not accept any arguments");
  const session = await openSession(invocation);
  const { caller } = session;
  const deadline = session.deadline();
  const enable = async () => {
    try {
      await caller.call(Auth.enable, {}, deadline);
    } catch (error) {
      if ((error as EtcdError).reason !== "ROOT_USER_DOES_NOT_HAVE_ROOT_ROLE") throw error;
      await caller.call(Auth.roleAdd, { name: "root" }, deadline);
      await caller.call(Auth.userGrantRole, { user: "root", role: "root" }, deadline);
      await caller.call(Auth.enable, {}, deadline);
    }
  };
  await session.checked(enable());
  invocation.console.out("Authentication Enabled\n");
}

export async function disableAuth(invocation: Invocation): Promise<void> {
  expectArguments(invocation, 0, "auth disable command does not accept any arguments");
  const session = await openSession(invocation);
  await session.call(Auth.disable, {});
  invocation.console.out("Authentication Disabled\n");
}

export async function authStatus(invocation: Invocation): Promise<void> {
  expectArguments(invocation, 0, "auth status command does not accept any arguments");
  const session = await openSession(invocation);
  session.show("authStatus", { response: await session.call(Auth.status, {}) });
}

export async function addUser(invocation: Invocation): Promise<void> {
  const { flags, console } = invocation;
  const [text] = expectArguments(invocation, 1, "user add command requires user name as its argument");
  const given = flags.string("new-user-password");
  const hasNone = flags.boolean("no-password");
  const colon = hasNone || given !== "" ? -1 : text.indexOf(":");
  const name = colon < 0 ? text : text.slice(0, colon);
  if (colon === 0) throw badArguments("empty user name is not allowed");
  const password = hasNone
    ? ""
    : given !== ""
    ? given
    : colon >= 0
    ? text.slice(colon + 1)
    : await ask(name, flags, console);
  const request = { name, password, options: { no_password: hasNone } };
  await change(invocation, Auth.userAdd, request, `User ${name} created`);
}

/** Prompts twice for a new password. With --interactive=false, reads the first word of standard input instead. */
async function ask(name: string, flags: FlagValues, console: Console): Promise<string> {
  if (!flags.boolean("interactive")) {
    const [, word] = /^[^\S\n]*(\S*)/.exec(rawText(await readAll(console.input())))!;
    if (hasRawBytes(word)) throw badArguments("the password is not valid UTF-8");
    return word;
  }
  const read = async (prompt: string) => {
    try {
      return await console.askSecret(prompt);
    } catch (error) {
      throw badArguments(`failed to ask password: ${(error as Error).message}`);
    }
  };
  const password = await read(`Password of ${name}: `);
  if (password === "") throw badArguments("empty password");
  if (await read(`Type password of ${name} again for confirmation: `) !== password) {
    throw badArguments("given passwords are different");
  }
  return password;
}

export async function deleteUser(invocation: Invocation): Promise<void> {
  const [name] = expectArguments(invocation, 1, "user delete command requires user name as its argument");
  await change(invocation, Auth.userDelete, { name }, `User ${name} deleted`);
}

export async function getUser(invocation: Invocation): Promise<void> {
  const [name] = expectArguments(invocation, 1, "user get command requires user name as its argument");
  const session = await openSession(invocation);
  const response = await session.call(Auth.userGet, { name }, {});
  if (!invocation.flags.boolean("detail")) {
    session.show("userGet", { response, name });
    return;
  }
  invocation.console.out(`User: ${name}\n`);
  for (const role of response.roles) {
    invocation.console.out("\n");
    session.show("roleGet", { response: await session.call(Auth.roleGet, { role }, {}), name: role });
  }
}

export async function listUsers(invocation: Invocation): Promise<void> {
  expectArguments(invocation, 0, "user list command requires no arguments");
  const session = await openSession(invocation);
  session.show("userList", { response: await session.call(Auth.userList, {}, {}) });
}

export async function changePassword(invocation: Invocation): Promise<void> {
  const [name] = expectArguments(invocation, 1, "user passwd command requires user name as its argument");
  const password = await ask(name, invocation.flags, invocation.console);
  await change(invocation, Auth.userChangePassword, { name, password }, "Password updated");
}

export async function grantRole(invocation: Invocation): Promise<void> {
  const usage = "user grant command requires user name and role name as its argument";
  const [user, role] = expectArguments(invocation, 2, usage);
  const sentence = `Role ${role} is granted to user ${user}`;
  await aboutRole(role, change(invocation, Auth.userGrantRole, { user, role }, sentence));
}

export async function revokeRole(invocation: Invocation): Promise<void> {
  const usage = "user revoke-role requires user name and role name as its argument";
  const [name, role] = expectArguments(invocation, 2, usage);
  await change(invocation, Auth.userRevokeRole, { name, role }, `Role ${role} is revoked from user ${name}`);
}

export async function addRole(invocation: Invocation): Promise<void> {
  const [name] = expectArguments(invocation, 1, "role add command requires role name as its argument");
  await change(invocation, Auth.roleAdd, { name }, `Role ${name} created`);
}

export async function deleteRole(invocation: Invocation): Promise<void> {
  const [role] = expectArguments(invocation, 1, "role delete command requires role name as its argument");
  await aboutRole(role, change(invocation, Auth.roleDelete, { role }, `Role ${role} deleted`));
}

export async function getRole(invocation: Invocation): Promise<void> {
  const [role] = expectArguments(invocation, 1, "role get command requires role name as its argument");
  const session = await openSession(invocation);
  session.show("roleGet", { response: await aboutRole(role, session.call(Auth.roleGet, { role }, {})), name: role });
}

export async function listRoles(invocation: Invocation): Promise<void> {
  expectArguments(invocation, 0, "role list command requires no arguments");
  const session = await openSession(invocation);
  session.show("roleList", { response: await session.call(Auth.roleList, {}, {}) });
}

export async function grantPermission(invocation: Invocation): Promise<void> {
  const { arguments: [name, type, ...keys], flags, console } = invocation;
  if (keys.length < 1) {
    throw badArguments("role grant command requires role name, permission type, and key [endkey] as its argument");
  }
  const permType = PERMISSIONS[type.toUpperCase()];
  if (permType === undefined) throw badArguments(`invalid permission type: ${type}`);
  const perm = { permType, ...permittedRange(keys, flags) };
  await aboutRole(name, change(invocation, Auth.roleGrantPermission, { name, perm }, `Role ${name} updated`));
  if (perm.range_end.length === 0 && !flags.isSet("prefix") && console.isTerminal) {
    console.error(
      `This covers only the key ${JSON.stringify(keys[0])}. For all keys that begin with it, add --prefix.\n`,
    );
  }
}

export async function revokePermission(invocation: Invocation): Promise<void> {
  const { arguments: [role, ...keys], flags } = invocation;
  if (keys.length < 1) {
    throw badArguments("role revoke-permission command requires role name and key [endkey] as its argument");
  }
  const range = permittedRange(keys, flags);
  const end = rawText(range.range_end);
  const what = end === "" ? `key ${keys[0]}` : `range [${keys[0]}, ${end === "\0" ? "<open ended>" : `${end})`}`;
  const sentence = `Permission of ${what} is revoked from role ${role}`;
  await aboutRole(role, change(invocation, Auth.roleRevokePermission, { role, ...range }, sentence));
}

/** Returns the key range of a permission. A `range_end` of one zero byte means all keys from `key` on. */
function permittedRange([key, end]: readonly string[], flags: FlagValues): { key: Uint8Array; range_end: Uint8Array } {
  const isPrefix = flags.boolean("prefix");
  const isFromKey = flags.boolean("from-key");
  if (isPrefix && isFromKey && (key === "" || end === undefined)) {
    throw badArguments("--from-key and --prefix flags are mutually exclusive");
  }
  if (key === "") return { key: ZERO, range_end: isPrefix || isFromKey ? ZERO : rawBytes("") };
  if (end !== undefined && isPrefix) throw badArguments("unexpected endkey argument with --prefix flag");
  if (end !== undefined && isFromKey) throw badArguments("unexpected endkey argument with --from-key flag");
  const range_end = isPrefix ? prefixEnd(rawBytes(key)) : isFromKey ? ZERO : rawBytes(end ?? "");
  return { key: rawBytes(key), range_end };
}
