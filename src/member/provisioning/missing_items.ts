/** Finds what the users file has granted and still declares, but a command has since taken away. */

import type { AuthStore } from "../../state/auth/mod.ts";
import type { Declarations } from "./declarations.ts";
import { rangeId, rangeText } from "./grants.ts";
import { type Item, itemsOf, type Ledger } from "./ledger.ts";

/** Describes each such item. */
export function missingItems(auth: AuthStore, { applied }: Ledger, declared: Declarations): string[] {
  const items = itemsOf(declared);
  const heldByRole = new Map(
    declared.roles.map(({ name }) => [name, Map.groupBy(auth.permissions(name) ?? [], rangeId)]),
  );
  const lackOf = (item: Item): string | false => {
    switch (item.kind) {
      case "role":
        return auth.permissions(item.role) === undefined && `role ${item.role} does not exist`;
      case "user":
        return auth.user(item.user) === undefined && `user ${item.user} does not exist`;
      case "password":
        return auth.user(item.user)?.password.length === 0 && `user ${item.user} has no password`;
      case "membership":
        return !auth.hasRole(item.user, item.role) && `user ${item.user} lacks role ${item.role}`;
      case "permission": {
        const held = heldByRole.get(item.role)!.get(rangeId(item));
        return !held?.some(({ type }) => type === item.type) &&
          `role ${item.role} has ${held === undefined ? "no" : "another kind of"} access to ${rangeText(item)}`;
      }
    }
  };
  return [...items].flatMap(([id, item]) => (applied.has(id) && lackOf(item)) || []);
}
