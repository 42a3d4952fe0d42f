/** `namespace create`, `update` and `delete`. */

import { equalBytes, prefixEnd } from "../../../base/bytes.ts";
import { keyText } from "../../../base/text/key_text.ts";
import { flagOf, NAMESPACE_LIMITS } from "../../../base/namespace_limits.ts";
import { KV, type Namespace, type NamespaceResponse, Namespaces } from "../../../client/messages/mod.ts";
import type { CallOptions } from "../../../client/mod.ts";
import { keyCountText, PrefixCheck } from "../../../client/rollback/mod.ts";
import { clusterName, openSession, type Session } from "../../../connection/mod.ts";
import {
  askConfirmation,
  badArguments,
  type Console,
  failed,
  type Invocation,
} from "../../../terminal/command_line/mod.ts";
import { harmlessJson } from "../../../terminal/output/mod.ts";
import { isJson } from "../../overview/mod.ts";
import { readBytes, readPrefix, refuseDoubt } from "../../target.ts";
import { readLimits, readName } from "./arguments.ts";
import { namespaceJson, tenantJson, warningsText } from "./report.ts";
import { addRole, hasRole, historyDoubt, roleName, rolesDoubt } from "./role.ts";
import { callService } from "./service.ts";

export async function createNamespace(invocation: Invocation): Promise<void> {
  const { flags, console } = invocation;
  const name = readName(invocation, "create");
  const limits = readLimits(flags);
  const prefix = readPrefix(flags, "A namespace requires --prefix, such as --prefix /acme/.");
  const each = flags.boolean("each");
  if (each && flags.boolean("role")) {
    throw badArguments("--role cannot be used with --each: one role would give every tenant the keys of all others");
  }
  const role = flags.boolean("role") ? roleName(name) : undefined;
  const session = await openSession(invocation);
  const asJson = isJson(session.display.format);
  const check = new PrefixCheck(prefix);
  const caution = await check.namespaceCaution((range) => session.call(KV.range, range, maintenance(session)), each);
  const needsRole = role !== undefined && !await hasRole(session, role, prefix);
  // The checks read the roles and the history, so --force skips them.
  if (role !== undefined && !flags.boolean("force")) {
    refuseDoubt(invocation, ...await prefixDoubts(session, name, prefix), await historyDoubt(session, prefix));
  }
  const response = await callService(session, Namespaces.create, { name, prefix, each, limits });
  const namespace = response.namespace!;
  if (needsRole) await addRole(session, role, prefix);
  console.error(caution + serverWarnings(response));
  if (asJson) return printJson(console, { ...namespaceJson(namespace), role });
  console.out(`Namespace ${keyText(name)} created\n`);
  if (role !== undefined) console.out(`Role ${keyText(name)} can read and write ${keyText(prefix)}\n`);
  if (!namespace.is_counting) console.error(warningsText(namespace));
}

/** Returns the reasons why the prefix looks wrong for granting or deleting all its keys. */
async function prefixDoubts(session: Session, name: Uint8Array, prefix: Uint8Array): Promise<string[]> {
  // The check needs no list of tenants, because namespaces cannot overlap.
  const check = await new PrefixCheck(prefix).addSiblings((range) =>
    session.call(KV.range, range, maintenance(session))
  );
  return check.doubts(false).concat(await rolesDoubt(session, name, prefix) ?? []);
}

function maintenance(session: Session): CallOptions {
  return { ...session.deadline(), isMaintenance: true };
}

export async function updateNamespace(invocation: Invocation): Promise<void> {
  const { flags, console } = invocation;
  const name = readName(invocation, "update");
  const limits = readLimits(flags);
  const child = flags.isSet("child") ? readBytes(flags.string("child")) : undefined;
  const reset = flags.boolean("reset");
  if (child === undefined && reset) throw badArguments("--reset requires --child with the name of a child");
  if (Object.keys(limits).length === 0 && !reset) {
    const names = NAMESPACE_LIMITS.map((limit) => `--${flagOf(limit)}`);
    throw badArguments(`namespace update requires ${names.slice(0, -1).join(", ")} or ${names.at(-1)}`);
  }
  const session = await openSession(invocation);
  const asJson = isJson(session.display.format);
  const update = { name, ...limits };
  const response = child === undefined
    ? await callService(session, Namespaces.update, update)
    : await callService(session, Namespaces.updateChild, { update, child, reset });
  const namespace = response.namespace!;
  const tenant = response.children.at(0);
  console.error(serverWarnings(response));
  if (asJson) return printJson(console, tenant === undefined ? namespaceJson(namespace) : tenantJson(tenant));
  console.out(`Namespace ${keyText(name)} updated${tenant === undefined ? "" : ` for ${keyText(tenant.prefix)}`}\n`);
  console.error(warningsText(namespace));
}

function serverWarnings({ warnings }: NamespaceResponse): string {
  return warnings.map((text) => `Warning: ${text}\n`).join("");
}

export async function deleteNamespace(invocation: Invocation): Promise<void> {
  const { flags, console } = invocation;
  const name = readName(invocation, "delete");
  const session = await openSession(invocation);
  const asJson = isJson(session.display.format);
  // The keys are deleted first: if the command is interrupted, the definition still names the prefix and it can be run
  // again.
  const deletedKeys = flags.boolean("delete-keys") ? await deleteKeys(invocation, session, name) : undefined;
  const response = await callService(session, Namespaces.delete, { name });
  const { prefix } = response.namespace!;
  console.error(serverWarnings(response));
  if (asJson) {
    return printJson(console, { name: keyText(name), prefix: keyText(prefix), deletedKeys: deletedKeys ?? 0 });
  }
  const keys = deletedKeys === undefined ? "; its keys were kept" : ` with ${keyCountText(deletedKeys)}`;
  console.out(`Namespace ${keyText(name)} deleted${keys}\n`);
}

/** Deletes the keys of the namespace `name`, and returns their number. Without --yes, it asks the user first. */
async function deleteKeys(invocation: Invocation, session: Session, name: Uint8Array): Promise<number> {
  const read = async () => (await callService(session, Namespaces.get, { name, children_limit: 1 })).namespace!;
  const namespace = await read();
  const range = { key: namespace.prefix, range_end: prefixEnd(namespace.prefix) };
  // A namespace with --each is meant to cover many folders.
  if (!namespace.each) refuseDoubt(invocation, ...await prefixDoubts(session, name, namespace.prefix));
  if (!invocation.flags.boolean("yes")) {
    const { count } = await session.call(KV.range, { ...range, count_only: true }, maintenance(session));
    await confirm(invocation.console, session, namespace, Number(count));
    if (!equalBytes((await read()).prefix, namespace.prefix)) {
      throw failed("the namespace has another prefix now; nothing was deleted");
    }
  }
  return Number((await session.call(KV.deleteRange, range, maintenance(session))).deleted);
}

/** Asks whether to delete the namespace's `count` keys, and throws a CommandError unless the user agrees. */
async function confirm(
  console: Console,
  { settings }: Session,
  { prefix, each }: Namespace,
  count: number,
): Promise<void> {
  const what = `${keyCountText(count)} with the prefix ${keyText(prefix)}${each ? ", of all its children" : ""}`;
  if (!console.isInputTerminal) throw badArguments(`this would delete ${what}; pass --yes to confirm`);
  if (!await askConfirmation(console, clusterName(settings), `Delete ${what}?`)) throw failed("nothing was deleted");
}

function printJson(console: Console, value: object): void {
  console.out(`${harmlessJson(value)}\n`);
}
