/** Finds the prefixes of a users file that look like mistakes, such as a variable that a template left empty. */

interface Role {
  readonly name: string;
  readonly permissions: readonly { readonly prefix?: string }[];
}

/** Matches each position inside a name, such as the one after "red" in "/redwood/" or "/red-2/". */
const INSIDE_NAME = /(?<=[\p{L}\p{N}])(?=[\p{L}\p{N}_-])/gu;

/** Describes each prefix that is empty, has spaces around it, or ends inside a name of another role's prefix. */
export function prefixDoubts(roles: readonly Role[]): string[] {
  const all = roles.flatMap(({ name, permissions }) =>
    permissions.flatMap(({ prefix }) => prefix === undefined ? [] : { name, prefix })
  );
  const byPrefix = Map.groupBy(all, ({ prefix }) => prefix);
  const doubts = new Map<unknown, string>();
  for (const one of all) {
    const { name, prefix } = one, quoted = JSON.stringify(prefix);
    if (prefix === "") doubts.set(one, `role ${name} has an empty prefix, which covers all keys`);
    else if (prefix !== prefix.trim()) doubts.set(one, `role ${name} has spaces around its prefix ${quoted}`);
    for (const { index } of prefix.matchAll(INSIDE_NAME)) {
      for (const wider of byPrefix.get(prefix.slice(0, index)) ?? []) {
        if (wider.name === name) continue;
        const text = `role ${wider.name} has the prefix ${JSON.stringify(wider.prefix)}`;
        doubts.set(wider, `${text}, which also covers ${quoted} of role ${name}`);
      }
    }
  }
  return [...doubts.values()];
}
