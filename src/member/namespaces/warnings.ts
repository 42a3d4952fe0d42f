/** Builds the warnings that an operator gets after changing a namespace, so that all clients show the same text. */
import { keyText, shellWord } from "../../base/text/key_text.ts";
import { formatSize } from "../../base/text/size.ts";
import type { Keyspace } from "../../state/keyspace/mod.ts";
import { unknownNamesOf } from "./definition.ts";
import type { Namespace } from "./namespace.ts";
import { reachesInto } from "./ranges.ts";
import { committedSize } from "./shares.ts";

/** The maximum number of roles, users or fields that a warning names. */
const NAMED_MAX = 5;

export function commitmentWarnings(namespaces: readonly Namespace[], { quota }: Keyspace): string[] {
  const committed = committedSize(namespaces);
  if (committed <= quota.limit) return [];
  return [
    `the quotas of all namespaces add up to ${formatSize(committed)}, but the cluster's is ` +
    `${formatSize(quota.limit)} (--quota-backend-bytes): tenants can be refused before they reach theirs`,
  ];
}

/** Warns of a history limit without retention, since `--quota-auto-compaction` never compacts for a tenant's limit. */
export function historyWarnings(namespace: Namespace, hasRetention: boolean): string[] {
  if (hasRetention || ![namespace.rest, ...namespace.children()].some(({ limits }) => limits.historyBytes > 0)) {
    return [];
  }
  return [
    "this member has no --auto-compaction-retention: a tenant at its --history-bytes is refused until a client compacts",
  ];
}

export function unknownWarnings({ definition }: Namespace): string[] {
  const names = unknownNamesOf(definition).slice(0, NAMED_MAX).map((name) => JSON.stringify(name)).join(", ");
  return names === ""
    ? []
    : [`this member keeps ${names} in the definition, but is too old to enforce that; upgrade it`];
}

/** Warns of what a new tenant of the prefix inherits: its history, and users who can still access it. */
export function reuseWarnings(namespace: Namespace, keyspace: Keyspace): string[] {
  const prefix = keyText(namespace.prefix);
  const hasHistory = namespace.isCounting || [...namespace.tenants()].some(({ historySize }) => historySize > 0);
  const history = `users of ${prefix} can read its deleted and replaced values with --rev. If those are a former ` +
    `tenant's, discard the whole cluster's history: keelson compaction ${keyspace.store.revision}`;
  // An `each` namespace has one tenant per child prefix, each with its own role, so roles cause no warning there.
  return [...hasHistory ? [history] : [], ...namespace.definition.isEach ? [] : roleWarnings(namespace, keyspace)];
}

function roleWarnings({ prefix }: Namespace, { auth }: Keyspace): string[] {
  const roles = auth.roleNames().filter((role) =>
    role !== "root" &&
    auth.permissions(role)!.some(({ key, rangeEnd }) => reachesInto(key, rangeEnd, prefix))
  );
  const userNames = auth.userNames();
  return roles.slice(0, NAMED_MAX).flatMap((role) => {
    const users = userNames.filter((user) => auth.hasRole(user, role));
    if (users.length === 0) return [];
    const named = `${users.slice(0, NAMED_MAX).join(", ")}${users.length > NAMED_MAX ? " and others" : ""}`;
    return [
      `role ${JSON.stringify(role)} gives ${named} access to ${keyText(prefix)}. If it is a former tenant's: ` +
      `keelson role delete ${shellWord(role)}`,
    ];
  }).concat(roles.length > NAMED_MAX ? [`${roles.length - NAMED_MAX} more roles cover ${keyText(prefix)}`] : []);
}
