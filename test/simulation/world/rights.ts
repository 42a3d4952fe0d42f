import type { AuthStore } from "../../../src/state/auth/mod.ts";
import { PermissionType, ROOT } from "../../../src/state/auth/mod.ts";
import { latin1 } from "../../../src/base/bytes.ts";
import { passwordOf } from "../../harness/passwords.ts";
import type { UserRights } from "../observations.ts";

/** Users and what they may do, as a member has them. */
export function rightsOf(auth: AuthStore): Map<string, UserRights> {
  return new Map(
    auth.userNames().map((name) => {
      const { password, roles } = auth.user(name)!;
      const permissions = roles.flatMap((role) => auth.permissions(role) ?? []).map(({ type, key, rangeEnd }) => ({
        key: latin1(key),
        rangeEnd: latin1(rangeEnd),
        mayRead: type !== PermissionType.WRITE,
        mayWrite: type !== PermissionType.READ,
      }));
      return [name, { password: passwordOf(latin1(password)), mayAll: roles.includes(ROOT), permissions }];
    }),
  );
}
