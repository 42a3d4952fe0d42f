/** The role of `namespace create --role`, and the other roles and the history that a namespace's prefix covers. */

import { equalBytes, prefixEnd, utf8, utf8Text } from "../../../base/bytes.ts";
import { grantDoubt, mayBeOtherTenant, type PrefixGrant } from "../../../base/text/grant_doubt.ts";
import { keyText, shellWord } from "../../../base/text/key_text.ts";
import { Auth, KV } from "../../../client/messages/mod.ts";
import { EtcdError, prefixRange } from "../../../client/mod.ts";
import type { Session } from "../../../connection/mod.ts";
import { badArguments, CommandError, failed } from "../../../terminal/command_line/mod.ts";
import { prefixChanges } from "../inspect/prefix_changes.ts";

/** Permission.Type of authpb. */
const READ_WRITE = 2;
const READS_AT_ONCE = 64;

/** Converts a namespace's name to the name of its role. Throws a CommandError if it is "root" or is not UTF-8. */
export function roleName(name: Uint8Array): string {
  const role = utf8Text(name);
  if (!equalBytes(utf8(role), name)) throw badArguments("--role needs a name that is valid UTF-8");
  if (role === "root") throw badArguments('--role cannot be used with the name "root": that role has full access');
  return role;
}

/**
 * Whether the role exists with read-write access to `prefix` as its only permission, as it does when a namespace is
 * deleted and created again. Throws a CommandError if the role has other permissions, or if it has users, who may
 * belong to a former tenant.
 */
export async function hasRole(session: Session, role: string, prefix: Uint8Array): Promise<boolean> {
  if (!(await session.call(Auth.roleList, {})).roles.includes(role)) return false;
  const { perm: [only, ...others] } = await session.call(Auth.roleGet, { role });
  const isSame = others.length === 0 && only?.permType === READ_WRITE && equalBytes(only.key, prefix) &&
    equalBytes(only.range_end, prefixEnd(prefix));
  if (isSame) return await requireUnused(session, role).then(() => true);
  throw failed(
    `role ${JSON.stringify(role)} already exists with other permissions; nothing was created\n` +
      'Choose another name, or omit --role and use "role grant-permission".',
  );
}

async function requireUnused(session: Session, role: string): Promise<void> {
  const users: string[] = [];
  for (const name of (await session.call(Auth.userList, {})).users) {
    if ((await session.call(Auth.userGet, { name })).roles.includes(role)) users.push(name);
  }
  if (users.length === 0) return;
  throw failed(
    `role ${JSON.stringify(role)} already exists, and its users would have access to the new namespace: ` +
      `${users.join(", ")}; nothing was created\n` +
      `If they are a former tenant's, first run: keelson role delete ${shellWord(role)}\n` +
      "To keep their access, omit --role.",
  );
}

/** Reads the grants of the roles that may be other tenants than the namespace `name`. */
async function readGrants(session: Session, name: Uint8Array, prefix: Uint8Array): Promise<PrefixGrant[]> {
  const own = { role: utf8Text(name), prefix: utf8Text(prefix) };
  const all: PrefixGrant[] = [];
  // Reading thousands of roles is slow, so those that cannot make the prefix doubtful are skipped.
  const roles = (await session.call(Auth.roleList, {})).roles
    .filter((role) => !own.prefix.endsWith("/") || mayBeOtherTenant(own, role));
  const read = (role: string): Promise<PrefixGrant[]> =>
    session.call(Auth.roleGet, { role }).then(
      ({ perm }) => perm.map(({ key }) => ({ role, prefix: utf8Text(key) })),
      // A role that was deleted meanwhile grants nothing.
      (error) =>
        error.cause instanceof EtcdError && error.cause.reason === "ROLE_NAME_NOT_FOUND" ? [] : Promise.reject(error),
    );
  for (let at = 0; at < roles.length; at += READS_AT_ONCE) {
    all.push(...(await Promise.all(roles.slice(at, at + READS_AT_ONCE).map(read))).flat());
  }
  return all;
}

/** Returns a doubt if the prefix of the namespace `name` seems to cover other tenants, which have only roles. */
export async function rolesDoubt(session: Session, name: Uint8Array, prefix: Uint8Array): Promise<string | undefined> {
  const grants = await readGrants(session, name, prefix);
  const doubt = grantDoubt({ role: utf8Text(name), prefix: utf8Text(prefix) }, grants);
  return doubt && `The prefix ${keyText(prefix)} also ${doubt}.`;
}

/** Returns a doubt if the prefix has no key, but deleted values that a role for it could still read. */
export async function historyDoubt(session: Session, prefix: Uint8Array): Promise<string | undefined> {
  const count = { ...prefixRange(prefix), count_only: true };
  const current = await session.call(KV.range, count);
  if (current.count > 0n) return undefined;
  const [{ changes: [last] }] = await Array.fromAsync(prefixChanges(session, prefix, 1));
  if (last === undefined) return undefined;
  // A compaction at the revision of a deletion keeps the deletion, but not the value before it.
  const isReadable = await session.call(KV.range, { ...count, revision: last.kv!.mod_revision - 1n }).then(
    () => true,
    (error) => error.cause?.reason === "REQUIRED_REVISION_HAS_BEEN_COMPACTED" ? false : Promise.reject(error),
  );
  if (!isReadable) return undefined;
  return `The prefix ${keyText(prefix)} has no keys, but the role could read its deleted values with --rev.\n` +
    "If they are a former tenant's, first discard the whole cluster's history up to their deletion: " +
    `keelson compaction ${last.kv!.mod_revision}`;
}

export async function addRole(session: Session, role: string, prefix: Uint8Array): Promise<void> {
  const perm = { permType: READ_WRITE, key: prefix, range_end: prefixEnd(prefix) };
  try {
    await session.call(Auth.roleAdd, { name: role });
    await session.call(Auth.roleGrantPermission, { name: role, perm });
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    const advice = 'The namespace was created. Complete its role with "role add" and "role grant-permission".';
    throw new CommandError(error.code, `${error.message}\n${advice}`);
  }
}
