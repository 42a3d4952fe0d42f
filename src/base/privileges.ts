/** The roles whose names permit a part of what root may do. */

/** What a method may require beyond a login and key permissions. The role root has every privilege. */
export type Privilege = "admin" | "monitor" | "compactor";

/**
 * The role that has each privilege (frozen). All but root are ordinary roles, which an operator adds and grants. Their
 * names count only in checks before the WAL, because etcd's members must apply every entry as ours do.
 */
export const PRIVILEGE_ROLES: Readonly<Record<Privilege, string>> = {
  admin: "root",
  monitor: "keelson:monitor",
  compactor: "keelson:compactor",
};

/** Whether the user that a response of Inspect.WhoAmI describes has the privilege "monitor". */
export function isMonitor(who: { readonly is_admin: boolean; readonly roles: readonly string[] } | undefined): boolean {
  return who !== undefined && (who.is_admin || who.roles.includes(PRIVILEGE_ROLES.monitor));
}
