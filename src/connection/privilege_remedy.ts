/** Says what to do about a call that was denied for lack of a privilege. */

import { type Privilege, PRIVILEGE_ROLES } from "../base/privileges.ts";
import { Inspect } from "../client/messages/mod.ts";
import { EtcdError } from "../client/mod.ts";
import { timeoutSignal } from "../io/system/clock/mod.ts";
import { openCaller } from "./open_caller.ts";
import type { ClientSettings } from "./settings.ts";

export async function privilegeRemedy(privilege: Privilege, settings: ClientSettings): Promise<string> {
  if (privilege === "admin") return "This needs the role root, or the cluster secret in --secret-file.";
  const role = PRIVILEGE_ROLES[privilege];
  const roles = await ownRoles(settings);
  const older = "etcd and Keelson 0.11.0 ignore that role, and need root: use another member, or upgrade this one.";
  if (roles?.includes(role)) return `You have the role ${role}, but\n${older}`;
  return `This needs the role ${role}, or root: root creates it with \`role add ${role}\`,\n` +
    `and grants it with \`user grant-role NAME ${role}\`.${roles === undefined ? `\n${older}` : ""}`;
}

/** Returns undefined if the member does not tell, as etcd does not. */
async function ownRoles(settings: ClientSettings): Promise<readonly string[] | undefined> {
  const caller = openCaller(settings);
  try {
    return (await caller.call(Inspect.whoAmI, {}, { signal: timeoutSignal(settings.commandTimeoutMs) })).roles;
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    return undefined;
  } finally {
    caller.close();
  }
}
