/** The data on which every control is tried, and what the console's notices may claim about it. */

import { utf8 } from "../../../src/base/bytes.ts";
import { keyText } from "../../../src/base/text/key_text.ts";
import { Auth, Inspect, KV, Lease, Maintenance, Namespaces } from "../../../src/client/messages/mod.ts";
import { type Client, connect, prefixRange } from "../../../src/client/mod.ts";
import { KINDS, rangeText } from "../../../src/console/screens/access/permissions.ts";

/** These users sign in, with their names as passwords. Each has the role of its name. */
export const USERS = ["root", "reader", "tenant"] as const;
/** The text that is typed into every empty field. */
export const TYPED = "/acme/typed/";

export async function addUsers(url: string): Promise<Client> {
  using open = connect(url);
  for (const name of USERS) {
    await open.call(Auth.userAdd, { name, password: name });
    await open.call(Auth.roleAdd, { name });
    await open.call(Auth.userGrantRole, { user: name, role: name });
  }
  for (const [name, permType] of [["reader", 0], ["tenant", 2]] as const) {
    await open.call(Auth.roleGrantPermission, { name, perm: { permType, ...prefixRange(utf8("/acme/")) } });
  }
  await open.call(Auth.enable, {});
  return connect(url, { user: "root", password: "root" });
}

/** Returns the store to its first state. Resolves to a revision at which /acme/text had its older value. */
export async function reset(etcd: Client): Promise<number> {
  const isOther = (name: string) => !USERS.some((user) => user === name);
  await etcd.call(Auth.enable, {});
  for (const name of (await etcd.call(Auth.userList, {})).users.filter(isOther)) {
    await etcd.call(Auth.userDelete, { name });
  }
  for (const role of (await etcd.call(Auth.roleList, {})).roles.filter(isOther)) {
    await etcd.call(Auth.roleDelete, { role });
  }
  for (const { name } of (await etcd.call(Namespaces.list, {})).namespaces) {
    await etcd.call(Namespaces.delete, { name });
  }
  for (const { ID } of (await etcd.call(Lease.leases, {})).leases) await etcd.call(Lease.revoke, { ID });
  await etcd.deleteAll("/");

  await etcd.call(Auth.userAdd, { name: "ann", password: "ann" });
  await etcd.call(Auth.userAdd, { name: "robot", options: { no_password: true } });
  for (const name of ["app", "billing", "rw-billing"]) await etcd.call(Auth.roleAdd, { name });
  for (const role of ["app", "billing"]) await etcd.call(Auth.userGrantRole, { user: "ann", role });
  for (const prefix of ["/a/", "/b/", "/c/"]) {
    await etcd.call(Auth.roleGrantPermission, { name: "app", perm: { permType: 2, ...prefixRange(utf8(prefix)) } });
  }
  for (const [name, ID] of [["acme", 10n], ["zeta", 11n]] as const) {
    await etcd.call(Namespaces.create, { name: utf8(name), prefix: utf8(`/${name}/`), limits: { keys: 100n } });
    await etcd.call(Lease.grant, { ID, TTL: 3600n });
    await etcd.put(`/${name}/lock/${ID.toString(16)}`, "", { lease: ID });
  }
  await etcd.put("/acme/binary", Uint8Array.of(0, 255));
  const revision = await etcd.put("/acme/text", "old");
  await etcd.put("/acme/text", "new");
  return revision;
}

/** Every write of keys, users or roles increases `revisions`. */
export async function countersOf(etcd: Client): Promise<{ revisions: number; compactRevision: bigint }> {
  const [{ header, authRevision }, { compact_revision: compactRevision }] = await Promise.all([
    etcd.call(Auth.status, {}),
    etcd.call(Inspect.history, { key: utf8("/") }),
  ]);
  return { revisions: Number(header!.revision + authRevision), compactRevision };
}

/** Describes the store as sorted lines, such as "key /a = b" and "ann has app". */
export async function factsOf(etcd: Client): Promise<string[]> {
  const facts = [`enabled ${(await etcd.call(Auth.status, {})).enabled}`];
  for (const { key, value, lease } of (await etcd.call(KV.range, prefixRange(utf8("/")))).kvs) {
    facts.push(`key ${keyText(key)} = ${keyText(value)}${lease === 0n ? "" : ` on ${lease}`}`);
  }
  for (const { ID } of (await etcd.call(Lease.leases, {})).leases) facts.push(`lease ${ID.toString(16)}`);
  for (const { name, limits } of (await etcd.call(Namespaces.list, {})).namespaces) {
    facts.push(`namespace ${keyText(name)} = ${Object.values(limits!)}`);
  }
  for (const name of (await etcd.call(Auth.userList, {})).users) {
    facts.push(`user ${name}`, ...(await etcd.call(Auth.userGet, { name })).roles.map((role) => `${name} has ${role}`));
  }
  for (const role of (await etcd.call(Auth.roleList, {})).roles) {
    const { perm } = await etcd.call(Auth.roleGet, { role });
    facts.push(
      `role ${role}`,
      ...perm.map((one) => `${role} can ${KINDS[one.permType].toLowerCase()} ${rangeText(one)}`),
    );
  }
  return facts.sort();
}

const fails = (call: Promise<unknown>) => call.then(() => false, () => true);

/** Returns whether a notice is true of the store, or undefined if the notice claims no change that is known here. */
export async function isTrue(notice: string, etcd: Client, before: readonly string[]): Promise<boolean | undefined> {
  const after = await factsOf(etcd);
  const has = (fact: string) => after.includes(fact);
  const starting = (start: string, facts: readonly string[] = after) => facts.filter((fact) => fact.startsWith(start));
  const valueOf = (key: string, facts?: readonly string[]) => starting(`key ${key} = `, facts)[0]?.split(" = ")[1];
  const isAt = async (key: string, revision: string) =>
    (await etcd.get(key))?.modRevision === Number(revision.replace(",", ""));
  const claims: [RegExp, (...parts: string[]) => boolean | Promise<boolean>][] = [
    [/^Saved as revision (\S+): (\S+)/, (revision, key) => isAt(key, revision)],
    [
      /^Restored (\S+) from .* as revision (\S+)\./,
      async (key, revision) => await isAt(key, revision) && valueOf(key) === "old",
    ],
    [/^Created (\S+) as a copy of (\S+)\./, (to, key) => valueOf(to) === valueOf(key)],
    [/^Renamed (\S+) to (\S+)\./, (key, to) => valueOf(key) === undefined && valueOf(to) === valueOf(key, before)],
    [/^Created the (\w+ \S+)\./, has],
    [/^Deleted the (\w+ \S+)\./, (fact) => !has(fact)],
    [/^Created (namespace \S+)\./, (start) => starting(start).length === 1],
    [/^Updated the limits of (\S+)\./, (name) => starting(`namespace ${name} = `)[0].includes("77")],
    [/^Created (\S+)\./, (key) => valueOf(key) !== undefined],
    [
      /^Deleted (\d+) keys? below (\S+?)(?:\. |$)/,
      (count, folder) =>
        starting(`key ${folder}`).length === 0 && starting(`key ${folder}`, before).length === Number(count),
    ],
    [/^Deleted (\S+)/, (key) => valueOf(key) === undefined],
    [/^Revoked (\w+) and deleted (\S+)/, (id, key) => !has(`lease ${id}`) && valueOf(key) === undefined],
    [/^Rollback of \S+ 0 created, 1 updated, 0 deleted/, () => valueOf("/acme/text") === "old"],
    [/^(\S+) has the role (\S+)\./, (user, role) => has(`${user} has ${role}`)],
    [/^(\S+) does not have the role (\S+)\./, (user, role) => !has(`${user} has ${role}`)],
    [/^The role (\S+ can .*)\./, has],
    [
      /^The role (\S+) no longer has the permission to (.*)\./,
      (role, permission) =>
        starting(`${role} can ${permission}`, before).length > 0 && !has(`${role} can ${permission}`),
    ],
    [
      /^(\S+) has a new password/,
      async (name) => !await fails(etcd.call(Auth.authenticate, { name, password: TYPED })),
    ],
    [/^Authentication is disabled/, () => has("enabled false")],
    [
      /^Compacted the history before revision (\S+)\./,
      (revision) => fails(etcd.get("/", { revision: Number(revision.replace(",", "")) - 1 })),
    ],
    [/^The alarm is disarmed/, async () => (await etcd.call(Maintenance.alarm, {})).alarms.length === 0],
  ];
  const [pattern, holds] = claims.find(([pattern]) => pattern.test(notice)) ?? [];
  return await holds?.(...pattern!.exec(notice)!.slice(1));
}
